package trial

// This file starts and ends the copies. Each has a launcher of its own, as on separate machines.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/witness"
)

// exitBySignal plus the number of a signal is the exit code of a process that it has killed.
const exitBySignal = 128

// A life is the time from one start of a copy to its end. trial.mu guards the fields behind kill.
type life struct {
	number int
	kill   context.CancelFunc // ends the launcher with its process

	process   *os.Process // nil before the start
	role      launch.Role // nil unless one copy is active
	listeners []*listener
	hasJoined bool
	hasServed bool
	work      map[*link]struct{}

	witness  *witness.Copy // nil before the start
	hasNotes bool          // it has had its first look

	signal   syscall.Signal // that the trial has sent, or 0
	hasEnded bool
}

// A sharedHub lets the launchers of all copies use a hub, and a hook, that expect one caller.
type sharedHub struct {
	mu sync.Mutex
	launch.Hub
	started func(int, *os.Process) // may be nil
}

// Attach implements launch.Hub.
func (h *sharedHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.Hub.Attach(ctx, conn)
}

func (h *sharedHub) noteStart(number int, p *os.Process) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.started != nil {
		h.started(number, p)
	}
}

// startCopy returns when the process of a copy runs.
func (t *trial) startCopy(number int) error {
	ctx, kill := context.WithCancel(context.Background())
	l := &life{number: number, kill: kill, work: map[*link]struct{}{}}
	t.update(func() { t.copies[number-1] = l })

	output := &labelledLines{to: t.Options.Stderr, label: fmt.Sprintf("copy %d | ", number)}
	options := t.optionsOf(ctx, l)
	options.Stdout, options.Stderr = output, output
	t.launchers.Go(func() {
		defer kill()
		exit, err := launch.RunCopy(ctx, options, t.Sharing)
		output.flush()
		if ctx.Err() == nil {
			t.judgeEnd(l, exit, err)
		}
		t.update(func() { l.hasEnded = true })
	})

	t.await(t.ctx, forever, func() bool { return l.process != nil })
	return context.Cause(t.ctx)
}

// optionsOf returns the options of a copy's launcher, but for its streams. ctx ends with the launcher.
func (t *trial) optionsOf(ctx context.Context, l *life) launch.Options {
	numbered := strings.NewReplacer(launch.CopyNumber, strconv.Itoa(l.number)).Replace
	host, _ := os.Hostname() // without one, the number has to do

	o := t.Options
	o.Stdin, o.Signals, o.Args = nil, false, nil
	o.Env = append(slices.Clone(o.Env), t.mark)
	for _, argument := range t.Options.Args {
		o.Args = append(o.Args, numbered(argument))
	}
	o.ProcessName = cmp.Or(o.ProcessName, host) + "/" + strconv.Itoa(l.number)

	standby := &o.Standby
	standby.Forward, standby.Announce, standby.Watchdog = numbered(standby.Forward), numbered(standby.Announce), numbered(standby.Watchdog)
	standby.Opened = func(role launch.Role) { t.update(func() { l.role = role }) }

	o.Tried = func(reports net.Conn) {
		t.update(func() { l.listeners, l.hasJoined = nil, false }) // after a handover, the launcher starts a further process
		t.launchers.Go(func() { t.readReports(ctx, l, reports) })
	}
	o.Witnessed = func(_ int, c *witness.Copy) {
		t.update(func() { l.witness, l.hasNotes = c, false })
		context.AfterFunc(t.ctx, c.Close) // a long look must not hold up the end of the trial
	}
	o.Started = func(_ int, p *os.Process) {
		o.Hub.(*sharedHub).noteStart(l.number, p)
		t.update(func() { l.process = p })
	}
	return o
}

