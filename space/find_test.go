package space_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// In each round, takers of every sort want the one entry.
func TestTake_OneWinsAmongMany(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		rounds := testkit.Sized(500, 2000)
		ctx := t.Context()
		takers := func(n *distgear.Node) []func() (bool, error) {
			s := space.New[item](n, "s")
			return []func() (bool, error){
				func() (bool, error) { _, ok, err := s.TryTake(ctx); return ok, err },
				func() (bool, error) {
					_, ok, err := s.TryTake(ctx, space.Where(func(item) bool { return true }))
					return ok, err
				},
				func() (bool, error) {
					claim, ok, err := s.TryClaim(ctx, 0)
					if ok {
						err = claim.Confirm(ctx)
					}
					return ok, err
				},
				func() (ok bool, err error) {
					err = shared.Atomically(ctx, n, func(tx *shared.Tx) (err error) { _, ok, err = s.In(tx).TryTake(); return err })
					return ok, err
				},
			}
		}
		all, s := slices.Concat(takers(a), takers(b)), space.New[item](a, "s")

		for round := range rounds {
			_, err := s.Write(ctx, item{N: round})
			must(t, err)

			var winners atomic.Int32
			var wg sync.WaitGroup
			for i := range 5 {
				wg.Go(func() {
					if ok, err := all[(round+3*i)%len(all)](); err != nil {
						t.Error(err)
					} else if ok {
						winners.Add(1)
					}
				})
			}
			if wg.Wait(); winners.Load() != 1 {
				t.Fatalf("round %d has %d winners", round, winners.Load())
			}
		}
	})
}

func TestTake_FirstComeFirstServed(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		patterns := []space.Pattern{space.Eq("Name", "x"), {}, space.AtLeast("N", 0), space.Eq("Name", "x"), {}, space.Prefix("Name", "x")}
		var takers []func() (item, error)
		var items []item
		for i, pattern := range patterns {
			s := space.New[item]([]*distgear.Node{a, b}[i%2], "s")
			takers = append(takers, later(func() (item, error) { return s.Take(t.Context(), pattern) }))
			items = append(items, item{"x", i})
			awaitWaiters(t, a, "s", i+1)
		}

		_, err := space.New[item](a, "s").WriteAll(t.Context(), items)
		must(t, err)
		for i, taken := range takers {
			if got, err := taken(); got.N != i || err != nil {
				t.Errorf("waiter %d has got %v, %v", i, got, err)
			}
		}
	})
}

func TestWhere_WaitsAndLooksFar(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx, s := t.Context(), space.New[item](a, "s")
		_, err := s.WriteAll(ctx, append(make([]item, 700), item{"far", 1}))
		must(t, err)

		odd := space.Where(func(i item) bool { return i.N%2 == 1 })
		pair := later(func() ([]item, error) { return space.New[item](b, "s").TakeExactly(ctx, 2, odd) })
		awaitState(t, a, "s", "a watcher", func(s proto.SpaceState) bool { return s.Watchers == 1 })
		_, err = s.WriteAll(ctx, []item{{"even", 2}, {"late", 3}})
		must(t, err)

		expect(t, "[{far 1} {late 3}]")(pair())
		expect(t, "0")(s.Count(ctx, odd))
		_, err = s.Read(brief(t), odd)
		is(t, err, context.DeadlineExceeded)
		awaitState(t, a, "s", "no watcher", func(s proto.SpaceState) bool { return s.Watchers == 0 })
	})
}

