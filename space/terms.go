package space

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/userjson"
)

// A termBuilder turns patterns into the terms that the hub checks. The hub compares only single values, so a
// struct, slice or map becomes a term for each of its parts.
type termBuilder struct {
	fields *fieldTable
	terms  []tuples.Term
}

func (b *termBuilder) add(p *Pattern) error {
	switch p.kind {
	case openPattern:
		return nil
	case likePattern:
		return b.addLike(p.value, p.zeroes)
	case parsedPattern:
		return b.addParsed(p.value.([]tuples.Term))
	case tuplePattern:
		return b.addTuple(p.value.([]any))
	default:
	}

	f, err := b.fields.find(p.field)
	if err != nil {
		return err
	}
	if p.kind != equalPattern {
		return b.addRange(f, p)
	}

	v, err := fit(f, p.value)
	if err != nil {
		return err
	}
	return b.addEqual(f, v)
}

func (b *termBuilder) addTerm(f field, t tuples.Term) error {
	if f.within != "" {
		present := tuples.Term{Field: tuples.Field{Path: f.within, Type: tuples.Length, FoldCase: f.foldCase}}
		if !slices.Contains(b.terms, present) {
			b.terms = append(b.terms, present)
		}
	}
	if len(b.terms) >= tuples.MaxTerms {
		return fmt.Errorf("it compares more than %d values; give entries a key, or use Where", tuples.MaxTerms)
	}
	t.Path, t.FoldCase, t.OrZero = f.path, f.foldCase, f.orZero
	if f.orZero && f.typ != nil && f.typ != timeType && (f.quoted || marshalsItself(f.typ)) {
		if zero, err := jsonOf(reflect.Zero(f.typ), f.quoted); err == nil && zero != "null" {
			t.Zero = zero
		}
	}
	b.terms = append(b.terms, t)
	return nil
}

func (b *termBuilder) addLike(template any, zeroes []string) error {
	root, v := indirect(b.fields.root), reflect.Indirect(reflect.ValueOf(template))
	if !v.IsValid() || v.Type() != root || !isPlainStruct(root) {
		return fmt.Errorf("the template of Like must be a struct of the space's type, %v, and is a %T", root, template)
	}
	first := len(b.terms)
	err := b.addMembers(b.fields.whole(), v, true)

	for _, name := range zeroes {
		f, fieldErr := b.fields.find(name)
		switch {
		case fieldErr != nil:
		case f.typ == nil:
			fieldErr = b.addEqual(f, reflect.Value{})
		case !slices.ContainsFunc(b.terms[first:], func(t tuples.Term) bool { return t.Path == f.path }): // else it is not zero
			fieldErr = b.addEqual(f, reflect.Zero(f.typ))
		}
		err = errors.Join(err, fieldErr)
	}
	return err
}

