package changes

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// Versions of one type.
type (
	price    struct{ Amount, Tax int }
	renamed  struct{ Cents, Tax int }
	declared struct {
		Cents int `distgear:"was=Amount"`
		Tax   int
	}
	retyped struct {
		Amount string
		Tax    int
	}
	reduced  struct{ Amount int }
	dropping struct {
		_      struct{} `distgear:"dropped=Tax"`
		Amount int
	}
	extended struct{ Amount, Tax, Tip int }
)

// A source is a way in which a handler comes by a stored price. Its run "a" has the price, and then waits for the signal "go".
type source string

const (
	fromInput    source = "input"
	fromDelayed  source = "delayed input"
	fromRound    source = "round"
	fromResult   source = "result"
	fromChild    source = "child"
	fromStepFunc source = "StepFunc"
	fromSignal   source = "signal"
	fromPending  source = "pending signal"
	fromError    source = "error"
)

var sources = []source{fromInput, fromDelayed, fromRound, fromResult, fromChild, fromStepFunc, fromSignal, fromPending, fromError}

type quoteError[P any] struct{ Price P }

func (quoteError[P]) Error() string          { return "no quote" }
func (quoteError[P]) RegisteredName() string { return "quote" }

// payout returns a version of a program that reserves, gets a price of the type P, waits, and pays the price.
func payout[P any](s *site, from source, made P) []distgear.Handler {
	reserve, pay := noting[string](s, "reserve"), noting[P](s, "pay")
	quote := &distgear.Action[string, P]{Name: "quote", Do: func(context.Context, string) (P, error) {
		if from == fromError {
			return made, quoteError[P]{made}
		}
		return made, nil
	}}
	child := &distgear.Event[string, P]{Name: "child", Durable: true, On: func(context.Context, *distgear.Run, string) (P, error) { return made, nil }}

	finish := func(ctx context.Context, r *distgear.Run, get func() (P, error)) error {
		if _, err := reserve.Run(ctx, r, distgear.Any(), "a"); err != nil {
			return err
		}
		p, err := get()
		if err == nil && from != fromPending && from != fromStepFunc {
			err = testkit.ReceiveSignal(ctx, r, "go", nil)
		}
		if err == nil && from != fromStepFunc {
			_, err = pay.Run(ctx, r, distgear.Any(), p)
		}
		return err
	}

	var event distgear.Handler = durable("payout", func(ctx context.Context, r *distgear.Run, _ struct{}) error {
		return finish(ctx, r, func() (p P, err error) {
			switch from {
			case fromResult:
				return quote.Run(ctx, r, distgear.Any(), "")
			case fromChild:
				return child.Run(ctx, r, distgear.Any(), "")
			case fromError:
				_, err = quote.Run(ctx, r, distgear.Any(), "")
				if refused, ok := errors.AsType[quoteError[P]](err); ok {
					return refused.Price, nil
				}
				return p, err
			case fromStepFunc:
				var first, second distgear.Plan
				pay.StepFunc(&second, distgear.Any(), quote.Step(&first, distgear.Any(), "").Result)
				if err = errors.Join(r.Do(ctx, &first), testkit.ReceiveSignal(ctx, r, "go", nil)); err != nil {
					return p, err
				}
				return p, r.Do(ctx, &second)
			case fromPending:
				if err = testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
					return p, err
				}
			}
			err = testkit.ReceiveSignal(ctx, r, "price", &p)
			return p, err
		})
	})
	if from == fromInput || from == fromDelayed || from == fromRound {
		event = durable("payout", func(ctx context.Context, r *distgear.Run, in P) error {
			if from == fromRound && r.Round() == 0 {
				return r.Continue(made)
			}
			return finish(ctx, r, func() (P, error) { return in, nil })
		})
	}
	return []distgear.Handler{event, reserve, pay, quote, child}
}

// beginPayout has the first version begin the run "a" with a value, and returns that version's node.
func beginPayout[V any](s *site, from source, value V) *distgear.Node {
	old := s.join(payout(s, from, price{1250, 7})...)
	switch from {
	case fromInput, fromRound:
		must.Raise(s.t, s.hub, &distgear.Event[V, struct{}]{Name: "payout"}, value, distgear.ID("a"))
	case fromDelayed:
		must.Raise(s.t, s.hub, &distgear.Event[V, struct{}]{Name: "payout"}, value, distgear.ID("a"), distgear.Delay(20*time.Second))
	default:
		must.Raise(s.t, s.hub, durable[struct{}]("payout", nil), struct{}{}, distgear.ID("a"))
	}
	if from == fromSignal || from == fromPending {
		s.signal("a", "price", value)
	}
	testkit.Elapse(5 * time.Second)
	return old
}

