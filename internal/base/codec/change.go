package codec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/distgear/distgear/internal/base/userjson"
)

// This file has the reader's half of the rule. A value does not fit a type if it cannot be decoded, if decoding changes
// it, or if it has a set field that the type lacks and does not declare as dropped.
//
// A reader that keeps such a field may use the value, unless the field may have been renamed: the reader would then take
// its replacement for zero. A replacement is a field that the value lacks, in the same struct or with the same name in
// another. All elements of a slice or map count as one struct: a field that any of them has is not missing.
//
// A field with omitempty or omitzero is missing from many values that fit. A value whose readers keep what they lack
// marks the fields that its writer has omitted (see pathmark.go and nullmark.go), so the others count. In any other value,
// such a field counts if it could hold the value.
//
// The extra fields of a caller's unchecked JSON are normal, so its first reader refuses only those that have a likely
// replacement: one with a similar name, or one that may not be omitted and could hold the value. A pointer is no
// exception: the handler would take a renamed one for a value that the caller has left out.

// A Change is the difference between a stored value and the type into which it was read. The methods of a nil Change
// are those of a value without a difference.
type Change struct {
	// Err is why the value cannot be decoded, or nil.
	Err error

	// OtherKind says that the value as a whole is of another kind than the type, such as text instead of a struct.
	OtherKind bool

	typ       reflect.Type
	cause     string // Err in a few words
	lost      []lostField
	isCallers bool // no type has written the value, and no handler has checked it
}

// lostField is a field of a value that is or may be set, and that the type lacks.
type lostField struct {
	name         string
	path         string   // such as Items[].Amount
	replacements []string // the paths of the type's fields that may stand for it
	likely       []string // the likely replacements, in a caller's JSON
	kept         bool     // the type embeds UnknownFields
	looksZero    bool     // it counts only as long as it has a replacement
}

// Read decodes a payload, and leaves it to the caller what a difference from the type means. The Change is nil if there is
// none. The value is zero if the payload cannot be decoded.
func (o Of[T]) Read(data []byte) (T, *Change) {
	var v, zero T
	if len(data) == 0 {
		return zero, nil
	}

	ti := o.lookup()
	if done, err := ti.decodeFlat(data, unsafe.Pointer(&v)); done && err == nil { // a struct had exactly its fields
		return v, nil
	}
	return readHeap[T](data, ti)
}

// readHeap is separate from Read so that only its own variable escapes to the heap.
//
//go:noinline
func readHeap[T any](data []byte, ti *typeInfo) (v T, change *Change) {
	p := ti.at(unsafe.Pointer(&v))
	if change = ti.change(data, p, ti.decodeDeep(data, p), false); change.DecodeError() != nil {
		var zero T
		return zero, change
	}
	return v, change
}

// ReadAny is Read for a type that is known only at run time. If v points to an interface that holds a non-nil pointer,
// it decodes into that pointer's target. The error is that of a v which is no pointer.
func ReadAny(data []byte, v any) (*Change, error) {
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() {
		return nil, fmt.Errorf("codec: cannot decode into %s: pass a non-nil pointer", typeName(reflect.TypeOf(v)))
	}

	ti := typeInfoOf(p.Type().Elem())
	if ti.op == opInterface {
		if e := p.Elem().Elem(); e.Kind() == reflect.Pointer && !e.IsNil() && e.UnsafePointer() != p.UnsafePointer() {
			return ReadAny(data, e.Interface())
		}
	}

	if p.Elem().SetZero(); len(data) == 0 {
		return nil, nil
	}
	if done, err := ti.decodeFlat(data, p.UnsafePointer()); done && err == nil {
		return nil, nil
	}

	p.Elem().SetZero()
	v = ti.at(p.UnsafePointer())
	change := ti.change(data, v, ti.decodeDeep(data, v), false)
	if change.DecodeError() != nil {
		p.Elem().SetZero()
	}
	return change, nil
}

// KnowsAll reports whether Read would certainly find no field in a payload that T lacks. It does not decode the payload.
func (o Of[T]) KnowsAll(data []byte) bool { return len(data) == 0 || o.lookup().knowsAll(data) }

