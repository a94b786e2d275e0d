package runs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// claimPlan finds the journal's plan for p, by name or else by content, and puts the steps of p
// into the journal's order. It returns nil if p is new. It returns when the replay allows p to go on, and may unlock
// the run meanwhile.
func (ds *durableState) claimPlan(h *Host, p *Plan, in *branch) (*journal.PlanHistory, error) {
	if len(ds.past.Calls) > 0 {
		ds.busy++
		ds.updateSuspendTimer()
		x, err := ds.findPlan(h, p)
		if x != nil && err == nil {
			in.noteNamed(planPrefix, p.Name)
			ds.replay.awaitResult(&x.Call)
		}
		ds.busy--
		ds.updateSuspendTimer()
		if err = cmp.Or(err, ds.stopErr); x != nil || err != nil {
			return x, err
		}
	}

	if p.Unnamed {
		ds.numberPlan(p)
	}
	if err := ds.checkNewPlan(p); err != nil {
		return nil, err
	}
	if ds.rollbackBegun {
		return nil, errRollbackBegun
	}
	in.noteNamed(planPrefix, p.Name)
	return nil, nil
}

// checkNewPlan returns an error if the journal cannot take p.
func (ds *durableState) checkNewPlan(p *Plan) error {
	if !p.Unnamed && ds.hasPlan(p.Name) {
		return fmt.Errorf("%w: run %s has had a plan %q: give each plan of a durable run a name of its own", fault.ErrInvalid, ds.run.id, p.Name)
	}
	return p.checkDurableSize()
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

// findPlan searches the journal for p and claims the plan that it finds. It returns nil once p is known to be new.
func (ds *durableState) findPlan(h *Host, p *Plan) (*journal.PlanHistory, error) {
	m, replay := ds.currentPlan(h, p), &ds.replay
	call, quiet := &blockedCall{kind: journal.PlanCall, plan: m.Plan}, 0
	replay.noteAsker(call)
	x, err := ds.claimEqualPlan(m, p)
	if err == nil && p.Unnamed {
		err = replay.checkEqualPlans(call, m, x)
	}
	if x != nil || err != nil {
		return x, err
	}
	if err := ds.checkNewPlan(p); err != nil { // it was refused before too, and so has no record
		return nil, err
	}

	if !p.Unnamed {
		call.what = p.Name
	}
	for replay.running {
		switch quiet = seekRounds; replay.awaitOver(call) {
		case review:
			x, err := ds.claimChangedPlan(m, p)
			replay.comparing--
			if x != nil || err != nil {
				return x, err
			}
		case differs:
			err := ds.claimOrPark(call.record.Plan, m, p)
			replay.comparing--
			return call.record.Plan, err
		default:
		}
	}

	replay.awaitOver(call)
	if ds.past.HasChanges() {
		for _, s := range p.Steps {
			ds.checkSkippedWork(append([]string{s.Kind}, s.Formerly...))
		}
	}
	if replay.lenient && p.Unnamed {
		return ds.findPlanLeniently(m, p, quiet)
	}
	if p.Unnamed {
		return nil, ds.checkPlanPairs(m)
	}
	return nil, ds.stopErr
}

// claimEqualPlan claims the recorded plan that has the name of p or, if p has none, its content.
func (ds *durableState) claimEqualPlan(m *journal.CurrentPlan, p *Plan) (*journal.PlanHistory, error) {
	ds.replay.comparing++
	defer func() { ds.replay.comparing-- }()

	if !p.Unnamed {
		at := ds.past.Find(p.Name)
		if at < 0 || ds.past.Plans[at].Claimed {
			return nil, nil
		}
		return ds.past.Plans[at], ds.claimOrPark(ds.past.Plans[at], m, p)
	}

	// The end of a comparison wakes the other seekers. If they compared again, they would wake each other for ever.
	different := map[*journal.PlanHistory]bool{}
	candidates := ds.candidatesFor(p)
	for ds.stopErr == nil {
		x, order, skipped, err := ds.claimBestMatch(m, candidates, different)
		if x != nil {
			alignWithJournal(ds.run, p, x, order)
		}
		if x != nil || err != nil || !skipped {
			return x, err
		}
		ds.awaitProgress()
	}
	return nil, ds.stopErr
}

// isChangeable reports whether a recorded plan may have a step that was not sent, and the handler has not reached it.
func isChangeable(x *journal.PlanHistory) bool {
	return isUnclaimedUnnamed(x) && x.IsAwaited() && slices.ContainsFunc(x.Facts(), func(f journal.StepFacts) bool { return !f.Sent })
}

// claimChangedPlan claims a recorded plan that differs from the unnamed plan p only in the inputs or targets of steps
// that were not sent. It returns nil if there is none.
func (ds *durableState) claimChangedPlan(m *journal.CurrentPlan, p *Plan) (*journal.PlanHistory, error) {
	for _, x := range ds.past.Plans {
		// After a retry, a step that is not sent yet may have the key of an effect. Another key of a map must not get it.
		if !p.Unnamed || !isChangeable(x) || x.Comparing || ds.hasRetryKey(x) && ds.maySurvey() {
			continue
		}

		x.Comparing = true
		f, _ := ds.matchOrAdopted(x, m)
		ds.run.mu.Unlock()
		allowed := f.Same() || x.OnlyTargetsChanged(x.WithFormerKinds(m))
		ds.run.mu.Lock()
		x.Comparing = false
		ds.notifyProgress()
		if allowed && ds.stopErr == nil {
			return x, ds.claimOrPark(x, m, p)
		}
	}
	return nil, ds.stopErr
}

// isUnclaimedUnnamed reports whether a plan of the journal is unnamed and the handler has not
// reached it.
func isUnclaimedUnnamed(x *journal.PlanHistory) bool {
	_, err := strconv.Atoi(x.Shape.Name)
	return err == nil && !x.Claimed
}

// claimBestMatch claims an unnamed plan of the candidates that equals m. Among several it prefers the
// one with the most computed inputs that are proven equal. order maps the steps of m to the
// journal's. skipped says that another goroutine was comparing its plan with one that may equal m.
// different collects the plans that need not be compared with m again.
func (ds *durableState) claimBestMatch(
	m *journal.CurrentPlan, candidates []*journal.PlanHistory, different map[*journal.PlanHistory]bool,
) (best *journal.PlanHistory, order []int, skipped bool, err error) {
	computed := 0
	for i := range m.Plan.Steps {
		if m.Plan.Steps[i].Computed {
			computed++
		}
	}

	proofs, bestIsAdopted := -1, false
	for _, x := range candidates {
		if !isUnclaimedUnnamed(x) || len(x.Shape.Steps) != len(m.Plan.Steps) || different[x] {
			continue
		}
		if x.Comparing && best == nil { // a later equal plan may be that of this goroutine's next call
			return nil, nil, true, nil
		}
		if x.Comparing {
			continue
		}

		x.Comparing = true // reserves x while match unlocks the run
		f, isAdopted := ds.matchOrAdopted(x, m)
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
		if best, order, proofs, bestIsAdopted = x, f.JournalStep, f.ProvenInputs, isAdopted; proofs == computed {
			break
		}
	}

	if best != nil {
		best.Comparing = false
		ds.claimRecordedPlan(best)
		ds.notifyProgress()
	}
	if bestIsAdopted {
		ds.notePair(best, m)
	}
	return best, order, false, nil
}

// claimRecordedPlan notes that the handler has reached x. From now on it must, even if x was passed over.
func (ds *durableState) claimRecordedPlan(x *journal.PlanHistory) {
	ds.replay.claim(&x.Call)
	if x.PassedOver {
		ds.unit.Add(x.SetPassedOver(false))
	}
}

// match compares m with a plan of the journal. It unlocks the run meanwhile, because the comparison
// calls the user's functions. For partial, see journal.PlanHistory.Match.
func (ds *durableState) match(x *journal.PlanHistory, m *journal.CurrentPlan, partial bool) journal.StepMatch {
	ds.run.mu.Unlock()
	defer ds.run.mu.Lock()
	f := x.Match(x.WithFormerKinds(m), partial)
	for i := range m.Plan.Steps { // the replay sets the results again, one by one
		m.Bind(i, nil)
	}
	return f
}

// matchOrAdopted is match, but also accepts the steps that an adoption has let stand for sent ones. It reports whether
// it has needed them.
func (ds *durableState) matchOrAdopted(x *journal.PlanHistory, m *journal.CurrentPlan) (f journal.StepMatch, isAdopted bool) {
	if f = ds.match(x, m, false); f.Same() {
		return f, false
	}
	if adopted := x.AsAdopted(); adopted != nil {
		if other := ds.match(adopted, m, false); other.Same() {
			return other, true
		}
	}
	return f, false
}

// claimOrPark makes p continue the journal's plan x. If the two differ, it adopts the new shape
// where that is allowed, and otherwise parks the run.
func (ds *durableState) claimOrPark(x *journal.PlanHistory, m *journal.CurrentPlan, p *Plan) error {
	ds.claimRecordedPlan(x)
	m = x.WithFormerKinds(m)
	if p.Unnamed {
		ds.notePair(x, m)
	}
	f, _ := ds.matchOrAdopted(x, m)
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
	retargets := x.OnlyTargetsChanged(m)
	adopt = adopt || retargets
	if adopt {
		recs, err = x.Adopt(uint32(slices.Index(ds.past.Plans, x)), m)
	}
	ds.run.mu.Lock()

	switch {
	case ds.stopErr != nil:
		return ds.stopErr
	case ds.run.cancelled: // undoUnclaimedPlans undoes x as it was journaled
		ds.replay.loosen()
		x.Claimed = false
		return fmt.Errorf("%w: plan %q is another than the one that the journal has", fault.ErrCancelled, p.Name)
	case !adopt:
		orFork := ", or fork"
		if _, isChild := parentOf(ds.run.id); isChild { // its parent would not take the result of a fork
			orFork = ""
		}
		return ds.parkForOtherVersion(fmt.Sprintf(
			"plan %q has another shape than the journal of run %s says: run the version that made it, or adopt the new shape%s (if this is that version, its handler asks for something else at each call: take times and random numbers from Run.Now and Run.Rand):\n%s", p.Name, ds.run.id, orFork, diff))
	case err != nil:
		return ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: fmt.Sprintf("%v\n%s", err, diff)})
	}

	// The handler may reach its later calls only once the new steps are done.
	if !retargets {
		ds.replay.loosen()
	}

	if f.Complete { // only the inputs of sent steps differ, and these keep their records
		ds.adoptSteps(x, m, &f)
		alignWithJournal(ds.run, p, x, f.JournalStep)
		return nil
	}

	// Adopt the new shape: journal the translated records, and replay these instead.
	before := x.Shape.Steps
	x.Shape, x.NextAttempt, x.Records = recs[0].Shape, recs[0].Number, nil
	x.AdoptedAt = ds.run.host.Clock().UnixNano()
	for i := range recs {
		ds.unit.Add(&recs[i])
		if i > 0 {
			x.Records = append(x.Records, journal.TimedRecord{At: x.AdoptedAt, Record: recs[i], Position: ds.nextPosition()})
		}
	}

	inOrder := journal.StepMatch{}
	for i, s := range p.Steps {
		s.Name, inOrder.JournalStep = x.Shape.Steps[i].Name, append(inOrder.JournalStep, i)
		if m.Plan.Steps[i].Computed { // Adopt has not compared its input
			inOrder.SentChanged = append(inOrder.SentChanged, i)
		}
	}
	if !retargets {
		ds.adoptSteps(x, m, &inOrder)
	}
	p.Name = x.Shape.Name
	p.SetKeys(ds.run.KeyPrefix())

	// A recorded step keeps its key, even one without a mark.
	added := slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool {
		return slices.ContainsFunc(before, func(old journal.Step) bool { return old.Name == s.Name })
	})
	ds.markKeys(&Plan{Name: p.Name, Steps: added})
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
	m.Formerly = func(i int) []string { return steps[i].Formerly }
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
