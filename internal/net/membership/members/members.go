package members

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// State is the state of a member's session with the hub. The zero value means unknown.
type State uint8

// The states. A session goes Joining → Alive ⇄ Suspect → Left or Lost, and
// never back from the last two.
const (
	Joining State = 1 + iota // asked to join; it may be given work by its init event only
	Alive                    // admitted and heard from
	Suspect                  // silent for half a time-to-live
	Left                     // left by itself, or was refused (then Reason says why)
	Lost                     // silent for a whole time-to-live
)

var stateNames = [...]string{"unknown", "joining", "alive", "suspect", "left", "lost"}

// String returns the state's name in lower case.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// MarshalText encodes the state as its name.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText reads what MarshalText wrote.
func (s *State) UnmarshalText(b []byte) error {
	for i, n := range stateNames {
		if n == string(b) {
			*s = State(i)
			return nil
		}
	}
	return fmt.Errorf("members: no state is called %q", b)
}

// Live reports whether the state is Joining, Alive or Suspect.
func (s State) Live() bool { return s == Joining || s == Alive || s == Suspect }

// Over reports whether the state is Left or Lost.
func (s State) Over() bool { return s == Left || s == Lost }

// Load is a node's load as of its last beat.
type Load struct {
	CPU         float64        `json:"cpu"`             // 0..1 of the host
	Memory      uint64         `json:"memory"`          // bytes, resident set of the process
	MemoryTotal uint64         `json:"memoryTotal"`     // bytes of the host
	InFlight    int            `json:"inFlight"`        // commands being served
	Kinds       map[string]int `json:"kinds,omitempty"` // the same by kind
}

