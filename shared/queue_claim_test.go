package shared_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// sessionEnd is longer than the session of a node that is cut off lasts with testcluster.ShortTTL.
const sessionEnd = 5 * testcluster.ShortTTL

func wantDrained(t *testing.T, q *shared.Queue[int], want ...int) {
	t.Helper()
	if got, err := q.Drain(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("the queue has %v, %v; want %v", got, err, want)
	}
}

func putAll[T any](t *testing.T, q *shared.Queue[T], items ...T) {
	t.Helper()
	_, err := q.PutAll(t.Context(), items...)
	must(t, err)
}

// What the hub sends to the waiting takers of a dead node returns to its place.
func TestQueue_DeadTakersLoseNothing(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(testcluster.ShortTTL, geartest.Nodes{Count: 1})
		ctx, here, there := t.Context(), c.Here(), c.Node(c.Name(0))

		deadQueue, deadSpace := shared.NewQueue[int](there, "q", 3), space.New[int](there, "s")
		_, err := shared.NewTopic[int](there, "news").Subscribe(ctx, 0)
		must(t, err)
		news := shared.NewTopic[int](here, "news")
		sub, err := news.Subscribe(ctx, 0)
		must(t, err)
		waits := []<-chan error{
			later(func() error { _, err := deadQueue.Take(ctx); return err }),
			later(func() error { _, err := deadQueue.TakeN(ctx, 5); return err }),
			later(func() error { _, err := deadSpace.Take(ctx); return err }),
			later(func() error { _, err := deadSpace.TakeExactly(ctx, 2); return err }),
		}
		time.Sleep(time.Second)
		network.Cut(c.Name(0))

		q, s := shared.NewQueue[int](here, "q", 3), space.New[int](here, "s")
		for i := range 5 {
			must(t, q.Put(ctx, i))
			_, err := s.Write(ctx, i)
			must(t, err)
			_, err = news.Publish(ctx, i)
			must(t, err)
			if m, err := sub.Next(ctx); m.Value != i || err != nil {
				t.Errorf("beside a dead subscriber, message %d is %v, %v", i, m, err)
			}
		}
		left(t, q, 3)

		time.Sleep(sessionEnd)
		for _, wait := range waits {
			if err := <-wait; !errors.Is(err, shared.ErrSessionLost) {
				t.Error(err)
			}
		}
		wantDrained(t, q, 0, 1, 2, 3, 4)
		if got, err := s.TryTakeUpTo(ctx, 10); err != nil || !slices.Equal(got, []int{0, 1, 2, 3, 4}) {
			t.Errorf("the space has %v, %v", got, err)
		}
	})
}

// A node is cut off after the hub has got its take, and before the response arrives.
func TestTakes_LoseNothingWithTheirResponse(t *testing.T) {
	type objects struct {
		n *distgear.Node
		q *shared.Queue[int]
		s *space.Space[int]
	}
	takes := map[string]func(context.Context, objects) error{
		"Queue.Take":  func(ctx context.Context, o objects) error { _, err := o.q.Take(ctx); return err },
		"Queue.Poll":  func(ctx context.Context, o objects) error { _, _, err := o.q.Poll(ctx); return err },
		"Queue.TakeN": func(ctx context.Context, o objects) error { _, err := o.q.TakeN(ctx, 2); return err },
		"Space.Take":  func(ctx context.Context, o objects) error { _, err := o.s.Take(ctx); return err },
		"TryTake":     func(ctx context.Context, o objects) error { _, _, err := o.s.TryTake(ctx); return err },
		"TryTakeUpTo": func(ctx context.Context, o objects) error { _, err := o.s.TryTakeUpTo(ctx, 2); return err },
		"TakeExactly": func(ctx context.Context, o objects) error { _, err := o.s.TakeExactly(ctx, 2); return err },
		"a transaction on the queue": func(ctx context.Context, o objects) error {
			return shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { _, err := o.q.In(tx).Take(); return err })
		},
		"a transaction on the space": func(ctx context.Context, o objects) error {
			return shared.Atomically(ctx, o.n, func(tx *shared.Tx) error { _, err := o.s.In(tx).Take(); return err })
		},
	}

	for name, take := range takes {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			c := network.NewWithTTL(testcluster.ShortTTL, geartest.Nodes{Count: 1})
			open := func(n *distgear.Node) objects {
				return objects{n, shared.NewQueue[int](n, "q", 0), space.New[int](n, "s")}
			}
			here, there := open(c.Here()), open(c.Node(c.Name(0)))
			for i := range 4 {
				must(t, here.q.Put(t.Context(), i))
				_, err := here.s.Write(t.Context(), i)
				must(t, err)
			}
			must(t, shared.Atomically(t.Context(), there.n, func(tx *shared.Tx) error { // opens all objects
				_, queueErr := there.q.In(tx).Take()
				_, spaceErr := there.s.In(tx).Take()
				return errors.Join(queueErr, spaceErr)
			}))

			const delay = 10 * time.Millisecond
			network.Delay(c.Name(0), delay)
			ctx, cancel := context.WithTimeout(t.Context(), sessionEnd)
			defer cancel()
			ended := later(func() error { return take(ctx, there) })
			time.Sleep(3 * delay / 2)
			network.Cut(c.Name(0))
			time.Sleep(sessionEnd)
			if err := <-ended; err == nil {
				t.Errorf("%s has succeeded", name)
			}

			items, queueErr := here.q.Drain(t.Context())
			entries, spaceErr := here.s.TryTakeUpTo(t.Context(), 10)
			if want := []int{1, 2, 3}; !slices.Equal(items, want) || !slices.Equal(entries, want) {
				t.Errorf("after %s, the queue has %v, %v, and the space %v, %v", name, items, queueErr, entries, spaceErr)
			}
		})
	}
}

