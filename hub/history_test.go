package hub_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A restorable is a single hub whose directory a test copies, and puts back.
type restorable struct {
	t   *testing.T
	cfg hub.Config
	hub *hub.Hub
}

// newRestorable starts a hub; with an empty dir, in memory.
func newRestorable(t *testing.T, dir string) *restorable {
	r := &restorable{t: t, cfg: hub.Config{Listen: testkit.FreeAddrs(t, 1)[0], Dir: dir}}
	r.hub = startHub(t, r.cfg)
	return r
}

// copyDir stops the hub, copies its directory, and starts it again.
func (r *restorable) copyDir() (backup string) {
	r.hub.Close()
	backup = r.t.TempDir()
	succeed(r.t, os.CopyFS(backup, os.DirFS(r.cfg.Dir)))
	r.hub = startHub(r.t, r.cfg)
	return backup
}

// restartOn stops the hub, and starts it on a directory.
func (r *restorable) restartOn(dir string) {
	r.hub.Close()
	r.cfg.Dir = dir
	r.hub = startHub(r.t, r.cfg)
}

// The session is in the copy, and its lease outlasts the test. So only the check of its history can end it.
func TestHistory_RestoreEndsSessions(t *testing.T) {
	t.Parallel()
	ctx, r := within(t), newRestorable(t, t.TempDir())
	old := joinHub(t, r.hub.URL())
	accounts := shared.NewMap[string, int](old, "accounts")
	succeed(t, accounts.Store(ctx, "ann", 100))
	kept, err := shared.NewMutex(old, "kept").Lock(ctx)
	succeed(t, err)

	backup := r.copyDir()
	succeed(t, accounts.Store(ctx, "ann", 500))
	_, _, err = accounts.Load(ctx, "ann") // into the near cache
	succeed(t, err)
	lease, err := shared.NewMutex(old, "l").Lock(ctx)
	succeed(t, err)
	select {
	case <-kept.Lost():
		t.Fatal("a restart has ended the session")
	default:
	}
	r.restartOn(r.cfg.Dir) // the node sees a term that the copy will not reach
	joinHub(t, r.hub.URL())
	succeed(t, accounts.Store(ctx, "bob", 1))

	r.restartOn(backup)
	other := joinHub(t, r.hub.URL())
	second, err := shared.NewMutex(other, "l").Lock(ctx)
	succeed(t, err, shared.NewMap[string, int](other, "accounts").Store(ctx, "ann", 7))
	if second.Token() <= lease.Token() {
		t.Errorf("the fencing token %d follows %d", second.Token(), lease.Token())
	}

	testkit.Receive(t, "the loss of the later lock", lease.Lost())
	testkit.Receive(t, "the loss of the lock in the copy", kept.Lost())
	testkit.Eventually(t, "new value at the old node", func() bool { v, _, err := accounts.Load(ctx, "ann"); return v == 7 && err == nil })
	succeed(t, accounts.Store(ctx, "bob", 2))

	// The old node's view goes back to the hub's, too.
	testkit.Eventually(t, "new node in the old node's view", func() bool {
		for m, err := range old.Members(ctx) {
			if err == nil && m.Name == other.Name() {
				return true
			}
		}
		return false
	})
	health, err := shared.Doctor(ctx, other)
	if succeed(t, err); !slices.Contains(health.Ledger.Outlived, string(old.Name())) {
		t.Errorf("doctor does not name the node: %+v", health.Notes)
	}
}

// numbers are what a user may keep of one round of changes.
type numbers struct {
	entry           space.ID
	revision, claim shared.Revision
	hypothesis      blackboard.ID
}

func drawNumbers(t *testing.T, n *distgear.Node) (drawn numbers) {
	ctx := within(t)
	m, s := shared.NewMap[string, int](n, "m"), space.New[int](n, "s")
	succeed(t, m.Store(ctx, "k", 1))
	_, revision, err := m.LoadLatest(ctx, "k")
	succeed(t, err)
	id, err := s.Write(ctx, 1)
	succeed(t, err)
	claim, err := s.Claim(ctx, time.Hour)
	succeed(t, err)
	drawn = numbers{entry: id, revision: revision, claim: claim.Revision}
	succeed(t, blackboard.New(n, "b").Update(ctx, func(tx *blackboard.Tx) error {
		drawn.hypothesis = blackboard.Level[int]("l").Post(tx, blackboard.Hypothesis[int]{})
		return nil
	}))
	return drawn
}

