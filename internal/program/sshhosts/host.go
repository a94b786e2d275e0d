package sshhosts

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A host is one entry of the run's list. It has one member at a time, and gets another when that is lost.
//
// One goroutine at a time uses the fields before mu: first the one that prepares the host, and later its keep.
type host struct {
	name string // as the user wrote it
	all  *Hosts

	member  *Member       // nil while it has none
	release func()        // of the last member that has ended; nil if there is none
	boot    string        // as in sshconn.Conn, when it last got a member
	signIn  time.Duration // how long the host first took to answer; zero if it never has

	wake chan struct{} // ends a pause or an absence; one waiting request stands for all

	mu      sync.Mutex
	absence error // why the host has no member; nil while it has one
}

func (h *host) setAbsence(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.absence = err
}

func (h *host) whyAbsent() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.absence
}

// dial connects to the host when its turn has come. progress may be nil.
func (h *host) dial(ctx context.Context, progress *ship.Progress) (*sshconn.Conn, error) {
	select {
	case h.all.signingIn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	endTurn := sync.OnceFunc(func() { <-h.all.signingIn })
	defer endTurn()

	config := sshconn.Config{IsDetached: h.all.config.IsDetached, Progress: progress, SignedIn: endTurn}
	if h.signIn > 0 {
		// TCP repeats its first packet ever more rarely, so under a long ConnectTimeout a return would be noticed late.
		config.Patience = max(redialPatience, 3*h.signIn)
	}

	began := time.Now()
	conn, err := sshconn.Dial(ctx, h.name, config)
	if err == nil && h.signIn == 0 {
		h.signIn = time.Since(began)
	}
	if err != nil && strings.Contains(err.Error(), "Could not resolve") && isFile(h.name) {
		err = fmt.Errorf("%w\n\tfor the hosts in this file, write -hosts \"$(cat %s)\"", err, h.name)
	}
	return conn, err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// prepare connects to the host, and sends it the files that it lacks. Afterwards the host has a member that can join.
// progress is nil once the program runs, since a bar would mix with its output.
func (h *host) prepare(ctx context.Context, progress *ship.Progress) error {
	conn, err := h.dial(ctx, progress)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.HangUp(sshconn.CloseTimeout) })()

	m := &Member{Name: h.name, all: h.all, conn: conn, spoken: make(chan struct{}), ended: make(chan struct{}), closed: make(chan struct{})}
	if err := h.sendFiles(ctx, m); err != nil {
		m.close()
		return err
	}

	if conn.Sent > 0 && progress != nil {
		progress.Notify("sent %s to %s", bytesize.Format(conn.Sent), h.name)
	}
	h.member, h.boot = m, conn.Boot
	return nil
}

func (h *host) sendFiles(ctx context.Context, m *Member) error {
	conn := m.conn
	if conn.System != runtime.GOOS || conn.Arch != runtime.GOARCH {
		return fmt.Errorf("it is %s/%s, and all machines of a run must be %s/%s like home's", conn.System, conn.Arch, runtime.GOOS, runtime.GOARCH)
	}

	agent, err := h.all.agent()
	if err != nil {
		return err
	}
	if err := conn.StartAgent(agent, h.all.config.Dir, GuestCommand); err != nil {
		return err
	}
	m.goroutines.Go(func() { conn.SendBeats(func() []byte { return nil }, m.closed) })

	select {
	case <-h.all.built:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	m.Machine, err = conn.SendProgram(h.all.program)
	return err
}

// joinLate gives the host a member in a run that has begun.
func (h *host) joinLate(ctx context.Context) error {
	if err := h.prepare(ctx, nil); err != nil {
		return err
	}
	if h.release != nil {
		h.release()
		h.release = nil
	}

	if err := h.member.join(ctx); err != nil {
		h.dropMember()
		return fmt.Errorf("the run does not admit its member: %w", err)
	}
	return nil
}

func (h *host) dropMember() {
	if h.member != nil {
		h.member.close()
		h.member, h.release = nil, h.member.release
	}
}
