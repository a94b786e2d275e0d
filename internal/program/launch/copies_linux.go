package launch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// RunCopies starts o.Processes copies of a server, waits for all, and returns the greatest of their exit codes.
// Only the first gets the input. A copy that is stopped for a lease is killed, since others wait for its locks.
//
// A copy counts as lost only once it has exited, so none can answer from locks that others have taken over.
func RunCopies(ctx context.Context, o Options, sharing Sharing) (exit int, err error) {
	if o.Env == nil {
		o.Env = os.Environ()
	}
	o.Env = slices.Concat(o.Env, sharing.Environment())
	o.Stdout, o.Stderr = shareOutputs(o.Stdout, o.Stderr)
	if o.Hub == nil {
		hub := NewForCopies(&o)
		defer hub.Close()
		o.Hub = hub
	}

	// The copies are in this process's group, so a terminal stops and continues them by itself.
	signals := make(chan os.Signal, 16) // as in Run
	if o.Signals {
		signal.Notify(signals, slices.DeleteFunc(handledSignals(), func(s os.Signal) bool { return s == syscall.SIGTSTP })...)
		defer signal.Stop(signals)
	}

	runtime.LockOSThread() // as in Run
	defer runtime.UnlockOSThread()

	s := &copySupervisor{Options: o, running: map[*process]int{}, exited: make(chan *process, max(o.Processes, 1))} // each exits once
	defer s.killAll()
	for i := range cap(s.exited) {
		if err := s.start(ctx, i+1); err != nil {
			return 0, fmt.Errorf("cannot start copy %d: %w", i+1, err)
		}
	}
	return s.supervise(ctx, signals)
}

// A copySupervisor owns the processes of one call of RunCopies. Only the goroutine of that call uses it.
type copySupervisor struct {
	Options

	goroutines sync.WaitGroup
	running    map[*process]int // with the number of each
	exited     chan *process
}

func (s *copySupervisor) start(ctx context.Context, number int) error {
	o := s.Options
	o.Args = nil
	for _, argument := range s.Args {
		o.Args = append(o.Args, strings.ReplaceAll(argument, CopyNumber, strconv.Itoa(number)))
	}
	if number > 1 {
		o.Stdin = nil
	}

	p, err := prepareProcess(ctx, &o, environment(&o, number-1, runtime.GOMAXPROCS(0)))
	if err != nil {
		return err
	}
	if err := p.cmd.Start(); err != nil {
		p.abandon()
		return err
	}
	p.closeFiles()

	s.running[p] = number
	s.goroutines.Go(func() {
		p.wait(nil)
		s.exited <- p
	})
	if s.Started != nil {
		s.Started(number, p.cmd.Process)
	}
	return nil
}

func (s *copySupervisor) supervise(ctx context.Context, signals <-chan os.Signal) (exit int, err error) {
	checks := time.NewTicker(max(cmp.Or(s.Lease, DefaultLease), time.Millisecond) / checksPerLease)
	defer checks.Stop()

	for len(s.running) > 0 {
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case received := <-signals:
			for p := range s.running {
				p.forward(received)
			}
		case <-checks.C:
			s.killStopped()
		case p := <-s.exited:
			if p.exitCode() != 0 && p.status.Signal() != syscall.SIGINT {
				_, _ = fmt.Fprintf(s.Stderr, "distgear: copy %d: %v\n", s.running[p], p.cmd.ProcessState)
			}
			delete(s.running, p)
			exit = max(exit, p.exitCode())
		}
	}
	return exit, nil
}

func (s *copySupervisor) killStopped() {
	for p, number := range s.running {
		if !p.stopped() {
			p.failedChecks = 0
		} else if p.failedChecks++; p.failedChecks > checksPerLease {
			_, _ = fmt.Fprintf(s.Stderr, "distgear: copy %d has been stopped for too long, and is killed to free its locks\n", number)
			p.signal(syscall.SIGKILL)
		}
	}
}

func (s *copySupervisor) killAll() {
	for p := range s.running {
		p.signal(syscall.SIGKILL)
	}
	s.goroutines.Wait()
}
