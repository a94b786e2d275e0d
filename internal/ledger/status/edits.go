package status

// This file has the requests and answers with which an operator mends a state.

import "encoding/json"

// The verbs of a StateRequest with an Edit.
const (
	SetValue    = "set"
	DeleteValue = "delete"
)

// LongestEditValue is the number of bytes that StateEdit.Value and StateEdit.If may each have.
const LongestEditValue = 256 << 10

// StateEdit is the rest of a request to change what StateRequest.Path names. Its JSON travels as bytes, so that no
// encoder escapes it.
type StateEdit struct {
	Value   []byte   `json:"value,omitempty"` // for SetValue
	If      []byte   `json:"if,omitempty"`    // what the path must have before; empty: anything
	DryRun  bool     `json:"dryRun,omitempty"`
	Despite []string `json:"despite,omitempty"` // the locks and functions for which the copies need not wait

	// Ticket is StateAnswer.Ticket of the same request without one. That is a rehearsal, and changes nothing.
	Ticket string `json:"ticket,omitempty"`
}

// EditedValue says what an edit has done, or in a dry run would do.
type EditedValue struct {
	Path string          `json:"path"`
	Type string          `json:"type"`
	Old  json.RawMessage `json:"old,omitempty"` // absent for a new entry
	New  json.RawMessage `json:"new,omitempty"` // absent after a deletion

	Differs bool     `json:"differs"` // false: the state has the value already
	DryRun  bool     `json:"dry_run"`
	Notes   []string `json:"notes,omitempty"`
}
