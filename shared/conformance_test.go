package shared_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/history"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// The suite over all objects: each is used at random by six clients at three nodes, in every placement and
// mode, and what they were answered is checked against the object's model. make soak says for longer.
var conformanceSoak = flag.Duration("soak", 0, "how long TestConformance lets bad days last, each; 0: a few seconds")

func conformanceMatrix(t *testing.T) geartest.Matrix {
	m := geartest.Matrix{Seed: testkit.Seed(t), Faults: testkit.Sized(1, 2), Every: 300 * time.Millisecond}
	if *conformanceSoak > 0 {
		m.Every = 2 * time.Second
		m.Least = *conformanceSoak
		m.Faults = max(2, int(*conformanceSoak/(3*time.Second)))
	}
	return m
}

func TestConformance(t *testing.T) {
	t.Parallel()
	m := conformanceMatrix(t)
	m.Placements = []geartest.Placement{geartest.OnOneNode, geartest.OnNodes}
	m.Modes = []geartest.Mode{geartest.Calm, geartest.Tiny, geartest.Cuts, geartest.Restarts}
	geartest.RunScenarios(t, m, conformance()...)
}

func TestConformance_LostSessions(t *testing.T) {
	testkit.Long(t, "each fault outlasts a session")
	t.Parallel()
	m := conformanceMatrix(t)
	m.Placements, m.Modes = []geartest.Placement{geartest.OnNodes}, []geartest.Mode{geartest.Isolations, geartest.Absences}
	geartest.RunScenarios(t, m, conformance()...)
}

func TestConformance_Failovers(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel() // mostly it waits for elections
	m := conformanceMatrix(t)
	m.Faults = max(1, m.Faults/2)
	m.Placements, m.Modes = []geartest.Placement{geartest.OnNodes}, []geartest.Mode{geartest.Failovers}
	geartest.RunScenarios(t, m, conformance()...)
}

// Those scenarios whose parts know of each other by shared objects only, in processes of their own.
func TestConformance_Processes(t *testing.T) {
	t.Parallel()
	m := conformanceMatrix(t)
	m.Role, m.Placements, m.Faults = "conformance", []geartest.Placement{geartest.InProcesses}, max(1, m.Faults/2)
	if *conformanceSoak == 0 {
		m.Modes = []geartest.Mode{geartest.Calm, geartest.Restarts} // TestConformance has had the others
	}
	geartest.RunScenarios(t, m, passEvents, countUnderLock)
}

// conformanceRoles are for TestMain.
func conformanceRoles() geartest.Roles {
	return geartest.Roles{"conformance": geartest.ScenarioRole(passEvents, countUnderLock), "hubs": geartest.HubsRole}
}

// The random histories while nodes leave in order. That is no excuse for an unknown outcome.
//
// It is not parallel, because it allows no lost session. In a process that other tests keep busy, Go runs timers
// well before the goroutines that the network has woken. With -race those have waited for longer than a session lasts.
func TestConformance_Deploys(t *testing.T) {
	testcluster.RunWithDeploys(t, max(testkit.Sized(time.Second, 5*time.Second), *conformanceSoak), histories()...)
}

func histories() []func() geartest.Scenario {
	return []func() geartest.Scenario{
		random("mutex", 25, history.LockModel, lockClient(func(n *distgear.Node, name string) rwLocker { return plainLocker{shared.NewMutex(n, name)} })),
		random("rwmutex", 25, history.LockModel, lockClient(func(n *distgear.Node, name string) rwLocker { return shared.NewRWMutex(n, name) })),
		random("election", 15, history.LockModel, electionClient),
		random("semaphore", 20, func() history.Model[int, history.PermitsIn, bool] { return history.SemaphoreModel(permits) }, semaphoreClient),
		random("tokens", 15, history.UniqueModel, tokenClient),
		random("counter", 25, history.RegisterModel, counterClient),
		random("ids", 25, history.UniqueModel, idClient),
		random("map", 30, history.MapModel, mapClient),
		random("set", 30, history.MapModel, setClient),
		random("queue", 20, func() history.Model[history.Queues, history.QueueIn, history.Value] {
			return history.QueueModel(queueSize)
		}, queueClient(queueSize)),
		random("tiny queue", 20, func() history.Model[history.Queues, history.QueueIn, history.Value] { return history.QueueModel(1) }, queueClient(1)),
		random("latch", 10, func() history.Model[uint64, history.LatchIn, int] { return history.LatchModel(latchIDs) }, latchClient),
		random("barrier", 10, func() history.Model[struct{}, struct{}, history.Arrival] { return history.BarrierModel(clients) }, barrierClient),
	}
}

func conformance() []func() geartest.Scenario {
	return append(histories(),
		allDay("mutex", history.LockModel, lockClient(func(n *distgear.Node, name string) rwLocker { return plainLocker{shared.NewMutex(n, name)} })),
		allDay("rwmutex", history.LockModel, lockClient(func(n *distgear.Node, name string) rwLocker { return shared.NewRWMutex(n, name) })),
		allDay("election", history.LockModel, electionClient),
		allDay("semaphore", func() history.Model[int, history.PermitsIn, bool] { return history.SemaphoreModel(permits) }, semaphoreClient),
		passEvents, countUnderLock, putAndTakeWithConditions, readNearby, hearTopic, doOnce,
	)
}

