package executor_test

import (
	"context"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
)

// TestEncodeAll: the tasks of a process that is alone are given, and return, what would have travelled.
func TestEncodeAll(t *testing.T) {
	type part struct {
		Number int
		note   string `json:"-"`
	}
	turn := &distgear.Action[part, part]{Name: "turn", Do: func(_ context.Context, p part) (part, error) { return part{len(p.note), "made here"}, nil }}
	for encoded, want := range map[bool]part{false: {len("as it is"), "made here"}, true: {}} {
		n := geartest.Alone(t, geartest.Nodes{EncodeAll: encoded}).Here()
		ex := executor.New(n, "parts")
		f, err := executor.Submit(t.Context(), ex, turn, part{5, "as it is"})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := f.Wait(t.Context()); got != want || err != nil {
			t.Errorf("EncodeAll %t: %+v, %v", encoded, got, err)
		}
	}
}
