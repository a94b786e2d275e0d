package journal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Fork builds the journal of a new run that continues the run runID, whose journal is units, just
// before the step from. from is the step's name or PLAN/STEP.
//
// Steps that do not depend on from are kept if they are OK and were not undone. They do not run
// again; if they must be undone, the keys of the original run are used. Dropped are from itself, its
// dependents, steps that were not OK, plans that began later, and the values and signals that the
// handler took after from was first sent.
//
// Fork fails if from names no step or several, or if a step that it depends on is not OK or was
// undone.
func Fork(units [][]byte, runID, from string) ([][]byte, error) {
	f := fork{runID: runID, cut: -1}
	if err := f.readJournal(units); err != nil {
		return nil, err
	}
	if err := f.findStep(from); err != nil {
		return nil, err
	}

	for number, p := range f.plans {
		settled, target := f.settled(number), number == f.fromPlan
		switch {
		case f.cut >= 0 && p.began > f.cut:
			continue // it began later
		case p.unwound:
			return nil, fmt.Errorf("plan %s of run %s was undone after it had finished, so a fork cannot build on it: retry the run, or raise the event again", p.shape.Name, runID)
		case !target && settled:
			f.keepWholePlan(number)
		default:
			if err := f.keepOKSteps(number, target); err != nil {
				return nil, err
			}
		}
	}

	f.keepValues()
	slices.SortStableFunc(f.out, func(a, b emittedRecord) int { return cmp.Compare(a.source, b.source) })
	return f.encodeUnits(), nil
}

// DropApprovals removes the requests for approvals from the journal of a fork, so that its handler makes them again. It
// fails if one was in a race, whose other branches have records that depend on it.
func DropApprovals(units [][]byte) ([][]byte, error) {
	var f fork
	if err := f.readJournal(units); err != nil {
		return nil, err
	}

	for i := range f.records {
		r := &f.records[i].Record
		name, isApproval := approvalOf(r)
		switch {
		case !isApproval:
			f.emit(i, *r)
		case i+1 < len(f.records) && f.records[i+1].Kind == Value && strings.HasPrefix(f.records[i+1].Name, RivalValue):
			return nil, fmt.Errorf("its approval %q was in a branch of Run.First", name)
		}
	}
	return f.encodeUnits(), nil
}

// approvalOf returns the name of an approval, if a record has the result or the deadline of a request for one.
func approvalOf(r *Record) (name string, ok bool) {
	for _, prefix := range []string{SignalValue, NoSignal, DeadlineValue + SignalValue, DeadlineValue + movedPrefix + SignalValue} {
		if name, ok := strings.CutPrefix(r.Name, prefix+ApprovalPrefix); ok && r.Kind == Value {
			return name, true
		}
	}
	return "", false
}

// fork is the state of one call of Fork. Records are identified by their index in records.
type fork struct {
	runID     string
	history   *History
	records   []TimedRecord // of the original journal
	plans     []*sourcePlan
	fromPlan  int // with fromStep, the step to fork from
	fromStep  int
	cut       int    // the record that first sent that step; -1: it was never sent
	keptPlans uint32 // number of plans in the new journal
	out       []emittedRecord
}

// emittedRecord is a record of the new journal. source is the original record that gives it its
// position and time.
type emittedRecord struct {
	source int
	Record
}

// sourcePlan is a plan of the original journal.
type sourcePlan struct {
	shape         *Plan
	began         int            // its Planned record
	shapeBegan    int            // the Planned or Adopted record of its current shape
	inheritedKeys map[int]string // by step, for steps that an earlier fork kept
	unwound       bool
}

// readJournal fills in records and plans.
func (f *fork) readJournal(units [][]byte) error {
	history, err := Read(units) // validates the journal
	if err != nil {
		return err
	}
	f.history = history

	for _, u := range units {
		at, recs, _ := Parse(u) // Read has parsed it without error
		for _, r := range recs {
			n := len(f.records)
			f.records = append(f.records, TimedRecord{At: at, Record: r})
			switch r.Kind {
			case Planned:
				f.plans = append(f.plans, &sourcePlan{shape: history.Plans[len(f.plans)].Shape, began: n, shapeBegan: n, inheritedKeys: map[int]string{}})
			case Adopted:
				f.plans[r.Plan].shapeBegan = n
				f.plans[r.Plan].inheritedKeys = map[int]string{}
			case Forked:
				f.plans[r.Plan].inheritedKeys[int(r.Step)] = r.Name
			case Unwound:
				f.plans[r.Plan].unwound = true
			}
		}
	}
	return nil
}

