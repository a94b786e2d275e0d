// Package sshhosts runs members of a program on other machines, through the user's own ssh.
//
//	hosts := sshhosts.Connect(ctx, config) // while the program is being built
//	defer hosts.Close()
//	ready, err := hosts.Send(program, name)
//	err = hosts.Join(ctx, attach)
//
// Package sshconn starts the agent on each host as a guest. The guest stores the program, starts it, and
// carries its link to home's command, which attaches it to the run's hub as if it were a local process.
// So no port is opened, and a host never learns a token or the hub's address.
//
// # Guarantees
//
// A member ends with its connection, however home's command ends. If the link is only silent, the
// member ends after 30 s. A host keeps nothing but whole files in its cache.
//
// # Failures
//
// A host that fails before the run begins is reported at once. Afterwards its member is lost when the
// connection ends, or has been silent for sshconn.Lease. A host without a member is dialled again for
// as long as the run lasts, and gets a new one.
//
// # Files
//
//   - sshhosts.go: all hosts of a run
//   - host.go, redial.go: preparing one host; bringing it back
//   - member.go: home's side of a running member
//   - guest.go, output.go: the host's side
//   - frames.go, stream.go: what the two sides send
package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// maxSigningIn is how many connections are being opened at a time. By default sshd drops some from the
// tenth on, and many hosts may lie behind one jump host.
const maxSigningIn = 8

// ErrMissing is the error of Send if a host has failed, and Config.AllowMissing is not set.
var ErrMissing = errors.New("a host cannot take part")

// Config says where the members run.
type Config struct {
	Hosts        []string // as sshconn.ParseHosts returns them; a host gets one member for each time it is named
	Dir          string   // of the cache on the hosts, as for sshconn.Conn.StartAgent
	AllowMissing bool     // the run begins without the hosts that fail
	IsDetached   bool     // see sshconn.Config

	Grace time.Duration // as in launch.Options

	Progress *ship.Progress // required

	// These are required. They take the members' real streams, which child processes inherit, from several goroutines.
	Stdout, Stderr io.Writer
}

// Attach adds a member to the run, as launch.Hub does, except that calls may overlap. If the host gets another
// member later, release is called first, unless it is nil.
type Attach func(ctx context.Context, m *Member, conn net.Conn) (link launch.Link, release func(), err error)

// Hosts are the machines of one run. One goroutine at a time calls Send, Join and Close, in this order. Any may call
// Add and Absent.
type Hosts struct {
	config  Config
	agent   func() (*ship.File, error)
	attach  Attach    // set by Join
	awaited []*Member // likewise

	signingIn chan struct{} // a semaphore of maxSigningIn

	// The program is set before built is closed.
	program     *ship.File
	programName string
	built       chan struct{}

	preparation    context.Context //nolint:containedctx // it ends the first preparation of all hosts
	endPreparation context.CancelFunc
	goroutines     sync.WaitGroup

	mu     sync.Mutex
	hosts  []*host
	run    context.Context //nolint:containedctx // it ends all dialling; nil before Join
	endRun context.CancelFunc
}

// Connect begins to connect to the hosts and to send them the agent. ctx ends only the preparation.
func Connect(ctx context.Context, config Config) *Hosts {
	all := &Hosts{config: config, agent: sync.OnceValues(ship.ReadAgent), built: make(chan struct{}), signingIn: make(chan struct{}, maxSigningIn)}
	all.preparation, all.endPreparation = context.WithCancel(ctx)
	all.endRun = func() {}

	for _, name := range config.Hosts {
		h := all.enter(name)
		all.goroutines.Go(func() {
			// The other hosts go on after a failure, so that the user learns of all faults at once.
			err := h.prepare(all.preparation, config.Progress)
			if h.setAbsence(err); err != nil && all.preparation.Err() == nil {
				config.Progress.Notify("host %s: %v", name, err)
			}
		})
	}
	return all
}

// enter puts a host on the list. Once the run has begun, the caller holds mu.
func (all *Hosts) enter(name string) *host {
	h := &host{name: name, all: all, wake: make(chan struct{}, 1)}
	all.hosts = append(all.hosts, h)
	return h
}

