package taskqueue

import (
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

func TestGate_ALostTaskHoldsNoShareOfTheRate(t *testing.T) {
	for _, g := range []Gate{{Rate: 1}, {KeyRate: 1}} {
		m := newGatedMachine(g, 10)
		m.add(2, "ann")
		lost := m.takeLeased()[0]
		m.Relabel(&m.out, lost, "key=a")
		m.ExpireSession(&m.out, 1, "node")

		m.SetOffer(&m.out, 2, Offer{Slots: 10})
		m.Tick(&m.out, 1001)
		if leased := m.takeLeased(); len(leased) != 1 || leased[0] == lost {
			t.Errorf("%+v: %d tasks are leased a second after the loss", g, len(leased))
		}
	}
}

func TestGate_AWaitingSuspectReservesNoWorker(t *testing.T) {
	m := &gatedMachine{Machine: New[string](Limits{MaxLosses: 1}, 0)}
	m.UseDeployRules()
	m.UseGates()
	m.DeclareGate(1, "job", Gate{Running: 1, Rate: 10})
	m.SetOffer(&m.out, 1, Offer{Slots: 2})
	submit := func(kind string, priority int8) *Task[string] {
		task := &Task[string]{}
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: task, Spec: Spec{Kind: kind, Idempotent: true, Priority: priority}}})
		return task
	}

	// The first job loses its worker beside another task before it starts, so it is a suspect before the gate.
	suspect, neighbor := submit("job", 0), submit("other", 0)
	m.ExpireSession(&m.out, 1, "node")
	if err := m.Cancel(&m.out, neighbor); err != nil {
		t.Fatal(err)
	}

	// An urgent job takes the gate's only place.
	urgent := submit("job", 1)
	m.Tick(&m.out, 2000)
	m.SetOffer(&m.out, 2, Offer{Slots: 2})
	if urgent.State != Leased || !suspect.IsBeforeGate() {
		t.Fatalf("the urgent job is %v, and the suspect is %v", urgent.State, suspect.State)
	}

	if later := submit("other", 0); later.State != Leased {
		t.Errorf("a task is %v although its worker has a free slot", later.State)
	}
}
