package seal_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// newWaiter returns an event that publishes its input as its status, waits for the signals "go" and "more", and
// returns its input with their values. It counts the calls of its handler.
func newWaiter(calls *atomic.Int32) *event {
	return &event{Name: "waiter", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		calls.Add(1)
		r.Now()
		_ = r.SetStatus(in[:min(len(in), 100)])

		var first, second string
		if err := testkit.ReceiveSignal(ctx, r, "go", &first); err != nil {
			return "", err
		}
		err := testkit.ReceiveSignal(ctx, r, "more", &second)
		return in + first + second, err
	}}
}

func finish(t *testing.T, n *distgear.Node, e *event, id record.RunID) string {
	t.Helper()
	must.OK(t, n.TellRun(t.Context(), id, distgear.Signal{Name: "more", Value: "?"}))
	_ = n.TellRun(t.Context(), id, distgear.Signal{Name: "go", Value: "!"}) // a run that has had this signal may end first

	f, err := e.Find(t.Context(), n, id)
	must.OK(t, err)
	return must.Result(t, f)
}

func TestSeal_RotationWhileRunsWait(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		var calls atomic.Int32
		waiter, large := newWaiter(&calls), strings.Repeat("x", tooLargeForLedger)
		parent := &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			return child(ctx, r, waiter, in)
		}}
		forever := &event{Name: "forever", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
			if r.Round() == 0 {
				return "", r.Continue("later")
			}
			return "", testkit.ReceiveSignal(ctx, r, "never", new(string))
		}}
		path, replace := keyFile(t, oldKey)
		n := b.join("n", path, waiter, parent, forever)

		raiseAll := func(n *distgear.Node) {
			raise(t, n, waiter, "small", "a")
			raise(t, n, waiter, "large", large)
			raise(t, n, waiter, "delayed", "d", distgear.Delay(2*time.Minute))
			raise(t, n, parent, "parent", "p")
			raise(t, n, forever, "forever", "first")
			must.OK(t, raiseIn(t.Context(), n, waiter, "large", large))
			must.OK(t, raiseIn(t.Context(), n, forever, "forever", "first"))
			_, err := waiter.Raise(t.Context(), n, "b", distgear.ID("small"))
			must.Fail(t, err, distgear.ErrConflict)
		}
		raiseAll(n)
		must.OK(t, n.TellRun(t.Context(), "small", distgear.Signal{Name: "more", Value: "pending"}))

		replace(oldKey, newKey)
		replace(newKey, oldKey)
		raiseAll(n)
		must.Equal(t, "use of the old key", useOf(t, b.hub, idOf(oldKey)), "6 runs, 0 tasks, 0 schedules, 0 ended")

		before := calls.Load()
		done, err := n.ResealRuns(t.Context())
		must.OK(t, err)
		must.Equal(t, "resealed", done, record.Resealed{Key: idOf(newKey), Runs: 6})
		must.Equal(t, "use of the old key", useOf(t, b.hub, idOf(oldKey)), "0 runs, 0 tasks, 0 schedules, 0 ended")
		must.Equal(t, "calls of the handler", calls.Load(), before)

		// This node has never had the old key.
		b.leave(n)
		n = b.join("next", newKey, waiter, parent, forever)
		raiseAll(n)
		rec := must.FindRun(t, n, "small")
		must.Equal(t, "status", string(rec.Status), `"a"`)
		must.Equal(t, "small", finish(t, n, waiter, "small"), "a!pending")
		must.Equal(t, "large", finish(t, n, waiter, "large"), large+"!?")
		must.Equal(t, "delayed", finish(t, n, waiter, "delayed"), "d!?")
		finish(t, n, waiter, childOf(t, n, "parent"))
		must.Equal(t, "parent", must.Result(t, raise(t, n, parent, "parent", "p")), "p!?")
	})
}

func childOf(t *testing.T, n *distgear.Node, id record.RunID) record.RunID {
	p := must.FindRun(t, n, id).Plans[0]
	return record.RunID(fmt.Sprintf("%s/%s/%s/do", id, p.Name, p.Steps[0].Name))
}