// KnowsAllJSON is KnowsAll for JSON without a tag.
func (o Of[T]) KnowsAllJSON(data []byte) bool {
	ti := o.lookup()
	if ti.shape == nil {
		return true
	}
	_, known := ti.shape.knowsAll(data, 0, 0)
	return known
}

func (ti *typeInfo) knowsAll(data []byte) bool {
	if ti.shape == nil || data[0] != TagJSON || ti.op == opEmpty || ti.op == opBinary { // struct{} is how a reader ignores a value
		return true
	}
	_, known := ti.shape.knowsAll(data, 1, 0)
	return known
}

// change compares a payload that is not empty with the type. It was decoded into the target of p, with the error err.
// isInline says that it was stored within other JSON.
func (ti *typeInfo) change(data []byte, p any, err error, isInline bool) *Change {
	if err != nil {
		return &Change{Err: err, OtherKind: data[0] != TagJSON || !isContainerOf(data[1:], ti.typ), typ: ti.typ, cause: shortCause(err)}
	}
	if ti.knowsAll(data) {
		return nil
	}

	c := comparison{isCallers: IsCallers(data), isInline: isInline}
	c.isEntry = ti.isEntry || ti.marksOmitted && !c.isCallers && !isInline
	if c.isEntry || HasFitted(data) {
		c.marks = pathMarksOf(data)
	}
	if ti.risks.extraNames || ti.hasDecoders { // what a method derives from the fields is no field
		var own comparison
		again, _ := ti.appendRecovering(nil, p) // after an error no name is excused
		if bytes.Equal(again, data[1:]) {
			return nil
		}
		own.visit(ti.shape, "", again)
		c.derived = own.unknownPaths
	}
	c.visit(ti.shape, "", ti.asCompared(data[1:]))

	switch {
	case c.distortion != "":
		return &Change{Err: fmt.Errorf("codec: cannot decode JSON into %s: %s", ti.typ, c.distortion), typ: ti.typ, cause: c.distortion}
	case len(c.unknownPaths) == 0:
		return nil
	}

	lost := c.lostFields()
	for i := range lost {
		lost[i].kept = ti.unknownAt != nil && !strings.Contains(lost[i].path, "[]")
		if userjson.IsWaived(data[1:]) {
			lost[i].likely = nil
		}
	}
	return &Change{typ: ti.typ, lost: lost, isCallers: c.isCallers && !HasFitted(data)}
}

// shortCause says why a payload cannot be decoded, the field first: the ledger keeps only the beginning of a message.
func shortCause(err error) string {
	switch wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); {
	case !ok:
		return strings.TrimPrefix(err.Error(), "codec: ")
	case wrong.Field == "":
		return fmt.Sprintf("%s is wanted, and %s is stored", wrong.Type, wrong.Value)
	default:
		return fmt.Sprintf("%s wants %s, and %s is stored", wrong.Field, wrong.Type, wrong.Value)
	}
}

// isContainerOf reports whether JSON is an object and t a struct or a map, or JSON is an array and t a list.
func isContainerOf(body []byte, t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	body = bytes.TrimSpace(body)
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return bytes.HasPrefix(body, []byte("{"))
	case reflect.Slice, reflect.Array:
		return bytes.HasPrefix(body, []byte("["))
	}
	return false
}

// A comparison collects the names that a value has in each of its structs.
type comparison struct {
	places []*place
	byPath map[string]*place

	isCallers bool            // a person's decimals are meant to be rounded, and JSON decides between two spellings
	isEntry   bool            // its writer has marked the omitted fields; see pathmark.go
	isInline  bool            // the same with nullmark.go
	marks     pathMarks       // what the writer of an entry has omitted, or what the check of a caller's JSON has ignored
	derived   map[string]bool // paths that do not count as unknown

	unknownPaths map[string]bool // also of those that are zero
	distortion   string          // how decoding changes a part that the type has, if it does
}

