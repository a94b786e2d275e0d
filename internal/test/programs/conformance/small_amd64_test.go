//go:build linux

package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// smallScenes are those of the probe small, with the most that the hub may get of each.
var smallScenes = map[string]struct {
	stdout        string
	frames, bytes uint64
}{
	"writes":   {"<nil> 7200\n", 600, 5 << 20},    // 3 600 writes in the member, each with 200 kB of private data
	"pictures": {"map[4000:24]\n", 900, 1 << 20},  // 12 files in the member, each with 4 MiB of private data
	"counter":  {"0 1200000\n", 900, 1 << 20},     // 600 000 additions in the member
	"votes":    {"map[24:2000]\n", 1200, 2 << 20}, // 24 000 critical sections in the member
}

// newSmallRun has one member, and the default setting for survival.
func newSmallRun(t *testing.T, scene, mishap string) *apartRun {
	r := newApartRun(t, buildProbe(t, woven, "small"), scene, mishap)
	r.Processes, r.Modes = 2, []string{protocol.ModeExplain}
	r.Env, r.Attended = []string{"GOMAXPROCS=1"}, true
	return r
}

// eachKindOfMember has a subtest with a member that shares home's files, and one with a member that is apart.
func eachKindOfMember(t *testing.T, scene, mishap string, judge func(*apartRun)) {
	for _, kind := range []string{"together", "apart"} {
		t.Run(strings.TrimSpace(scene+" "+mishap)+"/"+kind, func(t *testing.T) {
			r := newSmallRun(t, scene, mishap)
			if kind == "apart" {
				r.execute()
			} else {
				r.run.execute()
			}
			judge(r)
		})
	}
}

// Small operations need neither a message nor a checkpoint each, and so no pause.
func TestSmall_OperationsAreCheap(t *testing.T) {
	t.Parallel()
	for scene, want := range smallScenes {
		eachKindOfMember(t, scene, "", func(r *apartRun) {
			r.wantExit(0)
			r.wantStdout(want.stdout + "in a member\n")
			r.wantStderr("would survive")
			if strings.Contains(r.stderr.String(), "would not survive") {
				r.fatalf("a worker was exposed")
			}

			got := r.host.Traffic().In
			r.t.Logf("%d messages, %d bytes", got.Frames, got.Bytes)
			if got.Frames > want.frames || got.Bytes > want.bytes {
				r.fatalf("the hub got %d messages and %d bytes, want at most %d and %d", got.Frames, got.Bytes, want.frames, want.bytes)
			}
		})
	}
}

// A loss takes back a whole burst, and a file that was created for it. Each operation counts once.
func TestSmall_ALossAmidABurst(t *testing.T) {
	t.Parallel()
	for scene := range smallScenes {
		t.Run(scene+" loss/together", func(t *testing.T) {
			wantMishap(t, scene, "loss", "was lost; the program continues", func(r *apartRun) { r.run.execute() })
		})
		t.Run(scene+" loss/apart", func(t *testing.T) {
			wantMishap(t, scene, "loss", "was lost; the program continues", (*apartRun).execute)
		})
	}
}

// wantMishap runs a scene until its mishap has happened, which a message shows. A worker misses it while a contended
// lock has drawn it to home. Each run must have the right output.
func wantMishap(t *testing.T, scene, mishap, message string, execute func(*apartRun)) {
	var r *apartRun
	for range 20 {
		r = newSmallRun(t, scene, mishap)
		execute(r)
		r.wantExit(0)
		r.wantStdout(smallScenes[scene].stdout + "in a member\n")
		if strings.Contains(r.stderr.String(), message) {
			return
		}
	}
	r.wantStderr(message)
}

