//go:build linux && (amd64 || arm64)

package conformance

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// What would be wrong in another process, or is fatal in Go, ends the program with its reason.
func TestRefusals_NameTheirReason(t *testing.T) {
	binary := buildProbe(t, woven, "refused")
	for way, reason := range map[string]string{
		"ticker":  `main\.go:\d+\) uses the channel of a timer or ticker of another process; keep this goroutine at home`,
		"weak":    `main\.go:\d+\) uses a weak pointer of another process; keep this goroutine at home`,
		"channel": `main\.go:\d+\) uses a type that package reflect has made of another process`,
		"roots":   `main\.go:\d+\) calls x509\.SetFallbackRoots after goroutines have migrated`,
		"close":   `(?s)probably has a race.*panic: close of closed channel`,
		"RUnlock": `fatal error: sync: RUnlock of unlocked RWMutex`,
		"Unlock":  `fatal error: sync: Unlock of unlocked RWMutex`,
	} {
		t.Run(way, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.spreadAll()
				r.Args, r.Processes = []string{way}, max(r.Processes, 3)
				if hasSurvival() && strings.Contains(reason, "of another process") {
					// With checkpoints, the goroutine goes on in the right process.
					resumed := drawRun(t, binary, r.seed, r.number)
					resumed.Args, resumed.Spread, resumed.Processes = r.Args, r.Spread, r.Processes
					resumed.execute()
					resumed.wantExit(0)
					resumed.wantStdout("the end\n")
					r.Survive = launch.SurviveOff
				}

				r.execute()
				r.wantExit(protocol.ExitFatal)
				r.wantStdout("")
				r.wantStderr(reason)
			})
		})
	}
}

// A setting that reaches only one process keeps the program at home, if it comes early enough.
func TestRefusals_AnEarlySettingKeepsTheProgramAtHome(t *testing.T) {
	repeat(t, buildProbe(t, woven, "refused"), 1, func(r *run) {
		r.spreadAll()
		r.Args = []string{"early roots"}
		r.execute()
		r.wantExit(0)
		r.wantStdout("true\ntrue\ntrue\ntrue\nthe end\n")
		r.wantStderr(`every goroutine stays at home: the program calls x509\.SetFallbackRoots`)
	})
}