// A take is interrupted at each of its steps: by its context while the hub is silent, or by the end of its session.
func TestQueue_InterruptedTakes(t *testing.T) {
	const delay = 10 * time.Millisecond
	takes := map[string]func(context.Context, *shared.Queue[int]) ([]int, error){
		"TakeN": func(ctx context.Context, q *shared.Queue[int]) ([]int, error) { return q.TakeN(ctx, 2) },
		"Drain": func(ctx context.Context, q *shared.Queue[int]) ([]int, error) { return q.Drain(ctx) },
		"Take": func(ctx context.Context, q *shared.Queue[int]) (got []int, err error) {
			for range 3 { // the third has a preview
				v, err := q.Take(ctx)
				if err != nil {
					return got, err
				}
				got = append(got, v)
			}
			return got, nil
		},
	}

	for name, take := range takes {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			c := network.NewWithTTL(testcluster.ShortTTL, geartest.Nodes{Count: 1})
			here, there := shared.NewQueue[int](c.Here(), "q", 0), shared.NewQueue[int](c.Node(c.Name(0)), "q", 0)
			network.Delay(c.Name(0), delay)

			for _, silence := range []time.Duration{testcluster.ShortTTL / 2, sessionEnd} {
				for at := delay / 2; at < 10*delay; at += delay {
					left(t, there, 0) // opens the queue
					putAll(t, here, 1, 2, 3)

					ctx, cancel := context.WithCancel(t.Context())
					var got []int
					ended := later(func() (err error) { got, err = take(ctx, there); return err })
					time.Sleep(at)
					network.Cut(c.Name(0))
					if silence != sessionEnd {
						cancel()
					}
					time.Sleep(silence)
					network.Heal(c.Name(0))
					err := <-ended
					cancel()
					_, lenErr := there.Len(t.Context()) // the node has its late answers then
					must(t, lenErr)
					time.Sleep(10 * delay)

					rest, drainErr := here.Drain(t.Context())
					must(t, drainErr)
					all := slices.Sorted(slices.Values(append(got, rest...)))

					// Only if the session ends between a confirmation and its answer is the outcome unknown.
					mayLack := errors.Is(err, shared.ErrSessionLost) && at > 2*delay
					if len(slices.Compact(slices.Clone(all))) != len(all) || len(all) != 3 && !mayLack {
						t.Errorf("%s, cut off after %v for %v: got %v and %v, and %v are left", name, at, silence, got, err, rest)
					}
				}
			}
		})
	}
}

