package taskqueue

import "testing"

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
