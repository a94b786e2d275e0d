package tasks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
)

// Note returns a job as the work that a transaction keeps for it. It gives the job an ID if it has none.
func Note(node *nodeapi.Node, q Queue, executor string, j *Job) (*txwork.Work, error) {
	if isShutDown(q) {
		return nil, ErrShutdown
	}

	op := proto.Op{Verb: proto.VerbTaskSubmit}
	if j.ID() == "" {
		j.SetID(strconv.FormatUint(rand.Uint64(), 36) + "." + strconv.FormatUint(rand.Uint64(), 36))
		op.A = proto.SubmitGenerated
	}

	in, err := j.AppendInput(nil)
	if err != nil {
		return nil, fmt.Errorf("%w: input of %s: %w", fault.ErrInvalid, j.Kind(), err)
	}
	if err := CheckValueSize("input", j.Kind(), len(in)); err != nil {
		return nil, err
	}

	// The caller has checked the feature level, as far as the hub answers.
	key := node.SealingKey()
	if err := node.CheckPlain(MemberKind(executor)); err != nil {
		return nil, err
	}
	in = key.Seal(in, seal.Input(j.Kind()))

	s := j.Spec()
	requireKey(&s, key.ID())
	s.SetTrace(j.traceContext())
	if s.NotBefore != 0 {
		s.NotBefore++ // the ledger's time is rounded down
	}
	if s.Sums != "" {
		op.Key = taskqueue.AppendSums(nil, s.Sums)
	}
	op.Val = taskqueue.AppendSpec(nil, &s, nil, in)
	return txwork.New(executor, op)
}

func isShutDown(q Queue) bool {
	f, isFast := q.(*FastQueue)
	if !isFast {
		return q.(*DurableQueue).closed.Load()
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return f.shutDown
}

// NotedQueue is the txwork.LocalQueue of an executor in a process that is alone. It turns noted work, which
// may be that of an earlier process, back into jobs.
type NotedQueue struct {
	fast    *FastQueue
	actions sync.Map // name → distgear.Handler

	mu   sync.Mutex
	owed map[string]int // the number of jobs with each ID: see Owes
}

// NotedQueueOf returns the NotedQueue that submits to f, and registers it with the node.
func NotedQueueOf(f *FastQueue) *NotedQueue {
	create := func() txwork.LocalQueue { return &NotedQueue{fast: f, owed: map[string]int{}} }
	return txwork.SetLocalQueue(f.node, f.name, create).(*NotedQueue)
}

// AddAction makes the queue admit the tasks of an action, which is a distgear.Handler.
func (q *NotedQueue) AddAction(name string, action any) { q.actions.Store(name, action) }

// Admits implements txwork.LocalQueue.
func (q *NotedQueue) Admits(ctx context.Context, w *txwork.Work, earlier int) error {
	f := q.fast
	if _, known := q.actions.Load(w.Spec.Kind); !known {
		return fmt.Errorf("%w: this process has not called Work of executor %q with %s", fault.ErrNoNode, f.name, w.Spec.Kind)
	}
	if _, err := f.node.Keys.Open(w.Input, seal.Input(w.Spec.Kind)); err != nil {
		return fmt.Errorf("%w: %s: %w", fault.ErrNoNode, w, err)
	}

	f.mu.Lock()
	defer f.unlock()
	f.closeBypass()
	if _, err := f.admit(callerOf(ctx), nesting{}); err != nil {
		return err
	}

	switch err := stateOf(f).Admits(&w.Spec, earlier); {
	case errors.Is(err, taskqueue.ErrConflict):
		return w.ConflictError()
	case errors.Is(err, taskqueue.ErrFull):
		return fmt.Errorf("%w: %w: executor %q has no capacity for %s", fault.ErrOverloaded, ErrFull, f.name, w)
	default:
		return taskError(err)
	}
}

// Start implements txwork.LocalQueue.
func (q *NotedQueue) Start(ctx context.Context, w *txwork.Work, age time.Duration) error {
	const refusalPause = 10 * time.Millisecond

	q.mu.Lock()
	q.owed[w.Spec.ID]++
	q.mu.Unlock()

	spec := w.SpecAfter(age)
	spec.Labels = sealed.WithKeys(spec.Labels)
	action, _ := q.actions.Load(spec.Kind)
	input, err := q.fast.node.Keys.Open(w.Input, seal.Input(spec.Kind))
	if err != nil {
		return err
	}

	for {
		t := &notedTask{input: bytes.Clone(input)}
		t.job.Init(&spec, spec.ID, action, t)
		err := q.fast.Submit(ctx, &t.job)
		if err == nil {
			t.job.Notify(q)
		}
		if !errors.Is(err, ErrFull) {
			return err
		}

		// The transaction has committed, so not even an executor that refuses may drop the task.
		select {
		case <-time.After(refusalPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// JobEnded implements Listener.
func (q *NotedQueue) JobEnded(j *Job) {
	if err := j.Err(); err != nil && (q.fast.leaving.Load() || errors.Is(err, ErrShutdown)) {
		return
	}
	if trace, ok := errors.AsType[*fault.Trace](j.Err()); ok && trace.IsMisfit() {
		q.fast.node.Logger.Error("a task stays noted until a program starts that it fits", "task", j.id, "err", j.Err())
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if q.owed[j.id]--; q.owed[j.id] == 0 {
		delete(q.owed, j.id)
	}
}

// Owes implements txwork.LocalQueue.
func (q *NotedQueue) Owes(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.owed[id] > 0
}

// notedTask is the Body of a task whose types are not known. It has its input and its result only encoded.
type notedTask struct {
	job           Job
	input, result []byte
}

// Do implements Body. An attempt serves a notedTask as it serves the task of another node, and never calls Do.
func (t *notedTask) Do(context.Context) error { return fault.ErrNoNode }

// AppendInput implements Body.
func (t *notedTask) AppendInput(b []byte) ([]byte, error) { return append(b, t.input...), nil }

// SetResult implements Body.
func (t *notedTask) SetResult(payload []byte) error {
	t.input, t.result = nil, bytes.Clone(payload)
	return nil
}

// CopyResult implements Body. Callers find the task that had the ID first, and never read this one's result.
func (t *notedTask) CopyResult(Body) error { return nil }

// ReturnsReliably implements Body.
func (t *notedTask) ReturnsReliably() bool { return false }

// isNoted reports whether the job has only an encoded input.
func (j *Job) isNoted() bool {
	_, noted := j.body.(*notedTask)
	return noted
}

// EncodedResult returns the result of a task that has ended OK, if its body has it only encoded.
func EncodedResult(b Body) (result []byte, ok bool) {
	t, ok := b.(*notedTask)
	if !ok {
		return nil, false
	}
	return t.result, true
}
