package seal_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

// contains reports whether data has a text, also in base64 at any offset.
func contains(data []byte, text string) bool {
	for skip := range 3 {
		whole := text[skip:]
		if bytes.Contains(data, []byte(base64.StdEncoding.EncodeToString([]byte(whole[:len(whole)/3*3])))) {
			return true
		}
	}
	return bytes.Contains(data, []byte(text))
}

// readAll returns the content of all files in a directory, followed by that of the frames of zstd within them.
func readAll(t *testing.T, dir string) (all []byte) {
	must.OK(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(path)
			all = append(all, content...)
		}
		if errors.Is(err, fs.ErrNotExist) { // the hub is running
			return nil
		}
		return err
	}))

	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	must.OK(t, err)
	defer decoder.Close()
	for rest := all; ; rest = rest[1:] {
		i := bytes.Index(rest, []byte{0x28, 0xb5, 0x2f, 0xfd})
		if i < 0 {
			return all
		}
		rest = rest[i:]
		must.OK(t, decoder.Reset(io.MultiReader(bytes.NewReader(rest))))
		frame, _ := io.ReadAll(decoder) // it fails at what follows the frame
		all = append(all, frame...)
	}
}

// An aviary hands out canaries, and remembers them.
type aviary struct{ all sync.Map }

const canaryMark = "canary-bird:"

func (a *aviary) canary(name string) string {
	a.all.Store(canaryMark+name+";", true)
	return canaryMark + name + ";"
}

// large returns a canary of more than size bytes.
func (a *aviary) large(name string, size int) string {
	return strings.Repeat(a.canary(name)+strings.Repeat(" ", 1000), size/1000)
}

const (
	tooLargeForLedger  = 70_000
	tooLargeForMessage = 1_010_000
)

func TestSeal_NoValueReachesTheHub(t *testing.T) {
	inBed(t, true, func(t *testing.T, b *bed) {
		useEverything(t, b, oldKey)
		for place, data := range hubHas(t, b) {
			if i := bytes.Index(data, []byte(canaryMark)); i >= 0 || contains(data, canaryMark) {
				t.Errorf("%s has a canary: %q", place, data[max(i, 0):max(i, 0)+60])
			}
			if contains(data, oldKey) {
				t.Errorf("%s has the key", place)
			}
		}
	})
}

// The search of the test above would find each canary.
func TestSeal_WithoutKeysEveryValueReachesTheHub(t *testing.T) {
	inBed(t, true, func(t *testing.T, b *bed) {
		birds, places := useEverything(t, b, ""), hubHas(t, b)
		for canary := range birds.all.Range {
			if !contains(places["the traffic"], canary.(string)) {
				t.Errorf("%s was not found", canary)
			}
		}
		for place, data := range places {
			if !contains(data, canaryMark) {
				t.Errorf("%s has no canary", place)
			}
		}
	})
}

// hubHas returns all that the hub has had, by its place. The directory includes the object store.
func hubHas(t *testing.T, b *bed) map[string][]byte {
	traffic, backup := b.passed(), filepath.Join(t.TempDir(), "backup")
	must.OK(t, hub.Backup(b.Context(), backup, hub.BackupConfig{URLs: b.hub.HubURL()}))
	return map[string][]byte{"the traffic": traffic, "the directory": readAll(t, b.dir), "the backup": readAll(t, backup)}
}

// useEverything sends a canary in each kind of value, and checks that it arrives.
func useEverything(t *testing.T, b *bed, keys string) *aviary {
	s := &scene{t: t, b: b, ctx: t.Context(), aviary: &aviary{}}
	s.client, s.owner, s.worker = b.join("client", keys), b.join("owner", keys), b.join("worker", keys)
	s.useSteps()
	s.useTalk()
	s.useFailures()
	s.useOthers()
	s.useTasks(true)
	s.useTasks(false)
	s.useDeposits()

	// A node without keys asks the others for all their records.
	for rec, err := range b.hub.SearchRuns(s.ctx, record.Query{}) {
		must.OK(t, err)
		must.FindRun(t, b.hub, rec.ID)
	}
	return s.aviary
}

type scene struct {
	*aviary
	t                     *testing.T
	b                     *bed
	ctx                   context.Context
	client, owner, worker *distgear.Node
}

func (s *scene) handle(n *distgear.Node, handlers ...distgear.Handler) {
	must.OK(s.t, n.Handle(handlers...))
	settle()
}

