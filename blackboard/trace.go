package blackboard

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

const (
	tracePage     = 256 // records that are read at a time
	maxExplaining = 100 // steps in the result of Why
)

// A Kind says what has happened.
type Kind string

// The events of a hypothesis. They trigger sources.
const (
	Posted     Kind = "posted"
	Changed    Kind = "changed"
	Retracted  Kind = "retracted"
	Undermined Kind = "undermined" // a hypothesis that it rested on was retracted
)

// What happens to an offer.
const (
	Offered     Kind = "offered" // it was rated for the first time since its event
	Rated       Kind = "rated"   // its rating has changed
	Dropped     Kind = "dropped"
	Started     Kind = "started"
	Done        Kind = "done"        // its changes count, or those of an update; they are the next records
	Overtaken   Kind = "overtaken"   // it is back on the agenda: what it had read was changed
	Interrupted Kind = "interrupted" // it is back on the agenda: its worker or its time has ended
	Lost        Kind = "lost"        // it is back on the agenda: its node was lost
	Failed      Kind = "failed"
)

// Orders to the controller. Stopped is also its own decision.
const (
	Paused  Kind = "paused"
	Stepped Kind = "stepped"
	Resumed Kind = "resumed"
	Stopped Kind = "stopped"
)

func (k Kind) isEvent() bool { return k == Posted || k == Changed || k == Retracted || k == Undermined }

// A Record is an entry of the trace. The steps that are done are in the order in which
// they took effect.
type Record struct {
	Seq  uint64    `json:"seq"` // counts from 1, without gaps
	Time time.Time `json:"time"`
	Kind Kind      `json:"kind"`

	Step   uint64            `json:"step,omitempty"`
	Source string            `json:"source,omitempty"` // empty for updates, orders, and steps that undermine
	Node   distgear.NodeName `json:"node,omitempty"`

	// Of an offer. Event has triggered it; a step that undermines has the retraction here.
	Event    Event   `json:"event,omitzero"`
	Rating   float64 `json:"rating,omitempty"`
	Priority float64 `json:"priority,omitempty"`
	Changes  int     `json:"changes,omitempty"` // for Done: how many records of events follow
	Note     string  `json:"note,omitempty"`    // the reason or the error, cut at 2 KiB

	// Of an event: the hypothesis after it, or before its retraction.
	Hypothesis *Hypothesis[json.RawMessage] `json:"hypothesis,omitempty"`
}

// A storedRecord is an entry of Board.trace.
type storedRecord struct {
	Seq   uint64
	Back  int64  // -Seq, to find the latest first
	About uint64 `json:",omitempty"` // of an event: the ID
	Head  uint64 `json:",omitempty"` // of an event: the Seq of its step's Done

	Record Record
}

// appendRecord numbers a record, and adds it to the batch.
func (c *controller) appendRecord(r Record, head uint64) {
	c.Seq++
	r.Seq = c.Seq

	stored := storedRecord{Seq: r.Seq, Back: -int64(r.Seq), Head: head, Record: r}
	if r.Hypothesis != nil {
		stored.About = uint64(r.Hypothesis.ID)
	}
	c.write(stored, func(stx *shared.Tx) { c.board.trace.In(stx).Write(stored) })
}

func (c *controller) traceLength() uint64 {
	return uint64(cmp.Or(c.cfg.TraceLength, defaultTraceLength))
}

func (c *controller) traceIsTooLong() bool { return c.Seq-c.Trimmed > c.traceLength() }

// trimTrace fills the empty batch with the removal of the oldest records. Their events go into
// Board.base, so that a replay still has a beginning.
func (c *controller) trimTrace(ctx context.Context) error {
	// Remove somewhat more than needed, so that not every commit has to.
	b, keep := c.board, c.traceLength()
	oldest, err := b.trace.First(ctx, int(min(c.Seq-c.Trimmed-keep+keep/16, tracePage)))
	if err != nil {
		return err
	}
	if len(oldest) == 0 { // a successor has removed them, and the batch will fail; or a person has
		c.Trimmed = c.Seq
	}

	for i := 0; i < len(oldest) && c.batchSize < batchBytes; i++ {
		r := &oldest[i].Value.Record
		c.Trimmed = r.Seq
		c.write(r.Hypothesis, func(stx *shared.Tx) {
			b.trace.In(stx).Remove(oldest[i])
			if r.Kind == Retracted {
				b.base.In(stx).Delete(uint64(r.Hypothesis.ID))
			} else if r.Kind.isEvent() {
				b.base.In(stx).Store(uint64(r.Hypothesis.ID), *r.Hypothesis)
			}
		})
	}
	return nil
}

// Trace returns an iterator over the records whose Seq is greater than after, up to the latest.
// It ends after it has yielded an error.
//
// The trace keeps the latest [Config.TraceLength] records, or up to a sixteenth fewer; for a moment
// it may have 400 more. A gap in Seq shows that some are gone. The controller writes the records, so
// those of an update appear when the board runs.
func (b *Board) Trace(ctx context.Context, after uint64) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for last := after; ; {
			page, err := b.trace.First(ctx, tracePage, space.Greater("Seq", last))
			if err != nil {
				yield(Record{}, err)
				return
			}

			for _, e := range page {
				if last = e.Value.Seq; !yield(e.Value.Record, nil) {
					return
				}
			}
			if len(page) == 0 {
				return
			}
		}
	}
}

// Why explains the latest event of a hypothesis, which may be its retraction. It returns the chain
// of causes, oldest first: a step that is Done, its event, the step that this event triggered, and
// so on. The chain begins with an update, or where the trace does, and has up to 100 steps. It is
// empty if the trace has no event of the hypothesis.
func (b *Board) Why(ctx context.Context, id ID) ([]Record, error) {
	var chain []Record
	next := []space.Pattern{space.Eq("About", uint64(id)), space.Less("Back", 0)}
	for id != 0 && len(chain) < 2*maxExplaining {
		found, err := b.trace.First(ctx, 1, next...)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			break
		}

		stored := &found[0].Value
		chain = append(chain, stored.Record)
		cause := cmp.Or(stored.Head, stored.Record.Event.Seq)
		next = []space.Pattern{space.Between("Seq", cause, cause)}
	}

	slices.Reverse(chain)
	return chain, nil
}
