package runs

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The goroutines of a resumed handler reach the journal's plans and sleeps in any order. A
// goroutine that finds no match waits until the others have claimed all that may be theirs, or
// until the handler has made no progress for seekRounds times seekInterval.
const (
	seekInterval = 100 * time.Millisecond
	seekRounds   = 20
)

// claimPlan finds the journal's plan for p, by name or else by content, and puts the steps of p
// into the journal's order. It returns nil if p is new. It may unlock the run temporarily.
func (ds *durableState) claimPlan(h *Host, p *Plan) (*journal.PlanHistory, error) {
	if ds.stopErr != nil {
		return nil, ds.stopErr
	}

	if len(ds.past.Plans) > 0 {
		ds.busy++
		ds.updateSuspendTimer()
		x, err := ds.findPlan(h, p)
		ds.busy--
		ds.updateSuspendTimer()
		if x != nil || err != nil {
			return x, err
		}
	}

	if p.Unnamed {
		ds.numberPlan(p)
	}
	if ds.hasPlan(p.Name) {
		return nil, fmt.Errorf("%w: run %s has had a plan %q: give each plan of a durable run a name of its own", fault.ErrInvalid, ds.run.id, p.Name)
	}
	return nil, p.checkDurableSize()
}

// HasJournaled reports whether an earlier owner of the run has begun a plan with a step of a kind.
func (r *Run) HasJournaled(kind string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.durable != nil && r.durable.past.HasKind(kind)
}

// hasPlan reports whether the run or its journal has a plan of that name.
func (ds *durableState) hasPlan(name string) bool {
	return slices.ContainsFunc(ds.run.plans, func(x runPlan) bool { return x.plan.Name == name }) || ds.past.Find(name) >= 0
}

// numberPlan names a new unnamed plan with the next free number.
func (ds *durableState) numberPlan(p *Plan) {
	if name := ds.nextPlanName(); name != p.Name {
		p.Name = name
		p.SetKeys(ds.run.KeyPrefix())
	}
}

func (ds *durableState) nextPlanName() string {
	n := max(int(ds.planCount), len(ds.run.plans)) + 1
	for ds.hasPlan(strconv.Itoa(n)) {
		n++
	}
	return strconv.Itoa(n)
}

// findPlan searches the journal for p and claims the plan that it finds.
func (ds *durableState) findPlan(h *Host, p *Plan) (*journal.PlanHistory, error) {
	m := ds.currentPlan(h, p)
	if !p.Unnamed {
		at := ds.past.Find(p.Name)
		if at < 0 || ds.past.Plans[at].Claimed {
			return nil, nil
		}
		return ds.past.Plans[at], ds.claimOrPark(ds.past.Plans[at], m, p)
	}

	ds.seekers++
	defer func() { ds.seekers-- }()

	// The end of a comparison wakes the other seekers. If they compared again, they would wake each other for ever.
	different := map[*journal.PlanHistory]bool{}
	for quiet := 0; ; {
		x, order, skipped, err := ds.claimBestMatch(m, different)
		if x != nil {
			alignWithJournal(ds.run, p, x, order)
		}
		if x != nil || err != nil {
			return x, err
		}

		if !skipped {
			if err := ds.checkPlanPairs(m); err != nil {
				return nil, err
			}
		}

		switch next := slices.IndexFunc(ds.past.Plans, func(x *journal.PlanHistory) bool { return isUnclaimedUnnamed(x) && x.IsAwaited() }); {
		case next < 0 && !skipped:
			return nil, nil
		case skipped, quiet < seekRounds, ds.past.Plans[next].Comparing:
		case ds.passOver(ds.past.Plans[next], m):
			return nil, nil
		default: // no other goroutine claims it: the handler has changed
			return ds.past.Plans[next], ds.claimOrPark(ds.past.Plans[next], m, p)
		}

		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
		if ds.stopErr != nil {
			return nil, ds.stopErr
		}
	}
}

// isUnclaimedUnnamed reports whether a plan of the journal is unnamed and the handler has not
// reached it.
func isUnclaimedUnnamed(x *journal.PlanHistory) bool {
	_, err := strconv.Atoi(x.Shape.Name)
	return err == nil && !x.Claimed
}

// awaitProgress waits up to seekInterval, with the run unlocked, and reports whether the run
// changed meanwhile.
func (ds *durableState) awaitProgress() bool {
	c := ds.run.nextChange()
	ds.run.mu.Unlock()
	defer ds.run.mu.Lock()
	t := time.NewTimer(seekInterval)
	defer t.Stop()
	select {
	case <-c:
		return true
	case <-t.C:
		return false
	}
}

// notifyProgress wakes the goroutines in awaitProgress.
func (ds *durableState) notifyProgress() {
	if ds.seekers > 0 {
		ds.run.markChanged()
	}
}

