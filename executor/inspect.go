package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// Errors that [Ops] returns in addition to those of executors. Both mean that nothing was changed.
var (
	// ErrNoExecutor means that neither the ledger nor any node has an executor of that name.
	ErrNoExecutor = errors.New("executor: nobody has an executor of this name")

	// ErrState means that the state of the task does not allow the operation.
	ErrState = errors.New("executor: the state of the task forbids it")
)

// Class says where the queue of an executor is.
type Class string

// The classes of queues.
const (
	Durable Class = "durable" // in the cluster's ledger
	Fast    Class = "fast"    // in the process that submits
)

// Info describes one queue of an executor: the one in the ledger, or the one in a process.
type Info struct {
	Name      string           `json:"name"`
	Class     Class            `json:"class"`
	Node      cluster.NodeName `json:"node,omitempty"` // the node that has the queue; empty for the ledger
	Waiting   int              `json:"waiting"`        // Delayed, Ready, and tasks that wait for capacity
	Delayed   int              `json:"delayed"`
	Ready     int              `json:"ready"`
	Leased    int              `json:"leased"`           // tasks that workers hold
	Parked    int              `json:"parked"`           // tasks that wait for an operator
	Ended     int              `json:"ended"`            // ended tasks that are still retained
	Total     uint64           `json:"total"`            // tasks ended since the queue was created
	Rate      float64          `json:"rate"`             // tasks ended per second recently; if Fast, since the last query
	Oldest    time.Time        `json:"oldest,omitzero"`  // roughly when the oldest ready task was submitted
	Workers   int              `json:"workers"`          // working nodes; if Fast, calls of Work
	Slots     int              `json:"slots"`            // total slots of the workers
	Paused    string           `json:"paused,omitempty"` // the reason for the pause; empty if not paused
	Unserved  []string         `json:"unserved,omitempty"`
	Schedules int              `json:"schedules,omitempty"`

	// Limits are those of events in the executor "distgear:events", and those of actions in "distgear:limits".
	Limits []LimitInfo `json:"limits,omitempty"`

	// Failures counts the failed attempts that workers have reported. Only its growth is meaningful:
	// the count may change when another hub responds, and is reset when a hub restarts.
	Failures uint64 `json:"failures,omitempty"`

	// States counts the tasks that [Ops.Tasks] lists, by TaskInfo.State. An archived task counts for up to a minute
	// after its retention.
	States map[string]int `json:"states,omitempty"`

	// Uncounted is the number of ended tasks that States lacks, because they were archived below feature level 11.
	Uncounted int `json:"uncounted,omitempty"`
}

// TaskInfo describes a task to operators.
type TaskInfo struct {
	ID         TaskID           `json:"id"`
	Executor   string           `json:"executor"`
	Class      Class            `json:"class"`
	Queue      cluster.NodeName `json:"queue,omitempty"` // the node that has the queue; empty for the ledger
	Number     uint64           `json:"number"`          // sequence number in its queue
	Action     string           `json:"action"`
	State      string           `json:"state"` // one of TaskStates, but not "ended"
	Key        string           `json:"key,omitempty"`
	Labels     []string         `json:"labels,omitempty"`
	Batch      string           `json:"batch,omitempty"`
	Priority   int              `json:"priority,omitempty"`
	Idempotent bool             `json:"idempotent,omitempty"`
	Attempts   int              `json:"attempts"` // attempts that workers have reported
	Retries    int              `json:"retries"`
	Submitted  time.Time        `json:"submitted"`

	// Since is when the task entered its state. For a delayed task it is the due time, or zero if
	// only a signal or an operator ends the delay.
	Since time.Time `json:"since"`

	Deadline time.Time        `json:"deadline,omitzero"`
	Node     cluster.NodeName `json:"node,omitempty"`     // the node that holds the lease
	Done     int64            `json:"done,omitempty"`     // see Progress
	Goal     int64            `json:"total,omitempty"`    // the total passed to Progress
	Progress json.RawMessage  `json:"progress,omitempty"` // the last value passed to distgear.Progress, unless the task is OK
	Reason   string           `json:"reason,omitempty"`   // why it is parked
	Paused   string           `json:"paused,omitempty"`   // the pause that holds it back, as in "action charge"; see distgear.Node.Pause
	Error    string           `json:"error,omitempty"`    // message of the last failure
	Stack    string           `json:"stack,omitempty"`    // if that was a panic in a durable task; set by Ops.Task
	History  []AttemptInfo    `json:"history,omitempty"`
	Input    json.RawMessage  `json:"input,omitempty"`
	Result   json.RawMessage  `json:"result,omitempty"`

	archived string // tasks.TaskState.Archived
}

