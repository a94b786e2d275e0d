package durable

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The operations of Operate.
const (
	Cancel = proto.RunCancel
	Adopt  = proto.RunAdopt
	Unwind = proto.RunUnwind
)

// Terminate ends a run at once, without undoing anything. why is shown to operators.
func (c *Client) Terminate(ctx context.Context, id, why string) error {
	if why == "" {
		return fmt.Errorf("%w: say why run %s is terminated", fault.ErrInvalid, id)
	}
	if err := c.CheckWritable(ctx, id); err != nil {
		return err
	}
	return c.Operate(ctx, id, proto.RunTerminate, why)
}

// Operate applies Cancel, Adopt or Unwind to a run, whichever node owns it. why is shown to
// operators. Operate returns when the ledger has recorded the operation, or fault.ErrNoRun if the
// ledger does not know the run.
func (c *Client) Operate(ctx context.Context, id string, what uint64, why string) error {
	return c.doAudited(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: what, Val: []byte(why)})
}

// AddNote records in the ledger that an operator did something with a run. The effect itself is in
// the run's journal or in another run.
func (c *Client) AddNote(ctx context.Context, id, verb, text string) error {
	return c.doAudited(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunNote, Val: []byte(verb + "\x00" + text)})
}

// doAudited sends an operation on a run together with the caller's identity, and wakes Drain.
func (c *Client) doAudited(ctx context.Context, id string, op proto.Op) error {
	who := audit.Who(ctx)
	op.Key, op.B, op.Val = []byte(id), uint64(len(who)), append([]byte(who), op.Val...)
	answer, err := c.do(ctx, id, op, false)
	if op.Verb == proto.VerbTaskOperate {
		c.warnOfUntaken(id, answer.Num, answer.Val)
	}

	c.noteOperated()
	return err
}

// noteOperated wakes Drain.
func (c *Client) noteOperated() {
	select {
	case c.operated <- struct{}{}:
	default:
	}
}

// warnOfUntaken logs that a run has ended without so many of its signals, if there are any.
func (c *Client) warnOfUntaken(id string, signals uint64, names []byte) {
	if signals > 0 {
		c.node.Logger.Warn("a run has ended with signals not taken; its record lists them", "run", id, "signals", signals, "names", string(names))
	}
}

// MaxSignal is how large the value of a signal may be, in bytes.
const MaxSignal = 256 << 10

// Signal sends a signal to a run.
func (c *Client) Signal(ctx context.Context, id string, s journal.Signal) error {
	if len(s.Value) > MaxSignal {
		return fmt.Errorf("%w: %s has %d bytes encoded, %d are allowed: pass large data by reference", fault.ErrSignalTooLarge, s.Name, len(s.Value), MaxSignal)
	}
	if _, ok := s.Decision(); !ok && strings.HasPrefix(s.Name, "\x00") {
		return fmt.Errorf("%w: a signal is not named %q", fault.ErrInvalid, s.Name)
	}

	return c.sendSignalValue(ctx, id, s.Name, s.Value, func(value []byte) error {
		return c.doAudited(ctx, id, proto.Op{Verb: proto.VerbRunSignal, Val: runlog.AppendSignal(nil, &runlog.Signal{Name: s.Name, Value: value})})
	})
}

// Inspect returns what the ledger has of a run, with large values fetched and sealed ones opened.
func (c *Client) Inspect(ctx context.Context, id string) (runlog.View, error) {
	v, err := c.readView(ctx, id, "")
	if err == nil {
		err = c.openView(ctx, runlog.OriginalID(id), &v)
	}
	if v.State == taskqueue.Parked {
		v.Reason = runlog.ParkedReason(v.Reason)
	}
	return v, err
}

// HasID reports whether the ledger has answered that an ID is that of a run, or of a raise that has joined one.
func (c *Client) HasID(ctx context.Context, id string) bool {
	_, err := c.readView(ctx, id, "")
	_, joined := errors.AsType[*fault.JoinedError](err)
	return err == nil || joined
}

// readView returns a run as the ledger has it. With the key of a resealing, Untaken has the pending signals for that.
func (c *Client) readView(ctx context.Context, id string, resealWith sealed.KeyID) (runlog.View, error) {
	answer, err := c.do(ctx, id, proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id), Val: []byte(resealWith)}, true)
	if err != nil {
		return runlog.View{}, err
	}

	v, err := runlog.ParseView(answer.Val)
	if err == nil {
		v.Untaken = runlog.ParseUntaken([]byte(answer.Key))
		extension := runlog.ViewExtension([]byte(answer.Key))
		v.ReadTalk(extension)
		v.ReadLimits(extension)
		v.Labels, v.Paused = runlog.LabelsField(extension), runlog.PauseField(extension)
		v.ReadKeys(extension)
	}
	if node, _, ok := parseReport(v.Report); ok {
		v.Node = node // the node that ended the run
	}
	return v, err
}