// A consumer of a backlog needs one round trip for each item, although the hub keeps the item until it is decoded.
func TestQueue_TakesInOneRoundTrip(t *testing.T) {
	const each, delay = 30, 50 * time.Millisecond
	for _, load := range []struct{ nodes, consumers, spare int }{{1, 1, 2}, {1, 64, 3}, {2, 2, 3}, {3, 48, 4}} {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			c := network.New(geartest.Nodes{Count: load.nodes})
			here, items := shared.NewQueue[int](c.Here(), "q", 0), make([]int, each*load.consumers)
			for i := range items {
				items[i] = i
			}
			putAll(t, here, items...)
			for i := range load.nodes {
				left(t, shared.NewQueue[int](c.Node(c.Name(i)), "q", 0), len(items))
				network.Delay(c.Name(i), delay)
			}

			began, got := time.Now(), make([][]int, load.consumers)
			var consumers sync.WaitGroup
			for i := range got {
				consumers.Go(func() {
					for q := shared.NewQueue[int](c.Node(c.Name(i%load.nodes)), "q", 0); len(got[i]) < each; {
						v, err := q.Take(t.Context())
						if got[i] = append(got[i], v); err != nil || !slices.IsSorted(got[i]) {
							t.Error(got[i], err)
						}
					}
				})
			}
			consumers.Wait()

			if trips := int(time.Since(began) / (2 * delay)); trips > each+load.spare {
				t.Errorf("%+v: %d items for each took %d round trips", load, each, trips)
			}
			if all := slices.Sorted(slices.Values(slices.Concat(got...))); !slices.Equal(all, items) {
				t.Errorf("%+v: got %v", load, all)
			}
		})
	}
}

// An item that a node has not decoded is not removed for it, whatever it has decoded before.
func TestQueue_PreviewsCoverOnlyWhatDecodes(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, nodes := t.Context(), threeNodes(network.Join)
		fits, misfit := shared.NewQueue[any](nodes[0], "q", 0), shared.NewQueue[int](nodes[1], "q", 0)
		takeAll := func(want ...int) { // 0: an error
			t.Helper()
			for _, w := range want {
				if v, err := misfit.Take(ctx); v != w || (w == 0) != (err != nil && strings.Contains(err.Error(), "stays in the queue")) {
					t.Fatalf("took %d, %v; want %d", v, err, w)
				}
			}
		}

		putAll(t, misfit, 1, 2, 3, 4)
		putAll[any](t, fits, "a")
		putAll(t, misfit, 5, 6, 7, 8, 9, 10, 11, 12)
		takeAll(1, 2, 3, 4, 0, 5, 6, 7, 8)
		if v, err := fits.Take(ctx); v != "a" || err != nil {
			t.Error(v, err)
		}

		// The numbers of the previewed items are used again.
		must(t, fits.Destroy(ctx))
		time.Sleep(time.Second)
		putAll[any](t, fits, 1.0, "b", 2.0)
		_, err := fits.Take(ctx)
		must(t, err)
		_, _ = misfit.Len(ctx) // it may report the destruction
		takeAll(0, 2)
	})
}

func TestQueue_KeepsWhatDoesNotDecode(t *testing.T) {
	type queue = shared.Queue[int]
	takes := map[string]func(context.Context, *queue) error{
		"Take":  func(ctx context.Context, q *queue) error { _, err := q.Take(ctx); return err },
		"Poll":  func(ctx context.Context, q *queue) error { _, _, err := q.Poll(ctx); return err },
		"TakeN": func(ctx context.Context, q *queue) error { _, err := q.TakeN(ctx, 1); return err },
		"Drain": func(ctx context.Context, q *queue) error { _, err := q.Drain(ctx); return err },
		"Claim": func(ctx context.Context, q *queue) error { _, err := q.Claim(ctx); return err },
	}

	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, nodes := t.Context(), threeNodes(network.Join)
		for name, take := range takes {
			fits, misfit := shared.NewQueue[any](nodes[0], name, 1), shared.NewQueue[int](nodes[1], name, 1)
			for _, item := range []string{"a", "b"} { // the first must not use up the capacity
				must(t, fits.Put(ctx, item))
				if err := take(ctx, misfit); !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "stays in the queue") {
					t.Errorf("%s: %v", name, err)
				}
			}

			err := shared.Atomically(ctx, nodes[1], func(tx *shared.Tx) error { _, err := misfit.In(tx).Take(); return err })
			if !errors.Is(err, shared.ErrInvalid) {
				t.Errorf("a transaction after %s: %v", name, err)
			}
			must(t, shared.NewQueue[int](nodes[2], name, 1).Put(ctx, 7))
			if v, err := misfit.Take(ctx); v != 7 || err != nil {
				t.Errorf("after %s, the next item is %v, %v", name, v, err)
			}

			health, err := shared.Doctor(ctx, nodes[2])
			if err != nil || len(health.Findings) != 1 || !strings.Contains(health.Findings[0].What, "has 2 items that its consumers cannot decode") {
				t.Errorf("after %s, the findings are %v, %v", name, health.Findings, err)
			}
			if got, err := fits.Drain(ctx); err != nil || !slices.Equal(got, []any{"a", "b"}) {
				t.Errorf("after %s, a node that fits gets %v, %v", name, got, err)
			}
		}
	})
}