// AttemptInfo describes an attempt that failed or whose worker was lost.
type AttemptInfo struct {
	Node    cluster.NodeName `json:"node,omitempty"` // empty if the worker's Session has ended
	Session string           `json:"session"`
	Began   time.Time        `json:"began"`
	Ended   time.Time        `json:"ended"`
	Outcome string           `json:"outcome"` // clean, dirty, never ran, unknown
	Lost    bool             `json:"lost,omitempty"`
	Error   string           `json:"error,omitempty"`
}

// TaskStates returns the valid values of TaskFilter.State. The state of an ended task is its
// outcome; "ended" matches any outcome.
func TaskStates() []string { return taskqueue.StateNames() }

// TaskFilter selects tasks for [Ops.Tasks]. An empty field matches every task.
type TaskFilter struct {
	State  string
	Action string
	Key    string
	Prefix string // of the ID
	After  string // a value of TaskInfo.Place: the list continues after that task
}

// Place returns the task's position in the list of its executor, for use as TaskFilter.After.
func (t *TaskInfo) Place() string {
	return cmp.Or(t.archived, strconv.FormatUint(t.Number, 10)) + "@" + string(t.Queue)
}

// Ops inspects and changes executors by name, both in the ledger and in the memory of any node.
// Create one with [Operate]. A method that changes something returns once the ledger has stored
// the change, or the node has applied it.
type Ops struct{ node *distgear.Node }

// Operate returns the Ops of n's cluster, or of its process if it is alone.
func Operate(n *distgear.Node) Ops { return Ops{n} }

// List yields the executors whose names begin with prefix, sorted by name. If a live node does not
// respond, List yields the executors of the others, and then [distgear.ErrNoNode].
func (o Ops) List(ctx context.Context, prefix string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		infos, err := o.list(ctx, prefix)
		for _, in := range infos {
			if !yield(in, nil) {
				return
			}
		}
		if err != nil {
			yield(Info{}, err)
		}
	}
}

// list returns the executors whose names begin with prefix. With tasks.ErrSilent it returns those
// that it has found.
func (o Ops) list(ctx context.Context, prefix string) ([]Info, error) {
	all, err := tasks.ListExecutors(ctx, nodeapi.Of(o.node), prefix)
	infos := make([]Info, len(all))
	for i := range all {
		infos[i] = executorInfo(&all[i])
	}
	slices.SortStableFunc(infos, func(a, b Info) int { return cmp.Compare(a.Name, b.Name) })
	return infos, err
}

func executorInfo(e *tasks.ExecutorInfo) Info {
	node := cluster.NodeName(e.Node)
	return Info{
		Name: e.Name, Class: classOf(node), Node: node,
		Waiting: e.Line + e.Delayed + e.Ready, Delayed: e.Delayed, Ready: e.Ready,
		Leased: e.Leased, Parked: e.Parked, Ended: e.Ended,
		Total: e.Total, Failures: e.Failures, Rate: e.Rate, Oldest: timeAt(e.Zero, e.Oldest),
		Workers: e.Workers, Slots: e.Slots,
		Paused: e.Paused, Unserved: e.Unserved, Schedules: e.Schedules, Limits: limitInfos(e),
		States: e.States, Uncounted: e.Uncounted,
	}
}

func classOf(node cluster.NodeName) Class {
	if node == "" {
		return Durable
	}
	return Fast
}

// neverMillis is the Unix time in ms from which a delay counts as endless: JSON has no later year.
var neverMillis = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// timeAt converts ms, which counts from the Unix time zero (in ms), to a time. It returns the zero
// Time if ms is unset or endless.
func timeAt(zero, ms int64) time.Time {
	if ms == 0 || ms >= neverMillis-zero {
		return time.Time{}
	}
	return time.UnixMilli(zero + ms).UTC()
}

