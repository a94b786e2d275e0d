package search_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole}) }

// The runs fail again, so only their notes keep the repetitions from retrying them once more.
func TestEachRunIsRetriedOnceWhileTheWriterIsKilled(t *testing.T) {
	const many = 300 // more than a repair works on at once
	ctx, w := t.Context(), &world{failures: map[string]error{"ship": distgear.Clean(errDown)}}
	charge, ship := w.action("charge", true), w.action("ship", false)
	order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		return 0, chain(ctx, r, "p", true, charge, ship)
	}}
	hubs := testcluster.Hubs(t, geartest.Hubs{Role: "hubs"})
	n := testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: []distgear.Handler{order, charge, ship}})

	r := record.Repair{Action: record.RepairRetry, Query: record.Query{Labels: labels{"shop": "tea"}}, Reason: "mended"}
	awaitRollbacks := func() {
		testkit.Eventually(t, "all runs are rolled back", func() bool {
			dry := record.Repair{Action: record.RepairCancel, Query: record.Query{Labels: r.Query.Labels, States: states{record.RolledBack}}, DryRun: true}
			sum, err := n.RepairRuns(ctx, dry, nil)
			return err == nil && sum.Matched == many
		})
	}
	for i := range many {
		raise(t, n, order, fmt.Sprint("o", i), 0, distgear.Label("shop", "tea"))
	}
	awaitRollbacks()
	w.calls()

	// The cursor of a list outlasts the writer, and the retries.
	var listed []string
	var cursor string
	listMore := func(limit int) {
		testkit.Eventually(t, "a page is complete", func() bool {
			page, next, err := readPage(ctx, n, record.Query{Labels: r.Query.Labels, States: states{record.RolledBack, record.OK}}, cursor, limit)
			if err == nil {
				listed, cursor = append(listed, page...), next
			}
			return err == nil
		})
	}
	listMore(many / 3)

	writer := hubs.Writer()
	kill := sync.OnceFunc(func() { hubs.Kill(writer) })
	testkit.Eventually(t, "a repetition of the repair finds nothing to do", func() bool {
		sum, err := n.RepairRuns(ctx, r, func(record.Repaired, record.RepairSummary) { kill() })
		if errors.Is(err, distgear.ErrInvalid) {
			t.Fatal(err)
		}
		return err == nil && sum.Skipped == many
	})
	awaitRollbacks()
	sum, err := n.RepairRuns(ctx, r, nil)
	must.OK(t, err)
	must.Equal(t, "the last repetition", sum, record.RepairSummary{Matched: many, Skipped: many})

	listMore(many)
	must.Equal(t, "listed runs", len(listed), many)
	must.Equal(t, "different ones", len(slices.Compact(slices.Sorted(slices.Values(listed)))), many)

	calls := strings.Fields(w.calls())
	charges := slices.DeleteFunc(calls, func(key string) bool { return !strings.Contains(key, "charge") || !strings.HasSuffix(key, "/do") })
	slices.Sort(charges)
	must.Equal(t, "charges", len(charges), many)
	must.Equal(t, "their keys", len(slices.Compact(charges)), many)
}

// editQueries lets edit see and change what a node asks its hub about the ledger.
func editQueries(n *distgear.Node, edit func(q *ledger.Query)) {
	ask := nodeapi.Of(n).Ask
	nodeapi.Of(n).Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
		var q ledger.Query
		if kind == ledger.KindInspect && json.Unmarshal(question, &q) == nil {
			edit(&q)
			question, _ = json.Marshal(q)
		}
		return ask(ctx, kind, question)
	}
}

func TestTheHubSelectsTheRuns(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		order := failsIfNegative("order")
		n := network.New(testcluster.Handling(order)).Here()
		raise(t, n, order, "first", 1)
		settle()
		middle := time.Now()
		settle()
		for i := range 1200 { // a page has about 500
			raise(t, n, order, fmt.Sprint("o", i), 1, distgear.Delay(time.Hour))
		}

		asker := network.Join(distgear.Config{Name: "asker", Hub: n.HubURL()})
		pages := 0
		editQueries(asker, func(q *ledger.Query) {
			if q.Runs != nil {
				pages++
			}
		})

		must.Equal(t, "by time", search(t, asker, record.Query{Before: middle}), "first")
		must.Equal(t, "by label", search(t, asker, record.Query{Labels: labels{"customer": "ann"}}), "")
		must.Equal(t, "one page for each search", pages, 2)
	})
}
