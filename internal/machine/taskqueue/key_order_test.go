package taskqueue

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// orderedMachine returns a machine with a worker, and three tasks of one key. The first is leased.
func orderedMachine(keyRunning int, idempotent bool) (m *gatedMachine, first *Task[string]) {
	m = &gatedMachine{Machine: New[string](Limits{KeyRunning: keyRunning}, 0)}
	m.UseDeployRules()
	m.SetKeyOrder(true)
	m.SetOffer(&m.out, 1, Offer{Slots: 1})

	// The order holds across actions and priorities.
	for _, spec := range []Spec{{ID: "1", Kind: "a"}, {ID: "2", Kind: "b", Priority: 1}, {ID: "3", Kind: "a"}} {
		spec.Key, spec.Retries, spec.Idempotent = "account", 1, idempotent
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: spec}})
	}
	return m, m.takeLeased()[0]
}

func (m *gatedMachine) report(t *Task[string], r Report[string]) {
	r.Lease = Lease{t.Number, t.Epoch}
	m.HandleReports(&m.out, t.Worker(), []Report[string]{r})
}

// finishLeased ends all tasks that get a lease, and returns their IDs in that order.
func (m *gatedMachine) finishLeased() (ids []string) {
	for leased := m.takeLeased(); len(leased) > 0; leased = m.takeLeased() {
		for _, t := range leased {
			ids = append(ids, t.ID)
			m.report(t, Report[string]{Outcome: OK})
		}
	}
	return ids
}

func TestKeyOrder_ATaskKeepsItsPlaceUntilItEnds(t *testing.T) {
	type step func(m *gatedMachine, t *Task[string])
	var (
		fail   step = func(m *gatedMachine, t *Task[string]) { m.report(t, Report[string]{Outcome: Clean, RetryAfter: 1000}) }
		snooze step = func(m *gatedMachine, t *Task[string]) {
			m.report(t, Report[string]{Outcome: Clean, Snoozed: true, RetryAfter: 1000})
		}
		lose step = func(m *gatedMachine, _ *Task[string]) {
			m.ExpireSession(&m.out, 1, "")
			m.SetOffer(&m.out, 2, Offer{Slots: 1, Kinds: []string{"b"}})
		}
		wait      step = func(m *gatedMachine, _ *Task[string]) { m.Tick(&m.out, 1000) }
		addWorker step = func(m *gatedMachine, _ *Task[string]) { m.SetOffer(&m.out, 2, Offer{Slots: 1}) }
		cancel    step = func(m *gatedMachine, t *Task[string]) { _ = m.Cancel(&m.out, t) }
		lift      step = func(m *gatedMachine, _ *Task[string]) { m.Configure(&m.out, Limits{}) }
		retry     step = func(m *gatedMachine, t *Task[string]) {
			_ = m.Retry(&m.out, t)
			addWorker(m, t)
		}
	)

	for name, c := range map[string]struct {
		idempotent bool
		stop, goOn step
		want       []string
	}{
		"retried":             {true, fail, wait, []string{"1", "2", "3"}},
		"snoozed":             {true, snooze, wait, []string{"1", "2", "3"}},
		"lost":                {true, lose, addWorker, []string{"1", "2", "3"}},
		"parked":              {false, lose, retry, []string{"1", "2", "3"}},
		"cancelled":           {true, fail, cancel, []string{"2", "3"}},
		"the limit is lifted": {true, fail, lift, []string{"2", "3"}},
	} {
		for _, snapshot := range []string{"none", "at once", "in parts"} {
			t.Run(name+"/"+snapshot, func(t *testing.T) {
				m, first := orderedMachine(1, c.idempotent)
				c.stop(m, first)
				if snapshot != "none" {
					var err error
					if m.Machine, err = readAgain(m.Machine, snapshot == "in parts"); err != nil {
						t.Fatal(err)
					}
				}

				m.LeaseReady(&m.out)
				if early := m.finishLeased(); early != nil {
					t.Fatalf("%q have run before the first task has ended", early)
				}
				if s := m.Stats(); m.Find("1").State != Ready && (len(s.Backlogs) > 0 || s.Oldest != 0) {
					t.Errorf("the tasks that wait for their key count as a backlog: %+v", s)
				}

				c.goOn(m, m.Find("1"))
				if got := m.finishLeased(); !slices.Equal(got, c.want) {
					t.Errorf("the order is %q, want %q", got, c.want)
				}
			})
		}
	}
}

func TestKeyOrder_APauseHoldsUpNothingElse(t *testing.T) {
	pause := Report[string]{Outcome: Clean, RetryAfter: 1000}

	m, first := orderedMachine(2, true)
	if m.report(first, pause); len(m.finishLeased()) != 2 {
		t.Error("a pause holds up a key of which two tasks may run at once")
	}

	m, first = orderedMachine(1, true)
	if m.report(first, Report[string]{Outcome: Clean, Permanent: true}); len(m.finishLeased()) != 2 {
		t.Error("a task that has failed for good holds up its key")
	}

	m, first = orderedMachine(1, true)
	m.report(first, pause)
	m.add(1, "another account")
	m.add(1, "")
	if got := len(m.finishLeased()); got != 2 {
		t.Errorf("%d of 2 tasks without that key have run", got)
	}

	// The parent of this one may have the only slot that the first task could get.
	m.Deepen(&m.out, 1, "", m.Find("3"))
	if got := m.finishLeased(); !slices.Equal(got, []string{"3"}) {
		t.Errorf("%q have run, want the task that another one waits for", got)
	}
}
