package shopweek

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

var deployCount = flag.Int("deploys", deployStyles, "the number of deploys in TestDeploys_UnderLoad")

// A deployStyle says how a node is replaced.
type deployStyle struct {
	newFirst    bool
	cancelFirst bool // the context of Work, takes and Do ends before Leave, as that of a signal does
	deadline    bool // Leave has less time than a long task needs

	// With pinned, the old node holds every object when it is stopped, and under a deadline it has a task
	// that never ends there. Otherwise the stop meets it anywhere, also while a grant is on its way.
	pinned bool
}

const deployStyles = 16

func styleOf(bits int) deployStyle {
	return deployStyle{newFirst: bits&1 != 0, cancelFirst: bits&2 != 0, deadline: bits&4 != 0, pinned: bits&8 != 0}
}

// A load is one run of TestDeploys_UnderLoad. The front node stays, supplies items and tasks, and sees
// their results. The replicas do the work, and are replaced.
type load struct {
	t      *testing.T
	hubURL string
	logger *slog.Logger
	front  *distgear.Node

	holders      holderBook
	queue, space itemBook
	currentOnce  atomic.Int64 // the number of the Once for which the replicas contend
	onceReserved atomic.Bool  // only the replica that is being pinned may begin a Once

	families, failedTasks     atomic.Int64 // parents that have ended with all they started; tasks that failed or were parked
	cutTasks, startedInLeave  atomic.Int64 // attempts that Leave cancelled; follow-ups and events of leaving nodes
	onces, followUps, reports tally        // successes, by name or ID
}

// A tally counts by name. Its zero value is ready to use.
type tally struct{ counts sync.Map }

func (t *tally) of(name string) *atomic.Int64 {
	n, _ := t.counts.LoadOrStore(name, new(atomic.Int64))
	return n.(*atomic.Int64)
}

// TestDeploys_UnderLoad replaces three busy nodes in turn. Nothing but Leave disturbs them, so nothing
// may be lost, doubled or failed.
func TestDeploys_UnderLoad(t *testing.T) {
	t.Parallel()
	l := &load{t: t, logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))}
	l.hubURL = testcluster.Hubs(t, geartest.Hubs{Role: "hub", Count: 1, Disk: true}).URLs()
	l.front = testcluster.Join(t, distgear.Config{Hub: l.hubURL, Name: "front", Logger: l.logger})

	replicas := []*replica{l.startReplica("node-0"), l.startReplica("node-1"), l.startReplica("node-2")}
	stopSupply := l.supply()
	defer func() {
		stopSupply()
		l.awaitEmpty()
		for _, r := range replicas {
			r.stop(deployStyle{}, 0)
		}
		l.judge()
	}()

	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var styles []int
	for i := 0; i < *deployCount && !t.Failed(); i++ {
		if i%deployStyles == 0 {
			styles = random.Perm(deployStyles)
		}
		style, deadline := styleOf(styles[i%deployStyles]), drawTime(random, longTask/2)
		old := replicas[i%len(replicas)]
		l.awaitBusy(old, style)

		if style.newFirst {
			replicas[i%len(replicas)] = l.startReplica(cluster.NodeName(fmt.Sprint("node-", i+len(replicas))))
			old.stop(style, deadline)
		} else {
			old.stop(style, deadline)
			replicas[i%len(replicas)] = l.startReplica(old.name)
		}
		if t.Failed() {
			t.Logf("the first fault was seen in deploy %d, of %s: %+v, with %v as its deadline", i, old.name, style, deadline)
		}
	}
}

// awaitBusy waits until a replica has had its share of the load, and pins it if the style says so.
func (l *load) awaitBusy(r *replica, style deployStyle) {
	families := l.families.Load()
	testkit.Eventually(l.t, string(r.name)+" has taken items and run tasks, and another parent has ended", func() bool {
		return r.tookItem.Load() && r.tookEntry.Load() && r.ranTask.Load() && l.families.Load() > families
	})
	if !style.pinned {
		return
	}

	// A Once goes to the quickest node, so on a busy machine this one might lose it for seconds.
	l.onceReserved.Store(true)
	r.pinsObjects.Store(true)
	testkit.Eventually(l.t, string(r.name)+" holds every object", func() bool {
		return !slices.ContainsFunc(contended, func(object string) bool { return r.pinned.of(object).Load() == 0 })
	})
	l.onceReserved.Store(false)

	if style.deadline {
		r.pinsTasks.Store(true)
		testkit.Eventually(l.t, string(r.name)+" has a task that does not end", func() bool { return r.pinned.of("task").Load() > 0 })
	}
}