// findStep locates the step to fork from, and the record that first sent it.
func (f *fork) findStep(from string) error {
	var found, have []string
	for i, p := range f.plans {
		for j := range p.shape.Steps {
			name := p.shape.Name + "/" + p.shape.Steps[j].Name
			have = append(have, name)
			if p.shape.Steps[j].Name == from || name == from {
				found = append(found, name)
				f.fromPlan, f.fromStep = i, j
			}
		}
	}

	switch {
	case len(have) == 0:
		return fmt.Errorf("run %s has begun no plan: there is nothing to fork from", f.runID)
	case len(found) == 0:
		return fmt.Errorf("run %s has no step %q: it has %s", f.runID, from, strings.Join(have, ", "))
	case len(found) > 1:
		return fmt.Errorf("run %s has more than one step %q: say which of %s", f.runID, from, strings.Join(found, ", "))
	}

	for i := f.plans[f.fromPlan].shapeBegan; i < len(f.records); i++ {
		if r := &f.records[i]; int(r.Plan) == f.fromPlan && int(r.Step) == f.fromStep && (r.Kind == Sent || r.Kind == Ended) && !r.Undo {
			f.cut = i
			break
		}
	}
	return nil
}

// eachRecord calls do with each record of a plan's current shape, and its index.
func (f *fork) eachRecord(number int, do func(at int, r *Record)) {
	for i := f.plans[number].shapeBegan; i < len(f.records); i++ {
		switch r := &f.records[i].Record; r.Kind {
		case Sent, Reported, Ended, Decided, Cancelled, Unwound, Forked, Repeated:
			if int(r.Plan) == number {
				do(i, r)
			}
		default:
		}
	}
}

// settled reports whether a plan has no attempt in flight.
func (f *fork) settled(number int) bool {
	open := map[uint32]bool{}
	f.eachRecord(number, func(_ int, r *Record) {
		switch {
		case r.Kind == Sent:
			open[r.Number] = true
		case r.Kind == Reported && (r.Report.Over || r.Report.Outcome != wire.Unknown):
			delete(open, r.Number)
		}
	})
	return len(open) == 0
}

// keepValues copies the Value and Slept records from before the cut.
func (f *fork) keepValues() {
	cut := f.cut
	if cut < 0 {
		cut = len(f.records)
	}

	// The fork inherits the original's last labels. Without their records, its handler sets the earlier values again.
	relabelled := map[string]bool{}
	for i := cut; i < len(f.records); i++ {
		if r := &f.records[i]; r.Kind == Value && strings.HasPrefix(r.Name, LabelValue) {
			relabelled[r.Name] = true
		}
	}

	var kept History // only its raises
	for i := range f.records {
		switch r := &f.records[i]; {
		case r.Kind != Value && r.Kind != Slept, r.IsProgress(), IsRetryState(r.Name), r.Name == LocksValue, r.Name == openWaitValue, relabelled[r.Name]:
		case i < cut, r.Name == ExactValue && f.history.WasExact():
			kept.addRaise(r.Name, r.Input)
			f.emit(i, r.Record)
		default: // a raise from before the cut may have got its answer after it
			if token, ok := strings.CutPrefix(r.Name, RaisedValue); ok && kept.raisesByToken[token] != nil {
				f.emit(i, r.Record)
			}
		}
	}
}

// keepWholePlan copies a plan with all its records.
func (f *fork) keepWholePlan(number int) {
	p, to := f.plans[number], f.keptPlans
	f.keptPlans++
	f.emit(p.began, Record{Kind: Planned, Plan: to, Shape: p.shape})
	if a := &f.records[p.shapeBegan]; a.Kind == Adopted {
		f.emit(p.shapeBegan, Record{Kind: Adopted, Plan: to, Shape: p.shape, Number: a.Number})
	}

	hasKey := map[uint32]bool{}
	f.eachRecord(number, func(at int, r *Record) {
		if r.Kind == Forked {
			return
		}
		if r.Kind == Sent && !hasKey[r.Step] {
			hasKey[r.Step] = true
			f.emit(at, Record{Kind: Forked, Plan: to, Step: r.Step, Name: f.commandKey(number, int(r.Step))})
		}

		x := *r
		x.Plan = to
		f.emit(at, x)
	})
}

