package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

// This file has the rule for a stored value whose type may have changed since it was written. The value does not fit
// the type if it cannot be decoded, or if one of its fields was evidently renamed: the value has a field that is not
// zero and that the type lacks, and the type has a field that the value lacks and that may have replaced it.
//
// A replacement is any such field of the same struct, or one of the same name in another struct of the value. A field
// with omitempty or omitzero is missing from many values that fit, so it counts only if it can hold the lost value.
// All elements of a slice or map count as one struct: a field that any of them has is not missing.

// A Change is the difference between a stored value and the type into which it was read. The methods of a nil Change
// are those of a value without a difference.
type Change struct {
	// Err is why the value cannot be decoded, or nil.
	Err error

	// OtherKind says that the value as a whole is of another kind than the type, such as text instead of a struct.
	OtherKind bool

	typ     reflect.Type
	cause   string // Err in a few words
	lost    []lostField
	rounded bool // an integer has lost digits in an interface
}

// lostField is a field of a value that is not zero, and that the type lacks.
type lostField struct {
	name         string
	path         string   // such as Items[].Amount
	replacements []string // the paths of the type's fields that may stand for it
}

// Read is New for a stored value. The Change is nil if the type has taken all of the value. Otherwise the result is
// what New would return, and [Change.Misfit] says whether it may be used.
func (o Of[T]) Read(data []byte) (T, *Change) {
	var v, zero T
	if len(data) == 0 {
		return zero, nil
	}

	ti := o.lookup()
	done, err := ti.decodeFlat(data, unsafe.Pointer(&v))
	if done && err == nil { // a struct had exactly its fields
		return v, nil
	}
	if v = zero; !done {
		v, err = newHeap[T](data, ti)
	}
	change := ti.change(data, err)
	if change == nil && ti.mayRound(data) {
		decoded := v // a copy, so that v stays on the stack
		change = ti.rounding(data, &decoded)
	}
	return v, change
}

// ReadAny is Read for a type that is known only at run time. It sets the target of v as DecodeAny does. The error is
// that of a v which is no pointer.
func ReadAny(data []byte, v any) (*Change, error) {
	err := DecodeAny(data, v)
	p := reflect.ValueOf(v)
	if p.Kind() != reflect.Pointer || p.IsNil() || len(data) == 0 {
		return nil, err
	}

	ti := typeInfoOf(p.Type().Elem())
	if change := ti.change(data, err); change != nil {
		return change, nil
	}
	return ti.rounding(data, v), nil
}

// change compares a payload that is not empty with the type. err is the error of its decoding.
func (ti *typeInfo) change(data []byte, err error) *Change {
	if err != nil {
		return &Change{Err: err, OtherKind: data[0] != TagJSON || !isContainerOf(data[1:], ti.typ), typ: ti.typ, cause: shortCause(err)}
	}
	if ti.shape == nil || data[0] != TagJSON || ti.op == opEmpty { // struct{} is how a reader ignores a value
		return nil
	}
	if _, known := ti.shape.knowsAll(data, 1, 0); known {
		return nil
	}

	var c comparison
	c.visit(ti.shape, "", ti.withCurrentNames(data[1:]))
	if lost := c.lostFields(); len(lost) > 0 {
		return &Change{typ: ti.typ, lost: lost}
	}
	return nil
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
}

// A place is a struct within a value, or all the structs in one of its slices or maps.
type place struct {
	prefix  string // of the paths of its fields
	shape   *shape
	present map[*shapeField]bool
	unknown []string          // the names that the shape lacks and whose values are not zero
	values  map[string][]byte // the first such value of each
}

