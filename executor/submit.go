package executor

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/heartbeat"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// defaultTimeout limits an attempt of an action that has neither Timeout nor Heartbeat.
const defaultTimeout = 30 * time.Second

// preparedAction holds what an executor computes once per action: validation, spec and codecs.
type preparedAction[In, Out any] struct {
	action     *distgear.Action[In, Out]
	spec       tasks.Spec
	inCodec    codec.Of[In]
	outCodec   codec.Of[Out]
	inputAsIs  bool  // inputs are kept without encoding
	resultAsIs bool  // results are kept without encoding
	err        error // why the action cannot be submitted

	returned atomic.Int32 // how often the action has returned; stops at about reliableReturns
}

// reliableReturns is how many times an action must have returned before the goroutine that waits
// for a task may run the task itself.
const reliableReturns = 64

// cachedAction pairs a *distgear.Action with its *preparedAction.
type cachedAction struct{ action, prepared any }

// prepareAction returns the preparedAction of a for a submission. A process that is alone also gets a worker for it.
func prepareAction[In, Out any](e *core, a *distgear.Action[In, Out]) *preparedAction[In, Out] {
	p := findPrepared(e, a)
	if e.own != nil && p.err == nil {
		if err := e.own.serve(e, a.Name, a); err != nil {
			return &preparedAction[In, Out]{action: a, spec: p.spec, inCodec: p.inCodec, outCodec: p.outCodec, err: err}
		}
	}
	return p
}

// findPrepared returns the preparedAction of a, and creates it on first use.
func findPrepared[In, Out any](e *core, a *distgear.Action[In, Out]) *preparedAction[In, Out] {
	if l := e.lastAction.Load(); l != nil && l.action == any(a) {
		return l.prepared.(*preparedAction[In, Out]) //nolint:forcetypeassert // stored below
	}

	v, ok := e.actions.Load(a)
	if !ok {
		v, ok = e.actions.LoadOrStore(a, newPreparedAction(e, a))
		if p := v.(*preparedAction[In, Out]); !ok && p.err == nil { //nolint:forcetypeassert // stored here
			time.AfterFunc(unservedAfter, func() { e.warnUnserved(p.spec.Kind) })
		}
	}

	e.lastAction.Store(&cachedAction{a, v})
	return v.(*preparedAction[In, Out]) //nolint:forcetypeassert // stored here
}

func newPreparedAction[In, Out any](e *core, a *distgear.Action[In, Out]) *preparedAction[In, Out] {
	p := &preparedAction[In, Out]{action: a, inCodec: codec.For[In](), outCodec: codec.For[Out]()}
	if a == nil {
		p.err = fmt.Errorf("%w: task of executor %q: the action is nil", distgear.ErrInvalid, e.name)
		return p
	}
	if err := e.api.CheckHandler(a); err != nil {
		p.err = fmt.Errorf("%w: task of executor %q: %w", distgear.ErrInvalid, e.name, err)
		return p
	}

	p.inputAsIs, p.resultAsIs = p.inCodec.Copies() && !e.api.Encoded, p.outCodec.Copies() && !e.api.Encoded
	var none In
	if e.api.Links != nil && !hasFixedSize(reflect.TypeFor[In]()) {
		p.inputAsIs = false // the queue needs the encoded size
	}

	timeout := a.Timeout
	if timeout == 0 && a.Heartbeat == 0 {
		timeout = defaultTimeout
	}
	p.spec = tasks.Spec{
		Kind: a.Name, Idempotent: a.Idempotent, Retries: uint16(min(a.Retries, math.MaxUint16)),
		Timeout: durations.Millis32(timeout), Size: uint32(unsafe.Sizeof(none)) + 16, Backoff: backoff.Policy(a.Backoff),
	}
	return p
}

// unservedAfter is how long the first tasks of an action wait for a worker before a warning is
// logged.
const unservedAfter = 5 * time.Second

// warnUnserved logs a warning if tasks of an action wait and no worker offers it. Without the
// warning, the submitter would hang with no hint of the cause.
func (e *core) warnUnserved(action string) {
	ctx, cancel := context.WithTimeout(context.Background(), unservedAfter)
	defer cancel()
	if s, err := e.queue.Stats(ctx); err == nil && slices.Contains(s.Unserved, action) {
		e.api.Logger.Warn("tasks wait, and no worker offers their action: call Work with it on some node", "executor", e.name, "action", action, "ready", s.Ready)
	}
}

// hasFixedSize reports whether all values of t have about the same size.
func hasFixedSize(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.NumField() {
			if !hasFixedSize(t.Field(f).Type) {
				return t == reflect.TypeFor[time.Time]()
			}
		}
		return true
	case reflect.Array:
		return hasFixedSize(t.Elem())
	}
	return t.Kind() <= reflect.Complex128
}

// task is the submitter's side of a task. It implements tasks.Body.
type task[In, Out any] struct {
	Future[Out]
	prepared *preparedAction[In, Out]
	in       In     // the input, if inputAsIs
	raw      []byte // the encoded input otherwise; nil if the encoding is empty
}

