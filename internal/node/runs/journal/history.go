package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// History is a journal indexed for the owner that continues the run. The replay consumes its values,
// sleeps and signals, each once. The zero value is the history of a new run. A History is not safe
// for concurrent use.
type History struct {
	Calls   []*Call        // in the order in which they began
	Plans   []*PlanHistory // likewise
	Last    Position       // of the last record
	Retried Position       // of the latest retry; 0: there was none
	Stopped bool           // the run was cancelled
	Closed  *Report        // the run's outcome; nil: it has not ended
	Ended   int64          // when the run ended, in ns since 1970
	Trail   Trail          // of the latest adoption; zero: there is none
	Places  Places         // likewise

	values    map[string][][]byte
	progress  latestProgress
	sleeps    []*SleepCall
	equalWork map[string]*equalWork   // see equalsOf
	byKey     map[string]keyedCalls   // sleeps, signals and values
	raises    map[string][]*RaiseCall // by event

	raisesByToken map[string]*RaiseCall
	adoptedRaises map[string][]*RaiseCall // by event

	openDeadlines map[string]Position // of waits for signals that have not ended, by call

	openWaits        map[string]*openWait // by their joined names
	unclaimedChanges map[string]int       // by kind
	madeChanges      []madeChange

	parkedForChange Position // of the latest record that parks the run because its handler differs
	loosenedAt      Position // of the record that has made the journal lenient, while it is
	parkedFor       [][]byte // the reasons why the run was parked since the journal last became exact
	isBeingAdopted  bool
	firstMark       string // the content of FirstRecord, if the journal has that

	retriedAt int64 // see RetriedAt

	marked      bool // an ExactValue was read
	lenient     bool // a LenientValue was read after the last one
	hasOldSleep bool // an earlier release has recorded a sleep

	lastAt       int64      // the time of the last record
	nextSleepKey string     // of the sleep in the next record
	nextRef      MessageRef // of the signal in the next record
	replied      map[MessageRef]bool
	replyDigests map[MessageRef]ReplyDigest
}

// PlanHistory holds the records of one plan.
type PlanHistory struct {
	Call

	Shape        *Plan
	Records      []TimedRecord // after Planned or Adopted, in order
	Began        int64         // ns since 1970
	AdoptedAt    int64         // when the plan got its present shape, likewise; 0: it has its first
	NextAttempt  uint32        // number of the next attempt, if an Adopted record set it
	PassedOver   bool          // an adoption has gone on without it, and the handler need not reach it
	Optional     bool          // set by the owner: the handler ranges over a map, and may return before it reaches the plan
	Comparing    bool          // set by the owner: a call of Do is comparing its plan with this one
	adoptedSteps []Step        // the sent steps that an adopted handler makes differently: see AdoptSteps
	attempts     uint32        // number of attempts so far
	hasGaps      bool          // the records of some attempts were dropped
}

// maxAttempts limits the attempt number of an Adopted record, so that the next numbers cannot overflow.
const maxAttempts = 1 << 30

// TimedRecord is a record with the time of its unit, in ns since 1970.
type TimedRecord struct {
	At int64
	Record

	Position Position // 0 unless Read has added it
}

// Read parses and indexes the units of a journal. A partial history is useless, so it returns nil
// with an error.
func Read(units [][]byte) (*History, error) {
	p := &History{}
	for n, u := range units {
		at, recs, err := Parse(u)
		if err != nil {
			return nil, fmt.Errorf("unit %d of %d: %w", n+1, len(units), err)
		}
		for i := range recs {
			if err := p.addRecord(at, &recs[i]); err != nil {
				return nil, fmt.Errorf("unit %d of %d: %w: record %d (%s): %w", n+1, len(units), ErrMalformed, i, recs[i].Kind, err)
			}
		}
	}

	p.endOverdueSleeps()
	p.fileOpenWaits()
	return p, nil
}

