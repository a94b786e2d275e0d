package situations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// awaitStatus waits for the first status of a run.
func awaitStatus[T any](t *testing.T, n *distgear.Node, id distgear.RunID) (status T) {
	t.Helper()
	for rec, err := range n.WatchRun(t.Context(), id) {
		must.OK(t, err)
		if rec.Status != nil {
			must.OK(t, json.Unmarshal(rec.Status, &status))
			return status
		}
	}
	t.Fatalf("run %s has ended without a status", id)
	return status
}

// An approval with a deadline, as in Temporal's samples.
func TestApproval(t *testing.T) {
	for answers, effect := range map[bool]string{true: "pay taxi", false: "escalate taxi"} {
		t.Run(effect, func(t *testing.T) {
			crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
				var w world
				pay, escalate := w.action("pay"), w.action("escalate")
				claim := &distgear.Event[string, string]{Name: "claim", Durable: true, On: func(ctx context.Context, r *distgear.Run, what string) (string, error) {
					week, cancel := context.WithDeadline(ctx, r.Now().Add(7*24*time.Hour))
					defer cancel()

					decision, err := r.Approve(week, "manager")
					switch {
					case errors.Is(err, context.DeadlineExceeded):
						return escalate.Run(ctx, r, distgear.Any(), what)
					case err != nil || !decision.Approved:
						return "", err
					}
					return pay.Run(ctx, r, distgear.Any(), what)
				}}

				return crash.Case[string, string]{
					Event: claim, Input: "taxi", Steps: []distgear.Handler{pay, escalate},
					Signal: func(string) (any, bool) { return record.Approval{Approved: true}, answers },
					Check: func(end crash.End[string]) {
						must.OK(t, end.Err)
						w.want(t, effect)
					},
				}
			})
		})
	}
}

// A timer that signals move and a query reads, as in Temporal's samples.
func TestMovableTimer(t *testing.T) {
	auction := &distgear.Event[time.Time, int]{Name: "auction", Durable: true, On: func(ctx context.Context, r *distgear.Run, end time.Time) (int, error) {
		for moves := 0; ; moves++ {
			if err := r.SetStatus(end); err != nil {
				return 0, err
			}
			m, ok, err := r.ReceiveWithin(ctx, end.Sub(r.Now()), "move")
			if err != nil || !ok {
				return moves, err
			}
			if err := m.Decode(&end); err != nil {
				return 0, err
			}
		}
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		began := time.Now()
		f := must.Raise(t, n, auction, began.Add(time.Hour))
		time.Sleep(time.Minute)
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "move", Value: began.Add(5 * time.Hour)}))
		time.Sleep(2 * time.Hour)
		if end := awaitStatus[time.Time](t, n, f.ID()); end.Sub(began) != 5*time.Hour {
			t.Errorf("the auction ends after %v", end.Sub(began))
		}

		// A time that has passed ends the auction at once.
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "move", Value: began}))
		wantResult(t, f, 2)
		if took := time.Since(began).Round(time.Minute); took != 121*time.Minute {
			t.Errorf("the auction took %v", took)
		}
	}, auction)
}

// An entity that the first request starts, that validates and answers requests, and that renews its history, as in
// Temporal's samples.
func TestEntity(t *testing.T) {
	errOverdrawn := errors.New("overdrawn")
	wallet := &distgear.Event[int, int]{Name: "wallet", Durable: true, On: func(ctx context.Context, r *distgear.Run, balance int) (int, error) {
		for range 2 {
			m, err := r.Receive(ctx, "book", "close")
			if err != nil || m.Name == "close" {
				return balance, err
			}

			var amount int
			switch err = m.Decode(&amount); {
			case err != nil:
				err = m.Fail(err)
			case balance+amount < 0:
				err = m.Fail(errOverdrawn)
			default:
				balance += amount
				err = m.Reply(balance)
			}
			if err != nil {
				return 0, err
			}
		}
		return 0, r.Continue(balance)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		book := func(request string, amount int) (balance int, err error) {
			s := distgear.Signal{Name: "book", Value: amount, ID: request}
			must.Raise(t, n, wallet, 0, distgear.ID("ann"), s)
			err = n.AskRun(t.Context(), "ann", s, &balance)
			return balance, err
		}

		for _, c := range []struct {
			request         string
			amount, balance int
			err             error
		}{{"a", 10, 10, nil}, {"b", -30, 0, errOverdrawn}, {"c", 5, 15, nil}, {"a", 10, 10, nil}, {"d", -1, 14, nil}} {
			if balance, err := book(c.request, c.amount); balance != c.balance || !errors.Is(err, c.err) {
				t.Errorf("request %s got %d, %v", c.request, balance, err)
			}
			time.Sleep(time.Hour)
		}
		wantResult(t, must.Raise(t, n, wallet, 0, distgear.ID("ann"), distgear.Signal{Name: "close"}), 14)
	}, wallet)
}