func forEachSource(t *testing.T, body func(s *site, from source)) {
	for _, from := range sources {
		t.Run(string(from), func(t *testing.T) {
			inSite(t, func(_ *testing.T, s *site) { body(s, from) })
		})
	}
}

func TestChanged_RenamedParksUntilDeclared(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		bad := s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, renamed{})...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked, "changes.renamed", "Amount, and the type has", "Cents instead", `distgear:"was=Amount"`)

		s.deploy(bad, payout(s, from, declared{})...)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 7}")
	})
}

func TestChanged_RetypedParksUntilTakenBack(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		bad := s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, retyped{})...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked, "changes.retyped", "Amount")

		s.deploy(bad, payout(s, from, price{})...)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 7}")
	})
}

// A run that has done nothing but wait has no journal that could say which release has begun it.
func TestChanged_InputOfARunThatHasOnlyWaited(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		before := durable("wait", func(ctx context.Context, r *distgear.Run, _ price) error {
			return testkit.ReceiveSignal(ctx, r, "go", nil)
		})
		old := s.join(before)
		must.Raise(t, s.hub, before, price{1250, 7}, distgear.ID("a"))
		s.await("a", record.Waiting)

		s.deploy(old, durable("wait", func(context.Context, *distgear.Run, renamed) error { return nil }))
		s.signal("a", "go", nil)
		s.await("a", record.Parked, "Cents instead")
	})
}

func TestChanged_AnotherKindParks(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, 0)...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked, "does not fit its type")
	})
}

func TestChanged_GoesToANodeThatFits(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		old := beginPayout(s, from, price{1250, 7})
		for range 3 {
			s.join(payout(s, from, renamed{})...)
		}
		s.deploy(old, payout(s, from, price{})...)
		s.signal("a", "go", nil)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 7}")
	})
}

func TestChanged_AddedField(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, extended{})...)
		s.signal("a", "go", nil)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 7 0}")
	})
}

func TestChanged_RemovedFieldParksUntilDeclared(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		bad := s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, reduced{})...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked, "Tax, which the type lacks", `distgear:"dropped=Tax"`)

		s.deploy(bad, payout(s, from, dropping{})...)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {{} 1250}")
	})
}

func TestChanged_ParkedRunCanBeCancelled(t *testing.T) {
	forEachSource(t, func(s *site, from source) {
		s.deploy(beginPayout(s, from, price{1250, 7}), payout(s, from, renamed{})...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked)

		must.OK(s.t, s.hub.CancelRun(s.t.Context(), "a"))
		if from == fromDelayed { // the hub ends a run that has not begun
			must.Equal(s.t, "it has ended", must.FindRun(s.t, s.hub, "a").Ended.IsZero(), false)
			s.wantEffects()
			return
		}
		s.await("a", record.Cancelled)
		s.wantEffects("reserve a", "undo reserve a a")
	})
}

// A caller's JSON may have extra fields and lack others. A later rename is noticed all the same.
func TestCallers_ExtraAndMissingFields(t *testing.T) {
	for _, from := range []source{fromInput, fromSignal} {
		t.Run(string(from), func(t *testing.T) {
			inSite(t, func(_ *testing.T, s *site) {
				old := beginPayout(s, from, json.RawMessage(`{"amount": 1250, "trace": "x"}`))
				bad := s.deploy(old, payout(s, from, renamed{})...)
				s.signal("a", "go", nil)
				s.await("a", record.Parked, "has amount, and the type has Cents instead")

				s.deploy(bad, payout(s, from, extended{})...)
				s.await("a", record.OK)
				s.wantEffects("reserve a", "pay {1250 0 0}")
				must.Equal(s.t, "warnings", s.logged("type lacks"), 0)
			})
		})
	}
}

func (s *site) request(path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	gateway.New(s.hub, gateway.Config{}).ServeHTTP(w, r)
	return w
}

