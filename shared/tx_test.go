package shared_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// txObjects is one object of each kind, as a node has them.
type txObjects struct {
	n    *distgear.Node
	a, b *shared.Map[string, int]
	sum  *shared.Counter
	q    *shared.Queue[int]
}

func newTxObjects(n *distgear.Node) txObjects {
	return txObjects{n, shared.NewMap[string, int](n, "a"), shared.NewMap[string, int](n, "b"), shared.NewCounter(n, "sum"), shared.NewQueue[int](n, "q", 3)}
}

// txPlacements runs body with the objects of two nodes, which are the same node if that is alone.
func txPlacements(t *testing.T, body func(t *testing.T, mine, theirs txObjects)) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		body(t, newTxObjects(nodes[0]), newTxObjects(nodes[len(nodes)-1]))
	})
}

// want compares key "k" of both maps, the counter and the queue with a text. It empties the queue.
func (o txObjects) want(t *testing.T, want string) {
	t.Helper()
	a, _, errA := o.a.LoadLatest(t.Context(), "k")
	b, _, errB := o.b.LoadLatest(t.Context(), "k")
	sum, errSum := o.sum.Load(t.Context())
	items, errQ := o.q.Drain(t.Context())
	must(t, errors.Join(errA, errB, errSum, errQ))

	if got := fmt.Sprint(a, b, sum, items); got != want {
		t.Fatalf("the objects have %s, want %s", got, want)
	}
}

func TestAtomically_AllOrNothing(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		must(t, o.a.Store(ctx, "k", 1))
		_, err := o.q.PutAll(ctx, 1, 2)
		must(t, err)

		change := func(tx *shared.Tx) error {
			item, err := o.q.In(tx).Take()
			o.q.In(tx).Put(item + 10)
			o.a.In(tx).Delete("k")
			o.b.In(tx).Store("k", 2)
			o.sum.In(tx).Add(3)
			return err
		}
		errMine := errors.New("mine")
		is(t, "a function that fails", shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { return errors.Join(change(tx), errMine) }), errMine)
		func() {
			defer func() { is(t, "the panic", recover().(error), errMine) }()
			_ = shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { _ = change(tx); panic(errMine) })
		}()
		is(t, "an invalid change", shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
			defer o.b.In(tx).Store("other", 1, shared.TTL(-1))
			return change(tx)
		}), shared.ErrInvalid)
		ended, end := context.WithCancel(ctx)
		err = shared.Atomically(ended, o.n, func(tx *shared.Tx) error { defer end(); return change(tx) })
		if !errors.Is(err, context.Canceled) || errors.Is(err, distgear.ErrUnknown) {
			t.Errorf("a context that ends before the commit: %v", err)
		}
		other.want(t, "1 0 0 [1 2]")

		_, err = o.q.PutAll(ctx, 1, 2)
		must(t, errors.Join(err, shared.Atomically(ctx, o.n, change)))
		other.want(t, "0 2 3 [2 11]")
		wantLoad(t, o.a, "k", 0, false)
	})
}

func TestAtomically_SeesItsOwnChanges(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		must(t, errors.Join(o.q.Put(t.Context(), 1), o.sum.Store(t.Context(), 10)))

		var seen []string
		see := func(results ...any) { seen = append(seen, fmt.Sprint(results...)) }
		must(t, shared.Atomically(t.Context(), o.n, func(tx *shared.Tx) error {
			a, sum, q := o.a.In(tx), o.sum.In(tx), o.q.In(tx)
			for i := range 20 {
				a.Store(fmt.Sprint(i), i)
			}
			a.Delete("3")
			see(a.Load("3"))
			see(a.Load("17"))

			sum.Add(1)
			see(sum.Load())
			sum.Store(5)
			sum.Add(1)
			see(sum.Load())

			q.Put(2)
			see(q.Len())
			see(q.Peek())
			see(q.Poll())
			see(q.Poll())
			see(q.Poll())
			q.Put(3)
			return nil
		}))

		want := "0 false, 17 true, 11, 6, 2, 1 true, 1 true, 2 true, 0 false"
		if got := strings.ReplaceAll(strings.Join(seen, ", "), " <nil>", ""); got != want {
			t.Fatalf("saw %s, want %s", got, want)
		}
		other.want(t, "0 0 6 [3]")
	})
}

