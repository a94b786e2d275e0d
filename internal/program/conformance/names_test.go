//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/broker"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func hostname(t *testing.T) string {
	host, err := os.Hostname()
	must(t, err)
	return host
}

// The running program calls each go statement what check calls it.
func TestNames_OfGoStatementsAreThoseOfCheck(t *testing.T) {
	goCommand := func(ctx context.Context, args ...string) *exec.Cmd { return exec.CommandContext(ctx, "go", args...) }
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

// A member's relay learns from its process that it has left in good order, and what a lost process was called.
func TestNames_ReachTheRelayOfAMember(t *testing.T) {
	binary, h := filepath.Join(build(t, woven, "testdata", "rounds"), "rounds"), newProgramHub(t, false)
	conn, err := broker.Dial(t.Context(), broker.ConnConfig{URLs: h.run.Hub, Token: h.run.Token, Logger: h.cfg.Logger})
	must(t, err)
	defer conn.Close()

	lastStates := make(chan string, 3) // one for each process
	_, err = conn.Subscribe("dg.default.programs.status", func(data []byte) {
		var report struct{ State string }
		if json.Unmarshal(data, &report) == nil && report.State != "alive" {
			lastStates <- report.State
		}
	})
	must(t, err)
	must(t, conn.Flush(t.Context()))

	home, leaver, stayer := startWoven(t, binary, h.run, 2), startWoven(t, binary, h.run, 0), startWoven(t, binary, h.run, 0)
	home.round()
	leaver.relay.Leave()
	if state := testkit.Receive(t, "the leaver's last report", lastStates); state != "left" {
		t.Errorf("the leaver is reported as %s", state)
	}

	// This is the hub's text. With Lost, the hub might first learn that home has exited.
	home.relay.End(protocol.ExitFatal, "distgear: process 1 was lost, and with it main.main\n")
	expectExits(t, 0, leaver, stayer)
	if _, text := stayer.relay.Result(); !strings.HasPrefix(text, "distgear: process 1 ("+hostname(t)+") was lost") {
		t.Errorf("the member's launcher gets %q", text)
	}
}