// The listing takes several answers, while transactions move entries from its end to its beginning and back.
func TestList_IsOneState(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		const count = 200
		ctx, s, padding := t.Context(), space.New[item](a, "s"), strings.Repeat("x", 10_000)
		for i := range count {
			_, err := s.Write(ctx, item{padding, i})
			must(t, err)
		}

		moving, stop := context.WithCancel(ctx)
		mover := later(func() (none struct{}, err error) {
			for i := 0; moving.Err() == nil && err == nil; i++ {
				err = shared.Atomically(ctx, a, func(tx *shared.Tx) error {
					v, err := s.In(tx).Take(space.AtLeast("N", []int{0, count / 2}[i%2]))
					s.In(tx).Write(item{v.Name, []int{count + i, 0}[i%2]})
					return err
				})
			}
			return none, err
		})

		for i := range 6 {
			patterns := []space.Pattern{space.AtLeast("N", 0)}[:i%2]
			entries, err := space.New[item](b, "s").List(ctx, patterns...)
			inOrder := slices.IsSortedFunc(entries, func(x, y space.Entry[item]) int {
				return []int{int(x.ID) - int(y.ID), x.Value.N - y.Value.N}[i%2]
			})
			expect(t, "200 true")(len(entries), inOrder, err)
			entries, err = space.New[item](b, "s").First(ctx, 90, patterns...)
			expect(t, "90")(len(entries), err)
		}
		stop()
		_, err := mover()
		must(t, err)

		_, err = s.TakeExactly(ctx, count)
		is(t, err, shared.ErrInvalid)
		is(t, shared.Atomically(ctx, a, func(tx *shared.Tx) error { _, err := s.In(tx).List(); return err }), shared.ErrInvalid)
		expect(t, "200")(s.Count(ctx))
	})
}

func TestWatch_Replacements(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		f := &fixture{t, t.Context(), "s", a, b, space.New[item](a, "s"), space.New[item](b, "s")}
		byHub, byCaller := f.watch(space.Eq("Name", "in")), f.watch(space.Where(func(i item) bool { return i.Name == "in" }))
		f.write(item{"out", 0})
		entries, err := f.mine.List(f.ctx)
		must(t, err)

		e := entries[0]
		for _, v := range []item{{"in", 1}, {"in", 2}, {"out", 3}} {
			e, err = f.mine.Replace(f.ctx, e, v)
			must(t, err)
		}
		_, err = f.mine.Replace(f.ctx, entries[0], item{"in", 4})
		is(t, err, space.ErrNoEntry)
		f.write(item{"in", 5})

		byHub("replaced {in 1}", "replaced {in 2}", "departed {out 3}", "written {in 5}")
		byCaller("replaced {in 1}", "replaced {in 2}", "departed {out 3}", "written {in 5}")
	})
}

func TestWatch_SlowReaderSeesTheGap(t *testing.T) {
	t.Parallel()
	s := space.New[item](join(t, distgear.Config{}), "s")
	changes := s.Watch(t.Context())
	for range 40 {
		_, err := s.Write(t.Context(), item{Name: strings.Repeat("x", 500<<10)})
		must(t, err)
	}

	var last uint64
	var ended error
	for c, err := range changes {
		last, ended = max(last, c.Number), err
	}
	if is(t, ended, distgear.ErrOverloaded); last == 0 || last >= 40 {
		t.Errorf("the last change is %d", last)
	}
}

func TestDestroyAndLeave_EndWaits(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx, s := t.Context(), space.New[item](b, "s")
		taker, changes := later(func() (item, error) { return s.Take(ctx) }), s.Watch(ctx)
		awaitWaiters(t, a, "s", 1)
		must(t, space.New[item](a, "s").Destroy(ctx))

		_, err := taker()
		is(t, err, shared.ErrDestroyed)
		for _, err := range changes {
			is(t, err, shared.ErrDestroyed)
		}
		_, err = shared.NewCounter(a, "counter").Add(ctx, 1)
		must(t, err)
		_, err = space.New[item](b, "counter").Count(ctx)
		is(t, err, shared.ErrMismatch)

		reader := later(func() (item, error) { return s.Read(ctx) })
		awaitWaiters(t, a, "s", 1)
		must(t, b.Leave(ctx))
		_, err = reader()
		is(t, err, distgear.ErrLeft)
	})
}

