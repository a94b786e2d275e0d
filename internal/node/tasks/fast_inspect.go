package tasks

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// fastQueues holds the FastQueues of a node, by name.
type fastQueues struct {
	mu  sync.Mutex
	all map[string]*FastQueue
}

type fastQueuesKey struct{}

func fastQueuesOf(node *nodeapi.Node) *fastQueues {
	return node.Value(fastQueuesKey{}, func() any {
		q := &fastQueues{all: map[string]*FastQueue{}}
		serveRequests(node, q.handleRequest)
		return q
	}).(*fastQueues) //nolint:forcetypeassert // it is ours
}

func (q *fastQueues) add(f *FastQueue) {
	q.mu.Lock()
	q.all[f.name] = f
	q.mu.Unlock()
}

// sorted returns the queues that were used, sorted by name.
func (q *fastQueues) sorted() []*FastQueue {
	q.mu.Lock()
	defer q.mu.Unlock()

	fs := make([]*FastQueue, 0, len(q.all))
	for _, f := range q.all {
		if f.used() {
			fs = append(fs, f)
		}
	}
	slices.SortFunc(fs, func(a, b *FastQueue) int { return cmp.Compare(a.name, b.name) })
	return fs
}

// handleRequest answers a NodeRequest. Times in the answer are ms since 1970.
func (q *fastQueues) handleRequest(req *NodeRequest) (in ledger.Inspection) {
	if req.What == proto.QueryExecutors {
		for _, f := range q.sorted() {
			if strings.HasPrefix(f.name, req.Prefix) {
				in.Page.Executors = append(in.Page.Executors, f.executorState())
			}
		}
		return in
	}

	q.mu.Lock()
	f := q.all[req.Executor]
	q.mu.Unlock()
	if f == nil || !f.used() {
		return in
	}

	in.Page.Executors = []proto.ExecutorState{f.executorState()}
	switch req.Do {
	case DoPause, DoResume:
		_ = f.Pause(context.Background(), req.Reason)
		in.Page.Executors[0] = f.executorState()
	case "", DoCancel:
		if req.ID == "" {
			in.Page.Tasks, in.Page.Next = f.latestTasks(req.Query)
		} else if st, ok := f.inspectTask(req.ID, req.Do == DoCancel); ok {
			in.Page.Tasks = []proto.TaskState{st}
		}
	default:
		in.Error = "this node does not know " + req.Do
	}
	return in
}

// used reports whether the queue ever had a task, or is paused. Many queues are never used.
func (f *FastQueue) used() bool {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()
	s := stateOf(f).Stats()
	return stateOf(f).LastNumber() > 0 || s.Blocked > 0 || s.Paused != ""
}

// timeZero returns the machine's time 0 in ms since 1970.
func (f *FastQueue) timeZero() int64 { return f.start.UnixMilli() - 1 }

// executorState returns the state of the queue. Its rate is measured since the previous sample.
func (f *FastQueue) executorState() proto.ExecutorState {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()
	st := proto.NewExecutorState(f.name, stateOf(f))
	st.KeepsFailed = f.keepsFailed

	now := f.now()
	if f.lastSample.at == 0 || now-f.lastSample.at >= 500 {
		f.lastSample.rate = 0
		if took := now - f.lastSample.at; f.lastSample.at != 0 && took < 15_000 {
			f.lastSample.rate = float64(st.Total-f.lastSample.total) / float64(took) * 1000
		}
		f.lastSample.at, f.lastSample.total = now, st.Total
	}

	st.Rate = f.lastSample.rate
	st.ShiftTimes(f.timeZero())
	return st
}

// rateSample is the latest measurement of a queue's rate.
type rateSample struct {
	at    int64 // in the machine's time; 0: none yet
	total uint64
	rate  float64
}

// latestTasks returns a page of tasks, newest first.
func (f *FastQueue) latestTasks(q proto.Query) (sts []proto.TaskState, next string) {
	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()

	q.Limit = min(max(q.Limit, 1), 1000)
	sts, next = proto.LatestTasks(stateOf(f), q, f.nodeNameLocked)
	for i := range sts {
		f.completeLocked(&sts[i])
	}
	return sts, next
}

// completeLocked adds the ID and the progress, which only the job knows, and converts the times.
func (f *FastQueue) completeLocked(st *proto.TaskState) {
	if t := stateOf(f).FindNumber(st.Number); t != nil {
		st.ID = t.Value().ID()
		st.Done, st.Goal = t.Value().Progress()
		st.Checkpoint = []byte(t.Value().lastValue())
	}
	st.ShiftTimes(f.timeZero())
}

// inspectTask returns the state of the task with an ID or generated name. With cancel, it then
// cancels the task.
func (f *FastQueue) inspectTask(id string, cancel bool) (st proto.TaskState, ok bool) {
	f.mu.Lock()
	f.closeBypass()
	t := f.findTask(id)
	if t == nil {
		f.unlock()
		return st, false
	}

	st = proto.NewTaskState(t, f.nodeNameLocked)
	f.completeLocked(&st)
	j := t.Value()
	f.unlock()

	if cancel && st.State != "ok" {
		f.Cancel(j)
	}
	if in, err := j.AppendInput(nil); err == nil && len(in) <= 64<<10 && st.State != "ok" {
		st.Val = in
	}
	return st, true
}

// findTask returns the task with an ID or generated name, or nil.
func (f *FastQueue) findTask(id string) *taskqueue.Task[*Job] {
	t := stateOf(f).Find(id)
	if origin, number, named := strings.Cut(id, "."); t == nil && named && origin == strconv.FormatUint(f.origin, 36) {
		if n, err := strconv.ParseUint(number, 36, 64); err == nil {
			t = stateOf(f).FindNumber(n)
		}
	}
	return t
}

// nodeNameLocked returns the name of a worker's node, or "" if the worker is gone.
func (f *FastQueue) nodeNameLocked(s machine.Session) string {
	switch w := f.workers[s]; {
	case w == nil:
		return ""
	case w.remote != nil:
		return w.remote.name
	}
	return f.node.Name
}
