package shopweek

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
)

// The bank has this many counters for charges and refunds, and serves each customer at one of them.
const (
	bankCounters = 3
	bankPath     = "/bank"
)

func bankLimits() distgear.Limits {
	return distgear.Limits{Concurrency: bankCounters, KeyConcurrency: 1}
}

// A bankCall is the time that one attempt to charge or refund has taken. The caller measures it, because the book
// notices only later that a caller has gone.
type bankCall struct {
	Order, Customer string
	From, To        time.Time
}

// A bank is the part of the book about the limits of the charge.
type bank struct {
	mu    sync.Mutex
	calls []bankCall
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var c bankCall
	if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = append(b.calls, c)
}

// callBank is call for a charge or a refund.
func (s *shop) callBank(ctx context.Context, what effect, in request) (int, error) {
	from := time.Now()
	number, err := s.call(ctx, what, in)

	// A report that is lost can hide a fault, but cannot make one.
	_ = s.post(bankPath, bankCall{Order: in.Order.ID, Customer: in.Order.Customer, From: from, To: time.Now()})
	return number, err
}

// crowdBank makes more calls than the bank has counters, which the book holds until all counters are taken. So the
// limits are needed on any machine. Held orders would not do: with shrunk bounds they leave no slot for the next.
func (w *week) crowdBank() {
	const page = "crowd"
	crowd := []int{0, 0, 1, 2, 3}
	var ended atomic.Int64
	for _, customer := range crowd {
		w.spawn(func() {
			defer ended.Add(1)
			in := request{Order: order{ID: page, Customer: customerName(customer), Address: secret, HeldAt: charge}}
			if _, err := w.shop.actions[charge].Call(distgear.WithKey(w.ctx, in.Order.Customer), w.front, distgear.Any(), in); err != nil {
				w.failUnlessOver("a call of the crowd: %v", err)
			}
		})
	}

	w.await("the bank is crowded", func() bool { return len(w.book.page(page)) >= bankCounters || ended.Load() > 0 })
	close(w.book.gates[charge])
	w.await("the crowd is served", func() bool { return ended.Load() == int64(len(crowd)) })
}

// judgeBank checks that the bank never had more callers than counters, or two for one customer.
func (w *week) judgeBank() {
	w.bank.mu.Lock()
	defer w.bank.mu.Unlock()
	slices.SortFunc(w.bank.calls, func(a, b bankCall) int { return a.From.Compare(b.From) })

	var open []bankCall
	most, faults := 0, 0
	for _, c := range w.bank.calls {
		open = slices.DeleteFunc(open, func(earlier bankCall) bool { return !earlier.To.After(c.From) })
		twice := slices.ContainsFunc(open, func(earlier bankCall) bool { return earlier.Customer == c.Customer })
		open = append(open, c)
		most = max(most, len(open))

		if (twice || len(open) > bankCounters) && faults < maxReports {
			faults++
			w.t.Errorf("the bank's limits are exceeded by these calls: %+v", open)
		}
	}

	w.t.Logf("the bank: %d calls, at most %d at once", len(w.bank.calls), most)
	if most < bankCounters {
		w.t.Errorf("the bank never had %d callers at once", bankCounters)
	}
}
