package search_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

type (
	run    = distgear.Run
	event  = distgear.Event[int, int]
	labels = map[string]string
	states = []record.RunState
)

// everywhere runs body in fake time, on a node that is alone and in a cluster. start starts the nodes.
func everywhere(t *testing.T, body func(t *testing.T, start func(...distgear.Handler) *distgear.Node)) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) { body(t, start.Handling) })
}

func wantInvalid(t *testing.T, err error, texts ...string) {
	t.Helper()
	must.Fail(t, err, distgear.ErrInvalid, texts...)
}

// settle lets all runs go as far as they can. Those that wait have left their nodes then.
func settle() { testkit.Elapse(3 * time.Second) }

func raise(t *testing.T, n *distgear.Node, e *event, id string, in int, opts ...distgear.RaiseOption) *distgear.Future[int] {
	t.Helper()
	return must.Raise(t, n, e, in, append(opts, distgear.ID(id))...)
}

// search returns the sorted IDs of the runs that match.
func search(t *testing.T, n *distgear.Node, q record.Query) string {
	t.Helper()
	var ids []string
	for rec, err := range n.SearchRuns(t.Context(), q) {
		must.OK(t, err)
		ids = append(ids, string(rec.ID))
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// failsIfNegative returns an event that ends at once.
func failsIfNegative(name string) *event {
	return &event{Name: name, Durable: true, On: func(_ context.Context, _ *run, in int) (int, error) {
		if in < 0 {
			return 0, errors.New("negative")
		}
		return in, nil
	}}
}

func TestSearchFindsOpenEndedAndArchivedRuns(t *testing.T) {
	const ann = "Ann = Müller, 安 <b>"
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		order, refund := failsIfNegative("order"), failsIfNegative("refund")
		large := &distgear.Event[string, int]{Name: "large", Durable: true, On: func(context.Context, *run, string) (int, error) { return 0, nil }}
		n := start(order, refund, large)

		raise(t, n, order, "old-ok", 1, distgear.Label("customer", ann), distgear.Label("shop", "tea"))
		raise(t, n, order, "old-failed", -1, distgear.Label("customer", ann))
		raise(t, n, refund, "old-refund", 1, distgear.Label("customer", ann))
		raise(t, n, order, "old-longer", 1, distgear.Label("customer", ann+"!"), distgear.Label("shop", "tea"))
		settle()
		middle := time.Now()
		settle()

		// These fill the hub's memory, and more than the first page.
		const many = 600
		var wg sync.WaitGroup
		for part := range 4 {
			wg.Go(func() {
				for i := part; i < many; i += 4 {
					if f, err := large.Raise(t.Context(), n, strings.Repeat("x", 60<<10), distgear.Label("shop", "bulk")); err == nil {
						<-f.Done()
					}
				}
			})
		}
		wg.Wait()
		raise(t, n, order, "new-failed", -1, distgear.Label("customer", ann))
		raise(t, n, order, "open", 1, distgear.Label("customer", ann), distgear.Delay(time.Hour))
		settle()

		for want, q := range map[string]record.Query{
			"new-failed old-failed old-ok old-refund open": {Labels: labels{"customer": ann}},
			"old-ok":                {Labels: labels{"customer": ann, "shop": "tea"}},
			"new-failed old-failed": {Labels: labels{"customer": ann}, States: states{record.Failed}},
			"old-refund":            {Labels: labels{"customer": ann}, Events: []string{"refund"}},
			"open":                  {Labels: labels{"customer": ann}, States: states{record.Waiting, record.Cancelled}},
			"new-failed open":       {After: middle, Events: []string{"order"}},
			"":                      {Labels: labels{"customer": "Ann"}},

			"old-failed old-longer old-ok old-refund": {Before: middle},
		} {
			must.Equal(t, fmt.Sprint(q), search(t, n, q), want)
		}
		must.Equal(t, "runs with the common label", len(slices.Compact(strings.Fields(search(t, n, record.Query{Labels: labels{"shop": "bulk"}})))), many)
		must.Equal(t, "label of an archived run", must.FindRun(t, n, "old-ok").Labels["customer"], ann)
	})
}

