package stateview

// The script edit.txtar of package cli and TestEdits_CopiesReadWhatWasSet show what real copies make of edits.

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// plan plans a deletion if the value is empty.
func (s *shop) plan(path, value string) (*Plan, *status.StateError) {
	q := status.StateRequest{Verb: status.SetValue, Path: path, Edit: &status.StateEdit{Value: []byte(value)}}
	if value == "" {
		q.Verb = status.DeleteValue
	}
	return Edit(s.Inspect(), q, protocol.ID(s.process+1, 0))
}

func (s *shop) expectRefusal(path, value, want string) {
	s.t.Helper()
	if _, err := s.plan(path, value); err == nil || !strings.Contains(err.Text, want) {
		s.t.Errorf("%s = %.100s: error %v, want %q", path, value, err, want)
	}
}

func TestEdit_TheRecordsDoNotGrowWithACollection(t *testing.T) {
	const length = 1_000_000
	s := newShop(t)
	s.addCarts("", 3000, "tea")
	s.define(catalogue.Definition{Name: "[]int", Kind: catalogue.Slice, Elem: "int"})

	s.addRoot("main.queue", s.allocate("[]int", slice(s.declareInts(length), length, length)))

	for _, edit := range [][2]string{
		{"carts[7]", ""}, {"carts[7].note", `"x"`}, {"carts[new]", "{}"}, {"carts", "{}"}, {"carts", `{"7":{}}`},
		{"queue[0]", ""}, {"queue[999999]", ""}, {"queue[500000]", "1"}, {"queue", "[1]"},
	} {
		if p, err := s.plan(edit[0], edit[1]); err != nil || len(p.Records) == 0 || len(p.Records) > 100 {
			t.Errorf("%q: %+v, error %v", edit, p, err)
		}
	}
	s.expectRefusal("queue[500000]", "", "give the element a harmless value instead")
	s.expectRefusal("queue", "["+strings.Repeat("1,", status.LongestEditValue)+"1]", "more than 256 KiB")
}

func TestEdit_Refusals(t *testing.T) {
	s := newShop(t)
	anna := s.addCart("anna", "tea")
	s.change(anna, heaptest.Pointer(wordSize, anna))
	s.define(catalogue.Definition{Name: "chan int", Kind: catalogue.Chan, Elem: "int"})

	shape := protocol.Writer{byte(protocol.Channel), 0}
	shape.Uint(s.types.Type("int").Number)
	jobs := s.declare(append(shape, 4))
	s.changed.Record(protocol.RecordValues, jobs)
	s.changed = append(s.changed, 0, 3, 0, 1, protocol.ChangeEnd) // the value with the number 0 is zero
	s.changed.Fact(jobs, 0, []byte{0, 0, 1})
	s.addRoot("main.jobs", s.allocate("chan int", heaptest.Pointer(0, jobs)))

	s.expectRefusal("jobs[0]", "", "stop all copies first")
	s.expectRefusal("carts[anna]", `{"note":"a","note":"b"}`, "twice")
	s.expectRefusal("carts[anna]", `{"note":"a","next":{"note":"b"}}`, "gives it other content")
	s.expectRefusal("carts[anna]", `{"nte":"a"}`, `did you mean "note"`)
	s.expectRefusal("carts[anna]", `{"log":null}`, "each copy has for itself")
	s.expectRefusal("carts[anna].mu", "0", "to free a lock, kill the copy")
	s.expectRefusal("carts[ana].note", `"a"`, `did you mean "anna"`)
	s.expectRefusal("carts[anna].next", `{"$ref":"carts"}`, "cannot refer to")
	s.expectRefusal("carts", `{"$x":{}}`, "is not a valid key")
	s.expectRefusal("carts", strings.Repeat("[", 100)+strings.Repeat("]", 100), "nested levels")

	var pin protocol.Writer
	pin.Text(catalogue.Fact{Subject: catalogue.Pinned, Name: "main.cart", Value: "1"}.Entry())
	s.send(&protocol.Message{Kind: protocol.Names, Body: pin})
	s.expectRefusal("carts[anna].note", `"a"`, "also reads as something else")
}
