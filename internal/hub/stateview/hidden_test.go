package stateview

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func (s *shop) hide(name string, hide bool) {
	var w protocol.Writer
	for _, note := range s.types.NotesToHide(name, hide) {
		s.types.Add(note.Entry())
		w.Text(note.Entry())
	}
	s.send(&protocol.Message{Kind: protocol.Names, Body: w})
}

// The script hidden.txtar of package cli has the other kinds of values, as real copies store them.
func TestShow_HiddenAndShownAgain(t *testing.T) {
	s := newShop(t)
	s.addCart("anna", "tea")
	s.addRoot("main.alias", s.allocate(mapOfCarts, heaptest.Pointer(0, s.carts)))

	const whole, refused = `{"note":"tea","next":null}`, "forbidden: main.alias is hidden"
	for range 2 {
		s.hide("main.cart.note", true)
		s.expect("carts[anna]", `{"note":{"$hidden":"string"},"next":null}`)
		s.hide("main.cart.note", false)
		s.expect("carts[anna]", whole)
	}

	s.hide("main.cart", true)
	s.expect("carts", `{"anna":{"$hidden":"*main.cart"}}`)
	s.expect("carts[anna].note", "forbidden: main.carts[anna] is hidden")
	s.hide("main.cart", false)

	s.hide("main.carts", true)
	s.expect("", `{"main.alias":{"$hidden":"map[string]*main.cart"},"main.carts":{"$hidden":"map[string]*main.cart"}}`)
	for _, path := range []string{"alias[anna]", "alias[bo]", "alias[#0]"} {
		s.expect(path, refused)
	}
}

func TestShape_HasNoKeysAndNoValues(t *testing.T) {
	s := newShop(t)
	s.define(catalogue.Definition{Name: "main.server", Kind: catalogue.Struct, Fields: []catalogue.Field{{Name: "carts", Type: mapOfCarts}}})
	s.addRoot("main.first", s.addCart("anna", "tea"))
	s.addRoot("main.srv", s.allocate("main.server", heaptest.Pointer(0, s.carts)))

	const (
		carts   = `{"$type":"map[string]*main.cart","$length":1}`
		first   = `{"note":{"$type":"string"},"next":{"$type":"*main.cart"}}`
		refused = "the parts of main.srv.carts need the right look: with observe, a path names only roots and fields"
	)
	for path, want := range map[string]string{
		"":                     `{"main.carts":` + carts + `,"main.first":` + first + `,"main.srv":{"carts":` + carts + `}}`,
		"srv.carts":            carts,
		"srv.carts[anna]":      refused,
		"srv.carts.anna":       refused,
		"srv.carts[bo]":        refused,
		"srv.carts[#0].value":  refused,
		"srv.carts[anna].what": refused,
	} {
		v, err := Shape(s.Inspect(), status.StateRequest{Path: path, Limit: 10})
		if err != nil && (err.Text != want || err.Cause != status.Forbidden) || err == nil && (string(v.Value) != want || !v.IsShape) {
			t.Errorf("%q: %+v, %v", path, v, err)
		}
	}
}