// Send gives the hosts the program, and returns how many are ready to run it.
func (all *Hosts) Send(program *ship.File, name string) (ready int, err error) {
	all.program, all.programName = program, name
	close(all.built)
	all.goroutines.Wait()
	if all.preparation.Err() != nil {
		return 0, context.Cause(all.preparation)
	}

	var missing []string
	for _, h := range all.hosts {
		if h.member == nil {
			missing = append(missing, h.name)
		}
	}

	switch names := strings.Join(missing, ", "); {
	case len(missing) == 0:
	case all.config.AllowMissing:
		all.config.Progress.Notify("the run continues without %s", names)
	default:
		return 0, fmt.Errorf("%w: %s", ErrMissing, names)
	}
	return len(all.hosts) - len(missing), nil
}

// Join starts the members of the hosts that are ready. Until ctx ends, all other hosts and those that are lost later
// are dialled again.
func (all *Hosts) Join(ctx context.Context, attach Attach) error {
	all.attach = attach
	for _, h := range all.hosts {
		if m := h.member; m != nil {
			if m.isAwaited = !all.config.AllowMissing; m.isAwaited {
				all.awaited = append(all.awaited, m)
			}
			if err := m.join(ctx); err != nil {
				return err
			}
		}
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	all.run, all.endRun = context.WithCancel(ctx)
	for _, h := range all.hosts {
		all.goroutines.Go(func() { h.keep(all.run) })
	}
	return nil
}

// AwaitStart follows Join, and waits until the program has started on the hosts. It reports false if it has failed on one
// that the run needs, so that the run ends before main begins.
func (all *Hosts) AwaitStart() bool {
	timeout := time.After(sshconn.AgentLease)
	for _, m := range all.awaited {
		select {
		case <-m.spoken:
		case <-m.ended:
			if !m.hasSpoken {
				return false
			}
		case <-timeout:
			return true
		}
	}
	return true
}

// Add gives the run more hosts, and returns when their members have joined. The error names those that have failed,
// which are not tried again. A host that the run has already gets no second member, but is dialled at once if it has none.
func (all *Hosts) Add(names []string) error {
	faults := make([]error, len(names))
	var adding sync.WaitGroup
	for i, name := range names {
		adding.Go(func() {
			if err := <-all.beginAdding(name); err != nil {
				faults[i] = fmt.Errorf("host %s: %w", name, err)
			}
		})
	}
	adding.Wait()
	return errors.Join(faults...)
}

func (all *Hosts) beginAdding(name string) <-chan error {
	all.mu.Lock()
	defer all.mu.Unlock()

	result := make(chan error, 1) // this function may send it
	switch {
	case all.run == nil || all.run.Err() != nil:
		result <- errors.New("the program is not running")
	case all.wake(name):
		result <- nil
	case len(all.hosts) >= sshconn.MaxHosts:
		result <- fmt.Errorf("a run has at most %d hosts", sshconn.MaxHosts)
	default:
		h := all.enter(name)
		all.goroutines.Go(func() {
			if err := h.joinLate(all.run); err != nil {
				all.forget(h)
				result <- err
				return
			}

			result <- nil
			all.config.Progress.Notify("host %s has joined", name)
			h.keep(all.run)
		})
	}
	return result
}

// wake has the absent hosts of a name dialled at once, and reports whether any host has the name. The caller holds mu.
func (all *Hosts) wake(name string) (isKnown bool) {
	for _, h := range all.hosts {
		isKnown = isKnown || h.name == name
		if h.name == name && h.whyAbsent() != nil && len(h.wake) == 0 {
			h.wake <- struct{}{}
		}
	}
	return isKnown
}

func (all *Hosts) forget(h *host) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.hosts = slices.DeleteFunc(all.hosts, func(other *host) bool { return other == h })
}

// Absent returns the hosts that have no member now, each with the reason.
func (all *Hosts) Absent() map[string]error {
	all.mu.Lock()
	defer all.mu.Unlock()

	absent := map[string]error{}
	for _, h := range all.hosts {
		if err := h.whyAbsent(); err != nil {
			absent[h.name] = err
		}
	}
	return absent
}

// Close ends all connections, and with them the members. It waits a moment for the hosts to confirm that.
func (all *Hosts) Close() {
	all.endPreparation()
	all.mu.Lock()
	all.endRun() // so Add starts no further goroutine
	all.mu.Unlock()
	all.goroutines.Wait()

	var closing sync.WaitGroup
	for _, h := range all.hosts {
		closing.Go(h.dropMember)
	}
	closing.Wait()
}
