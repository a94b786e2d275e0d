package proto

import (
	"cmp"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// ExecutorState describes an executor. The rates among its limits are per 1000 s.
type ExecutorState struct {
	Name      string           `json:"name"`
	Line      int              `json:"line,omitempty"` // tasks that wait for room
	Delayed   int              `json:"delayed,omitempty"`
	Ready     int              `json:"ready,omitempty"`
	Leased    int              `json:"leased,omitempty"`
	Parked    int              `json:"parked,omitempty"`
	Ended     int              `json:"ended,omitempty"`    // tasks that have ended and are still known
	Total     uint64           `json:"total,omitempty"`    // tasks that have ended since the executor exists
	Failures  uint64           `json:"failures,omitempty"` // failed attempts since this process loaded the executor
	Rate      float64          `json:"rate,omitempty"`     // tasks that ended per second, over the last ten seconds
	Oldest    int64            `json:"oldest,omitempty"`   // ledger ms, when about the oldest ready task was submitted
	Workers   int              `json:"workers,omitempty"`  // sessions
	Quiet     int              `json:"quiet,omitempty"`    // workers that are silent
	Slots     int              `json:"slots,omitempty"`
	Paused    string           `json:"paused,omitempty"`   // why; empty: it is not paused
	Unserved  []string         `json:"unserved,omitempty"` // actions of ready tasks that no worker offers, the first 16
	Schedules int              `json:"schedules,omitempty"`
	Limits    taskqueue.Limits `json:"limits,omitzero"`

	Backlogs      []taskqueue.Backlog `json:"backlogs,omitempty"`       // the 16 kinds of ready tasks that have stood still for longest
	Missing       []MissingWorker     `json:"missing,omitempty"`        // of runs: the 16 that they have waited for longest
	Stuck         int                 `json:"stuck,omitempty"`          // runs without an owner that have a stuck step
	ArchivedBytes int64               `json:"archived_bytes,omitempty"` // of the ended tasks that are on disk, or packed in memory
	NoRoom        bool                `json:"no_room,omitempty"`        // new IDs are refused: the hub cannot keep more ended tasks

	Hung       int                 `json:"hung,omitempty"`        // attempts that have not returned long after their Timeout
	OldestHung *taskqueue.Trouble  `json:"oldest_hung,omitempty"` // the one that was leased first
	Failed     uint64              `json:"failed,omitempty"`      // tasks that have failed for good
	LastFailed []taskqueue.Trouble `json:"last_failed,omitempty"` // the latest 16, unless they were retried; the latest is last

	Blocked []taskqueue.BlockedSchedule `json:"blocked,omitempty"` // the first 16; from LevelWorkflows on

	Undeclared []string `json:"undeclared,omitempty"` // the first 16 schedules that no running program declares; from LevelChecks on

	Gates []taskqueue.GateStats `json:"gates,omitempty"` // of RunsExecutor and LimitsExecutor: the events or actions that have limits

	Sealed []taskqueue.SealedBacklog `json:"sealed,omitempty"` // from LevelWorkflows on

	KeepsFailed bool `json:"keeps_failed,omitempty"` // the queue is in a node's memory, and stands in for a durable one

	Untaken int `json:"untaken,omitempty"` // runs that have ended with signals that no operator has acknowledged; from LevelStrict on

	SealedReplies map[string]int `json:"sealed_replies,omitempty"` // of runs: how many stored replies need each key, by its ID

	States    map[string]int          `json:"states,omitempty"`     // the tasks that a list would have, by TaskState.State
	RunStates map[record.RunState]int `json:"run_states,omitempty"` // of RunsExecutor: the same as runs; all that have an owner are running
	Uncounted int                     `json:"uncounted,omitempty"`  // ended tasks that are in neither, because they were archived below LevelChecks
}

// MissingWorker describes the runs that wait for a node that handles an action.
type MissingWorker struct {
	Kind   string `json:"kind"`
	Labels string `json:"labels,omitempty"` // that the node must have: "k=v", joined by commas
	Runs   int    `json:"runs"`
	Since  int64  `json:"since"` // ledger ms
}

// TaskState describes a task. Times are in ms of the ledger's time.
type TaskState struct {
	Number     uint64            `json:"number"`
	ID         string            `json:"id"`
	Kind       string            `json:"kind"`
	State      string            `json:"state"` // one of taskqueue.StateNames
	Key        string            `json:"key,omitempty"`
	Labels     string            `json:"labels,omitempty"`
	Batch      string            `json:"batch,omitempty"`
	Priority   int8              `json:"priority,omitempty"`
	Idempotent bool              `json:"idempotent,omitempty"`
	Attempts   int               `json:"attempts,omitempty"` // those that were reported
	Retries    int               `json:"retries,omitempty"`
	Timeout    uint32            `json:"timeout,omitempty"`
	Outcome    taskqueue.Outcome `json:"outcome,omitempty"`
	Cause      taskqueue.Cause   `json:"cause,omitempty"`
	Reason     string            `json:"reason,omitempty"`  // of the person who parked it
	Message    string            `json:"message,omitempty"` // of the last failure
	Submitted  int64             `json:"submitted"`
	Since      int64             `json:"since"` // when it came into its state; of a delayed task: when the delay ends
	Deadline   int64             `json:"deadline,omitempty"`
	Node       string            `json:"node,omitempty"` // that has it leased
	Session    machine.Session   `json:"session,omitempty"`
	Done       int64             `json:"done,omitempty"` // progress: so much of Goal
	Goal       int64             `json:"goal,omitempty"`
	Checkpoint []byte            `json:"checkpoint,omitempty"` // the last value of distgear.Progress
	History    []AttemptState    `json:"history,omitempty"`
	Stuck      bool              `json:"stuck,omitempty"`      // a run without an owner that has a stuck step
	Waits      []string          `json:"waits,omitempty"`      // in a list: see runlog.Run.Waits
	Limit      string            `json:"limit,omitempty"`      // in a list: the limit for which a run waits, as "Rate of EVENT"
	Paused     string            `json:"paused,omitempty"`     // the target of the pause that holds it back, as "event order"
	Archived   string            `json:"archived,omitempty"`   // in a list: its place in the archive, which follows ArchiveCursor
	RunLabels  string            `json:"run_labels,omitempty"` // in a search: the labels of the run
	Replaced   bool              `json:"replaced,omitempty"`   // in a search with RunQuery.Stored: its time is over, and its ID names a later task

	// These are there if the query has an ID.
	Val     []byte `json:"val,omitempty"`     // the result if State is "ok", else the input
	Failure []byte `json:"failure,omitempty"` // the value in the last report of a failure
}

// AttemptState describes an attempt that failed or was lost.
type AttemptState struct {
	Node    string            `json:"node,omitempty"` // empty: not known, because the session has ended since
	Session machine.Session   `json:"session"`
	Began   int64             `json:"began"`
	Ended   int64             `json:"ended"`
	Outcome taskqueue.Outcome `json:"outcome"`
	Lost    bool              `json:"lost,omitempty"`
	Message string            `json:"message,omitempty"`
}

// ScheduleState describes a schedule. Times are in ms since 1970.
type ScheduleState struct {
	Name string `json:"name"`
	Text string `json:"text"` // the timetable
	Kind string `json:"kind"`
	Next int64  `json:"next,omitempty"` // 0: not known yet
	Last int64  `json:"last,omitempty"` // 0: it was not due yet
	Skip bool   `json:"skip,omitempty"` // missed times are left out
	All  bool   `json:"all,omitempty"`  // all missed times are made up for

	Overlap   string `json:"overlap,omitempty"`    // see taskqueue.Overlap.String
	BlockedBy string `json:"blocked_by,omitempty"` // the ID of the oldest task that has not ended, unless tasks may overlap
	Pending   int64  `json:"pending,omitempty"`    // the time that waits for that task
	Skipped   uint64 `json:"skipped,omitempty"`    // times that got no task because the schedule was blocked

	Undeclared bool `json:"undeclared,omitempty"` // see taskqueue.Schedule.IsUndeclared

	Paused bool   `json:"paused,omitempty"`
	Whole  []byte `json:"whole,omitempty"` // if the query has an ID: the schedule, encoded by taskqueue.AppendSchedule
}

// NewExecutorState returns the description of a task queue that belongs to the named executor. Rate is not set.
func NewExecutorState[V any](name string, m *taskqueue.Machine[V]) ExecutorState {
	s := m.Stats()
	return ExecutorState{
		Name: name, Line: s.Blocked, Delayed: s.Delayed, Ready: s.Ready, Leased: s.Leased, Parked: s.Parked, Ended: s.Ended, Total: s.Total,
		Oldest: s.Oldest, Workers: s.Workers, Quiet: s.QuietWorkers, Slots: s.Slots, Paused: s.Paused, Unserved: s.Unserved, Schedules: s.Schedules, Limits: m.Limits(),
		Failures: m.Failures(), Backlogs: s.Backlogs, Blocked: m.BlockedSchedules(),
		Hung: s.Hung, OldestHung: s.OldestHung, Failed: s.Failed, LastFailed: s.LastFailed, Gates: m.GateStats(),
		Sealed: m.SealedBacklogs(), States: m.CountStates(),
	}
}

// NewTaskState returns the description of a task without its values. nodeOf returns the name of a session's node.
func NewTaskState[V any](t *taskqueue.Task[V], nodeOf func(machine.Session) string) TaskState {
	st := TaskState{
		Number: t.Number, ID: t.ID, Kind: t.Kind(), State: t.StateName(), Key: t.Key(), Labels: t.Labels(), Batch: t.Batch(), Priority: t.Priority(),
		Idempotent: t.Idempotent(), Attempts: int(t.Attempts), Retries: int(t.Retries), Timeout: t.Timeout, Outcome: t.Outcome, Cause: t.Cause,
		Reason: t.Reason(), Submitted: t.Submitted, Since: t.Since, Deadline: t.Deadline(), Session: t.Worker(),
	}
	if st.Session != 0 {
		st.Node = nodeOf(st.Session)
	}
	st.Done, st.Goal = t.Progress()
	if value := t.Checkpoint(); value != "" {
		st.Checkpoint = []byte(value)
	}

	for _, a := range t.History() {
		x := AttemptState{nodeOf(a.Worker), a.Worker, a.Began, a.Ended, a.Outcome, a.Lost, a.Message}
		if a.Lost { // the message is the name of the node
			x.Node, x.Message = cmp.Or(a.Message, x.Node), ""
		}
		st.History = append(st.History, x)
		st.Message = x.Message
	}
	return st
}

// HasEnded reports whether the task has ended, with whatever outcome.
func (t *TaskState) HasEnded() bool {
	return t.State == "ok" || t.State == "failed" || t.State == "cancelled" || t.State == "late"
}

// Size returns about how many bytes the description takes in a page.
func (t *TaskState) Size() int {
	waits := 0
	for _, wait := range t.Waits {
		waits += 16 + 2*len(wait)
	}
	return 512 + waits + 2*len(t.Checkpoint) + len(t.ID) + len(t.Kind) + len(t.Key) + len(t.Labels) + len(t.Batch) + len(t.Message) + len(t.Paused) + 2*len(t.RunLabels)
}

// Filter returns the filter of a query for tasks.
func (q *Query) Filter() taskqueue.Filter {
	return taskqueue.Filter{State: q.State, Kind: q.Kind, Key: q.Key, Prefix: q.Prefix}
}

// StuckRuns is the Query.State for the runs that have TaskState.Stuck.
const StuckRuns = "stuck"

// ArchiveCursor begins the Page.Next of a list of tasks once the list has reached the archive. Archived tasks follow all
// others, the one that ended last first. A task that is archived while the list is read may be in it twice.
const ArchiveCursor = "archive "

// LatestTasks returns the tasks that a query asks for, the newest first, and Page.Next.
func LatestTasks[V any](m *taskqueue.Machine[V], q Query, nodeOf func(machine.Session) string) (sts []TaskState, next string) {
	return LatestMatching(m, q.Filter(), q, nodeOf)
}

// LatestMatching is LatestTasks with f in place of the query's filter.
func LatestMatching[V any](m *taskqueue.Machine[V], f taskqueue.Filter, q Query, nodeOf func(machine.Session) string) (sts []TaskState, next string) {
	after, _ := strconv.ParseUint(q.After, 10, 64) // 0: from the newest
	tasks, more := m.PageNewestFirst(f, after, q.Limit)

	size := 0
	for _, t := range tasks {
		if size > MaxPageBytes {
			more = sts[len(sts)-1].Number
			break
		}
		st := NewTaskState(t, nodeOf)
		st.History = nil // only the answer for a single ID has it
		size += st.Size()
		sts = append(sts, st)
	}

	if more != 0 {
		next = strconv.FormatUint(more, 10)
	}
	return sts, next
}

// ShiftTimes adds ms to all times that are set.
func (e *ExecutorState) ShiftTimes(ms int64) {
	shiftTimes(ms, &e.Oldest)
	for i := range e.Backlogs {
		shiftTimes(ms, &e.Backlogs[i].Moved)
	}
	for i := range e.Gates {
		shiftTimes(ms, &e.Gates[i].Oldest)
	}
	for i := range e.Missing {
		shiftTimes(ms, &e.Missing[i].Since)
	}
	for i := range e.LastFailed {
		shiftTimes(ms, &e.LastFailed[i].At)
	}
	if e.OldestHung != nil {
		shiftTimes(ms, &e.OldestHung.At)
	}
}

// ShiftTimes adds ms to all times that are set.
func (t *TaskState) ShiftTimes(ms int64) {
	shiftTimes(ms, &t.Submitted, &t.Since, &t.Deadline)
	for i := range t.History {
		shiftTimes(ms, &t.History[i].Began, &t.History[i].Ended)
	}
}

func shiftTimes(ms int64, times ...*int64) {
	for _, t := range times {
		if *t != 0 {
			*t = max(*t+ms, 1) // 0 would mean that it is not set
		}
	}
}

// Missed returns what happens to missed times, in the word that users write.
func (s *ScheduleState) Missed() string {
	switch {
	case s.Skip:
		return "none"
	case s.All:
		return "all"
	}
	return ""
}

// Times returns Next and Last; the zero time stands for 0.
func (s *ScheduleState) Times() (next, last time.Time) { return timeOrZero(s.Next), timeOrZero(s.Last) }

// PendingTime returns Pending; the zero time stands for 0.
func (s *ScheduleState) PendingTime() time.Time { return timeOrZero(s.Pending) }

func timeOrZero(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
