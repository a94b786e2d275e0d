package timing_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

// A deployment is a hub, and the releases of a program that has one schedule of events and one of tasks.
type deployment struct {
	*testcluster.Network
	t    *testing.T
	hub  *distgear.Node
	bill *event
	mail *distgear.Action[string, string]

	timetable string
	keys      string
	runs      atomic.Int64 // and tasks
}

func deploy(t *testing.T, body func(t *testing.T, d *deployment)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		d := &deployment{Network: network, t: t, hub: network.StartHub("hub", 3*time.Second), timetable: "@every 5s"}
		d.bill = &event{Name: "bill", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) { d.runs.Add(1); return "", nil }}
		d.mail = &distgear.Action[string, string]{Name: "mail", Do: func(context.Context, string) (string, error) { d.runs.Add(1); return "", nil }}
		body(t, d)
	})
}

// wantTimes waits until a time after the test's first midnight, and checks how many due times have run by then.
func (d *deployment) wantTimes(at time.Duration, want int64, when string) {
	d.t.Helper()
	testkit.Elapse(time.Until(time.Now().Truncate(24 * time.Hour).Add(at)))
	must.Equal(d.t, "the runs and tasks "+when, d.runs.Load(), 2*want)
}

func (d *deployment) declare(n *distgear.Node, name string) *executor.Executor {
	ex := executor.Config{Durable: true}.New(n, "post")
	if name != "" {
		must.OK(d.t, schedule.EveryWith(d.t.Context(), n, name, d.timetable, d.bill, "all", schedule.Config{}))
		must.OK(d.t, executor.Every(d.t.Context(), ex, executor.ScheduleID(name), d.timetable, d.mail, "all"))
	}
	return ex
}

// start starts a node that declares its schedules under a name, and gives it time.
func (d *deployment) start(node cluster.NodeName, name string, handlers ...distgear.Handler) *distgear.Node {
	n := d.Join(distgear.Config{Name: node, Hub: d.hub.HubURL(), Handlers: append(handlers, d.bill), EncryptionKeys: d.keys})
	ex := d.declare(n, name)
	go func() { _ = ex.Work(d.t.Context(), 1, d.mail) }() // until the node leaves
	testkit.Elapse(time.Second)
	return n
}

// wantUndeclared waits for more than the ledger does, and then compares what the list and doctor report.
func (d *deployment) wantUndeclared(when string, names ...string) {
	d.t.Helper()
	testkit.Elapse(25 * time.Second)

	var listed []string
	for s, err := range schedules.List(d.t.Context(), d.hub, "") {
		if must.OK(d.t, err); s.Undeclared {
			listed = append(listed, s.FullName().String())
		}
	}
	must.Equal(d.t, "the list "+when, strings.Join(listed, " "), strings.Join(names, " "))

	h, err := shared.Doctor(d.t.Context(), d.hub)
	must.OK(d.t, err)
	var found []string
	for _, f := range h.Findings {
		if f.Code == "undeclared" {
			found = append(found, strings.Split(f.What, `"`)[1])
		}
	}
	must.Equal(d.t, "doctor "+when, strings.Join(found, " "), strings.Join(names, " "))
}

func TestARenamedScheduleIsReported(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		old := d.start("old", "nightly")
		d.start("new", "invoices")
		d.wantUndeclared("while both releases run")

		must.OK(t, old.Leave(t.Context()))
		d.wantUndeclared("after the deploy", "nightly", "post/nightly")

		d.start("back", "nightly")
		d.wantUndeclared("after a rollback")
	})
}