func post(s *site, path, body string) {
	s.t.Helper()
	if w := s.request(path, body); w.Code >= http.StatusMultipleChoices {
		s.t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
}

// No handler has decoded such a signal before, so the gateway cannot check it.
func TestCallers_WrongFieldOfAFirstSignal(t *testing.T) {
	for _, c := range []struct{ query, value, parked, paid string }{
		{"", `{"amuont": 3, "tax": 1}`, "has amuont, and the type has Amount", ""},
		{"", `{"cents": 3, "tax": 1}`, "has cents, and the type has Amount", ""},
		{"?strict=true", `{"amount": 3, "tax": 1, "tip": 1}`, "has tip, which the type lacks", ""},
		{"", `{"amount": 3, "tax": 1, "tip": 1}`, "", "pay {3 1}"},
		{"?strict=false", `{"amuont": 3, "tax": 1}`, "", "pay {0 1}"},
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.join(payout(s, fromSignal, price{})...)
			must.Raise(t, s.hub, durable[struct{}]("payout", nil), struct{}{}, distgear.ID("a"))
			post(s, "/v1/runs/a/signal"+c.query, `{"name": "price", "value": `+c.value+`}`)
			s.signal("a", "go", nil)
			if c.parked == "" {
				s.await("a", record.OK)
				s.wantEffects("reserve a", c.paid)
				return
			}

			s.await("a", record.Parked, c.parked)
			s.join(payout(s, fromSignal, price{})...) // it must not take the value for a known mistake, and fail the run
			testkit.Elapse(time.Minute)
			s.await("a", record.Parked, c.parked)
			s.wantEffects("reserve a")
		})
	}
}

func TestCallers_RenamedBeforeTheFirstRead(t *testing.T) {
	for _, from := range []source{fromDelayed, fromPending} {
		inSite(t, func(_ *testing.T, s *site) {
			old := beginPayout(s, from, json.RawMessage(`{"amount": 1250, "tax": 7, "trace": "x"}`))
			bad := s.deploy(old, payout(s, from, renamed{})...)
			s.signal("a", "go", nil)
			s.await("a", record.Parked, "has amount, and the type has Cents instead")

			s.deploy(bad, payout(s, from, declared{})...)
			s.await("a", record.OK)
			s.wantEffects("reserve a", "pay {1250 7}")
		})
	}

	inSite(t, func(_ *testing.T, s *site) {
		s.work(1, noting[renamed](s, "pay"))
		post(s, "/v1/executors/jobs/tasks?wait=0s", `{"action": "pay", "durable": true, "input": {"amount": 1250, "tax": 7, "trace": "x"}}`)
		testkit.Elapse(time.Minute)
		s.wantEffects()

		s.work(1, noting[declared](s, "pay"))
		testkit.Elapse(time.Minute)
		s.wantEffects("pay {1250 7}")
	})
}

// The gateway records which names its check has ignored, so even an optional field cannot pass for one of them.
func TestCallers_RenamedAfterACheckWithExtraFields(t *testing.T) {
	type optional struct {
		Cents int `json:",omitempty"`
		Tax   int
	}
	inSite(t, func(t *testing.T, s *site) {
		old := s.join(payout(s, fromInput, price{})...)
		must.Equal(t, "the status for a wrong field", s.request("/v1/events/payout?wait=0s", `{"cents": 1250, "tax": 7}`).Code, http.StatusBadRequest)
		post(s, "/v1/events/payout?id=a&delay=20s&wait=0s", `{"amount": 1250, "tax": 7, "count": 2}`)
		bad := s.deploy(old, payout(s, fromInput, optional{})...)
		s.await("a", record.Parked, "has amount, and the type has Cents")

		s.deploy(bad, payout(s, fromInput, extended{})...)
		s.signal("a", "go", nil)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 7 0}")
	})
}

// JSON that has fitted its type at the gateway is protected before a handler has read it.
func TestCallers_RenamedAfterTheGateway(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		old := s.join(payout(s, fromInput, price{})...)
		post(s, "/v1/events/payout?id=a&delay=20s&wait=0s", `{"amount": 1250.0}`)
		bad := s.deploy(old, payout(s, fromInput, renamed{})...)
		s.await("a", record.Parked, "has amount, and the type has Cents")

		s.deploy(bad, payout(s, fromInput, declared{})...)
		s.signal("a", "go", nil)
		s.await("a", record.OK)
		s.wantEffects("reserve a", "pay {1250 0}")
	})

	inSite(t, func(t *testing.T, s *site) {
		old := beginPayout(s, fromSignal, price{}) // the node now knows the signal's type
		must.Raise(t, s.hub, durable[struct{}]("payout", nil), struct{}{}, distgear.ID("b"), distgear.Delay(20*time.Second))
		post(s, "/v1/runs/b/signal", `{"name": "price", "value": {"Amount": 1250}}`)
		s.deploy(old, payout(s, fromSignal, retyped{})...)
		s.await("b", record.Parked, "the signal price")
	})
}