func TestSeal_SwitchOnWithPlainRuns(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		parent := &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			out, err := child(ctx, r, waiter, in)
			return out + "canary-parent", err
		}}
		old := b.join("old", "", waiter, parent)
		raise(t, old, waiter, "plain", "a")
		raise(t, old, parent, "parent", "p")

		// The first deploy changes nothing for nodes without a key.
		path, replace := keyFile(t, "none", oldKey)
		n := b.join("n", path, waiter, parent)
		raise(t, n, waiter, "still-plain", "s")
		must.Equal(t, "read without a key", finish(t, old, waiter, "still-plain"), "s!?")

		// The node without a key is still there, and gets nothing that is sealed.
		replace(oldKey)
		raise(t, n, waiter, "plain", "a")
		must.OK(t, n.TellRun(t.Context(), "plain", distgear.Signal{Name: "go", Value: "canary-signal"}))
		settle()
		must.Equal(t, "use of the key", useOf(t, n, idOf(oldKey)), "1 runs, 0 tasks, 0 schedules, 0 ended")
		must.Fail(t, old.TellRun(t.Context(), "plain", distgear.Signal{Name: "more", Value: "canary-refused"}), distgear.ErrSealed)
		wantIn(t, "doctor", diagnosis(t, b.hub), "without a key: old")

		must.Equal(t, "result", finish(t, n, waiter, "plain"), "acanary-signal?")
		finish(t, n, waiter, childOf(t, n, "parent"))
		must.Equal(t, "parent", must.Result(t, raise(t, n, parent, "parent", "p")), "p!?canary-parent")
		b.wantSecret("canary-")
	})
}

func TestSeal_SignalTakesTheRunFromAnOwnerWithoutTheKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		old, client := b.join("old", "", waiter), b.join("client", oldKey)
		raise(t, old, waiter, "r", "a")
		synctest.Wait()
		must.Equal(t, "owner", must.FindRun(t, old, "r").Node, "old")

		must.OK(t, client.TellRun(t.Context(), "r", distgear.Signal{Name: "go", Value: "canary-signal"}))
		settle()
		must.Equal(t, "state", must.FindRun(t, client, "r").State, record.Waiting)

		b.join("new", oldKey, waiter)
		must.Equal(t, "result", finish(t, client, waiter, "r"), "acanary-signal?")
		b.wantSecret("canary-")
	})
}

func TestSeal_WorkWaitsForTheKey(t *testing.T) {
	for name, keys := range map[string]string{"no key": "", "another key": newKey} {
		t.Run(name, func(t *testing.T) {
			inBed(t, false, func(t *testing.T, b *bed) { testWorkWaitsForTheKey(t, b, keys) })
		})
	}
}

func testWorkWaitsForTheKey(t *testing.T, b *bed, wrongKeys string) {
	var calls, actions atomic.Int32
	echo := &action{Name: "echo", Do: func(_ context.Context, in string) (string, error) { actions.Add(1); return in, nil }}
	e := &event{Name: "e", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		calls.Add(1)
		return step(ctx, r, echo, in)
	}}
	tasksAt := func(n *distgear.Node) *executor.Executor { return executor.Config{Durable: true}.New(n, "x") }
	wrong, client := b.join("wrong", wrongKeys, e, echo), b.join("client", oldKey)
	work(t, tasksAt(wrong), echo)

	f := raise(t, client, e, "r", "canary-run")
	task, err := executor.Submit(t.Context(), tasksAt(client), echo, "canary-task")
	must.OK(t, err)
	for _, target := range []distgear.Target{distgear.Any(), distgear.On("wrong")} {
		_, err = echo.Call(t.Context(), client, target, "canary-call")
		must.Fail(t, err, distgear.ErrSealed)
		must.Equal(t, "outcome", distgear.OutcomeOf(err), distgear.NeverRan)
	}
	testkit.Elapse(time.Minute)

	key := "the key " + idOf(oldKey)
	must.Equal(t, "calls", calls.Load()+actions.Load(), 0)
	wantIn(t, "needs", must.FindRun(t, b.hub, "r").Needs, "e with "+key)
	wantIn(t, "doctor", diagnosis(t, b.hub), `durable runs of "e" need `+key)
	wantIn(t, "doctor", diagnosis(t, b.hub), `tasks of "echo" in executor "x" need `+key)
	must.Equal(t, "use of the key", useOf(t, b.hub, idOf(oldKey)), "1 runs, 1 tasks, 0 schedules, 0 ended")

	// Now the step waits, without an owner.
	owner := b.join("owner", oldKey, e)
	testkit.Elapse(time.Minute)
	must.Equal(t, "calls", calls.Load()+actions.Load(), 1)
	wantIn(t, "needs", must.FindRun(t, b.hub, "r").Needs, "echo with "+key)
	wantIn(t, "doctor", diagnosis(t, b.hub), `worker of "echo" with `+key)

	must.OK(t, owner.Handle(echo))
	work(t, tasksAt(owner), echo)
	must.Equal(t, "result", must.Result(t, f)+must.Result(t, task), "canary-runcanary-task")
	must.Equal(t, "attempts", must.FindRun(t, client, "r").Plans[0].Steps[0].Attempt, 1)
	b.wantSecret("canary-")
}

