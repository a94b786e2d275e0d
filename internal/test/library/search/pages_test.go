package search_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// readPage returns a page of a list, as a gateway reads it, and the cursor of the next one.
func readPage(ctx context.Context, n *distgear.Node, q record.Query, after string, limit int) (page []string, next string, err error) {
	var last string
	err = nodeapi.Of(n).ListRuns(ctx, q, after, func(rec record.Run, cursor func() string) bool {
		if len(page) == limit {
			next = last
			return false
		}
		page, last = append(page, fmt.Sprint(rec.ID, ":", rec.State)), cursor()
		return true
	})
	return page, next, err
}

// readPages returns the sorted runs of all pages. It calls between after each page.
func readPages(t *testing.T, n *distgear.Node, q record.Query, limit int, between func()) string {
	t.Helper()
	var all []string
	for after, more := "", true; more; more = after != "" {
		page, next, err := readPage(t.Context(), n, q, after, limit)
		must.OK(t, err)
		all, after = append(all, page...), next
		between()
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestPagesHaveEachRunOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		release := make(chan struct{})
		defer close(release)
		order := failsIfNegative("order")
		plain := &event{Name: "plain", On: order.On}
		book := &distgear.Action[int, int]{
			Name: "book", Do: func(context.Context, int) (int, error) { return 0, nil },
			Undo: func(context.Context, distgear.Did[int, int]) error { <-release; return nil },
		}
		fail := &distgear.Action[int, int]{Name: "fail", Do: func(context.Context, int) (int, error) { return 0, distgear.Clean(errors.New("no")) }}
		undoing := &event{Name: "undoing", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			p := distgear.Plan{Name: "p", Rollback: true}
			fail.Step(&p, distgear.Any(), 0, book.Step(&p, distgear.Any(), 0))
			return 0, r.Do(ctx, &p)
		}}
		n := start(order, plain, undoing, book, fail)

		// Only its owner knows that this run rolls back. It is the ledger's oldest run, and that node's newest.
		raise(t, n, undoing, "late", 0, distgear.Delay(10*time.Second))
		want := []string{"late:rolling back"}
		for i := range 4 {
			for range 2 { // these begin at the same time
				id := fmt.Sprint(len(want))
				raise(t, n, plain, "plain"+id, 1)
				raise(t, n, order, "failed"+id, -1)
				raise(t, n, order, "open"+id, 1, distgear.Delay(time.Hour))
				want = append(want, "plain"+id+":ok", "failed"+id+":failed", "open"+id+":waiting")
			}
			testkit.Elapse(time.Duration(i) * time.Second)
		}
		testkit.Elapse(5 * time.Second)
		slices.Sort(want)

		for _, limit := range []int{1, 2, 7, 100} {
			must.Equal(t, fmt.Sprint("pages of ", limit), readPages(t, n, record.Query{}, limit, func() {}), strings.Join(want, " "))
		}
		several := record.Query{Events: []string{"order", "plain", "undoing"}, States: states{record.OK, record.Waiting, record.RollingBack}}
		notFailed := slices.DeleteFunc(slices.Clone(want), func(s string) bool { return strings.HasSuffix(s, ":failed") })
		must.Equal(t, "several queries", readPages(t, n, several, 3, func() {}), strings.Join(notFailed, " "))

		raiseMore := func() {
			testkit.Elapse(time.Millisecond)
			raise(t, n, order, fmt.Sprint("new", time.Now().UnixMilli()), 1)
		}
		must.Equal(t, "while runs are raised", readPages(t, n, record.Query{}, 3, raiseMore), strings.Join(want, " "))
	})
}

func TestALaterPageBeginsAtItsCursor(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, order := t.Context(), failsIfNegative("order")
		c := network.New(testcluster.Handling(order))
		for i := range 30 {
			raise(t, c.Here(), order, fmt.Sprint("o", i), 1, distgear.Delay(time.Hour))
		}
		_, next, err := readPage(ctx, c.Here(), record.Query{}, "", 20)
		must.OK(t, err)

		other := network.Join(distgear.Config{Name: "other", Hub: c.Here().HubURL()})
		var afters []string
		editQueries(other, func(q *ledger.Query) {
			if q.Runs != nil {
				afters = append(afters, q.After)
			}
		})
		page, _, err := readPage(ctx, other, record.Query{}, next, 20)
		must.OK(t, err)
		if len(page) != 10 || page[0] != "o9:waiting" || len(afters) != 1 || afters[0] == "" {
			t.Errorf("another node continues with %q, and has asked the hub for the pages after %q", page, afters)
		}

		// The runs of a node that does not answer might be before the cursor.
		network.Delay(c.Name(0), 4*time.Second)
		page, next, err = readPage(ctx, other, record.Query{}, "", 20)
		network.Delay(c.Name(0), 0)
		must.OK(t, err)
		must.Equal(t, "runs without those of a silent node", len(page), 20)
		_, _, err = readPage(ctx, other, record.Query{}, next, 20)
		wantInvalid(t, err, "may lack runs", "again")
	})
}

// The ledger has two states for a waiting run: its time has not come, or it has and the run has no owner.
func TestASearchFindsRunsThatChangeBetweenItsStates(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		const many = 1100 // more than a page
		order := &event{Name: "order", Durable: true, Limits: distgear.Limits{Concurrency: 1}, On: func(ctx context.Context, r *run, _ int) (int, error) {
			return 0, r.Sleep(ctx, time.Hour)
		}}
		n := start.Handling(order)
		for i := range many {
			raise(t, n, order, fmt.Sprint("o", i), 0, distgear.Delay(10*time.Second))
		}

		found := 0
		for _, err := range n.SearchRuns(t.Context(), record.Query{States: states{record.Waiting}}) {
			must.OK(t, err)
			if found++; found == 1 {
				testkit.Elapse(15 * time.Second)
			}
		}
		must.Equal(t, "waiting runs", found, many)
	})
}

func TestPagesLackNoRunThatStartsEndsOrIsArchived(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		ctx, order := t.Context(), failsIfNegative("order")
		large := &distgear.Event[string, int]{Name: "large", Durable: true, On: func(context.Context, *run, string) (int, error) { return 0, nil }}
		n := start.Handling(order, large)

		var want []string
		for i := range 12 {
			id := fmt.Sprintf("o%02d", i)
			raise(t, n, order, id, i%2-1, distgear.Label("shop", "tea"), distgear.Delay(time.Duration(i%4)*time.Second))
			want = append(want, id)
		}

		changes := []func(){
			settle,
			func() {
				repair(t, n, record.Repair{Action: record.RepairRetry, Query: record.Query{States: states{record.Failed}}, Reason: "mended"})
			},
			func() { // these fill the hub's memory
				for range 600 {
					must.Result(t, must.Raise(t, n, large, strings.Repeat("x", 60<<10)))
				}
			},
		}
		var got []string
		q := record.Query{Labels: labels{"shop": "tea"}, States: states{record.Waiting, record.Running, record.OK, record.Failed}}
		for after, more := "", true; more; more = after != "" {
			page, next, err := readPage(ctx, n, q, after, 2)
			must.OK(t, err)
			for _, run := range page {
				got = append(got, run[:len("o00")])
			}
			if after = next; len(changes) > 0 {
				changes[0]()
				changes = changes[1:]
			}
		}

		slices.Sort(got)
		must.Equal(t, "runs", strings.Join(slices.Compact(got), " "), strings.Join(want, " "))
		if len(got) == len(want) {
			t.Error("no run has come again from the archive")
		}
	})
}
