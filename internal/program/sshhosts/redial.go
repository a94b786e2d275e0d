package sshhosts

// This file brings lost hosts back.

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/program/sshconn"
)

const (
	shortestPause  = 2 * time.Second
	longestPause   = 10 * time.Minute
	redialPatience = 10 * time.Second // for the first answer

	// provenAfter is the life of a member after which earlier failures of its host no longer count.
	provenAfter = time.Minute
)

var (
	errLeft       = errors.New("its member was asked to leave")
	errMemberLost = errors.New("its member was lost")
)

// nextPause returns how long to wait before the next try, given the last pause and why the host has no member.
//
// To try a host that is away costs it nothing, and it should work soon after its return. A host that is there and fails
// is tried ever more rarely: refused keys get an address banned, and each lost member costs the run some work.
func nextPause(last time.Duration, absence error) time.Duration {
	if isAway(absence) {
		return shortestPause
	}
	return min(max(2*last, shortestPause), longestPause)
}

func isAway(err error) bool {
	link, ok := errors.AsType[*sshconn.LinkError](err)
	return ok && !link.IsDenied
}

// keep gives the host a new member whenever it has none, until ctx ends. It leaves the last member to Hosts.Close.
func (h *host) keep(ctx context.Context) {
	var pause time.Duration
	for {
		if m := h.member; m != nil {
			joined := time.Now()
			select {
			case <-m.ended:
			case <-ctx.Done():
				return
			}

			h.dropMember()
			h.setAbsence(m.whyEnded())
			if time.Since(joined) >= provenAfter {
				pause = 0
			}
		}

		before := h.whyAbsent()
		if errors.Is(before, errLeft) {
			h.awaitRestart(ctx)
		} else {
			pause = nextPause(pause, before)
			h.sleep(ctx, pause)
		}
		if ctx.Err() != nil {
			return
		}

		err := h.joinLate(ctx)
		h.setAbsence(err)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			h.all.config.Progress.Notify("host %s is back", h.name)
		case !isAway(err) && err.Error() != before.Error(): // the user has to mend this
			h.all.config.Progress.Notify("host %s: %v", h.name, err)
		}
	}
}

func (m *Member) whyEnded() error {
	switch {
	case m.hasLeft:
		return errLeft
	case m.linkError != nil:
		return m.linkError
	}
	return errMemberLost
}

// awaitRestart returns when a host whose member has left has been restarted, or is added again.
//
// SIGTERM comes from a shutdown, after which the host is to work again, or from a person who wants the machine for
// something else. An idle connection notices a restart without filling the host's log with logins.
func (h *host) awaitRestart(ctx context.Context) {
	notify := sync.OnceFunc(func() {
		h.all.config.Progress.Notify("host %s: %v, so it works again only after a restart", h.name, errLeft)
	})

	// The first pause is for the end of the run, at which all members leave.
	for pause := shortestPause; h.sleep(ctx, pause); {
		conn, err := h.dial(ctx, nil)
		if err == nil {
			unbind := context.AfterFunc(ctx, func() { conn.HangUp(0) })
			for err == nil && conn.Boot == h.boot && h.sleep(ctx, shortestPause) {
				notify()
				err = conn.Ping()
			}
			unbind()
			conn.HangUp(0)
		}
		if err == nil {
			return
		}
		pause = nextPause(pause, err)
	}
}

// sleep reports whether the whole time has passed.
func (h *host) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-h.wake:
	case <-ctx.Done():
	}
	return false
}
