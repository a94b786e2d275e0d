package ids_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// nextInvoice is invoice in the next release.
type nextInvoice struct {
	Cents  int
	Note   string
	Tenant string
}

// keyAction returns an action that returns its idempotency key.
func keyAction(name string) *distgear.Action[int, string] {
	a := keyOf[int]()
	a.Name = name
	return a
}

// keyEvent returns an event that returns the idempotency key of its handler.
func keyEvent[In any](name string, durable bool) *distgear.Event[In, string] {
	return &distgear.Event[In, string]{Name: name, Durable: durable, On: func(ctx context.Context, _ *distgear.Run, _ In) (string, error) {
		return distgear.IdempotencyKey(ctx), nil
	}}
}

// raiseIn raises an event in a transaction, once for each input.
func raiseIn[In, Out any](t *testing.T, n *distgear.Node, e *distgear.Event[In, Out], ins []In, opts ...distgear.RaiseOption) error {
	return shared.Atomically(t.Context(), n, func(tx *shared.Tx) (err error) {
		for _, in := range ins {
			_, refusal := e.RaiseIn(t.Context(), tx, in, opts...)
			err = errors.Join(err, refusal)
		}
		return err
	})
}

func wantDistinct(t *testing.T, keys []string) {
	t.Helper()
	if len(slices.Compact(slices.Sorted(slices.Values(keys)))) != len(keys) {
		t.Errorf("some keys are equal: %q", keys)
	}
}

func TestIdempotencyKey_DiffersForOtherWork(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		// Each key comes from a new cluster, which has forgotten the ID.
		keysOfAll := func() (keys []string) {
			for _, w := range []struct{ executor, name, tenant string }{{"a", "charge", "ann"}, {"b", "charge", "ann"}, {"a", "refund", "ann"}, {"a", "charge", "bob"}} {
				n, a := start.Handling(), keyAction(w.name)
				stored := executor.Config{Durable: true}.New(n, w.executor)
				go func() { _ = stored.Work(context.Background(), 1, a) }() // until the node leaves
				keys = append(keys, must.Result(t, submit(t, stored, a, 1, executor.ID("order"), executor.Key(w.tenant))))

				ex := working(t, n, executor.Config{}, a)
				if w.executor == "b" {
					continue
				}
				keys = append(keys, must.Result(t, submit(t, ex, a, 1, executor.ID("order"), executor.Key(w.tenant))))

				for _, durable := range []bool{false, true} {
					child := nesting("child", true)
					e := nesting(fmt.Sprint(w.name, durable), durable, child) // under one name, both would be the same work
					n := start.Handling(keyOf[int](), e, child)
					keys = append(keys, must.Result(t, must.Raise(t, n, e, "desk", distgear.ID("order"), distgear.Key(w.tenant)))...)
				}
			}
			return keys
		}

		keys := keysOfAll()
		wantDistinct(t, keys)
		if again := keysOfAll(); !slices.Equal(keys, again) {
			t.Errorf("the same work had the keys\n%q, and has\n%q", keys, again)
		}
	})
}

func TestIdempotencyKey_StaysForAnEqualValue(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		for _, durable := range []bool{false, true} {
			e, next, id := keyEvent[invoice]("order", durable), keyEvent[nextInvoice]("order", durable), distgear.ID("7")
			script := &distgear.Event[json.RawMessage, string]{Name: "order"}

			key := must.Result(t, must.Raise(t, start.Handling(e), e, invoice{Cents: 5}, id))
			must.Equal(t, "key in the next release", must.Result(t, must.Raise(t, start.Handling(next), next, nextInvoice{Cents: 5}, id)), key)
			must.Equal(t, "key of a script", must.Result(t, must.Raise(t, start.Handling(next), script, json.RawMessage(`{"Cents": 5}`), id)), key)
		}
	})
}

