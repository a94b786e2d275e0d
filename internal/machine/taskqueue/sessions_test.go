package taskqueue

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// TestLostWhileItWaits loses one worker after the other. Each has one slot and room for many tasks to wait.
// Tasks that only waited there are not parked with the one that ran.
func TestLostWhileItWaits(t *testing.T) {
	m := New[string](Limits{}, 0)
	var out Out[string]
	newItem := func(id string) Item[string] {
		return Item[string]{Task: &Task[string]{}, Spec: Spec{ID: id, Kind: "k", Idempotent: true}}
	}

	var items []Item[string]
	for i := range 50 {
		items = append(items, newItem(fmt.Sprint("t", i)))
	}
	m.Submit(&out, machine.Who{}, SubmitOptions{}, items)
	for s := machine.Session(1); s <= 3; s++ {
		m.SetOffer(&out, s, Offer{Slots: 1, Prefetch: 100})
		want := 1
		if s == 1 {
			want = 50
		}
		if n := m.Stats().Leased; n != want {
			t.Fatalf("worker %d has %d tasks, want %d", s, n, want)
		}
		m.ExpireSession(&out, s, "")
	}

	tasksByLosses := map[uint8]int{}
	for _, it := range items {
		tasksByLosses[it.Task.losses]++
	}
	if s := m.Stats(); s.Parked != 1 || tasksByLosses[3] != 1 || tasksByLosses[1] != 49 {
		t.Errorf("%d tasks are parked; tasks by workers lost with them: %v", s.Parked, tasksByLosses)
	}

	// All others end, and so do new tasks, which are prefetched as usual.
	m.SetOffer(&out, 4, Offer{Slots: 1, Prefetch: 100})
	m.Submit(&out, machine.Who{}, SubmitOptions{}, []Item[string]{newItem("fresh"), newItem("fresh too")})
	for ended := 0; m.Stats().Ready+m.Stats().Leased > 0; ended++ {
		oldest := m.dispatch.workers[4].tasks.last
		for oldest.prev != nil {
			oldest = oldest.prev
		}
		report := Report[string]{Lease: Lease{Number: oldest.Number, Epoch: oldest.Epoch}, Outcome: OK}
		if stale := m.HandleReports(&out, 4, []Report[string]{report}); stale != 0 || ended > 60 {
			t.Fatalf("%d tasks have ended, and no more do: %+v", ended, m.Stats())
		}
	}
	if s := m.Stats(); s.Ended != 51 || s.Parked != 1 {
		t.Errorf("%+v", s)
	}
}
