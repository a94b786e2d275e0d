package status

// This file has the answers about the copies of a state, their ends and their locks. Their JSON is the gateway's. It has
// no key or value of the state.

import (
	"strconv"
	"time"
)

// The verbs of a StateRequest for copies.
const (
	// ListCopies is answered with StateAnswer.Copies.
	ListCopies = "copies"

	// ListAllCopies is answered with StateAnswer.AllCopies, for the names that begin with StateRequest.Name.
	ListAllCopies = "all-copies"
)

// AllCopies lists the copies of several states, by the names of those.
type AllCopies struct {
	States []StateCopies `json:"states"`
	More   bool          `json:"more,omitempty"`
}

// StateCopies says what runs under the name of a state, and what has run.
type StateCopies struct {
	Name         string `json:"name"`
	Exists       bool   `json:"exists"`        // false if all copies have ended before one has joined
	WantsStandby bool   `json:"wants_standby"` // the latest copy was built with active: one

	Copies []Copy     `json:"copies"`         // by ascending Process
	Held   []LongLock `json:"held"`           // those with waiters first, and then the longest
	More   bool       `json:"more,omitempty"` // copies or locks were left out

	// Ends has the latest ends within a day, the newest first. Crashes counts all that this hub has seen.
	Ends    []CopyEnd `json:"ends"`
	Crashes uint64    `json:"crashes"`
}

// A CopyIdentity tells one start of a copy from all others. The hub knows only Process and Build of a copy that sends
// no reports, and the Name of such a copy if one copy is active.
type CopyIdentity struct {
	Process uint32    `json:"process"`
	Name    string    `json:"name"` // never empty: "process 7" if it is unknown
	Host    string    `json:"host,omitempty"`
	PID     int       `json:"pid,omitempty"`     // of the server, which is a child of its launcher
	Version string    `json:"version,omitempty"` // of the main module, or else its commit
	Build   string    `json:"build"`             // a digest of the executable
	Started time.Time `json:"started,omitzero"`
}

// Copy describes a copy that is attached to its state.
type Copy struct {
	CopyIdentity

	Role    string `json:"role"`
	Reports bool   `json:"reports"` // false for an older build, for which all that follows is zero

	// Silent, unless zero, is for how long the copy has been frozen or cut off. Its other figures are as old.
	Silent int64 `json:"silent_ms,omitempty"`

	// Confirm is the mean time until the hub has confirmed a commit, in the last ten seconds. It is zero without commits.
	// Unconfirmed is the age of the oldest commit that waits.
	Confirm     float64 `json:"confirm_ms"`
	Unconfirmed int64   `json:"unconfirmed_ms"`

	// These count since the start of the copy.
	Confirms     uint64  `json:"confirms"`
	ConfirmTotal float64 `json:"confirm_total_ms"`

	slowFor time.Duration // for which each report has had a slowConfirmation; only the hub knows it
}

// The roles of a Copy, besides Serving and Draining.
const (
	Joining = "joining" // it starts, waits for its turn, or takes over
	Active  = "active"
	Standby = "standby"
	Retired = "retired" // it has left the state, and its process is still there
)

// CopyEnd says how a copy has ended.
type CopyEnd struct {
	CopyIdentity

	At       time.Time `json:"at"`
	How      string    `json:"how"`
	ExitCode *int      `json:"exit_code,omitempty"` // with Exited
	Signal   string    `json:"signal,omitempty"`    // with Signalled, such as "killed"
	Cause    string    `json:"cause,omitempty"`     // what the launcher knows beyond that

	// Orderly is set if the copy has exited with code 0, or as a signal has asked it to.
	Orderly bool `json:"orderly"`
}

// The values of CopyEnd.How, besides Lost, which means that the launcher has vanished or was cut off.
const (
	Exited    = "exited"
	Signalled = "signalled"
	Unknown   = "unknown" // the copy has sent no reports
)

// IsCrash reports whether the end is known not to have been orderly.
func (e *CopyEnd) IsCrash() bool { return !e.Orderly && e.How != Unknown }

// Describe says how the copy has ended.
func (e *CopyEnd) Describe() string {
	var how string
	switch {
	case e.How == Exited && e.ExitCode != nil:
		how = "exit code " + strconv.Itoa(*e.ExitCode)
	case e.How == Signalled:
		how = "signal: " + e.Signal
	case e.How == Lost && e.Cause == "":
		how = "its launcher has vanished, or was cut off"
	default:
		how = e.How
	}

	if e.Cause != "" {
		how += "; " + e.Cause
	}
	return how
}

// LongLock describes a shared lock that a goroutine has held, or waited for, for a second or more.
type LongLock struct {
	ID   string `json:"id"`   // tells locks of one Name apart
	Name string `json:"name"` // of its field or variable
	Type string `json:"type,omitempty"`

	// For is the time of the oldest holder or, if that is unknown, of the oldest waiter.
	For      int64 `json:"for_ms"`
	Waiting  int   `json:"waiting"`            // goroutines in all copies
	Deadlock bool  `json:"deadlock,omitempty"` // a holder waits for this lock, directly or by way of other holders

	Holders []LockHolder `json:"holders"` // the oldest first
	Waiters []LockWaiter `json:"waiters"` // likewise
}

// LockHolder is a goroutine that holds a lock. If Goroutine is 0, only its copy is known, and Doing says why.
type LockHolder struct {
	Process   uint32 `json:"process"`
	Copy      string `json:"copy"`
	Goroutine uint64 `json:"goroutine,omitempty"`
	Reads     bool   `json:"reads,omitempty"` // it has a read lock
	For       int64  `json:"for_ms,omitempty"`

	// These are places such as "main.(*store).put (main.go:47)", or empty if they are unknown.
	LockedAt string `json:"locked_at,omitempty"`
	NowAt    string `json:"now_at,omitempty"`

	Doing    string `json:"doing"`               // such as "has ended", or "IO wait" as in Go's stack traces
	WaitsFor string `json:"waits_for,omitempty"` // the ID of another LongLock, or of this one
}

// HolderHasEnded is the LockHolder.Doing of a goroutine that has ended without an Unlock.
const HolderHasEnded = "has ended"

// LockWaiter stands for the goroutines of a copy that wait for a lock at one place. Of an older build, only Process and
// Copy are known, and Count is 1.
type LockWaiter struct {
	Process   uint32 `json:"process"`
	Copy      string `json:"copy"`
	Count     int    `json:"count"`
	Goroutine uint64 `json:"goroutine,omitempty"` // the one that has waited longest
	For       int64  `json:"for_ms,omitempty"`
	At        string `json:"at,omitempty"`
}
