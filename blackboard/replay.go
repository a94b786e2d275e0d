package blackboard

import (
	"context"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
)

// replayAttempts is how often Replay reads a trace that loses its oldest records meanwhile.
const replayAttempts = 5

// Replay rebuilds the hypotheses of b on the board to, step by step, as they were at the record
// upTo of the trace; 0 means the latest. A step counts if its Done is not after upTo. The board to
// must not have been used, and may be on another node, such as one that is alone in a debugger. It
// gets the same IDs, and no trace and no agenda.
//
// Each step of one of the given sources is not copied: its Act runs again, on the board as it was
// then. If it makes other changes than the trace has, Replay stops before that step with
// ErrDiverged. That finds actions that depend on more than the board, and shows where a new version
// of a source decides differently.
//
// Replay can begin wherever the trace does, since the board keeps its state before the oldest
// record. It holds both in memory. An upTo before that is refused with distgear.ErrInvalid.
func (b *Board) Replay(ctx context.Context, to *Board, upTo uint64, sources ...Source) error {
	if err := nodeapi.Of(b.node).RefuseRepeat(ctx, "Board.Replay", nodeapi.UseAction); err != nil {
		return err
	}

	base, records, err := b.loadHistory(ctx)
	if err != nil {
		return err
	}
	if len(records) > 0 && upTo != 0 && upTo < records[0].Seq {
		return invalidf("the trace of board %q begins at record %d, after %d", b.name, records[0].Seq, upTo)
	}

	// Later steps on the copy must not get the numbers of those in the trace.
	drawn, err := b.steps.Load(ctx)
	if err != nil {
		return err
	}
	if unused, err := to.steps.CompareAndSet(ctx, 0, drawn); err != nil {
		return err
	} else if !unused {
		return invalidf("board %q cannot take a replay: it has been used", to.name)
	}

	// The oldest step may have lost its beginning to the base.
	for len(records) > 0 && records[0].Kind.isEvent() {
		base, records = append(base, records[0]), records[1:]
	}
	for _, r := range base {
		if err := to.copyEvents(ctx, r); err != nil {
			return err
		}
	}

	cfg := Config{Sources: sources}
	for i, head := range records {
		if upTo != 0 && head.Seq > upTo || i+head.Changes >= len(records) { // the latest step may lack its end
			break
		}
		if head.Kind != Done {
			continue
		}

		events := records[i+1:][:head.Changes]
		if s := cfg.source(head.Source); s != nil && s.Act != nil {
			err = to.repeatStep(ctx, s, &head, events)
		} else {
			err = to.copyEvents(ctx, events...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// loadHistory returns the trace, and the board before it as records that post it.
func (b *Board) loadHistory(ctx context.Context) (base, records []Record, err error) {
	if b.fault != nil {
		return nil, nil, b.fault
	}

	for range replayAttempts {
		entries, err := b.trace.List(ctx)
		if err != nil || len(entries) == 0 {
			return nil, nil, err
		}

		base = nil
		for e, err := range b.base.All(ctx) {
			if err != nil {
				return nil, nil, err
			}
			base = append(base, Record{Kind: Posted, Hypothesis: &e.Value})
		}

		now, _, err := b.state.LoadLatest(ctx, stateKey)
		if err != nil {
			return nil, nil, err
		}
		if now.Trimmed+1 == entries[0].Value.Seq {
			for _, e := range entries {
				records = append(records, e.Value.Record)
			}
			return base, records, nil
		}
	}
	return nil, nil, fmt.Errorf("%w: the trace of board %q moves faster than it can be read: pause the board", shared.ErrConflict, b.name)
}

// copyEvents makes the changes of records, without telling the controller.
func (b *Board) copyEvents(ctx context.Context, events ...Record) error {
	// A step of a thousand changes would need too many reads.
	for some := range slices.Chunk(events, underminePage) {
		err := shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
			tx := b.begin(stx, 0, "")
			for _, r := range some {
				if _, err := tx.load(r.Hypothesis.ID); err != nil {
					return err
				}
				tx.apply(r.Kind, r.Hypothesis)
			}
			return tx.store()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// repeatStep runs the action of a step again, and makes its changes if they are those of the trace.
func (b *Board) repeatStep(ctx context.Context, s *Source, head *Record, events []Record) error {
	diverged := func(format string, args ...any) error {
		return fmt.Errorf("%w: source %q, step %d, record %d: %s", ErrDiverged, s.Name, head.Step, head.Seq, fmt.Sprintf(format, args...))
	}

	return shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		tx := b.begin(stx, head.Step, s.Name)
		err := tx.supervise(ctx, s.timeout(), func(ctx context.Context) error { return s.Act(ctx, tx, head.Event.clone()) })
		if isSourceFailure(err) {
			return diverged("%v", err)
		}
		if err != nil {
			return err
		}

		if len(tx.changes) != len(events) {
			return diverged("it makes %d changes, and made %d", len(tx.changes), len(events))
		}
		for i, ch := range tx.changes {
			if was := &events[i]; ch.Kind != was.Kind || !sameJSON(ch.Hypothesis, was.Hypothesis) {
				return diverged("it has %s %s, and had %s %s", ch.Kind, describe(ch.Hypothesis), was.Kind, describe(was.Hypothesis))
			}
		}
		return tx.store()
	})
}
