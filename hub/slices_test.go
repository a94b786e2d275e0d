package hub_test

import (
	"context"
	"flag"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

var large = flag.Int("large", 0, "entries, keys and items in TestLargeObjects, which then fails if another node waits for more than 100 ms")

type largeJob struct {
	Kind, Customer string
	Frame          int
	Due            time.Time
}

// A bystander is a node that holds a lock, and measures how long its calls take.
type bystander struct {
	t       *testing.T
	hub     *hub.Hub
	node    *distgear.Node
	counter *shared.Counter
}

// during runs f, and reports the longest call of the bystander meanwhile.
func (b *bystander) during(what string, f func()) {
	done, began := make(chan struct{}), time.Now()
	go func() {
		defer close(done)
		f()
	}()

	var longest time.Duration
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for running := true; running; {
		asked := time.Now()
		b.check(b.counter.Add(b.t.Context(), 1))
		longest = max(longest, time.Since(asked))
		select {
		case <-done:
			running = false
		case <-pace.C:
		}
	}

	b.t.Logf("%-28s takes %6d ms; another node waits for at most %4d ms", what, time.Since(began).Milliseconds(), longest.Milliseconds())
	if *large > 0 && longest > 100*time.Millisecond {
		b.t.Errorf("%s: another node has waited for %v", what, longest)
	}
}

// duringExpiry is during for the removal of entries that expire at end. Other nodes get their turn between two
// rounds of the ledger, so it also checks that no round removes more than a slice.
func (b *bystander) duringExpiry(what string, end time.Time, length func() (int, error)) {
	testkit.Elapse(time.Until(end) - time.Second)
	ctx, expired := context.WithCancel(b.t.Context())
	var watching sync.WaitGroup
	rounds, entries, err := b.hub.RoundsAndEntries(ctx)
	b.check(nil, err)

	// The deadlines differ by the latencies of the writes. The ledger is held past them, so that all are due at once.
	b.check(nil, b.hub.HoldLedger(ctx, func() {
		watching.Go(func() { b.watchRemovals(ctx, what, rounds, entries) })
		testkit.Elapse(time.Until(end) + 250*time.Millisecond)
	}))

	b.during(what, func() { awaitEmpty(b, length) })
	expired()
	watching.Wait()
}

// watchRemovals compares the entries that go with the rounds that pass, until ctx ends.
func (b *bystander) watchRemovals(ctx context.Context, what string, lastRounds, lastEntries int) {
	const mostPerRound = 2048

	pace := time.NewTicker(time.Millisecond)
	defer pace.Stop()
	for isLast := false; !isLast; <-pace.C {
		isLast = ctx.Err() != nil
		rounds, entries, err := b.hub.RoundsAndEntries(b.t.Context())
		if removed := lastEntries - entries; err != nil || removed > mostPerRound*(rounds-lastRounds) {
			b.t.Errorf("%s: %d rounds have removed %d entries; error: %v", what, rounds-lastRounds, removed, err)
			return
		}
		lastRounds, lastEntries = rounds, entries
	}
}

func (b *bystander) check(_ any, err error) {
	if err != nil {
		b.t.Error(err)
	}
}

// expect returns a function that compares a number that a call returns.
func (b *bystander) expect(what string, want int) func(int, error) {
	return func(got int, err error) {
		if got != want || err != nil {
			b.t.Errorf("%s: %d, want %d; error: %v", what, got, want, err)
		}
	}
}

// inParallel calls f with each number below n, on the given number of goroutines.
func inParallel(n, goroutines int, f func(i int)) {
	var all sync.WaitGroup
	for first := range goroutines {
		all.Go(func() {
			for i := first; i < n; i += goroutines {
				f(i)
			}
		})
	}
	all.Wait()
}

// Large objects are searched, expire and are dropped while another node keeps its lock. Its calls overtake a long
// search, and pass between the slices of an expiry. Without -large the objects are just large enough for the hub to
// work in slices, and no time is judged.
//
//	go test ./hub -run TestLargeObjects -v -timeout 30m -large 3000000
func TestLargeObjects(t *testing.T) {
	t.Parallel()
	size := max(*large, 6000) / 2000 * 2000
	ctx, h := t.Context(), startHub(t, hub.Config{Listen: "127.0.0.1:0"})
	n, other := joinHub(t, h.URL()), joinHub(t, h.URL())
	b := &bystander{t, h, other, shared.NewCounter(other, "bystander")}
	lock := shared.NewMutex(other, "bystander's")
	held, err := lock.Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}

	if _, taken, err := shared.NewMutex(n, "bystander's").TryLock(ctx); taken || err != nil {
		t.Fatalf("the nodes do not share one ledger: %v", err)
	}

	// Everything expires at the same moment, which must be after it is written.
	untilExpiry := time.Second + time.Duration(*large)*15*time.Microsecond
	searchLargeSpace(ctx, b, n, size)
	expireLargeSpace(ctx, b, n, size, untilExpiry)
	expireLargeMap(ctx, b, n, size, 2*untilExpiry)
	fillLargeQueue(ctx, b, n, size)

	if err := held.Unlock(); err != nil {
		t.Errorf("the lock of the other node: %v", err)
	}
}

