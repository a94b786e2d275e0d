package programs

import (
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/toolchain"
)

func TestBesideCheck_RefusesAServerThatIsTooNewToBeRead(t *testing.T) {
	var said strings.Builder
	b := &besideCheck{
		app: &app{Env: &command.Env{Errs: &said}}, done: make(chan struct{}),
		err: errors.New("method must have no type parameters"), whyParserIsOld: "install it again",
	}
	close(b.done)

	t.Setenv(toolchain.EnvUnverified, "")
	if err := b.report(t.Context()); err == nil || !strings.Contains(err.Error(), "install it again\nto build anyway") {
		t.Errorf("got %v, want the remedy and the way to insist", err)
	}

	t.Setenv(toolchain.EnvUnverified, "true")
	if err := b.report(t.Context()); err != nil || !strings.Contains(said.String(), "could not be checked") {
		t.Errorf("a user who insists gets %v, and is told %q", err, &said)
	}
}
