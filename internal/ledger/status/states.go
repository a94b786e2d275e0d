package status

// This file has the questions and answers about the states of copies. The JSON of the answers' parts is the gateway's.

import (
	"encoding/json"
	"fmt"
)

// The verbs of a StateRequest.
const (
	ListStates = "list"
	ShowState  = "show"
	ShowShape  = "shape" // ShowState without keys and values
	StateLocks = "locks"
	DropState  = "drop"
	HandOver   = "handover"
)

// InheritedWork is the StateRequest.Path of the work that copies would inherit, or have inherited.
const InheritedWork = "distgear.inherit"

// StateRequest asks the deciding hub about states.
type StateRequest struct {
	Verb  string `json:"verb"`
	Name  string `json:"name"`  // for a list, the beginning of the names
	Limit int    `json:"limit"` // of the states, of the locks, or of the elements of each collection

	// For ShowState.
	Path  string `json:"path,omitempty"`
	Depth int    `json:"depth,omitempty"` // 0: as deep as the hub allows
	After string `json:"after,omitempty"` // Omission.Next of an earlier answer

	NewNames bool       `json:"newNames,omitempty"` // the value has renamed fields and roots under their new names
	Edit     *StateEdit `json:"edit,omitempty"`     // for SetValue and DeleteValue, which also take Path

	// For the verbs of browse.go.
	Text      string `json:"text,omitempty"`
	OnlyShape bool   `json:"onlyShape,omitempty"` // the client may not see keys and values
}

// StateAnswer answers a StateRequest with one of its fields.
type StateAnswer struct {
	Error   *StateError  `json:"error,omitempty"`
	List    *StateList   `json:"list,omitempty"`
	Value   *StateValue  `json:"value,omitempty"`
	Locks   *MovingLocks `json:"locks,omitempty"`
	Dropped *State       `json:"dropped,omitempty"`

	Copies    *StateCopies `json:"copies,omitempty"`
	AllCopies *AllCopies   `json:"allCopies,omitempty"`

	Tree    *StateTree    `json:"tree,omitempty"`
	Matches *StateMatches `json:"matches,omitempty"`
	Sizes   *StateSizes   `json:"sizes,omitempty"`

	HandsOver *State `json:"handsOver,omitempty"` // as it was before

	Edited *EditedValue `json:"edited,omitempty"`
	Ticket string       `json:"ticket,omitempty"` // with Edited: see StateEdit
}

// The causes of a StateError. With all but OutcomeUnknown, the request has had no effect.
const (
	BadRequest     = "bad-request"
	Forbidden      = "forbidden" // the path leads into what is hidden, or into what a shape lacks
	NotFound       = "not-found"
	Conflict       = "conflict"
	Unavailable    = "unavailable"
	OutcomeUnknown = "outcome-unknown"
)

// StateError says why a StateRequest has failed.
type StateError struct {
	Cause string `json:"cause"`
	Text  string `json:"text"`
}

func (e *StateError) Error() string { return e.Text }

// StateErrorf returns a StateError with a formatted text.
func StateErrorf(cause, format string, args ...any) *StateError {
	return &StateError{cause, fmt.Sprintf(format, args...)}
}

// StateList lists states by name.
type StateList struct {
	States []State `json:"states"`
	More   bool    `json:"more,omitempty"`
}

// State describes the state of a server's copies.
type State struct {
	Name     string `json:"name"`
	Copies   int    `json:"copies"`
	Durable  bool   `json:"durable"`
	Objects  int64  `json:"objects"`   // with garbage that has yet to be collected
	InMemory int64  `json:"in_memory"` // bytes, at the hub that answers
	OnDisk   int64  `json:"on_disk"`

	// Importing is set until an import has completed the state. It vanishes if the import fails.
	Importing bool `json:"importing,omitempty"`

	// These are for copies with one active copy.
	Active   *ActiveCopy `json:"active,omitempty"`
	Standbys int         `json:"standbys,omitempty"` // that could take over now

	Parked *ParkedWork `json:"parked,omitempty"`
}

// ParkedWork is the inherited work of a state that no copy runs: it has killed its heirs, or their build lacks its code.
type ParkedWork struct {
	Count uint64 `json:"count"`
	Site  string `json:"site"` // the stored name of one of its statements
}

// Describe says what is wrong with a state.
func (p *ParkedWork) Describe(state string) string {
	return fmt.Sprintf("state %q has inherited work that is parked (%d in all), such as that of %s", state, p.Count, p.Site)
}

// Advice says what to do about it.
func (p *ParkedWork) Advice() string {
	return "read the cause in the output of the copies, and deploy a build that fixes it; to discard the work, list " + p.Site +
		" in dropped: in distgear.yaml. `distgear state show NAME " + InheritedWork + "` lists all inherited work"
}

// ActiveCopy describes the one copy that serves a state.
type ActiveCopy struct {
	Name    string `json:"name"`
	Process uint32 `json:"process"` // no two starts of a copy have the same
	Phase   string `json:"phase"`
}

// The phases of an ActiveCopy.
const (
	TakingOver = "taking-over"
	Serving    = "serving"
	Draining   = "draining"
)

// StateValue is a state, or a part of one, at one moment.
type StateValue struct {
	Path    string          `json:"path"`
	Type    string          `json:"type,omitempty"`
	Value   json.RawMessage `json:"value"`
	Omitted []Omission      `json:"omitted"` // the first few; empty exactly if Value is whole

	// Renamed has the new names of the renamed fields and roots in Value, by their stored ones.
	Renamed map[string]string `json:"renamed,omitempty"`
	IsShape bool              `json:"shape,omitempty"` // Value has only fields, types and lengths

	Parked *ParkedWork `json:"parked,omitempty"` // of the whole state
}

// Omission names a value that a StateValue lacks, wholly or in part.
type Omission struct {
	Path string `json:"path"`
	What string `json:"what"`
	Next string `json:"next,omitempty"` // StateRequest.After for the rest
}

// MovingLocks lists what moves between copies, the most moves first.
type MovingLocks struct {
	Locks []MovingLock `json:"locks"`
	More  bool         `json:"more,omitempty"`

	// Held is StateCopies.Held.
	Held     []LongLock `json:"held,omitzero"`
	MoreHeld bool       `json:"more_held,omitempty"`
}

// MovingLock counts how often a copy had to ask the hub for the locks, atomic values or channels with one name.
type MovingLock struct {
	Name   string `json:"name"`
	Type   string `json:"type"`
	Moves  uint64 `json:"moves"`
	ToRead uint64 `json:"to_read"` // the part of Moves
}
