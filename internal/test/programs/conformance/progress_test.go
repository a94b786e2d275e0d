//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Progress implements launch.Reporter.
func (l link) Progress() protocol.Progress { return l.Link.(launch.Reporter).Progress() }

// followPool returns a run of the probe progress on three processes. It waits for each of the wanted readings in
// turn, and opens the probe's gate before the last.
func followPool(t *testing.T, shape string, wanted ...string) *run {
	r := newWatchedRun(t, buildProbe(t, woven, "progress"), 3, shape)
	r.Modes, r.Home = []string{protocol.ModeProgress}, []string{"main.openGate"}

	input, feed, err := os.Pipe()
	must(t, err)
	followed := make(chan struct{})
	t.Cleanup(func() { input.Close() })

	r.Stdin = input
	r.Watch = func(home launch.Reporter) {
		t.Cleanup(func() { <-followed })
		go func() {
			defer close(followed)
			defer feed.Close()
			for i, want := range wanted {
				if i == len(wanted)-1 {
					fmt.Fprintln(feed)
				}
				awaitReading(t, home, want)
			}
		}()
	}
	return r
}

func awaitReading(t *testing.T, home launch.Reporter, want string) {
	var got string
	testkit.Eventually(t, want, func() bool {
		if pools := home.Progress().Pools; len(pools) == 1 {
			got = fmt.Sprintf("%d done, %d left, final %t", pools[0].Done, pools[0].Left, pools[0].Final)
			if pools[0].Left == 0 {
				got = fmt.Sprintf("%d done", pools[0].Done)
			}
		}
		return got == want || t.Context().Err() != nil
	})
	if got != want {
		t.Errorf("want %s, got %+v", want, home.Progress())
	}
}

func TestProgress_OfEachShapeOfPool(t *testing.T) {
	t.Parallel()
	for shape, want := range map[string]string{
		"closed":    "60 done, 40 left, final true",
		"select":    "60 done, 40 left, final true",
		"bounded":   "60 done, 14 left, final false",
		"countdown": "60 done, 40 left, final true",
		"group":     "60 done, 40 left, final true",
		"semaphore": "60 done, 4 left, final false",
		"announced": "60 done, 40 left, final true",
		"rounds":    "60 done, 10 left, final false",
	} {
		for _, place := range []string{"at home", "spread", "without survival"} {
			t.Run(shape+"/"+place, func(t *testing.T) {
				t.Parallel()
				r := followPool(t, shape, want, "100 done")
				switch place {
				case "at home":
					r.Home = []string{"all"}
				case "without survival":
					r.Survive = launch.SurviveOff
				}
				r.execute()
				r.wantExit(0)

				if m := r.host.Activity().Progress.Machines; len(m) != 1 || m[0].Processes != 3 || m[0].Processors == 0 || m[0].Label == "" {
					r.fatalf("the machines are %+v", m)
				}
			})
		}
	}
}
