package tests_test

// This file has the code of docs/library/limits.md.

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
)

func TestLimits_Guide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		send := &distgear.Action[string, string]{
			Name:   "send",
			Limits: distgear.Limits{Rate: 10, Concurrency: 4},
			Do:     func(_ context.Context, to string) (string, error) { return "sent to " + to, nil },
		}

		export := &distgear.Event[string, string]{
			Name: "export", Durable: true,
			Limits: distgear.Limits{KeyConcurrency: 1},
			On: func(ctx context.Context, r *distgear.Run, to string) (string, error) {
				var p distgear.Plan
				send.Step(&p, distgear.Any(), to)
				send.Step(&p, distgear.Any(), "archive").Key("ourselves")
				return "exported", r.Do(ctx, &p)
			},
		}
		n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{send, export} }}).Here()

		began := time.Now()
		f, err := export.Raise(ctx, n, "ann@example.com", distgear.Key("tenant-7"))
		if err == nil {
			_, err = f.Wait(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}

		out, err := send.Call(distgear.WithKey(ctx, "tenant-7"), n, distgear.Any(), "bob@example.com")
		if took := time.Since(began); out != "sent to bob@example.com" || err != nil || took < 200*time.Millisecond {
			t.Errorf("%q, %v after %s", out, err, took)
		}
	})
}