// A place is a struct within a value, or all the structs in one of its slices or maps.
type place struct {
	prefix  string // of the paths of its fields
	shape   *shape
	present map[*shapeField]bool
	unknown []string          // the names that the shape lacks and whose values are not zero
	values  map[string][]byte // the first such value of each
	zeros   map[string][]byte // the values of the other names that the shape lacks, unless they are null
}

func (c *comparison) visit(s *shape, path string, value []byte) {
	switch {
	case s == nil:
	case s.floatBits != 0:
		if number := roundedNumber(value, s.floatBits); number != nil && (s.floatBits == 64 || !c.isCallers) {
			c.distortion = fmt.Sprintf("%s has the number %.40s, which a float%d would round: read it into an integer, a json.Number or a json.RawMessage", cmp.Or(path, "the value"), number, s.floatBits)
		}
	case !s.isStruct:
		n := 0
		for at, element := range parts(value, 0) {
			if s.intKeys && at.isObject && hasPadding(at.rawName()) && !c.isCallers {
				c.distortion = fmt.Sprintf("%s has the key %.40s, which an integer would change: read it into a map with string keys", cmp.Or(path, "the value"), at.rawName())
			}
			if n++; s.isArray && n > s.length && string(element) != "null" { // a zero may be a pointer's
				c.distortion = fmt.Sprintf("%s has more than the %d elements of its array", cmp.Or(path, "the value"), s.length)
			}
			c.visit(s.elem, path+"[]", element)
		}
	case bytes.HasPrefix(bytes.TrimSpace(value), []byte("{")):
		c.visitStruct(c.placeAt(s, path), value)
	}
}

func (c *comparison) placeAt(s *shape, path string) *place {
	p := c.byPath[path]
	if p == nil {
		if c.byPath == nil {
			c.byPath = map[string]*place{}
		}
		p = &place{shape: s, present: map[*shapeField]bool{}, values: map[string][]byte{}, zeros: map[string][]byte{}}
		if path != "" {
			p.prefix = path + "."
		}
		c.byPath[path], c.places = p, append(c.places, p)
	}
	return p
}

func (c *comparison) visitStruct(p *place, object []byte) {
	readAs := map[*shapeField]string{}
	for at, value := range parts(object, 0) {
		name := at.name()
		if f := p.shape.field(name); f != nil {
			if other, ok := readAs[f]; ok && other != name && !c.isCallers {
				c.distortion = fmt.Sprintf("%s%s and %[1]s%[3]s would be read into one field", p.prefix, other, name)
			}
			p.present[f], readAs[f] = true, name
			c.visit(f.shape, p.prefix+f.Name, value)
			continue
		}
		if p.shape.drops(name) || c.derived[p.prefix+name] || c.isCallers && c.marks.has(p.prefix+name) {
			continue
		}

		if c.unknownPaths == nil {
			c.unknownPaths = map[string]bool{}
		}
		c.unknownPaths[p.prefix+name] = true
		if p.values[name] == nil && at.isSet(value) {
			p.unknown, p.values[name] = append(p.unknown, name), value
		} else if string(value) != "null" {
			p.zeros[name] = value
		}
	}
}

// missing returns the fields of the type that the value lacks at the place.
func (p *place) missing() (fields []*shapeField) {
	for i := range p.shape.fields {
		if f := &p.shape.fields[i]; !p.present[f] {
			fields = append(fields, f)
		}
	}
	return fields
}