// A checkout, as in the samples of DBOS: a repeated request gets the same invoice, a webhook pays it, and the
// delivery outlives the checkout. Without a payment the goods go back.
func TestCheckout(t *testing.T) {
	var w world
	reserve, ship := w.action("reserve"), w.action("ship")
	delivery := &distgear.Event[string, string]{Name: "delivery", Durable: true, On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
		if err := r.Sleep(ctx, 48*time.Hour); err != nil {
			return "", err
		}
		return ship.Run(ctx, r, distgear.Any(), item)
	}}
	errUnpaid := errors.New("not paid in time")
	checkout := &distgear.Event[string, distgear.RunID]{Name: "checkout", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, item string) (distgear.RunID, error) {
		if _, err := reserve.Run(ctx, r, distgear.Any(), item); err != nil {
			return "", err
		}
		if err := r.SetStatus("invoice for " + item); err != nil {
			return "", err
		}

		_, paid, err := r.ReceiveWithin(ctx, time.Hour, "paid")
		if err != nil {
			return "", err
		}
		if !paid {
			return "", errUnpaid
		}
		return delivery.RaiseFrom(ctx, r, item)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		if _, err := must.Raise(t, n, checkout, "vase").Wait(t.Context()); !errors.Is(err, errUnpaid) {
			t.Errorf("the unpaid checkout ended with %v", err)
		}

		var f *distgear.Future[distgear.RunID]
		for range 2 {
			f = must.Raise(t, n, checkout, "lamp", distgear.ID("click-1"))
			if invoice := awaitStatus[string](t, n, f.ID()); invoice != "invoice for lamp" {
				t.Errorf("the customer got %q", invoice)
			}
		}
		for range 2 {
			time.Sleep(time.Minute)
			must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid", ID: "webhook-1"}))
		}
		id, err := f.Wait(t.Context())
		must.OK(t, err)
		w.want(t, "reserve vase", "undo reserve vase", "reserve lamp")

		delivered, err := delivery.Find(t.Context(), n, id)
		must.OK(t, err)
		wantResult(t, delivered, "lamp")
	}, reserve, ship, delivery, checkout)
}

