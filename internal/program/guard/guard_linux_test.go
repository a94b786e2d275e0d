package guard

import (
	"errors"
	"net"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestGuard_SparesTheSessionOfALiveCopy(t *testing.T) {
	hub, err := net.Listen("tcp", "127.0.0.1:0")
	cmd := exec.CommandContext(t.Context(), "sleep", "3600")
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	accepted := make(chan error)
	go func() {
		_, err := hub.Accept()
		accepted <- err
	}()

	pid := cmd.Process.Pid
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	ward{pid, relay.Will{Hub: hub.Addr().String(), TTL: 50 * time.Millisecond}}.endSession()
	if hub.Close(); <-accepted == nil {
		t.Error("the guard has called the hub about a copy that is only stopped")
	}

	_ = cmd.Process.Kill()
	testkit.Eventually(t, "the death of a process that nobody collects", func() bool { return isDead(pid) })
	if _ = cmd.Wait(); !isDead(pid) {
		t.Error("a collected process lives")
	}
}
