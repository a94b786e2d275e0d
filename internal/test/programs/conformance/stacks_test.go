//go:build linux && (amd64 || arm64)

package conformance

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// In what Go prints on SIGQUIT: a goroutine with its number, state and frames, and one frame with
	// its function and the end of its path.
	goroutinePattern = regexp.MustCompile(`(?m)^goroutine (\d+) [^\[\n]*\[(.*)\]:\n((?:.+\n)*)`)
	framePattern     = regexp.MustCompile(`(?m)^(.+?)(?:\([^()\n]*\)| in goroutine \d+)?\n\t.*?([^/\n]+/[^/\n]+:\d+)`)

	// Frames that many stacks have, and that say no more than the state does.
	plumbing = regexp.MustCompile(`^runtime\.(gopark|goexit|semacquire|DGPark|main$)|\.\(\*task\)\.start\.func`)

	// Frames in which Go's own goroutines and threads wait for work.
	resting = regexp.MustCompile(`^runtime\.(gopark|mPark|netpoll$|notetsleepg|sysmon|templateThread|dgWatchLink)`)
)

// A layer says whose code a frame is. A stack has the first layer of any of its frames, and reports
// list the stacks in this order.
type layer int

const (
	inProgram layer = iota // or in the standard library
	inMember
	inRuntime
)

func layerOf(function string) layer {
	switch {
	case strings.HasPrefix(function, "internal/distgear/"):
		return inMember
	case strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "internal/"):
		return inRuntime
	}
	return inProgram
}

// A stack stands for all goroutines of a process that have the same state and frames.
type stack struct {
	process       int
	layer         layer
	state, frames string
}

// parseStack reports false for a goroutine of the runtime that waits for work.
func parseStack(process int, state, text string) (s stack, matters bool) {
	s = stack{process: process, layer: inRuntime, state: state}
	idle := false
	for _, frame := range framePattern.FindAllStringSubmatch(text, -1) {
		function, place := frame[1], frame[2]
		if !strings.HasPrefix(function, "created by ") {
			s.layer = min(s.layer, layerOf(function))
		}
		idle = idle || resting.MatchString(function)
		if !plumbing.MatchString(function) {
			s.frames += "\t" + strings.Replace(function, "internal/distgear/", "", 1) + " " + place + "\n"
		}
	}
	return s, s.layer != inRuntime || !idle
}

// compactStacks condenses the traces of several processes, because CI shows only the beginning and
// the end of a failure. The program's goroutines come first, equal stacks appear once, a frame takes
// one line, and the runtime's idle goroutines are left out.
func compactStacks(traces map[int]string) string {
	var stacks []stack
	goroutines := map[stack][]string{}
	for _, process := range slices.Sorted(maps.Keys(traces)) {
		for _, match := range goroutinePattern.FindAllStringSubmatch(traces[process], -1) {
			s, matters := parseStack(process, match[2], match[3])
			if !matters {
				continue
			}
			if goroutines[s] == nil {
				stacks = append(stacks, s)
			}
			goroutines[s] = append(goroutines[s], match[1])
		}
	}
	slices.SortStableFunc(stacks, func(a, b stack) int { return cmp.Compare(a.layer, b.layer) })

	var report strings.Builder
	for _, s := range stacks {
		who := goroutines[s][0]
		if more := len(goroutines[s]) - 1; more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		fmt.Fprintf(&report, "process %d, goroutine %s [%s]:\n%s", s.process, who, s.state, s.frames)
	}
	return report.String()
}

func TestCompactStacks(t *testing.T) {
	const idle = `SIGQUIT: quit
PC=0x495061 m=0 sigcode=0

goroutine 0 gp=0x6b4d40 m=0 mp=0x6b5d80 [idle]:
runtime.mPark(...)
	/go/src/runtime/proc.go:1967

goroutine 2 gp=0x2a88 m=nil [force gc (idle)]:
runtime.gopark(0x0?, 0x0?)
	/go/src/runtime/proc.go:462 +0xce fp=0x2a58 sp=0x2a38 pc=0x459a6e
runtime.forcegchelper()
	/go/src/runtime/proc.go:375 +0xb3 fp=0x2ae0 sp=0x2aa8 pc=0x4598d3

`
	const spinning = `goroutine 0 gp=0x6b4d40 m=0 mp=0x6b5d80 [idle]:
runtime.dgSurveyStep()
	/go/src/runtime/distgear_survey.go:66 +0x21

goroutine 7 gp=0x2a88 m=nil [IO wait]:
internal/distgear/member.serveLink()
	/go/src/internal/distgear/member/link.go:53 +0x55

`
	const waiting = ` gp=0x2a88 m=nil [chan receive]:
runtime.gopark(0x0?, 0x0?)
	/go/src/runtime/proc.go:462 +0xce
main.(*pool).work(0x6cbf, {0x58b978?, 0x6ad890?})
	/src/pool/main.go:49 +0x34 fp=0x6c88 sp=0x6c20 pc=0x53f2d4
created by main.main in goroutine 1
	/src/pool/main.go:14 +0x2f

`
	const want = `process 2, goroutine 8 and 1 more [chan receive]:
	main.(*pool).work pool/main.go:49
	created by main.main pool/main.go:14
process 1, goroutine 7 [IO wait]:
	member.serveLink member/link.go:53
process 1, goroutine 0 [idle]:
	runtime.dgSurveyStep runtime/distgear_survey.go:66
`

	got := compactStacks(map[int]string{1: spinning, 2: idle + "goroutine 8" + waiting + "goroutine 9" + waiting + "rax    0xca\n"})
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
