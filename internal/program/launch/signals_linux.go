package launch

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// echoWithin is the time in which a second SIGTERM counts as the first. A signal to all processes of a
// service or group arrives once more by way of the parent.
const echoWithin = time.Second

// handledSignals returns the signals that handleSignal wants. A signal that is ignored, as under
// nohup, is left alone, so that the program inherits that.
func handledSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2}

	// The first group of a session has no shell above it that could continue it.
	if self := readStat(os.Getpid()); self.group != self.session {
		signals = append(signals, syscall.SIGTSTP, syscall.SIGCONT)
	}
	return slices.DeleteFunc(signals, signal.Ignored)
}

// handleSignal acts on a signal to this process.
func (s *supervisor) handleSignal(received os.Signal) {
	switch {
	case received == syscall.SIGTSTP:
		s.pause()
	case received == syscall.SIGCONT:
		s.resume()
	case s.home != nil:
		s.interrupted = s.interrupted || received == syscall.SIGINT || received == syscall.SIGTERM
		s.home.forward(received)
	case received == syscall.SIGUSR1 || received == syscall.SIGUSR2:
		// Only home runs the program's handlers.
	case s.leaving && received == syscall.SIGTERM && time.Since(s.leavingSince) < echoWithin:
	case s.leaving:
		s.killAll()
	default:
		s.leaving, s.leavingSince = true, time.Now()
		for _, p := range s.running {
			p.link.Leave()
		}
	}
}

// reportOverdue says once why members are still there after their grace.
func (s *supervisor) reportOverdue() {
	const timeToExit = time.Second
	if !s.Attended || !s.leaving || s.overdue || time.Since(s.leavingSince) < s.Grace+timeToExit {
		return
	}

	s.overdue = true
	for _, p := range s.running {
		_, _ = fmt.Fprintf(s.Stderr, "distgear: %v stays beyond its grace of %v, until its goroutines can resume elsewhere or have ended; "+
			"a second signal kills it, which may end the program\n", p, s.Grace)
	}
}

// forward sends a signal to home or a copy, unless the terminal has done so: many programs take a second
// Ctrl-C as the order to give up at once.
func (p *process) forward(received os.Signal) {
	if received == syscall.SIGINT || received == syscall.SIGQUIT || received == syscall.SIGTSTP {
		if home := readStat(p.cmd.Process.Pid); home.group != "" && home.group == home.foregroundGroup {
			return
		}
	}
	p.signal(received)
}

// endIfInterruptedWithoutRoom kills a program that was asked to end, and has since waited a lease for room
// at its hub. Its own handler may be blocked behind a commit.
func (s *supervisor) endIfInterruptedWithoutRoom() {
	if s.interrupted = s.interrupted && s.home.link.WaitsForRoom(); !s.interrupted {
		s.checksWithoutRoom = 0
	} else if s.checksWithoutRoom++; s.checksWithoutRoom == checksPerLease {
		_, _ = fmt.Fprintln(s.Stderr, "distgear: the program cannot exit while it waits for space, and is killed")
		s.killAll()
	}
}

// pause stops all processes and then this one. The members are not in the terminal's job.
func (s *supervisor) pause() {
	for _, p := range s.running {
		if p == s.home {
			p.forward(syscall.SIGTSTP)
		} else {
			p.signal(syscall.SIGSTOP)
		}
	}

	s.paused = true
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
}

// resume continues the processes that pause has stopped.
func (s *supervisor) resume() {
	if !s.paused {
		return
	}

	s.paused = false
	for _, p := range s.running {
		p.signal(syscall.SIGCONT)
	}
}