func TestSeal_ParentGoesToANodeWithTheKeyOfItsChild(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		parent := &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			return child(ctx, r, waiter, in)
		}}
		first := b.join("first", oldKey, waiter, parent)
		raise(t, first, parent, "parent", "p")
		settle()
		kid := childOf(t, first, "parent")
		b.leave(first)

		// The child ends under the old key, and its parent is sealed anew before it has the result.
		kids := b.join("kids", oldKey, waiter)
		finish(t, kids, waiter, kid)
		_, err := b.join("operator", newKey+","+oldKey).ResealRuns(t.Context())
		must.OK(t, err)

		hasty := b.join("hasty", newKey, parent)
		testkit.Elapse(time.Minute)
		wantIn(t, "needs", must.FindRun(t, hasty, "parent").Needs, idOf(oldKey))

		b.join("both", newKey+","+oldKey, parent)
		must.Equal(t, "result", must.Result(t, raise(t, hasty, parent, "parent", "p")), "p!?")
	})
}

func TestSeal_NodeWithoutKeysOperates(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		ctx, waiter := t.Context(), newWaiter(new(atomic.Int32))
		book := &action{
			Name: "book",
			Do:   func(context.Context, string) (string, error) { return "", nil },
			Undo: func(context.Context, distgear.Did[string, string]) error { return errors.New("canary-undo") },
		}
		stuck := &event{Name: "stuck", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
			p := distgear.Plan{Rollback: true}
			book.StepFunc(&p, distgear.Any(), func() (string, error) { return "", errors.New("no") }, book.Step(&p, distgear.Any(), "").Named("one"))
			return "", r.Do(ctx, &p)
		}}
		n := b.join("n", oldKey, waiter, book, stuck)
		work(t, executor.Config{Durable: true}.New(n, "x"), book)
		for _, id := range []string{"ends", "cancelled"} {
			raise(t, n, waiter, id, "canary-input", distgear.Label("customer", "ann"))
		}
		raise(t, n, stuck, "stuck", "")
		testkit.Elapse(2 * time.Minute)

		placeholder := `"(sealed with the key ` + idOf(oldKey) + `)"`
		rec := must.FindRun(t, b.hub, "ends")
		must.Equal(t, "record", fmt.Sprintln(rec.State, rec.Waits, rec.Labels, string(rec.Input), string(rec.Status), rec.Error),
			fmt.Sprintln("waiting [go] map[customer:ann]", placeholder, placeholder, ""))

		const secret = "canary-refused"
		_, raised := waiter.Raise(ctx, b.hub, secret)
		_, submitted := executor.Submit(ctx, executor.Config{Durable: true}.New(b.hub, "x"), book, secret)
		_, resealed := b.hub.ResealRuns(ctx)
		for _, err := range []error{
			raised, submitted, resealed, raiseIn(ctx, b.hub, waiter, "tx", secret),
			b.hub.TellRun(ctx, "ends", distgear.Signal{Name: "go", Value: secret}), b.hub.TellRun(ctx, "ends", distgear.Signal{Name: "go", Value: secret, ID: "1"}),
			b.hub.CheckInput(ctx, "waiter", json.RawMessage(`"`+secret+`"`), false), b.hub.CheckSignal(ctx, "ends", "go", json.RawMessage(`"`+secret+`"`), false),
		} {
			must.Fail(t, err, distgear.ErrSealed)
			must.Fail(t, err, distgear.ErrInvalid)
		}

		must.OK(t, b.hub.CancelRun(ctx, "cancelled"))
		must.OK(t, b.hub.TellRun(ctx, "ends", distgear.Signal{Name: "go"}))
		must.OK(t, b.hub.TellRun(ctx, "ends", distgear.Signal{Name: "more"}))
		must.Equal(t, "state", must.FindRun(t, b.hub, "stuck").State, record.Stuck)
		must.OK(t, b.hub.ResolveUndo(ctx, "stuck", "one", record.Skip, "by hand"))
		settle()
		for _, id := range []record.RunID{"ends", "cancelled", "stuck"} {
			must.Equal(t, "state", must.FindRun(t, b.hub, id).State, must.FindRun(t, n, id).State)
			must.Equal(t, "ended", must.FindRun(t, b.hub, id).State.Final(), true)
		}

		f, err := waiter.Find(ctx, b.hub, "ends")
		must.OK(t, err)
		_, err = f.Wait(ctx)
		must.Fail(t, err, distgear.ErrSealed)
		must.Fail(t, b.hub.RetryRun(ctx, "stuck"), distgear.ErrSealed)
		b.wantSecret("canary-")

		// While no node seals, only the ledger can tell that a run is sealed.
		raise(t, n, waiter, "orphan", "")
		b.leave(n)
		settle()
		must.Fail(t, b.hub.TellRun(ctx, "orphan", distgear.Signal{Name: "go", Value: "plain"}), distgear.ErrSealed)
	})
}

