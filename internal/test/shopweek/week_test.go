package shopweek

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// A size says how much happens in a week. The numbers of orders do not depend on the machine's speed.
type size struct {
	hubs            int
	rounds          int // of ten deploys each
	ordersPerDeploy int
	backlog         int           // orders that come while the bank is down, and again while the workers are away
	visits          int           // runs between a webhook and its repetition, besides the orders
	workersAway     time.Duration // longer than a step waits for a named node
	ordersAway      time.Duration // several intervals of the schedule

	// With shrunk bounds, the hubs have this role and this RetainBytes: more than the week needs
	// before its sale.
	smallHubRole string
	retainBytes  int64
}

func shortWeek() size {
	return size{
		hubs: 1, rounds: 1, ordersPerDeploy: 6, backlog: 20, visits: 100, workersAway: 7 * time.Second, ordersAway: 4 * time.Second,
		smallHubRole: "short week hub", retainBytes: 4 << 20,
	}
}

func longWeek() size {
	return size{
		hubs: 3, rounds: 10, ordersPerDeploy: 12, backlog: 300, visits: 12_000, workersAway: time.Minute, ordersAway: time.Minute,
		smallHubRole: "long week hub", retainBytes: 64 << 20,
	}
}

// A week is one run of the scenario. The test's goroutine draws all random numbers, starts and stops
// all processes, and owns the fields from random to scheduleOutage. Each order and task has a
// goroutine of its own.
type week struct {
	t         *testing.T
	size      size
	book      *book
	stockroom stockroom
	bank      bank
	hubs      *geartest.HubProcesses
	front     *distgear.Node // receives the webhooks, and handles nothing
	shop      *shop
	logPath   string // the log of all nodes
	keysPath  string
	logger    *slog.Logger

	ctx        context.Context // ends when the week is over, or has stalled
	cancel     context.CancelFunc
	goroutines sync.WaitGroup
	progress   atomic.Int64  // goroutines and visits that have ended
	repaired   chan struct{} // closed when the orders of the broken carrier have been retried
	regulars

	random         *rand.Rand
	instances      map[string]instance // by the name of the node
	purchases      []*purchase
	chores         []*chore
	deploys        int
	newFirst       bool // in the last deploy
	hubKills       int
	endDeliveries  func()
	oldKeyID       string
	onSale         bool
	carrierMended  bool // for the orders that are drawn from now on
	scheduleOutage struct{ from, to time.Time }

	mu       sync.Mutex
	refusals map[string]int // by the kind of what was refused
}

// openShop starts the book, the hubs, the programs and the schedule.
func openShop(t *testing.T, s size) *week {
	w := &week{
		t: t, size: s, book: newBook(), logPath: filepath.Join(t.TempDir(), "log"),
		random: rand.New(rand.NewPCG(testkit.Seed(t), 0)), instances: map[string]instance{}, refusals: map[string]int{},
		repaired: make(chan struct{}), keysPath: filepath.Join(t.TempDir(), "keys"),
	}

	// Cleanups run in reverse order: the book closes after its callers were killed.
	mux := http.NewServeMux()
	mux.Handle("/", w.book)
	mux.Handle(stockroomPath, &w.stockroom)
	mux.Handle(bankPath, &w.bank)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	logFile, err := os.OpenFile(w.logPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { logFile.Close() })
	w.logger = slog.New(slog.NewTextHandler(logFile, nil))

	role := "hub"
	if shrunk() {
		role = s.smallHubRole
	}
	w.hubs = testcluster.Hubs(t, geartest.Hubs{Role: role, Count: s.hubs, Disk: true})
	w.writeKeys(oldKey)
	w.front = testcluster.Join(t, distgear.Config{Hub: w.hubs.URLs(), Name: "front", EncryptionKeys: w.keysPath, Logger: w.logger.With("process", "front")})
	w.shop = newShop(server.URL, "front")

	w.ctx, w.cancel = context.WithCancel(t.Context())
	t.Cleanup(w.goroutines.Wait)

	w.start(worker, fulfilment, orders)
	w.beginDeliveries()
	w.declareStocktake()
	return w
}