// addRecord validates a record against the history so far, and adds it.
func (h *History) addRecord(at int64, r *Record) error {
	h.Last, h.lastAt = h.Last+PositionStep, at
	switch r.Kind {
	case Planned:
		x := &PlanHistory{Shape: r.Shape, Began: at}
		x.Plan, h.Plans = x, append(h.Plans, x)
		h.addCall(&x.Call, PlanCall, r.Shape.Name)
		return nil
	case Value:
		if r.Name == retriesValue {
			h.retriedAt = at
		}
		if r.IsProgress() {
			h.progress.add(r)
		} else {
			h.addValue(r.Name, r.Input)
		}
		return nil
	case Slept:
		h.addSlept(r.Until)
		return nil
	case Stopped:
		h.Stopped = true
		return nil
	case Closed:
		h.Closed, h.Ended = &r.Report, at
		clear(h.openWaits)
		return nil
	case Stored:
		return errors.New("what it stands for was not fetched")
	}

	if int(r.Plan) >= len(h.Plans) {
		return fmt.Errorf("no plan %d has begun", r.Plan)
	}
	x := h.Plans[r.Plan]
	if r.Kind == Sent && r.Number > x.attempts && !x.hasGaps || r.Kind == Adopted && r.Number > maxAttempts {
		return fmt.Errorf("attempt %d of plan %s comes after %d others", r.Number, x.Shape.Name, x.attempts)
	}
	if r.Kind == Adopted {
		x.Shape, x.Records, x.NextAttempt, x.attempts = r.Shape, nil, r.Number, r.Number
		x.AdoptedAt = at
		return nil
	}

	switch r.Kind {
	case Sent, Reported, Ended, Decided, Forked, Repeated:
		if int(r.Step) >= len(x.Shape.Steps) {
			return fmt.Errorf("plan %s has no step %d", x.Shape.Name, r.Step)
		}
	}
	if r.Kind == Sent {
		x.attempts = max(x.attempts, r.Number+1)
	}
	x.hasGaps = x.hasGaps || r.Kind == Repeated
	x.Records = append(x.Records, TimedRecord{At: at, Record: *r, Position: h.Last})
	return nil
}

// Find returns the number of the named plan, or -1 if it never began.
func (h *History) Find(name string) int {
	return slices.IndexFunc(h.Plans, func(x *PlanHistory) bool { return x.Shape.Name == name })
}

// HasKind reports whether a plan of the journal has a step of a kind.
func (h *History) HasKind(kind string) bool {
	return slices.ContainsFunc(h.Plans, func(x *PlanHistory) bool {
		return slices.ContainsFunc(x.Shape.Steps, func(s Step) bool { return s.Kind == kind })
	})
}

// Value consumes the next recorded value of that name. It returns false if none is left.
func (h *History) Value(name string) ([]byte, bool) {
	vs := h.values[name]
	if len(vs) == 0 {
		return nil, false
	}
	h.values[name] = vs[1:]
	return vs[0], true
}

// UncomputedStep returns the name of a step whose input is computed and not in the journal, or "".
func (p *PlanHistory) UncomputedStep() string {
	for i, f := range p.Facts() {
		if s := &p.Shape.Steps[i]; s.Computed && !f.Sent {
			return s.Name
		}
	}
	return ""
}

// notSent is the StepStatus of a step without records.
const notSent = "not sent"

// StepStatus describes the latest recorded state of a step, for messages.
func (p *PlanHistory) StepStatus(step int) string {
	status := notSent
	for i := range p.Records {
		r := &p.Records[i]
		if int(r.Step) != step {
			continue
		}

		what := ""
		if r.Undo {
			what = "its undo "
		}
		switch r.Kind {
		case Sent:
			status = what + "sent to " + r.Node
		case Reported, Ended:
			status = what + outcomeNames[r.Report.Outcome]
		}
	}
	return status
}

