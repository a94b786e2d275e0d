package codec

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
)

// This file has the sender's half of the rule: a value of which encoding would drop or change some data is refused.

// A loss is a part of a value that would not arrive as it is.
type loss struct {
	path string // such as .Items[2].cents
	why  string // what would happen, and the remedy
}

func lossf(format string, args ...any) *loss { return &loss{why: fmt.Sprintf(format, args...)} }

// within returns the loss as a part of an enclosing value.
func (l *loss) within(format string, args ...any) *loss {
	l.path = fmt.Sprintf(format, args...) + l.path
	return l
}

const orOmit = "or omit it with the tag `json:\"-\"`"

// A lossFinder walks through a value that has been encoded, which proves that it has no cycle.
type lossFinder struct {
	roundTrip  bool // see ForRoundTrip
	checksText bool // the JSON has U+FFFD
	exact      bool // see CheckExact

	// typed says that the reader has an interface where the value has one. That is not known of a payload such as a
	// map[string]any, with which a caller may stand in for any struct.
	typed bool
}

// lossError returns an error if a part of *p would not arrive. encoded is the JSON of *p.
func (ti *typeInfo) lossError(p any, encoded []byte) error {
	f := lossFinder{roundTrip: ti.roundTrip, typed: ti.roundTrip, checksText: (ti.risks.text || ti.risks.untraced) && hasReplacement(encoded)}
	if !ti.risks.untraced && !f.checksText {
		return nil
	}
	return ti.describeLoss(f.find(ti.loss, reflect.ValueOf(p).Elem()))
}

func (ti *typeInfo) describeLoss(l *loss) error {
	if l == nil {
		return nil
	}
	return fmt.Errorf("codec: %s%.200s %s", ti.typ, l.path, l.why)
}

func hasReplacement(encoded []byte) bool {
	return bytes.Contains(encoded, []byte("\ufffd")) || bytes.Contains(encoded, []byte(`\ufffd`))
}

// CheckExact returns an error if the JSON of v lacks something that tells v from other values. A value that is compared
// by its JSON, such as that of a pattern, must pass this check. Unlike Append, it refuses a set field with the tag "-",
// and allows any type in an interface. The invalid Value stands for nil.
func CheckExact(v reflect.Value) error {
	if !v.IsValid() || !v.CanInterface() {
		return nil
	}

	ti, v := typeInfoOf(v.Type()), addressable(v) // so that pointer methods apply, as in JSON
	encoded, err := ti.appendRecovering(nil, v.Addr().Interface())
	if err != nil {
		return ti.encodeError(err)
	}
	return ti.describeLoss(lossFinder{exact: true, checksText: hasReplacement(encoded)}.find(ti.loss, v))
}

// find returns a part of v that would be lost, or nil.
func (f lossFinder) find(c *lossCheck, v reflect.Value) *loss {
	switch {
	case c == nil:
		return nil
	case c.methods == noMethods:
		return f.findInParts(c, v)
	case !v.CanInterface(): // an embedded field with a name in its tag, whose methods JSON cannot call either
		return nil
	case c.methods == onlyUnmarshals:
		l := f.findInParts(c, v)
		if l != nil && !f.exact && f.tryRoundTrip(v, true) == nil {
			return nil
		}
		return l
	}
	return f.findInMarshaler(c, v)
}

func (f lossFinder) findInParts(c *lossCheck, v reflect.Value) *loss {
	switch v.Kind() {
	case reflect.String:
		if f.checksText && !utf8.ValidString(v.String()) {
			return lossf("would arrive changed: its text is not valid UTF-8: use a []byte for other data")
		}
	case reflect.Interface:
		if !v.IsNil() && !isNilPointer(v.Elem()) {
			return f.findInInterface(v)
		}
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		if target := v.Elem(); mayBeNull(target.Type()) && target.IsNil() {
			return lossf("points to nil, and would arrive as nil itself: point to an empty value, or leave the pointer nil")
		}
		return f.find(c.elem, v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if l := f.find(c.elem, v.Index(i)); l != nil {
				return l.within("[%d]", i)
			}
		}
	case reflect.Map:
		return f.findInMap(c, v)
	case reflect.Struct:
		return f.findInFields(c, v)
	}
	return nil
}

