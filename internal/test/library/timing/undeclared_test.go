package timing_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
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

	mu  sync.Mutex
	log strings.Builder
}

func deploy(t *testing.T, body func(t *testing.T, d *deployment)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		body(t, &deployment{
			Network: network, t: t, hub: network.StartHub("hub", 3*time.Second),
			bill: &event{Name: "bill", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) { return "", nil }},
			mail: &distgear.Action[string, string]{Name: "mail", Do: func(context.Context, string) (string, error) { return "", nil }},
		})
	})
}

func (d *deployment) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.Write(line)
}

// start starts a node that declares its schedules under a name, and gives it time.
func (d *deployment) start(node cluster.NodeName, name string, handlers ...distgear.Handler) *distgear.Node {
	n := d.Join(distgear.Config{Name: node, Hub: d.hub.HubURL(), Handlers: append(handlers, d.bill), Logger: slog.New(slog.NewTextHandler(d, nil))})
	ex := executor.Config{Durable: true}.New(n, "post")
	must.OK(d.t, schedule.EveryWith(d.t.Context(), n, name, "@every 5s", d.bill, "", schedule.Config{}))
	must.OK(d.t, executor.Every(d.t.Context(), ex, executor.ScheduleID(name), "@every 5s", d.mail, ""))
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
		d.mu.Lock()
		log := d.log.String()
		d.mu.Unlock()
		if strings.Count(log, "schedule=nightly") != 1 || strings.Count(log, "schedule=post/nightly") != 1 {
			t.Errorf("the log is:\n%s", log)
		}

		d.start("back", "nightly")
		d.wantUndeclared("after a rollback")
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