func TestARenamedScheduleStops(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		d.timetable = "* * * * *"
		old := d.start("old", "nightly")
		d.wantTimes(115*time.Second, 1, "before the deploy")

		renamed := d.start("new", "invoices")
		must.OK(t, old.Leave(t.Context()))
		d.wantTimes(125*time.Second, 2, "just after the deploy")
		d.wantTimes(185*time.Second, 3, "a minute later")

		back := d.start("back", "nightly")
		must.OK(t, renamed.Leave(t.Context()))
		d.wantTimes(200*time.Second, 3, "after a rollback")
		d.wantTimes(245*time.Second, 4, "a minute after the rollback")

		// An operator keeps the other name too. It makes up for the time that it has held.
		must.OK(t, schedule.Resume(t.Context(), back, "invoices"))
		must.OK(t, executor.Config{Durable: true}.New(back, "post").ResumeSchedule(t.Context(), "invoices"))
		d.wantTimes(250*time.Second, 5, "after it is resumed")
		d.wantUndeclared("after it is resumed")
		d.wantTimes(305*time.Second, 7, "with both names")
	})
}

func TestARenamedScheduleRunsOnceWhileReleasesOverlap(t *testing.T) {
	for _, c := range []struct{ timetable, name, keys string }{
		{"* * * * *", "invoices", ""},
		{"* * * * *", "reminders", ""}, // it sorts after the old name
		{"@every 1m", "invoices", ""},
		{"* * * * *", "invoices", strings.Repeat("12", 32)},
	} {
		deploy(t, func(t *testing.T, d *deployment) {
			d.timetable, d.keys = c.timetable, c.keys
			old := d.start("old", "nightly")
			d.wantTimes(90*time.Second, 1, "before the deploy")
			d.start("new", c.name)
			d.wantTimes(230*time.Second, 3, fmt.Sprint("while both releases run, with ", c))
			must.OK(t, old.Leave(t.Context()))
			d.wantTimes(290*time.Second, 4, fmt.Sprint("after the deploy, with ", c))
		})
	}
}

func TestARenamedScheduleRepeatsNoTimeAfterAnOutage(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		d.timetable = "* * * * *"
		d.start("old", "nightly")
		d.start("new", "invoices")
		d.Cut("old")
		d.wantTimes(70*time.Second, 1, "while the old release is cut off")
		d.Heal("old")
		d.wantTimes(110*time.Second, 1, "in its new session")
		d.wantTimes(130*time.Second, 2, "at the next time")
	})
}

// The nodes that declare a schedule need not be those that run it.
func TestARenamedScheduleOfAnotherProgramStops(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		d.timetable = "* * * * *"
		d.start("worker", "")
		old := d.JoinHub(d.hub, "old")
		d.declare(old, "nightly")
		d.wantTimes(90*time.Second, 1, "before the deploy")

		must.OK(t, old.Leave(t.Context()))
		d.declare(d.JoinHub(d.hub, "new"), "invoices")
		d.wantTimes(200*time.Second, 3, "after the deploy")
		d.wantUndeclared("after the deploy", "nightly", "post/nightly")
	})
}

func TestARenamedScheduleDoesNotOverlapItself(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		release := make(chan struct{})
		var runs atomic.Int64
		backup := &event{Name: "backup", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) {
			runs.Add(1)
			<-release
			return "", nil
		}}
		for _, name := range []string{"old", "new"} {
			n := d.JoinHub(d.hub, cluster.NodeName(name), backup)
			must.OK(t, schedule.EveryWith(t.Context(), n, name, "* * * * *", backup, "", schedule.Config{Overlap: schedule.Wait}))
			testkit.Elapse(65 * time.Second)
		}
		blocked := runs.Load()
		close(release)
		testkit.Elapse(5 * time.Second)
		must.Equal(t, "the runs before and after the first has ended", [2]int64{blocked, runs.Load()}, [2]int64{1, 2})
	})
}

func TestEqualSchedulesOfOneProgramBothRun(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		d.timetable = "* * * * *"
		first := d.start("first", "a")
		d.declare(first, "b")
		d.wantTimes(90*time.Second, 2, "at first")

		second := d.start("second", "a")
		d.declare(second, "b")
		d.wantTimes(150*time.Second, 4, "during a deploy")

		must.OK(t, errors.Join(first.Leave(t.Context()), second.Leave(t.Context())))
		d.wantTimes(190*time.Second, 4, "during an outage")
		d.declare(d.start("third", "a"), "b")
		d.wantTimes(200*time.Second, 6, "after the outage")
	})
}