// init stores the input, encoded if necessary, and initializes the job.
func (t *task[In, Out]) init(ctx context.Context, e *core, p *preparedAction[In, Out], in In, spec *tasks.Spec, id string) error {
	t.prepared, t.core = p, e
	if p.inputAsIs {
		if err := p.inCodec.Check(in); err != nil {
			return fmt.Errorf("%w: input of %s: %w", distgear.ErrInvalid, p.spec.Kind, err)
		}
		t.in = in
	} else {
		var err error
		if t.raw, err = p.inCodec.Append(nil, in); err != nil {
			return fmt.Errorf("%w: input of %s: %w", distgear.ErrInvalid, p.spec.Kind, err)
		}
		if err = e.checkSize("input", p.spec.Kind, len(t.raw)); err != nil {
			return err
		}
		t.raw = codec.MarkUntyped(t.raw, in, distgear.MaxPayload)

		s := *spec
		s.Size = uint32(len(t.raw)) + 16
		spec = &s
	}

	if err := e.api.BeforeChange(ctx, "the submission of a task", useStep); err != nil {
		return err
	}
	if id != "" {
		spec.Sums = t.sums(id, spec.Key, in) // an ID comes with options, so spec is not shared
	}
	t.job.Init(spec, id, p.action, t)
	t.job.JoinTrace(ctx, e.api)
	return nil
}

// sums returns the checksums by which a repeated submission of the task is recognized. The first is the mark of its
// idempotency key.
func (t *task[In, Out]) sums(id, key string, in In) (sums taskqueue.Sums) {
	payload := t.raw
	if t.prepared.inputAsIs {
		var err error
		if payload, err = t.AppendInput(nil); err != nil { // such as NaN, which may pass within a process
			payload = fmt.Appendf([]byte{codec.TagRaw}, "%#v", in)
		}
	}

	for sum := range nodeapi.PlainSums(payload, in).All {
		sums = sums.Add(ids.WorkSum(t.core.name, t.prepared.spec.Kind, key, sum))
	}
	return t.core.api.HideSums(id, sums)
}

// checkSize returns an error if an input or result of n bytes is too large to send.
func (e *core) checkSize(what, kind string, n int) error {
	if e.api.Links == nil && !e.api.Encoded { // the value never leaves the process
		return nil
	}
	return tasks.CheckValueSize(what, kind, n)
}

// Do implements tasks.Body. It runs the action in the submitter's process.
func (t *task[In, Out]) Do(ctx context.Context) error {
	in := t.in
	if !t.prepared.inputAsIs {
		var err error
		if in, err = t.prepared.inCodec.New(t.raw); err != nil {
			return distgear.Permanent(distgear.Clean(fmt.Errorf("%w: input of %s: %w", distgear.ErrInvalid, t.prepared.spec.Kind, err)))
		}
	}

	out, err := heartbeat.Supervise(ctx, t.prepared.action.Heartbeat, t.prepared.action.Do, in)
	if t.prepared.returned.Load() < reliableReturns {
		t.prepared.returned.Add(1)
	}
	if err != nil {
		return err
	}

	if t.prepared.resultAsIs && t.prepared.outCodec.Check(out) == nil { // otherwise Append returns the error
		t.out = out
		return nil
	}
	b, err := t.prepared.outCodec.Append(nil, out)
	if err != nil {
		return distgear.Permanent(fmt.Errorf("%w: result of %s: %w", distgear.ErrInvalid, t.prepared.spec.Kind, err))
	}
	if err = t.core.checkSize("result", t.prepared.spec.Kind, len(b)); err != nil {
		return distgear.Permanent(err)
	}
	return t.SetResult(b)
}

// ReturnsReliably implements tasks.Body.
func (t *task[In, Out]) ReturnsReliably() bool { return t.prepared.returned.Load() >= reliableReturns }

// AppendInput implements tasks.Body.
func (t *task[In, Out]) AppendInput(b []byte) ([]byte, error) {
	if !t.prepared.inputAsIs {
		return append(b, t.raw...), nil
	}
	return t.prepared.inCodec.Append(b, t.in)
}

// SetResult implements tasks.Body.
func (t *task[In, Out]) SetResult(b []byte) error { return t.decodeResult(b) }

// CopyResult implements tasks.Body.
func (t *task[In, Out]) CopyResult(from tasks.Body) error { return t.copyResult(from) }

