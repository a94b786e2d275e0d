package taskqueue

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// restored returns a machine that has read a snapshot of m.
func (m *gatedMachine) restored(t *testing.T) *gatedMachine {
	t.Helper()
	r := &gatedMachine{Machine: New[string](Limits{}, 0)}
	if err := r.Restore(snapshotOf(m.Machine), parseText); err != nil {
		t.Fatal(err)
	}
	return r
}

// wantLeased fails unless the tasks with these numbers were leased since the last call.
func (m *gatedMachine) wantLeased(t *testing.T, want ...uint64) {
	t.Helper()
	var numbers []uint64
	for _, task := range m.takeLeased() {
		numbers = append(numbers, task.Number)
	}
	if !slices.Equal(numbers, want) {
		t.Fatalf("%v are leased, want %v", numbers, want)
	}
}

func (m *gatedMachine) setAside(number uint64) {
	m.SetCondition(1, LeaseCondition{Lease{number, 1}, Limited})
	m.LeaseReady(&m.out)
}

func TestLimited_FreesItsSlotAndHoldsItsLane_AlsoAfterSnapshots(t *testing.T) {
	m := &gatedMachine{Machine: New[string](Limits{Running: 1}, 0)}
	m.UseDeployRules()
	m.add(2, "ann")
	m.add(3, "bob")
	m.SetOffer(&m.out, 1, Offer{Slots: 1})
	m.wantLeased(t, 1)
	m.setAside(1)
	m.wantLeased(t, 3)
	m.SetCondition(1, LeaseCondition{Lease{1, 1}, Busy}) // as a poll does that no longer lists it

	m = m.restored(t)
	if s := m.Stats(); s.Leased != 1 || s.Ready != 4 || s.Backlogs != nil {
		t.Errorf("the stats are %+v", s)
	}
	m.HandleReports(&m.out, 1, []Report[string]{{Lease: Lease{3, 1}, Outcome: OK}})
	m.wantLeased(t, 4)

	// With leave it goes before bob, whose turn it would be.
	m.ReturnWithLeave(&m.out, 1, []Lease{{1, 1}})
	m = m.restored(t)
	m.HandleReports(&m.out, 1, []Report[string]{{Lease: Lease{4, 1}, Outcome: OK}})
	m.wantLeased(t, 1)
	m.HandleReports(&m.out, 1, []Report[string]{{Lease: Lease{1, 2}, Outcome: OK}})
	m.wantLeased(t, 5)
}

func TestLimited_LosesNothingWithItsWorker(t *testing.T) {
	for _, lose := range []func(*Machine[string], *Out[string], machine.Session, string){(*Machine[string]).MarkQuiet, (*Machine[string]).ExpireSession} {
		m := &gatedMachine{Machine: New[string](Limits{}, 0)}
		m.UseDeployRules()
		task := &Task[string]{}
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: task, Spec: Spec{Kind: "job"}}})
		m.SetParts(&m.out, 1, []Part{{1, Offer{Slots: 1}}})
		m.setAside(1)
		m.SetParts(&m.out, 1, nil)

		if lose(m.Machine, &m.out, 1, "worker"); task.State != Ready || task.losses != 0 || task.History() != nil {
			t.Errorf("the task is %s, with %d losses and the history %v", task.StateName(), task.losses, task.History())
		}
	}
}
