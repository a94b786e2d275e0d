package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/heartbeat"
	"github.com/distgear/distgear/internal/node/runs"
)

// The defaults of Action.Timeout and Action.QueueTimeout.
const (
	defaultTimeout = 30 * time.Second
	defaultQueue   = runs.DefaultQueue
)

// An Action is a named function that nodes offer, together with its inverse. The same value is the
// handler on the nodes that run it and the typed handle on the nodes that call it.
//
// An Action must not be modified or copied after first use.
type Action[In, Out any] struct {
	// Name is the kind by which commands address the action. See [Handler.Kind].
	Name string

	// Formerly lists earlier names of the action. A node or a worker also serves the steps, undos and tasks that
	// were stored or are sent under them, and a durable run finds its steps under them. Limits count for each
	// name separately. Nil means none.
	Formerly []string

	// SharesName says that other programs are meant to handle the same work under Name. Without it, a node is refused
	// with [ErrRefused] while another has a handler of this name that is evidently unrelated: it differs in most of its
	// program, its input's type, that type's fields, and the handlers beside it. It is enough to set it on one of them.
	SharesName bool

	// Do performs the action. Its context ends after Timeout, or when the command is cancelled.
	Do func(context.Context, In) (Out, error)

	// Undo reverses what Do did, or may have done. It must tolerate that there is nothing to undo,
	// and that it is called more than once. Nil means that the action needs no compensation.
	Undo func(context.Context, Did[In, Out]) error

	// Idempotent declares that running Do twice has the same effect as running it once.
	//
	// If a node does not finish an idempotent call, step or task because it restarts, dies or loses
	// its session, the action runs again, there or on another node. That does not count against
	// Retries, so an action that upgrades and restarts its own node needs only this field. After
	// the third lost node the outcome is [Unknown], since the action may be what kills them. A new
	// value of [Progress] resets that count. For a step of a durable run, a node that stops by
	// [Node.Leave] does not count as lost.
	//
	// An action that is not idempotent is not retried after [Unknown] or [FailedDirty], unless its
	// plan is past a [Step.Pivot]: there, every step that fails is retried.
	Idempotent bool

	// Timeout limits each attempt, from its start. On another node it is rounded up to whole
	// milliseconds. Zero means 30s or, with a Heartbeat, no limit; the maximum is 49 days.
	Timeout time.Duration

	// Heartbeat is how long an attempt of Do or Undo may go without calling [Progress], or executor.Progress. After
	// that it is considered hung: its context ends, and it fails with [ErrTimeout]. Zero means no limit.
	//
	// If the function does not return within 5s, or another Heartbeat if that is shorter, it is abandoned. It may
	// then still run concurrently with the next attempt or the undo. The node that runs the action applies its own Heartbeat.
	Heartbeat time.Duration

	// QueueTimeout limits how long an attempt may wait to start. After that it fails with [ErrQueueTimeout], and
	// never runs. Zero means 10s.
	//
	// A step of a durable run for any node also waits while no node handles the action, as during a deploy.
	// QueueTimeout limits that wait too, and there zero means no limit.
	QueueTimeout time.Duration

	// Retries is the number of further attempts after a failure. Zero means none or, with a
	// Backoff.Total, any number.
	Retries int

	// Backoff sets the pauses between attempts, and how long attempts continue.
	Backoff Backoff

	// Limits bound the attempts of Do and Undo together, over the whole cluster and however they are made: as steps,
	// calls or tasks, and as retries. An attempt counts for Concurrency until its function returns, or is abandoned.
	//
	// A step or a call waits where it is made, and a durable run that only waits so is on no node. The wait does not
	// count for Timeout, and for QueueTimeout only if that is set. A waiting task normally takes no slot of a worker.
	Limits Limits

	codecs codec.Pair[In, Out]
}

// A Backoff says when a failed step, call or task is tried again. Which failures are tried again at all depends on
// [Action.Idempotent] and [Permanent], and [RetryAfter] replaces one pause.
//
// Each pause is shortened by a random part of up to half its length, and is at least 1ms. An undo, and a step after
// the pivot, take their pauses from the Backoff too, but never give up. A step of a durable run and a durable task
// keep the Backoff with which they were planned or submitted.
type Backoff struct {
	// First is the pause after the first attempt. Zero means 50ms.
	First time.Duration

	// Growth is the factor from each pause to the next, at least 1. Zero means 2.
	Growth float64

	// Longest limits the pauses. Zero means 100 times First.
	Longest time.Duration

	// Total is how long attempts continue, from the start of the first. The last pause is shortened to end with it,
	// and an attempt that fails later is the last. Total interrupts neither an attempt nor its wait for a worker or for
	// Limits. If Retries is set too, the first of the two that is reached ends the attempts. Zero means that only
	// Retries counts.
	Total time.Duration
}

// Did describes to [Action.Undo] the step that it is to reverse.
type Did[In, Out any] struct {
	In      In               // the input of Do
	Out     Out              // the result of Do; the zero value unless Outcome is OK
	Outcome Outcome          // OK, FailedDirty or Unknown
	Err     error            // the error of Do; nil if Outcome is OK
	Key     string           // the Undo's IdempotencyKey: Do's key with another suffix; see StepIdempotencyKey
	Node    cluster.NodeName // where Do ran
}

// Kind returns a.Name. It implements [Handler].
func (a *Action[In, Out]) Kind() string { return a.Name }

// FormerKinds returns a.Formerly. See [Handler].
func (a *Action[In, Out]) FormerKinds() []string { return a.Formerly }

func (a *Action[In, Out]) idempotent() bool { return a.Idempotent }

