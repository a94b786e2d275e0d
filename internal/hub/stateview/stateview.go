// Package stateview describes the state of a server's copies for operators, without any build of the server. Package
// storedform decodes the values and derives the identities of keys; docs/reference/copies/inspecting.md describes the results.
//
//	value, err := stateview.Show(inspection, status.StateRequest{Path: "srv.carts[anna]", Limit: 100})
//	locks, err := stateview.Locks(inspection, 20)
//	plan, err := stateview.Edit(inspection, request, firstID)
//
// # Guarantees
//
// The hub waits during a call, so that the result is of one moment. The work of a call and the size of its result
// are therefore bounded, whatever the size of the state. The result names what it leaves out.
//
// # Files
//
//   - memory.go, values.go, maps.go: objects as Go's values
//   - library.go: types of the standard library whose fields would say little
//   - path.go, keys.go, renamings.go: finding a part
//   - json.go, json_collections.go: the result of Show
//   - hidden.go: what no result has
//   - shape.go: the result of Shape
//   - children.go, tree.go: the children of a part, and the result of Tree
//   - walk.go, cursors.go: walks through all of a part, which take many calls
//   - search.go, sizes.go: the two kinds of walks
//   - samples.go: the result of Sizes
//   - duties.go: the work that copies inherit
//   - locks.go, lock_names.go: the results of Locks and NameLocks
//   - edit.go: the result of Edit
//   - literals.go, assign*.go: JSON as changes of values
//   - writable.go: what no edit may change
//   - conditions.go: whom an edit wakes
//   - draft.go: those changes as records
package stateview

import (
	"runtime"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The units of work. One is about the time in which a change is decoded.
const (
	mostWork     = 100_000
	workOfPage   = 50 // that is read from disk
	workOfMemory = 4
	bytesPerWork = storedform.BytesPerWork
)

// A reader reads one state during one call.
type reader struct {
	heap      *heap.View
	catalogue storedform.Types // its Work is that of the whole call
	objects   map[uint64]*memory

	secrets    *secrets // nil until hidesAnything is called
	onlyFields bool     // a path must not enter a collection

	allRenamings []catalogue.Rules // nil until renamings is called
	usesNewNames bool

	draft *draft // nil until there is an editor
}

// read calls use with a reader, and returns the error with which that gives up.
func read(in *coordinator.Inspection, use func(*reader)) (err *status.StateError) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case *status.StateError:
			err = cause
		case *storedform.Fault:
			err = status.StateErrorf(status.Conflict, "%v", cause)
		case runtime.Error:
			// The hub has never compared the heap with the catalogue. A faulty copy must not end it this way.
			err = status.StateErrorf(status.Conflict, "the state contradicts its own description of its types: %v", cause)
		default:
			panic(cause)
		}
	}()

	r := &reader{heap: in.Heap, catalogue: storedform.Types{MostFields: 4 * mostWork}, objects: map[uint64]*memory{}}
	for entries := (protocol.Reader{Rest: in.Catalogue}); len(entries.Rest) > 0; {
		if !r.catalogue.Add(entries.Text()) {
			giveUp(status.Conflict, "this hub cannot read the types of the state; upgrade it to the release that has built the server")
		}
	}
	use(r)
	return nil
}

// giveUp ends the call of read, from any depth of a value.
func giveUp(cause, format string, args ...any) { panic(status.StateErrorf(cause, format, args...)) }

// isExhausted reports whether the call should end.
func (r *reader) isExhausted() bool { return r.spent() > mostWork }

// spent returns the work so far, with that of the disk.
func (r *reader) spent() int {
	pages, bytes := r.heap.Loaded()
	return r.catalogue.Work + pages*workOfPage + bytes/bytesPerWork
}
