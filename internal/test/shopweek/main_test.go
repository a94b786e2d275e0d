package shopweek

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/test/testkit"
)

var (
	long       = flag.Bool("long", false, "run the long week: three hubs, 100 deploys, and absences of a minute")
	wantShrunk = flag.Bool("shrunk", false, "fail unless this binary is linked with shrunk bounds; TestWeek_ShrunkBounds sets it")
)

func TestMain(m *testing.M) {
	testkit.SetParallel(3)
	geartest.Main(m, geartest.Roles{
		"program":        programRole,
		"hub":            geartest.HubsRole,
		"short week hub": smallHubRole(shortWeek()),
		"long week hub":  smallHubRole(longWeek()),
	})
}

func TestWeek(t *testing.T) {
	testkit.Long(t, "it waits out three outages in real time")
	t.Parallel()
	if *wantShrunk && !shrunk() {
		t.Fatal("the linker has not shrunk the bounds")
	}

	size := shortWeek()
	if *long {
		size = longWeek()
	}
	w := openShop(t, size)
	w.live()
	w.judge()
}

// TestWeek_ShrunkBounds links this package's tests again and runs TestWeek in that binary. So the
// hubs, the programs and the node that receives the webhooks all have the shrunk bounds.
func TestWeek_ShrunkBounds(t *testing.T) {
	testkit.Long(t, "it links these tests again, and repeats the week")
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "shrunk.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w "+bounds.LinkerFlag, "-o", binary, ".")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("linking with shrunk bounds: %v\n%s", err, out)
	}

	args := []string{"-test.run=^TestWeek$", "-test.v", "-shrunk", fmt.Sprint("-long=", *long)}
	if deadline, ok := t.Deadline(); ok {
		// The child must time out first, or it would outlive this process and its stacks would be lost.
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	week := exec.CommandContext(t.Context(), binary, args...)
	week.Env = append(os.Environ(), fmt.Sprint("DISTGEAR_SEED=", testkit.Seed(t)))

	out, err := week.CombinedOutput()
	t.Logf("the week with shrunk bounds:\n%s", out)
	if err != nil {
		t.Error(err)
	}
}

// shrunk reports whether this binary is linked with shrunk bounds.
func shrunk() bool { return bounds.Of(0, 1) == 1 }

// smallHubRole returns the role of a hub whose room for ended runs lasts until the sale of a week.
func smallHubRole(s size) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		var cfg hub.Config
		if err := json.Unmarshal([]byte(args[0]), &cfg); err != nil {
			return err
		}
		cfg.RetainBytes = s.retainBytes

		encoded, err := json.Marshal(cfg)
		if err != nil {
			return err
		}
		return geartest.HubsRole(ctx, []string{string(encoded)})
	}
}
