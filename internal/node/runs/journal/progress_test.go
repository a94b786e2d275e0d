package journal

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// unitsOfRecords returns a journal with one unit for each record.
func unitsOfRecords(records ...Record) (units [][]byte) {
	var u Unit
	for i := range records {
		u.Add(&records[i])
		units = append(units, u.Bytes(int64(i)))
	}
	return units
}

func TestCutProgress(t *testing.T) {
	records := []Record{{Kind: Planned, Shape: &Plan{Name: "p", Steps: []Step{{Name: "a"}, {Name: "b"}, {Name: "c"}}}}}
	for number := range uint64(1000) {
		for _, step := range []string{"a", "b", "c"} {
			records = append(records, Progress{Number: number + 1, Value: "old"}.Record(0, step, "k"))
		}
	}
	records = append(records, Progress{Number: 1001, Losses: 2, Value: "last"}.Record(0, "a", "k"), Progress{Number: 1001, Losses: 1}.Record(0, "b", "k"))

	// The latest record of c is where a fold cannot reach it.
	units := append(unitsOfRecords(records...), Bundle(unitsOfRecords(Progress{Number: 1001, Value: "bundled"}.Record(0, "c", "k"))))
	rest, latest := CutProgress(units)
	if len(rest) != 2 || len(latest) > 100 {
		t.Fatalf("%d units stay, and %d bytes of progress", len(rest), len(latest))
	}

	plain, _ := Unbundle(append(rest, latest))
	h, err := Read(plain)
	if err != nil {
		t.Fatal(err)
	}
	if p := h.Progress(0, "a", "k"); p.Losses != 2 || h.Progress(0, "b", "k").Number != 0 {
		t.Errorf("step a has %+v, or step b has kept a record", p)
	}
	for step, want := range map[string]string{"a": "last", "b": "", "c": "bundled"} {
		if got := h.Progress(0, step, "k").Value; got != want {
			t.Errorf("step %s has %q, want %q", step, got, want)
		}
	}
}

// A journal that is rewritten keeps only the last attempt of a step. That needs the input, and no progress stays.
func TestInputOnce_SurvivesRewrites(t *testing.T) {
	shape := &Plan{Name: "p", Steps: []Step{
		{Name: "a", Kind: "k", Computed: true, Policy: true, Backoff: backoff.Policy{Total: time.Hour}},
		{Name: "b", Kind: "k", After: []uint32{0}},
	}}
	failed := Report{Outcome: wire.Clean, Over: true}
	units := unitsOfRecords(
		Record{Kind: Planned, Shape: shape},
		Record{Kind: Sent, Input: []byte("in"), HasInput: true},
		Progress{Number: 1, Value: "row"}.Record(0, "a", "k"),
		Record{Kind: Reported, Report: failed},
		Record{Kind: Sent, Number: 1},
		Record{Kind: Reported, Number: 1, Report: Report{Outcome: wire.OK, Over: true}},
		Record{Kind: Sent, Step: 1, Number: 2},
		Record{Kind: Reported, Step: 1, Number: 2, Report: failed},
	)

	forked, forkErr := Fork(units, "r", "b")
	retried, err := Retry(units, "r", [][]string{{"ok", "failed"}}, "no", 9)
	if forkErr != nil || err != nil {
		t.Fatal(forkErr, err)
	}
	for name, rewritten := range map[string][][]byte{"fork": forked, "retry": retried.Units} {
		h, err := Read(rewritten)
		if err != nil || string(h.Plans[0].Facts()[0].Input) != "in" || h.HasProgress() || h.Plans[0].Shape.Steps[0].Backoff.Total != time.Hour {
			t.Errorf("the %s: %+v, %v", name, h, err)
		}
	}
}