func writeJobs(ctx context.Context, b *bystander, jobs *space.Space[largeJob], size int, lease func() []space.WriteOption) {
	for first := 0; first < size; first += 2000 {
		batch := make([]largeJob, 2000)
		for k := range batch {
			i := first + k
			batch[k] = largeJob{"render", "c" + strconv.Itoa(i*7919%100_003), i, time.Unix(int64(i*7919%1_000_003), 0)}
		}
		b.check(jobs.WriteAll(ctx, batch, lease()...))
	}
}

func searchLargeSpace(ctx context.Context, b *bystander, n *distgear.Node, size int) {
	jobs := space.New[largeJob](n, "searched")
	b.during("writing entries", func() { writeJobs(ctx, b, jobs, size, func() []space.WriteOption { return nil }) })

	b.during("three new patterns at once", func() {
		patterns := []space.Pattern{space.Eq("Frame", 1), space.Greater("Due", time.Now()), space.Prefix("Customer", "z")}
		inParallel(3, 3, func(i int) { b.expect("a new pattern", []int{1, 0, 0}[i])(jobs.Count(ctx, patterns[i])) })
	})
	b.during("counting all by a pattern", func() { b.expect("all", size)(jobs.Count(ctx, space.Prefix("Customer", "c"))) })
	b.during("a second range", func() { b.expect("none", 0)(jobs.Count(ctx, space.Prefix("Customer", "c"), space.Less("Frame", 0))) })
	overtakeSearch(ctx, b, jobs)
	b.during("destroying the space", func() { b.check(nil, jobs.Destroy(ctx)) })
}

// overtakeSearch has a query that needs a new index arrive at the ledger, and then the bystander's write of the only
// match. The query finds that entry only if the write has not waited for it.
func overtakeSearch(ctx context.Context, b *bystander, jobs *space.Space[largeJob]) {
	// The pending bytes show what has arrived. Each call is far larger than all that precedes it, even if that is sent again.
	kind, customer := strings.Repeat("k", 1<<10), strings.Repeat("c", 64<<10)
	theirs := space.New[largeJob](b.node, "searched")
	b.check(theirs.Count(ctx))

	var calls sync.WaitGroup
	defer calls.Wait()
	b.check(nil, b.hub.HoldLedger(ctx, func() {
		calls.Go(func() { b.expect("matches written during a search", 1)(jobs.Count(ctx, space.Eq("Kind", kind))) })
		testkit.Eventually(b.t, "the query has arrived", func() bool { return b.hub.PendingInLedger() >= len(kind) })

		calls.Go(func() { b.check(theirs.Write(ctx, largeJob{Kind: kind, Customer: customer})) })
		testkit.Eventually(b.t, "the write has arrived", func() bool { return b.hub.PendingInLedger() >= len(customer) })
	}))
}

// awaitEmpty asks for a length until it is 0.
func awaitEmpty(b *bystander, length func() (int, error)) {
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for range pace.C {
		if n, err := length(); n == 0 || err != nil {
			b.check(n, err)
			return
		}
	}
}

func expireLargeSpace(ctx context.Context, b *bystander, n *distgear.Node, size int, after time.Duration) {
	jobs, end := space.New[largeJob](n, "expiring"), time.Now().Add(after)
	writeJobs(ctx, b, jobs, size, func() []space.WriteOption { return []space.WriteOption{space.TTL(max(time.Until(end), 1))} })
	b.duringExpiry("expiry of all entries", end, func() (int, error) { return jobs.Count(ctx) })
}

func expireLargeMap(ctx context.Context, b *bystander, n *distgear.Node, size int, after time.Duration) {
	m, end := shared.NewMap[string, int](n, "expiring keys"), time.Now().Add(after)
	inParallel(size, 500, func(i int) { b.check(nil, m.Store(ctx, strconv.Itoa(i), i, shared.TTL(max(time.Until(end), 1)))) })
	b.duringExpiry("expiry of all keys", end, func() (int, error) { return m.Len(ctx) })

	b.during("storing keys", func() { inParallel(size, 500, func(i int) { b.check(nil, m.Store(ctx, strconv.Itoa(i), i)) }) })
	b.during("clearing the map", func() { b.check(m.Clear(ctx)) })
}

func fillLargeQueue(ctx context.Context, b *bystander, n *distgear.Node, size int) {
	q := shared.NewQueue[int](n, "long", 0)
	b.during("filling a queue", func() { inParallel(size, 500, func(i int) { b.check(nil, q.Put(ctx, i)) }) })
	b.during("destroying the queue", func() { b.check(nil, q.Destroy(ctx)) })
}