func (w *week) declareStocktake() {
	deliver(w, "schedules", "stocktake", func(ctx context.Context) (struct{}, error) {
		return struct{}{}, schedule.EveryWith(ctx, w.front, "stocktake", "@every 1s", w.shop.stocktake, secret, schedule.Config{Missed: schedule.CatchUp})
	})
}

// live goes through the week. If it stalls, the remaining days are left out, so that the judge still
// reports what has happened.
func (w *week) live() {
	defer w.goroutines.Wait()
	defer w.cancel()

	// A week that only crawls must end before the test times out, or the judge would not show why.
	if deadline, ok := w.t.Deadline(); ok {
		late := time.AfterFunc(time.Until(deadline)*3/4, w.cancel)
		defer func() {
			if !late.Stop() {
				w.t.Error("the week was cut short, because the test is about to time out")
			}
		}()
	}

	began := time.Now()
	for _, day := range []struct {
		weekday time.Weekday
		name    string
		live    func()
	}{
		{time.Monday, "the shop opens", w.openingDay},
		{time.Tuesday, "the bank is down, and all programs are deployed", w.bankOutageAndDeploys},
		{time.Wednesday, "the workers are away", w.workersAreAway},
		{time.Thursday, "the program of the orders is away", w.ordersAreAway},
		{time.Friday, "the backlog ends", w.catchUp},
		{time.Saturday, "all webhooks come again", w.repeatWebhooks},
		{time.Sunday, "a sale", w.sale},
		{time.Sunday, "the stockroom closes at night", w.closeStockroom},
		{time.Sunday, "the last patrols end", w.awaitPatrols},
	} {
		if w.ctx.Err() != nil {
			return
		}

		w.t.Logf("%5.1f s  %v: %s", time.Since(began).Seconds(), day.weekday, day.name)
		w.note("%v: %s", day.weekday, day.name)
		day.live()
	}
}

func (w *week) openingDay() {
	w.beginRotation()
	w.trade(12, 300*time.Millisecond)
	w.welcomeRegulars()
	w.crowdBank()
	w.await("an order has ended", func() bool {
		return slices.ContainsFunc(w.purchases, func(p *purchase) bool { return p.finished.Load() })
	})
}

func (w *week) bankOutageAndDeploys() {
	// These orders are paid before the outage and returned in it: one by its own step, one by a child.
	down := make(chan struct{})
	var returned []*purchase
	for _, direct := range []bool{true, false} {
		// With a key of its own, the refund gets its turns at the bank however long the backlog is.
		p := w.place(&purchase{order: order{Customer: fmt.Sprint("returner-", direct), Direct: direct, Customs: true, Returned: true}, decideWhen: down})
		returned = append(returned, p)
	}
	for _, p := range returned {
		w.await(p.ID+" is at customs", func() bool { return p.finished.Load() || len(w.book.page(p.ID).with(declare, done)) > 0 })
	}

	// A step that is to outlast deploys comes after the charge, so it must begin before the outage.
	endless := w.beginEndlessWork()
	w.book.setBankDown(true)
	close(down)
	w.spawn(func() {
		if w.awaitStuckRefunds(returned); w.ctx.Err() == nil {
			w.book.setBankDown(false)
			w.note("the bank is back")
		}
	})
	w.trade(w.size.backlog, 2*time.Second)

	w.deployRound(endless)
	for range w.size.rounds - 1 {
		if w.ctx.Err() != nil {
			return
		}
		w.restartHub()
		w.beginImport()
		w.deployRound(w.beginEndlessWork())
	}
}

// awaitStuckRefunds waits until each refund was reported as stuck, and has failed more than eight times.
func (w *week) awaitStuckRefunds(returned []*purchase) {
	for _, p := range returned {
		w.await("the refund of "+p.ID+" is reported as stuck", func() bool {
			failures := w.book.page(p.ID).with(refund, unavailable)
			if len(failures) < 8 {
				return p.finished.Load()
			}
			rec, _ := w.findRun(failures[0].Run)
			return rec.State == record.Stuck || p.finished.Load()
		})
	}

	for _, p := range returned {
		w.await("the stuck refund of "+p.ID+" is tried again", func() bool {
			return len(w.book.page(p.ID).with(refund, unavailable)) > 8 || p.finished.Load()
		})
		if p.finished.Load() && w.ctx.Err() == nil {
			w.t.Errorf("%s has ended while the bank was down, before its refund", p.ID)
		}
	}
}