// Adopt returns the records that continue a plan in its current shape. Steps that are OK or in
// flight keep their records if they have the same name and kind.
//
// Adopt fails if the plan has failed, was cancelled or is being undone, because only the recorded
// shape shows what to undo. It also fails if a step in flight is gone, since nothing could wait for
// it, or if a sent step would depend on one that is not OK.
func (p *PlanHistory) Adopt(plan uint32, current *CurrentPlan) ([]Record, error) {
	// Pair the steps: by Match where possible, otherwise by name.
	match := p.Match(current, true)
	curPlan, curOf := p.withRecordedNames(current.Plan, &match), make([]int, len(p.Shape.Steps))
	for i := range p.Shape.Steps {
		old := &p.Shape.Steps[i]
		if curOf[i] = slices.Index(match.JournalStep, i); curOf[i] >= 0 {
			continue
		}
		curOf[i] = slices.IndexFunc(curPlan.Steps, func(s Step) bool { return s.Name == old.Name })
		switch at := curOf[i]; {
		case at < 0:
		case curPlan.Steps[at].Kind != old.Kind || curPlan.Steps[at].Event != old.Event:
			curOf[i] = -1
		case curPlan.Steps[at].Unnamed && p.StepStatus(i) != notSent:
			return nil, fmt.Errorf("plan %s cannot go on in another shape: step %s is %s, and it is not clear which of the steps %s it is now: run the version that made it, or give them names",
				p.Shape.Name, old.Name, p.StepStatus(i), old.Kind)
		}
	}

	// Carry over the last attempt of each step.
	shape := &Plan{Name: p.Shape.Name, Rollback: curPlan.Rollback, Steps: slices.Clone(curPlan.Steps)}
	isOK := make([]bool, len(shape.Steps))
	var carried []Record
	for i := range p.Shape.Steps {
		var sent, rep, forked *Record
		for j := range p.Records {
			r := &p.Records[j].Record
			switch {
			case r.Kind == Cancelled || r.Kind == Unwound || r.Kind == Decided, r.Undo,
				r.Kind == Reported && int(r.Step) == i && rep != nil: // a late report of an attempt that was given up
				return nil, fmt.Errorf("plan %s cannot go on in another shape: it does not go forward any more", p.Shape.Name)
			case int(r.Step) != i:
			case r.Kind == Forked:
				forked = r
			case r.Kind == Sent:
				sent, rep = r.withInputOf(sent), nil
			case r.Kind == Reported || r.Kind == Ended:
				rep = r
			}
		}

		switch {
		case sent == nil && rep == nil:
			continue
		case sent == nil || rep != nil && rep.Report.Outcome != wire.OK, rep == nil && curOf[i] < 0:
			return nil, fmt.Errorf("plan %s cannot go on in another shape: step %s is %s; run the version that made it", p.Shape.Name, p.Shape.Steps[i].Name, p.StepStatus(i))
		case curOf[i] < 0:
			continue // it stays done, and nobody undoes it
		}

		at := curOf[i]
		isOK[at] = rep != nil
		old, now := &p.Shape.Steps[i], &shape.Steps[at]
		now.Input, now.Computed, now.Node, now.Labels = old.Input, old.Computed, old.Node, old.Labels
		for _, r := range []*Record{forked, sent, rep} {
			if r != nil {
				y := *r
				y.Plan, y.Step = plan, uint32(at)
				carried = append(carried, y)
			}
		}
	}

	// In the order of the new shape, each step is OK before its dependents are sent.
	slices.SortStableFunc(carried, func(a, b Record) int { return int(a.Step) - int(b.Step) })
	for i := range carried {
		s := &shape.Steps[carried[i].Step]
		for _, a := range s.After {
			if !isOK[a] {
				return nil, fmt.Errorf("plan %s cannot go on in another shape: step %s is ok and comes after %s now, which is not", p.Shape.Name, s.Name, shape.Steps[a].Name)
			}
		}
	}

	next := p.NextAttempt // destinations remember attempt numbers, so none may be reused
	for i := range p.Records {
		if r := &p.Records[i]; r.Kind == Sent {
			next = max(next, r.Number+1)
		}
	}
	return append([]Record{{Kind: Adopted, Plan: plan, Number: next, Shape: shape}}, carried...), nil
}