func (s *scene) useSteps() {
	t := s.t
	work := &action{Name: "work", Retries: 1, Idempotent: true, Do: func(ctx context.Context, in string) (string, error) {
		var last string
		switch found, _ := distgear.LastProgress(ctx, &last); {
		case len(in) > tooLargeForLedger:
			return s.large("large step result", tooLargeForMessage), nil
		case found:
			return last + s.canary("step result"), nil
		}
		must.OK(t, distgear.Progress(ctx, s.canary("step progress")))
		settle()
		return "", errors.New(s.canary("step error"))
	}}
	echo := &action{Name: "echo", Limits: distgear.Limits{Concurrency: 1}, Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	kid := &event{Name: "kid", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
		return s.canary("child result"), r.Sleep(ctx, time.Minute)
	}}
	steps := &event{Name: "steps", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
		out, err := step(ctx, r, work, s.canary("step input"))
		if err == nil {
			_, err = step(ctx, r, work, s.large("large step input", tooLargeForMessage))
		}
		for i := 0; i < 12 && err == nil; i++ { // the journal is folded into the object store
			_, err = step(ctx, r, echo, s.large("folded", 20_000))
		}
		if err == nil {
			_, err = child(ctx, r, kid, s.canary("child input"))
		}
		return out + s.large("large result", tooLargeForLedger), err
	}}
	s.handle(s.worker, work, echo)
	s.handle(s.owner, steps, kid)

	in := s.large("large input", tooLargeForLedger)
	want := s.canary("step progress") + s.canary("step result") + s.large("large result", tooLargeForLedger)
	must.Equal(t, "result", must.Result(t, raise(t, s.client, steps, "steps", in)), want)
	must.Equal(t, "result of the same run", must.Result(t, raise(t, s.worker, steps, "steps", in)), want)

	rec := must.FindRun(t, s.client, "steps")
	last := rec.Plans[len(rec.Plans)-1]
	fork, err := s.client.ForkRun(s.ctx, "steps", last.Name+"/"+last.Steps[0].Name, s.canary("fork input"))
	must.OK(t, err)
	f, err := steps.Find(s.ctx, s.client, fork)
	must.OK(t, err)
	must.Equal(t, "result of the fork", must.Result(t, f), want)

	out, err := echo.Call(s.ctx, s.client, distgear.Any(), s.canary("call"))
	must.OK(t, err)
	must.Equal(t, "result of the call", out, s.canary("call"))
	must.OK(t, echo.Send(s.ctx, s.client, distgear.Any(), s.canary("send")))
}

func (s *scene) useTalk() {
	t := s.t
	talk := &event{Name: "talk", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		must.OK(t, r.SetStatus(s.canary("status")))
		if r.Round() > 0 {
			var v string
			err := testkit.ReceiveSignal(ctx, r, "end", &v)
			return in + v, err
		}

		if _, err := r.Approve(ctx, "go"); err != nil {
			return "", err
		}
		for _, name := range []string{"first", "ask", "fail"} {
			m, err := r.Receive(ctx, name)
			if err != nil {
				return "", err
			}

			var v string
			must.OK(t, m.Decode(&v))
			if name == "fail" {
				err = m.Fail(errors.New(s.canary("failed reply")))
			} else {
				err = m.Reply(v + s.canary("reply"))
			}
			if err != nil {
				return "", err
			}
		}
		return "", r.Continue(s.canary("next input"))
	}}
	s.handle(s.owner, talk)

	f := raise(t, s.client, talk, "talk", s.canary("input"), distgear.Signal{Name: "first", Value: s.canary("signal of a raise")})
	must.OK(t, s.client.ApproveRun(s.ctx, "talk", "go", record.Approval{Approved: true, Reason: s.canary("approval")}))
	settle()
	rec := must.FindRun(t, s.client, "talk")
	wantIn(t, "status", rec.Status, s.canary("status"))
	wantIn(t, "input", rec.Input, s.canary("input"))

	var reply string
	must.OK(t, s.client.AskRun(s.ctx, "talk", distgear.Signal{Name: "ask", Value: s.canary("question")}, &reply))
	must.Equal(t, "reply", reply, s.canary("question")+s.canary("reply"))
	wantIn(t, "failed reply", s.client.AskRun(s.ctx, "talk", distgear.Signal{Name: "fail", Value: "x"}, nil), s.canary("failed reply"))

	must.OK(t, s.client.CheckInput(s.ctx, "talk", json.RawMessage(`"`+s.canary("checked input")+`"`), true))
	must.OK(t, s.client.CheckSignal(s.ctx, "talk", "ask", json.RawMessage(`"`+s.canary("checked signal")+`"`), true))
	must.OK(t, s.client.TellRun(s.ctx, "talk", distgear.Signal{Name: "never", Value: s.canary("untaken"), ID: "1"}))
	must.OK(t, s.client.TellRun(s.ctx, "talk", distgear.Signal{Name: "end", Value: s.canary("signal")}))
	must.Equal(t, "result", must.Result(t, f), s.canary("next input")+s.canary("signal"))
	wantIn(t, "untaken", must.FindRun(t, s.client, "talk").Untaken[0].Value, s.canary("untaken"))
}

