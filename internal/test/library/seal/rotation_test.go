package seal_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

const unused = "0 runs, 0 tasks, 0 schedules, 0 ended"

func reseal(t *testing.T, n *distgear.Node) {
	t.Helper()
	_, err := n.ResealRuns(t.Context())
	must.OK(t, err)
}

func TestSeal_SignalWithAWrongKeyHarmsNoRun(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		ctx, waiter := t.Context(), newWaiter(new(atomic.Int32))
		n, wrong := b.join("n", oldKey, waiter), b.join("wrong", newKey)
		raise(t, n, waiter, "r", "a")
		settle()

		signal := distgear.Signal{Name: "go", Value: "wrong", ID: "1"}
		_, raised := waiter.Raise(ctx, wrong, "b", distgear.ID("r"), signal)
		for _, err := range []error{raised, wrong.TellRun(ctx, "r", distgear.Signal{Name: "go", Value: "wrong"}), wrong.TellRun(ctx, "r", signal)} {
			must.Fail(t, err, distgear.ErrSealed)
			wantIn(t, "error", err, idOf(oldKey))
		}

		// A sender that has the run's key too uses that one, although the handler lacks its first.
		early := b.join("early", newKey+","+oldKey)
		f := raise(t, early, waiter, "r", "b", distgear.Signal{Name: "go", Value: "canary-1"})
		must.OK(t, early.TellRun(ctx, "r", distgear.Signal{Name: "more", Value: "canary-2"}))
		must.Equal(t, "use of the other key", useOf(t, n, idOf(newKey)), unused)
		must.Equal(t, "result", must.Result(t, f), "acanary-1canary-2")
		b.wantSecret("canary-")
	})
}

func TestSeal_PlainTasksNeedTheKeyOfTheirOutcomes(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		task := &action{Name: "task", Do: func(_ context.Context, in string) (string, error) {
			switch in {
			case "fails":
				return "", errors.New("no")
			case "large":
				return strings.Repeat("x", tooLargeForLedger), nil
			}
			return in, nil
		}}
		for _, in := range []string{"small", "large", "fails"} {
			_, err := executor.Submit(t.Context(), executor.Config{Durable: true}.New(b.hub, "x"), task, in)
			must.OK(t, err)
		}

		work(t, executor.Config{Durable: true}.New(b.join("n", oldKey), "x"), task)
		must.Equal(t, "use of the key", useOf(t, b.hub, idOf(oldKey)), "0 runs, 0 tasks, 0 schedules, 3 ended")
	})
}

func TestSeal_StoredRepliesNeedTheirKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		e := &event{Name: "e", Durable: true, Retain: time.Minute, On: func(ctx context.Context, r *run, _ string) (string, error) {
			for {
				m, err := r.Receive(ctx, "ok", "fail")
				if err != nil {
					return "", err
				}
				if m.Name == "ok" {
					_ = m.Reply("yes")
				} else {
					_ = m.Fail(errors.New("no"))
				}
			}
		}}
		path, replace := keyFile(t, oldKey)
		n := b.join("n", path, e)
		raise(t, n, e, "r", "")
		must.OK(t, n.AskRun(t.Context(), "r", distgear.Signal{Name: "ok"}, new(string)))
		wantIn(t, "reply", n.AskRun(t.Context(), "r", distgear.Signal{Name: "fail"}, nil), "no")

		replace(newKey, oldKey)
		reseal(t, n)
		must.Equal(t, "use of the old key", useOf(t, n, idOf(oldKey)), "0 runs, 0 tasks, 0 schedules, 2 ended")
		testkit.Elapse(time.Minute)
		must.Equal(t, "use after Retain", useOf(t, n, idOf(oldKey)), unused)
	})
}

func TestSeal_ParkedRunKeepsItsReason(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		e := &event{Name: "e", Durable: true, On: func(context.Context, *run, string) (string, error) { panic("canary-panic") }}
		n := b.join("n", oldKey, e)
		raise(t, n, e, "r", "")
		settle()

		reseal(t, b.join("operator", newKey+","+oldKey))
		must.Equal(t, "use of the old key", useOf(t, n, idOf(oldKey)), unused)

		rec := must.FindRun(t, b.join("next", newKey), "r")
		must.Equal(t, "state", rec.State, record.Parked)
		wantIn(t, "error", rec.Error, "canary-panic")
		for _, entry := range rec.Journal {
			must.Equal(t, "sealed: "+entry.Text, strings.Contains(entry.Text, "(sealed"), false)
		}
		b.wantSecret("canary-")
	})
}

func TestSeal_RunThatAPendingSignalHasRaisedIsFoundAgain(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		e := &event{Name: "e", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			return in, testkit.ReceiveSignal(ctx, r, "end", nil)
		}}
		n := b.join("n", oldKey, e)
		raise(t, n, e, "r", "first")
		raise(t, n, e, "r", "second", distgear.Signal{Name: "untaken"})
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
		settle()
		must.OK(t, raiseIn(t.Context(), n, e, "r", "second"))
	})
}

func TestSeal_RollbackOfAWholeRunAfterARotation(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		undone := make(chan string, 2) // one for each step
		book := &action{
			Name: "book",
			Do:   func(_ context.Context, in string) (string, error) { return in + "!", nil },
			Undo: func(_ context.Context, did distgear.Did[string, string]) error { undone <- did.In; return nil },
		}
		kid := &event{Name: "kid", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			return book.Run(ctx, r, distgear.Any(), in)
		}}
		trip := &event{Name: "trip", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			out, err := book.Run(ctx, r, distgear.Any(), in)
			if err == nil {
				_, err = kid.Run(ctx, r, distgear.Any(), out)
			}
			if err == nil {
				err = testkit.ReceiveSignal(ctx, r, "go", nil)
			}
			if err == nil {
				err = errors.New("canary-error")
			}
			return "", err
		}}
		path, replace := keyFile(t, oldKey)
		n := b.join("n", path, book, kid, trip)
		f := raise(t, n, trip, "trip", "canary-input")
		settle() // the child ends under the old key

		replace(newKey, oldKey)
		reseal(t, n)
		must.Equal(t, "use of the old key", useOf(t, n, idOf(oldKey)), "0 runs, 0 tasks, 0 schedules, 1 ended")

		must.OK(t, n.TellRun(t.Context(), "trip", distgear.Signal{Name: "go"}))
		_, err := f.Wait(t.Context())
		wantIn(t, "error", err, "canary-error")
		must.Equal(t, "undos", len(undone), 2)
		must.Equal(t, "undone", <-undone+<-undone, "canary-input!canary-input")
		must.Equal(t, "use of the old key", useOf(t, n, idOf(oldKey)), unused)
		must.Equal(t, "state without a key", must.FindRun(t, b.hub, "trip").State, must.FindRun(t, n, "trip").State)
		b.wantSecret("canary-")
	})
}
