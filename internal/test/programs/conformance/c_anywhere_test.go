//go:build linux && amd64 && cgo

package conformance

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCAnywhere(t *testing.T) {
	testkit.Long(t, "it builds with the C compiler")
	t.Parallel()
	binary := filepath.Join(build(t, woven, corpus+"/cgo", "anywhere"), "anywhere")

	const (
		quiet   = "^$"
		changed = "the C variable factor has changed, so the C of corpus/cgo/anywhere/codec keeps state"
		setUp   = `has called the C function set_factor in one process only`
		lost    = "cannot start again.*"
	)
	for name, test := range map[string]struct {
		scene, entry, stdout, stderr string
		exit                         int
	}{
		"kernel":   {stdout: "7 in a member\n7\n", stderr: quiet},
		"survives": {stdout: "once\n7 in a member\n", stderr: quiet},
		"unlisted": {stdout: "7 true\n", stderr: quiet},
		"typo":     {scene: "kernel", entry: "coded", stdout: "7 at home\n7\n", stderr: "c_anywhere lists coded, which is not a package"},

		"variable":       {stdout: "7 at home\n", stderr: changed},
		"later variable": {stdout: "1\n7 at home\n", stderr: changed},
		"setup":          {stdout: "7 in a member\n", stderr: setUp},
		"once":           {stdout: "7 in a member\n", stderr: setUp},
		"in a member":    {exit: protocol.ExitFatal, stderr: "the C variable factor has changed in a member"},

		// C uses no file and no stream of a member.
		"file":               {stdout: "7 at home\n"},
		"stream":             {stdout: "false\nC prints 7\n7 at home\n"},
		"file after a write": {exit: protocol.ExitFatal, stderr: "uses C's files or streams of another process; keep this goroutine at home"},
		"file on a thread":   {exit: protocol.ExitFatal, stderr: "a thread that C has started in a member uses a file"},

		// No process follows a pointer to the memory of another's C.
		"opaque":   {stdout: "false\nreceived\n7 true\n"},
		"pointer":  {stdout: "false\nreceived\n7 true\n"},
		"captured": {stdout: "7 at home\n"},
		"returned": {exit: protocol.ExitFatal, stderr: "uses C memory or mapped memory of another process"},

		// No checkpoint has such a pointer, or the frames of C.
		"holds opaque":  {exit: protocol.ExitFatal, stderr: "it may have a pointer to an incomplete type of C in main.main"},
		"holds pointer": {exit: protocol.ExitFatal, stderr: "memory outside Go's heap"},
		"in callback":   {exit: protocol.ExitFatal, stderr: lost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newApartRun(t, binary, cmp.Or(test.scene, name))
			r.CAnywhere, r.Survive, r.Modes = []string{cmp.Or(test.entry, "codec")}, launch.SurviveAlways, []string{protocol.ModeVerify}
			r.execute()
			r.wantExit(test.exit)
			r.wantStderr(test.stderr)
			if test.exit == 0 {
				r.wantStdout(test.stdout)
			}
		})
	}
}

func TestCAnywhere_CheckAgrees(t *testing.T) {
	testkit.Long(t, "it builds with the C compiler")
	t.Parallel()
	for entries, want := range map[string]string{"": "home", "main codec": "travels", "main coded": "unused travels"} {
		findings, err := check.Run(t.Context(), check.Options{Go: goCommand, Dir: corpus + "/cgo/anywhere", CAnywhere: strings.Fields(entries)})
		must(t, err)

		var kinds []string
		for _, f := range findings {
			if f.Kind == check.Unused || strings.Contains(f.What, "main.useOwnC") {
				kinds = append(kinds, fmt.Sprint(f.Kind))
			}
		}
		if got := strings.Join(kinds, " "); got != want {
			t.Errorf("with %q: got %q, want %q", entries, got, want)
		}
	}
}
