//go:build linux && amd64

package conformance

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// TestAdvice_Programs is TestAdvice_Copies for programs with a home. Their members stand for other machines.
func TestAdvice_Programs(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	binary, dir := buildProbe(t, woven, "advice"), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(probes, "advice"))))
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module advice\ngo 1.25\n"), 0o600))

	runScene := func(c adviceCase, keys configKeys) *apartRun {
		r, s := newApartRun(t, binary, c.scene), keys.write(t, t.TempDir())
		r.Home, r.Local, r.Repeat = s.Home, s.Local, s.Repeat
		if c.code != "free" {
			r.Survive = launch.SurviveOff // or the goroutine would go on at home by itself
		}
		r.execute()
		return r
	}

	cases, given, all := casesOfPrograms(), configKeys{}, configKeys{}
	for _, c := range cases {
		given.addAll(parseKeys(c.settings))
	}
	given.write(t, dir)
	findings := checkScenes(t, dir)
	for _, c := range cases {
		var advice string
		if c.says != "" {
			r := runScene(c, configKeys{})
			r.wantExit(protocol.ExitFatal)
			r.wantStderr(c.says)
			advice = r.stderr.String()
		}
		if i := slices.IndexFunc(findings, c.isMeantBy); i >= 0 {
			advice = findings[i].Do
		}

		keys := parseKeys(c.chosen)
		keys.follow(chooseAlternative(t, advice, c.follow))
		r := runScene(c, keys)
		r.wantExit(0)
		r.wantStdout("text\ntext\ntext\n")
		r.wantStderr("^$")

		all.addAll(keys)
	}

	all.write(t, dir)
	for _, f := range checkScenes(t, dir) {
		hasStayed := func(c adviceCase) bool { return c.isMeantBy(f) && !c.stays && f.Do != "" }
		if f.Kind == check.Unused || slices.ContainsFunc(cases, hasStayed) {
			t.Errorf("after the advice, %s:%d has %s: %s", filepath.Base(f.File), f.Line, f.Code, f.What)
		}
	}
}