func TestIdempotencyKey_DiffersForSchedulesOfOneName(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, keys := start.Handling(), make(chan string, 2) // one for each executor
		a := &distgear.Action[int, int]{Name: "bill", Do: func(ctx context.Context, _ int) (int, error) {
			keys <- distgear.IdempotencyKey(ctx)
			return 0, nil
		}}
		for _, name := range []string{"east", "west"} {
			ex := executor.Config{Durable: true}.New(n, name)
			go func() { _ = ex.Work(context.Background(), 1, a) }() // until the node leaves
			must.OK(t, executor.Every(t.Context(), ex, "billing", "* * * * *", a, 1))
		}
		wantDistinct(t, []string{<-keys, <-keys})
	})
}

func TestRunID_StandsForOneKey(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		plain, stored := keyEvent[int]("plain", false), keyEvent[int]("stored", true)
		n, ctx, ann, bob := start.Handling(plain, stored), t.Context(), distgear.Key("ann"), distgear.Key("bob")

		for _, e := range []*distgear.Event[int, string]{plain, stored} {
			id := distgear.ID(e.Name)
			wantOnlyAnn := func() {
				for _, opts := range [][]distgear.RaiseOption{{id, bob}, {id}} {
					f, err := e.Raise(ctx, n, 1, opts...)
					if err == nil {
						_, err = f.Wait(ctx)
					}
					must.Fail(t, err, distgear.ErrConflict, "Key")
				}
			}

			first := must.Raise(t, n, e, 1, id, ann, distgear.Delay(time.Second))
			wantOnlyAnn()
			key := must.Result(t, first)
			wantOnlyAnn()
			must.Equal(t, "result of a repeat", must.Result(t, must.Raise(t, n, e, 1, id, ann)), key)
		}

		must.Fail(t, raiseIn(t, n, stored, []int{1}, distgear.ID("stored"), bob), distgear.ErrConflict)
		must.OK(t, raiseIn(t, n, stored, []int{1}, distgear.ID("stored"), ann))

		for _, more := range [][]distgear.RaiseOption{nil, {distgear.Signal{Name: "go"}}} {
			must.Fail(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				_, first := stored.RaiseIn(ctx, tx, 1, append(more, distgear.ID("new"), ann)...)
				_, second := stored.RaiseIn(ctx, tx, 1, append(more, distgear.ID("new"), bob)...)
				return errors.Join(first, second)
			}), distgear.ErrConflict)
		}
	})
}

func TestRunID_ASignalOrADebouncedRaiseStaysWithItsKey(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		e := &distgear.Event[string, string]{Name: "cart", Durable: true, On: func(_ context.Context, r *distgear.Run, in string) (string, error) {
			return r.Key() + " " + in, nil
		}}
		n, ctx, ann, bob := start.Handling(e), t.Context(), distgear.Key("ann"), distgear.Key("bob")

		id, add := distgear.ID("cart"), distgear.Signal{Name: "add"}
		must.Raise(t, n, e, "", id, ann, distgear.Delay(time.Hour))
		_, err := e.Raise(ctx, n, "", id, bob, add)
		must.Fail(t, err, distgear.ErrConflict, "Key")
		must.Fail(t, raiseIn(t, n, e, []string{""}, id, bob, add), distgear.ErrConflict)
		must.Raise(t, n, e, "", id, ann, add)

		burst := distgear.Debounce{Key: "save", Quiet: time.Second}
		anns, bobs := must.Raise(t, n, e, "desk", ann, burst), must.Raise(t, n, e, "lamp", bob, burst)
		must.Raise(t, n, e, "chair", distgear.ID("joined"), ann, burst)
		_, err = e.Raise(ctx, n, "chair", distgear.ID("joined"), bob, burst)
		must.Fail(t, err, distgear.ErrConflict)
		must.Equal(t, "results", must.Result(t, anns)+", "+must.Result(t, bobs), "ann chair, bob lamp")
	})
}

