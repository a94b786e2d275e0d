package proto

import (
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// Query.What, for what a ledger contains.
const (
	QueryLocks    = "locks"
	QueryObjects  = "objects"
	QueryQueues   = "queues"
	QuerySpaces   = "spaces"
	QuerySessions = "sessions"
	QueryValues   = "values" // of the object that Query.ID names

	QueryExecutors = "executors"
	QueryTasks     = "tasks"     // of one executor
	QuerySchedules = "schedules" // of one executor
)

// QuerySummary asks for Page.Counts, and for the largest queues, spaces, executors, maps and programs. Query.Executor is preferred
// whatever its size. The time of the answer does not grow with the number of objects.
const QuerySummary = "summary"

// MaxSummarized is how many objects of each kind a summary describes.
const MaxSummarized = 100

// Query asks for one page of a list, which is sorted by name. Tasks are sorted by number, the newest first.
type Query struct {
	What   string `json:"what"`
	Prefix string `json:"prefix,omitempty"` // of the name; for sessions: of the node's name; for tasks: of the ID
	After  string `json:"after,omitempty"`  // Page.Next of the page before; empty: the first page
	Limit  int    `json:"limit,omitempty"`  // the most items wanted; zero: 100; at most 1000

	Executor string `json:"executor,omitempty"` // whose tasks or schedules
	ID       string `json:"id,omitempty"`       // only the task with this ID, or the schedule with this name
	State    string `json:"state,omitempty"`    // only tasks in this state: one of taskqueue.StateNames
	Kind     string `json:"kind,omitempty"`     // only tasks of this action
	Key      string `json:"key,omitempty"`      // only tasks with this key

	Text string `json:"text,omitempty"` // only values whose keys contain it, in any case

	Runs *RunQuery `json:"runs,omitempty"` // the tasks are runs, and are searched

	Target *runlog.PauseTarget `json:"target,omitempty"` // of QueryPauses: see PausesPage
}

// RunQuery is what a search for runs asks beyond a list of tasks.
type RunQuery struct {
	Labels string `json:"labels,omitempty"` // that a run has, as package runlog encodes them

	// States replaces Query.State if a run may have one of several. A query for each would miss a run that changes from
	// one to another.
	States []string `json:"states,omitempty"`

	// The bounds of TaskState.Submitted, in ms since 1970; 0: none.
	From   int64 `json:"from,omitempty"`
	Before int64 `json:"before,omitempty"`

	// These are for deletions, from LevelChecks on.
	Stored      bool `json:"stored,omitempty"`      // also runs whose time is over, while the archive still has them
	Descendants bool `json:"descendants,omitempty"` // only runs whose IDs have a slash
}

// MaxPageBytes is the approximate size, as JSON, at which a page ends. One more item may be in it.
const MaxPageBytes = 256 << 10

// Page is the answer to a Query. Times are in ms of the ledger's time.
type Page struct {
	Now      int64          `json:"now"` // when the last entry was applied
	Locks    []LockState    `json:"locks,omitempty"`
	Objects  []ObjectState  `json:"objects,omitempty"`
	Queues   []QueueState   `json:"queues,omitempty"`
	Spaces   []SpaceState   `json:"spaces,omitempty"`
	Sessions []SessionState `json:"sessions,omitempty"`
	Values   []ValueState   `json:"values,omitempty"` // Objects then has their object, if it exists

	Executors []ExecutorState `json:"executors,omitempty"` // also the executor of the tasks that were asked for, if it exists
	Tasks     []TaskState     `json:"tasks,omitempty"`
	Schedules []ScheduleState `json:"schedules,omitempty"`

	Quarantines []QuarantineState `json:"quarantines,omitempty"`
	Pauses      *PausesPage       `json:"pauses,omitempty"`

	// Searched says that the hub has heeded Query.Runs or Query.Text. The times of Tasks are then in ms since 1970.
	Searched bool `json:"searched,omitempty"`

	// SearchedAt is when the search for this page of Query.Runs began, by the executors' clock, in ms since 1970.
	SearchedAt int64 `json:"searched_at,omitempty"`

	Examined int `json:"examined,omitempty"` // the entries that were compared with Query.Text

	Counts map[string]int `json:"counts,omitempty"` // of the objects, by kind

	Next string `json:"next,omitempty"` // Query.After for the next page; empty: this is the last one
}

// LockParty is a session that holds a lock or waits for it.
type LockParty struct {
	Node     string          `json:"node"`
	Session  machine.Session `json:"session"`
	Token    uint64          `json:"token,omitempty"` // of a holder's grant
	Mode     string          `json:"mode"`            // "read" or "write"
	Since    int64           `json:"since"`
	Recalled bool            `json:"recalled,omitempty"` // of a holder: it was asked to give the lock back
	Try      bool            `json:"try,omitempty"`      // of one that waits: it gives up if the lock is in use
}

// LockWaiter is a goroutine that waits for a condition of a lock.
type LockWaiter struct {
	Node     string          `json:"node"`
	Session  machine.Session `json:"session"`
	Since    int64           `json:"since"`
	Notified bool            `json:"notified,omitempty"` // and does not have the lock again yet
}

// LockState describes a lock. Its lists have the first 64 elements; the counts are complete.
type LockState struct {
	Name        string       `json:"name"`
	Param       uint64       `json:"param,omitempty"`
	Holders     []LockParty  `json:"holders,omitempty"`
	Queue       []LockParty  `json:"queue,omitempty"`
	Waiters     []LockWaiter `json:"waiters,omitempty"`
	Queued      int          `json:"queued,omitempty"`  // sessions in the queue
	Waiting     int          `json:"waiting,omitempty"` // goroutines that wait for conditions
	Contentions uint32       `json:"contentions,omitempty"`
}

// ObjectState describes an object of any kind.
type ObjectState struct {
	Name    string   `json:"name"`
	Kind    string   `json:"kind"`
	Param   uint64   `json:"param,omitempty"`
	Open    int      `json:"open"`            // sessions that have it open
	Nodes   []string `json:"nodes,omitempty"` // the nodes of the first 16 of them
	Entries int      `json:"entries"`         // what it contains: entries, items, subscribers, permits in use
	Waiting int      `json:"waiting,omitempty"`
	Value   int64    `json:"value,omitempty"` // of a counter, a latch, a wait group

	// Where the hub that answers keeps the keys and values of a map, or of a program's heap and store.
	InMemory  int64  `json:"in_memory,omitempty"`  // bytes
	OnDisk    int64  `json:"on_disk,omitempty"`    // bytes
	DiskReads uint64 `json:"disk_reads,omitempty"` // entries read from disk since that hub loaded the ledger

	DiskReadsPerSecond float64 `json:"disk_reads_per_second,omitempty"` // of a map, over the last five seconds

	Program *ProgramUsage `json:"program,omitempty"` // the state knows the heap's size; the hub adds the rest

	// The bytes from and to the copies of a state, since the hub that answers has loaded it.
	Received uint64 `json:"received,omitempty"`
	Sent     uint64 `json:"sent,omitempty"`
}

// QueueState describes a queue.
type QueueState struct {
	Name     string `json:"name"`
	Length   int    `json:"length"`
	Capacity int    `json:"capacity,omitempty"` // zero: none
	Takers   int    `json:"takers,omitempty"`   // requests that wait for an item
	Putters  int    `json:"putters,omitempty"`  // requests that wait for room
	Claimed  int    `json:"claimed,omitempty"`  // items that takers have not confirmed yet
	Rejected int    `json:"rejected,omitempty"` // items of Length that a node cannot decode
}

// SessionState describes a session.
type SessionState struct {
	Node    string          `json:"node"`
	ID      machine.Session `json:"id"`
	TTL     int64           `json:"ttl"`               // ms
	Open    int             `json:"open"`              // objects
	Unacked int             `json:"unacked,omitempty"` // bytes of outputs that it has not acknowledged
}

// MaxShownBytes is the size of the largest value that a ValueState contains.
const MaxShownBytes = 16 << 10

// ValueState is an entry of a map, or an item of a queue. Keys and values are encoded.
type ValueState struct {
	Key    []byte `json:"key,omitempty"`
	Number uint64 `json:"number"`        // the revision of an entry; the position of an item, from 1
	Val    []byte `json:"val,omitempty"` // nil if Size is above MaxShownBytes
	Size   int    `json:"size"`          // of the value, in bytes
}

// A Browser is an object whose values can be listed; see machine.Map.Browse.
type Browser[V any] interface {
	Browse(cursor uint64, visit func(key string, number uint64, v V) bool) (next uint64)
}

// PageValues fills p with the values of b that q asks for. q.Limit must be positive.
func PageValues[V any](p *Page, q Query, b Browser[V], encode func(V) string) {
	cursor, _ := strconv.ParseUint(q.After, 10, 64) // empty for the first page
	size, read, text := 0, 0, strings.ToLower(q.Text)
	p.Searched = text != ""

	next := b.Browse(cursor, func(key string, number uint64, v V) bool {
		encoded := encode(v)
		if p.Searched {
			p.Examined++
			read += len(key) + len(encoded)
		}
		mayGoOn := p.Examined < maxExamined && read < maxExaminedBytes
		if p.Searched && !strings.Contains(strings.ToLower(keyText(key)), text) {
			return mayGoOn
		}

		key = key[:min(len(key), MaxShownBytes+1)] // enough to see that it is too large
		st := ValueState{Key: []byte(key), Number: number, Size: len(encoded)}
		if st.Size <= MaxShownBytes {
			st.Val = []byte(encoded)
		}

		p.Values = append(p.Values, st)
		size += 64 + (len(st.Key)+len(st.Val))*4/3 // base64
		return mayGoOn && len(p.Values) < q.Limit && size <= MaxPageBytes
	})

	if next != 0 {
		p.Next = strconv.FormatUint(next, 10)
	}
}

// A page of a search in keys ends after so many entries or bytes, however few match, so that the ledger's other work
// waits only for milliseconds.
const (
	maxExamined      = 1 << 13
	maxExaminedBytes = 4 << 20
)

// keyText returns the text in which an encoded key is searched: its JSON, as operators see it, so that quotation
// marks find a whole string. Escapes are resolved, because encoders also escape characters such as "&".
func keyText(key string) string {
	const jsonTag = 'j' // see package codec
	if key == "" {
		return ""
	}
	if key[0] != jsonTag {
		return `"` + key[1:] + `"`
	}
	if !strings.Contains(key, `\`) {
		return key[1:]
	}

	var text strings.Builder
	for rest := key[1:]; rest != ""; {
		r, _, tail, err := strconv.UnquoteChar(rest, '"')
		if err != nil { // a quotation mark around a string
			r, tail = rune(rest[0]), rest[1:]
		}
		text.WriteRune(r)
		rest = tail
	}
	return text.String()
}