func (w *week) workersAreAway() {
	w.trade(w.size.ordersPerDeploy, 400*time.Millisecond)
	pause(w.ctx, 200*time.Millisecond)
	w.stop(w.instancesOf(worker))
	back := time.Now().Add(w.size.workersAway)
	w.trade(w.size.backlog, w.size.workersAway/2)

	// Neither the new hub nor the new owners have ever seen a worker. They must still wait for one.
	pause(w.ctx, w.size.workersAway/8)
	w.restartHub()
	w.deploy([]program{fulfilment}, []program{fulfilment})

	pause(w.ctx, time.Until(back))
	w.start(worker)
}

// ordersAreAway lets children and steps end while their runs have no owner, and then replaces the
// processes that could remember their outcomes.
func (w *week) ordersAreAway() {
	p := w.place(&purchase{order: order{HeldAt: confirm}})
	w.await(p.ID+" is being confirmed", func() bool { return p.finished.Load() || len(w.book.page(p.ID).with(confirm, inProgress)) > 0 })
	w.trade(w.size.ordersPerDeploy, 200*time.Millisecond)
	pause(w.ctx, 200*time.Millisecond)

	w.stop(w.instancesOf(orders))
	w.scheduleOutage.from = time.Now()
	close(w.book.gates[confirm])

	pause(w.ctx, w.size.ordersAway/4)
	w.deploy([]program{fulfilment, worker}, []program{fulfilment, worker})
	pause(w.ctx, time.Until(w.scheduleOutage.from.Add(w.size.ordersAway)))

	w.scheduleOutage.to = time.Now()
	w.start(orders)
}

func (w *week) catchUp() {
	w.carrierMended = true
	w.restartHub()
	w.dismissRegulars()
	w.visit("visit", w.size.visits, "")
	w.repairOrders()
	w.endRotation()
	w.removePatrols()
	w.awaitCustomers()
	w.awaitRegulars()
	w.auditWithNewKey()

	w.await("the schedule goes on after the outage of its handlers", func() bool {
		return slices.ContainsFunc(w.book.ids(), func(id string) bool {
			due, ok := dueTime(id)
			return ok && due.After(w.scheduleOutage.to)
		})
	})
	if err := schedule.Remove(w.ctx, w.front, "stocktake"); err != nil && w.ctx.Err() == nil {
		w.t.Errorf("removing the schedule: %v", err)
	}
	for _, id := range w.scheduledRuns() {
		w.awaitEnd(id)
	}
}

// repeatWebhooks sends all accepted orders and tasks again, to processes that have seen none of them.
func (w *week) repeatWebhooks() {
	all := []program{worker, fulfilment, orders}
	w.stop(w.instancesOf(all...))
	for i := range w.size.hubs {
		w.killHub(i)
		w.hubs.Start(i)
	}
	w.start(all...)

	w.repeat(w.purchases, w.chores)
	w.repeatRegulars()
}

// repeat sends orders and tasks again, and waits until they have given their results again.
func (w *week) repeat(purchases []*purchase, chores []*chore) {
	var pending atomic.Int64
	pending.Store(int64(len(purchases) + len(chores)))
	slots := make(chan struct{}, 4) // few enough to stay below a shrunk bound on what is in flight
	begin := func(judge func()) {
		w.spawn(func() {
			defer pending.Add(-1)
			slots <- struct{}{}
			defer func() { <-slots }()
			judge()
		})
	}

	for _, p := range purchases {
		begin(func() { w.judgeRepeatedOrder(p) })
	}
	for _, c := range chores {
		begin(func() { w.judgeRepeatedTask(c) })
	}
	w.await("all repeated webhooks have their results", func() bool { return pending.Load() == 0 })
}