func TestRunID_NoKeyIsAKeyOfItsOwn(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		e := keyEvent[int]("cart", true)
		n, ctx, later := start.Handling(e), t.Context(), distgear.Delay(time.Hour)
		ann, add := distgear.Key("ann"), distgear.Signal{Name: "add"}

		for id, keys := range map[string][2][]distgear.RaiseOption{"anns": {{ann}, nil}, "nobodys": {nil, {ann}}} {
			own, other := append(keys[0], distgear.ID(id)), append(keys[1], distgear.ID(id), add)
			must.Fail(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				_, first := e.RaiseIn(ctx, tx, 1, append(own, add)...)
				_, second := e.RaiseIn(ctx, tx, 1, other...)
				return errors.Join(first, second)
			}), distgear.ErrConflict)

			must.Raise(t, n, e, 1, append(own, later)...)
			_, err := e.Raise(ctx, n, 1, other...)
			must.Fail(t, err, distgear.ErrConflict, "distgear.Key(", "TellRun")
			must.Fail(t, raiseIn(t, n, e, []int{1}, other...), distgear.ErrConflict)

			must.Raise(t, n, e, 1, append(own, add)...)
			must.OK(t, n.TellRun(ctx, record.RunID(id), add))
		}

		// Two tenants cannot hit on one generated ID.
		generated := must.Raise(t, n, e, 1, ann, later).ID()
		must.Raise(t, n, e, 1, distgear.ID(string(generated)), add)
	})
}

func TestTaskID_StandsForOneKey(t *testing.T) {
	withEachQueueInBubble(t, func(t *testing.T, n *distgear.Node, cfg executor.Config) {
		a, id := keyOf[int](), executor.ID("7")
		ex := working(t, n, cfg, a)

		key := must.Result(t, submit(t, ex, a, 1, id, executor.Key("ann")))
		wantConflict(t, ex, a, 1, id, executor.Key("bob"))
		wantConflict(t, ex, a, 1, id)
		must.Equal(t, "result of a repeat", must.Result(t, submit(t, ex, a, 1, id, executor.Key("ann"))), key)

		if cfg.Durable {
			must.Fail(t, shared.Atomically(t.Context(), n, func(tx *shared.Tx) error {
				_, err := executor.SubmitIn(t.Context(), tx, ex, a, 1, id, executor.Key("bob"))
				return err
			}), distgear.ErrConflict)
		}
	})
}

func TestRunID_OfADurableRunIsRefusedForAnyOtherEvent(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		plain, stored := keyEvent[int]("plain", false), keyEvent[int]("stored", true)
		n := start.Handling(plain, stored)

		must.Result(t, must.Raise(t, n, stored, 1, distgear.ID("hook")))
		_, err := must.Raise(t, n, plain, 1, distgear.ID("hook")).Wait(t.Context())
		must.Fail(t, err, distgear.ErrConflict)
	})
}

func TestRunID_TwoRunsUnderOneIDAreToldApart(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		plain, stored := keyEvent[int]("plain", false), keyEvent[int]("stored", true)
		n := network.StartHub("hub", time.Hour, stored)
		other := network.JoinHub(n, "other", plain)

		// The hub knows nothing of the first run.
		wantDistinct(t, []string{
			must.Result(t, must.Raise(t, other, plain, 1, distgear.ID("hook"))),
			must.Result(t, must.Raise(t, n, stored, 1, distgear.ID("hook"))),
		})

		var events []string
		for r, err := range n.SearchRuns(t.Context(), record.Query{}) {
			must.OK(t, err)
			must.Equal(t, "the run of "+r.Event+" is durable", r.Durable, r.Event == "stored")
			events = append(events, r.Event)
		}
		must.Equal(t, "listed runs", len(events), 2)
		_, err := other.FindRun(t.Context(), "hook")
		must.Fail(t, err, distgear.ErrConflict)
	})
}