// Tasks yields the tasks of an executor that match f: those in the ledger, then those in the memory
// of each node, newest first within a queue. Durable tasks that the hub has archived follow the ledger's
// others, the one that ended last first. A list has each task once, but a list that continues it with
// TaskFilter.After may repeat a task that was archived meanwhile. The error is [ErrNoExecutor] for an unknown executor,
// and [distgear.ErrInvalid] for an invalid filter. If a live node does not respond, the list ends with
// [distgear.ErrNoNode].
func (o Ops) Tasks(ctx context.Context, executor string, f TaskFilter) iter.Seq2[TaskInfo, error] {
	return func(yield func(TaskInfo, error) bool) {
		q := tasks.Query{What: tasks.Tasks, Executor: executor, State: f.State, Kind: f.Action, Key: f.Key, Prefix: f.Prefix, Limit: 1000}
		if q.State != "" && !slices.Contains(TaskStates(), q.State) {
			yield(TaskInfo{}, fmt.Errorf("%w: state %q: want one of %s", distgear.ErrInvalid, q.State, strings.Join(TaskStates(), ", ")))
			return
		}

		sources, err := o.sourcesFrom(ctx, executor, f.After)
		if err != nil && !errors.Is(err, tasks.ErrSilent) {
			yield(TaskInfo{}, err)
			return
		}

		for _, s := range sources {
			q.After = s.after
			for p, err := range s.pages(ctx, o.node, q) {
				if err != nil {
					yield(TaskInfo{}, err)
					return
				}
				for i := range p.Page.Tasks {
					if !yield(taskInfo(&p.Page.Tasks[i], executor, s.node, p.Zero), nil) {
						return
					}
				}
			}
		}
		if err != nil {
			yield(TaskInfo{}, err)
		}
	}
}

// taskSource is a queue that tasks are listed from.
type taskSource struct {
	node  cluster.NodeName // empty for the ledger
	after string           // tasks.Query.After
}

// sourcesFrom returns the queues of an executor that remain to be listed from place on. With
// tasks.ErrSilent it returns those that it has found.
func (o Ops) sourcesFrom(ctx context.Context, executor, place string) ([]taskSource, error) {
	number, node, ok := strings.Cut(place, "@")
	after, valid := tasks.CursorAt(number)
	if place != "" && (!ok || !valid || after != number && node != "") { // only the ledger has an archive
		return nil, fmt.Errorf("%w: after %q: want the place of a task, as returned with the previous page", distgear.ErrInvalid, place)
	}
	infos, err := o.queuesOf(ctx, executor)

	var all []taskSource
	for _, in := range infos {
		s := taskSource{node: in.Node}
		switch {
		case place == "" || in.Node > cluster.NodeName(node):
		case in.Node == cluster.NodeName(node):
			s.after = after
		default:
			continue
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b taskSource) int { return cmp.Compare(a.node, b.node) })
	return all, err
}

// queuesOf returns the queues of one executor. If there are none, it returns ErrNoExecutor and
// suggests similar names. With tasks.ErrSilent it returns the queues that it has found, so an empty
// result always comes with an error.
func (o Ops) queuesOf(ctx context.Context, executor string) ([]Info, error) {
	infos, err := o.list(ctx, executor) // also matches longer names
	infos = slices.DeleteFunc(infos, func(in Info) bool { return in.Name != executor })
	if len(infos) > 0 || err != nil {
		return infos, err
	}

	var names []string
	if all, err := o.list(ctx, ""); err == nil {
		for _, in := range all {
			names = append(names, in.Name)
		}
	}
	return nil, fmt.Errorf("%w: %q%s", ErrNoExecutor, executor, didYouMean(executor, names))
}