// Each kind of read is overtaken by a change, which also shows that nothing is locked while the function runs.
func TestAtomically_RunsAgainWhenOvertaken(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		load := func(tx *shared.Tx) (int, error) { v, _, err := o.a.In(tx).Load("k"); return v, err }
		peek := func(tx *shared.Tx) (int, error) { v, _, err := o.q.In(tx).Peek(); return v, err }

		for _, c := range []struct {
			name     string
			read     func(*shared.Tx) (int, error)
			overtake func() error
			want     []int
		}{
			{"missing key", load, func() error { return other.a.Store(ctx, "k", 1) }, []int{0, 1}},
			{"key in memory", load, func() error { return other.a.Store(ctx, "k", 2) }, []int{1, 2}},
			{"another key", load, func() error { return other.a.Store(ctx, "l", 2) }, []int{2}},
			{"cleared", load, func() error { _, err := other.a.Clear(ctx); return err }, []int{2, 0}},
			{"counter", func(tx *shared.Tx) (int, error) { v, err := o.sum.In(tx).Load(); return int(v), err }, func() error { return other.sum.Store(ctx, 4) }, []int{0, 4}},
			{"empty queue", peek, func() error { return other.q.Put(ctx, 5) }, []int{0, 5}},
			{"put behind", peek, func() error { return other.q.Put(ctx, 6) }, []int{5}},
			{"first item", peek, func() error { _, err := other.q.Take(ctx); return err }, []int{5, 6}},
			{"length", func(tx *shared.Tx) (int, error) { return o.q.In(tx).Len() }, func() error { return other.q.Put(ctx, 7) }, []int{1, 2}},
		} {
			var seen []int
			must(t, shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
				v, err := c.read(tx)
				if seen = append(seen, v); len(seen) == 1 {
					must(t, c.overtake())
				}
				o.b.In(tx).Store("k", v)
				return err
			}))
			if !slices.Equal(seen, c.want) {
				t.Errorf("%s: the attempts saw %v, want %v", c.name, seen, c.want)
			}
		}
	})
}

// Money moves between two maps, a counter and a queue. No attempt, not even one that fails later, sees another total.
func TestAtomically_ReadsAreOneState(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		const total, clients, moves = 1000, 6, 150
		ctx, seed := t.Context(), testkit.Seed(t)
		must(t, newTxObjects(nodes[0]).a.Store(ctx, "k", total))

		var wg sync.WaitGroup
		var committed atomic.Int64
		for i := range clients {
			wg.Go(func() {
				o, r := newTxObjects(nodes[i%len(nodes)]), rand.New(rand.NewPCG(seed, uint64(i)))
				for range moves {
					err := shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { return o.audit(t, tx, r, total) }, shared.Attempts(1000))
					if err != nil {
						t.Error(err)
						return
					}
					committed.Add(1)
				}
			})
		}
		wg.Wait()

		if counted, err := shared.NewCounter(nodes[0], "moves").Load(ctx); counted != committed.Load() || err != nil {
			t.Errorf("%d moves count, of %d: %v", counted, committed.Load(), err)
		}
	})
}

// audit reads all places in a random order, checks their total, and moves one unit.
func (o txObjects) audit(t *testing.T, tx *shared.Tx, r *rand.Rand, total int) (err error) {
	var has [4]int
	for _, i := range r.Perm(len(has)) {
		switch i {
		case 0:
			has[i], _, err = o.a.In(tx).Load("k")
		case 1:
			has[i], _, err = o.b.In(tx).Load("k")
		case 2:
			var v int64
			v, err = o.sum.In(tx).Load()
			has[i] = int(v)
		case 3:
			has[i], err = o.q.In(tx).Len()
		}
		if err != nil {
			return err
		}
	}
	if has[0]+has[1]+has[2]+has[3] != total {
		t.Errorf("an attempt saw %v", has)
	}

	shared.NewCounter(o.n, "moves").In(tx).Add(1)
	o.a.In(tx).Store("k", has[0]-1)
	switch move := r.IntN(4); {
	case move == 0:
		o.sum.In(tx).Add(1)
	case move == 1 && has[3] < 3:
		o.q.In(tx).Put(1)
	case move == 1:
		_, err = o.q.In(tx).Take()
		o.a.In(tx).Store("k", has[0]+1)
	default:
		o.b.In(tx).Store("k", has[1]+1)
	}
	return err
}

