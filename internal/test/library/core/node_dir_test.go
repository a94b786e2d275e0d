package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// singleWork is the work of a program that has a Dir and no hub. Its effects are lines in the directory notes.
type singleWork struct {
	handlers []distgear.Handler
	order    *distgear.Event[string, string]
	mail     *distgear.Action[string, string]
}

func newSingleWork(notes string) singleWork {
	step := &distgear.Action[string, string]{Name: "step", Idempotent: true, Do: func(ctx context.Context, name string) (string, error) {
		note(notes, "began "+name)
		return name, gate(ctx, notes, name)
	}}
	order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
		if _, err := step.Run(ctx, r, distgear.Any("zone=far"), "pay"); err != nil { // the process stands for every label
			return "", err
		}
		return step.Run(ctx, r, distgear.Any(), "ship")
	}}
	return singleWork{handlers: []distgear.Handler{step, order}, order: order, mail: step}
}

var durableMail = executor.Config{Durable: true}

// singleRole begins a run and a task, stores a value, and waits to be killed.
func singleRole(ctx context.Context, args []string) error {
	work := newSingleWork(args[1])
	n, err := distgear.Join(ctx, distgear.Config{Dir: args[0], Handlers: work.handlers})
	if err != nil {
		return err
	}

	_, runErr := work.order.Raise(ctx, n, "", distgear.ID("first"))
	_, taskErr := executor.Submit(ctx, durableMail.New(n, "mail"), work.mail, "mail", executor.ID("welcome"))
	if err := errors.Join(runErr, taskErr, shared.NewMap[string, int](n, "stock").Store(ctx, "tea", 7)); err != nil {
		return err
	}
	geartest.Ready()
	<-ctx.Done()
	return nil
}

func TestDir_KeepsRunsTasksAndObjectsThroughAKill(t *testing.T) {
	t.Parallel()
	dir, notes := filepath.Join(t.TempDir(), "data"), t.TempDir()
	work := newSingleWork(notes)
	cfg := distgear.Config{Dir: dir, Handlers: work.handlers, Logger: slog.New(slog.DiscardHandler)}
	openGate(t, notes, "pay")

	p := geartest.Start(t, geartest.Child{Role: "single", Args: []string{dir, notes}})
	testkit.Eventually(t, "the second step and the task begin", func() bool { return len(noted(notes, "began")) == 3 })
	expectNoPort(t, p.Pid())
	if _, err := distgear.Join(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "used by another process") {
		t.Fatalf("a second process: %v", err)
	}
	p.Kill()

	openGate(t, notes, "ship")
	openGate(t, notes, "mail")
	n := testcluster.Join(t, cfg)
	if url := n.HubURL(); url != "" {
		t.Errorf("the hub's address is %q", url)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	run, err := work.order.Find(ctx, n, "first")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := run.Wait(ctx); got != "ship" || err != nil {
		t.Errorf("the run: %q, %v", got, err)
	}

	ex := durableMail.New(n, "mail")
	go func() { _ = ex.Work(ctx, 1, work.mail) }() // the task shows a failure
	task, err := executor.Find[string](ctx, ex, "welcome")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := task.Wait(ctx); got != "mail" || err != nil {
		t.Errorf("the task: %q, %v", got, err)
	}

	if got, _, err := shared.NewMap[string, int](n, "stock").Load(ctx, "tea"); got != 7 || err != nil {
		t.Errorf("the map: %d, %v", got, err)
	}
	if began := slices.Sorted(slices.Values(noted(notes, "began"))); !slices.Equal(began, []string{"mail", "mail", "pay", "ship", "ship"}) {
		t.Errorf("began: %q", began)
	}
}

func TestDir_ASleepingRunOutlastsLeave(t *testing.T) {
	t.Parallel()
	notes := t.TempDir()
	nap := &distgear.Event[string, string]{Name: "nap", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		note(notes, "began "+in)
		return in, r.Sleep(ctx, time.Hour)
	}}
	cfg := distgear.Config{Dir: t.TempDir(), Handlers: []distgear.Handler{nap}, Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	n := testcluster.Join(t, cfg)
	if _, err := nap.Raise(ctx, n, "noon", distgear.ID("first")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the run begins", func() bool { return len(noted(notes, "began")) > 0 })
	if err := n.Leave(ctx); err != nil {
		t.Fatal(err)
	}

	run, err := nap.Find(ctx, testcluster.Join(t, cfg), "first")
	if err != nil {
		t.Fatal(err)
	}
	brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	if _, err := run.Wait(brief); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the run no longer sleeps: %v", err)
	}
}

// expectNoPort fails the test if a process has a TCP or UDP socket. It can tell only on Linux.
func expectNoPort(t *testing.T, pid int) {
	t.Helper()
	if runtime.GOOS != "linux" {
		return
	}

	var tables strings.Builder
	for _, name := range []string{"tcp", "tcp6", "udp", "udp6"} {
		table, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, name)) // a system may lack IPv6
		tables.Write(table)
	}

	sockets := 0
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor)
		inode, isSocket := strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:[")
		if !isSocket {
			continue
		}
		sockets++
		for line := range strings.Lines(tables.String()) {
			if fields := strings.Fields(line); len(fields) > 9 && fields[9] == inode {
				t.Errorf("the process has a port: %s", line)
			}
		}
	}
	if sockets == 0 {
		t.Error("the socket in the directory was not found, so ports would not be either")
	}
}

// Adding Dir to a program that is alone must not leave its tasks without a worker.
func TestDir_TasksNeedNoCallOfWork(t *testing.T) {
	t.Parallel()
	notes := t.TempDir()
	work := newSingleWork(notes)
	n := testcluster.Join(t, distgear.Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	submit := func(ex *executor.Executor, name string) (expectResult func()) {
		f, err := executor.Submit(ctx, ex, work.mail, name)
		if err != nil {
			t.Fatal(err)
		}
		return func() {
			openGate(t, notes, name)
			if got, err := f.Wait(ctx); got != name || err != nil {
				t.Fatalf("the task %s: %q, %v", name, got, err)
			}
		}
	}
	submit(executor.New(n, "plain"), "plain")()

	// A task that has begun is not cancelled when Work takes over, however short the grace.
	ex := executor.Config{Durable: true, Grace: 1}.New(n, "durable")
	expectFirst := submit(ex, "before")
	testkit.Eventually(t, "the task begins", func() bool { return slices.Contains(noted(notes, "began"), "before") })

	workCtx, stopWork := context.WithCancel(ctx)
	worked := make(chan error, 1)
	go func() { worked <- ex.Work(workCtx, 1000, work.mail) }()
	testkit.Eventually(t, "only Work has slots", func() bool {
		s, err := ex.Stats(ctx)
		return err == nil && s.Slots == 1000
	})
	submit(ex, "during")()
	expectFirst()

	stopWork()
	if err := testkit.Receive(t, "the end of Work", worked); err != nil {
		t.Errorf("Work: %v", err)
	}
	submit(ex, "after")()
	if began := noted(notes, "began"); !slices.Equal(began, []string{"plain", "before", "during", "after"}) {
		t.Errorf("began: %q", began)
	}
}