func (c *comparison) visit(s *shape, path string, value []byte) {
	switch {
	case s == nil:
	case !s.isStruct:
		for _, element := range parts(value, 0) {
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
		p = &place{shape: s, present: map[*shapeField]bool{}, values: map[string][]byte{}}
		if path != "" {
			p.prefix = path + "."
		}
		c.byPath[path], c.places = p, append(c.places, p)
	}
	return p
}

func (c *comparison) visitStruct(p *place, object []byte) {
	for at, value := range parts(object, 0) {
		name := at.name()
		if f := p.shape.field(name); f != nil {
			p.present[f] = true
			c.visit(f.shape, p.prefix+f.Name, value)
		} else if p.values[name] == nil && !isZeroJSON(value) && !containsFold(p.shape.dropped, name) {
			p.unknown, p.values[name] = append(p.unknown, name), value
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
	missingByName := map[string][]string{}
	for _, p := range c.places {
		for _, f := range p.missing() {
			name := strings.ToLower(f.Name)
			missingByName[name] = append(missingByName[name], p.prefix+f.Name)
		}
	}

	for _, p := range c.places {
		missing := p.missing()
		for _, name := range p.unknown {
			l := lostField{name: name, path: p.prefix + name, replacements: slices.Clip(missingByName[strings.ToLower(name)])}
			for _, f := range missing {
				if !f.MayOmit || f.canHold(p.values[name]) {
					l.replacements = append(l.replacements, p.prefix+f.Name)
				}
			}
			lost = append(lost, l)
		}
	}
	return lost
}

// canHold reports whether a JSON value can be decoded into the field.
func (f *shapeField) canHold(value []byte) bool {
	return f.Quoted && value[0] == '"' || DecodeAny(append([]byte{TagJSON}, value...), reflect.New(f.Type).Interface()) == nil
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

	for _, member := range parts(value, 0) {
		if !isZeroJSON(member) {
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
	c.visit(ti.shape, "", ti.withCurrentNames(data[1:]))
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

// ErrMisfit is wrapped by the errors of Change.Misfit. The reasons of parked runs are recognized by its text.
var ErrMisfit = errors.New("does not fit its type")

// maxNamed is how many fields a message names in one list.
const maxNamed = 4

// Misfit returns an error if the value does not fit the type. It names the type, the fields and the remedy. accepted is
// nil, or the result of Differences for an earlier reader of the value.
func (c *Change) Misfit(accepted []string) error {
	if c == nil {
		return nil
	}
	if c.Err != nil {
		return fmt.Errorf("%w %s: %s: run a program whose type can decode it; instead of changing a field's type, add a field", ErrMisfit, c.typ, c.cause)
	}

	isAccepted := setOf(accepted)
	var from, to []string
	var name string
	for _, l := range c.lost {
		replacements := slices.DeleteFunc(slices.Clone(l.replacements), func(path string) bool { return isAccepted[path] })
		if len(replacements) == 0 || isAccepted[l.path] {
			continue
		}
		if from = append(from, l.path); len(from) == 1 {
			name, to = l.name, replacements
		}
	}
	if len(from) == 0 {
		return nil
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

// LossLog warns of the fields that stored values lose, once for each type. The zero value is ready, and nil is
// silent. It is safe for concurrent use.
type LossLog struct{ warned sync.Map }

// Warn logs the fields that a value loses although it is used. what names the value, and accepted is as for Misfit.
func (l *LossLog) Warn(log *slog.Logger, what string, c *Change, accepted []string) {
	if c != nil && c.rounded && l.isFirst(c.typ, "rounded") {
		log.Warn("an integer above 2^53 is rounded, because a number in an interface is a float64: use a typed field or a string", "value", what, "type", c.typ.String())
	}

	isAccepted := setOf(accepted)
	lost := slices.DeleteFunc(c.Lost(), func(path string) bool { return isAccepted[path] })
	if len(lost) > 0 && l.isFirst(c.typ, "lost") {
		log.Warn("a stored value has fields that this program's type lacks, and they are ignored", "value", what, "type", c.typ.String(), "fields", nameSome(lost))
	}
}

// WarnOfCaller is Warn for the first reader of a caller's JSON, in which extra fields are normal. It logs them only if
// fields are missing too.
func (l *LossLog) WarnOfCaller(log *slog.Logger, what string, c *Change) {
	if misfit := c.Misfit(nil); misfit == nil {
		l.Warn(log, what, c, c.Lost())
	} else if l.isFirst(c.typ, "caller") {
		log.Warn("a caller's JSON may be meant for another type: it has unknown fields, and lacks others, which stay zero", "value", what, "why", misfit)
	}
}

// isFirst reports whether a warning on a topic is the first one for a type.
func (l *LossLog) isFirst(t reflect.Type, topic string) bool {
	if l == nil {
		return false
	}
	_, warned := l.warned.LoadOrStore([2]any{t, topic}, true)
	return !warned
}

func setOf(paths []string) map[string]bool {
	set := make(map[string]bool, len(paths))
	for _, path := range paths {
		set[path] = true
	}
	return set
}