// supply puts items, writes entries and submits parents. The function that it returns stops that, and
// waits for the last results.
func (l *load) supply() (stop func()) {
	supplying, cancel := context.WithCancel(l.t.Context())
	var suppliers sync.WaitGroup
	repeat := func(what string, f func(context.Context) error) {
		suppliers.Go(func() {
			for pause(supplying, time.Millisecond) {
				ctx, cancel := context.WithTimeout(l.t.Context(), testkit.Patience)
				if err := f(ctx); err != nil {
					l.t.Errorf("%s: %v", what, err)
				}
				cancel()
			}
		})
	}

	queue, entries := loadQueue(l.front), loadSpace(l.front)
	for range 2 {
		repeat("putting", func(ctx context.Context) error {
			number := l.queue.issue()
			defer l.queue.confirm(number)
			return queue.Put(ctx, number)
		})
		repeat("writing", func(ctx context.Context) error {
			number := l.space.issue()
			defer l.space.confirm(number)
			_, err := entries.Write(ctx, numbered{number})
			return err
		})
	}

	var parents atomic.Int64
	parent := (&replica{load: l}).newTasks().parent // the front only submits it
	for range 8 {
		repeat("a parent", func(ctx context.Context) error { return l.runFamily(ctx, parent, int(parents.Add(1))) })
	}
	return func() { cancel(); suppliers.Wait() }
}

// runFamily submits a parent, and checks its result, its follow-up and its event.
func (l *load) runFamily(ctx context.Context, parent *distgear.Action[int, int], number int) error {
	ex := loadExecutor(l.front)
	await := func(f *executor.Future[int], err error) (result int, _ error) {
		if err != nil {
			return 0, err
		}
		if result, err = f.Wait(ctx); err != nil {
			l.failedTasks.Add(1)
		}
		return result, err
	}

	sum, err := await(executor.Submit(ctx, ex, parent, number))
	if err != nil || sum != childCount*number {
		return fmt.Errorf("parent %d has ended with %d, %w", number, sum, err)
	}

	id := familyID(number)
	if _, err := await(executor.Find[int](ctx, ex, executor.TaskID(id))); err != nil {
		return fmt.Errorf("the follow-up of parent %d: %w", number, err)
	}
	if n := l.followUps.of(id).Load(); n != 1 {
		return fmt.Errorf("the follow-up of parent %d is not idempotent, and has run %d times", number, n)
	}

	var run record.Run
	poll(ctx, 10*time.Millisecond, func() bool {
		run, err = l.front.FindRun(ctx, record.RunID(id))
		return run.State.Final() || err != nil && !errors.Is(err, distgear.ErrUnknown)
	})
	if err != nil || run.State != record.OK || l.reports.of(id).Load() == 0 {
		return fmt.Errorf("the event of parent %d is %q (%s), %w", number, run.State, run.Error, err)
	}

	l.families.Add(1)
	return nil
}

// awaitEmpty waits until the takers have all items. If some are lost, it gives up, and the judge names them.
func (l *load) awaitEmpty() {
	ctx, cancel := context.WithTimeout(l.t.Context(), testkit.Patience)
	defer cancel()
	poll(ctx, 10*time.Millisecond, func() bool {
		_, items, _ := l.queue.audit()
		_, entries, _ := l.space.audit()
		return len(items)+len(entries) == 0
	})
}

func (l *load) judge() {
	t, deploys := l.t, *deployCount
	l.holders.judge(t)
	items, entries := l.queue.judge(t, "the queue", 0), l.space.judge(t, "the space", 0)
	t.Logf("%d deploys; parents, each with %d children, a follow-up and an event: %d; tasks failed or parked: %d",
		deploys, childCount, l.families.Load(), l.failedTasks.Load())
	t.Logf("attempts that Leave cancelled: %d; follow-ups and events from leaving nodes: %d", l.cutTasks.Load(), l.startedInLeave.Load())

	// A cluster that does nothing would pass all of the above. So that these numbers hold on a slow machine,
	// awaitBusy waits for all but the follow-ups, of which nearly every deploy has one.
	want := func(what string, got, least int) {
		if got < least && !t.Failed() {
			t.Errorf("the load was too light: %d %s, want at least %d", got, what, least)
		}
	}
	rounds := deploys / deployStyles
	want("items", items, deploys)
	want("entries", entries, deploys)
	want("parents", int(l.families.Load()), deploys)
	want("cancelled attempts", int(l.cutTasks.Load()), rounds*deployStyles/4)
	want("follow-ups and events from leaving nodes", int(l.startedInLeave.Load()), rounds)
	for _, object := range contended {
		want("cancelled holders of the "+object, l.holders.state(object).cancelled, rounds*deployStyles/2)
	}
}

type numbered struct{ Number int }

func loadQueue(n *distgear.Node) *shared.Queue[int] { return shared.NewQueue[int](n, "items", 1000) }

func loadSpace(n *distgear.Node) *space.Space[numbered] { return space.New[numbered](n, "entries") }

func loadExecutor(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, Retain: time.Hour}.New(n, "families")
}

// familyID returns the ID of a parent's follow-up and event.
func familyID(number int) string { return fmt.Sprint("family-", number) }
