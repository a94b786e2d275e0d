package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// RunSpec describes a run to be raised.
type RunSpec struct {
	ID    string
	Kind  string
	Key   string // for limits and turns; empty: none
	Input []byte // Raise takes ownership of it
	Delay time.Duration
	Trace string // the trace context for its owners

	Version int // of the raiser's event: no handler of a lower version begins the run

	Generated      bool // the ID was not chosen by the caller
	FromDurableRun bool // the journal of another run has the input too

	runlog.Raising

	byWork bool // an action, a handler or a task raises it

	// These are set by Client.Seal.
	isFinal  bool // the input is not sealed again
	sealedBy sealed.KeyID
	plainSum uint64
}

// Submission returns the operation that raises the run. Its input must be small, or a reference.
func (r *RunSpec) Submission() proto.Op {
	op := proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, B: uint64(max(r.Version, 0))}
	if r.Generated {
		op.A |= proto.SubmitGenerated
	}
	if extension := r.Extension(); extension != nil {
		op.A, op.Val = op.A|proto.SubmitRaising, binenc.AppendBytes(nil, extension)
	}

	s := r.taskSpec()
	op.Val = taskqueue.AppendSpec(op.Val, &s, nil, r.Input)
	return op
}

// taskSpec returns the run as a task.
func (r *RunSpec) taskSpec() taskqueue.Spec {
	s := taskqueue.Spec{ID: r.ID, Kind: r.Kind, Key: r.Key, Idempotent: true, NotBefore: durations.Millis(r.Delay)}
	s.SetTrace(r.Trace)
	if r.sealedBy != "" {
		s.Labels = r.sealedBy.Label()
	}
	return s
}

// LongestDelay is the ledger's limit for the time until a run begins.
const LongestDelay = 100 * 366 * 24 * time.Hour

// ValidateOptions checks the ID and the delay that a user gives a run.
func ValidateOptions(id string, delay time.Duration) error {
	if err := durations.Check("Delay", delay, LongestDelay); err != nil {
		return err
	}
	if id == "" {
		return nil
	}
	return ids.Check("ID", id, 200, "/")
}

// OutcomeReceiver waits for a run. One of its methods is called, once, and must not block.
type OutcomeReceiver interface {
	RunEnded(node string, r wire.Report) // the outcome may be unknown
	NodeLeft()                           // this node has left before the run's end was reported
}

// A FutureSharer is an OutcomeReceiver that can do without a watch of its own. Otherwise a node would keep one
// for each raise that has signalled or joined a run, which may never end.
type FutureSharer interface {
	// Share reports whether the receiver has taken over the future of an earlier one. It must not block.
	Share(earlier OutcomeReceiver) bool
}

// A Caller is an OutcomeReceiver that can stop waiting for a run that has not ended. Its methods must not block.
type Caller interface {
	// IsDurable reports whether the handler of a durable run waits. It keeps waiting, because an error could fail its run.
	IsDurable() bool
	// StopWaiting is called instead of the methods of OutcomeReceiver.
	StopWaiting(why error)
}

// A JoinReceiver is an OutcomeReceiver that wants to know the run's ID if that is not the one of its raise. RunJoined
// is called before Raise or WatchOutcome returns, and must not block.
type JoinReceiver interface{ RunJoined(id string) }

// An Instance tells a run from the others that have had its ID. Zero means that the ledger has not told it.
type Instance uint64

// replacedInstance is that of a run whose ID a later one had when the watch was accepted.
const replacedInstance = Instance(math.MaxUint64)

// An InstanceReceiver is an OutcomeReceiver that wants to know which run it waits for. SetInstance is called before
// Raise or WatchOutcome returns, and must not block.
type InstanceReceiver interface{ SetInstance(run Instance) }

// runWatch waits for the outcome of a run that this node raises or looks up. Client.mu guards its
// fields, and is held when its methods other than resend are called.
type runWatch struct {
	client   *Client
	spec     *RunSpec // the run to raise; nil once it is accepted, and for a lookup
	id       string
	state    uint8
	sent     bool   // in the current session
	wasSent  bool   // in any
	number   uint64 // of the run, once the watch is accepted; 0: the ledger has not told it
	round    uint64 // with which the run has begun, once the watch is accepted: see runlog.Run.FirstRound
	err      error
	answered chan struct{} // closed when the ledger has accepted the watch, or err is set
	receiver OutcomeReceiver
}

// The states of a runWatch.
const (
	watchPending  uint8 = iota // the ledger has not answered
	watchAccepted              // the ledger will report the run's end
	watchEnded                 // nobody waits for it any more
)

