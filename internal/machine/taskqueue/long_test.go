package taskqueue

import (
	"bytes"
	"math"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/machine"
)

// A replica that has loaded a snapshot goes on alike, also beyond the highest count of attempts.
func TestLong_TotalAcrossSnapshots(t *testing.T) {
	const worker, total = 2, 70_000
	save := func(m *Machine[string]) []byte {
		return m.AppendBinary(nil, func(b []byte, v string) []byte { return append(b, v...) })
	}

	var out Out[string]
	m := New[string](Limits{}, 0)
	m.Advance(1000)
	m.SetOffer(&out, worker, Offer{Slots: 1})
	spec := Spec{ID: "t", Kind: "k", Backoff: backoff.Policy{First: time.Millisecond, Growth: 1, Total: total * time.Millisecond}}
	m.Submit(&out, machine.Who{Session: 1}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: spec}})
	m.SetCheckpoint(worker, Lease{1, 1}, "row")
	m.SetCheckpoint(worker, Lease{1, 2}, "stale")

	now := int64(1000)
	for ; m.Find("t").State == Leased; now++ {
		m.HandleReports(&out, worker, []Report[string]{{Lease: Lease{1, m.Find("t").Epoch}, Outcome: Clean}})
		if now%10_000 == 0 {
			saved := save(m)
			m = New[string](Limits{}, 0)
			if err := m.Restore(saved, func(b []byte) (string, error) { return string(b), nil }); err != nil || !bytes.Equal(save(m), saved) {
				t.Fatalf("the snapshot is not restored: %v", err)
			}
		}
		m.Tick(&out, now+1)
		out.Reset()
	}

	if task := m.Find("t"); now-1 != 1000+total || task.State != Ended || task.Attempts != math.MaxUint16 || task.Checkpoint() != "row" {
		t.Errorf("at %d: %+v with the checkpoint %q", now, task, task.Checkpoint())
	}
}