// Submit submits a task that runs a with the input in, and returns once the executor has accepted
// it. It waits only while the executor is full or, for a durable executor, until the ledger has
// stored the task. ctx bounds only that wait, not the task.
//
// The errors [distgear.ErrInvalid], [distgear.ErrConflict], [ErrFull], [ErrShutdown] and [distgear.ErrLeft] mean that the
// task was not accepted, unless the error also wraps [distgear.ErrUnknown].
func Submit[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], in In, opts ...TaskOption) (*Future[Out], error) {
	if err := checkAccepting(ctx, ex); err != nil {
		return nil, err
	}
	p := prepareAction(ex.core, a)
	if p.err != nil {
		return nil, p.err
	}

	spec, id := &p.spec, ""
	if len(opts) > 0 {
		o, err := parseOptions(spec, opts, false)
		if err != nil {
			return nil, err
		}
		if o.id != "" && ex.cfg.Durable && ex.api.IsGuarded(ctx) {
			return submitOnce(ctx, ex, a, in, o.id, opts)
		}
		spec, id = &o.spec, o.id
	}

	t := &task[In, Out]{}
	if err := t.init(ctx, ex.core, p, in, spec, id); err != nil {
		return nil, err
	}
	if err := ex.queue.Submit(ctx, &t.job); err != nil {
		return nil, ex.submitError(err)
	}
	return &t.Future, nil
}

// checkUsable returns an error if ex is invalid or ctx has already ended.
func checkUsable(ctx context.Context, ex *Executor) error {
	if ex.configErr != nil {
		return ex.configErr
	}
	return fault.NotSent(ctx, ex.name)
}

// checkAccepting is checkUsable before a submission. It also refuses durable tasks that would not be stored, and
// tasks whose limits would not hold.
func checkAccepting(ctx context.Context, ex *Executor) error {
	if err := checkUsable(ctx, ex); err != nil {
		return err
	}
	if !ex.cfg.Durable {
		return ex.becomeSoleSubmitter(ctx)
	}
	return ex.api.RequireStorage("executor", ex.name)
}

// submitError adds the executor's name to the error of a submission.
func (e *core) submitError(err error) error { return fmt.Errorf("submit to %q: %w", e.name, err) }

// InvokeAll submits a task for each input and returns the futures in the order of the inputs. With
// an error, it returns the futures of the leading inputs that were accepted.
func InvokeAll[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], ins ...In) ([]*Future[Out], error) {
	ts, js, err := newTasks(ctx, ex, a, ins, nil)
	if err != nil {
		return nil, err
	}

	n, err := ex.queue.SubmitAll(ctx, js)
	fs := make([]*Future[Out], n)
	for i := range fs {
		fs[i] = &ts[i].Future
	}
	if err != nil {
		return fs, ex.submitError(err)
	}
	return fs, nil
}

// slabSize is how many tasks of one InvokeAll are allocated at once.
const slabSize = 32

// newTasks creates a task for each input, without submitting it. If l is not nil, it is notified
// when each task ends.
func newTasks[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], ins []In, l tasks.Listener) ([]*task[In, Out], []*tasks.Job, error) {
	if err := checkAccepting(ctx, ex); err != nil {
		return nil, nil, err
	}
	p := prepareAction(ex.core, a)
	if p.err != nil {
		return nil, nil, p.err
	}

	ts, js := make([]*task[In, Out], len(ins)), make([]*tasks.Job, len(ins))
	var slab []task[In, Out] // one allocation: a retained task keeps its whole slab alive
	for i, in := range ins {
		if len(slab) == 0 {
			slab = make([]task[In, Out], min(slabSize, len(ins)-i))
		}
		ts[i], slab = &slab[0], slab[1:]
		if err := ts[i].init(ctx, ex.core, p, in, &p.spec, ""); err != nil {
			return nil, nil, err
		}
		js[i] = &ts[i].job
		if l != nil {
			js[i].Notify(l)
		}
	}
	return ts, js, nil
}

// InvokeAny submits a task for each input, returns the first successful result, and cancels the
// other tasks. It returns an error if all tasks fail or ctx ends first.
func InvokeAny[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], ins ...In) (Out, error) {
	var none Out
	if len(ins) == 0 {
		return none, fmt.Errorf("%w: no inputs", distgear.ErrInvalid)
	}

	c := newCollector()
	_, js, err := newTasks(ctx, ex, a, ins, c)
	if err != nil {
		return none, err
	}

	tasks.ExpectAction(ctx, ex.queue, a.Name)
	n, err := ex.queue.SubmitAll(ctx, js)
	if err != nil {
		err = ex.submitError(err)
	}
	tasks.ExpectJobs(ctx, ex.queue, js[:n]...)
	defer func() {
		for _, j := range js[:n] {
			if !j.HasEnded() {
				ex.queue.Cancel(j)
			}
		}
	}()

	for range n {
		j, waitErr := c.next(ctx, ex.queue)
		if waitErr != nil {
			return none, ex.waitError(fmt.Sprintf("stopped waiting for %d tasks of executor %q", n, ex.name), a.Name, waitErr)
		}
		if j.Err() == nil {
			return futureOf[Out](j).out, nil
		}
		if err == nil {
			err = j.Err()
		}
	}

	if n > 1 {
		err = fmt.Errorf("none of %d tasks is OK; the first that failed: %w", n, err)
	}
	return none, err
}
