package space_test

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/history"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func TestScenarios(t *testing.T) {
	t.Parallel()
	m := geartest.Matrix{Placements: []geartest.Placement{geartest.OnOneNode, geartest.OnNodes}, Seed: testkit.Seed(t), Faults: testkit.Sized(1, 2), Every: 300 * time.Millisecond}
	m.Modes = []geartest.Mode{geartest.Calm, geartest.Tiny, geartest.Cuts, geartest.Restarts}
	geartest.RunScenarios(t, m, randomHistories, bagOfTasks)

	t.Run("outages", func(t *testing.T) {
		testkit.Long(t, "each fault outlasts a session or an election")
		m.Modes = []geartest.Mode{geartest.Isolations, geartest.Absences, geartest.Failovers}
		geartest.RunScenarios(t, m, randomHistories, bagOfTasks)
	})
}

// The random histories while nodes leave in order. That is no excuse for an unknown outcome.
// It is not parallel: it allows no lost session, and the other scenarios can starve the connections of this process.
func TestScenarios_Deploys(t *testing.T) {
	testcluster.RunWithDeploys(t, testkit.Sized(time.Second/2, 3*time.Second), randomHistories)
}

func TestScenarios_Processes(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	m := geartest.Matrix{Role: "scenarios", Placements: []geartest.Placement{geartest.InProcesses}, Seed: testkit.Seed(t), Faults: 1, Every: 300 * time.Millisecond}
	geartest.RunScenarios(t, m, bagOfTasks)
}

// A call is an operation on a space and a counter.
type call struct {
	Verb string
	Item item // to be written; its Name is also the pattern, unless that is empty
}

// A state is what they contain.
type state struct {
	items []item
	moves int
}

// step is the model. The result of a call is the N of an item or a count, and 0 for none.
func (s state) step(op history.Op[call, int]) (state, bool) {
	in, want := op.In, 0
	matches := func(i item) bool { return in.Item.Name == "" || i.Name == in.Item.Name }
	first := slices.IndexFunc(s.items, matches)
	if in.Verb == "move" && !op.Unknown && op.Out != 0 { // a transaction may take any match
		first = slices.IndexFunc(s.items, func(i item) bool { return i.N == op.Out })
	}

	switch {
	case in.Verb == "write":
		s.items = append(slices.Clip(s.items), in.Item)
	case in.Verb == "count":
		want = 1000*s.moves + len(s.items)
	case first < 0:
		return s, op.Unknown || op.Out == 0 && in.Verb != "wait"
	case in.Verb == "read":
		want = s.items[first].N
	default:
		want, s.items = s.items[first].N, slices.Delete(slices.Clone(s.items), first, first+1)
		if in.Verb == "move" {
			s.items, s.moves = append(s.items, item{"moved", in.Item.N}), s.moves+1
		}
	}
	return s, op.Unknown || op.Out == want
}

// perform makes a call on the objects of a name.
func perform(ctx context.Context, n *distgear.Node, name string, in call) (result int, err error) {
	s, moves := space.New[item](n, name), shared.NewCounter(n, name+" moves")
	var pattern space.Pattern
	if in.Item.Name != "" {
		pattern = space.Eq("Name", in.Item.Name)
	}

	var found item
	switch in.Verb {
	case "write":
		_, err = s.Write(ctx, in.Item)
	case "read":
		found, _, err = s.TryRead(ctx, pattern)
	case "take":
		found, _, err = s.TryTake(ctx, pattern)
	case "wait":
		soon, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
		defer cancel()
		found, err = s.Take(soon, pattern)
	case "count":
		err = shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			count, _ := s.In(tx).Count()
			moved, err := moves.In(tx).Load()
			found.N = 1000*int(moved) + count
			return err
		})
	case "move":
		err = shared.Atomically(ctx, n, func(tx *shared.Tx) (err error) {
			var ok bool
			if found, ok, err = s.In(tx).TryTake(pattern); ok {
				s.In(tx).Write(item{"moved", in.Item.N})
				moves.In(tx).Add(1)
			}
			return err
		})
	}
	return found.N, err
}

