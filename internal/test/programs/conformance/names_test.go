//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func hostname(t *testing.T) string {
	host, err := os.Hostname()
	must(t, err)
	return host
}

// The running program calls each go statement what check calls it.
func TestNames_OfGoStatementsAreThoseOfCheck(t *testing.T) {
	t.Parallel()
	findings, err := check.Run(t.Context(), check.Options{Go: goCommand, Dir: filepath.Join(probes, "process")})
	must(t, err)

	// With this setting, the program explains every statement at its first goroutine.
	r := newApartRun(t, buildProbe(t, woven, "process"), "names")
	r.Modes, r.Home = []string{protocol.ModeExplain}, []string{"main"}
	r.execute()
	r.wantExit(0)

	compared := 0
	for _, f := range findings {
		if f.Kind == check.Travels && filepath.Base(f.File) == "names.go" {
			compared++
			r.wantStderr(regexp.QuoteMeta(fmt.Sprintf("distgear: %s (names.go:%d) %s", f.What, f.Line, stayedHome)))
		}
	}
	if compared != 18 {
		t.Errorf("check has named %d statements", compared)
	}
}

// The name of a function that is passed to WaitGroup.Go is good for the settings too.
func TestNames_OfPassedFunctionsCountInSettings(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "process"), "names")
	r.Modes, r.Home = []string{protocol.ModeExplain}, []string{"main.task"}
	r.execute()
	r.wantExit(0)
	r.wantStderr(`main\.task \(names\.go:\d+\) ` + stayedHome)
	if n := strings.Count(r.stderr.String(), stayedHome); n != 1 {
		r.fatalf("%d statements stay at home", n)
	}
}

func TestNames_OfUnusedMembers(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "process"), "unused")
	r.Modes, r.Spread, r.memberName = []string{protocol.ModeUnused}, nil, "spare\x1b"
	r.execute()
	r.wantExit(0)

	member := `process [23] \(spare\? on ` + regexp.QuoteMeta(hostname(t)) + `\)`
	r.wantStderr(`no member has had any work: .*\n\tidle: ` + member + `, ` + member + `\n$`)
}

func TestNames_OfMembersInTheTables(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "process"), "ending", "return")
	r.Modes, r.Processes, r.memberName = []string{protocol.ModeExplain}, 2, "far"
	r.execute()
	r.wantExit(0)
	r.wantStderr(`ran +2 at home, 2 in members\n.* where +2 in process 2 \(far on .+\)\n`)
}
