package testkit

import (
	"fmt"
	"testing"
)

// A skipRecorder is a test with a chosen name, which records why it is skipped.
type skipRecorder struct {
	testing.TB

	name, message string
}

func (s *skipRecorder) Name() string { return s.name }

func (s *skipRecorder) Skipf(format string, args ...any) { s.message = fmt.Sprintf(format, args...) }

func TestLong_NamesItsReasonAndCommand(t *testing.T) {
	for length, want := range map[string]string{
		"whole": "",
		"": `long test: it waits; run it with: DISTGEAR_TESTS=whole go test -C ./internal/test/testkit ` +
			`-run '^TestHubs$/^main'\''s_\(1\)$'`,
	} {
		t.Setenv("DISTGEAR_TESTS", length)
		test := &skipRecorder{TB: t, name: "TestHubs/main's_(1)"}
		Long(test, "it waits")
		if test.message != want {
			t.Errorf("at length %q the message is %q, want %q", length, test.message, want)
		}
	}
}

func TestIsSelected(t *testing.T) {
	for _, c := range []struct {
		name, pattern string
		want          bool
	}{
		{"TestHubs", "", false},
		{"TestHubs", "Hubs", true},
		{"TestHubs/three", "", false},
		{"TestHubs/three", "Hubs", false},
		{"TestHubs/three", "Hubs/three", true},
	} {
		if got := isSelected(c.name, c.pattern); got != c.want {
			t.Errorf("isSelected(%q, %q) = %v", c.name, c.pattern, got)
		}
	}
}

func TestInStep(t *testing.T) {
	const skipped = "it needs sshd; run it with: make check STEPS=machines"
	for step, want := range map[string]string{"": skipped, "race": skipped, "machines": ""} {
		t.Setenv("DISTGEAR_STEP", step)
		test := &skipRecorder{TB: t}
		InStep(test, "machines", "it needs sshd")
		if test.message != want {
			t.Errorf("in step %q the message is %q, want %q", step, test.message, want)
		}
	}
}
