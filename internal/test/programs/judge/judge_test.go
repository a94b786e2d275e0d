//go:build linux && (amd64 || arm64)

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

func judgeOne(t *testing.T, target, tests string, except exceptions) (tally, string) {
	t.Helper()
	var out strings.Builder
	j := &judge{selected: regexp.MustCompile(tests), timeout: 5 * time.Minute, exceptions: except, out: &out}
	total, err := j.judgeTargets(t.Context(), []string{target})
	if err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	return total, out.String()
}

// Calls run where the judge says, hand back their results, panics and exits, and each failure gets
// its own verdict.
func TestVerdicts(t *testing.T) {
	testkit.Long(t, "it builds the tests of a module")
	t.Chdir("testdata/sample")
	except, err := parseExceptions("# a comment\nsample TestExc* compares process IDs\n" +
		"sample TestParts/one compares process IDs\nother TestOneProcess of another package\n")
	if err != nil {
		t.Fatal(err)
	}
	total, out := judgeOne(t, ".", "", except)

	if want := [...]int{passed: 5, failsInGo: 1, excepted: 1, failed: 1}; total.verdicts != want || total.travelled != 5 {
		t.Errorf("verdicts %v of which %d travelled, want %v and 5:\n%s", total.verdicts, total.travelled, want, out)
	}
	if total.calls > 40 {
		t.Errorf("%d calls hopped: a loop must hop ever more rarely", total.calls)
	}
	for _, want := range []string{
		"--- FAILED: sample TestOneProcess: exit code 1\n", "sample_test.go:47: used elsewhere",
		"--- excepted: sample TestExcepted: compares process IDs\n", "--- fails in plain Go too: sample TestBroken",
		"--- left out: sample TestParts/one: compares process IDs\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

func TestExceptions_NeedAReason(t *testing.T) {
	if _, err := loadExceptions(""); err != nil {
		t.Error(err)
	}
	if _, err := parseExceptions("hash/crc32 TestGolden\n"); err == nil {
		t.Error("an exception without a reason was accepted")
	}
}
