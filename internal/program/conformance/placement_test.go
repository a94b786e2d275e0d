//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const probes = corpus + "/probes"

// Without configuration, goroutines that compute use all processes, and partners stay at home.
func TestPlacement_Default(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "placement"), "placement")
	for pattern, used := range map[string]int{"siblings": 3, "NumCPU": 3, "GOMAXPROCS": 3, "pingpong": 1, "pipeline": 1} {
		t.Run(pattern, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Env, r.Spread = []string{pattern}, 3, []string{"GOMAXPROCS=1"}, nil
				r.execute()
				r.wantExit(0)
				r.wantStdout(fmt.Sprintln(used))
			})
		})
	}
}

// An entry of spread sends away exactly the goroutines that it names, and one of home keeps them.
func TestPlacement_Entries(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "placement"), "placement")
	source, err := os.ReadFile(probes + "/placement/main.go")
	must(t, err)
	before, _, _ := strings.Cut(string(source), `go report("line")`)
	line := fmt.Sprint("main.go:", strings.Count(before, "\n")+1)

	const all = "function\nmethod\ngeneric\nstarter\nline\nlibrary\n"
	for _, test := range []struct{ name, entries, selected string }{
		{"all", "all", all},
		{"function", "main.function", "function\n"},
		{"method", "main.(*server).serve", "method\n"},
		{"generic", "main.generic", "generic\n"},
		{"starter", "main.starter", "starter\n"},
		{"line", line, "line\n"},
		{"folder and line", "./placement/" + line, "line\n"},
		{"package", "steps", "library\n"},
		{"import path", "corpus/internal/steps", "library\n"},
		{"several", "main.starter " + line, "starter\nline\n"},
		{"parts of names", "main.funct step " + line[1:], ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			wantAway := func(home, spread, away string) {
				repeat(t, binary, 1, func(r *run) {
					r.Args, r.Home, r.Spread = []string{"kinds"}, strings.Fields(home), strings.Fields(spread)
					r.execute()
					r.wantExit(0)
					r.wantStdout(away)
				})
			}
			wantAway("", test.entries, test.selected)
			wantAway(test.entries, "all", strings.Replace(all, test.selected, "", 1))
		})
	}
}