// attemptTimeout returns the limit of each attempt; zero means none.
func (a *Action[In, Out]) attemptTimeout() time.Duration {
	if a.Heartbeat != 0 {
		return a.Timeout
	}
	return orDefault(a.Timeout, defaultTimeout)
}

// mayRetry reports whether a failure can be followed by another attempt.
func (a *Action[In, Out]) mayRetry() bool { return backoff.Policy(a.Backoff).Allows(a.Retries, 1) }

// validate checks the fields of an action that a node is to handle.
func (a *Action[In, Out]) validate() error {
	if a.Do == nil {
		return errors.New("an action needs Do")
	}
	return errors.Join(a.checkLimits(), a.Limits.check())
}

// checkTypes returns an error if inputs cannot be decoded or results cannot be encoded.
func (a *Action[In, Out]) checkTypes() error {
	codecs := a.codecs.Get()
	return fault.BadTypes(codecs.In.DecodeFault(), codecs.Out.EncodeFault())
}

// checkLimits returns an error if Timeout, Heartbeat, QueueTimeout, Retries or Backoff is out of range.
func (a *Action[In, Out]) checkLimits() error {
	if uint64(a.Timeout) <= uint64(durations.Max32) && a.QueueTimeout >= 0 && a.Retries >= 0 && a.Heartbeat >= 0 && a.Backoff == (Backoff{}) { // fast path
		return nil
	}

	var retries error
	if a.Retries < 0 {
		retries = fmt.Errorf("its Retries %d are negative", a.Retries)
	}
	return errors.Join(
		durations.Check("its Timeout", a.Timeout, durations.Max32),
		durations.Check("its QueueTimeout", a.QueueTimeout, math.MaxInt64),
		durations.Check("its Heartbeat", a.Heartbeat, math.MaxInt64),
		retries,
		backoff.Policy(a.Backoff).Check(),
	)
}

// Serve decodes the input of c, calls Do or Undo, and encodes the result. It implements [Handler].
func (a *Action[In, Out]) Serve(ctx context.Context, c *Command) ([]byte, error) {
	if c.raised {
		err := fmt.Errorf("%w: %q is an action, not an event: call it, or make it a step of an event's plan", ErrNoNode, a.Name)
		return nil, fault.Marked(err, fault.Mark{NeverRan: true, Permanent: true})
	}
	if c.Undo {
		return nil, a.serveUndo(ctx, c)
	}

	codecs := a.codecs.Get()
	in, misfit, err := readInput(c, codecs.In, "the input of action", a.Name, c.Input)
	if misfit != nil {
		return nil, misfit
	}
	if err != nil {
		return nil, fault.UndecodableInput("action", a.Name, reflect.TypeFor[In](), c.Input, err)
	}

	if a.Limits != (Limits{}) || c.hasTicket {
		if err := c.beginLimited(); err != nil {
			return nil, err
		}
	}
	out, err := heartbeat.Supervise(ctx, a.Heartbeat, a.Do, in)
	if err != nil {
		return nil, a.failure(c, err)
	}

	if c.lender != Handler(a) {
		b, err := codecs.Out.Append(nil, out)
		return b, fault.UnencodableResult(a.Name, err)
	}

	// The node called Serve directly and releases the result after sending it: use a pooled buffer.
	c.lent = getSendBuffer()
	c.lent.buf, err = codecs.Out.Append(c.lent.buf[:0], out)
	return c.lent.buf, fault.UnencodableResult(a.Name, err)
}

// initialPayloadCap is the initial capacity of a payload's buffer, in bytes. Many payloads fit.
const initialPayloadCap = 32

func encodeResult[Out any](kind string, out Out) ([]byte, error) {
	b, err := codec.Append(make([]byte, 0, initialPayloadCap), out)
	return b, fault.UnencodableResult(kind, err)
}

// serveUndo decodes an undo command into a Did and calls Undo.
func (a *Action[In, Out]) serveUndo(ctx context.Context, c *Command) error {
	u, err := wire.ParseUndo(c.Input)
	if err != nil {
		return fmt.Errorf("%w: undo of %s: %w", ErrInvalid, a.Name, err)
	}
	if a.Undo == nil {
		return fmt.Errorf("%w: %s has no undo on this node", ErrInvalid, a.Name)
	}

	d := Did[In, Out]{Outcome: Outcome(u.Outcome), Key: c.Key, Node: cluster.NodeName(u.Node)}
	var misfit error
	if d.In, misfit, err = readInput(c, a.codecs.Get().In, "the input of action", a.Name, u.In); misfit != nil || err != nil {
		return cmp.Or(misfit, invalidValue("input of "+a.Name, err))
	}
	if u.Outcome == wire.OK {
		if d.Out, misfit, err = readInput(c, a.codecs.Get().Out, "the result of action", a.Name, u.Out); misfit != nil || err != nil {
			return cmp.Or(misfit, invalidValue("result of "+a.Name, err))
		}
	} else if u.Message != "" {
		d.Err = errors.New(u.Message)
	}

	if a.Limits != (Limits{}) || c.hasTicket {
		if err := c.beginLimited(); err != nil {
			return err
		}
	}
	undo := func(ctx context.Context, d Did[In, Out]) (struct{}, error) { return struct{}{}, a.Undo(ctx, d) }
	_, err = heartbeat.Supervise(ctx, a.Heartbeat, undo, d)
	return err
}

// orDefault returns d, or fallback if d is zero.
func orDefault(d, fallback time.Duration) time.Duration {
	if d == 0 {
		return fallback
	}
	return d
}