// Member is one session of one node. Its maps and slices are shared, and must not be modified.
type Member struct {
	Name        string            `json:"name"`
	Life        uint64            `json:"life"`        // of the node's endpoint; one process, one life
	Incarnation uint64            `json:"incarnation"` // of the session; grows with every join, over restarts of the hub
	State       State             `json:"state"`
	Since       time.Time         `json:"since"` // when the state began, by the hub's clock
	Reason      string            `json:"reason,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Kinds       []string          `json:"kinds,omitempty"` // kinds of command it handles, sorted
	Version     string            `json:"version,omitempty"`
	Load        Load              `json:"load"`
}

// Refused reports whether the member was refused instead of admitted; Reason says why.
func (m *Member) Refused() bool { return m.State == Left && m.Reason != "" }

const commandPrefix = "distgear-command-"

// CommandName returns a name under which a distgear command joins a program that has a directory and no hub.
func CommandName(random [4]byte) string { return fmt.Sprintf("%s%x", commandPrefix, random) }

// IsCommand reports whether the member is such a command. Lists of nodes omit it. The prefix alone does not
// decide, because a user's node may have it too.
func (m *Member) IsCommand() bool {
	digits, ok := strings.CutPrefix(m.Name, commandPrefix)
	return ok && len(digits) == 8 && strings.Trim(digits, "0123456789abcdef") == ""
}

// PredatesRetention reports whether the member is of a release that knows nothing of feature level 7.
// Hubs refuse such nodes, but old logs have them, and must be replayed as they were applied.
func (m *Member) PredatesRetention() bool { return m.Version == "0.1.0" || m.Version == "0.3.0" }

// Handles reports whether the member handles a kind of command.
func (m *Member) Handles(kind string) bool {
	for _, k := range m.Kinds {
		if k == kind {
			return true
		}
	}
	return false
}

// Request asks for a session.
type Request struct {
	Name    string            `json:"name"`
	Life    uint64            `json:"life"`
	Labels  map[string]string `json:"labels,omitempty"`
	Kinds   []string          `json:"kinds,omitempty"`
	Rev     uint64            `json:"rev,omitempty"` // of Kinds; see Machine.SetKinds
	Version string            `json:"version,omitempty"`
	Load    Load              `json:"load"`

	// Resume means that this life was admitted before and its lease is still valid: the hub has
	// restarted. The machine admits it without an init event, unless its own state rules that out.
	Resume bool `json:"resume,omitempty"`

	// Known is the view of a resuming node. A machine that is younger than a time-to-live adopts the
	// members that it does not know, as if it had just heard them. So their names stay taken, and
	// their loss is noticed.
	Known []Member `json:"known,omitempty"`
}

// ErrJoinAgain means that the session is unknown or over.
var ErrJoinAgain = errors.New("members: no such session, join again")

// Refusal is the error for a request that is rejected at once.
type Refusal struct{ Reason string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

// Effect is an action that the machine's caller must carry out: a Changed, a LossSettled, a NeedInit
// or a RaiseLost.
type Effect interface{ effect() }

// Changed is one change of the view. Versions are consecutive.
type Changed struct {
	Version uint64 `json:"version"`
	Member  Member `json:"member"`
	Dropped bool   `json:"dropped,omitempty"` // the member is forgotten: it was over for Config.Keep

	// These fields are for the Roster; nodes ignore them.
	Rev    uint64 `json:"rev,omitempty"`    // of the member's kinds
	Asked  bool   `json:"asked,omitempty"`  // its init event was given to a handler
	Untold bool   `json:"untold,omitempty"` // it was lost, and its loss event is pending
}

// LossSettled means that a loss event was handled or has expired. It does not change the view.
type LossSettled struct {
	Life        uint64 `json:"life"`
	Incarnation uint64 `json:"incarnation"`
}

// NeedInit asks the caller to raise a joining member's init event on a handler, and to report the
// outcome with Admit, Refuse or InitFailed.
type NeedInit struct{ Member, Handler Member }

// RaiseLost asks the caller to raise a member's loss event on a handler, and to report the outcome
// with LossHandled or LossFailed.
type RaiseLost struct{ Member, Handler Member }

func (Changed) effect()     {}
func (LossSettled) effect() {}
func (NeedInit) effect()    {}
func (RaiseLost) effect()   {}

// The limits of a request. They keep a view of a thousand members within a few megabytes, and one
// member within an entry of the ledger, even if JSON escapes each byte as six.
const (
	maxName    = 128
	maxVersion = 256
	maxLabels  = 64
	maxLabel   = 256 // bytes of a label's key or value
	maxKinds   = 4096
	maxKind    = 255
	maxBytes   = 64 << 10 // of all kinds
	maxReason  = 4 << 10  // a longer reason is truncated
)

// CheckName returns a *Refusal if name is not a valid name of a node.
func CheckName(name string) error {
	if s := nameFault(name); s != "" {
		return &Refusal{Reason: s}
	}
	return nil
}

// nameFault describes what is wrong with a name, or returns "".
func nameFault(name string) string {
	switch {
	case name == "":
		return "a node needs a name"
	case len(name) > maxName:
		return fmt.Sprintf("the node's name has %d bytes, more than %d", len(name), maxName)
	}

	for i, c := range []byte(name) {
		inner := i > 0 && i < len(name)-1
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case inner && (c == '.' || c == '-' || c == '_'):
		default:
			return fmt.Sprintf("the node's name %q is not letters and digits with '.', '-' or '_' between them", name)
		}
	}
	return ""
}

// check returns a *Refusal that lists all faults of the request, or nil.
func (q *Request) check() error {
	var faults []string
	if s := nameFault(q.Name); s != "" {
		faults = append(faults, s)
	}
	if q.Life == 0 {
		faults = append(faults, "a life is not zero")
	}
	if len(q.Version) > maxVersion {
		faults = append(faults, fmt.Sprintf("the version of the program has %d bytes, more than %d", len(q.Version), maxVersion))
	}
	if len(q.Labels) > maxLabels {
		faults = append(faults, fmt.Sprintf("%d labels are more than %d", len(q.Labels), maxLabels))
	}
	for k, v := range q.Labels {
		if k == "" || len(k) > maxLabel || len(v) > maxLabel {
			faults = append(faults, fmt.Sprintf("a label's key has 1 to %d bytes and its value at most as many", maxLabel))
			break
		}
	}
	if s := kindsFault(q.Kinds); s != "" {
		faults = append(faults, s)
	}

	if faults == nil {
		return nil
	}
	return &Refusal{Reason: strings.Join(faults, "; ")}
}

// kindsFault describes which limit the kinds violate, or returns "".
func kindsFault(kinds []string) string {
	if len(kinds) > maxKinds {
		return fmt.Sprintf("%d kinds of command are more than %d", len(kinds), maxKinds)
	}

	bytes := 0
	for _, k := range kinds {
		if k == "" || len(k) > maxKind {
			return fmt.Sprintf("a kind of command has 1 to %d bytes", maxKind)
		}
		bytes += len(k)
	}
	if bytes > maxBytes {
		return fmt.Sprintf("the kinds of command have %d bytes together, more than %d: give them shorter names", bytes, maxBytes)
	}
	return ""
}
