// Package guard immediately reports to the hub the processes whose launcher is killed. Without it, the locks of a
// copy and the goroutines of a member would wait for a whole lease.
//
//	g, err := guard.Start()        // runs this executable again, which must call Serve
//	err = g.Watch(pid, link.Will())
//	g.Dismiss()
//
// # Guarantees
//
// The guard ends a session only when its process is dead. It has a session of its own in the sense of setsid, so
// a signal to the launcher's process group does not reach it. It outlives the launcher by a lease at most.
//
// # Failures
//
// If the guard dies too, as with its container, or cannot reach the hub, the session ends with its lease.
//
// The hub could end a session as soon as its connection closes. But a proxy also closes the connections of
// copies that live, and that go on answering from their read locks, and of members that would connect again.
package guard

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
)

// Command is the hidden command that calls Serve.
const Command = "program-guard"

// A Guard is the launcher's side of a guard process. It ends with one call of Dismiss or Leave.
type Guard struct {
	cmd   *exec.Cmd
	input io.WriteCloser // a pipe, and not arguments: a will has secrets
}

type ward struct {
	PID  int
	Will relay.Will
}

// Start starts a guard, and does not wait for it.
func Start() (*Guard, error) {
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{"distgear", Command}, Env: append(os.Environ(), "GOMAXPROCS=1"),
		SysProcAttr: ownSession(),
	}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Guard{cmd, input}, nil
}

// Watch has the guard execute a will when this process and the one with pid are dead.
func (g *Guard) Watch(pid int, will relay.Will) error {
	return json.NewEncoder(g.input).Encode(ward{pid, will})
}

// Add is Watch, but first starts a guard if g is nil. It returns the guard, if there is one, also with an error.
func Add(g *Guard, pid int, will relay.Will) (_ *Guard, err error) {
	if g == nil {
		if g, err = Start(); err != nil {
			return nil, err
		}
	}
	return g, g.Watch(pid, will)
}

// Dismiss ends a guard that has nothing left to do.
func (g *Guard) Dismiss() {
	_ = g.cmd.Process.Kill()
	_ = g.cmd.Wait() // it reports the kill
}

// Leave lets the guard act as if this process had died.
func (g *Guard) Leave() {
	_ = g.input.Close()
	_ = g.cmd.Process.Release()
}

// Serve is the guard process. The end of its input means that the launcher is gone.
func Serve(input io.Reader) {
	// A service manager signals all processes of a service, and may kill the launcher later.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	_ = os.WriteFile("/proc/self/comm", []byte("distgear-guard"), 0) // only for ps and its kin

	var wards []ward
	for decoder := json.NewDecoder(input); ; {
		var w ward
		if decoder.Decode(&w) != nil {
			break
		}
		wards = append(wards, w)
	}

	var all sync.WaitGroup
	for _, w := range wards {
		all.Go(w.endSession)
	}
	all.Wait()
}

// endSession waits for the ward's death, which Linux brings about with the launcher's. It sends no signal
// itself, since the ID may be another process's by now.
func (w ward) endSession() {
	ctx, cancel := context.WithTimeout(context.Background(), w.Will.TTL)
	defer cancel()

	for !isDead(w.PID) {
		select {
		case <-time.After(2 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
	_ = w.Will.Execute(ctx) // the lease ends the session otherwise
}