// user is one that uses an object at random.
type user[In, Out any] struct {
	*geartest.Part
	rand *rand.Rand
	id   int    // 0 … clients-1
	name string // of the object
	h    *history.History[In, Out]
	left int  // how often it uses it
	day  bool // it holds what it gets for longer, all day

	deploying bool // its nodes leave in order, and nothing else happens: no session is lost

	disorder func() // says that the object need not keep its order any more, and its history tells nothing
}

// clients is how many clients there are.
const clients = 6

// spareHistories is how many objects a client may use after the day, to make up for histories without order.
const spareHistories = 40

// more counts down.
func (c *user[In, Out]) more() bool { c.left--; return c.left >= 0 && (!c.day || c.Going()) }

// brief is a context that ends soon, so that waits are taken back now and then.
func (c *user[In, Out]) brief(ctx context.Context) (context.Context, context.CancelFunc) {
	d := time.Duration(1+c.rand.IntN(20)) * time.Millisecond
	if c.day {
		d = 2 * time.Second // others hold it over the loss of their session
	}
	return context.WithTimeout(ctx, d)
}

// call records a call that says with an error whether it was done; see history.History.Do.
func (c *user[In, Out]) call(in In, f func() (Out, error)) error {
	if !c.deploying {
		return expected(c.h.Do(c.id, in, f))
	}

	p := c.h.Begin(c.id, in)
	out, err := f()
	if err != nil {
		p.Never()
		return err
	}
	p.Done(out)
	return nil
}

// useAcrossDeploys calls use, and again on the next node whenever one has left.
func (c *user[In, Out]) useAcrossDeploys(ctx context.Context, use func(context.Context, *user[In, Out]) error) error {
	first, part := c.Part, *c.Part
	c.Part = &part
	for {
		part.Node, c.deploying = testcluster.NodeOf(ctx, first)
		if err := use(ctx, c); !c.deploying || !errors.Is(err, distgear.ErrLeft) || errors.Is(err, distgear.ErrUnknown) {
			return err
		}
	}
}

// expected is nil for an error that a bad day explains.
func expected(err error) error {
	if errors.Is(err, shared.ErrSessionLost) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// allDay is random with one object, which is held for so long that sessions are lost meanwhile, or gone on
// with by a node that does not know yet that its was.
func allDay[S, In, Out any](name string, model func() history.Model[S, In, Out], use func(ctx context.Context, c *user[In, Out]) error) func() geartest.Scenario {
	scenario := random(name+" all day", 2000, model, func(ctx context.Context, c *user[In, Out]) error {
		c.day = true
		return use(ctx, c)
	})
	return func() geartest.Scenario {
		s := scenario()
		s.Modes = []geartest.Mode{geartest.Isolations, geartest.Absences, geartest.Failovers}
		return s
	}
}

// random is a scenario: object after object of one kind, each used some times by each client, until the day
// is over. No client waits for another one.
//
// A history without order cannot be checked, and most must have one. A single stall of the hub can cost several, and
// a short day on a busy machine has few. So the clients go on after the day until most have an order, within a limit.
func random[S, In, Out any](name string, times int, model func() history.Model[S, In, Out], use func(ctx context.Context, c *user[In, Out]) error) func() geartest.Scenario {
	return func() geartest.Scenario {
		var mu sync.Mutex
		var all []*history.History[In, Out]
		disorder := map[*history.History[In, Out]]bool{}
		round := func(i int) *history.History[In, Out] {
			mu.Lock()
			defer mu.Unlock()
			for len(all) <= i {
				all = append(all, history.New[In, Out]())
			}
			return all[i]
		}
		mostHaveOrder := func() bool {
			mu.Lock()
			defer mu.Unlock()
			return 2*len(disorder) < len(all)
		}
		return geartest.Scenario{
			Name: name,
			Run: func(ctx context.Context, p *geartest.Part) error {
				most := 30 // on a good day more would find no more
				if _, deploying := testcluster.NodeOf(ctx, p); deploying || p.Mode != geartest.Calm && p.Mode != geartest.Tiny {
					most = 400
				}
				errs := make([]error, clients/p.Count)
				var wg sync.WaitGroup
				for k := range errs {
					r := rand.New(rand.NewPCG(p.Rand.Uint64(), 0))
					wg.Go(func() {
						for i, spare := 0, spareHistories; errs[k] == nil; i++ {
							if i > 0 && (i >= most || !p.Going()) {
								if mostHaveOrder() || spare == 0 {
									return
								}
								spare--
							}

							c := &user[In, Out]{Part: p, rand: r, id: p.Index + k*p.Count, name: fmt.Sprint(name, " ", i), h: round(i), left: times}
							c.disorder = func() {
								mu.Lock()
								defer mu.Unlock()
								disorder[c.h] = true
							}
							if errs[k] = c.useAcrossDeploys(ctx, use); errs[k] == nil {
								errs[k] = context.Cause(ctx)
							}
						}
					})
				}
				wg.Wait()
				return errors.Join(errs...)
			},
			Verify: func(_ context.Context, t testing.TB, _ *distgear.Node) {
				ops, unknown := 0, 0
				for i, h := range all {
					if disorder[h] {
						continue
					}
					for _, op := range h.Ops() {
						ops++
						if op.Unknown {
							unknown++
						}
					}
					if !history.Check(t, model(), h) {
						t.Logf("it was %s %d", name, i)
						return
					}
				}
				t.Logf("%d histories, %d operations, %d of them unknown; %d histories more without order", len(all)-len(disorder), ops, unknown, len(disorder))
				if !mostHaveOrder() {
					t.Errorf("%d of %d histories have no order, and were not checked", len(disorder), len(all))
				}
			},
		}
	}
}