// List returns a page of runs, newest first. event and state are as in ledger.Query; empty means any. after is
// Next of the page before.
func (c *Client) List(ctx context.Context, event, state string, q proto.RunQuery, after string) (proto.Page, error) {
	limit := pageSize
	if after == "" && q.Labels != "" { // each run may cost a block of the archive, and people want only the first
		limit = firstPageSize
	}
	return c.queryPage(ctx, ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, Kind: event, State: state, Runs: &q, After: after, Limit: limit})
}

// queryPage returns one page of the answer to a query about the ledger.
func (c *Client) queryPage(ctx context.Context, q ledger.Query) (proto.Page, error) {
	if c.node.Ledger.Alone() {
		p := c.node.Ledger.Page(q)
		c.node.OpenTexts(&p)
		return p, nil
	}

	in, err := c.node.Inspect(ctx, q)
	if in.Page.Searched {
		return in.Page, err
	}
	for i := range in.Page.Tasks {
		in.Page.Tasks[i].ShiftTimes(in.Zero)
	}
	return in.Page, err
}

// How many runs or schedules a page has at most, and the first page of a search by label.
const pageSize, firstPageSize = 1000, 128

// do sends an operation on a run and returns its answer. Its errors are those that
// users see. For retry see ledger.Object.Do.
func (c *Client) do(ctx context.Context, id string, op proto.Op, retry bool) (ledger.Answer, error) {
	a, err := c.exec.Object().Do(ctx, op, retry)
	switch {
	case ctx.Err() != nil && errors.Is(err, context.Cause(ctx)):
		return ledger.Answer{}, fmt.Errorf("%w: the ledger has not responded about run %s: %w", fault.ErrUnknown, id, err)
	case err != nil:
		return ledger.Answer{}, userError(id, err)
	case a.Code == machine.OK:
		return a, nil
	}

	why := taskqueue.ErrorFromNumber(a.Aux)
	switch {
	case errors.Is(why, taskqueue.ErrNoTask) && len(a.Key) > 0:
		return ledger.Answer{}, &fault.JoinedError{Raise: id, Run: a.Key}
	case errors.Is(why, taskqueue.ErrNoTask):
		return ledger.Answer{}, fmt.Errorf("%w: %s", fault.ErrNoRun, id)
	case errors.Is(why, taskqueue.ErrConflict):
		return ledger.Answer{}, fmt.Errorf("%w: %s", fault.ErrConflict, id)
	case errors.Is(why, taskqueue.ErrEnded):
		return ledger.Answer{}, fmt.Errorf("%w: run %s has ended", fault.ErrInvalid, id)
	case errors.Is(why, taskqueue.ErrTooManySignals):
		return ledger.Answer{}, tooManySignalsError(id)
	case errors.Is(why, taskqueue.ErrOtherKey):
		return ledger.Answer{}, c.sealedRunError(id)
	case errors.Is(why, taskqueue.ErrFull):
		return ledger.Answer{}, noRoomError(id, a.Val)
	case errors.Is(why, taskqueue.ErrNotRetried):
		return ledger.Answer{}, fmt.Errorf("%w: run %s %w: only a parked run can be adopted", fault.ErrInvalid, id, errWrongState)
	}
	return ledger.Answer{}, fmt.Errorf("%w: run %s: %w", fault.ErrInvalid, id, why)
}

func tooManySignalsError(id string) error {
	return fmt.Errorf("%w: run %s has as many signals that it has not taken as it may: %d, or %d MiB", fault.ErrOverloaded, id, runlog.MaxSignals, runlog.MaxSignalBytes>>20)
}

// noRoomError returns the error for a run that the hub has refused with a reason.
func noRoomError(id string, reason []byte) error {
	return &fullHubError{fmt.Sprintf("distgear: run %s was not raised: %s", id, reason)}
}

// fullHubError is fault.ErrOverloaded without its text, which names another cause.
type fullHubError struct{ text string }

func (e *fullHubError) Error() string { return e.text }
func (e *fullHubError) Unwrap() error { return fault.ErrOverloaded }

// userError converts an error of package ledger about a run into the one that users see.
func userError(id string, err error) error {
	return ledger.UserError(err, ledger.Wording{
		Subject: "run " + id,
		Lost: func() error {
			return fmt.Errorf("%w: the session with the hub was lost: ask about run %s, and try again", fault.ErrUnknown, id)
		},
	})
}
