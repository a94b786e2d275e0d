//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// newLeasingRun is a run with members that are apart, whose files lie in memory. The temporary folder may be
// on an overlay, where a mapped file stays at home.
func newLeasingRun(t *testing.T, binary, use string) *apartRun {
	r := newApartRun(t, binary, use)
	r.Modes = []string{protocol.ModeVerify}

	folder, err := os.MkdirTemp("/dev/shm", "distgear") //nolint:usetesting // t.TempDir cannot choose the file system
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(folder)) })
	r.homeDir = folder
	return r
}

// An outcome is what a use of the probe files prints, and its exit code.
type outcome struct {
	stdout, stderr string
	exit           int
}

func (r *run) wantOutcome(want outcome) {
	r.t.Helper()
	r.wantExit(want.exit)
	r.wantStdout(want.stdout)
	r.wantStderr(want.stderr)
}

// A goroutine finds in a mapping what it would find at home, or stays at home, or is refused.
func TestMappings_NeverDiffer(t *testing.T) {
	refused := func(stdout, what string) outcome {
		return outcome{stdout, `\(mappings.go:\d+\) uses ` + what + ` of another process; keep this goroutine at home`, protocol.ExitFatal}
	}

	binary := buildProbe(t, woven, "files")
	for _, test := range []struct {
		use             string
		together, apart outcome // the second is zero if it is the same
	}{
		{use: "replaced", together: outcome{stdout: "one.\ntwo.\nend.\n"}},
		{use: "many", together: outcome{stdout: "map[063. 063.:true] true\nmap[064. 064.:true] false\nmap[more more:true] true\n"}},
		{use: "withdrawn", together: outcome{stdout: "" +
			"map[old. old.:true] true\nmap[old. new.:true] false\n" +
			"map[big. big.:true] true\nmap[big. big.:true] false\n" +
			"map[old. old.:true] true\nmap[top. old.:true] false\n"}},
		{use: "withdrawn, read", together: refused("old\n", "mapped memory")},
		{use: "withdrawn, printed", together: refused("old\n", "mapped memory")},
		{use: "withdrawn, sent", together: refused("", "mapped memory")},
		{
			use: "rewritten",
			together: outcome{stdout: "" +
				"map[old. old.:true] true\nmap[old. new.:true] true\nmap[old. old.:true] true\nmap[far. old.:true] true\n" +
				"map[old. old.:true] true\nmap[kid. old.:true] true\nmap[old. old.:true] true\nmap[mem. old.:true] true\n"},
			apart: outcome{stdout: "" +
				"map[old. old.:true] true\nmap[old. new.:true] false\nmap[old. old.:true] true\nmap[far. old.:true] false\n" +
				"map[old. old.:true] true\nmap[kid. old.:true] false\nmap[old. old.:true] false\nmap[mem. old.:true] false\n"},
		},
		{use: "rewritten, read", together: outcome{stdout: "old.\nnew.\n"}, apart: refused("old.\n", "the mapping of a changing file")},
		{use: "children", together: outcome{stdout: "read text\nread text\nread text\n"}},
		{
			use:      "holder killed",
			together: outcome{stdout: "old.\nmap[new. old.:true] true\n"},
			apart:    outcome{stdout: "old.\nmap[new. old.:true] false\n"},
		},
		{use: "locked at home", together: outcome{stdout: "map[text text:true] true\ntrue\n"}},
	} {
		t.Run(test.use, func(t *testing.T) {
			together := newLeasingRun(t, binary, test.use).run
			together.execute()
			together.wantOutcome(test.together)

			if test.apart == (outcome{}) {
				test.apart = test.together
			}
			apart := newLeasingRun(t, binary, test.use)
			apart.execute()
			apart.wantOutcome(test.apart)
		})
	}
}

// Of two mappings and two members, one member gets one mapping, once.
func TestMappings_GoOnlyWhereTheyAreUsed(t *testing.T) {
	content := make([]byte, 6<<20+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)

	r := newLeasingRun(t, buildProbe(t, woven, "files"), "copied")
	must(t, os.WriteFile(filepath.Join(r.homeDir, "data"), content, 0o600))
	r.execute()
	r.wantOutcome(outcome{stdout: strings.Repeat(fmt.Sprintln(crc32.ChecksumIEEE(content)), 4)})

	sent, frames := int(r.toMembers.Load()), r.host.Traffic().In.Frames
	t.Logf("%d bytes and %d frames for a file of %d", sent, frames, len(content))
	if sent < len(content) || sent > len(content)*5/4 {
		t.Errorf("the members were sent %d bytes for a file of %d", sent, len(content))
	}
}

func TestMappings_ReachAMemberThatJoinsLater(t *testing.T) {
	r := newLeasingRun(t, buildProbe(t, woven, "files"), "latecomer")
	r.lateMembers = 1
	r.execute()
	r.wantOutcome(outcome{stdout: "ready\n[text text]\n"})
}

// A member opens home's file for a mapping and for ReadAt. It keeps one such descriptor while it has a lock on
// the file, and none afterwards.
func TestMappings_KeepLocks(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "files"), "locked").run
	r.execute()
	r.wantOutcome(outcome{stdout: "1 true\n2 true\n2 true\n1 false\n"})
}