// No loss takes back a file that another goroutine has used or noticed. The program must not go on as if it had.
func TestSmall_AUsedFileIsNotTakenBack(t *testing.T) {
	t.Parallel()
	for _, use := range []string{"open", "rename", "claim", "stat", "list", "member's open", "member's list"} {
		eachKindOfMember(t, "used file", use, func(r *apartRun) {
			r.wantExit(protocol.ExitFatal)
			r.wantStderr("it has created the file .*picture, which something else has used since")
		})
	}
}

// Neither a new file nor the writes to it keep a job from starting again at home.
func TestSmall_AJobStartsAgainWithItsFile(t *testing.T) {
	t.Parallel()
	r := newSmallRun(t, "sent home", "")
	r.execute()
	r.wantExit(0)
	r.wantStdout("2000\nin a member\n")
	r.wantStderr("it uses the descriptor of a file")
}

// A write that travels behind may fail at home. The program then does not exit with 0, and gets the error if it asks.
func TestSmall_ALostWriteIsReported(t *testing.T) {
	t.Parallel()
	for call, stdout := range map[string]string{
		"":      "",
		"write": "write log: file too large\n",
		"sync":  "sync log: file too large\n",
		"close": "close log: file too large\n",
	} {
		eachKindOfMember(t, "full disk", call, func(r *apartRun) {
			r.wantExit(protocol.ExitFatal)
			r.wantStdout(stdout)
			r.wantStderr(`distgear: the file log lacks what process \d.* has written: file too large`)
		})
	}
}

// The writes of a goroutine that ends the program are all in the file.
func TestSmall_WritesPrecedeTheEnd(t *testing.T) {
	t.Parallel()
	for mishap, exit := range map[string]int{"exit": 0, "panic": protocol.ExitFatal} {
		t.Run(mishap, func(t *testing.T) {
			r := newSmallRun(t, "last writes", mishap)
			r.execute()
			r.wantExit(exit)

			log, err := os.ReadFile(filepath.Join(r.homeDir, "log"))
			if must(t, err); string(log) != strings.Repeat("line\n", 1000) {
				r.fatalf("the file has %d bytes, want 1000 lines", len(log))
			}
		})
	}
}

func TestSmall_AMappingShowsEachWrite(t *testing.T) {
	t.Parallel()
	r := newSmallRun(t, "mapped", "").run
	r.execute()
	r.wantExit(0)
	r.wantStdout("0\n")
}

// A goroutine that makes no further operation does not keep its last ones from the others.
func TestSmall_AStalledBurstIsBrokenOff(t *testing.T) {
	t.Parallel()

	// Measured gaps decide where a burst begins, so on a busy machine the goroutine may stall outside of one.
	var r *apartRun
	for range 5 {
		r = newSmallRun(t, "stall", "")
		r.execute()
		r.wantExit(0)
		r.wantStdout("seen\n")
		if strings.Contains(r.stderr.String(), "would not survive") {
			break
		}
	}
	r.wantStderr("would not survive")
}

// A goroutine that needs home amid a burst takes the burst back. Each operation counts once.
func TestSmall_AGoroutineStartsAgainAmidABurst(t *testing.T) {
	t.Parallel()
	for _, scene := range []string{"counter", "votes", "writes"} {
		t.Run(scene, func(t *testing.T) {
			wantMishap(t, scene, "misuse", "it uses the descriptor of a file", (*apartRun).execute)
		})
	}
}

func TestSmall_ADeadlockAmidABurstIsReported(t *testing.T) {
	t.Parallel()
	r := newSmallRun(t, "deadlock", "")
	r.execute()
	r.wantExit(protocol.ExitFatal)
	r.wantStderr("all goroutines are asleep")
}

// With survive: always, a goroutine that needs a job's writes does not expose the job.
func TestSmall_AlwaysBreaksOffNoBurst(t *testing.T) {
	t.Parallel()
	r := newSmallRun(t, "mapped amid job", "")
	r.Survive = launch.SurviveAlways
	r.execute()
	r.wantExit(0)
	r.wantStdout("2000\n")
	r.wantStderr("was lost; the program continues")
}
