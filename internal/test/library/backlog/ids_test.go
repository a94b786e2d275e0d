package backlog_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

// The ID of a run is part of the names of its large values. Letters beyond ASCII take three times their size there.
func TestLongID_ADeepChildHasLargeValues(t *testing.T) {
	const levels, large = 200, 100_000
	walk := &distgear.Event[item, item]{Name: strings.Repeat("ж", 64), Durable: true}
	walk.On = func(ctx context.Context, r *distgear.Run, in item) (item, error) {
		next := item{Number: in.Number - 1}
		switch in.Number {
		case 0:
			return item{len(r.ID()), in.Data}, nil
		case 1:
			next.Data = strings.Repeat("x", large)
		}

		var p distgear.Plan
		step := walk.Step(&p, distgear.Any(), next)
		if err := r.Do(ctx, &p); err != nil {
			return item{}, err
		}
		out, err := step.Result()
		if in.Number == 1 && out.Data != next.Data {
			return item{}, fmt.Errorf("the child has returned %d bytes: %w", len(out.Data), err)
		}
		return item{Number: out.Number}, err
	}

	for _, server := range []string{"embedded", "external"} {
		t.Run(server, func(t *testing.T) {
			cfg := hub.Config{Listen: "127.0.0.1:0", Dir: hub.InMemory, TTL: testkit.TTL, Logger: testcluster.Quiet()}
			if server == "external" {
				cfg.Listen, cfg.URLs = "", testnats.Start(t, fmt.Sprintf("jetstream { store_dir: %q }", t.TempDir())).ClientURL()
			}
			h, err := hub.Start(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(h.Close)
			n := testcluster.Join(t, distgear.Config{Hub: cmp.Or(cfg.URLs, h.URL()), Handlers: []distgear.Handler{walk}, Logger: testcluster.Quiet()})

			ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
			defer cancel()
			run, err := walk.Raise(ctx, n, item{Number: levels})
			if err != nil {
				t.Fatal(err)
			}
			if out, err := run.Wait(ctx); err != nil || out.Number < 25_000 {
				t.Errorf("the deepest ID has %d bytes: %.300v", out.Number, err)
			}
		})
	}
}
