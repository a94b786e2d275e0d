package gateway

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

func (*fake) countRuns(context.Context) (nodeapi.RunCounts, error) {
	return nodeapi.RunCounts{}, distgear.ErrNoNode
}

// overflow is so many results of 48 KiB that the first ones go to the archive.
const overflow = 750

// withoutZeros returns the counts that are not zero.
func withoutZeros[K comparable](counts map[K]int) map[K]int {
	maps.DeleteFunc(counts, func(_ K, n int) bool { return n == 0 })
	return counts
}

// Runs in all states that last, durable or not, in memory and in the archive, are counted as they are listed.
func TestCountRuns_AgreesWithTheList(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	release := make(chan struct{})
	defer close(release)

	step := &distgear.Action[string, int]{
		Name: "step",
		Do: func(_ context.Context, how string) (int, error) {
			if how == "fail" {
				return 0, distgear.Clean(errors.New("no"))
			}
			return 0, nil
		},
		Undo: func(_ context.Context, did distgear.Did[string, int]) error {
			switch record.RunState(did.In) {
			case record.Stuck:
				return distgear.Permanent(errors.New("no"))
			case record.RollingBack:
				<-release
			default:
			}
			return nil
		},
	}
	reach := func(ctx context.Context, r *distgear.Run, state record.RunState) (string, error) {
		switch state {
		case record.OK: // a large result soon fills the memory for ended runs
			return strings.Repeat("x", 48<<10), nil
		case record.Failed:
			return "", errors.New("no")
		case record.Running:
			<-release
			return "", nil
		case record.Parked:
			panic("no")
		case record.Waiting, record.Cancelled:
			return "", testkit.ReceiveSignal(ctx, r, "never", new(int))
		default:
			p := distgear.Plan{Rollback: true}
			step.Step(&p, distgear.Any(), "fail", step.Step(&p, distgear.Any(), string(state))).Named("last")
			return "", r.Do(ctx, &p)
		}
	}
	stored := &distgear.Event[record.RunState, string]{Name: "stored", Durable: true, On: reach}
	local := &distgear.Event[record.RunState, string]{Name: "local", On: reach}

	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL}, step, stored, local)
	asker, _ := member(t, distgear.Config{Name: "asker", Hub: n.HubURL()})
	var archived int64
	isOlder := false
	editAnswers(asker, func(_ ledger.Query, in *ledger.Inspection) {
		for i := range in.Page.Executors {
			if archived = in.Page.Executors[i].ArchivedBytes; isOlder {
				in.Page.Executors[i].RunStates = nil
			}
		}
	})
	h := newHandler(nodeBackend{asker}, Config{}, nil)
	if a := do(t, h, "GET", "/v1/run-counts", ""); !strings.Contains(a.body, `"failed":0`) {
		t.Error(a)
	}

	want := map[record.RunState]int{}
	raise := func(e *distgear.Event[record.RunState, string], states ...record.RunState) {
		for _, state := range states {
			f, err := e.Raise(ctx, n, state)
			if err == nil && state == record.Cancelled {
				err = n.CancelRun(ctx, f.ID())
			}
			if err != nil {
				t.Fatal(err)
			}
			if state == record.Stuck && !e.Durable { // its node could not leave
				t.Cleanup(func() { _ = n.ResolveUndo(context.WithoutCancel(ctx), f.ID(), "step", record.Skip, "the test is over") })
			}
			if want[state]++; state.Final() {
				<-f.Done()
			}
		}
	}
	agree := func() bool {
		listed := map[record.RunState]int{}
		for rec, err := range asker.SearchRuns(ctx, record.Query{}) {
			if err != nil {
				t.Fatal(err)
			}
			listed[rec.State]++
		}
		counts, err := nodeapi.Of(asker).CountRuns(ctx)
		return err == nil && maps.Equal(listed, want) && maps.Equal(withoutZeros(counts.States), want) && counts.Uncounted == 0 && counts.Missing == nil
	}

	raise(stored, record.Failed, record.RolledBack, record.RolledBack, record.Cancelled, record.Stuck, record.RollingBack, record.Running, record.Waiting, record.Parked)
	raise(local, record.OK, record.Failed, record.RolledBack, record.Stuck, record.RollingBack, record.Running)
	testkit.Eventually(t, "the counts of runs in memory", agree)

	inParallel(t, overflow, func(int) error {
		f, err := stored.Raise(ctx, n, record.OK)
		if err == nil {
			_, err = f.Wait(ctx)
		}
		return err
	})
	want[record.OK] += overflow
	testkit.Eventually(t, "the counts with an archive", agree)
	if archived == 0 {
		t.Error("no run was archived")
	}

	deletion := record.Repair{Action: record.RepairDelete, Reason: "counted", Query: record.Query{Events: []string{"stored"}, States: []record.RunState{record.RolledBack}}}
	if _, err := n.RepairRuns(ctx, deletion, nil); err != nil {
		t.Fatal(err)
	}
	want[record.RolledBack] -= 2
	testkit.Eventually(t, "the counts after a deletion from the archive", agree)

	isOlder = true
	do(t, h, "GET", "/v1/run-counts", "").problem(t, 400, "bad-request", "never ran")
}

func TestExecutors_CountTheirTasksByState(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	check := &distgear.Action[int, string]{Name: "check", Do: func(_ context.Context, i int) (string, error) {
		if i < 10 {
			return "", errors.New("no")
		}
		return strings.Repeat("x", 48<<10), nil
	}}
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL}, check)
	base, _ := running(t, nodeBackend{n}, Config{})

	ex := executor.Config{Durable: true, Retain: time.Hour}.New(n, "checks")
	worked := make(chan error)
	go func() { worked <- ex.Work(ctx, 4, check) }()
	t.Cleanup(func() { <-worked })
	for i := range 10 + overflow {
		f, err := executor.Submit(ctx, ex, check, i, executor.ID(fmt.Sprint("t", i)))
		if err != nil {
			t.Fatal(err)
		}
		<-f.Done()
	}

	ops := executor.Operate(n)
	if err := errors.Join(ops.Pause(ctx, "checks", ""), ops.Retry(ctx, "checks", "t0"), ops.Retry(ctx, "checks", "t1"), ops.Cancel(ctx, "checks", "t1")); err != nil {
		t.Fatal(err)
	}
	got := getJSON[executorList](t, base+"/v1/executors?prefix=checks").Executors[0]
	if want := map[string]int{"ok": overflow, "failed": 8, "ready": 1, "cancelled": 1}; !maps.Equal(withoutZeros(got.States), want) || got.Uncounted != 0 {
		t.Errorf("%+v; want %v", got, want)
	}
}
