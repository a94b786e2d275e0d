package cli

import (
	"testing"

	"github.com/distgear/distgear/shared"
)

func TestDoctor_ShowsDetailAsText(t *testing.T) {
	got := describeFinding("✗", shared.Finding{Code: "quarantine", What: "h1: frozen", Do: "lift it", Detail: "panic: \x1b[2J\n\tmain.go:1\n"})
	want := "✗ quarantine h1: frozen\n             do: lift it\n             | panic: \\u001b[2J\n             | \tmain.go:1\n"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
