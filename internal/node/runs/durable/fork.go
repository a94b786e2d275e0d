package durable

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// ForkSpec describes a run that continues from a part of another run.
type ForkSpec struct {
	ID    string // of the new run
	Of    string // the ID of the original run
	From  string // the first step that runs anew, as STEP or PLAN/STEP
	Input []byte // nil: the input of the original run
	Key   string // empty: that of the original run
	Delay time.Duration

	runlog.Raising // its labels change those of the original
}

// maxForkBytes limits the initial journal and the input of a fork, which travel as one operation.
// Values in the object store do not count.
const maxForkBytes = 640 << 10

// Fork raises a run that begins with a part of the journal of an ended or parked run, and returns
// once the new run is in the ledger. journal.Fork selects the part.
//
// Fork calls handOver with the original and that part just before the raise. It starts again if that returns ErrChanged.
func (c *Client) Fork(ctx context.Context, f *ForkSpec, handOver func(original *runlog.View, units [][]byte) error) error {
	v, err := c.Inspect(ctx, f.Of)
	if err == nil {
		v, err = c.awaitRetry(ctx, f.Of, v)
	}
	if err == nil {
		err = errors.Join(c.cfg.CheckRaise(v.Kind), RequireOpen(f.Of, &v))
	}
	if err != nil {
		return err
	}
	switch {
	case v.State != taskqueue.Parked && v.State != taskqueue.Ended:
		return fmt.Errorf("%w: run %s has not ended: cancel or terminate it, or wait for its end, before it is forked", fault.ErrInvalid, f.Of)
	case len(v.Journal) == 0:
		return fmt.Errorf("%w: the journal of run %s is not kept: it never began, or was large and has ended below feature level 7", fault.ErrInvalid, f.Of)
	}

	raising := f.Raising
	raising.Labels = runlog.ChangeLabels(runlog.ChangeLabels(v.Labels, runlog.UntakenLabel+"="), f.Labels)
	if n := runlog.CountLabels(raising.Labels); n > runlog.MaxLabels && n > runlog.CountLabels(v.Labels) {
		return fmt.Errorf("%w: option Label: the fork of %s would have %d labels, and %d are allowed", fault.ErrInvalid, f.Of, n, runlog.MaxLabels)
	}

	units, err := runlog.Units(v.Journal)
	if err == nil {
		units, err = journal.Fork(units, runlog.KeyPrefix(f.Of, v.Round), f.From)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}

	// An approval is about the input that the approver saw.
	if f.Input != nil && !isSameJSON(f.Input, v.Input) {
		if units, err = journal.DropApprovals(units); err != nil {
			return fmt.Errorf("%w: a fork of run %s with another input cannot ask again, because %w: fork from a step before that, or use `distgear raise %s JSON`",
				fault.ErrInvalid, f.Of, err, v.Kind)
		}
	}

	if err := c.CheckWritable(ctx, f.Of); err != nil { // the object store would block on a full disk
		return err
	}
	spec := &RunSpec{ID: f.ID, Kind: v.Kind, Key: cmp.Or(f.Key, v.Key), Input: f.Input, Delay: f.Delay, Raising: raising}
	if spec.Input == nil {
		spec.Input = v.Input
	}

	// The fork of a sealed run is sealed too, even by a node that raises plain ones.
	key := cmp.Or(c.node.SealingKey(), c.node.Keys.Find(v.SealedBy))
	if key != nil {
		c.sealWith(key, spec, bytes.Join(units, nil))
	}
	if err := c.prepare(ctx, spec); err != nil {
		return err
	}
	in := spec.Input

	var b []byte
	for _, u := range units {
		kept, err := c.storeUnit(ctx, key, f.ID, u)
		if err != nil {
			return fmt.Errorf("%w: run %s was not forked: %w", fault.ErrNoNode, f.Of, err)
		}
		b = binenc.AppendBytes(b, kept)
	}
	if len(b)+len(in) > maxForkBytes && !c.node.Ledger.Alone() {
		return fmt.Errorf("%w: what is kept of run %s has %d bytes, %d are allowed: fork from an earlier step", fault.ErrInvalid, f.Of, len(b)+len(in), maxForkBytes)
	}

	if err := handOver(&v, units); errors.Is(err, ErrChanged) {
		return c.Fork(ctx, f, handOver)
	} else if err != nil {
		return err
	}

	// The fork may have to undo the children of the original, which are kept with it.
	_, err = c.request(ctx, proto.Op{A: proto.RunsAddFork, Key: []byte(f.Of), Val: []byte(f.ID)})
	if err != nil && !errors.Is(err, errRefused) {
		return fmt.Errorf("%w: run %s was not forked: %w", fault.ErrNoNode, f.Of, err)
	}

	op := spec.Submission()
	op.A, op.Key = op.A|proto.SubmitForks, b
	_, err = c.do(ctx, f.ID, op, false)
	if err == nil { // the fork exists even if the notes fail
		_ = c.AddNote(ctx, f.ID, "fork", fmt.Sprintf("%s%s, from %s", originPrefix, f.Of, f.From))
		_ = c.AddNote(ctx, f.Of, "fork", fmt.Sprintf("as %s, from %s", f.ID, f.From))
	}
	return err
}

// isSameJSON reports whether two encoded values have the same JSON, whichever kind of caller has encoded them.
func isSameJSON(a, b []byte) bool {
	first, errFirst := codec.ToJSON(a)
	second, errSecond := codec.ToJSON(b)
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}

// NoteSuccessor records that a run hands steps over to a fork. Only the first such note counts.
func (c *Client) NoteSuccessor(ctx context.Context, id, fork, steps string) error {
	return c.AddNote(ctx, id, runlog.HandOverVerb, fork+" ("+steps+")")
}

// SuccessorOf returns the fork to which a run has handed its steps over, and their names, or empty strings.
func SuccessorOf(v *runlog.View) (fork, steps string) {
	if i := slices.IndexFunc(v.Notes, runlog.Note.HandsOver); i >= 0 {
		fork, steps, _ = strings.Cut(v.Notes[i].Text, " ")
	}
	return fork, strings.Trim(steps, "()")
}

// originPrefix begins the text of the note in which a fork names its original.
const originPrefix = "of "

// IsNoteOfOriginal reports whether a note says that its run was forked.
func IsNoteOfOriginal(n runlog.Note) bool {
	return n.Verb == "fork" && !strings.HasPrefix(n.Text, originPrefix)
}

// NotesInOrder returns the notes of a run in the order of what they record.
//
// A fork starts before the ledger has the note that names its original, and may be stuck or have
// ended by then. So that note is moved to the front, with the time at which the fork was raised.
func NotesInOrder(v *runlog.View) []runlog.Note {
	i := slices.IndexFunc(v.Notes, func(n runlog.Note) bool { return n.Verb == "fork" && strings.HasPrefix(n.Text, originPrefix) })
	if i < 0 {
		return v.Notes
	}

	origin := v.Notes[i]
	origin.At = v.Started
	return slices.Concat([]runlog.Note{origin}, v.Notes[:i], v.Notes[i+1:])
}