// An inbox of runs that wait for a person, as in the samples of DBOS. A run that then fails is forked from that step.
func TestInbox(t *testing.T) {
	var w world
	draft := w.action("draft")
	broken := true
	publish := &distgear.Action[string, string]{Name: "publish", Do: func(_ context.Context, text string) (string, error) {
		if broken {
			return "", distgear.Clean(errors.New("a bug"))
		}
		return "published " + text, nil
	}}
	article := &distgear.Event[string, string]{Name: "article", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, topic string) (string, error) {
		text, err := draft.Run(ctx, r, distgear.Any(), topic)
		if err != nil {
			return "", err
		}
		if decision, err := r.Approve(ctx, "editor"); err != nil || !decision.Approved {
			return "dropped", err
		}
		return publish.Run(ctx, r, distgear.Any(), text)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		inbox := func() (ids []distgear.RunID) {
			time.Sleep(time.Minute)
			q := record.Query{Events: []string{"article"}, States: []record.RunState{record.Waiting}}
			for rec, err := range n.SearchRuns(t.Context(), q) {
				must.OK(t, err)
				if slices.Contains(rec.Waits, "approve editor") {
					ids = append(ids, rec.ID)
				}
			}
			return ids
		}

		owls := must.Raise(t, n, article, "owls", distgear.ID("owls"))
		time.Sleep(time.Minute)
		bats := must.Raise(t, n, article, "bats", distgear.ID("bats"))
		if got := fmt.Sprint(inbox()); got != "[bats owls]" {
			t.Errorf("the inbox has %s", got)
		}
		must.OK(t, n.ApproveRun(t.Context(), "bats", "editor", record.Approval{}))
		wantResult(t, bats, "dropped")
		must.OK(t, n.ApproveRun(t.Context(), "owls", "editor", record.Approval{Approved: true}))
		if _, err := owls.Wait(t.Context()); err == nil || len(inbox()) > 0 {
			t.Fatalf("the article ended with %v, and the inbox has %v", err, inbox())
		}

		broken = false
		id, err := n.ForkRun(t.Context(), "owls", "publish", nil)
		must.OK(t, err)
		fork, err := article.Find(t.Context(), n, id)
		must.OK(t, err)
		wantResult(t, fork, "published owls")
		w.want(t, "draft owls", "draft bats")
	}, draft, publish, article)
}

func TestARepeatedRaiseDoesNotGetTheResultOfALaterRun(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (name string, err error) {
		if err = testkit.ReceiveSignal(ctx, r, "go", &name); err == nil {
			_, _, err = r.ReceiveWithin(ctx, time.Minute, "note")
		}
		return name, err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		raise := func(name string) *distgear.Future[string] {
			return must.Raise(t, n, e, "", distgear.ID("r"), distgear.Signal{Name: "go", Value: name, ID: name})
		}
		wantUnknown := func(name string) {
			t.Helper()
			if got, err := raise(name).Wait(t.Context()); !errors.Is(err, distgear.ErrUnknown) || !strings.Contains(err.Error(), "a later run has its ID") {
				t.Errorf("the repeated raise of %s returns %q and %v, want ErrUnknown with its cause", name, got, err)
			}
		}

		wantResult(t, raise("ann"), "ann")
		wantResult(t, raise("ann"), "ann")

		open := raise("bob")
		wantUnknown("ann")
		raise("eve") // it stays pending, and begins the third run
		must.Raise(t, n, e, "", distgear.ID("r"), distgear.Signal{Name: "note", ID: "note"})
		wantResult(t, open, "bob")

		time.Sleep(2 * time.Minute)
		wantResult(t, raise("eve"), "eve")
		wantUnknown("bob")

		// The second run has taken this signal, although it came after that of the third.
		_, err := must.Raise(t, n, e, "", distgear.ID("r"), distgear.Signal{Name: "note", ID: "note"}).Wait(t.Context())
		if !errors.Is(err, distgear.ErrUnknown) {
			t.Errorf("the repeated note returns %v, want ErrUnknown", err)
		}
	}, e)
}

func TestARetriedRunDoesNotAnswerTheRaiseOfTheRunThatItReplaces(t *testing.T) {
	var fixed atomic.Bool
	e := flow(func(ctx context.Context, r *distgear.Run) (name string, err error) {
		if err = testkit.ReceiveSignal(ctx, r, "go", &name); err == nil && name == "ann" && !fixed.Load() {
			err = errGivenUp
		}
		return name, err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		raise := func(name string) *distgear.Future[string] {
			return must.Raise(t, n, e, "", distgear.ID("r"), distgear.Signal{Name: "go", Value: name, ID: name})
		}
		raise("ann")
		time.Sleep(time.Second)
		wantResult(t, raise("bob"), "bob")

		fixed.Store(true)
		must.OK(t, n.RetryRun(t.Context(), "r/@0"))
		time.Sleep(time.Second)
		retried, err := e.Find(t.Context(), n, "r")
		must.OK(t, err)
		wantResult(t, retried, "ann")

		if got, err := raise("bob").Wait(t.Context()); !errors.Is(err, distgear.ErrUnknown) {
			t.Errorf("the repeated raise returns %q and %v, want ErrUnknown", got, err)
		}
	}, e)
}