// lostFields returns the unknown fields of all places, each with its replacements.
func (c *comparison) lostFields() (lost []lostField) {
	type absentField struct {
		*shapeField

		place *place
	}
	var absent []absentField
	for _, p := range c.places {
		for _, f := range p.missing() {
			if !c.isEntry || !c.marks.has(p.prefix+f.Name) {
				absent = append(absent, absentField{f, p})
			}
		}
	}

	for _, p := range c.places {
		maps.DeleteFunc(p.zeros, func(name string, _ []byte) bool { return p.values[name] != nil })
		for _, name := range slices.Concat(p.unknown, slices.Sorted(maps.Keys(p.zeros))) {
			l, value := lostField{name: name, path: p.prefix + name}, p.values[name]
			if l.looksZero = value == nil; l.looksZero {
				value = p.zeros[name]
			}

			fieldName, isAside := strings.CutSuffix(name, asideSuffix)
			for _, f := range absent {
				isMoved := f.place != p && strings.EqualFold(f.Name, name)
				if f.place != p && !isMoved || l.looksZero && isAside && !f.Matches(fieldName) && !containsFold(f.former, fieldName) {
					continue
				}
				path, isExpected := f.place.prefix+f.Name, !f.MayOmit || c.isEntry || c.isInline || l.looksZero && isAside
				isMisspelt := c.isCallers && !isMoved && userjson.Resembles(name, f.Name)

				// A caller and the releases up to 0.5.0 write no setMark, so a zero may be a set pointer that was renamed.
				if l.looksZero && (!isExpected && !isMisspelt || !f.takesAsSet(value)) {
					continue
				}
				if isMoved || isExpected || f.canHold(value) {
					l.replacements = append(l.replacements, path)
				}
				if isMisspelt || c.isCallers && isExpected && f.canHold(value) {
					l.likely = append(l.likely, path)
				}
			}
			if !l.looksZero || l.replacements != nil {
				lost = append(lost, l)
			}
		}
	}
	return lost
}

// takesAsSet reports whether the field is set after it has decoded JSON that looks zero.
func (f *shapeField) takesAsSet(value []byte) bool {
	ti, p := typeInfoOf(f.Type), reflect.New(f.Type)
	if !mayLookZero(f.Type) && !ti.needsSetMarks || ti.unmarshal(value, p.Interface()) != nil {
		return false
	}
	return !p.Elem().IsZero() && (f.Type.Kind() != reflect.Map && f.Type.Kind() != reflect.Slice || p.Elem().Len() > 0)
}

// canHold reports whether a JSON value can be decoded into the field, perhaps after a change between number and text.
func (f *shapeField) canHold(value []byte) bool {
	forms := [][]byte{value, bytes.Trim(value, `"`)}
	if value[0] == '-' || '0' <= value[0] && value[0] <= '9' {
		whole, _, _ := bytes.Cut(value, []byte("."))
		forms = append(forms, whole, strconv.AppendQuote(nil, string(value)))
	} else if whole, _, ok := bytes.Cut(forms[1], []byte(".")); ok {
		forms = append(forms, whole)
	}
	return slices.ContainsFunc(forms, func(form []byte) bool {
		return typeInfoOf(f.Type).unmarshal(form, reflect.New(f.Type).Interface()) == nil
	})
}

// isZeroJSON reports whether a value is what Go writes for a zero value, or for an empty slice or map.
func isZeroJSON(value []byte) bool {
	switch string(value) {
	case "null", "false", "0", `""`, "[]", `"0001-01-01T00:00:00Z"`:
		return true
	}
	if !bytes.HasPrefix(value, []byte("{")) {
		return false
	}

	for at, member := range parts(value, 0) {
		if at.isSet(member) {
			return false
		}
	}
	return true
}

// DecodeError returns why the value cannot be decoded, or nil.
func (c *Change) DecodeError() error {
	if c == nil {
		return nil
	}
	return c.Err
}

// Lost returns the paths of the value's fields that are not zero, and that the type lacks.
func (c *Change) Lost() (paths []string) {
	if c != nil {
		for _, l := range c.lost {
			paths = append(paths, l.path)
		}
	}
	return paths
}

// Differences returns the paths of the fields that only one of a decodable payload and the type t has. A reader that
// has accepted the value can store them, so that a later reader judges only what has changed since.
func Differences(t reflect.Type, data []byte) (paths []string) {
	ti := typeInfoOf(t)
	if len(data) == 0 || data[0] != TagJSON {
		return nil
	}

	var c comparison
	c.visit(ti.shape, "", ti.asCompared(data[1:]))
	for _, p := range c.places {
		for _, name := range p.unknown {
			paths = append(paths, p.prefix+name)
		}
		for _, f := range p.missing() {
			paths = append(paths, p.prefix+f.Name)
		}
	}
	return paths
}