func (f lossFinder) findInInterface(v reflect.Value) *loss {
	dynamic := v.Elem()
	if l := f.find(typeInfoOf(dynamic.Type()).loss, dynamic); l != nil {
		if v.Type() == errorType {
			l.why = "is set, and would not arrive: send the error's text in a string, " + orOmit
		}
		return l
	}

	switch {
	case v.NumMethod() > 0 && casesOf(v.Type()) != nil:
		return nil
	case v.NumMethod() > 0 && f.roundTrip: // otherwise a reader with another type may decode it
		return lossf("cannot be sent to another node unless it is nil: JSON cannot be decoded into the interface %s: use a string or a concrete type, "+orOmit, v.Type())
	case v.NumMethod() > 0 || !f.typed || f.exact:
		return nil
	}

	switch dynamic.Type() {
	case reflect.TypeFor[bool](), reflect.TypeFor[float64](), reflect.TypeFor[string](), reflect.TypeFor[[]any](), reflect.TypeFor[map[string]any]():
		return nil
	}
	return lossf("would arrive as another type than %s: an interface keeps only bool, float64, string, []any and map[string]any: "+
		"convert the value, or use a concrete type or json.RawMessage instead of the interface", dynamic.Type())
}

func (f lossFinder) findInMap(c *lossCheck, v reflect.Value) *loss {
	texts := map[string]bool{} // of the keys that write themselves
	for entry := v.MapRange(); entry.Next(); {
		var l *loss
		if v.Type().Key().Kind() != reflect.String {
			l = cmp.Or(f.find(c.key, entry.Key()), findTwinKey(entry.Key(), texts))
		} else if f.checksText { // encoding/json ignores the methods of such a key
			l = f.findInParts(c.key, entry.Key())
		}

		if l == nil && c.elem != nil {
			l = f.find(c.elem, entry.Value())
		}
		if l != nil {
			return l.within("[%v]", entry.Key())
		}
	}
	return nil
}

// findTwinKey returns a loss if a map's key writes one of the texts. Otherwise it adds the key's text.
func findTwinKey(key reflect.Value, texts map[string]bool) *loss {
	if !key.Type().Implements(textMarshaler) || !key.CanInterface() || isNilPointer(key) {
		return nil
	}

	marshaler, _ := reflect.TypeAssert[encoding.TextMarshaler](key)
	text, _ := marshaler.MarshalText() // it has succeeded in the encoding
	if texts[string(text)] {
		return lossf("would replace another entry: both keys are written as %.50q: merge the entries, or use keys that differ as text", text)
	}
	texts[string(text)] = true
	return nil
}

// findOmission returns a loss if JSON omits a field whose value is not zero.
func (s *sentField) findOmission(v reflect.Value) *loss {
	if s.hasPresence && !v.IsNil() && v.Len() == 0 {
		return lossf("is empty, and would arrive unset: send the bytes of proto.Marshal, or leave the field nil")
	}
	if !s.OmitZero || !reportsZero(v) || !holdsData(v) {
		return nil
	}

	// A decimal has several forms of zero in memory, and writes them all alike.
	written, _ := json.Marshal(interfaceOf(v))
	if zero, _ := json.Marshal(reflect.New(v.Type()).Interface()); bytes.Equal(written, zero) {
		return nil
	}
	return lossf("is set, and would not arrive: omitzero omits it, because its method IsZero returns true: remove omitzero from its tag")
}

func (f lossFinder) findInFields(c *lossCheck, v reflect.Value) *loss {
	f.typed = true
	for i := range c.fields {
		sent := &c.fields[i]
		field, err := v.FieldByIndexErr(sent.Index)
		if err != nil { // an embedded pointer is nil
			continue
		}
		if l := sent.findOmission(field); l != nil {
			return l.within(".%s", sent.Path)
		}
		if l := f.find(sent.check, field); l != nil && !(sent.OmitZero && reportsZero(field)) {
			return l.within(".%s", sent.Path)
		}
	}

	for i := range c.unsent {
		unsent := &c.unsent[i]
		if unsent.cause == declared && !f.exact || unsent.cause == unsettable && !f.roundTrip {
			continue
		}
		if field, err := v.FieldByIndexErr(unsent.index); err == nil && holdsData(field) {
			return unsent.loss(v.Type()).within(".%s", unsent.path)
		}
	}
	return nil
}

// loss describes the loss of the field in the struct t.
func (u *unsentField) loss(t reflect.Type) *loss {
	switch u.cause {
	case hidden:
		return lossf("is set, and would not arrive: another field has its name in JSON: give it a name of its own in a tag, " + orOmit)
	case declared:
		return lossf("cannot be compared, because JSON does not keep it: leave it zero, or remove its tag `json:\"-\"`")
	case unsettable:
		return lossf("cannot be decoded: it is an embedded pointer to an unexported struct: export the struct, or embed it without a pointer")
	}
	return lossf("is set, and would not arrive: it is unexported: export it, give %s MarshalJSON and UnmarshalJSON, "+orOmit, t)
}

