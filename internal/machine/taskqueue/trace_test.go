package taskqueue

import (
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

func TestTrace_OutlivesASnapshotAndIsNoBatch(t *testing.T) {
	m := New[string](Limits{}, 0)
	for _, s := range []Spec{{ID: "plain", Kind: "k"}, {ID: "retained", Kind: "k", Retain: 5}, {ID: "batched", Kind: "k", Batch: "b"}} {
		s.SetTrace("of " + s.ID)
		m.Submit(&Out[string]{}, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: s}})
	}

	restored := New[string](Limits{}, 0)
	snapshot := m.AppendBinary(nil, func(b []byte, _ string) []byte { return b })
	if err := restored.Restore(snapshot, func([]byte) (string, error) { return "", nil }); err != nil {
		t.Fatal(err)
	}

	for id, want := range map[string][2]string{"plain": {"of plain", ""}, "retained": {"of retained", ""}, "batched": {"", "b"}} {
		if task := restored.Find(id); [2]string{task.Trace(), task.Batch()} != want {
			t.Errorf("%s has the trace %q and the batch %q", id, task.Trace(), task.Batch())
		}
	}
}