func TestSeal_SwitchOffKeepsSealedRunsSealed(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		path, replace := keyFile(t, oldKey)
		n := b.join("n", path, waiter)
		raise(t, n, waiter, "sealed", "canary-input")

		replace("none", oldKey)
		must.OK(t, n.TellRun(t.Context(), "sealed", distgear.Signal{Name: "go", Value: "canary-signal"}))
		must.Equal(t, "result", finish(t, n, waiter, "sealed"), "canary-inputcanary-signal?")
		b.wantSecret("canary-")

		raise(t, n, waiter, "plain", "a")
		must.Equal(t, "input without a key", string(must.FindRun(t, b.hub, "plain").Input), `"a"`)
	})
}

func TestSeal_SignalRaisesAnEndedRunUnderAnotherKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		n := b.join("old", oldKey, waiter)
		raise(t, n, waiter, "r", "a")
		finish(t, n, waiter, "r")
		must.OK(t, n.CancelRun(t.Context(), "r"))
		b.leave(n)

		n = b.join("new", newKey, waiter)
		f := raise(t, n, waiter, "r", "b", distgear.Signal{Name: "go", Value: "1"})
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "more", Value: "2"}))
		must.Equal(t, "result", must.Result(t, f), "b12")
	})
}

func TestSeal_DebouncedRaiseBringsItsKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		e := &event{Name: "e", Durable: true, On: func(_ context.Context, _ *run, in string) (string, error) { return in, nil }}
		debounce := distgear.Debounce{Key: "k", Quiet: time.Minute}
		raise(t, b.join("old", oldKey), e, "first", "canary-first", debounce)

		n := b.join("new", newKey, e)
		raise(t, n, e, "second", "canary-second", debounce)
		must.Equal(t, "result", must.Result(t, raise(t, n, e, "second", "canary-second", debounce)), "canary-second")
		b.wantSecret("canary-")
	})
}

func TestSeal_LimitsStay(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		// A string takes one byte more when it is encoded.
		of := func(size int) string { return strings.Repeat("x", size-1) }
		largest := of(testkit.Sized(distgear.MaxPayload, 3<<20))
		if testkit.Whole() && !testkit.RaceDetector { // with the detector, 64 MiB take more memory than a machine may have
			largest = of(64 << 20)
		}

		echo := &action{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
		e := &event{Name: "e", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
			if err := errors.Join(r.SetStatus(of(16<<10)), testkit.ReceiveSignal(ctx, r, "go", new(string))); err != nil {
				return "", err
			}
			return step(ctx, r, echo, largest)
		}}
		worker, n := b.join("worker", oldKey, echo), b.join("n", oldKey, e)
		work(t, executor.Config{Durable: true}.New(worker, "x"), echo)

		out, err := echo.Call(t.Context(), n, distgear.Any(), of(distgear.MaxPayload))
		must.OK(t, err)
		must.Equal(t, "call", len(out), distgear.MaxPayload-1)

		f := raise(t, n, e, "r", of(distgear.MaxPayload), distgear.Delay(time.Minute))
		for range 12 { // 3 MiB with their names
			must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "go", Value: of(256<<10 - 2)}))
		}
		must.Equal(t, "run", len(must.Result(t, f)), len(largest))

		task, err := executor.Submit(t.Context(), executor.Config{Durable: true}.New(n, "x"), echo, largest)
		must.OK(t, err)
		must.Equal(t, "task", len(must.Result(t, task)), len(largest))
	})
}

