package tests_test

// This file has the code of docs/library/long-work.md.

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
)

func TestLongWork_Backoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bankIsBack := time.Now().Add(20 * time.Hour)
		charge := &distgear.Action[string, string]{
			Name:    "charge",
			Backoff: distgear.Backoff{First: time.Second, Longest: 10 * time.Minute, Total: 24 * time.Hour},
			Do: func(_ context.Context, order string) (string, error) {
				if time.Now().Before(bankIsBack) {
					return "", distgear.Clean(errors.New("the bank is down"))
				}
				return "paid " + order, nil
			},
		}

		n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{charge} }}).Here()
		if out, err := charge.Call(t.Context(), n, distgear.Any(), "7"); out != "paid 7" || err != nil {
			t.Errorf("%q, %v", out, err)
		}
	})
}

func TestLongWork_Progress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		loadRow := func(ctx context.Context, _ int) error {
			if calls++; calls == 50 { // the database hangs once
				<-ctx.Done()
			}
			return ctx.Err()
		}

		load := &distgear.Action[int, int]{
			Name: "load", Idempotent: true, Retries: 10, Heartbeat: time.Minute,
			Do: func(ctx context.Context, rows int) (int, error) {
				next := 0
				if _, err := distgear.LastProgress(ctx, &next); err != nil {
					return 0, err
				}

				for next < rows {
					if err := loadRow(ctx, next); err != nil {
						return 0, err
					}
					next++
					if err := distgear.Progress(ctx, next); err != nil {
						return 0, err
					}
				}
				return rows, nil
			},
		}

		n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{load} }}).Here()
		if out, err := load.Call(t.Context(), n, distgear.Any(), 100); out != 100 || calls != 101 || err != nil {
			t.Errorf("%d rows in %d calls: %v", out, calls, err)
		}
	})
}