// randomHistories has two clients at each node make random calls, on one space after another.
func randomHistories() geartest.Scenario {
	const spaces, calls = 300, 4 // the time of the check explodes with the entries that stay
	var histories [spaces]*history.History[call, int]
	for i := range histories {
		histories[i] = history.New[call, int]()
	}
	// The model does not know which entry a move of unknown outcome has taken, nor that the entry of such a
	// take may be away for a while.
	var undecided sync.Map

	client := func(ctx context.Context, p *geartest.Part, id int, r *rand.Rand) error {
		n, deploying := testcluster.NodeOf(ctx, p)
		for i := 0; i < spaces && (i == 0 || p.Going()); i++ {
			for k := range calls {
				in := call{[]string{"write", "write", "write", "read", "take", "wait", "count", "move"}[r.IntN(8)], item{"ab"[:r.IntN(3)], 1 + id*calls + k}}
				pending := histories[i].Begin(id, in)
				switch result, err := perform(ctx, n, fmt.Sprint("random ", i), in); {
				case err == nil:
					pending.Done(result)
				case deploying && errors.Is(err, distgear.ErrLeft) && !errors.Is(err, distgear.ErrUnknown):
					pending.Never()
					n, _ = testcluster.NodeOf(ctx, p)
				case deploying && (errors.Is(err, distgear.ErrLeft) || errors.Is(err, shared.ErrSessionLost)):
					return err
				case errors.Is(err, distgear.ErrUnknown):
					pending.Unknown()
					if in.Verb == "take" || in.Verb == "wait" || in.Verb == "move" {
						undecided.Store(i, true)
					}
				case in.Verb == "wait" && errors.Is(err, context.DeadlineExceeded):
					pending.Never()
				default:
					return err
				}
			}
		}
		return nil
	}

	return geartest.Scenario{
		Name: "random histories",
		Run: func(ctx context.Context, p *geartest.Part) error {
			first, second := rand.New(rand.NewPCG(p.Rand.Uint64(), 0)), rand.New(rand.NewPCG(p.Rand.Uint64(), 0))
			other := later(func() (any, error) { return nil, client(ctx, p, 2*p.Index+1, second) })
			err := client(ctx, p, 2*p.Index, first)
			_, otherErr := other()
			return errors.Join(err, otherErr)
		},
		Verify: func(_ context.Context, t testing.TB, _ *distgear.Node) {
			seed := maphash.MakeSeed()
			model := history.Model[state, call, int]{
				Hash: func(s state) (h uint64) {
					for _, i := range s.items {
						h = maphash.Comparable(seed, [2]uint64{h, uint64(i.N)})
					}
					return h
				},
				Step:  state.step,
				Equal: func(a, b state) bool { return a.moves == b.moves && slices.Equal(a.items, b.items) },
			}
			for i, h := range histories {
				if _, skip := undecided.Load(i); !skip && !history.Check(t, model, h) {
					return
				}
			}
		},
	}
}

// bagOfTasks has workers pass jobs on, each time with a higher number, in one of two ways. Whatever
// happens, no job is lost or doubled, and a counter and a map agree with their numbers.
func bagOfTasks() geartest.Scenario {
	const jobs = 8
	pass := func(n *distgear.Node, tx *shared.Tx, job item) error {
		latest := shared.NewMap[string, int](n, "latest").In(tx)
		if known, _, err := latest.Load(job.Name); known != job.N || err != nil {
			return errors.Join(err, fmt.Errorf("job %v is %d in the map", job, known))
		}
		latest.Store(job.Name, job.N+1)
		shared.NewCounter(n, "passes").In(tx).Add(1)
		space.New[item](n, "bag").In(tx).Write(item{job.Name, job.N + 1})
		return nil
	}

	work := func(ctx context.Context, n *distgear.Node, byClaim bool) error {
		bag := space.New[item](n, "bag")
		if !byClaim {
			return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				job, err := bag.In(tx).Take()
				if err != nil {
					return err
				}
				return pass(n, tx, job)
			})
		}

		claim, err := bag.Claim(ctx, 0)
		if err != nil {
			return err
		}
		err = shared.Atomically(ctx, n, func(tx *shared.Tx) error { claim.ConfirmIn(tx); return pass(n, tx, claim.Value) })
		if err != nil {
			err = errors.Join(err, claim.Release(ctx)) // ErrNotHeld explains a map that has moved on
		}
		return err
	}

	return geartest.Scenario{
		Name: "bag of tasks",
		Setup: func(ctx context.Context, n *distgear.Node) error {
			var all []item
			for i := range jobs {
				all = append(all, item{Name: fmt.Sprint("job ", i)})
			}
			_, err := space.New[item](n, "bag").WriteAll(ctx, all)
			return err
		},
		Run: func(ctx context.Context, p *geartest.Part) error {
			for i := 0; i < 20 || p.Going() && i < 1000; i++ {
				err := work(ctx, p.Node, p.Rand.IntN(2) == 0)
				if err != nil && !errors.Is(err, shared.ErrSessionLost) && !errors.Is(err, shared.ErrNotHeld) {
					return err
				}
			}
			return nil
		},
		Verify: func(ctx context.Context, t testing.TB, n *distgear.Node) {
			all, err := space.New[item](n, "bag").TakeExactly(ctx, jobs) // waits for the claims of lost sessions
			must(t, err)
			expect(t, "0")(space.New[item](n, "bag").Count(ctx))

			sum := 0
			for _, job := range all {
				latest, _, err := shared.NewMap[string, int](n, "latest").Load(ctx, job.Name)
				expect(t, fmt.Sprint(job.N))(latest, err)
				sum += job.N
			}
			if expect(t, fmt.Sprint(sum))(shared.NewCounter(n, "passes").Load(ctx)); sum == 0 {
				t.Error("no job was passed on")
			}
		},
	}
}
