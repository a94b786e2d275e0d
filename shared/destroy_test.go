package shared_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

var destroyedNames = flag.Int("names", 8000, "how many names TestDestroy_MemoryReturns makes and destroys")

type destroyer interface{ Destroy(context.Context) error }

type pairKey struct{ A, B int }

// destroyable has a use of each kind of object. Each returns its handle.
var destroyable = []func(ctx context.Context, n *distgear.Node, name string) (destroyer, error){
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		q := shared.NewQueue[int](n, name, 5)
		return q, q.Put(ctx, 1)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		q := shared.NewQueue[int](n, name, 0)
		return q, shared.Commit(ctx, n, q.ThenPut(1))
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		m := shared.NewMap[int, int](n, name)
		m.SetCacheSize(1 << 10)
		return m, m.Store(ctx, 1, 1, shared.TTL(time.Hour))
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		m := shared.NewMap[pairKey, int](n, name)
		return m, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			v, _, err := m.In(tx).Load(pairKey{})
			m.In(tx).Store(pairKey{}, v+1)
			return err
		})
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		o := shared.NewOnce(n, name)
		return o, o.Do(ctx, func(context.Context) error { return nil })
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		m := shared.NewMutex(n, name)
		return m, m.Do(ctx, nothing)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		m := shared.NewRWMutex(n, name)
		return m, m.Do(ctx, nothing)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		c := shared.NewCounter(n, name)
		return c, c.Store(ctx, 1)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		l := shared.NewLatch(n, name, 2)
		_, err := l.CountDown(ctx, "a")
		return l, err
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		g := shared.NewWaitGroup(n, name)
		return g, g.Add(ctx, 1)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		b := shared.NewBarrier(n, name, 1)
		_, _, err := b.Await(ctx)
		return b, err
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		s := shared.NewSemaphore(n, name, 2)
		_, err := s.Acquire(ctx, 1)
		return s, err
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		topic := shared.NewTopic[int](n, name)
		_, err := topic.Subscribe(ctx, 0)
		return topic, err
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		e := shared.NewElection(n, name)
		return e, e.Do(ctx, "a", nothing)
	},
	func(ctx context.Context, n *distgear.Node, name string) (destroyer, error) {
		s := space.New[pairKey](n, name)
		_, err := s.Write(ctx, pairKey{})
		return s, err
	},
}

// makeAndDestroy has two nodes use each of the names from first to end, and the second node destroy it.
func makeAndDestroy(t *testing.T, user, owner *distgear.Node, first, end int) {
	var next atomic.Int64
	next.Store(int64(first))

	var workers sync.WaitGroup
	for range 100 {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < end && !t.Failed(); i = int(next.Add(1)) - 1 {
				name, use := fmt.Sprint("name-", i), destroyable[i%len(destroyable)]
				_, userErr := use(t.Context(), user, name)
				object, ownerErr := use(t.Context(), owner, name)
				if err := errors.Join(userErr, ownerErr, object.Destroy(t.Context())); err != nil {
					t.Error(name, err)
				}
			}
		})
	}
	workers.Wait()
}

// awaitForgotten waits until the hub and the nodes have dropped all destroyed objects but the latest.
func awaitForgotten(t *testing.T, nodes []*distgear.Node) {
	testkit.Eventually(t, "the hub has no handles left", func() bool {
		open := 0
		for _, s := range collect(t, shared.Sessions(t.Context(), nodes[0])) {
			open += s.Open
		}
		return open <= len(nodes) // each may have the object of transactions
	})

	testkit.Eventually(t, "the nodes have forgotten the objects", func() bool {
		runtime.GC()
		const latest = 1024 + 256 // a Once keeps its lock
		return len(nodeapi.Of(nodes[1]).Values()) < latest && len(nodeapi.Of(nodes[2]).Values()) < latest
	})
}

// liveHeap returns the size of the heap in bytes and in objects.
func liveHeap() (bytes, objects int) {
	for range 3 { // pools keep their items through one collection, and cleanups follow another
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc), int(m.HeapObjects)
}

// The hub and the nodes are in this process, so its heap is that of all. The test must not be parallel.
func TestDestroy_MemoryReturns(t *testing.T) {
	t.Run("alone", func(t *testing.T) { wantFlatHeap(t, oneNodeThrice(t)) })
	t.Run("cluster", func(t *testing.T) {
		wantFlatHeap(t, threeNodes(func(cfg distgear.Config) *distgear.Node {
			if cfg.Serve != "" {
				cfg.Dir = t.TempDir() // a log in memory grows until the next snapshot
			}
			return testcluster.Join(t, cfg)
		}))
	})
}

func wantFlatHeap(t *testing.T, nodes []*distgear.Node) {
	half := *destroyedNames / 2
	var bytes, objects [2]int
	for i := range 2 {
		makeAndDestroy(t, nodes[1], nodes[2], i*half, (i+1)*half)
		awaitForgotten(t, nodes)
		bytes[i], objects[i] = liveHeap()
	}
	t.Logf("heap after %d and %d names: %d and %d kB, %d and %d objects", half, 2*half, bytes[0]>>10, bytes[1]>>10, objects[0], objects[1])

	// The buffers of the log hide a leak in the bytes of a short run, but they are few objects.
	const buffers, noise = 32 << 20, 4000
	if objects[1]-objects[0] > noise || bytes[1]-bytes[0] > buffers {
		t.Error("the heap has grown in the second half")
	}
}

// A handle that the program keeps is the node's only object of its name, long after Destroy.
func TestDestroy_HandlesOutliveTheName(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[1]
		kept := shared.NewQueue[int](n, "replies", 0)
		must(t, kept.Put(ctx, 1))
		must(t, shared.NewQueue[int](nodes[2], "replies", 0).Destroy(ctx))

		makeAndDestroy(t, n, nodes[2], 0, 2000) // the queue's handle in the ledger goes to another object
		awaitForgotten(t, nodes)

		if n != nodes[2] {
			is(t, "the first operation", kept.Put(ctx, 2), shared.ErrDestroyed)
		}
		must(t, kept.Put(ctx, 3))
		must(t, shared.NewQueue[int](n, "replies", 0).Put(ctx, 4))

		liveHeap() // the queue is in use again, and must stay without a handle
		if items, err := shared.NewQueue[int](n, "replies", 0).Drain(ctx); fmt.Sprint(items) != "[3 4]" || err != nil {
			t.Error(items, err)
		}
	})
}

// Revisions and tokens of a name keep growing although the node has forgotten the name, and no time has passed.
func TestDestroy_NumbersContinue(t *testing.T) {
	placementsInBubble(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[1]
		use := func() (revision shared.Revision, token shared.Token) {
			m, mutex := shared.NewMap[int, int](n, "map"), shared.NewMutex(n, "mutex")
			must(t, m.Store(ctx, 1, 1))
			_, revision, err := m.LoadLatest(ctx, 1)
			must(t, err)
			must(t, mutex.Do(ctx, func(_ context.Context, now shared.Token) error { token = now; return nil }))
			must(t, errors.Join(m.Destroy(ctx), mutex.Destroy(ctx)))
			return revision, token
		}

		revision, token := use()
		for i := range 1100 {
			must(t, shared.NewCounter(n, fmt.Sprint(i)).Destroy(ctx))
		}
		liveHeap()
		if nextRevision, nextToken := use(); nextRevision <= revision || nextToken <= token {
			t.Errorf("revision %d after %d, token %d after %d", nextRevision, revision, nextToken, token)
		}
	})
}
