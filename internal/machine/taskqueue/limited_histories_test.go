package taskqueue

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The model of TestRandom knows neither gates nor pauses, nor tasks that are set aside or hold their keys. The
// histories of this file have them, and check less: a replica that is replaced by its snapshot now and then stays equal
// to the writer, no paused task is leased, and no task is left behind.

// limitedOperation does the same to any of two equal machines.
type limitedOperation func(m *gatedMachine)

func TestLimited_RandomHistories(t *testing.T) {
	first := testkit.Seed(t)
	for seed := first; seed < first+uint64(*seeds); seed++ {
		for _, gated := range []bool{false, true} {
			if err := playWithLimits(seed, gated); err != nil {
				t.Fatalf("gated is %v; replay with DISTGEAR_SEED=%d and -seeds 1: %v", gated, seed, err)
			}
		}
	}
}

// playWithLimits plays a history of runs that pass a gate, or one of tasks that are set aside.
func playWithLimits(seed uint64, gated bool) error {
	r := rand.New(rand.NewPCG(seed, 3))
	limits := randomLimits(r)
	limits.Capacity, limits.Retain, limits.Sticky = 0, 0, r.IntN(2) == 0
	gate := Gate{Running: r.IntN(4), Rate: float64(r.IntN(3) * 10), KeyRunning: r.IntN(3), KeyRate: float64(r.IntN(3) * 5)}

	var writer, replica *gatedMachine
	for _, m := range []**gatedMachine{&writer, &replica} {
		*m = &gatedMachine{Machine: New[string](limits, 0)}
		if (*m).UseDeployRules(); gated {
			(*m).UseGates()
			(*m).DeclareGate(9, "job", gate)
		}
	}

	for i := range 300 {
		op := randomLimitedOperation(r, writer)
		for _, m := range []*gatedMachine{writer, replica} {
			m.SetKeyOrder(!gated)
			op(m)
			for _, e := range m.out.Effects {
				if e.Code != StartTask {
					continue
				}
				if s, paused := m.dispatch.pauses.Find(e.Task.Kind(), e.Task.Key()); paused {
					return fmt.Errorf("step %d: task %d is leased although %+v is paused", i, e.Task.Number, s)
				}
			}
			m.out.Reset()
		}

		if !bytes.Equal(snapshotOf(replica.Machine), snapshotOf(writer.Machine)) {
			return fmt.Errorf("step %d: the replica differs from the writer", i)
		}
		if r.IntN(10) == 0 {
			var err error
			if replica.Machine, err = readAgain(replica.Machine, r.IntN(2) == 0); err != nil {
				return fmt.Errorf("step %d: %w", i, err)
			}
		}
	}
	return writer.workOff()
}

// readAgain returns a machine that has read a snapshot of m, which is written at once or in parts.
func readAgain(m *Machine[string], inParts bool) (*Machine[string], error) {
	if !inParts {
		restored := New[string](Limits{}, 0)
		return restored, restored.Restore(snapshotOf(m), parseText)
	}

	var sink partSink
	frozen := m.Freeze(&sink, appendString, func(b []byte, t *Task[string]) []byte { return append(b, t.ID...) })
	for done := false; !done; {
		done = frozen.Next(1 << 10)
	}
	return sink.thaw()
}

