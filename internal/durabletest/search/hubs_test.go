package search_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// editQueries lets edit see and change what a node asks its hub about the ledger.
func editQueries(n *distgear.Node, edit func(q *ledger.Query)) {
	ask := n.Room().Ask
	n.Room().Ask = func(ctx context.Context, kind string, question []byte) ([]byte, error) {
		var q ledger.Query
		if kind == ledger.KindInspect && json.Unmarshal(question, &q) == nil {
			edit(&q)
			question, _ = json.Marshal(q)
		}
		return ask(ctx, kind, question)
	}
}

func TestTheHubSelectsAndAnOlderOneGivesTheSameResult(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		order := failsIfNegative("order")
		n := network.New(nodesOf(order)).Here()
		raise(t, n, order, "first", 1)
		settle()
		middle := time.Now()
		settle()
		for i := range 1200 { // a page has about 500
			raise(t, n, order, fmt.Sprint("o", i), 1, distgear.Delay(time.Hour))
		}

		asker := network.Join(distgear.Config{Name: "asker", Hub: n.HubURL()})
		pages, older := 0, false
		editQueries(asker, func(q *ledger.Query) {
			if q.Runs != nil {
				pages++
			}
			if older {
				q.Runs = nil
			}
		})

		for _, older = range []bool{false, true} {
			pages = 0
			equal(t, "by time", search(t, asker, record.Query{Before: middle}), "first")
			equal(t, "by label", search(t, asker, record.Query{Labels: labels{"customer": "ann"}}), "")
			equal(t, "one page for each search", pages == 2, !older)
		}
		for _, err := range asker.SearchRuns(t.Context(), record.Query{Labels: labels{"schedule": "nightly"}}) {
			wantInvalid(t, err, "upgrade")
		}
	})
}