// findInMarshaler is find for a type that writes its own JSON or text.
func (f lossFinder) findInMarshaler(c *lossCheck, v reflect.Value) *loss {
	switch t := v.Type(); {
	case c.byPointer && !v.CanAddr():
		if holdsData(v) && f.tryRoundTrip(v, true) != nil {
			return lossf("would not arrive: only *%s marshals itself, and a value in a map or an interface has no address: use a pointer there", t)
		}
	case t == timeType:
		at, _ := reflect.TypeAssert[time.Time](v)
		if _, offset := at.Zone(); offset%60 != 0 {
			return lossf("would arrive as another instant: JSON cannot write the seconds of its offset from UTC: convert it with its method UTC")
		}
	case t == bigFloatType:
		if number, _ := reflect.TypeAssert[*big.Float](v.Addr()); losesDigits(number) {
			return lossf("would arrive rounded: a big.Float is decoded with 64 bits: use a big.Rat or a string")
		}
	case c.methods == embedsMethods:
		return f.findBesideEmbedded(v)
	case c.methods == onlyMarshals:
		// Only a string or bytes can take text without a method. For other types the reader reports an error.
		if k := t.Kind(); f.roundTrip || k == reflect.String || k == reflect.Slice || userjson.WritesJSON(reflect.PointerTo(t)) {
			return f.tryRoundTrip(v, f.roundTrip)
		}
	case f.checksText:
		if encoded, _ := json.Marshal(interfaceOf(v)); hasReplacement(encoded) && f.tryRoundTrip(v, false) != nil {
			return lossf("would arrive changed: its text is not valid UTF-8: use a []byte for other data")
		}
	}
	return nil
}

// findBesideEmbedded checks a struct that may have its methods from an embedded field.
func (f lossFinder) findBesideEmbedded(v reflect.Value) *loss {
	embedded := 0
	for field, value := range v.Fields() {
		if embedsMarshaler(field) {
			if embedded++; embedded == 1 {
				continue
			}
		}
		if (f.exact || !isDeclaredUnsent(field)) && mayHoldData(v.Type(), field) && holdsData(value) && f.tryRoundTrip(v, true) != nil {
			return lossf("would arrive without %s: the method of an embedded type writes only that type: give the embedded field a name, or give %s MarshalJSON and UnmarshalJSON", field.Name, v.Type())
		}
	}
	return nil
}

// tryRoundTrip encodes and decodes v, and returns a loss if it comes back changed. An error of the decoding counts only
// with mustDecode: a reader reports it too, and one with another type may succeed.
func (f lossFinder) tryRoundTrip(v reflect.Value, mustDecode bool) (l *loss) {
	l = lossf("would arrive changed: %s does not read what it writes: give it both MarshalJSON and UnmarshalJSON", v.Type())
	defer func() { _ = recover() }() // a method of the type has panicked

	back := reflect.New(v.Type())
	encoded, err := json.Marshal(interfaceOf(v))
	if err == nil {
		err = json.Unmarshal(encoded, back.Interface())
	}
	if err != nil && !mustDecode || err == nil && sameData(v, back.Elem(), f.exact, 0) {
		return nil
	}
	return l
}

// binaryLossError is lossError for a value that its MarshalBinary has written.
func (ti *typeInfo) binaryLossError(p any) error {
	v := reflect.Indirect(reflect.ValueOf(p).Elem())
	if v.Kind() != reflect.Struct || !isPromoted(v.Type(), "MarshalBinary") {
		return nil
	}

	for field, value := range v.Fields() {
		if !embedsMarshaler(field) && !isDeclaredUnsent(field) && mayHoldData(v.Type(), field) && holdsData(value) {
			return ti.describeLoss(lossf("would arrive without %s: the MarshalBinary of an embedded type writes only that type: give the embedded field a name", field.Name))
		}
	}
	return nil
}

// losesDigits reports whether a number comes back from JSON with other digits.
func losesDigits(number *big.Float) bool {
	var back big.Float
	text, _ := number.MarshalText() // it cannot fail
	return number.Prec() > 64 && (back.UnmarshalText(text) != nil || back.Text('g', -1) != string(text))
}

// interfaceOf returns v with the methods that encoding/json finds at its place.
func interfaceOf(v reflect.Value) any {
	if v.CanAddr() {
		v = v.Addr()
	}
	return v.Interface()
}

// reportsZero reports whether v has a method IsZero that returns true.
func reportsZero(v reflect.Value) bool {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if !v.IsValid() || isNilPointer(v) || !v.CanInterface() {
		return false
	}

	if v.Kind() != reflect.Pointer { // the method may have a pointer receiver
		v = addressable(v).Addr()
	}
	z, ok := v.Interface().(interface{ IsZero() bool })
	return ok && z.IsZero()
}

func isNilPointer(v reflect.Value) bool { return v.Kind() == reflect.Pointer && v.IsNil() }