// addMembers adds terms for the fields of a struct. In a template, zero values are open, also within the
// structs that it contains.
func (b *termBuilder) addMembers(f field, v reflect.Value, isTemplate bool) error {
	members, _ := userjson.Fields(v.Type())
	for _, m := range members {
		value, err := v.FieldByIndexErr(m.Index)
		switch {
		case err != nil, isTemplate && value.IsZero(): // the error is for a nil embedded pointer
			continue
		case isTemplate && isPlainStruct(m.Type):
			err = b.addMembers(f.structField(m), value, true)
		default:
			err = b.addEqual(f.structField(m), value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *termBuilder) addTuple(values []any) error {
	whole := b.fields.whole()
	if whole.typ != reflect.TypeFor[Tuple]() && whole.typ != reflect.TypeFor[json.RawMessage]() {
		return fmt.Errorf("the pattern Match is for tuples, and the space is of %v; use Eq or Like", whole.typ)
	}

	whole.orZero = false
	err := b.addLength(whole, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		f := whole.inner(strconv.Itoa(i), nil)
		switch values[i] {
		case Any:
		case AnyNumber:
			err = b.addTerm(f, tuples.Term{Field: tuples.Field{Type: tuples.Number}})
		case AnyString:
			err = b.addTerm(f, tuples.Term{Field: tuples.Field{Type: tuples.String}})
		case AnyBool:
			err = b.addTerm(f, tuples.Term{Field: tuples.Field{Type: tuples.Bool}})
		default:
			err = b.addEqual(f, reflect.ValueOf(values[i]))
		}
	}
	return err
}

func (b *termBuilder) addLength(f field, n int) error {
	f.orZero = f.orZero || f.typ != nil // a nil slice or map is null
	return b.addTerm(f, tuples.Term{Field: tuples.Field{Type: tuples.Length}, Equal: true, From: tuples.LengthKey(n)})
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func isNumber(k reflect.Kind) bool { return k >= reflect.Int && k <= reflect.Float64 }

// fit returns the value of a pattern as it would be in its field, or an error if it cannot be there.
func fit(f field, value any) (reflect.Value, error) {
	v := reflect.ValueOf(value)
	if f.typ == nil || v.IsValid() && v.Type() == f.typ {
		return v, nil
	}

	want := indirect(f.typ)
	if !v.IsValid() {
		if k := f.typ.Kind(); k == reflect.Pointer || k == reflect.Slice || k == reflect.Map {
			return reflect.Zero(f.typ), nil
		}
		return v, fmt.Errorf("field %s is a %v, which is never nil", f.name, f.typ)
	}

	switch {
	case indirect(v.Type()) == want:
		return v, nil
	case isNumber(v.Kind()) && isNumber(want.Kind()) && !marshalsItself(want) && !marshalsItself(v.Type()):
		return v, nil // not converted, which might round it
	case (v.Kind() == want.Kind() || isNumber(v.Kind()) && isNumber(want.Kind())) && v.CanConvert(want):
		return v.Convert(want), nil
	}
	return v, fmt.Errorf("field %s is a %v, and is compared with the %T %.40s", f.name, f.typ, value, fmt.Sprint(value))
}

// addEqual adds the terms for a field that equals v, which may be invalid for nil.
func (b *termBuilder) addEqual(f field, v reflect.Value) error {
	for depth := 0; v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface; depth++ {
		if v = v.Elem(); depth > maxDepth {
			return errTooDeep
		}
	}
	if f.typ != nil && f.typ.Kind() == reflect.Pointer {
		f.orZero = false
	}

	switch {
	case len(f.path) > maxPathLen:
		return errTooDeep
	case !v.IsValid(), f.typ == nil && (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil():
		return b.addTerm(f, tuples.Term{Equal: true})
	case isPlainStruct(v.Type()):
		return b.addMembers(f, v, false)
	case isList(v.Type()):
		return b.addElements(f, v)
	}

	text, err := jsonOf(v, f.quoted)
	if err != nil {
		return err
	}
	return b.addJSON(f, text, v.Type() == timeType)
}

// Values may have cycles, and structs without fields add no terms.
const maxDepth, maxPathLen = 16, 4096

var errTooDeep = errors.New("a value is nested too deeply")

// isList reports whether the JSON of a type is an array of its elements.
func isList(t reflect.Type) bool {
	isSlice := t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
	return t == reflect.TypeFor[Tuple]() || (isSlice || t.Kind() == reflect.Array) && !marshalsItself(t)
}

func (b *termBuilder) addElements(f field, v reflect.Value) (err error) {
	if v.Kind() != reflect.Array || !f.orZero || f.typ == nil { // an array that is missing has its length too
		err = b.addLength(f, v.Len())
		f.orZero = false
	}
	for i := 0; i < v.Len() && err == nil; i++ {
		err = b.addEqual(f.inner(strconv.Itoa(i), v.Type().Elem()), v.Index(i))
	}
	return err
}

// jsonOf returns the JSON of a value. That of a nil map or of nil bytes is that of empty ones.
func jsonOf(v reflect.Value, quoted bool) (string, error) {
	if t := v.Type(); t.PkgPath() == "" && v.CanInt() && !quoted {
		return strconv.FormatInt(v.Int(), 10), nil
	}

	addressable := reflect.New(v.Type()) // so that methods with a pointer receiver apply, as for entries
	addressable.Elem().Set(v)
	data, err := json.Marshal(addressable.Interface())
	if err == nil && quoted {
		data, err = json.Marshal(string(data))
	}

	switch {
	case err != nil || string(data) != "null" || marshalsItself(v.Type()):
		return string(data), err
	case v.Kind() == reflect.Map:
		return "{}", nil
	}
	return `""`, nil
}

// addJSON adds the terms for a field that equals a JSON value.
func (b *termBuilder) addJSON(f field, text string, isTime bool) error {
	if text[0] != '{' && text[0] != '[' {
		t, key := keyOf(text, isTime)
		return b.addTerm(f, tuples.Term{Field: tuples.Field{Type: t}, Equal: true, From: key})
	}

	var names, values []string
	tuples.EachChild(text, func(name, value string) { names, values = append(names, name), append(values, value) })
	err := b.addLength(f, len(names))
	f.orZero, f.foldCase = false, f.foldCase && f.typ == nil
	for i := 0; i < len(names) && err == nil; i++ {
		err = b.addJSON(f.inner(names[i], nil), values[i], false)
	}
	return err
}

// keyOf returns the type and the key of a single JSON value.
func keyOf(text string, isTime bool) (t tuples.Type, key string) {
	switch {
	case isTime:
		t = tuples.Time
	case text == "null":
		return tuples.Null, ""
	case text[0] == '"':
		t = tuples.String
	case text == "true" || text == "false":
		t = tuples.Bool
	default:
		t = tuples.Number
	}

	var room [64]byte
	b, _ := tuples.AppendKey(room[:0], t, text)
	return t, string(b)
}

// limitOf returns the type and the key of a limit of a range.
func limitOf(f field, value any) (tuples.Type, string, error) {
	v, err := fit(f, value)
	if v = reflect.Indirect(v); err != nil {
		return 0, "", err
	}

	text := "null"
	if v.IsValid() {
		if text, err = jsonOf(v, f.quoted); err != nil {
			return 0, "", err
		}
	}
	// A number that is written as a string would be ordered as text.
	if f.quoted || text == "null" || text[0] == '{' || text[0] == '[' || text[0] == '"' && v.Kind() != reflect.String && v.Type() != timeType {
		return 0, "", fmt.Errorf("field %s has no order by a %T: a range needs what JSON has as a number, a string, a time or a boolean", f.name, value)
	}

	t, key := keyOf(text, v.Type() == timeType)
	return t, key, nil
}

func (b *termBuilder) addRange(f field, p *Pattern) error {
	const next = "\x00" // makes the lowest key that is higher
	typ, key, err := limitOf(f, p.value)
	if err != nil {
		return err
	}

	t := tuples.Term{Field: tuples.Field{Type: typ}, From: key}
	switch p.kind {
	case greaterPattern:
		t.From += next
	case atMostPattern:
		t.From, t.To = "", key+next
	case lessPattern:
		if t.From, t.To = "", key; key == "" { // nothing is less
			t.From, t.To = next, next
		}
	case betweenPattern:
		upperType, upper, err := limitOf(f, p.upper)
		if err == nil && upperType != typ {
			err = fmt.Errorf("field %s cannot be between a %T and a %T", f.name, p.value, p.upper)
		}
		if err != nil {
			return err
		}
		t.To = upper + next
	case prefixPattern:
		t.To = key + aboveText
	default:
		if key == "" { // without a limit, the range would not order its matches
			t.To = aboveText
		}
	}

	if f.typ != nil && f.typ.Kind() == reflect.Pointer {
		f.orZero = false
	}
	return b.addTerm(f, t)
}

// aboveText is higher than any UTF-8.
const aboveText = "\xff"