// Entries come from the node's memory here, while commits of this node and of another one replace them.
func TestAtomically_NearReadsAreOneState(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		var writers, readers sync.WaitGroup
		var done atomic.Bool

		for i, w := range []txObjects{o, other} {
			writers.Go(func() {
				for v := range 300 {
					if err := shared.Commit(ctx, w.n, w.a.ThenStore("k", 2*v+i), w.b.ThenStore("k", 2*v+i)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		for _, maps := range [][2]*shared.Map[string, int]{{o.a, o.b}, {o.b, o.a}} {
			readers.Go(func() {
				for !done.Load() {
					_ = shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
						first, _, _ := maps[0].In(tx).Load("k")
						second, _, err := maps[1].In(tx).Load("k")
						if err == nil && first != second {
							t.Errorf("an attempt saw %d and %d", first, second)
						}
						return err
					})
				}
			})
		}

		writers.Wait()
		done.Store(true)
		readers.Wait()
	})
}

// A node that is handed an item sees the maps as the transaction that put it has left them.
func TestAtomically_TakerSeesTheMaps(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		for i := range 200 {
			put := later(func() error { return shared.Commit(t.Context(), o.n, o.q.ThenPut(i), o.a.ThenStore("k", i)) })
			item, err := other.q.Take(t.Context())
			wantLoad(t, other.a, "k", item, true)
			must(t, errors.Join(err, <-put))
		}
	})
}

func TestAtomically_Waits(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		hasKey := func(want bool) func(*shared.Tx) error {
			return func(tx *shared.Tx) error {
				if _, ok, err := o.a.In(tx).Load("k"); ok == want || err != nil {
					return err
				}
				return tx.Wait()
			}
		}

		for _, c := range []struct {
			name   string
			f      func(*shared.Tx) error
			enable func() error
		}{
			{"a key", hasKey(true), func() error { return other.a.Store(ctx, "k", 1) }},
			{"its expiry", hasKey(false), func() error {
				return shared.Commit(ctx, other.n, other.a.ThenStore("k", 1, shared.TTL(time.Millisecond)))
			}},
			{"a counter", func(tx *shared.Tx) error {
				if v, err := o.sum.In(tx).Load(); v > 0 || err != nil {
					return err
				}
				return tx.Wait()
			}, func() error { return other.sum.Store(ctx, 1) }},
			{"an item", func(tx *shared.Tx) error { _, err := o.q.In(tx).Take(); return err }, func() error { _, err := other.q.PutAll(ctx, 1, 2, 3); return err }},
			{"room", func(tx *shared.Tx) error { o.q.In(tx).Put(4); o.q.In(tx).Put(5); return nil }, func() error { _, err := other.q.Take(ctx); return err }},
		} {
			var attempts atomic.Int32
			ran := make(chan struct{}, 100) // so that attempts do not block
			done := later(func() error {
				return shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
					defer func() { attempts.Add(1); ran <- struct{}{} }()
					return c.f(tx)
				})
			})

			<-ran
			for i := range 20 {
				must(t, other.a.Store(ctx, "unrelated", i))
			}
			if n := attempts.Load(); n != 1 || len(done) > 0 {
				t.Errorf("%s: %d attempts while nothing changed", c.name, n)
			}
			must(t, errors.Join(c.enable(), <-done))
		}
		other.want(t, "0 0 1 [3 4 5]")

		is(t, "a wait whose context ends", shared.Atomically(brief(t, 20), o.n, hasKey(true)), context.DeadlineExceeded)
		is(t, "a wait for nothing", shared.Atomically(ctx, o.n, (*shared.Tx).Wait), shared.ErrInvalid)
	})
}

func TestAtomically_WaitEndsWhenTheNodeLeaves(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, _ txObjects) {
		var waits []<-chan error
		for _, read := range []func(*shared.Tx){
			func(tx *shared.Tx) { _, _, _ = o.a.In(tx).Load("k") },
			func(tx *shared.Tx) { _, _ = o.sum.In(tx).Load() },
			func(tx *shared.Tx) { _, _ = o.q.In(tx).Len() },
		} {
			ran := make(chan struct{}, 10) // so that attempts do not block
			waits = append(waits, later(func() error {
				return shared.Atomically(t.Context(), o.n, func(tx *shared.Tx) error { read(tx); ran <- struct{}{}; return tx.Wait() })
			}))
			<-ran
		}

		must(t, o.n.Leave(t.Context()))
		for _, done := range waits {
			is(t, "the wait", <-done, distgear.ErrLeft)
		}
	})
}

func TestAtomically_GivesUp(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		attempts := 0
		err := shared.Atomically(t.Context(), o.n, func(tx *shared.Tx) error {
			attempts++
			_, _, err := o.a.In(tx).Load("k")
			must(t, other.a.Store(t.Context(), "k", attempts))
			o.sum.In(tx).Add(1)
			return err
		}, shared.Attempts(5))

		is(t, "a transaction that is always overtaken", err, shared.ErrConflict)
		if want := `overtaken 5 times in a row, last at key "k" of "a"`; attempts != 5 || !strings.Contains(err.Error(), want) {
			t.Errorf("after %d attempts: %v; want %s", attempts, err, want)
		}
		other.want(t, "5 0 0 []")
	})
}