func (s *scene) useFailures() {
	t := s.t
	book := &action{
		Name: "book",
		Do:   func(context.Context, string) (string, error) { return s.canary("undone result"), nil },
		Undo: func(context.Context, distgear.Did[string, string]) error { return nil },
	}
	refuse := &action{Name: "refuse", Do: func(context.Context, string) (string, error) { return "", errors.New(s.canary("refusal")) }}
	inner := &event{Name: "inner", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		p := distgear.Plan{Rollback: true}
		book.Step(&p, distgear.Any(), in)
		return s.canary("summary"), r.Do(ctx, &p)
	}}
	saga := &event{Name: "saga", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) {
		p := distgear.Plan{Rollback: true}
		refuse.Step(&p, distgear.Any(), "", inner.Step(&p, distgear.Any(), s.canary("undone input")))
		if err := r.Do(ctx, &p); err != nil {
			return "", fmt.Errorf("%s %w", s.canary("run error"), err)
		}
		return "", nil
	}}
	panics := &event{Name: "panics", Durable: true, On: func(context.Context, *run, string) (string, error) { panic(s.canary("panic")) }}
	s.handle(s.worker, book, refuse)
	s.handle(s.owner, inner, saga, panics)

	_, err := raise(t, s.client, saga, "saga", "").Wait(s.ctx)
	wantIn(t, "error", err, s.canary("run error"))
	wantIn(t, "error in the record", must.FindRun(t, s.client, "saga").Error, s.canary("refusal"))
	must.Equal(t, "state without the key", must.FindRun(t, s.b.hub, "saga").State, must.FindRun(t, s.client, "saga").State)

	must.OK(t, s.client.RetryRun(s.ctx, "saga"))
	settle()
	wantIn(t, "error after a retry", must.FindRun(t, s.client, "saga").Error, s.canary("refusal"))

	events, err := lifecycle.Subscribe(s.ctx, s.client, 0)
	must.OK(t, err)
	defer events.Close()
	raise(t, s.client, panics, "panics", "")
	for e, err := range events.All(s.ctx) {
		if must.OK(t, err); e.What == lifecycle.Parked {
			wantIn(t, "lifecycle event", e.Text, s.canary("panic"))
			break
		}
	}
	for rec, err := range s.client.SearchRuns(s.ctx, record.Query{Events: []string{"panics"}}) {
		must.OK(t, err)
		wantIn(t, "listed error", rec.Error, s.canary("panic"))
	}
}

// useOthers has events that are not durable, schedules and transactions.
func (s *scene) useOthers() {
	t := s.t
	echo := func(_ context.Context, _ *run, in string) (string, error) { return in, nil }
	quick, kept := &event{Name: "quick", On: echo}, &event{Name: "kept", Durable: true, On: echo}
	s.handle(s.owner, quick, kept)

	must.Equal(t, "result", must.Result(t, raise(t, s.client, quick, "quick", s.canary("quick"))), s.canary("quick"))
	wantIn(t, "record", must.FindRun(t, s.client, "quick").Result, s.canary("quick"))

	must.OK(t, schedule.EveryWith(s.ctx, s.client, "yearly", "@yearly", kept, s.canary("schedule"), schedule.Config{}))
	info, err := schedule.Find(s.ctx, s.client, "yearly")
	must.OK(t, err)
	wantIn(t, "input of the schedule", info.Input, s.canary("schedule"))
	id, err := schedule.Run(s.ctx, s.b.hub, "yearly")
	must.OK(t, err)
	f, err := kept.Find(s.ctx, s.client, id)
	must.OK(t, err)
	must.Equal(t, "result of the schedule", must.Result(t, f), s.canary("schedule"))

	for range 2 {
		must.OK(t, raiseIn(s.ctx, s.client, kept, "tx", s.canary("transaction")))
	}
	must.Fail(t, raiseIn(s.ctx, s.client, kept, "tx", "another"), distgear.ErrConflict)
}

