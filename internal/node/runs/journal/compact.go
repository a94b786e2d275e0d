package journal

import (
	"slices"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A step may be tried for weeks. So that this does not fill the journal, Compact replaces the records of
// most failed attempts by one record that counts them. That is right for an attempt whose failure did nothing
// but lead to the next attempt of the same step.

// Of each series of failed attempts, the first and the last ones stay. They show people how the trouble began
// and how it is now. And if the step became stuck within the series, the last ones make it so in a replay.
const (
	keptFirst = 2
	keptLast  = 2
)

// Tally counts failed attempts of a step, or of its undo.
type Tally struct {
	Tries   uint32       // without those that were refused
	Losses  uint32       // of the tries: those that their nodes did not finish
	Leaves  uint32       // of the losses: those whose nodes stopped in order
	Outcome wire.Outcome // the least certain one of the tries
}

func (t *Tally) add(other Tally) {
	// Of the outcomes of failures, a lower rank is less certain.
	rank := func(o wire.Outcome) int {
		return slices.Index([]wire.Outcome{wire.Unknown, wire.Dirty, wire.Clean, wire.NeverRan}, o)
	}
	if other.Tries > 0 && (t.Tries == 0 || rank(other.Outcome) < rank(t.Outcome)) {
		t.Outcome = other.Outcome
	}
	t.Tries, t.Losses, t.Leaves = t.Tries+other.Tries, t.Losses+other.Losses, t.Leaves+other.Leaves
}

// tallyOf returns what the report of an attempt adds to the counts of its step. ok is false if the report may
// have done more than that.
func tallyOf(r *Record) (t Tally, ok bool) {
	flags := uint8(0)
	if r.Report.Error != nil {
		flags = r.Report.Error.Flags
	}

	switch o := r.Report.Outcome; {
	case o == wire.OK, o == wire.Unknown && !r.Report.Over:
		return t, false
	case o == wire.NeverRan && flags&wire.Refused != 0, r.Undo && flags&wire.Left != 0:
		return t, true
	case r.Undo:
		return Tally{Tries: 1, Outcome: o}, true
	case flags&wire.Moved != 0 && flags&wire.Left != 0:
		return Tally{Tries: 1, Losses: 1, Leaves: 1, Outcome: o}, true
	case flags&wire.Moved != 0:
		return Tally{Tries: 1, Losses: 1, Outcome: wire.Unknown}, true
	default:
		return Tally{Tries: 1, Outcome: o}, o != wire.Unknown
	}
}

// failure is a failed attempt that another has followed, or a Repeated record.
type failure struct {
	Tally
	sent, reported *Record // reported is nil for a Repeated record
}

// series is the attempts of one step, or of its undo, with nothing else about that step between them.
type series struct {
	undo     bool
	failures []failure
	latest   failure // its records may be nil
}

// compactor is the state of one call of Compact. It marks a dropped record by the kind 0.
type compactor struct{ open map[[2]uint32]*series } // by plan and step

// Compact returns consecutive units of a journal without most of their failed attempts. A replay of the result
// reaches the same state. The units must be no bundles or references.
func Compact(units [][]byte) ([][]byte, error) {
	c := compactor{open: map[[2]uint32]*series{}}
	times, records := make([]int64, len(units)), make([][]Record, len(units))
	for i, u := range units {
		var err error
		if times[i], records[i], err = Parse(u); err != nil {
			return nil, err
		}
		for k := range records[i] {
			c.add(&records[i][k])
		}
	}
	c.closeAll()

	var compacted [][]byte
	var u Unit
	for i := range records {
		for k := range records[i] {
			if r := &records[i][k]; r.Kind != 0 {
				u.Add(r)
			}
		}
		if !u.Empty() {
			compacted = append(compacted, u.Bytes(times[i]))
		}
	}
	return compacted, nil
}

// add takes the next record into account.
func (c *compactor) add(r *Record) {
	step := [2]uint32{r.Plan, r.Step}
	s := c.open[step]

	switch r.Kind {
	case Sent, Repeated:
		if s != nil && (s.undo != r.Undo || s.latest.sent != nil && s.latest.reported == nil) {
			c.close(step)
		}
		c.extend(step, r)
	case Reported:
		tally, failed := tallyOf(r)
		if failed && s != nil && s.latest.sent != nil && s.latest.sent.Number == r.Number && s.latest.reported == nil {
			s.latest.Tally, s.latest.reported = tally, r
		} else {
			c.close(step)
		}
	case Ended, Decided, Forked:
		c.close(step)
	case Cancelled, Unwound, Adopted: // their effect depends on where each step stands
		c.closeAll()
	default:
	}
}

// extend adds a Sent or Repeated record to the series of its step.
func (c *compactor) extend(step [2]uint32, r *Record) {
	s := c.open[step]
	if s == nil {
		s = &series{undo: r.Undo}
		c.open[step] = s
	}
	if s.latest.reported != nil {
		s.failures = append(s.failures, s.latest)
	}

	s.latest = failure{sent: r}
	if r.Kind == Repeated {
		s.failures, s.latest = append(s.failures, failure{Tally: r.Tally, sent: r}), failure{}
	}
}

func (c *compactor) closeAll() {
	for step := range c.open {
		c.close(step)
	}
}

// close ends the series of a step, and drops its records apart from those at both ends.
func (c *compactor) close(step [2]uint32) {
	s := c.open[step]
	delete(c.open, step)
	if s == nil || len(s.failures) <= keptFirst+keptLast {
		return
	}

	// Refused attempts change no count, so they are not among the last ones that stay.
	dropped := s.failures[keptFirst:]
	for i, kept := len(dropped)-1, 0; i >= 0 && kept < keptLast; i-- {
		if dropped[i].Tries > 0 && dropped[i].reported != nil {
			dropped, kept = slices.Delete(dropped, i, i+1), kept+1
		}
	}

	var sum Tally
	for _, f := range dropped {
		sum.add(f.Tally)
		f.sent.Kind = 0
		if f.reported != nil {
			f.reported.Kind = 0
		}
	}

	// The record comes before the first gap in the numbers of the attempts: see History.addRecord.
	*dropped[0].sent = Record{Kind: Repeated, Plan: step[0], Step: step[1], Undo: s.undo, Tally: sum}
}