func TestCallers_WrongRaiseFails(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		n := s.join(payout(s, fromInput, price{})...)
		_, err := must.Raise(t, s.hub, &distgear.Event[map[string]any, int]{Name: "payout"}, map[string]any{"Amount": "x"}).Wait(t.Context())
		must.Fail(t, err, distgear.ErrInvalid, "Amount")

		// The raiser's own program handles the event.
		_, err = must.Raise(t, n, &distgear.Event[string, int]{Name: "payout"}, "x").Wait(t.Context())
		must.Fail(t, err, distgear.ErrInvalid, "input of event payout")
	})
}

func TestCallers_WrongRoundFails(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		e := durable("loop", func(_ context.Context, r *distgear.Run, _ price) error { return r.Continue(renamed{Cents: 1}) })
		_, err := must.Raise(t, s.join(e), e, price{}).Wait(t.Context())
		must.Fail(t, err, distgear.ErrInvalid, "has Cents, and the type has Amount")
	})
}

// A handler skips a sender's mistakes, also when it is called again.
func TestCallers_BadSignalsAreErrors(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		sum := &distgear.Event[int, []int]{Name: "sum", Durable: true, On: func(ctx context.Context, r *distgear.Run, n int) (all []int, _ error) {
			for len(all) < n {
				var p price
				if err := testkit.ReceiveSignal(ctx, r, "price", &p); errors.Is(err, distgear.ErrInvalid) {
					p.Amount--
				} else if err != nil {
					return nil, err
				}
				all = append(all, p.Amount)
			}
			return all, nil
		}}
		n := s.join(sum)
		f := must.Raise(t, s.hub, sum, 5, distgear.ID("a"))

		s.signal("a", "price", "text")
		s.signal("a", "price", json.RawMessage(`{"Amount":"x"}`))
		s.await("a", record.Waiting)
		must.OK(t, n.TellRun(t.Context(), "a", distgear.Signal{Name: "price", Value: retyped{}})) // this program has only one version
		s.await("a", record.Waiting)

		// This may be a newer version of the type, until an operator says otherwise.
		s.signal("a", "price", renamed{1, 2})
		s.await("a", record.Parked, "the signal price")
		must.OK(t, s.hub.AdoptRun(t.Context(), "a"))
		s.await("a", record.Waiting)

		s.signal("a", "price", price{Amount: 3})
		must.Equal(t, "the amounts", [5]int(must.Result(t, f)), [5]int{-1, -1, -1, -1, 3})
	})
}

func TestChanged_FutureGetsAnError(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.join(payout(s, fromChild, price{1250, 7})...)
		_, err := must.Raise(t, s.hub, &distgear.Event[string, renamed]{Name: "child"}, "", distgear.ID("a")).Wait(t.Context())
		must.Fail(t, err, distgear.ErrInvalid, "Cents instead")

		f, err := (&distgear.Event[string, declared]{Name: "child"}).Find(t.Context(), s.hub, "a")
		must.OK(t, err)
		must.Equal(t, "the result", must.Result(t, f), declared{1250, 7})
	})
}

func TestChanged_ACancelledRunThatSkipsAValueDoesNotSucceed(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		old := s.join(ignoring(price{1250, 7})...)
		must.Raise(s.t, s.hub, durable[struct{}]("ignoring", nil), struct{}{}, distgear.ID("a"))
		s.await("a", record.Waiting)
		s.deploy(old, ignoring(renamed{})...)
		s.signal("a", "go", nil)
		s.await("a", record.Parked)

		must.OK(s.t, s.hub.CancelRun(s.t.Context(), "a"))
		s.await("a", record.Cancelled)
	})
}

// ignoring returns a program that goes on whatever has become of its step and its wait.
func ignoring[P any](made P) []distgear.Handler {
	quote := &distgear.Action[string, P]{Name: "quote", Do: func(context.Context, string) (P, error) { return made, nil }}
	e := &distgear.Event[struct{}, struct{}]{Name: "ignoring", Durable: true, On: func(ctx context.Context, r *distgear.Run, in struct{}) (struct{}, error) {
		_, _ = quote.Run(ctx, r, distgear.Any(), "")
		_ = testkit.ReceiveSignal(ctx, r, "go", nil)
		return in, nil
	}}
	return []distgear.Handler{quote, e}
}