// judgeEnd fails the trial unless the copy has ended as it was told to.
func (t *trial) judgeEnd(l *life, exit int, err error) {
	t.mu.Lock()
	signal := l.signal
	t.mu.Unlock()

	switch {
	case err != nil:
		t.fail(fmt.Errorf("copy %d cannot run: %w", l.number, err))
	case signal == 0:
		// A terminal sends its signal to the copies too, and one of them may be faster than this process.
		if t.Signals != nil {
			t.await(t.ctx, 200*time.Millisecond, func() bool { return false })
		}
		t.fail(fmt.Errorf("copy %d has exited unexpectedly, with exit code %d", l.number, exit))
	case exit == exitBySignal+int(signal):
	case signal == syscall.SIGKILL || exit > 1: // many servers end in log.Fatal(http.ErrServerClosed)
		t.fail(fmt.Errorf("copy %d has crashed while it was stopped, with exit code %d", l.number, exit))
	}
}

// endLife sends a copy its last signal, and takes it from the front. mu is held.
func (t *trial) endLife(l *life, signal syscall.Signal) {
	// A crash must not pass for the effect of the signal, although the launcher has yet to report it.
	if l.signal == 0 && !l.hasEnded && !isExiting(l.process.Pid) {
		l.signal = signal
		_ = l.process.Signal(signal) // its launcher reports its end in any case
	}
}

// awaitServing waits until a copy that has been started takes clients, or stands by.
func (t *trial) awaitServing(number int) error {
	var reason string
	serves := t.await(t.ctx, t.Patience, func() bool {
		reason = t.whyNotServing(t.copies[number-1])
		return reason == ""
	})
	if !serves {
		t.fail(fmt.Errorf("copy %d does not serve %v after its start: %s", number, t.Patience, reason))
	}
	return context.Cause(t.ctx)
}

// whyNotServing returns "" for a copy that is ready. mu is held.
func (t *trial) whyNotServing(l *life) string {
	if l.role != nil {
		active := t.activeCopy()
		if reason := l.role.WhyNotReady(); reason != "" {
			return reason
		} else if active == nil {
			return "no copy of this command is active and accepts at a TCP listener"
		}
		l = active
	}

	switch {
	case len(l.listeners) == 0:
		return "it has opened no TCP listener with package net"
	case !l.accepts():
		return "it does not accept at its listener"
	case !l.hasJoined && t.Sharing.Join == "":
		return "it has not joined the others; join: in distgear.yaml names the moment for that"
	case t.ports.count > 0 && t.mainListener(l) == nil:
		return "it accepts at fewer listeners than the first copy did"
	}
	return ""
}

// activeCopy returns the copy that serves while the others stand by, or nil. mu is held.
func (t *trial) activeCopy() *life {
	for _, l := range t.copies {
		if l.takesClients() && l.accepts() {
			return l
		}
	}
	return nil
}

func (l *life) takesClients() bool { return l != nil && l.signal == 0 && !l.hasEnded }

// awaitEnd waits for the end of a copy that has got its signal.
func (t *trial) awaitEnd(l *life) error {
	limit := 2*t.Options.Grace + time.Second // the drain and the shutdown code have a grace each
	if !t.await(t.ctx, limit, func() bool { return l.hasEnded }) {
		t.fail(fmt.Errorf("copy %d has not exited %v after SIGTERM", l.number, limit))
	}
	return context.Cause(t.ctx)
}

// stopCopies ends all copies. They get less time if the trial has been broken off.
func (t *trial) stopCopies() {
	lives := slices.DeleteFunc(slices.Clone(t.copies), func(l *life) bool { return l == nil })

	// The active copy comes last, or a standby would take over only to be stopped.
	t.mu.Lock()
	last := t.activeCopy()
	t.mu.Unlock()
	rounds := [][]*life{lives}
	if t.Sharing.HasOneActive() && last != nil {
		rounds = [][]*life{slices.DeleteFunc(slices.Clone(lives), func(l *life) bool { return l == last }), {last}}
	}

	var err error
	for _, round := range rounds {
		t.update(func() {
			for _, l := range round {
				if l.process != nil {
					t.endLife(l, syscall.SIGTERM)
				}
			}
		})
		for _, l := range round {
			err = errors.Join(err, t.awaitEnd(l))
		}
	}

	if err != nil {
		t.await(context.Background(), lastWords, func() bool {
			return !slices.ContainsFunc(lives, func(l *life) bool { return l.process != nil && !l.hasEnded })
		})
	}
	for _, l := range lives {
		l.kill()
	}
}
