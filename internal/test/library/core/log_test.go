package core_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestLogger_LinesCarryRunAndStep(t *testing.T) {
	var out strings.Builder
	log := slog.New(distgear.LogHandler(slog.NewTextHandler(&out, nil))).With("app", "x")
	logTwice := func(ctx context.Context, text string) {
		distgear.Logger(ctx).InfoContext(ctx, text)
		log.InfoContext(ctx, text)
	}

	mount := &distgear.Action[int, int]{
		Name: "mount",
		Do:   func(ctx context.Context, _ int) (int, error) { logTwice(ctx, "do"); return 0, errors.New("no") },
		Undo: func(ctx context.Context, _ distgear.Did[int, int]) error { logTwice(ctx, "undo"); return nil },
	}
	inner := &distgear.Event[int, int]{Name: "inner", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		p := distgear.Plan{Name: "q", Rollback: true}
		mount.Step(&p, distgear.Any(), 0).Named("/mnt/data")
		return 0, r.Do(ctx, &p)
	}}
	outer := &distgear.Event[int, int]{Name: "outer", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		logTwice(ctx, "on")
		p := distgear.Plan{Name: "p"}
		inner.Step(&p, distgear.Any(), 0)
		return 0, r.Do(ctx, &p)
	}}

	ctx := t.Context()
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Logger: log, Handlers: []distgear.Handler{mount, inner, outer}})
	if err != nil {
		t.Fatal(err)
	}
	run, err := outer.Raise(ctx, n, 0, distgear.ID("r"))
	if err != nil {
		t.Fatal(err)
	}
	task, err := executor.Submit(ctx, executor.New(n, "x"), mount, 0, executor.ID("t"))
	if err != nil {
		t.Fatal(err)
	}
	<-run.Done()
	if _, err := task.Wait(ctx); err == nil {
		t.Fatal("the task has succeeded")
	}
	if err := n.Leave(ctx); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		"on app=x run=r",
		"do app=x run=r/p/inner/do plan=q step=/mnt/data",
		"undo app=x run=r/p/inner/do plan=q step=/mnt/data undo=true",
		"do app=x task=t",
	} {
		if strings.Count(testkit.Unmarked(out.String()), "msg="+want+"\n") != 2 {
			t.Errorf("want twice: %s\n%s", want, &out)
		}
	}
	if distgear.Logger(ctx) != slog.Default() {
		t.Error("outside of a handler the logger is not the default one")
	}
}