// Raise raises a run and returns once it is in the ledger. After nil, to receives the outcome.
// Raise returns fault.ErrConflict if a run with the same ID has another input, key or event.
//
// While the hub's disk is full, Raise returns fault.ErrOverloaded, unless the run is a step of a
// plan: then it waits.
func (c *Client) Raise(ctx context.Context, r *RunSpec, to OutcomeReceiver) error {
	if !isNested(r.ID) {
		if err := c.exec.Object().CheckWritable(ctx); err != nil {
			return ledger.UserError(err, ledger.Wording{Subject: "run " + r.ID + " was not raised"})
		}
	}

	plain := *r
	for {
		if err := c.prepare(ctx, r); err != nil {
			return err
		}
		_, err := c.startRaise(ctx, &runWatch{client: c, spec: r, id: r.ID, receiver: to, answered: make(chan struct{})})
		if r.Signal == "" || !c.mayHaveKeyOfRun(err) {
			return err
		}

		k, err := c.keyOfRun(ctx, r.ID)
		if err != nil {
			return err
		}
		if *r = plain; k != nil {
			c.sealWith(k, r, nil)
		}
	}
}

// WatchOutcome passes the outcome of an existing run to a receiver. The run may have ended.
func (c *Client) WatchOutcome(ctx context.Context, id string, to OutcomeReceiver) error {
	return c.startWatch(ctx, &runWatch{client: c, id: id, receiver: to, answered: make(chan struct{})})
}