// keepOKSteps copies a plan, reduced to the steps that can be kept. target is set for the plan that
// has the step to fork from.
func (f *fork) keepOKSteps(number int, target bool) error {
	p := f.plans[number]
	n := len(p.shape.Steps)

	// Find each step's successful attempt.
	sent, ok := make([]int, n), make([]int, n) // indexes of records; 0: none (record 0 is never a step's)
	undone := make([]bool, n)
	tried := map[uint32]int{}
	lastSent := make([]*Record, n)
	next := uint32(0)
	f.eachRecord(number, func(at int, r *Record) {
		switch i := r.Step; {
		case r.Kind == Sent && r.Undo:
			undone[i] = true
		case r.Kind == Sent:
			*r = *r.withInputOf(lastSent[i]) // only this attempt may be kept
			tried[r.Number], lastSent[i] = at, r
			next = max(next, r.Number+1)
		case r.Kind == Decided:
			undone[i] = true // the operator may have undone it
		case r.Kind == Reported && !r.Undo && r.Report.Outcome == wire.OK:
			sent[i], ok[i] = tried[r.Number], at
		}
	})

	// Keep the OK steps whose dependencies are all kept.
	kept := make([]int, n) // index in the new shape; -1: not kept
	shape := &Plan{Name: p.shape.Name, Rollback: p.shape.Rollback}
	for i := range p.shape.Steps {
		s := p.shape.Steps[i]
		kept[i] = -1
		missing := ""
		after := make([]uint32, 0, len(s.After))
		for _, a := range s.After {
			if kept[a] < 0 && missing == "" {
				missing = p.shape.Steps[a].Name
				if undone[a] {
					missing += ", which was undone"
				} else if ok[a] == 0 {
					missing += ", which is not ok"
				}
			}
			after = append(after, uint32(max(kept[a], 0)))
		}

		switch {
		case target && i == f.fromStep && missing != "":
			return fmt.Errorf("step %s of run %s comes after %s: fork from there", s.Name, f.runID, missing)
		case target && i == f.fromStep, missing != "", ok[i] == 0, sent[i] == 0, undone[i]:
			continue
		}

		kept[i] = len(shape.Steps)
		s.After = after
		shape.Steps = append(shape.Steps, s)
	}
	if len(shape.Steps) == 0 {
		return nil
	}

	to := f.keptPlans
	f.keptPlans++
	f.emit(p.began, Record{Kind: Planned, Plan: to, Shape: shape})
	f.emit(p.began, Record{Kind: Adopted, Plan: to, Shape: shape, Number: next})
	for i, k := range kept {
		if k < 0 {
			continue
		}
		f.emit(sent[i], Record{Kind: Forked, Plan: to, Step: uint32(k), Name: f.commandKey(number, i)})
		for _, at := range []int{sent[i], ok[i]} {
			x := f.records[at].Record
			x.Plan, x.Step = to, uint32(k)
			f.emit(at, x)
		}
	}
	return nil
}

// commandKey returns the key of the command that ran a step.
func (f *fork) commandKey(plan, step int) string {
	p := f.plans[plan]
	if k := p.inheritedKeys[step]; k != "" {
		return k
	}
	return cmp.Or(f.history.RecordedKey(p.shape.Name, p.shape.Steps[step].Name), f.usualKey(plan, step))
}

// usualKey returns the key that a step has in this run before any retry.
func (f *fork) usualKey(plan, step int) string {
	p := f.plans[plan]
	return f.runID + "/" + p.shape.Name + "/" + p.shape.Steps[step].Name + wire.DoSuffix
}

func (f *fork) emit(at int, r Record) { f.out = append(f.out, emittedRecord{at, r}) }

// encodeUnits encodes the emitted records, with consecutive records of the same time in one unit.
func (f *fork) encodeUnits() (all [][]byte) {
	var u Unit
	for i := range f.out {
		u.Add(&f.out[i].Record)
		at := f.records[f.out[i].source].At
		if i+1 == len(f.out) || f.records[f.out[i+1].source].At != at {
			all = append(all, u.Bytes(at))
		}
	}
	return all
}
