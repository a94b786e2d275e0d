package shopweek

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// The shared objects of the shop.
const (
	till       = "till"       // a mutex, which all programs take in turn
	manager    = "manager"    // an election, whose winner leads until it is stopped
	deliveries = "deliveries" // a queue from the front node to the workers
)

const (
	tillTime         = 100 * time.Millisecond
	deliveryInterval = 40 * time.Millisecond

	// handoverTime is how long a cancelled holder needs to stop.
	handoverTime = 50 * time.Millisecond

	stockroomPath = "/stockroom"
)

// A slip is what a program reports to the stockroom's part of the book. One of its fields is set.
type slip struct {
	Holding *holding
	Item    *int
	Failure *failure
}

// A failure is an error of a shared object that an orderly stop does not explain.
type failure struct {
	Object, Error string
	Node          cluster.NodeName
	Unknown       bool      // the outcome is unknown, or the session was lost
	Since         time.Time // the start of the process
	at            time.Time
}

// A stockroom is the part of the book about shared objects. Its slips never stop coming, so they do
// not count as progress of the week.
type stockroom struct {
	holders holderBook
	items   itemBook

	mu       sync.Mutex
	failures []failure
	hubKills []time.Time
}

func (s *stockroom) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in slip
	switch err := json.NewDecoder(r.Body).Decode(&in); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case in.Holding != nil:
		s.holders.record(*in.Holding)
	case in.Item != nil:
		s.items.recordTake(*in.Item)
	default:
		s.recordFailure(*in.Failure)
	}
}

func (s *stockroom) recordFailure(f failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.at = time.Now()
	s.failures = append(s.failures, f)
}

func (s *stockroom) recordHubKill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hubKills = append(s.hubKills, time.Now())
}

// sortFailures returns the failures that no guarantee allows, and how many items may be lost.
//
// Leave promises its answers only if the hub answers. A process that has seen a hub die may leave before
// it is connected again, and each of its takes with an unknown outcome may then cost one item.
func (s *stockroom) sortFailures() (faults []failure, mayLose int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.failures {
		sawKill := slices.ContainsFunc(s.hubKills, func(kill time.Time) bool { return kill.After(f.Since) && kill.Before(f.at) })
		if !f.Unknown || !sawKill {
			faults = append(faults, f)
		} else if f.Object == deliveries {
			mayLose++
		}
	}
	return faults, mayLose
}

// A clerk uses the shared objects in a program.
type clerk struct {
	*shop
	n      *distgear.Node
	logger *slog.Logger
	since  time.Time
}

// start starts the goroutines of a program. Half of them have the context that SIGTERM ends, and only
// Leave stops the others.
func (c clerk) start(signalled context.Context, p program, goroutines *sync.WaitGroup) {
	mutex, election, queue := shared.NewMutex(c.n, till), shared.NewElection(c.n, manager), deliveryQueue(c.n)
	for _, ctx := range []context.Context{signalled, context.WithoutCancel(signalled)} {
		repeat := func(object string, f func() error) { goroutines.Go(func() { c.repeat(ctx, object, f) }) }

		repeat(till, func() error { return mutex.Do(ctx, c.holder(till, tillTime)) })
		repeat(manager, func() error { return election.Do(ctx, string(c.node), c.holder(manager, 24*time.Hour)) })
		if p != worker && p != monolith {
			continue
		}
		for range 4 {
			repeat(deliveries, func() error {
				number, err := queue.Take(ctx)
				if err == nil {
					c.send(slip{Item: &number})
				}
				return err
			})
		}
	}
}

// repeat calls f until ctx ends or the node leaves, and reports its failures.
func (c clerk) repeat(ctx context.Context, object string, f func() error) {
	for ctx.Err() == nil {
		err := f()
		left, cancelled := errors.Is(err, distgear.ErrLeft), ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))

		// A take that is cancelled before the hub answers gives its item back, so that excuses no loss.
		unknown := errors.Is(err, shared.ErrSessionLost) || errors.Is(err, distgear.ErrUnknown) && !cancelled
		if unknown || err != nil && !left && !cancelled {
			c.send(slip{Failure: &failure{Object: object, Error: err.Error(), Node: c.node, Unknown: unknown, Since: c.since}})
			pause(ctx, retryPause)
		}
		if left {
			return
		}
	}
}

