package copies

// This file keeps the machinery of connections out of the state of a server that has one active copy or inherits
// work.
//
// Data may hold a connection, a response or a context. All that those lead to would be slow to store, and would bind the
// state to one release of Go. So the standard library has a closed form for each struct at the border: see
// runtime.DGClosedForm. Only its lasting fields are stored. The copy that has made the value keeps the others, and any
// other copy fills them so that the value acts as closed.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// closedFormOf returns nil for a type that is stored whole. Where all copies serve, the first build that stores a type
// decides, since copies of both kinds may run at once. One that inherits work cuts all but contexts, which must pass
// their cancellation on to the others: see request_contexts.go.
func closedFormOf(t *abi.Type) *runtime.DGClosedForm {
	form := runtime.DGClosedFormOf(typeinfo.QualifiedName(t))
	if form != nil && form.WithHeirs != nil && runtime.DGInherits {
		form = form.WithHeirs
	}
	if form == nil || runtime.DGHasOneActive {
		return form
	}

	// Package member remembers the verdict, so it must not change when another build stores the type.
	l := layoutOf(t)
	if !l.knowsCut {
		l.knowsCut, l.isCut = true, isCutWhileAllServe(form, t)
	}
	if !l.isCut {
		return nil
	}
	return form
}

func isCutWhileAllServe(form *runtime.DGClosedForm, t *abi.Type) bool {
	stored := names.Type(form.Name)
	if stored == nil {
		return runtime.DGInherits && !stringslite.HasPrefix(form.Name, "context.")
	}

	for i, f := range t.StructType().Fields {
		if !isLasting(form, t, i) && lite.Contains(stored.Fields, catalogue.Field{Name: f.Name.Name()}) {
			return true
		}
	}
	return false
}

func isLasting(form *runtime.DGClosedForm, t *abi.Type, field int) bool {
	name := t.StructType().Fields[field].Name
	return lite.Contains(form.Lasting, name.Name()) || name.IsExported() && lite.Contains(form.Lasting, "*")
}

func (*storedForm) FillOwnFields(o *member.Object) {
	for offset := uintptr(0); offset < o.Size(); offset += o.Type().Size() {
		closeValue(o.Type(), unsafe.Add(o.Address(), offset))
	}
}

// closeValue gives their closed forms to the structs within a zero value.
func closeValue(t *abi.Type, p unsafe.Pointer) {
	switch {
	case !t.Pointers():
	case t.Kind() == abi.Array:
		for i := range uintptr(t.Len()) {
			closeValue(t.Elem(), unsafe.Add(p, i*t.Elem().Size()))
		}
	case t.Kind() == abi.Struct:
		form := closedFormOf(t)
		if form != nil && form.Close != nil {
			form.Close(p)
		}
		for i, f := range t.StructType().Fields {
			if form == nil || isLasting(form, t, i) {
				closeValue(f.Typ, unsafe.Add(p, f.Offset))
			}
		}
	}
}
