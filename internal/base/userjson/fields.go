package userjson

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// A Field is a field of a struct as encoding/json sees it.
type Field struct {
	Name     string // in JSON
	Path     string // in Go, through embedded structs: Base.ID
	Index    []int  // for reflect.Value.FieldByIndex
	Type     reflect.Type
	Quoted   bool // the option "string" applies
	MayOmit  bool // omitempty or omitzero
	OmitZero bool

	CaseStrict bool // the option "case:strict": the field is read only under its exact name
	TakesRest  bool // a map or raw JSON with the option "embed", which holds the members that no other field has

	tagged bool
	depth  int
}

// Matches reports whether encoding/json may read a member of the given name into f. It prefers a field that has
// exactly that name.
func (f *Field) Matches(name string) bool {
	return f.Name == name || !f.CaseStrict && strings.EqualFold(f.Name, name)
}

// Fields returns the fields of a struct that encoding/json writes and reads, in no particular order,
// and the exported fields that it hides because their names conflict. All callers share the slices, and
// must not change them.
func Fields(t reflect.Type) (fields, hidden []Field) {
	facts := factsOf(t)
	return slices.Clip(facts.fields), slices.Clip(facts.hidden)
}

// resolveConflicts splits the result of collectFields into the results of Fields.
func resolveConflicts(all []Field) (fields, hidden []Field) {
	byName := map[string][]Field{}
	var names []string
	for _, f := range all {
		if byName[f.Name] == nil {
			names = append(names, f.Name)
		}
		byName[f.Name] = append(byName[f.Name], f)
	}

	// The shallowest field wins, then one that is named by a tag. In a tie, all are hidden.
	for _, name := range names {
		same := byName[name]
		slices.SortStableFunc(same, func(a, b Field) int {
			if a.depth != b.depth {
				return a.depth - b.depth
			}
			if a.tagged != b.tagged && a.tagged {
				return -1
			}
			if a.tagged != b.tagged {
				return 1
			}
			return 0
		})

		if len(same) > 1 && same[0].depth == same[1].depth && same[0].tagged == same[1].tagged {
			hidden = append(hidden, same...)
			continue
		}
		fields = append(fields, same[0])
		hidden = append(hidden, same[1:]...)
	}
	return fields, hidden
}

// FieldsInOrder returns the fields of a struct in the order in which encoding/json writes them.
func FieldsInOrder(t reflect.Type) []Field {
	fields, _ := Fields(t)
	return slices.SortedFunc(slices.Values(fields), func(a, b Field) int { return slices.Compare(a.Index, b.Index) })
}

// TakesAnyName reports whether t is a struct with a field for the members that no other field has.
func TakesAnyName(t reflect.Type) bool { return factsOf(t).takesAnyName }

// collectFields lists the fields of t and of its embedded structs. outer lists the types that embed t.
func collectFields(t reflect.Type, prefix string, depth int, outer []reflect.Type) []Field {
	if slices.Contains(outer, t) {
		return nil // embedded in itself: deeper fields never win
	}
	outer = append(slices.Clip(outer), t)

	var fields []Field
	for sf := range t.Fields() {
		tag := sf.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if !validName(name) {
			name = ""
		}

		elem := sf.Type
		if elem.Kind() == reflect.Pointer && elem.Name() == "" {
			elem = elem.Elem()
		}
		isStruct := elem.Kind() == reflect.Struct
		if tag == "-" || !sf.IsExported() && !(sf.Anonymous && isStruct) {
			continue
		}
		isEmbedded := name == "" && slices.Contains(strings.Split(options, ","), "embed")
		if isStruct && (isEmbedded || sf.Anonymous && name == "") {
			for _, f := range collectFields(elem, prefix+sf.Name+".", depth+1, outer) {
				f.Index = slices.Concat(sf.Index, f.Index)
				fields = append(fields, f)
			}
			continue
		}

		f := Field{Name: name, Path: prefix + sf.Name, Index: sf.Index, Type: sf.Type, tagged: name != "", depth: depth}
		f.TakesRest = isEmbedded && (elem == reflect.TypeFor[json.RawMessage]() || elem.Kind() == reflect.Map && elem.Key().Kind() == reflect.String)
		if name == "" {
			f.Name = sf.Name
		}
		for option := range strings.SplitSeq(options, ",") {
			f.Quoted = f.Quoted || option == "string" && isQuotable(elem.Kind())
			f.MayOmit = f.MayOmit || option == "omitempty" || option == "omitzero"
			f.OmitZero = f.OmitZero || option == "omitzero"
			f.CaseStrict = f.CaseStrict || option == "case:strict"
		}
		fields = append(fields, f)
	}
	return fields
}

// isQuotable reports whether encoding/json applies the option "string" to a kind.
func isQuotable(k reflect.Kind) bool {
	return k >= reflect.Bool && k <= reflect.Float64 || k == reflect.String
}

// validName reports whether encoding/json accepts s as the name in a tag.
func validName(s string) bool { return s != "" && !strings.ContainsAny(s, "\\'\"`") }
