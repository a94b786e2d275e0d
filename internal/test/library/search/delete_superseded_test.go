package search_test

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// cartOf returns an event that takes a signal and raises a child. Then it fails, or with the input 1 stays open.
func cartOf(child *event) *event {
	return &event{Name: "cart", Durable: true, On: func(ctx context.Context, r *run, in int) (int, error) {
		p := distgear.Plan{Name: "p"}
		child.Step(&p, distgear.Any(), 0)
		if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
			return 0, err
		}
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		if in == 1 {
			return 0, r.Sleep(ctx, time.Minute)
		}
		return 0, errDown
	}}
}

func TestDeleteOfASupersededRunTakesItsChildrenAndNoOthers(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		child := failsIfNegative("child")
		cart := cartOf(child)
		n := start(cart, child)
		for _, in := range []int{0, 1} {
			raise(t, n, cart, "c", in, distgear.Signal{Name: "go"})
			settle()
		}
		raise(t, n, cart, "open", 1, distgear.Signal{Name: "go"})
		settle()
		const others = "c/@1/p/child/do"
		must.Equal(t, "runs", search(t, n, record.Query{}), "c c/@0 "+others+" c/p/child/do open open/p/child/do")

		sum, _ := deleteRuns(t, n, record.Repair{IDs: ids("c/@0")})
		must.Equal(t, "deletion", sum, record.RepairSummary{Matched: 1, Done: 1})
		must.Equal(t, "runs afterwards", search(t, n, record.Query{}), "c "+others+" open open/p/child/do")

		// No run has these IDs, and the runs below them are the children of open runs.
		for _, id := range ids("c/@1", "open/@0", "open/p") {
			sum, _ = deleteRuns(t, n, record.Repair{IDs: ids(id)})
			must.Equal(t, "deletion of "+string(id), sum, record.RepairSummary{Matched: 1, Skipped: 1})
		}
		must.Equal(t, "runs in the end", search(t, n, record.Query{}), "c "+others+" open open/p/child/do")
		testkit.Elapse(time.Minute) // the open runs end
	})
}