// claimBestMatch claims an unnamed plan of the journal that equals m. Among several it prefers the
// one with the most computed inputs that are proven equal. order maps the steps of m to the
// journal's. skipped says that another goroutine was comparing its plan with one that may equal m.
// different collects the plans that need not be compared with m again.
func (ds *durableState) claimBestMatch(
	m *journal.CurrentPlan, different map[*journal.PlanHistory]bool,
) (best *journal.PlanHistory, order []int, skipped bool, err error) {
	computed := 0
	for i := range m.Plan.Steps {
		if m.Plan.Steps[i].Computed {
			computed++
		}
	}

	proofs := -1
	for _, x := range ds.past.Plans {
		if !isUnclaimedUnnamed(x) || len(x.Shape.Steps) != len(m.Plan.Steps) || different[x] {
			continue
		}
		if x.Comparing {
			skipped = true
			continue
		}

		x.Comparing = true // reserves x while match unlocks the run
		f := ds.match(x, m, false)
		if ds.stopErr != nil {
			return nil, nil, false, ds.stopErr
		}
		if !f.Same() || f.UnsentChanged || f.ProvenInputs <= proofs {
			x.Comparing, different[x] = false, true
			ds.notifyProgress()
			continue
		}

		if best != nil {
			best.Comparing = false
			ds.notifyProgress()
		}
		if best, order, proofs = x, f.JournalStep, f.ProvenInputs; proofs == computed {
			break
		}
	}

	if best != nil {
		best.Comparing, best.Claimed = false, true
		if best.PassedOver { // from now on the handler must reach it again
			ds.unit.Add(best.SetPassedOver(false))
		}
	}
	return best, order, skipped, nil
}

// match compares m with a plan of the journal. It unlocks the run meanwhile, because the comparison
// calls the user's functions. For partial, see journal.PlanHistory.Match.
func (ds *durableState) match(x *journal.PlanHistory, m *journal.CurrentPlan, partial bool) journal.StepMatch {
	ds.run.mu.Unlock()
	defer ds.run.mu.Lock()
	f := x.Match(m, partial)
	for i := range m.Plan.Steps { // the replay sets the results again, one by one
		m.Bind(i, nil)
	}
	return f
}

// claimOrPark makes p continue the journal's plan x. If the two differ, it adopts the new shape
// where that is allowed, and otherwise parks the run.
func (ds *durableState) claimOrPark(x *journal.PlanHistory, m *journal.CurrentPlan, p *Plan) error {
	x.Claimed = true
	if p.Unnamed {
		ds.notePair(x, m)
	}
	f := ds.match(x, m, false)
	if ds.stopErr != nil {
		return ds.stopErr
	}
	if f.Same() {
		alignWithJournal(ds.run, p, x, f.JournalStep)
		return nil
	}

	adopt, doubt := ds.mayAdopt(x, m)
	ds.run.mu.Unlock()
	diff := "  " + strings.Join(x.Diff(m, func(in []byte) string { return string(codec.Show(in, maxDisplayedValueBytes)) }), "\n  ")
	recs, err := []journal.Record(nil), error(nil)
	diff = journal.WithDoubt(diff, doubt)
	adopt = adopt || x.OnlyTargetsChanged(m)
	if adopt {
		recs, err = x.Adopt(uint32(slices.Index(ds.past.Plans, x)), m)
	}
	ds.run.mu.Lock()

	switch {
	case ds.stopErr != nil:
		return ds.stopErr
	case ds.run.cancelled: // undoUnclaimedPlans undoes x as it was journaled
		x.Claimed = false
		return fmt.Errorf("%w: plan %q is another than the one that the journal has", fault.ErrCancelled, p.Name)
	case !adopt:
		return ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: fmt.Sprintf(
			"plan %q has another shape than the journal of run %s says: run the version that made it, or adopt the new shape, or fork (if this is that version, its handler asks for something else at each call: take times and random numbers from Run.Now and Run.Rand):\n%s", p.Name, ds.run.id, diff)})
	case err != nil:
		return ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: fmt.Sprintf("%v\n%s", err, diff)})
	}

	// Adopt the new shape: journal the translated records, and replay these instead.
	x.Shape, x.NextAttempt, x.Records = recs[0].Shape, recs[0].Number, nil
	x.AdoptedAt = ds.run.host.Clock().UnixNano()
	for i := range recs {
		ds.unit.Add(&recs[i])
		if i > 0 {
			x.Records = append(x.Records, journal.TimedRecord{At: x.AdoptedAt, Record: recs[i]})
		}
	}

	for i, s := range p.Steps {
		s.Name = x.Shape.Steps[i].Name
	}
	p.Name = x.Shape.Name
	p.SetKeys(ds.run.KeyPrefix())
	return nil
}

// alignWithJournal gives p the names, the order of steps and the keys of the journal's plan x.
func alignWithJournal(r *Run, p *Plan, x *journal.PlanHistory, order []int) {
	same := p.Name == x.Shape.Name
	for i, was := range order {
		same = same && i == was && p.Steps[i].Name == x.Shape.Steps[i].Name
	}
	if same {
		return
	}

	p.Name = x.Shape.Name
	p.Reorder(x.Shape, order)
	p.SetKeys(r.KeyPrefix())
}

// currentPlan prepares p for comparison with the journal's plans.
func (ds *durableState) currentPlan(h *Host, p *Plan) *journal.CurrentPlan {
	here := h.Here.Node
	m := &journal.CurrentPlan{Plan: p.Shape(here), Node: string(here)}
	steps := p.Steps
	m.Same = func(i int, a, b []byte) bool { return steps[i].Compare != nil && steps[i].Compare.Same(a, b) }
	m.Compute = func(i int) ([]byte, error) {
		if steps[i].AppendInput == nil {
			return nil, errors.New("its input is not computed")
		}
		return computeApart(steps[i])
	}
	m.Bind = func(i int, f *journal.StepFacts) { // for the functions that compute inputs
		s := steps[i]
		if s.Ended, s.Result, s.Node = false, nil, ""; f != nil && f.OK {
			s.Ended, s.Result, s.Node = true, f.Result, cluster.NodeName(f.Node)
		}
	}
	return m
}
