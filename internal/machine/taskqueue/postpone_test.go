package taskqueue

import (
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// Otherwise dropVoidTimers would stall the ledger for as many timers as there are tasks.
func TestPostpone_LeavesFewVoidTimers(t *testing.T) {
	const tasks = 5000
	m, out := New[int](Limits{}, 0), &Out[int]{}
	m.SetSweeping(true)
	for i := range tasks {
		m.Submit(out, machine.Who{}, SubmitOptions{}, []Item[int]{{Task: &Task[int]{}, Spec: Spec{ID: strconv.Itoa(i), Kind: "k", NotBefore: 1000}}})
	}

	for i := range 10 * tasks {
		m.Postpone(m.Find(strconv.Itoa(1+i%(tasks-1))), i, int64(2000+i))
		if len(m.timers) > 3*tasks/2 {
			t.Fatalf("%d timers for %d tasks", len(m.timers), tasks)
		}
	}
}