// startWatch registers and sends a watch, and waits until the ledger has answered.
func (c *Client) startWatch(ctx context.Context, w *runWatch) error {
	c.mu.Lock()
	if c.leftErr != nil {
		c.mu.Unlock()
		return c.leftErr
	}
	c.watches[w.id] = append(c.watches[w.id], w)
	if c.exec.EnsureOpen() {
		w.send()
	}
	c.mu.Unlock()

	select {
	case <-w.answered:
		return w.err
	case <-ctx.Done():
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if w.state != watchPending {
		return w.err
	}

	sent := w.sent
	w.remove()
	if !sent {
		return fmt.Errorf("%w: no session with the hub's ledger yet: run %s was not raised: %w", fault.ErrNoNode, w.id, context.Cause(ctx))
	}
	return fmt.Errorf("%w: the ledger has not reported whether it has run %s (doctor explains why): %w", fault.ErrUnknown, w.id, context.Cause(ctx))
}

// send submits or watches the run in the current session.
func (w *runWatch) send() {
	op := proto.Op{Verb: proto.VerbTaskWatch, A: proto.StartWatch, Key: []byte(w.id)}
	if w.spec != nil {
		op = w.spec.Submission()
		op.A |= proto.SubmitWatches
		if w.spec.byWork {
			op.A |= proto.SubmitByWork
		}
		if w.spec.Generated && !w.wasSent {
			op.A |= proto.SubmitFresh
		}
	}

	switch err := w.client.exec.Request(op, w.handleAnswer); {
	case err == nil:
		w.sent, w.wasSent = true, true
	case errors.Is(err, ledger.ErrOverloaded) && w.state == watchPending:
		w.fail(fmt.Errorf("%w: to the hub", fault.ErrOverloaded))
	case errors.Is(err, ledger.ErrOverloaded):
		time.AfterFunc(50*time.Millisecond, w.resend)
	case errors.Is(err, ledger.ErrTooLarge):
		w.fail(fmt.Errorf("%w: input of run %s: %w", fault.ErrInvalid, w.id, err))
	}
}

// resend sends a watch that an overloaded session did not take.
func (w *runWatch) resend() {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	if w.state != watchEnded && !w.sent && w.client.exec.Session() != 0 {
		w.send()
	}
}

// handleAnswer handles the ledger's answer to send.
func (w *runWatch) handleAnswer(o *proto.Output) {
	if w.state == watchEnded {
		return
	}

	// The ID is that of a debounced raise, and the answer names its run.
	if len(o.Key) > 0 && w.state == watchPending {
		w.follow(string(o.Key))
		if o.Code != machine.OK {
			w.send()
			return
		}
	}

	if o.Code == machine.OK {
		// Between two sessions the run may have ended, and a signal may have raised another under its ID.
		// This watch must not get the result of that run.
		round := runlog.ParseFirstRound(o.Val)
		if w.state == watchAccepted && round != w.round {
			w.endAsReplaced()
			return
		}

		if w.state == watchPending {
			w.state, w.number, w.round = watchAccepted, o.Num, round
			if w.spec != nil {
				w.number = o.Aux
			}
			isReplaced := runlog.ParseReplaced(o.Val)
			if w.reportInstance(isReplaced); isReplaced { // the raise is a repetition, and must not get the result of a later run
				w.endAsReplaced()
			} else if w.spec != nil && (w.spec.Signal != "" || w.spec.Debounce.Key != "") && w.sharesFuture() {
				w.remove()
			}
			close(w.answered)
		}
		w.spec = nil // later sessions only watch the run
		return
	}

	why := taskqueue.ErrorFromNumber(o.Aux)
	switch {
	case errors.Is(why, taskqueue.ErrConflict) && w.spec != nil && w.spec.Signal != "":
		w.fail(fault.Taken("run " + w.id + " has another event or Key, or has had a signal with this ID and another name or value: " +
			"pass distgear.Key(k) with the run's key, or no Key if it has none, or send the signal with Node.TellRun"))
	case errors.Is(why, taskqueue.ErrConflict):
		w.fail(fault.Conflict(w.id))
	case errors.Is(why, taskqueue.ErrTooManySignals):
		w.fail(tooManySignalsError(w.id))
	case errors.Is(why, taskqueue.ErrOtherKey):
		w.fail(w.client.sealedRunError(w.id))
	case errors.Is(why, taskqueue.ErrFull):
		w.fail(noRoomError(w.id, o.Val))
	case errors.Is(why, taskqueue.ErrNoTask) && w.state == watchAccepted:
		w.endLocally(wire.Report{})
		w.remove()
	case errors.Is(why, taskqueue.ErrNoTask):
		w.fail(fmt.Errorf("%w: %s", fault.ErrNoRun, w.id))
	default:
		w.fail(fmt.Errorf("%w: the ledger refuses run %s: %w", fault.ErrInvalid, w.id, why))
	}
}

// reportInstance tells the receiver which run the accepted watch is for.
func (w *runWatch) reportInstance(isReplaced bool) {
	switch r, ok := w.receiver.(InstanceReceiver); {
	case !ok:
	case isReplaced:
		r.SetInstance(replacedInstance)
	case w.number != 0:
		r.SetInstance(Instance(w.number ^ bits.Reverse64(w.round))) // both are small
	}
}

// sharesFuture reports whether the watch's receiver shares the future of an earlier watch of the open run.
func (w *runWatch) sharesFuture() bool {
	sharer, ok := w.receiver.(FutureSharer)
	return ok && slices.ContainsFunc(w.client.watches[w.id], func(earlier *runWatch) bool {
		return earlier != w && earlier.state == watchAccepted && sharer.Share(earlier.receiver)
	})
}

// follow makes the watch one of the run that its raise has joined.
func (w *runWatch) follow(id string) {
	w.remove()
	w.id, w.state = id, watchPending
	w.client.watches[id] = append(w.client.watches[id], w)

	if r, ok := w.receiver.(JoinReceiver); ok {
		r.RunJoined(id)
	}
}

// fail ends the watch with an error and removes it.
func (w *runWatch) fail(err error) {
	switch w.state {
	case watchAccepted:
		w.endLocally(fault.NeverRan(err, 0))
	case watchPending:
		w.err = err
		close(w.answered)
	}
	w.remove()
}

// remove removes the watch from its client.
func (w *runWatch) remove() {
	c := w.client
	w.state = watchEnded
	if rs := slices.DeleteFunc(c.watches[w.id], func(x *runWatch) bool { return x == w }); len(rs) > 0 {
		c.watches[w.id] = rs
	} else {
		delete(c.watches, w.id)
		delete(c.awaited, w.id)
		c.updateKept()
	}
}

// endLocally is end for a report that this node has made itself.
func (w *runWatch) endLocally(rep wire.Report) { w.end("", rep) }

// endAsReplaced ends the watch because a later run has the ID of its run.
func (w *runWatch) endAsReplaced() {
	w.endLocally(wire.Report{Over: true, Error: &wire.Error{Message: fault.RunReplaced}})
	w.remove()
}

// endByLeave ends the watch because this node has left.
func (w *runWatch) endByLeave() {
	if w.state != watchAccepted {
		w.endLocally(wire.Report{})
		return
	}

	w.client.callbacks.push(w.receiver.NodeLeft)
	w.state = watchEnded
}

// end passes a node's report to the receiver. A watch that is still pending fails with
// fault.ErrLeft instead.
func (w *runWatch) end(node string, rep wire.Report) {
	switch w.state {
	case watchPending:
		w.err = errors.Join(fault.ErrUnknown, fault.ErrLeft)
		if !w.sent {
			w.err = fault.ErrLeft
		}
		close(w.answered)
	case watchAccepted:
		if _, ok := wire.ParseRef(string(rep.Payload)); ok {
			w.client.node.Pool.Go(&fetchResultTask{w.client, w.id, w.receiver, node, rep})
			break
		}
		w.client.callbacks.push(func() { w.receiver.RunEnded(node, w.client.openResult(w.id, rep)) })
	}
	w.state = watchEnded
}

// handleFinished ends the watches of a run that has ended.
func (c *Client) handleFinished(o *proto.Output) error {
	e, err := taskqueue.ParseEndNotice(o.Val)
	if err != nil {
		return err
	}
	if e.State == taskqueue.Parked { // the run may still continue
		if reason := c.node.Keys.OpenText(e.Reason); strings.HasPrefix(reason, journal.ChangeRefused) {
			c.Background(func(ctx context.Context) { c.reportRefusedChange(ctx, e.ID) })
		}
		return nil
	}
	node, rep := reportOf(&e)

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range slices.Clone(c.watches[e.ID]) {
		if w.state == watchAccepted {
			w.end(node, rep)
			w.remove()
		}
	}
	return nil
}

// reportRefusedChange ends the waits of callers for a run that is parked until its handler is fixed, and for the root
// of that run. A developer's first test would otherwise hang without a message.
func (c *Client) reportRefusedChange(ctx context.Context, id string) {
	v, err := c.Inspect(ctx, id) // the ledger's notice has only the beginning of the reason
	if err != nil || v.State != taskqueue.Parked {
		return
	}
	parked := fmt.Errorf("%w: run %s is parked, and resumes after a deploy: %s", fault.ErrUnknown, id, ParkedReason(&v))
	root, _, _ := strings.Cut(id, "/")

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range slices.Concat(c.watches[id], c.watches[root]) {
		if caller, ok := w.receiver.(Caller); ok && w.state == watchAccepted && !caller.IsDurable() {
			c.callbacks.push(func() { caller.StopWaiting(parked) })
			w.remove()
		}
	}
}

// handleRefusal ends the watches of a run that the ledger can never accept.
func (c *Client) handleRefusal(o *proto.Output) error {
	id, why, err := taskqueue.ParseRefusal(o.Val)
	if err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range slices.Clone(c.watches[id]) {
		w.fail(fmt.Errorf("%w: the ledger refuses a run with an ID of %d bytes: is it nested too deeply? %w", fault.ErrInvalid, len(id), why))
	}
	return nil
}

// reportOf returns the report of an ended run, and the node that made it, if any.
func reportOf(e *taskqueue.EndNotice) (node string, rep wire.Report) {
	if node, rep, ok := parseReport(e.Val); ok && e.Cause == taskqueue.CauseReported {
		rep.Outcome = wire.Outcome(e.Outcome)
		return node, rep
	}

	err := fmt.Errorf("run %s has ended without its handler", e.ID)
	switch e.Cause {
	case taskqueue.CauseCancelled:
		rep = fault.NeverRan(fmt.Errorf("%w: no node had begun run %s", fault.ErrCancelled, e.ID), fault.Cancelled)
		return "", rep
	case taskqueue.CauseRequested:
		err = fmt.Errorf("%w: run %s was terminated: %s", fault.ErrCancelled, e.ID, e.Reason)
	}
	return "", fault.Report(err)
}

// appendReport appends a report as the ledger stores it: the node's name, the payload, and the
// error if there is one.
func appendReport(b []byte, node string, r *wire.Report) []byte {
	b = slices.Grow(b, len(node)+len(r.Payload)+20)
	b = append(binary.AppendUvarint(b, uint64(len(node))), node...)
	b = append(binary.AppendUvarint(b, uint64(len(r.Payload))), r.Payload...)
	if r.Error != nil {
		b = wire.AppendError(b, r.Error)
	}
	return b
}

// parseReport parses what appendReport wrote.
func parseReport(b []byte) (node string, r wire.Report, ok bool) {
	readField := func() (v []byte) {
		n, k := binary.Uvarint(b)
		if ok = k > 0 && n <= uint64(len(b)-k); ok {
			v, b = b[k:k+int(n)], b[k+int(n):]
		}
		return v
	}

	name := readField()
	if !ok {
		return "", r, false
	}

	r = wire.Report{Over: true, Payload: bytes.Clone(readField())}
	if ok && len(b) > 0 {
		var err error
		r.Error, err = wire.ParseError(b)
		ok = err == nil
	}
	return string(name), r, ok
}
