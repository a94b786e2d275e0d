package taskqueue

import (
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// A restored machine knows which programs have refused a task, and that it was parked for them.
func TestMisfits_OutlastASnapshot(t *testing.T) {
	for _, inParts := range []bool{false, true} {
		m := &gatedMachine{Machine: New[string](Limits{}, 0)}
		m.UseDeployRules()
		join := func(s machine.Session, program string) {
			m.SetParts(&m.out, s, []Part{{Number: 1, Offer: Offer{Slots: 1, Labels: map[string]string{ProgramLabel: program}}}})
		}
		want := func(state State, worker machine.Session) *Task[string] {
			t.Helper()
			var err error
			if m.Machine, err = readAgain(m.Machine, inParts); err != nil {
				t.Fatal(err)
			}
			m.LeaseReady(&m.out)

			task := m.Find("a")
			if task.State != state || task.Worker() != worker || task.Attempts != 0 || task.Labels() != "" {
				t.Fatalf("the task is %s at %d with the labels %q after %d attempts", task.StateName(), task.Worker(), task.Labels(), task.Attempts)
			}
			return task
		}
		refusal := Report[string]{Outcome: NeverRan, Misfit: true, Message: "no fit"}

		join(1, "v1")
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: Spec{ID: "a", Kind: "pay"}}})
		join(2, "v1")
		join(3, "v11")
		task := want(Leased, 1)
		m.report(task, refusal)
		task = want(Leased, 3)
		m.report(task, refusal)
		want(Parked, 0)

		join(4, "v11")
		if reason := want(Parked, 0).Reason(); reason != "no fit" {
			t.Errorf("the reason is %q", reason)
		}
		join(5, "v2")
		want(Leased, 5)
	}
}