// One run makes up for several missed times, and the schedule counts the others.
func TestMissedTimesAreCounted(t *testing.T) {
	for _, timetable := range []string{"* * * * *", "@every 1m"} {
		deploy(t, func(t *testing.T, d *deployment) {
			for name, missed := range map[string]schedule.Missed{"one": schedule.CatchUp, "none": schedule.LeaveOut, "all": schedule.CatchUpAll} {
				must.OK(t, schedule.EveryWith(t.Context(), d.hub, name, timetable, d.bill, name, schedule.Config{Missed: missed}))
			}
			testkit.Elapse(330 * time.Second)
			d.start("worker", "")

			for name, want := range map[string]uint64{"one": 4, "none": 5, "all": 0} {
				s, err := schedule.Find(t.Context(), d.hub, name)
				must.OK(t, err)
				must.Equal(t, "the skipped times of "+name+" with "+timetable, s.Skipped, want)
			}
			must.Equal(t, "the runs", d.runs.Load(), 1+5)
		})
	}
}

func TestADeployKeepsDeclaredTimes(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		d.timetable = "* * * * *"
		first := d.start("first", "nightly")
		d.wantTimes(59*time.Second, 0, "at first")
		second := d.start("second", "nightly")
		must.OK(t, first.Leave(t.Context()))
		d.wantTimes(115*time.Second, 1, "after a rolling deploy")

		// The time comes after the next node has begun to work, and before it declares its schedules.
		must.OK(t, second.Leave(t.Context()))
		third := d.JoinHub(d.hub, "third", d.bill)
		ex := executor.Config{Durable: true}.New(third, "post")
		go func() { _ = ex.Work(t.Context(), 1, d.mail) }() // until the node leaves
		testkit.Elapse(8 * time.Second)
		must.OK(t, schedule.EveryWith(t.Context(), third, "nightly", d.timetable, d.bill, "all", schedule.Config{Missed: schedule.LeaveOut}))
		must.OK(t, executor.Every(t.Context(), ex, "nightly", d.timetable, d.mail, "all"))
		d.wantTimes(125*time.Second, 2, "after a slow restart")
		d.wantTimes(185*time.Second, 3, "a minute after the restart")
	})
}

func TestAnOutageLeavesSchedulesDeclared(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		n := d.start("first", "nightly")
		d.Cut("first")
		d.wantUndeclared("while the node is cut off")
		d.Heal("first")
		d.wantUndeclared("in its new session")

		must.OK(t, n.Leave(t.Context()))
		d.wantUndeclared("while nothing runs")
		d.start("second", "nightly")
		d.wantUndeclared("after a restart")
	})
}

func TestSchedulesThatAreMadeOnceAreNotReported(t *testing.T) {
	deploy(t, func(t *testing.T, d *deployment) {
		var n *distgear.Node
		subscribe := &distgear.Action[string, string]{Name: "subscribe", Do: func(ctx context.Context, customer string) (string, error) {
			return "", schedule.EveryWith(ctx, n, customer, "@daily", d.bill, customer, schedule.Config{})
		}}
		n = d.start("first", "nightly", subscribe)
		_, err := subscribe.Call(t.Context(), n, distgear.Any(), "ann") // just after the start
		must.OK(t, err)

		tool := d.JoinHub(d.hub, "tool")
		must.OK(t, schedule.EveryWith(t.Context(), tool, "by-hand", "@daily", d.bill, "", schedule.Config{}))
		must.OK(t, tool.Leave(t.Context()))
		testkit.Elapse(10 * time.Second)
		must.OK(t, schedule.EveryWith(t.Context(), n, "bob", "@daily", d.bill, "bob", schedule.Config{}))

		must.OK(t, n.Leave(t.Context()))
		d.start("second", "nightly")
		d.wantUndeclared("after a deploy")
	})
}