// sale exhausts the hubs' room for ended runs, if the bounds are shrunk. The orders that are under way
// then have not raised their children yet, and must still end.
func (w *week) sale() {
	if !shrunk() {
		return
	}
	w.onSale = true
	early, earlyChores := w.purchases[:12], w.chores[:6]

	for _, failsAt := range []effect{"", confirm} {
		p := w.place(&purchase{order: order{HeldAt: reserve, FailsAt: failsAt}})
		w.await(p.ID+" is under way", func() bool { return p.finished.Load() || len(w.book.page(p.ID)) > 0 })
		if p.finished.Load() {
			w.t.Errorf("%s was %s before the sale: RetainBytes is too small for the week", p.ID, p.answer)
		}
	}

	// The page is random, in case the hub compresses it, and small enough that the hub keeps it whole.
	raw := make([]byte, 9<<10)
	for i := range raw {
		raw[i] = byte(w.random.Uint32())
	}
	page := base64.StdEncoding.EncodeToString(raw)
	plenty := 3 * int(w.size.retainBytes) / len(page)
	visited := w.visit("sale", plenty, page)
	if visited == plenty {
		w.t.Errorf("the hub has accepted %d bytes of runs, with a RetainBytes of %d", plenty*len(page), w.size.retainBytes)
	}
	w.t.Logf("the sale has had %d visits of %d bytes", visited, len(page))

	w.trade(w.size.ordersPerDeploy, 100*time.Millisecond)
	close(w.book.gates[reserve])
	w.repeat(early, earlyChores)
	w.awaitCustomers()
}

// visit raises runs with chosen IDs until one is refused for good, and returns how many have ended.
func (w *week) visit(prefix string, limit int, page string) int {
	var next, ended, visitors atomic.Int64
	for range 8 {
		visitors.Add(1)
		w.spawn(func() {
			defer visitors.Add(-1)
			for i := next.Add(1); i <= int64(limit); i = next.Add(1) {
				id := fmt.Sprint(prefix, "-", i)
				f, result := deliver(w, prefix+"s", id, func(ctx context.Context) (*distgear.Future[int], error) {
					return w.shop.visit.Raise(ctx, w.front, page, distgear.ID(id))
				})
				if result != accepted {
					return
				}
				if _, err := f.Wait(w.ctx); err != nil && w.ctx.Err() == nil {
					w.t.Errorf("%s: %v", id, err)
				}
				ended.Add(1)
				w.progress.Add(1)
			}
		})
	}

	w.await("the visits have ended", func() bool { return visitors.Load() == 0 })
	return int(ended.Load())
}

func (w *week) awaitCustomers() {
	w.await("all orders and tasks have ended", func() bool {
		return !slices.ContainsFunc(w.purchases, func(p *purchase) bool { return !p.finished.Load() }) &&
			!slices.ContainsFunc(w.chores, func(c *chore) bool { return !c.finished.Load() })
	})
}

func (w *week) awaitEnd(id string) {
	w.await(id+" has ended", func() bool {
		rec, err := w.findRun(record.RunID(id))
		return err != nil || rec.State.Final()
	})
}

// await waits until holds returns true. A backlog may take any time on a busy machine, so await gives
// up only when nothing has moved for testkit.Patience. It then fails the test and ends the week.
func (w *week) await(what string, holds func() bool) {
	moved, movedAt := int64(-1), time.Now()
	poll(w.ctx, 50*time.Millisecond, func() bool {
		if holds() {
			return true
		}

		if now := w.progress.Load() + int64(w.book.effectCount()); now != moved {
			moved, movedAt = now, time.Now()
		} else if time.Since(movedAt) > testkit.Patience {
			w.t.Errorf("nothing has moved for %v, and the week ends without this: %s", testkit.Patience, what)
			w.cancel()
		}
		return false
	})
}

// spawn runs f in a goroutine that the week waits for.
func (w *week) spawn(f func()) {
	w.goroutines.Go(func() {
		defer w.progress.Add(1)
		f()
	})
}

// failUnlessOver fails the test, unless the week has ended, which makes all calls fail.
func (w *week) failUnlessOver(format string, args ...any) {
	if w.ctx.Err() == nil {
		w.t.Errorf(format, args...)
	}
}

// note adds an act of the scenario to the log of the nodes.
func (w *week) note(format string, args ...any) {
	w.logger.Info(fmt.Sprintf(format, args...), "process", "scenario")
}