func TestLabelsOfHandlersChildrenForksAndSchedules(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		ctx, child := t.Context(), failsIfNegative("child")
		var duringReplay []string
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, in int) (int, error) {
			err := errors.Join(r.Label("stage", "new"), r.Label("draft", ""))
			if rec, findErr := r.Node().FindRun(ctx, r.ID()); findErr == nil && r.ID() == "o" {
				duringReplay = append(duringReplay, rec.Labels["stage"])
			}

			p := distgear.Plan{Name: "p"}
			child.Step(&p, distgear.Any(), in)
			if err := errors.Join(err, r.Label("stage", "paid"), r.Do(ctx, &p)); err != nil {
				return 0, err
			}
			return 0, r.Sleep(ctx, 10*time.Second)
		}}
		n := start(order, child)

		f := raise(t, n, order, "o", 1, distgear.Label("customer", "ann"), distgear.Label("draft", "yes"))
		settle()
		must.Equal(t, "by the handler's label", search(t, n, record.Query{Labels: labels{"stage": "paid", "customer": "ann"}}), "o o/p/child/do")
		<-f.Done()
		must.Equal(t, "the stage in each call of the handler", fmt.Sprint(duringReplay), "[new paid]")
		if got := must.FindRun(t, n, "o").Labels; !maps.Equal(got, labels{"customer": "ann", "stage": "paid"}) {
			t.Errorf("labels: %v", got)
		}

		_, err := n.ForkRun(ctx, "o", "child", nil, distgear.ID("fork"), distgear.Label("by", "bob"))
		must.OK(t, err)
		settle()
		must.Equal(t, "the fork", search(t, n, record.Query{Labels: labels{"by": "bob", "customer": "ann"}}), "fork fork/p/child/do")

		must.OK(t, schedule.EveryWith(ctx, n, "often", "* * * * *", order, 1, schedule.Config{}))
		raise(t, n, child, "often@1", 1)
		_, err = schedule.Run(ctx, n, "often")
		must.OK(t, err)
		testkit.Elapse(time.Minute)
		must.Equal(t, "runs of the schedule, with children", len(strings.Fields(search(t, n, record.Query{Labels: labels{"schedule": "often"}}))), 4)
	})
}

func TestBadLabelsQueriesAndRepairsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		tagger := &event{Name: "tagger", Durable: true, On: func(_ context.Context, r *run, _ int) (n int, _ error) {
			for ; r.Label(fmt.Sprint("name", n), "v") == nil; n++ {
			}
			return n, nil
		}}
		plain := &event{Name: "plain", On: func(_ context.Context, r *run, _ int) (int, error) { return 0, r.Label("a", "b") }}
		n := geartest.Alone(t, testcluster.Handling(tagger, plain)).Here()

		_, err := tagger.Raise(ctx, n, 0, distgear.Label("a=b", "v"), distgear.Label("c", "x\ny"), distgear.Label("d", strings.Repeat("x", 257)))
		wantInvalid(t, err, "Label", `"a=b"`, `"c"`, `"d"`)
		_, err = plain.Raise(ctx, n, 0, distgear.Label("a", "b"))
		wantInvalid(t, err, "durable")
		_, err = raise(t, n, plain, "p", 0).Wait(ctx)
		wantInvalid(t, err, "not durable")
		set, err := raise(t, n, tagger, "t", 0, distgear.Label("a", "b")).Wait(ctx)
		must.OK(t, err)
		must.Equal(t, "labels that the handler could add", set, 15)

		for _, err = range n.SearchRuns(ctx, record.Query{Labels: labels{"a": ""}, States: states{"done"}, After: time.Now(), Before: time.Unix(1, 0)}) {
		}
		wantInvalid(t, err, "Labels", "States", "Before")
		_, err = n.RepairRuns(ctx, record.Repair{Action: record.RepairResolve}, nil)
		wantInvalid(t, err, "Query is empty", "Reason", "How")
	})
}
