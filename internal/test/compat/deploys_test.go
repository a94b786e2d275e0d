package compat

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

var (
	albums     = executor.Config{Durable: true, KeyConcurrency: 1}
	keptLong   = executor.Retain(20 * 365 * 24 * time.Hour)
	scalePhoto = &distgear.Action[int, int]{Name: "scale", Idempotent: true, Do: func(_ context.Context, in int) (int, error) { return in + 1, nil }}
)

// makeAlbum returns an action that waits for a child of its own key. With a negative input it fails.
func makeAlbum(ex *executor.Executor) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Name: "album", Idempotent: true, Timeout: time.Hour, Do: func(ctx context.Context, in int) (int, error) {
		if in < 0 {
			return 0, errors.New("no such album")
		}
		f, err := executor.Submit(ctx, ex, scalePhoto, in, executor.ID("child"), executor.Key("ann"), keptLong)
		if err != nil {
			return 0, err
		}
		return f.Wait(ctx)
	}}
}

// fillDeploys leaves a parent whose child has no worker, a batch that lasts, and a queue that has grown.
func fillDeploys(t *testing.T, n *distgear.Node, name string) {
	ctx, ex := t.Context(), albums.New(n, name)
	go ex.Work(context.Background(), 2, makeAlbum(ex)) //nolint:errcheck // it ends with the node

	_, err := executor.Submit(ctx, ex, makeAlbum(ex), -1, executor.ID("bad"), executor.Batch("monday"), keptLong)
	_, parentErr := executor.Submit(ctx, ex, makeAlbum(ex), 1, executor.ID("parent"), executor.Key("ann"), keptLong)
	next, joinErr := distgear.Join(ctx, distgear.Config{Hub: n.HubURL()})
	if err := errors.Join(err, parentErr, joinErr); err != nil {
		t.Fatal(err)
	}

	err = errors.Join(shared.NewQueue[int](n, name+"-queue", 1).Put(ctx, 1), shared.NewQueue[int](next, name+"-queue", 2).Put(ctx, 2), next.Leave(ctx))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the parent waits", func() bool {
		s, err := ex.Stats(ctx)
		return err == nil && s.Ready == 1 && s.Leased == 1 && s.Ended == 1
	})
}

func checkDeploys(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	ex := albums.New(n, name)
	go ex.Work(ctx, 2, makeAlbum(ex), scalePhoto) //nolint:errcheck // it ends with ctx
	parent, err := executor.Find[int](ctx, ex, "parent")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := parent.Wait(ctx); out != 2 || err != nil {
		t.Errorf("the task whose child waited for a worker: %d, %v", out, err)
	}

	if end, err := ex.AwaitBatch(ctx, "monday"); end.Failed != 1 || err != nil {
		t.Errorf("the batch: %+v, %v", end, err)
	}
	if items, err := shared.NewQueue[int](n, name+"-queue", 2).Drain(ctx); len(items) != 2 || err != nil {
		t.Errorf("the queue that had grown: %v, %v", items, err)
	}
}