// The hub hands an entry to a taker that has given up, because the hub did not hear of that.
func TestTake_LateEntryGoesBack(t *testing.T) {
	t.Parallel()
	hub := join(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
	proxy := geartest.NewProxy(t, strings.TrimPrefix(hub.HubURL(), "nats://"))
	far, near := space.New[item](join(t, distgear.Config{Name: "far", Hub: proxy.Addr()}), "s"), space.New[item](hub, "s")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	taker := later(func() (item, error) { return far.Take(ctx) })
	awaitWaiters(t, hub, "s", 1)
	proxy.Cut()
	ids, err := near.WriteAll(t.Context(), []item{{"late", 1}, {"next", 2}})
	cancel()
	_, takeErr := taker()
	if proxy.Heal(); !errors.Is(takeErr, distgear.ErrUnknown) || err != nil {
		t.Fatal(takeErr, err)
	}

	expect(t, "{late 1}")(near.Read(t.Context(), space.WithID(ids[0])))
	expect(t, "[{late 1} {next 2}]")(values(near.List(t.Context())))
}

// A process that is alone keeps entries as Go values while a space is used like a channel. Nothing shows that.
func TestAlone_LaneIsInvisible(t *testing.T) {
	t.Parallel()
	type sample struct {
		Name  string
		Share float64
	}

	var logs []string
	seed := testkit.Seed(t)
	placements(t, func(t *testing.T, n, _ *distgear.Node) {
		ctx, r := t.Context(), rand.New(rand.NewPCG(seed, 1))
		s, other := space.New[sample](n, "s"), space.New[struct{ Name string }](n, "s")

		// The numbers of a hub do not begin at 1, so the log has them relative to the first.
		first, err := s.Write(ctx, sample{})
		must(t, err)
		written := func(id space.ID, err error) string { return fmt.Sprintln(max(id, first)-first, err) }
		list := func() string {
			entries, err := s.List(ctx)
			for i := range entries {
				entries[i].ID -= first
				entries[i].Revision -= shared.Revision(first)
			}
			return fmt.Sprintln(entries, err)
		}

		write := func() string { return written(s.Write(ctx, sample{"a", r.Float64()})) }
		take := func() string { return fmt.Sprintln(s.TryTake(ctx)) }
		rare := []func() string{
			func() string { return written(s.Write(ctx, sample{"\xff", 0})) },
			func() string { return written(s.Write(ctx, sample{"b", math.NaN()})) },
			func() string { return written(other.Write(ctx, struct{ Name string }{"c"})) },
			func() string { return fmt.Sprintln(other.TryTake(ctx)) },
			list,
			func() string { return fmt.Sprintln(shared.Commit(ctx, n, s.ThenWrite(sample{}))) },
			func() string { page, _ := shared.Values(ctx, n, "s", "", 100); return fmt.Sprintln(len(page.Values)) },
			func() string { return fmt.Sprintln(s.Destroy(ctx)) },
		}

		var log strings.Builder
		for range 1500 {
			log.WriteString([]func() string{write, write, take, take, take, rare[r.IntN(len(rare))]}[r.IntN(6)]())
		}

		// An error names an entry by its number.
		logs = append(logs, regexp.MustCompile(`entry \d+`).ReplaceAllStringFunc(log.String(), func(entry string) string {
			id, _ := strconv.ParseUint(strings.TrimPrefix(entry, "entry "), 10, 64)
			return fmt.Sprint("entry ", space.ID(id)-first)
		}))
	})

	if len(logs) == 2 && logs[0] != logs[1] {
		alone, together := strings.Split(logs[0], "\n"), strings.Split(logs[1], "\n")
		at := 0
		for at < min(len(alone), len(together))-1 && alone[at] == together[at] {
			at++
		}
		t.Errorf("line %d of the results is\n%s\nalone, and in a cluster\n%s", at+1, alone[at], together[at])
	}
}
