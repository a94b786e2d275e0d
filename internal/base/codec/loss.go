package codec

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/internal/base/userjson"
)

// A lossCheck finds the part of a value that encoding/json writes without an error, but that would
// not arrive. It judges values and not types, because a field that stays zero loses nothing.
type lossCheck struct {
	opaque     bool             // a struct that has data, but no field that is sent
	unreadable bool             // an interface with methods, which only null can be decoded into
	cut        bool             // a struct whose marshalling method is that of an embedded type; see embeddedFault
	byPointer  bool             // the type marshals itself where it is addressable: not in a map or an interface
	elem       *lossCheck       // of a pointer, slice, array or map
	fields     []fieldLossCheck // of a struct: only those that may lose data
}

type fieldLossCheck struct {
	userjson.Field

	check *lossCheck
}

// lossPlanner builds the lossCheck of a type.
type lossPlanner struct {
	roundTrip bool // see ForRoundTrip
	planned   map[reflect.Type]*lossCheck

	mayLose       bool
	leavesNoTrace bool // see typeInfo.lossLeavesNoTrace

	hasLoneAppendText bool // see typeInfo
}

// planLossCheck sets ti.loss, unless no value of the type can lose a part.
func (ti *typeInfo) planLossCheck(roundTrip bool) {
	p := lossPlanner{roundTrip: roundTrip, planned: map[reflect.Type]*lossCheck{}}
	if c := p.plan(ti.typ); p.mayLose {
		ti.loss, ti.lossLeavesNoTrace = c, p.leavesNoTrace
	}
	ti.hasLoneAppendText = p.hasLoneAppendText
}

// plan returns the check of t, or nil if t needs none.
func (p *lossPlanner) plan(t reflect.Type) *lossCheck {
	if c, ok := p.planned[t]; ok || isSyncType(t) {
		return c
	}
	c := &lossCheck{}
	p.planned[t] = c // t may contain itself

	if k := t.Kind(); k != reflect.Interface && k != reflect.Pointer && userjson.Marshals(reflect.PointerTo(t)) {
		c.cut, c.byPointer = embeddedFault(t, false) != nil, !userjson.Marshals(t)
		if c.cut {
			p.mayLose, p.leavesNoTrace = true, true
			return c
		}
		if !hasText(t) { // it is written without its method
			c.byPointer, p.hasLoneAppendText = false, true
		} else if !c.byPointer {
			p.planned[t] = nil
			return nil
		}
	}

	switch t.Kind() {
	case reflect.Interface:
		c.unreadable = p.roundTrip && t.NumMethod() > 0
		p.mayLose, p.leavesNoTrace = true, true // it may hold any type
		return c
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		c.elem = p.plan(t.Elem())
	case reflect.Struct:
		fields, _ := userjson.Fields(t)
		c.opaque = len(fields) == 0 && hasDataFields(t)
		p.mayLose = p.mayLose || c.opaque
		for _, f := range fields {
			if check := p.plan(f.Type); check != nil {
				c.fields = append(c.fields, fieldLossCheck{f, check})
			}
		}
	}

	if !c.opaque && c.elem == nil && c.fields == nil {
		p.planned[t] = nil
	}
	return p.planned[t]
}

// lossError returns an error if a part of *p would not arrive. encoded is the JSON of *p; its
// existence proves that the value has no cycle.
func (ti *typeInfo) lossError(p any, encoded []byte) error {
	// An opaque struct is written as {}, so most values need not be walked.
	if ti.loss == nil || !ti.lossLeavesNoTrace && !bytes.Contains(encoded, []byte("{}")) {
		return nil
	}

	switch path, lost := ti.loss.find(reflect.ValueOf(p).Elem()); {
	case lost == nil:
		return nil
	case lost.Kind() == reflect.Interface:
		return fmt.Errorf("codec: %s%s cannot be sent to another node unless it is nil: JSON cannot be decoded into the interface %s: use a string or a concrete type, or omit the field with the tag `json:\"-\"`", ti.typ, path, lost)
	case embeddedFault(lost, false) != nil && path == "":
		return embeddedFault(lost, false)
	case embeddedFault(lost, false) != nil:
		return fmt.Errorf("%w (it is in %s%s)", embeddedFault(lost, false), ti.typ, path)
	case userjson.Marshals(reflect.PointerTo(lost)):
		return fmt.Errorf("codec: %s%s would arrive empty on another node: only *%s marshals itself, and a value in a map or an interface has no address: use a pointer there", ti.typ, path, lost)
	default:
		return fmt.Errorf("codec: %s%s would arrive empty on another node: %s exports no field with data: use a type with exported fields or with MarshalJSON and UnmarshalJSON, or omit the field with the tag `json:\"-\"`", ti.typ, path, lost)
	}
}

// find returns the path and the type of a part of v that would be lost. The type is nil if there is
// no such part.
func (c *lossCheck) find(v reflect.Value) (path string, lost reflect.Type) {
	if c == nil || !v.IsValid() {
		return "", nil
	}
	if c.byPointer && v.CanAddr() && !c.cut {
		return "", nil
	}
	if c.opaque && holdsData(v) || c.cut && cutField(v) != "" || c.unreadable && !v.IsNil() && !isNilPointer(v.Elem()) {
		return "", v.Type()
	}

	switch v.Kind() {
	case reflect.Interface:
		if !v.IsNil() {
			return typeInfoOf(v.Elem().Type()).loss.find(v.Elem())
		}
	case reflect.Pointer:
		return c.elem.find(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if path, lost := c.elem.find(v.Index(i)); lost != nil {
				return fmt.Sprintf("[%d]%s", i, path), lost
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			if path, lost := c.elem.find(entry.Value()); lost != nil {
				return fmt.Sprintf("[%v]%s", entry.Key(), path), lost
			}
		}
	case reflect.Struct:
		return c.findInFields(v)
	}
	return "", nil
}

func (c *lossCheck) findInFields(v reflect.Value) (path string, lost reflect.Type) {
	for _, f := range c.fields {
		field, err := v.FieldByIndexErr(f.Index)
		if err != nil { // an embedded pointer is nil
			continue
		}
		if f.OmitZero && reportsZero(field) {
			continue
		}
		if path, lost := f.check.find(field); lost != nil {
			return "." + f.Path + path, lost
		}
	}
	return "", nil
}

// cutField returns the name of a non-zero exported field of v that stands beside an embedded type
// with a marshalling method, or "".
func cutField(v reflect.Value) string {
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		f := v.Type().Field(i)
		isMarshaler := f.Anonymous && userjson.Marshals(pointerTo(f.Type))
		if !isMarshaler && f.IsExported() && f.Tag.Get("json") != "-" && holdsData(v.Field(i)) {
			return f.Name
		}
	}
	return ""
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
		p := reflect.New(v.Type())
		p.Elem().Set(v)
		v = p
	}
	z, ok := v.Interface().(interface{ IsZero() bool })
	return ok && z.IsZero()
}

func isNilPointer(v reflect.Value) bool { return v.Kind() == reflect.Pointer && v.IsNil() }

// holdsData reports whether v differs from its zero value in more than the state of locks.
func holdsData(v reflect.Value) bool {
	if isSyncType(v.Type()) {
		return false
	}
	if v.Kind() != reflect.Struct {
		return !v.IsZero()
	}

	for i := range v.NumField() {
		if holdsData(v.Field(i)) {
			return true
		}
	}
	return false
}

// isSyncType reports whether t is a struct of package sync, or points to one. Its state has no
// meaning in another process, and reading it would be a data race.
func isSyncType(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && t.PkgPath() == "sync"
}