// tasksIn returns the tasks in a state, the oldest first.
func (m *gatedMachine) tasksIn(state State) (tasks []*Task[string]) {
	for t := range m.byNumber.above(0) {
		if t.State == state {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

func randomLimitedOperation(r *rand.Rand, writer *gatedMachine) limitedOperation {
	worker, leased := machine.Session(1+r.IntN(3)), writer.tasksIn(Leased)
	switch n := r.IntN(100); {
	case n < 25:
		spec := Spec{Kind: "job", Key: []string{"", "ann", "bob", "eve"}[r.IntN(4)], Idempotent: r.IntN(3) > 0, Priority: int8(r.IntN(4) / 3)}
		return func(m *gatedMachine) {
			m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: spec}})
		}
	case n < 35:
		offer := Offer{Slots: r.IntN(4), Prefetch: r.IntN(3)}
		return func(m *gatedMachine) { m.SetOffer(&m.out, worker, offer) }
	case n < 75 && len(leased) > 0:
		return randomUseOfLease(r, leased[r.IntN(len(leased))], writer.UsesGates())
	case n < 78:
		return func(m *gatedMachine) { m.ExpireSession(&m.out, worker, "") }
	case n < 81:
		return func(m *gatedMachine) {
			m.EndFreshLeases(&m.out, worker, "")
			m.MarkQuiet(&m.out, worker, "")
		}
	case n < 85:
		return func(m *gatedMachine) { m.MarkHeard(&m.out, worker) }
	case n < 88:
		all := []Selector{{Kind: "job"}, {Key: "ann"}, {"job", "ann"}, {Key: "bob"}, {"job", "eve"}, {"other", "eve"}}
		pauses := NewPauses(slices.DeleteFunc(all, func(Selector) bool { return r.IntN(4) > 0 }))
		return func(m *gatedMachine) {
			m.SetPauses(pauses)
			m.LeaseReady(&m.out)
		}
	case n < 92:
		number, cancels := 1+r.Uint64N(writer.lastNumber+1), r.IntN(2) == 0
		return func(m *gatedMachine) { // the task's state may forbid either
			if t := m.byNumber.find(number); t != nil && cancels {
				_ = m.Cancel(&m.out, t)
			} else if t != nil {
				_ = m.Retry(&m.out, t)
			}
		}
	default:
		to := writer.Now() + r.Int64N(200)
		return func(m *gatedMachine) { m.Tick(&m.out, to) }
	}
}

// randomUseOfLease returns what the worker of a leased task may do next.
func randomUseOfLease(r *rand.Rand, t *Task[string], gated bool) limitedOperation {
	worker, lease := t.Worker(), Lease{t.Number, t.Epoch}
	switch n := r.IntN(8); {
	case n == 0:
		return func(m *gatedMachine) { m.ReturnLeases(&m.out, worker, []Lease{lease}) }
	case t.IsSetAside(), n == 1 && !gated: // the return may overtake the condition
		return func(m *gatedMachine) { m.ReturnWithLeave(&m.out, worker, []Lease{lease}) }
	case n < 5 && gated:
		return func(m *gatedMachine) { m.MarkStarted(&m.out, m.byNumber.find(lease.Number)) }
	case n < 5:
		return func(m *gatedMachine) {
			m.SetCondition(worker, LeaseCondition{lease, Limited})
			m.LeaseReady(&m.out)
		}
	default:
		return func(m *gatedMachine) { m.HandleReports(&m.out, worker, []Report[string]{{Lease: lease, Outcome: OK}}) }
	}
}

// workOff lets all tasks end. It returns an error if some never do, or if they are still counted afterwards.
func (m *gatedMachine) workOff() error {
	m.SetPauses(nil)
	m.SetOffer(&m.out, 4, Offer{Slots: 2})
	for range 20_000 {
		m.out.Reset()
		switch leased, parked := m.tasksIn(Leased), m.tasksIn(Parked); {
		case len(parked) > 0:
			if err := m.Cancel(&m.out, parked[0]); err != nil {
				return err
			}
		case len(leased) > 0:
			if t, lease := leased[0], (Lease{leased[0].Number, leased[0].Epoch}); t.IsSetAside() {
				m.ReturnWithLeave(&m.out, t.Worker(), []Lease{lease})
			} else {
				m.HandleReports(&m.out, t.Worker(), []Report[string]{{Lease: lease, Outcome: OK}})
			}
		case m.counts[Ready]+m.counts[Delayed] > 0:
			m.Tick(&m.out, max(m.Due(), m.Now()))
		default:
			return m.checkNothingIsCounted()
		}
	}
	return fmt.Errorf("some tasks never end: %+v", m.Stats())
}

func (m *gatedMachine) checkNothingIsCounted() error {
	if d := m.dispatch; d.ready != 0 || d.leased != 0 || d.setAside != 0 || d.unheard != 0 {
		return fmt.Errorf("at the end, %d tasks count as ready, %d as leased, %d as set aside and %d as unheard", d.ready, d.leased, d.setAside, d.unheard)
	}
	for id, c := range m.dispatch.classes {
		if c.held != 0 {
			return fmt.Errorf("at the end, %d tasks of %+v count as held", c.held, id)
		}
	}
	for _, g := range m.GateStats() {
		if g.Running != 0 || g.Waiting != 0 {
			return fmt.Errorf("at the end, the gate has %+v", g)
		}
	}
	return nil
}