// MarksOfIgnored returns the marks of all names in a decodable payload that the type t lacks, for userjson.FittedInput.
func MarksOfIgnored(t reflect.Type, data []byte) string {
	var c comparison
	ti := typeInfoOf(t)
	c.visit(ti.shape, "", ti.asCompared(data[1:]))

	var marks []byte
	for _, path := range slices.Sorted(maps.Keys(c.unknownPaths)) {
		marks = emptyPath.add(path).appendMark(marks)
	}
	return string(marks)
}

// ErrMisfit is wrapped by the errors of Change.Misfit. The reasons of parked runs are recognized by its text.
var ErrMisfit = errors.New("does not fit its type")

// maxNamed is how many fields a message names in one list.
const maxNamed = 4

// Misfit returns an error if the value does not fit the type. It names the type, the fields and the remedy. accepted is
// nil, or the result of Differences for an earlier reader of the value.
func (c *Change) Misfit(accepted []string) error { return c.misfit(accepted, false) }

// Refusal is Misfit for a reader that does not store what it has accepted. For a value that cannot be decoded, it
// returns Err.
func (c *Change) Refusal() error {
	if c == nil || c.Err != nil {
		return c.DecodeError()
	}
	return c.describe(false)
}

// RefusalIfKept is Refusal for a reader that leaves the value where it is, and replaces it only through [Of.Keep].
func (c *Change) RefusalIfKept() error {
	if c == nil || c.Err != nil {
		return c.DecodeError()
	}
	return c.describe(true)
}

func (c *Change) describe(keepsAll bool) error {
	if err := c.misfit(nil, keepsAll); err != nil {
		return fmt.Errorf("codec: the value %w", err)
	}
	return nil
}

func (c *Change) misfit(accepted []string, keepsAll bool) error {
	if c == nil {
		return nil
	}
	if c.Err != nil {
		return fmt.Errorf("%w %s: %s: run a program whose type can decode it; instead of changing a field's type, add a field", ErrMisfit, c.typ, c.cause)
	}

	isAccepted, isFirstReader := setOf(accepted), c.isCallers && accepted == nil
	var from, to []string
	var name string
	for _, l := range c.lost {
		replacements := slices.DeleteFunc(slices.Clone(l.replacements), func(path string) bool { return isAccepted[path] })
		if isFirstReader {
			replacements = l.likely
		}
		if isAccepted[l.path] || (keepsAll || isFirstReader || l.kept || l.looksZero) && len(replacements) == 0 {
			continue
		}
		if from = append(from, l.path); len(from) == 1 {
			name, to = l.name, replacements
		}
	}

	switch {
	case len(from) == 0:
		return nil
	case isFirstReader:
		return fmt.Errorf("%w %s: the value has %s, and the type has %s instead: correct the name, tag a renamed field `distgear:\"was=%s\"`, "+
			"or add a field _ struct{} `distgear:\"dropped=*\"` to ignore extra fields", ErrMisfit, c.typ, nameSome(from), nameSome(to), name)
	case len(to) == 0:
		return fmt.Errorf("%w %s: the value has %s, which the type lacks: run a program whose type has it, or add a field _ struct{} `distgear:\"dropped=%s\"` to drop it",
			ErrMisfit, c.typ, nameSome(from), name)
	}
	return fmt.Errorf("%w %s: the value has %s, and the type has %s instead: tag a renamed field `distgear:\"was=%s\"`, or add a field _ struct{} `distgear:\"dropped=%[5]s\"` to drop it",
		ErrMisfit, c.typ, nameSome(from), nameSome(to), name)
}

func nameSome(paths []string) string {
	if len(paths) <= maxNamed {
		return strings.Join(paths, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(paths[:maxNamed], ", "), len(paths)-maxNamed)
}

func setOf(paths []string) map[string]bool {
	set := make(map[string]bool, len(paths))
	for _, path := range paths {
		set[path] = true
	}
	return set
}
