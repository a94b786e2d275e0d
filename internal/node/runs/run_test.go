package runs

import (
	"strings"
	"testing"
)

// The stacks of steps that panicked count towards maxFinishedBytes.
func TestRunSizeCountsStacks(t *testing.T) {
	d := &drive{steps: make([]stepState, 2)}
	r := &Run{plans: []runPlan{{plan: new(Plan)}, {plan: new(Plan), drive: d}}}
	before := r.size()

	stack := strings.Repeat("x", 4096)
	d.steps[0].stack, d.steps[1].stack = stack, stack
	if got, want := r.size()-before, 2*len(stack); got != want {
		t.Errorf("the stacks add %d bytes, want %d", got, want)
	}
}
