//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// littleMemory is the setting of the processes that keep large maps, in MiB. A collector that gets
// no processor lets the heap overshoot, so the tests allow twice as much.
const littleMemory = 48

func (r *run) keepLargeMaps(way string, megabytes int) {
	r.spreadAll()
	r.Args, r.Memory, r.Modes = []string{way, strconv.Itoa(megabytes)}, littleMemory<<20, nil
	r.Env = append(r.Env, "GOGC=100")
	r.patience *= 4 // seconds may pass even between two dots
}

// Maps are paged when memory is short, and what they no longer lead to leaves the disk.
func TestPaged_LargerThanMemory(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	binary := filepath.Join(build(t, woven, probes, "large"), "large")
	ways := []string{"flat", "list", "churn", "steady", "dropped", "owned", "sessions", "members"}
	for _, way := range sample(t, 1, ways) {
		t.Run(way, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.keepLargeMaps(way, testkit.Sized(110, 300))
				if way == "churn" || way == "dropped" || way == "owned" {
					r.quota = 260e6
				}
				r.execute()

				r.wantExit(0)
				r.wantStderr(`^$`)
				if peak, _ := strconv.Atoi(strings.Trim(r.stdout.String(), ".\n")); peak == 0 || peak > 2*littleMemory {
					r.fatalf("a process has had %d MiB", peak)
				}
			})
		})
	}
}

// On a full disk the program says so, waits, and goes on with all its entries.
func TestPaged_FullDisk(t *testing.T) {
	t.Parallel()
	repeat(t, filepath.Join(build(t, woven, probes, "large"), "large"), 1, func(r *run) {
		r.keepLargeMaps("flat", 50)
		r.quota, r.Stderr = 10e6, onWrite(func() { r.host.SetQuota(0) })
		r.execute()
		r.wantExit(0)
		r.wantStderr(`paged maps wait until the hub has space.*full`)
	})
}

// Random graphs in paged maps agree with a model. The memory is so small that the store is swept.
func TestPaged_Model(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	repeatSized(t, filepath.Join(build(t, woven, corpus, "pagedmodel"), "pagedmodel"), 1, 8, func(r *run) {
		r.Args, r.Paged, r.Memory = []string{fmt.Sprint(r.seed + r.number), testkit.Sized("20", "60")}, loadProgram(t, "pagedmodel").paged, 1<<20
		r.execute()
		r.wantExit(0)
		r.wantStderr(isPaged)
	})
}

// The loss of a member that uses a paged map is survived or named, and never hangs the others.
func TestPaged_Deaths(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	p := loadProgram(t, "pagedmodel")
	repeatSized(t, filepath.Join(build(t, woven, corpus, "pagedmodel"), "pagedmodel"), 1, 12, func(r *run) {
		r.spreadAll()
		r.Paged = p.paged
		r.rotateSurvival()
		what := pick(r.random, killed, left)
		r.executeWith(what, map[int]time.Duration{r.drawMember(): time.Duration(r.random.IntN(80)) * time.Millisecond})

		if r.exit == protocol.ExitFatal && what == killed {
			r.wantStderr(`process \d \(.+\) was lost`)
			return
		}
		r.wantExit(0)
		r.wantStdout(p.stdout)
	})
}

func TestPaged_RefusesOtherVariables(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, corpus, "pagedmodel"), "pagedmodel"), 1, func(r *run) {
		r.Paged = []string{"main.models"}
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`main\.models cannot be paged`)
	})
}

func TestPaged_NamesAMisspelling(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, corpus, "pagedmodel"), "pagedmodel"), 1, func(r *run) {
		r.Args, r.Modes, r.Paged = []string{"1", "1"}, nil, []string{"main.node", "main.First", "main.second"}
		r.execute()
		r.wantExit(0)
		r.wantStderr(`^distgear: paged: .* no type main\.First\n$`)
	})
}