// Until all hubs are upgraded, the node itself puts such an item back, and there are no claims.
func TestQueue_KeepsWhatDoesNotDecodeAtMinLevel(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.New(testcluster.AtMinLevel(geartest.Nodes{Count: 1}))
		ctx, fits, misfit := t.Context(), shared.NewQueue[string](c.Here(), "q", 0), shared.NewQueue[int](c.Node(c.Name(0)), "q", 0)
		putAll(t, fits, "a", "b")

		if _, err := misfit.Take(ctx); !errors.Is(err, shared.ErrInvalid) {
			t.Error(err)
		}
		if _, err := fits.Claim(ctx); !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "feature level") {
			t.Error(err)
		}
		left(t, misfit, 2)
		if got, err := fits.Drain(ctx); err != nil || !slices.Equal(got, []string{"b", "a"}) {
			t.Error(got, err)
		}
	})
}

// A script receives an item before it removes it.
func TestQueue_TakeInJSON(t *testing.T) {
	placementsInBubble(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, q := t.Context(), shared.NewQueue[int](nodes[0], "q", 0)
		putAll(t, q, 1, 2, 3)

		var seen struct{ Read []struct{ Digest string } }
		response, err := shared.CommitJSON(ctx, nodes[1], []byte(`{"read": [{"queue": "q"}]}`))
		must(t, errors.Join(err, json.Unmarshal(response, &seen)))

		const take = `{"do": "take", "queue": "q"}`
		ifSeen := `"if": [{"queue": "q", "digest": "` + seen.Read[0].Digest + `"}], `
		for _, step := range []struct {
			transaction string
			want        error
		}{
			{`{"then": [` + take + `]}`, shared.ErrInvalid},
			{`{` + ifSeen + `"then": [` + take + `, ` + take + `]}`, shared.ErrInvalid},
			{`{` + ifSeen + `"then": [` + take + `]}`, nil},
			{`{` + ifSeen + `"then": [` + take + `]}`, shared.ErrConflict},
			{`{"then": [{"do": "take", "queue": "q", "unread": true}]}`, nil},
		} {
			if _, err := shared.CommitJSON(ctx, nodes[1], []byte(step.transaction)); !errors.Is(err, step.want) {
				t.Errorf("%s: %v, want %v", step.transaction, err, step.want)
			}
		}
		wantDrained(t, q, 3)
	})
}

func mustClaim(t *testing.T, q *shared.Queue[int], value, attempts int) *shared.Claim[int] {
	t.Helper()
	c, err := q.Claim(t.Context())
	if err != nil || c.Value != value || c.Attempts != attempts {
		t.Fatalf("claimed %+v, %v; want %d in attempt %d", c, err, value, attempts)
	}
	return c
}

func wantNotHeld(t *testing.T, n *distgear.Node, c *shared.Claim[int]) {
	t.Helper()
	for _, err := range []error{shared.Commit(t.Context(), n, c.ThenConfirm()), c.Confirm(t.Context()), c.Release(t.Context())} {
		if !errors.Is(err, shared.ErrNotHeld) {
			t.Errorf("a claim that has ended: %v", err)
		}
	}
}

