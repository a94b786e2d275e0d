package worker

import (
	"io"
	"strings"
	"testing"
)

// The child processes of a member inherit its standard output, so that must lead somewhere.
func TestRunMember_KeepsStandardOutput(t *testing.T) {
	var output strings.Builder
	j := &job{config: &Config{Stdout: &output, Stderr: io.Discard}}

	if err := j.runMember(t.Context(), "/bin/echo"); err != nil || !strings.HasPrefix(output.String(), MemberCommand) {
		t.Errorf("the worker has printed %q, %v; want the member's output", &output, err)
	}
}