func TestSeal_Alone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiter := newWaiter(new(atomic.Int32))
		path, replace := keyFile(t, oldKey)
		n := testcluster.Join(t, distgear.Config{EncryptionKeys: path, Handlers: []distgear.Handler{waiter}})
		raise(t, n, waiter, "r", "a")

		replace(newKey, oldKey)
		_, err := n.ResealRuns(t.Context())
		must.OK(t, err)
		must.Equal(t, "use of the new key", useOf(t, n, idOf(newKey)), "1 runs, 0 tasks, 0 schedules, 0 ended")

		// A file that is being written leaves the keys as they are.
		replace("Z3JlZW4g")
		must.Equal(t, "result", finish(t, n, waiter, "r"), "a!?")
	})
}

// rowSink is a transaction that keeps its work as an outbox stores it.
type rowSink struct {
	node *nodeapi.Node
	rows []byte
}

func (s *rowSink) Sink() txwork.Sink   { return s }
func (s *rowSink) Node() *nodeapi.Node { return s.node }

func (s *rowSink) Add(_ context.Context, w *txwork.Work) error {
	s.rows = append(s.rows, w.Encode()...)
	return nil
}

func TestSeal_WorkInTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, waiter := t.Context(), newWaiter(new(atomic.Int32))
		echo := &action{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
		n := testcluster.Join(t, distgear.Config{EncryptionKeys: oldKey})
		ex := executor.Config{Durable: true}.New(n, "x")
		work(t, ex, echo)

		table := &rowSink{node: nodeapi.Of(n)}
		_, raised := waiter.RaiseIn(ctx, table, "canary-input", distgear.ID("r"), distgear.Signal{Name: "go", Value: "canary-signal"})
		_, submitted := executor.SubmitIn(ctx, table, ex, echo, "canary-task")
		must.OK(t, errors.Join(raised, submitted))
		must.Equal(t, "the rows have a canary", contains(table.rows, "canary-"), false)

		// A process that is alone runs such a task outside the ledger.
		must.OK(t, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			_, err := executor.SubmitIn(ctx, tx, ex, echo, "noted", executor.ID("t"))
			return err
		}))
		settle()
		f, err := executor.Find[string](ctx, ex, "t")
		must.OK(t, err)
		must.Equal(t, "result", must.Result(t, f), "noted")
	})
}

// The offer of a direct connection is sealed too, and so are the messages on it.
func TestSeal_DirectConnection(t *testing.T) {
	echo := &action{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	h := testcluster.Join(t, distgear.Config{Serve: "127.0.0.1:0"})
	worker := testcluster.Join(t, distgear.Config{Hub: h.HubURL(), EncryptionKeys: oldKey, Handlers: []distgear.Handler{echo}})
	n := testcluster.Join(t, distgear.Config{Hub: h.HubURL(), EncryptionKeys: oldKey})

	callMany := func() {
		for i := range 200 {
			out, err := echo.Call(t.Context(), n, distgear.On(worker.Name()), fmt.Sprint(i))
			must.OK(t, err)
			must.Equal(t, "result", out, fmt.Sprint(i))
		}
	}
	testkit.Eventually(t, "the nodes are connected directly", func() bool {
		callMany()
		return nodeapi.Of(n).Links.Counters.Direct.Load() > 0
	})
	callMany()
}

func TestSeal_BadKeysAreRefused(t *testing.T) {
	_, err := distgear.Join(t.Context(), distgear.Config{EncryptionKeys: oldKey[:40]})
	must.Fail(t, err, distgear.ErrInvalid)
	wantIn(t, "error", err, "EncryptionKeys")
	must.Equal(t, "the error has the key", strings.Contains(err.Error(), oldKey[:20]), false)
}
