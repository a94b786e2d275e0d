package runtime

// This file lets the standard library say what another copy of a server finds in place of a connection, a response or
// a context. copies/closed_forms.go has the rules.

import "unsafe"

// A DGClosedForm describes a struct that serves only the process which has made it.
type DGClosedForm struct {
	Name    string   // as "net/http.response"
	Lasting []string // the fields that are stored; "*" stands for all exported ones

	// Close, unless nil, fills the other fields of a zero value, so that its methods fail as if the client had hung up.
	// No goroutine can see the value yet. Close must not wait, and must not read the lasting fields.
	Close func(unsafe.Pointer)

	// WithHeirs, unless nil, takes the place of this form in a program with DGInherits.
	WithHeirs *DGClosedForm
}

var dgClosedForms []DGClosedForm

// DGAddClosedForms is called while a package of the standard library is initialised.
func DGAddClosedForms(forms ...DGClosedForm) {
	if DGIsCopy {
		dgClosedForms = append(dgClosedForms, forms...)
	}
}

// DGClosedFormOf returns nil for a type that has none.
func DGClosedFormOf(name string) *DGClosedForm {
	for i := range dgClosedForms {
		if dgClosedForms[i].Name == name {
			return &dgClosedForms[i]
		}
	}
	return nil
}
