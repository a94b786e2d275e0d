package durable

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/runs/journal"
)

// What may be done with a run, wherever it is.
const (
	Cancel = proto.RunCancel
	Adopt  = proto.RunAdopt
	Unwind = proto.RunUnwind
)

// Terminate ends a run at once, without undoing anything; why is for people.
func (d *Client) Terminate(ctx context.Context, id, why string) error {
	if why == "" {
		return fmt.Errorf("%w: say why run %s is terminated", fault.ErrInvalid, id)
	}
	if err := d.CheckWritable(ctx, id); err != nil {
		return err
	}
	return d.Operate(ctx, id, proto.RunTerminate, why)
}

// Do does one of the above with a run; why is for people. It returns when the
// ledger has taken that down. fault.ErrNoRun: it does not know the run.
func (d *Client) Operate(ctx context.Context, id string, what uint64, why string) error {
	return d.order(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: what, Val: []byte(why)})
}

// Note has the ledger note that somebody did something with a run, which its journal or
// another run tells besides.
func (d *Client) AddNote(ctx context.Context, id, verb, text string) error {
	return d.order(ctx, id, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunNote, Val: []byte(verb + "\x00" + text)})
}

// order asks for something to be done with a run, and says who asks.
func (d *Client) order(ctx context.Context, id string, op proto.Op) error {
	who := audit.Who(ctx)
	op.Key, op.B, op.Val = []byte(id), uint64(len(who)), append([]byte(who), op.Val...)
	_, err := d.ask(ctx, id, op, false)
	select {
	case d.ordered <- struct{}{}:
	default:
	}
	return err
}

// MaxSignal is how large the value of a signal may be, in bytes.
const MaxSignal = 256 << 10

// Signal sends a signal to a run.
func (d *Client) Signal(ctx context.Context, id string, s journal.Signal) error {
	if len(s.Value) > MaxSignal {
		return fmt.Errorf("%w: signal %s has %d bytes encoded, %d are allowed: pass large data by reference", fault.ErrInvalid, s.Name, len(s.Value), MaxSignal)
	}
	if _, ok := s.Decision(); !ok && strings.HasPrefix(s.Name, "\x00") {
		return fmt.Errorf("%w: a signal is not named %q", fault.ErrInvalid, s.Name)
	}
	return d.order(ctx, id, proto.Op{Verb: proto.VerbRunSignal, Val: runlog.AppendSignal(nil, &runlog.Signal{Name: s.Name, Value: s.Value})})
}

// Look is what the ledger has of a run.
func (d *Client) Inspect(ctx context.Context, id string) (runlog.View, error) {
	b, err := d.ask(ctx, id, proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id)}, true)
	if err != nil {
		return runlog.View{}, err
	}
	v, err := runlog.ParseView(b)
	if err == nil {
		err = d.fetchView(ctx, &v)
	}
	if node, _, ok := parseReport(v.Report); ok {
		v.Node = node // that ended it
	}
	return v, err
}

// List is a page of what the ledger has of runs, newest first, and the after of the page
// that follows; empty: there is none.
func (d *Client) List(ctx context.Context, after string) (page []proto.TaskState, next string, err error) {
	p, err := d.page(ctx, ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, After: after, Limit: listed})
	return p.Tasks, p.Next, err
}

// page asks the hub what it knows.
func (d *Client) page(ctx context.Context, q ledger.Query) (proto.Page, error) {
	if d.h.Room.Ledger.Alone() {
		return d.h.Room.Ledger.Page(q), nil
	}

	in, err := d.h.Room.Inspect(ctx, q)
	for i := range in.Page.Tasks {
		in.Page.Tasks[i].ShiftTimes(in.Zero)
	}
	return in.Page, err
}

// listed is how many runs or schedules a page has at most.
const listed = 1000

func (d *Client) ask(ctx context.Context, id string, op proto.Op, retry bool) ([]byte, error) {
	a, err := d.obj.Do(ctx, op, retry)
	switch {
	case errors.Is(err, ledger.ErrClosed):
		return nil, fault.ErrLeft
	case errors.Is(err, ledger.ErrOverloaded):
		return nil, fmt.Errorf("run %s: %w", id, ledger.WrapOverloaded(fault.ErrOverloaded, err))
	case errors.Is(err, ledger.ErrLost):
		return nil, fmt.Errorf("%w: the session with the hub was lost: ask about run %s, and try again", fault.ErrUnknown, id)
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%w: the ledger has not answered about run %s: %w", fault.ErrUnknown, id, err)
	case err != nil:
		return nil, err
	case a.Code == machine.OK:
		return a.Val, nil
	}
	why := taskqueue.ErrorFromNumber(a.Aux)
	switch {
	case errors.Is(why, taskqueue.ErrNoTask):
		return nil, fmt.Errorf("%w: %s", fault.ErrNoRun, id)
	case errors.Is(why, taskqueue.ErrConflict):
		return nil, fmt.Errorf("%w: %s", fault.ErrConflict, id)
	case errors.Is(why, taskqueue.ErrEnded):
		return nil, fmt.Errorf("%w: run %s has ended", fault.ErrInvalid, id)
	case errors.Is(why, taskqueue.ErrTooManySignals):
		return nil, fmt.Errorf("%w: run %s has %d signals that it has not taken", fault.ErrOverloaded, id, runlog.MaxSignals)
	case errors.Is(why, taskqueue.ErrNotRetried):
		return nil, fmt.Errorf("%w: run %s is not in the state for that: only a parked run can be adopted", fault.ErrInvalid, id)
	}
	return nil, fmt.Errorf("%w: run %s: %w", fault.ErrInvalid, id, why)
}