func TestQueue_Claim(t *testing.T) {
	placementsInBubble(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[1]
		q, other, results := shared.NewQueue[int](n, "q", 2), shared.NewQueue[int](nodes[2], "q", 2), shared.NewQueue[int](n, "results", 0)
		if c, ok, err := q.TryClaim(ctx); c != nil || ok || err != nil {
			t.Fatal(c, ok, err)
		}

		// Items return to their places, even into a full queue, and even if the context has ended.
		putAll(t, q, 1, 2)
		first, second := mustClaim(t, q, 1, 1), mustClaim(t, q, 2, 1)
		putAll(t, q, 3, 4)
		ended, cancel := context.WithCancel(ctx)
		cancel()
		must(t, errors.Join(first.Release(ended), second.Release(ctx)))
		again := mustClaim(t, q, 1, 2)
		wantNotHeld(t, n, first)
		must(t, again.Confirm(ctx))
		wantNotHeld(t, n, again)

		second = mustClaim(t, q, 2, 2)
		if err := shared.Commit(ctx, n, shared.NewCounter(n, "zero").IfValue(1), second.ThenConfirm()); !errors.Is(err, shared.ErrConflict) {
			t.Error(err)
		}
		must(t, shared.Commit(ctx, n, second.ThenConfirm(), results.ThenPut(20)))
		wantNotHeld(t, n, second)
		wantDrained(t, results, 20)

		// A released item goes to a claim that waits.
		third := mustClaim(t, q, 3, 1)
		wantDrained(t, other, 4)
		waiting := make(chan *shared.Claim[int], 1)
		go func() { c, _ := other.Claim(ctx); waiting <- c }()
		synctest.Wait()
		must(t, third.Release(ctx))
		last := <-waiting
		if last == nil || last.Value != 3 || last.Attempts != 2 {
			t.Fatalf("%+v", last)
		}

		must(t, other.Destroy(ctx))
		wantNotHeld(t, nodes[2], last)
	})
}

func TestQueue_ClaimOutlastsItsConsumer(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(testcluster.ShortTTL, geartest.Nodes{Count: 1})
		n := c.Node(c.Name(0))
		here, there := shared.NewQueue[int](c.Here(), "q", 0), shared.NewQueue[int](n, "q", 0)
		putAll(t, here, 1, 2)
		lost := mustClaim(t, there, 1, 1)

		network.Cut(c.Name(0))
		time.Sleep(sessionEnd)
		must(t, mustClaim(t, here, 1, 2).Confirm(t.Context()))

		// The first claim of the next session has the same request number.
		network.Heal(c.Name(0))
		mustClaim(t, there, 2, 1)
		wantNotHeld(t, n, lost)

		must(t, n.Leave(t.Context()))
		time.Sleep(testcluster.ShortTTL / 10)
		wantDrained(t, here, 2)
	})
}

// The hub is killed while consumers take. Claims stay valid, and each item arrives once.
func TestQueue_TakesThroughAFailover(t *testing.T) {
	t.Parallel()
	for what, hubs := range map[string]int{"one hub on disk": 1, "three hubs": 3} {
		t.Run(what, func(t *testing.T) {
			if hubs > 1 {
				testkit.Long(t, "it waits for elections")
			}
			t.Parallel()
			h, nodes := hubsAndNodes(t, hubs, "a", "b")
			defer leaveAll(t, nodes)

			const items = 600
			ctx, q := t.Context(), shared.NewQueue[int](nodes[0], "q", 0)
			all := make([]int, items)
			for i := range all {
				all[i] = i
			}
			putAll(t, q, all...)
			confirmed, released := mustClaim(t, q, 0, 1), mustClaim(t, q, 1, 1)

			taking, stop := context.WithCancel(ctx)
			var consumers sync.WaitGroup
			defer consumers.Wait()
			defer stop()
			arrived := make(chan int) // it holds the consumers up, so that the kill finds them at work
			for i := range 8 {
				consumers.Go(func() {
					for q := shared.NewQueue[int](nodes[i%2], "q", 0); ; {
						v, err := q.Take(taking)
						if err != nil {
							return
						}
						select {
						case arrived <- v:
						case <-taking.Done():
						}
					}
				})
			}

			var got ids
			for i := range items - 1 {
				if i == items/2 {
					killWriter(h, hubs)
					must(t, errors.Join(confirmed.Confirm(ctx), released.Release(ctx)))
					got.add(confirmed.Value)
				}
				got.add(testkit.Receive(t, "an item", arrived))
			}
			if missing := got.check(t, items); missing != 0 {
				t.Errorf("%d items are missing", missing)
			}
			left(t, q, 0)
		})
	}
}
