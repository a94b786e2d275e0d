package space

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/tuples"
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
		return b.addParsed(p.value.(*parsed))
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
	return b.addExact(f, v)
}

// addExact is addEqual for a value that is not checked yet. If JSON changed or cut the value, its terms
// would match other entries too, and a Take would remove them.
func (b *termBuilder) addExact(f field, v reflect.Value) error {
	err := b.addEqual(f, v) // first, because it ends early on a huge value
	isPlain := v.CanInt() || v.Kind() == reflect.String && utf8.ValidString(v.String())
	if err != nil || isPlain && v.Type().PkgPath() == "" {
		return err
	}
	return codec.CheckExact(v)
}

func (b *termBuilder) addTerm(f field, t tuples.Term) error {
	if f.within != "" {
		present := tuples.Term{Field: tuples.Field{Path: f.within, Type: tuples.Length, FoldCase: f.foldCase}}
		if !slices.Contains(b.terms, present) {
			b.terms = append(b.terms, present)
		}
	}
	if len(b.terms) >= tuples.MaxTerms {
		return errTooManyTerms
	}
	t.Path, t.FoldCase, t.OrZero = f.path, f.foldCase, f.orZero
	t.Exact = t.Type == tuples.Number && (f.typ == nil || !isPlainFloat(indirect(f.typ)))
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
	if err == nil {
		err = codec.CheckExact(v)
	}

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
	for i, m := range members {
		value, err := v.FieldByIndexErr(m.Index)
		switch isAbsent := err != nil; { // it is in an embedded pointer that is nil
		case isTemplate && (isAbsent || value.IsZero()):
			continue
		case isAbsent:
			err = b.addEqual(f.structField(members, i), reflect.Value{})
		case isTemplate && isPlainStruct(m.Type):
			err = b.addMembers(f.structField(members, i), value, true)
		default:
			err = b.addEqual(f.structField(members, i), value)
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
			err = b.addExact(f, reflect.ValueOf(values[i]))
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

// isPlainFloat reports whether Go rounds the JSON of a type to a float.
func isPlainFloat(t reflect.Type) bool {
	return (t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64) && !marshalsItself(t)
}

// isLongNumber reports whether the JSON of a type is a number of any length.
func isLongNumber(t reflect.Type) bool {
	return t == reflect.TypeFor[big.Int]() || t == reflect.TypeFor[json.Number]()
}

// isJSONNumber reports whether the JSON of a type is the number that the type stands for.
func isJSONNumber(t reflect.Type) bool {
	return isLongNumber(t) || isNumber(t.Kind()) && !marshalsItself(t)
}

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
		return convertIfExact(v, want), nil
	case isJSONNumber(want) && isJSONNumber(indirect(v.Type())) && !isPlainFloat(want) && !f.quoted:
		return v, nil
	case (v.Kind() == want.Kind() || isNumber(v.Kind()) && isNumber(want.Kind())) && v.CanConvert(want):
		return v.Convert(want), nil
	}
	return v, fmt.Errorf("field %s is a %v, and is compared with the %T %.40s", f.name, f.typ, value, fmt.Sprint(value))
}

// convertIfExact returns a number as one of another type, or unchanged if that would round it. The JSON of
// a large float has only its first digits, so it differs from that of the same integer.
func convertIfExact(v reflect.Value, t reflect.Type) reflect.Value {
	converted := v.Convert(t)
	if v.CanFloat() == converted.CanFloat() || v.CanFloat() && math.IsNaN(v.Float()) || exactValue(v).Cmp(exactValue(converted)) != 0 {
		return v
	}
	return converted
}

func exactValue(number reflect.Value) *big.Float {
	switch {
	case number.CanInt():
		return new(big.Float).SetInt64(number.Int())
	case number.CanUint():
		return new(big.Float).SetUint64(number.Uint())
	}
	return big.NewFloat(number.Float())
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
	case v.Kind() == reflect.Map && !marshalsItself(v.Type()):
		return b.addEntries(f, v)
	}

	text, err := jsonOf(v, f.quoted)
	if err != nil {
		return err
	}
	return b.addJSON(f, text, isInstant(v.Type(), text))
}

// Values may have cycles, and structs without fields add no terms.
const maxDepth, maxPathLen = 16, 4096

var (
	errTooDeep      = errors.New("a value is nested too deeply")
	errTooManyTerms = fmt.Errorf("it compares more than %d values; give entries a key, or use Where", tuples.MaxTerms)
)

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

