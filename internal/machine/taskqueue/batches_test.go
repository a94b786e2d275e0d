package taskqueue

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

func TestBatches_KeptForTheirTime(t *testing.T) {
	m := New[string](Limits{MaxRetained: 2, Retain: 1000}, 0)
	m.KeepAll(nil)

	var out Out[string]
	submit := func(batch string) *Task[string] {
		items := []Item[string]{{Task: &Task[string]{}, Spec: Spec{Kind: "k", Batch: batch}}}
		if n, _ := m.Submit(&out, machine.Who{}, SubmitOptions{}, items); n == 0 {
			return nil
		}
		return items[0].Task
	}

	for i := range 5 {
		if err := m.Cancel(&out, submit(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	if b := m.batches["0"]; b == nil || b.failed != 1 {
		t.Fatalf("the first batch: %+v", b)
	}

	submit("open")
	m.endedBatches = append(m.endedBatches, make([]endedBatch, maxKeptInMemory-len(m.endedBatches))...)
	if submit("new") != nil || submit("open") == nil || submit("") == nil {
		t.Error("at the bound, just the tasks of new batches must be refused")
	}

	m.Tick(&out, 2000)
	if submit("new") == nil {
		t.Error("no room after the time of the ended batches")
	}
}

func TestBatches_AnUnreadOneIsKeptAmongMany(t *testing.T) {
	m := New[string](Limits{Retain: 1000}, 0)
	m.KeepAll(nil)
	for range 200_000 {
		m.lastingBatches.push(lastingBatch{MaxTime, "other"})
	}

	b := m.findOrAddBatch("unread")
	b.ok, b.unread = 1, true
	if m.forgetUnlessKept(b); m.batches["unread"] == nil {
		t.Error("the batch is forgotten, and would count from 0 again")
	}
}