func TestAtomically_BadInput(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, _ txObjects) {
		ctx, stranger := t.Context(), newTxObjects(testcluster.Join(t, distgear.Config{Name: "stranger"}))
		commit := func(steps ...shared.Step) error { return shared.Commit(ctx, o.n, append(steps, o.sum.ThenAdd(1))...) }
		must(t, o.sum.Store(ctx, 0))

		is(t, "an object of another node", commit(stranger.a.ThenStore("k", 1)), shared.ErrInvalid)
		is(t, "a nil step", commit(nil), shared.ErrInvalid)
		is(t, "more than the capacity", commit(o.q.ThenPut(1), o.q.ThenPut(2), o.q.ThenPut(3), o.q.ThenPut(4)), shared.ErrInvalid)
		is(t, "a name of another kind", commit(shared.NewMap[int, int](o.n, "sum").ThenStore(1, 1)), shared.ErrMismatch)
		is(t, "no attempts", shared.Atomically(ctx, o.n, nil, shared.Attempts(0)), shared.ErrInvalid)

		var conditions []shared.Step
		for i := range shared.MaxTxReads + 1 {
			conditions = append(conditions, o.a.IfRevision(fmt.Sprint(i), 0))
		}
		is(t, "too many reads", commit(conditions...), shared.ErrInvalid)
		if !nodeapi.Of(o.n).Ledger.Alone() { // which does not measure values
			texts, half := shared.NewMap[int, string](o.n, "texts"), strings.Repeat("x", 400<<10)
			is(t, "too large", commit(texts.ThenStore(1, half), texts.ThenStore(2, half)), shared.ErrInvalid)
		}
		o.want(t, "0 0 0 []")

		var kept *shared.Tx
		must(t, shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { kept = tx; return nil }))
		defer func() {
			if recover() == nil {
				t.Error("a change after the end of its transaction was dropped silently")
			}
		}()
		o.a.In(kept).Store("k", 1)
	})
}

func TestCommit_Conditions(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		must(t, shared.Commit(ctx, o.n, o.a.ThenStore("k", 1), o.a.IfRevision("k", 0), o.sum.IfValue(0), o.sum.ThenStore(7), o.q.ThenPut(1)))
		_, rev, err := other.a.LoadLatest(ctx, "k")
		must(t, err)

		for want, step := range map[shared.ConflictError]shared.Step{
			{Object: "a", Key: `"k"`, Attempts: 1}: o.a.IfRevision("k", rev+1),
			{Object: "sum", Attempts: 1}:           o.sum.IfValue(0),
			{Object: "q", Full: true, Attempts: 1}: func(tx *shared.Tx) { o.q.In(tx).Put(3); o.q.In(tx).Put(4) },
		} {
			err := shared.Commit(ctx, o.n, o.a.ThenStore("k", 9), o.q.ThenPut(2), step)
			if got, _ := errors.AsType[*shared.ConflictError](err); got == nil || *got != want {
				t.Errorf("got %v, want %v", err, &want)
			}
			wantLoad(t, o.a, "k", 1, true)
		}

		is(t, "a condition alone", shared.Commit(ctx, o.n, o.a.IfRevision("k", 0)), shared.ErrConflict)
		must(t, shared.Commit(ctx, o.n, o.a.IfRevision("k", rev), o.a.ThenDelete("k"), o.b.ThenStore("k", 2)))
		other.want(t, "0 2 7 [1]")
	})
}

// The room that a transaction frees in a full queue is its own, even if a putter waits.
func TestAtomically_RotatesAFullQueue(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		_, err := o.q.PutAll(ctx, 1, 2, 3)
		must(t, err)
		put := later(func() error { return other.q.Put(ctx, 4) })

		must(t, shared.Atomically(ctx, o.n, func(tx *shared.Tx) error {
			item, err := o.q.In(tx).Take()
			o.q.In(tx).Put(item)
			return err
		}))
		_, err = o.q.Take(ctx)
		must(t, errors.Join(err, <-put))
		other.want(t, "0 0 0 [3 1 4]")
	})
}

func TestAtomically_AfterDestroy(t *testing.T) {
	txPlacements(t, func(t *testing.T, o, other txObjects) {
		ctx := t.Context()
		add := func() error { return shared.Commit(ctx, o.n, o.sum.ThenAdd(1), o.a.ThenStore("k", 1)) }
		must(t, errors.Join(add(), other.a.Destroy(ctx)))

		if err := add(); err != nil { // one operation of each other node fails
			is(t, "the first transaction", err, shared.ErrDestroyed)
			must(t, add())
		}
		o.want(t, "1 0 2 []")
	})
}