// holder returns a function for Do that works for some time, and needs a moment to stop.
func (c clerk) holder(object string, d time.Duration) func(context.Context, shared.Token) error {
	return func(ctx context.Context, token shared.Token) error {
		h := holding{Object: object, Size: 1, Node: c.node, Token: token}
		c.send(slip{Holding: &h})
		if h.Cancelled = !pause(ctx, d); h.Cancelled {
			testkit.Elapse(handoverTime)
		}

		h.Ended = true
		c.send(slip{Holding: &h})
		return nil
	}
}

// send returns when the book has the slip. A slip that does not arrive shows as a lost item or a second holder.
func (c clerk) send(s slip) {
	if err := c.post(stockroomPath, s); err != nil {
		c.logger.Error("the book has not got a slip", "error", err)
	}
}

// deliveryQueue returns a queue that is large enough for the longest absence of the workers.
func deliveryQueue(n *distgear.Node) *shared.Queue[int] {
	return shared.NewQueue[int](n, deliveries, 100_000)
}

// beginDeliveries puts items into the queue until closeStockroom.
func (w *week) beginDeliveries() {
	delivering, cancel := context.WithCancel(w.ctx)
	ended := make(chan struct{})
	w.endDeliveries = func() { cancel(); <-ended }

	queue := deliveryQueue(w.front)
	w.spawn(func() {
		defer close(ended)
		for pause(delivering, deliveryInterval) {
			number := w.stockroom.items.issue()
			ctx, cancel := context.WithTimeout(w.ctx, testkit.Patience)
			err := queue.Put(ctx, number)
			cancel()

			// Put waits while the hub is away, and no outage of the week outlasts a session.
			if err == nil {
				w.stockroom.items.confirm(number)
			} else if w.ctx.Err() == nil {
				w.t.Errorf("putting item %d: %v", number, err)
			}
		}
	})
}

// closeStockroom waits until the last processes have shown that all three objects still work.
func (w *week) closeStockroom() {
	w.endDeliveries()
	w.await("the deliveries are taken", func() bool {
		_, missing, _ := w.stockroom.items.audit()
		_, mayLose := w.stockroom.sortFailures()
		return len(missing) <= mayLose
	})

	// All processes were replaced on Saturday, and those that have exited hold nothing in the book.
	for _, object := range []string{till, manager} {
		w.await("a program holds the "+object, func() bool { return len(w.stockroom.holders.state(object).holders) > 0 })
	}
}

func (w *week) judgeStockroom() {
	faults, mayLose := w.stockroom.sortFailures()
	for _, f := range faults[:min(len(faults), maxReports)] {
		w.t.Errorf("%s: %s on %s: %s", f.at.Format("15:04:05.000"), f.Object, f.Node, f.Error)
	}
	w.t.Logf("takes with an unknown outcome after the kill of a hub: %d", mayLose)

	w.stockroom.holders.judge(w.t)
	taken := w.stockroom.items.judge(w.t, deliveries, mayLose)

	// Each round of deploys replaces every program several times, and so the manager too. The rounds are
	// on Tuesday.
	var light []string
	if taken < w.deploys {
		light = append(light, fmt.Sprint(taken, " items were taken"))
	}
	for object, least := range map[string]int{till: 1, manager: 4 * w.size.rounds} {
		if n := w.stockroom.holders.state(object).cancelled; n < least {
			light = append(light, fmt.Sprintf("%d holders of the %s were stopped", n, object))
		}
	}
	if len(light) > 0 {
		w.t.Errorf("too little has happened to judge the shared objects: %v", light)
	}
}
