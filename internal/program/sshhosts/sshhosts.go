// Package sshhosts runs members of a program on other machines, through the user's own ssh.
//
//	hosts := sshhosts.Connect(ctx, config) // while the program is being built
//	defer hosts.Close()
//	ready, err := hosts.Send(program, name)
//	err = ready[0].Join(ctx, hub)
//
// All passes through the standard streams of one ssh for each host. The host's sh first runs
// bootstrap.sh, which stores the agent and executes it as a guest. The guest stores the program,
// starts it, and carries its link to home's command, which attaches it to the run's hub as if it were
// a local process. So no port is opened, and a host never learns a token or the hub's address.
//
// # Guarantees
//
// A member ends with its connection, however home's command ends. If the link is only silent, the
// member ends after 30 s. A host keeps nothing but whole files in its cache.
//
// # Failures
//
// A host that fails before the run begins is reported at once. Afterwards its member is lost when the
// connection ends, or has been silent for Lease.
//
// # Files
//
//   - sshhosts.go, names.go, ranges.go: all hosts of a run; how users write them
//   - host.go, ssh.go, bootstrap.sh: preparing one host
//   - member.go: home's side of a running member
//   - guest.go, output.go: the host's side
//   - frames.go: what the two sides send
package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/programhub/ship"
)

// Lease is how long a host may be silent before its member is lost. It is the default at a hub too.
const Lease = 9 * time.Second

// maxSigningIn is how many connections are being opened at a time. By default sshd drops some from the
// tenth on, and many hosts may lie behind one jump host.
const maxSigningIn = 8

// ErrMissing is the error of Send if a host has failed, and Config.AllowMissing is not set.
var ErrMissing = errors.New("a host cannot take part")

// Config says where the members run.
type Config struct {
	Hosts        []string // as ParseHosts returns them; a host gets one member for each time it is named
	Dir          string   // of the cache on the hosts, where a relative path lies in $HOME; empty means the user's cache folder
	AllowMissing bool     // the run begins without the hosts that fail

	Grace time.Duration // as in launch.Options

	Progress *ship.Progress // required

	// These are required. They take the members' real streams, which child processes inherit, from several goroutines.
	Stdout, Stderr io.Writer
}

// Hosts are the machines of one run.
type Hosts struct {
	config Config
	hosts  []*Host
	agent  func() (*ship.File, error)

	signingIn chan struct{} // a semaphore of maxSigningIn

	// The program is set before built is closed.
	program     *ship.File
	programName string
	built       chan struct{}

	ctx       context.Context //nolint:containedctx // it ends the preparation of all hosts
	cancel    context.CancelCauseFunc
	preparing sync.WaitGroup
}

// Connect begins to connect to the hosts and to send them the agent. ctx ends only the preparation.
func Connect(ctx context.Context, config Config) *Hosts {
	all := &Hosts{config: config, agent: sync.OnceValues(ship.ReadAgent), built: make(chan struct{}), signingIn: make(chan struct{}, maxSigningIn)}
	all.ctx, all.cancel = context.WithCancelCause(ctx)

	for _, name := range config.Hosts {
		h := &Host{Name: name, all: all, closed: make(chan struct{})}
		all.hosts = append(all.hosts, h)
		all.preparing.Go(func() { all.prepare(h) })
	}
	return all
}

// prepare makes one host ready, or reports why it is not.
func (all *Hosts) prepare(h *Host) {
	// The other hosts go on after a failure, so that the user learns of all faults at once.
	if h.err = h.prepare(all.ctx); h.err == nil {
		return
	}
	if all.ctx.Err() == nil {
		all.config.Progress.Notify("host %s: %v", h.Name, h.err)
	}
	h.close()
}

// Send gives the hosts the program, and returns those that are ready to run it.
func (all *Hosts) Send(program *ship.File, name string) (ready []*Host, err error) {
	all.program, all.programName = program, name
	close(all.built)
	all.preparing.Wait()
	if all.ctx.Err() != nil {
		return nil, context.Cause(all.ctx)
	}

	var missing []string
	for _, h := range all.hosts {
		if h.err == nil {
			ready = append(ready, h)
		} else {
			missing = append(missing, h.Name)
		}
	}

	switch names := strings.Join(missing, ", "); {
	case len(missing) == 0:
	case all.config.AllowMissing:
		all.config.Progress.Notify("the run goes on without %s", names)
	default:
		return nil, fmt.Errorf("%w: %s", ErrMissing, names)
	}
	return ready, nil
}

// Close ends all connections, and with them the members. It waits a moment for the hosts to confirm that.
func (all *Hosts) Close() {
	all.cancel(nil)
	all.preparing.Wait()

	var closing sync.WaitGroup
	for _, h := range all.hosts {
		closing.Go(h.close)
	}
	closing.Wait()
}