// addEntries adds the terms for a field that equals a map.
func (b *termBuilder) addEntries(f field, v reflect.Value) error {
	if err := b.addLength(f, v.Len()); err != nil {
		return err
	}
	if v.Len() > tuples.MaxTerms {
		return errTooManyTerms
	}

	byName := map[string]reflect.Value{}
	for key, value := range v.Seq2() {
		name, err := nameOfKey(key)
		if err != nil {
			return err
		}
		byName[name] = value
	}

	f.orZero, f.foldCase = false, false
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if err := b.addEqual(f.inner(name, v.Type().Elem()), byName[name]); err != nil {
			return err
		}
	}
	return nil
}

// nameOfKey returns the name that JSON has for the key of a map.
func nameOfKey(key reflect.Value) (name string, err error) {
	single := reflect.MakeMap(reflect.MapOf(key.Type(), reflect.TypeFor[bool]()))
	single.SetMapIndex(key, reflect.ValueOf(true))
	data, err := codec.JSON(single.Interface())
	tuples.EachChild(string(data), func(found, _ string) { name = found })

	if strings.Contains(name, tuples.PathSeparator) {
		return "", fmt.Errorf("the key %q has a zero byte, which a pattern cannot name; use Where", name)
	}
	return name, err
}

// jsonOf returns the JSON of a value. That of nil bytes is that of empty ones.
func jsonOf(v reflect.Value, quoted bool) (string, error) {
	if t := v.Type(); t.PkgPath() == "" && v.CanInt() && !quoted {
		return strconv.FormatInt(v.Int(), 10), nil
	}

	data, err := codec.JSON(v.Interface())
	if err == nil && quoted {
		data, err = codec.JSON(string(data))
	}
	if string(data) == "null" && v.Kind() == reflect.Slice && !marshalsItself(v.Type()) {
		return `""`, nil
	}
	if v.CanFloat() && tuples.IsLongInteger(string(data)) && isPlainFloat(v.Type()) {
		data = append(data, ".0"...) // or keyOf would take it for an integer
	}
	return string(data), err
}

// addJSON adds the terms for a field that equals a JSON value.
func (b *termBuilder) addJSON(f field, text string, isTime bool) error {
	if text[0] != '{' && text[0] != '[' {
		t, key, err := b.keyOf(text, isTime)
		if err != nil {
			return err
		}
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
func (b *termBuilder) keyOf(text string, isTime bool) (t tuples.Type, key string, err error) {
	switch {
	case isTime:
		t = tuples.Time
	case text == "null":
		return tuples.Null, "", nil
	case text[0] == '"':
		t = tuples.String
	case text == "true" || text == "false":
		t = tuples.Bool
	default:
		key, err = tuples.NumberKey(text)
		return tuples.Number, key, err
	}

	var room [64]byte
	encoded, _ := tuples.AppendKey(room[:0], t, text)
	return t, string(encoded), nil
}

// limitOf returns the type and the key of a limit of a range.
func (b *termBuilder) limitOf(f field, value any) (tuples.Type, string, error) {
	v, err := fit(f, value)
	if v = reflect.Indirect(v); err != nil {
		return 0, "", err
	}

	// The key of a string is its bytes. A limit need not be UTF-8, so it must not pass through JSON.
	if v.Kind() == reflect.String && !f.quoted && !marshalsItself(v.Type()) && v.Type() != reflect.TypeFor[json.Number]() {
		return tuples.String, v.String(), nil
	}

	text := "null"
	if v.IsValid() {
		if text, err = jsonOf(v, f.quoted); err == nil {
			err = codec.CheckExact(v)
		}
		if err != nil {
			return 0, "", err
		}
	}

	// A number that is written as a string would be ordered as text.
	if v.IsValid() && (v.Type() == reflect.TypeFor[big.Float]() || v.Type() == reflect.TypeFor[big.Rat]()) {
		return 0, "", fmt.Errorf("field %s has no order by a %T, because JSON has that as a string: store a big.Int or a json.Number, or use Where", f.name, value)
	}
	if f.quoted || text == "null" || text[0] == '{' || text[0] == '[' || text[0] == '"' && v.Kind() != reflect.String && !isInstant(v.Type(), text) {
		return 0, "", fmt.Errorf("field %s has no order by a %T: a range needs what JSON has as a number, a string, a time or a boolean", f.name, value)
	}

	t, key, err := b.keyOf(text, isInstant(v.Type(), text))
	if f.typ != nil && indirect(f.typ).Kind() == reflect.Float64 && (v.CanInt() || v.CanUint()) && t == tuples.Number {
		key = tuples.BetweenFloats(key) // fit has found no float that equals it
	}
	return t, key, err
}

func (b *termBuilder) addRange(f field, p *Pattern) error {
	const next = "\x00" // makes the lowest key that is higher
	typ, key, err := b.limitOf(f, p.value)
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
		upperType, upper, err := b.limitOf(f, p.upper)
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