func TestRaiseIn_ComparesByValue(t *testing.T) {
	for name, keys := range map[string]string{"plain": "", "encrypted": seal.NewKey()} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				e := keyEvent[invoice]("order", true)
				next, script := &distgear.Event[nextInvoice, string]{Name: "order"}, &distgear.Event[json.RawMessage, string]{Name: "order"}
				nodes := testcluster.Handling(e)
				nodes.Configure = func(c *distgear.Config) { c.EncryptionKeys = keys }
				n := start(nodes)

				spellings := []json.RawMessage{[]byte(`{"Cents":5,"Tenant":"é"}`), []byte(`{"Tenant": "\u00e9", "Cents": 5.0}`)}
				wantRepeats := func(opts ...distgear.RaiseOption) {
					t.Helper()
					must.OK(t, raiseIn(t, n, next, []nextInvoice{{Tenant: "é", Cents: 5}}, opts...))
					must.OK(t, raiseIn(t, n, script, spellings, opts...))
					must.Fail(t, raiseIn(t, n, next, []nextInvoice{{Tenant: "é", Cents: 5, Note: "more"}}, opts...), distgear.ErrConflict)
				}

				f := must.Raise(t, n, e, invoice{"é", 5}, distgear.ID("raised"), distgear.Delay(time.Second))
				wantRepeats(distgear.ID("raised"))
				must.Result(t, f)
				wantRepeats(distgear.ID("raised"))

				must.OK(t, raiseIn(t, n, script, spellings, distgear.ID("noted")))
				wantRepeats(distgear.ID("noted"))

				burst := distgear.Debounce{Key: "k", Quiet: time.Hour}
				must.Raise(t, n, e, invoice{}, burst)
				must.Raise(t, n, e, invoice{"é", 5}, distgear.ID("joined"), burst)
				wantRepeats(distgear.ID("joined"), burst)
			})
		})
	}
}

func TestNumbers_AreComparedByValue(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		e, a := keyEvent[int]("order", true), keyOf[json.RawMessage]()
		n := start.Handling(e)
		ex := working(t, n, executor.Config{Durable: true}, a)
		must.Raise(t, n, e, 0, distgear.ID("order"), distgear.Delay(time.Hour))

		for id, c := range map[string]struct{ first, same, other string }{
			"object": {`{"a":12.50,"b":"1.0"}`, `{"b":"1.0","a":1.25e1}`, `{"a":12.5,"b":"1"}`},
			"number": {`2.0`, `2`, `20`},
			"large":  {`[9007199254740993]`, `[9007199254740993.0]`, `[9007199254740992]`},
		} {
			tell := func(value string) error {
				return n.TellRun(t.Context(), "order", distgear.Signal{Name: "pay", ID: id, Value: json.RawMessage(value)})
			}
			must.OK(t, tell(c.first))
			must.OK(t, tell(c.same))
			must.Fail(t, tell(c.other), distgear.ErrConflict)

			submit(t, ex, a, []byte(c.first), executor.ID(id))
			submit(t, ex, a, []byte(c.same), executor.ID(id))
			wantConflict(t, ex, a, []byte(c.other), executor.ID(id))
		}
	})
}

func TestEndedContext_IsNotInvalid(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		e, a := keyEvent[int]("order", true), keyOf[int]()
		n := start.Handling(e, a)
		ex := working(t, n, executor.Config{Durable: true}, a)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		errOf := func(_ any, err error) error { return err }
		for name, err := range map[string]error{
			"Raise":     errOf(e.Raise(ctx, n, 1)),
			"Call":      errOf(a.Call(ctx, n, distgear.Any(), 1)),
			"Submit":    errOf(executor.Submit(ctx, ex, a, 1)),
			"InvokeAll": errOf(executor.InvokeAll(ctx, ex, a, 1)),
			"Find":      errOf(executor.Find[string](ctx, ex, "7")),
			"RaiseIn":   shared.Atomically(t.Context(), n, func(tx *shared.Tx) error { return errOf(e.RaiseIn(ctx, tx, 1)) }),
			"SubmitIn":  shared.Atomically(t.Context(), n, func(tx *shared.Tx) error { return errOf(executor.SubmitIn(ctx, tx, ex, a, 1)) }),
		} {
			if errors.Is(err, distgear.ErrInvalid) || !errors.Is(err, context.Canceled) || distgear.OutcomeOf(err) != distgear.NeverRan {
				t.Errorf("%s: %v, with the outcome %v", name, err, distgear.OutcomeOf(err))
			}
		}
	})
}
