// Package status describes program runs for their operators. Relays send a Report about each
// process, and every hub keeps them in a Record, from which it answers with a List.
//
//	var record status.Record
//	record.AddReport(now, &report)
//	record.Compare(now, rosters)
//	list := record.List("", 100)
//
// A CopyRecord does the same for the copies of a server: see copies.go, copy_record.go and long_locks.go. A Health has the
// metrics of their states and what is wrong with those: see health.go, findings.go and growth.go.
//
// # Guarantees
//
// A Record is not part of the replicated state, and no run depends on it. Its size is bounded, and
// all its texts are printable, except the names of runs. Its answers fit into one message.
//
// # Failures
//
// Reports may be lost. Each repeats all that its relay knows, so a hub that starts empty knows every
// live process after a second. That hub lacks the earlier samples, and the processes that were gone.
package status

import "time"

// The states of a Run. A Process is Alive, Left, Lost or Ended.
const (
	Waiting = "waiting" // home waits for members
	Running = "running"
	Ended   = "ended"

	Alive = "alive"
	Left  = "left"
	Lost  = "lost"
)

// The kinds of an Event, besides Left, Lost and Ended.
const (
	Began   = "began"
	Joined  = "joined"
	Stopped = "stopped"
)

// List is a hub's answer about program runs. Its JSON, and that of its parts, is the gateway's.
type List struct {
	Programs []Run    `json:"programs"` // those that have not ended come first
	Workers  []Worker `json:"workers"`
	More     bool     `json:"more,omitempty"` // runs were left out
}

// Run is the present or last run of a name. In a list of several it has no Pools, Statements, Locks and
// Events, and its processes have no Samples.
type Run struct {
	Name           string    `json:"name"`
	ID             string    `json:"id"` // differs between the runs of one name
	State          string    `json:"state"`
	Build          string    `json:"build"`
	Durable        bool      `json:"durable"`
	Reports        bool      `json:"reports"` // false: the hub knows only the numbers of the processes
	Began          time.Time `json:"began"`
	Ended          time.Time `json:"ended,omitzero"`
	ExitCode       *int      `json:"exit_code,omitempty"` // nil if no process has reported it
	Cause          string    `json:"cause,omitempty"`
	AwaitedMembers int       `json:"awaited_members"`

	Processes  []Process   `json:"processes"`      // by number
	Pools      []Pool      `json:"pools,omitzero"` // the most telling first
	Statements []Statement `json:"statements,omitzero"`
	Locks      []Lock      `json:"locks,omitzero"`
	Events     []Event     `json:"events,omitzero"` // oldest first
}

// Process is one process of a Run.
type Process struct {
	Number   uint32    `json:"number"`
	Name     string    `json:"name"`
	Host     string    `json:"host"`
	Home     bool      `json:"home"`
	State    string    `json:"state"`
	Joined   time.Time `json:"joined"`
	Gone     time.Time `json:"gone,omitzero"`
	CPU      float64   `json:"cpu"`      // cores in use; zero once the process is gone
	CPUTime  int64     `json:"cpu_ms"`   // used so far
	Memory   int64     `json:"memory"`   // resident bytes; zero once the process is gone
	Sent     int64     `json:"sent"`     // bytes to the hub, in all
	Received int64     `json:"received"` // bytes from the hub, in all
	Samples  []Sample  `json:"samples,omitzero"`
}

// Sample is the load of a process between two reports.
type Sample struct {
	At                time.Time `json:"at"`
	CPU               float64   `json:"cpu"`
	Memory            int64     `json:"memory"`
	SentPerSecond     int64     `json:"sent_per_second"`
	ReceivedPerSecond int64     `json:"received_per_second"`
}

// Statement is a protocol.Statement.
type Statement struct {
	Name  string  `json:"name"`
	Place string  `json:"place"`
	Why   string  `json:"why"`
	Ran   []Share `json:"ran"`

	Goroutines uint64 `json:"goroutines,omitzero"` // zero if the program was built with 0.5.0
}

// Share is a protocol.Share.
type Share struct {
	Process    uint32  `json:"process"`
	Goroutines uint64  `json:"goroutines"`
	Work       float64 `json:"work_ms"`
}

// Lock is a protocol.Lock.
type Lock struct {
	Name   string  `json:"name"`
	Kind   string  `json:"kind"` // "lock" or "channel"
	Moves  uint64  `json:"moves"`
	Waited float64 `json:"waited_ms"`
}

// Event is an entry of a run's timeline.
type Event struct {
	At      time.Time `json:"at"`
	Kind    string    `json:"kind"`
	Process uint32    `json:"process,omitempty"`
	Text    string    `json:"text"`
}

// Worker is a standing worker, which joins the runs whose names match one of its Patterns.
type Worker struct {
	Name     string    `json:"name"`
	Host     string    `json:"host"`
	Patterns []string  `json:"patterns"`
	Run      string    `json:"run"` // empty while it waits
	Since    time.Time `json:"since"`
}

// StopRequest asks the deciding hub to stop a run. The hub answers whether it has asked the run's
// relays, which it does only if the run has not ended and has Reports.
type StopRequest struct {
	Name   string `json:"name"`
	ID     string `json:"id"` // so that a repeated request does not stop the next run
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
}
