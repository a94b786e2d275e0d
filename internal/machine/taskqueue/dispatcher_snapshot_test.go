package taskqueue

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// Each kind has a class for each set of labels and for each stage, so a cluster can have many.
func TestRestore_KeepsMoreThanAThousandClasses(t *testing.T) {
	const tasks = 2*minClasses + 1
	m := &gatedMachine{Machine: New[string](Limits{}, 0)}
	m.UseGates()
	for i := range tasks {
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: Spec{Kind: "job" + strconv.Itoa(i)}}})
	}

	appendVal := func(b []byte, v string) []byte { return append(b, v...) }
	snapshot := m.AppendBinary(nil, appendVal)
	restored := &gatedMachine{Machine: New[string](Limits{}, 0)}
	if err := restored.Restore(snapshot, func(b []byte) (string, error) { return string(b), nil }); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(restored.AppendBinary(nil, appendVal), snapshot) {
		t.Error("the restored machine writes another snapshot")
	}

	restored.SetOffer(&restored.out, 1, Offer{Kinds: []string{"job0", "job" + strconv.Itoa(tasks-1)}, Slots: 2})
	if leased := len(restored.takeLeased()); leased != 2 {
		t.Errorf("%d tasks are leased, want the first and the last", leased)
	}
}