func raiseIn(ctx context.Context, n *distgear.Node, e *event, id, in string) error {
	return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		_, err := e.RaiseIn(ctx, tx, in, distgear.ID(id))
		return err
	})
}

// work makes a node work for an executor until the test ends.
func work(t *testing.T, ex *executor.Executor, actions ...distgear.Handler) {
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = ex.Work(ctx, 2, actions...) })
	t.Cleanup(func() { stop(); wg.Wait() })
	settle()
}

func (s *scene) useTasks(durable bool) {
	t, name := s.t, fmt.Sprint("durable-", durable)
	task := &action{Name: "task", Retries: 1, Idempotent: true, Do: func(ctx context.Context, in string) (string, error) {
		var last string
		switch found, _ := distgear.LastProgress(ctx, &last); {
		case in == "panic":
			panic(s.canary(name + " panic"))
		case len(in) > tooLargeForLedger:
			return s.large(name+" large result", tooLargeForMessage), nil
		case found:
			return in + last, nil
		}
		must.OK(t, distgear.Progress(ctx, s.canary(name+" progress")))
		settle()
		return "", errors.New(s.canary(name + " error"))
	}}
	work(t, executor.Config{Durable: durable}.New(s.worker, name), task)

	ex := executor.Config{Durable: durable}.New(s.client, name)
	submit := func(id executor.TaskID, in string) *executor.Future[string] {
		f, err := executor.Submit(s.ctx, ex, task, in, executor.ID(id))
		must.OK(t, err)
		return f
	}
	must.Equal(t, "result", must.Result(t, submit("small", s.canary(name+" input"))), s.canary(name+" input")+s.canary(name+" progress"))
	must.Equal(t, "large result", must.Result(t, submit("large", s.large(name+" large input", tooLargeForMessage))), s.large(name+" large result", tooLargeForMessage))
	_, err := submit("panic", "panic").Wait(s.ctx)
	wantIn(t, "error", err, s.canary(name+" panic"))

	for _, id := range []executor.TaskID{"small", "panic"} {
		_, err = executor.Operate(s.b.hub).Task(s.ctx, name, id)
		must.OK(t, err)
	}
	diagnosis(t, s.b.hub)
	if !durable {
		return
	}

	info, err := executor.Operate(s.owner).Task(s.ctx, name, "small")
	must.OK(t, err)
	wantIn(t, "inspected result", info.Result, s.canary(name+" input"))
	wantIn(t, "inspected error", info.History[0].Error, s.canary(name+" error"))
	info, err = executor.Operate(s.owner).Task(s.ctx, name, "panic")
	must.OK(t, err)
	wantIn(t, "inspected stack", info.Stack, "useTasks")

	var noted executor.TaskID
	must.OK(t, shared.Atomically(s.ctx, s.client, func(tx *shared.Tx) (err error) {
		noted, err = executor.SubmitIn(s.ctx, tx, ex, task, s.canary("noted task"))
		return err
	}))
	must.OK(t, executor.Every(s.ctx, ex, "yearly", "@yearly", task, s.canary("scheduled task")))
	scheduled, err := executor.Operate(s.b.hub).RunSchedule(s.ctx, name, "yearly")
	must.OK(t, err)
	for id, want := range map[executor.TaskID]string{noted: "noted task", scheduled: "scheduled task"} {
		f, err := executor.Find[string](s.ctx, ex, id)
		must.OK(t, err)
		wantIn(t, want, must.Result(t, f), s.canary(want))
	}
}

// useDeposits lets a worker leave with an outcome that no owner has journaled.
func (s *scene) useDeposits() {
	t, calls := s.t, 0
	slow := &action{Name: "slow", Timeout: time.Hour, Do: func(context.Context, string) (string, error) {
		calls++
		testkit.Elapse(time.Minute)
		return s.canary("deposit"), nil
	}}
	e := &event{Name: "deposits", Durable: true, On: func(ctx context.Context, r *run, _ string) (string, error) { return step(ctx, r, slow, "") }}

	keys := ""
	if nodeapi.Of(s.client).Keys != nil {
		keys = oldKey
	}
	owner, worker := s.b.join("first-owner", keys, e), s.b.join("slow-worker", keys, slow)
	f := raise(t, s.client, e, "deposits", "")
	settle()
	s.b.leave(owner)
	testkit.Elapse(time.Minute)
	s.b.leave(worker)

	s.handle(s.owner, e)
	must.Equal(t, "result", must.Result(t, f), s.canary("deposit"))
	must.Equal(t, "calls", calls, 1)
}
