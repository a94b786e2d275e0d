// Package transcript runs data-driven tests of state machines. A transcript is a file with one
// operation per line, each followed by its expected output, indented by a tab.
//
//	transcript.Run(t, *rewrite, func(out *bytes.Buffer) transcript.Operation {
//		p := &player{out: out}
//		return p.do
//	})
//
// Empty lines and lines that begin with # are ignored.
package transcript

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Operation executes one line of a transcript, and prints the output with a tab before each line.
type Operation func(words []string) error

// minFiles guards against missing test data: every machine has at least this many transcripts.
const minFiles = 5

// Run runs each of testdata/*.txt as a subtest. begin creates a new machine for each, which prints
// to out. With rewrite, Run updates the files instead of comparing them.
func Run(t *testing.T, rewrite bool, begin func(out *bytes.Buffer) Operation) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) < minFiles {
		t.Fatalf("only %d transcripts, %v", len(files), err)
	}

	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}

			switch got := Play(t, string(data), begin); {
			case rewrite:
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			case got != string(data):
				t.Errorf("%s differs (run with -rewrite and read the difference):\n%s", file, got)
			}
		})
	}
}

// Play runs one transcript, and returns it with the actual output in place of the expected one.
func Play(t testing.TB, script string, begin func(out *bytes.Buffer) Operation) string {
	t.Helper()
	out := &bytes.Buffer{}
	do, operations := begin(out), 0

	for line := range strings.Lines(script) {
		line = strings.TrimSuffix(line, "\n")
		if strings.HasPrefix(line, "\t") {
			continue
		}
		fmt.Fprintln(out, line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		operations++
		if err := do(strings.Fields(line)); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}

	if operations == 0 {
		t.Fatal("a transcript without operations")
	}
	return out.String()
}
