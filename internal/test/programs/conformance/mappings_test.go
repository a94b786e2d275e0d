//go:build linux && (amd64 || arm64)

package conformance

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// newMappingRun is a run of the probe files that checks the runtime's own state.
func newMappingRun(t *testing.T, use string) *apartRun {
	r := newApartRun(t, buildProbe(t, woven, "files"), use)
	r.Modes = []string{protocol.ModeVerify}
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

// A goroutine finds in a mapping what it would find at home, or stays at home, or is refused. With members
// that are apart it stays at home, so the probe prints false where it says whether it was in a member.
func TestMappings_NeverDiffer(t *testing.T) {
	for _, test := range []struct{ use, stdout string }{
		{use: "replaced", stdout: "one.\ntwo.\nend.\n"},
		{use: "pool", stdout: "one. two. true\nend. end. true\n"},
		{use: "children", stdout: "read text\nread text\nread text\n"},
		{use: "many", stdout: "map[063. 063.:true] true\nmap[064. 064.:true] false\nmap[more more:true] true\n"},
		{use: "withdrawn", stdout: "" +
			"map[old. old.:true] true\nmap[old. new.:true] false\n" +
			"map[big. big.:true] true\nmap[big. big.:true] false\n" +
			"map[old. old.:true] true\nmap[top. old.:true] false\n"},
		{use: "rewritten", stdout: "" +
			"map[old. old.:true] true\nmap[old. new.:true] true\nmap[old. old.:true] true\nmap[far. old.:true] true\n" +
			"map[old. old.:true] true\nmap[kid. old.:true] true\nmap[old. old.:true] true\nmap[mem. old.:true] true\n"},
		{use: "rewritten, read", stdout: "old. true\nnew. true\n"},
		{use: "lost keys", stdout: "0 0\n20 210\n0 0\n20 210\n20 210\n20 210\n20 210\n210 210\n"},
	} {
		t.Run(test.use, func(t *testing.T) {
			together := newMappingRun(t, test.use).run
			together.execute()
			together.wantOutcome(outcome{stdout: test.stdout})

			apart := newMappingRun(t, test.use)
			apart.execute()
			apart.wantOutcome(outcome{stdout: strings.ReplaceAll(test.stdout, " true\n", " false\n")})
		})
	}
}

// A member that shares home's files loses a mapping that the program makes writable.
func TestMappings_WithdrawnUnderAReader(t *testing.T) {
	const refusal = `\(mappings.go:\d+\) uses mapped memory of another process; keep this goroutine at home`

	for _, test := range []struct{ use, before, after string }{
		{"withdrawn, read", "old\n", "new\n"},
		{"withdrawn, printed", "old\n", "new\n"},
		{"withdrawn, sent", "", ""},
	} {
		t.Run(test.use, func(t *testing.T) {
			together := newMappingRun(t, test.use).run
			together.Survive = launch.SurviveOff
			together.execute()
			together.wantOutcome(outcome{test.before, refusal, protocol.ExitFatal})

			if hasSurvival() && test.after != "" { // the reader goes on at home
				resumed := newMappingRun(t, test.use).run
				resumed.execute()
				resumed.wantOutcome(outcome{stdout: test.before + test.after})
			}

			apart := newMappingRun(t, test.use)
			apart.execute()
			apart.wantOutcome(outcome{stdout: test.before + test.after})
		})
	}
}

func TestMappings_KeysReachAMemberThatJoinsLater(t *testing.T) {
	r := newMappingRun(t, "late keys")
	r.lateMembers = 1
	r.execute()
	r.wantOutcome(outcome{stdout: "ready\n210\n210\n"})
}

// A member opens home's file for a mapping and for ReadAt. It keeps one such descriptor while it has a lock on
// the file, and none afterwards.
func TestMappings_KeepLocks(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "files"), "locked").run
	r.execute()
	r.wantOutcome(outcome{stdout: "1 true\n2 true\n2 true\n1 false\n"})
}