func TestHistory_NumbersAreGivenOnce(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"empty restart", "restore"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			var r *restorable
			backup := ""
			if how == "restore" {
				r = newRestorable(t, t.TempDir())
				drawNumbers(t, joinHub(t, r.hub.URL())) // the objects are in the copy
				backup = r.copyDir()
			} else {
				r = newRestorable(t, "")
			}
			before := drawNumbers(t, joinHub(t, r.hub.URL()))

			r.restartOn(backup)
			ctx, n := within(t), joinHub(t, r.hub.URL())
			after := drawNumbers(t, n)
			if after.entry <= before.entry || after.revision <= before.revision || after.claim <= before.claim || after.claim >= 1<<53 ||
				after.hypothesis <= before.hypothesis {
				t.Errorf("%+v follow %+v", after, before)
			}

			if err := space.New[int](n, "s").Cancel(ctx, before.entry); !errors.Is(err, space.ErrNoEntry) {
				t.Errorf("Cancel of a lost entry: %v", err)
			}
			if _, swapped, err := shared.NewMap[string, int](n, "m").CompareAndSwap(ctx, "k", before.revision, 2); swapped || err != nil {
				t.Errorf("CompareAndSwap with a lost revision: %t, %v", swapped, err)
			}
		})
	}
}

// The restored hub gives the run's first owner the epoch that the node remembers as ended.
func TestHistory_RunIDIsFreeAgain(t *testing.T) {
	t.Parallel()
	var steps atomic.Int32
	double := &distgear.Action[int, int]{Name: "double", Do: func(_ context.Context, i int) (int, error) { steps.Add(1); return 2 * i, nil }}
	order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		step := double.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return step.Result()
	}}

	ctx, r := within(t), newRestorable(t, t.TempDir())
	worker, owner := joinHub(t, r.hub.URL()), joinHub(t, r.hub.URL())
	run := func(in int) {
		t.Helper()
		// Once the worker sees a node that has just joined, it follows this hub.
		late := joinHub(t, r.hub.URL())
		testkit.Eventually(t, "new node in the worker's view", func() bool {
			for m, err := range worker.Members(ctx) {
				if err == nil && m.Name == late.Name() {
					return true
				}
			}
			return false
		})

		f, err := order.Raise(ctx, late, in, distgear.ID("o-1"))
		succeed(t, err)
		if out, err := f.Wait(ctx); out != 2*in || err != nil {
			t.Fatalf("run with %d: %d, %v", in, out, err)
		}
		succeed(t, late.Leave(ctx))
	}

	backup := r.copyDir()
	succeed(t, worker.Handle(double), owner.Handle(order)) // the restored hub must learn this again
	run(1)
	r.restartOn(backup)
	run(5)
	if steps.Load() != 2 {
		t.Errorf("the step ran %d times", steps.Load())
	}
}

// A writer that has been deposed finds every healthy session ahead of its log. It cannot store a round, and here
// the lack of its majority stands for that.
func TestHistory_OnlyAWriterThatStoresEndsASession(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	writer := -1
	testkit.Eventually(t, "a writer", func() bool { writer = slices.IndexFunc(hubs, (*hub.Hub).Writer); return writer >= 0 })
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: hubs[writer].URL(), Logger: quiet()})
	succeed(t, err)
	defer conn.Close()

	// Each session opens, and its first entry after that claims more than the log has.
	prefix := hubs[writer].Prefix()
	open := func(id machine.Session) (claimMore func(), over *atomic.Bool) {
		var opened atomic.Bool
		over = new(atomic.Bool)
		_, err := conn.Subscribe(ledger.FrameSubject(prefix, id), func(data []byte) {
			f, err := proto.ParseFrame(data)
			opened.Store(true)
			over.Store(over.Load() || err == nil && f.Type == proto.FrameOver)
		})
		succeed(t, err)

		publish := func(entry []byte) { succeed(t, conn.Publish(ledger.EntrySubject(prefix), entry)) }
		testkit.Eventually(t, "an open session", func() bool {
			publish(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOpen, Session: id, Stamp: 1, TTL: uint64(time.Hour.Milliseconds()), Name: []byte("n")}))
			return opened.Load()
		})
		return func() {
			publish(proto.AppendStored(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: id, Stamp: 9, First: 1}), 8))
		}, over
	}

	claimMore, over := open(1 << 40)
	testkit.Eventually(t, "the end of a session of another history", func() bool { claimMore(); return over.Load() })

	claimMore, over = open(1 << 41)
	hubs[(writer+1)%3].Close()
	hubs[(writer+2)%3].Close()
	claimMore()
	if testkit.Elapse(time.Second); over.Load() {
		t.Error("a hub that cannot store has ended a session")
	}
}
