//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
)

// runStreams runs the probe streams, whose arguments are a descriptor, its fate, and what the program does then.
func runStreams(t *testing.T, args []string, judge func(*run)) {
	repeat(t, buildProbe(t, woven, "streams"), 1, func(r *run) {
		r.spreadAll()
		r.Args = args
		if r.rotateSurvival(); args[2] == "loss" {
			r.Survive = launch.SurviveOff
		}
		r.execute()
		judge(r)
	})
}

// A write that a member takes for done may fail at home. The program then does not exit with 0.
func TestStreams_LostOutputIsReported(t *testing.T) {
	t.Parallel()
	const lacks, full = `distgear: standard output lacks what process \d.* has written: `, "no space left on device"

	for args, want := range map[string]struct {
		exit           int
		stdout, stderr string
	}{
		"1/full/return":                        {2, "", lacks + full},
		"1/full/exit":                          {2, "", lacks + full},
		"1/full/raw exit":                      {2, "", lacks + full},
		"1/full/exit in a member":              {2, "", lacks + full},
		"1/full/own code":                      {5, "", lacks + full},
		"1/full/until it fails":                {2, "write /dev/stdout: " + full + "\n", lacks + full},
		"2/full/return":                        {2, "", `distgear: standard error lacks .*` + full},
		"1/limited/return":                     {2, "", lacks + "file too large"},
		"1/broken/return":                      {128 + int(syscall.SIGPIPE), "", ""},
		"1/broken, and ignored/until it fails": {2, "write /dev/stdout: broken pipe\n", lacks + "broken pipe"},

		// These get their result at once, or never get one in Go either.
		"1/intact/raw":     {0, "text\n", ""},
		"1/full/raw":       {0, full + "\n", ""},
		"1/limited/a file": {0, "write other: file too large\n", ""},
		"2/full/println":   {0, "", ""},
	} {
		t.Run(args, func(t *testing.T) {
			runStreams(t, strings.Split(args, "/"), func(r *run) {
				r.wantExit(want.exit)
				r.wantStdout(want.stdout)
				r.wantStderr(want.stderr)
			})
		})
	}
}

// A file that has taken the place of a standard stream gets no message of DistGear's, and no stray output.
func TestStreams_MessagesStayOutOfFiles(t *testing.T) {
	const (
		tables = `runs in other processes\n(?s:.*) in members\n`
		loss   = `distgear: .*process \d.* was lost`
		closed = "descriptor 2\nwrite /dev/stderr: file already closed\n"
	)

	for args, want := range map[string]struct {
		exit                 int
		stdout, stderr, file string
	}{
		"2/closed/at home":          {0, closed, tables, `^result\n$`},
		"1/closed/at home":          {0, "descriptor 1\nwrite /dev/stdout: file already closed\n", tables, `^result\n$`},
		"2/closed/by a member":      {0, closed, tables, `^result\n$`},
		"2/closed/raw, by a member": {0, "descriptor 2\n", tables, `^result\n$`},
		"2/closed/loss":             {2, closed, loss, `^result\n$`},
		"2/closed/panic":            {2, closed, `panic: on purpose`, `^result\n$`},
		"2/replaced/loss":           {2, "", loss, `^$`},
		"2/replaced/panic":          {2, "", tables, `^panic: on purpose`},
	} {
		t.Run(args, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "result")
			runStreams(t, append(strings.Split(args, "/"), path), func(r *run) {
				r.wantExit(want.exit)
				r.wantStdout(want.stdout)
				r.wantStderr(want.stderr)

				file, err := os.ReadFile(path)
				if must(t, err); !regexp.MustCompile(want.file).Match(file) {
					r.fatalf("the file holds %q, want %q", file, want.file)
				}
			})
		})
	}
}

// Exactly those writes arrive that have succeeded, although the stream is closed while members write.
func TestStreams_ClosingLosesNothing(t *testing.T) {
	runStreams(t, []string{"2", "busy", ""}, func(r *run) {
		r.wantExit(0)
		r.wantStdout(strconv.Itoa(strings.Count(r.stderr.String(), "line\n")))
	})
}