// pages yields the answer of the source to q, page by page.
func (s taskSource) pages(ctx context.Context, n *distgear.Node, q tasks.Query) iter.Seq2[tasks.Inspection, error] {
	if s.node == "" {
		return tasks.InspectLedger(ctx, nodeapi.Of(n), q)
	}

	return func(yield func(tasks.Inspection, error) bool) {
		for q := q; ; {
			answers, silent, err := tasks.AskNodes(ctx, nodeapi.Of(n), string(s.node), &tasks.NodeRequest{Query: q})
			switch {
			case err != nil:
			case len(silent) > 0:
				err = fmt.Errorf("%w: node %s does not respond", distgear.ErrNoNode, s.node)
			case len(answers) == 0:
				return // the node is gone, and its queue with it
			case answers[0].Error != "":
				err = fmt.Errorf("%w: node %s: %s", distgear.ErrRefused, s.node, answers[0].Error)
			}
			if err != nil {
				yield(tasks.Inspection{}, err)
				return
			}

			if !yield(answers[0].Inspection, nil) || answers[0].Page.Next == "" {
				return
			}
			q.After = answers[0].Page.Next
		}
	}
}

func taskInfo(t *tasks.TaskState, executor string, node cluster.NodeName, zero int64) TaskInfo {
	in := TaskInfo{
		ID: TaskID(t.ID), Executor: executor, Class: classOf(node), Queue: node, Number: t.Number,
		Action: t.Kind, State: t.State, Key: t.Key, Batch: t.Batch, Priority: int(t.Priority),
		Idempotent: t.Idempotent, Attempts: t.Attempts, Retries: t.Retries,
		Submitted: timeAt(zero, t.Submitted), Since: timeAt(zero, t.Since), Deadline: timeAt(zero, t.Deadline),
		Node: cluster.NodeName(t.Node), Done: t.Done, Goal: t.Goal, Progress: valueToJSON(t.Checkpoint),
		Reason: t.Reason, Paused: t.Paused, Error: t.Message, Stack: tasks.FailureStack(t), archived: t.Archived,
	}
	if t.Labels != "" {
		in.Labels = strings.Split(t.Labels, "\n")
	}

	if last := len(t.History) - 1; t.State == "failed" && !t.Idempotent && t.Attempts <= t.Retries && last >= 0 && t.History[last].Outcome == taskqueue.Dirty && !tasks.FailedPermanently(t) {
		in.Error += fault.NotRetried
	}
	if t.State == "parked" {
		switch t.Cause { //nolint:exhaustive // other causes come with a reason
		case taskqueue.CauseWorkerLost:
			in.Reason = "its worker was lost, or could not say what became of it, and the action is not idempotent"
		case taskqueue.CauseTooManyLosses:
			in.Reason = "each worker that had it was lost: it may be what ends them"
		}
	}

	for _, a := range t.History {
		in.History = append(in.History, AttemptInfo{
			cluster.NodeName(a.Node), formatSession(a.Session), timeAt(zero, a.Began), timeAt(zero, a.Ended), formatOutcome(a.Outcome), a.Lost, a.Message,
		})
	}

	switch v := valueToJSON(t.Val); {
	case v == nil:
	case t.State == "ok":
		in.Result = v
	default:
		in.Input = v
	}
	return in
}

func formatSession(s machine.Session) string { return strconv.FormatUint(uint64(s), 16) }

func formatOutcome(o taskqueue.Outcome) string {
	switch o {
	case taskqueue.OK:
		return "ok"
	case taskqueue.Clean:
		return "clean"
	case taskqueue.Dirty:
		return "dirty"
	case taskqueue.NeverRan:
		return "never ran"
	}
	return "unknown"
}

// valueToJSON converts an encoded value to JSON, or to a JSON string that describes it. It returns
// nil if b is empty.
func valueToJSON(b []byte) json.RawMessage {
	if ref, ok := wire.ParseRef(string(b)); ok {
		return jsonString(fmt.Sprintf("(%d bytes, encoded, in the object store)", ref.Size))
	}
	if len(b) == 0 {
		return nil
	}
	if id := sealed.KeyOf(b); id != "" {
		return jsonString(sealed.Placeholder(id))
	}

	v, err := codec.ToJSON(b) // binary data becomes base64
	if err != nil || !json.Valid(v) {
		return jsonString(fmt.Sprintf("(%d bytes that are not JSON)", len(b)))
	}
	return v
}

func jsonString(s string) json.RawMessage {
	b, _ := json.Marshal(s) //nolint:errchkjson // a string always encodes
	return b
}
