package launch

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/front"
	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// RunCopies starts o.Processes copies of a server, waits for all, and returns the greatest of their exit codes.
// Only the first gets the input. A copy that is stopped for a lease is killed, since others wait for its locks.
//
// It reports a copy as lost only once it has exited, so none can answer from locks that others have taken over.
func RunCopies(ctx context.Context, o Options, sharing Sharing) (exit int, err error) {
	return runCopies(ctx, o, sharing, true)
}

// RunCopy is RunCopies for one copy that stands for this process. It has no number, so its arguments stay as
// they are, and its exit code gets no comment.
func RunCopy(ctx context.Context, o Options, sharing Sharing) (exit int, err error) {
	o.Processes = 1
	return runCopies(ctx, o, sharing, false)
}

func runCopies(ctx context.Context, o Options, sharing Sharing, numbered bool) (exit int, err error) {
	o.Lease = max(cmp.Or(o.Lease, DefaultLease), time.Millisecond)
	o.Grace = cmp.Or(o.Grace, DefaultGrace)
	if o.Env == nil {
		o.Env = os.Environ()
	}
	o.Env = slices.Concat(o.Env, sharing.Environment())
	o.Stdout, o.Stderr = ShareOutputs(o.Stdout, o.Stderr)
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

	s := &copySupervisor{Options: o, numbered: numbered, hasOneActive: sharing.HasOneActive(), handOvers: make(chan *copyProcess)}
	s.hasStatistics = len(sharing.Statistics) > 0
	s.namesDatabases = !sharing.acceptsDatabases()
	s.exited = make(chan *copyProcess, max(o.Processes, 1)) // so many run at a time
	s.frontClosed = make(chan struct{}, cap(s.exited))      // each front closes once
	s.life, s.kill = context.WithCancel(context.Background())
	defer s.killAll()

	for i := range cap(s.exited) {
		switch interrupt, err := s.launch(ctx, &copyProcess{place: i + 1}, signals); {
		case interrupt != 0:
			return exitBySignal + int(interrupt), nil
		case err != nil:
			return 0, err
		}
	}
	return s.supervise(ctx, signals)
}

// A copySupervisor owns the processes of one call of RunCopies. Only the goroutine of that call uses it.
type copySupervisor struct {
	Options

	namesDatabases, hasStatistics bool

	numbered   bool
	goroutines sync.WaitGroup
	running    []*copyProcess
	exited     chan *copyProcess

	life context.Context // killAll ends it
	kill context.CancelFunc

	stoppingSince time.Time // when a signal has first asked the copies to end

	// These are for copies with one active copy.
	hasOneActive  bool
	handOvers     chan *copyProcess
	closingFronts int
	frontClosed   chan struct{}
}

type copyProcess struct {
	*process

	place  int // its number among the copies of this launcher
	name   string
	leased LeasedLink   // nil at a hub within this process
	front  *front.Front // nil unless one copy is active; it passes on to the next process in this place

	reported  ReportedLink           // nil at a hub within this process
	killedFor atomic.Pointer[string] // why this launcher kills it, as the rest of a sentence about the copy

	// These belong to the supervisor.
	health    health
	condemned bool
	handsOver bool
	overdue   *time.Timer // set with handsOver

	linkErr error // set by wait: why the link has ended before the process
}

// launch starts a copy, of which only the place and the front are set. Unless the copy runs then, its front is closed.
func (s *copySupervisor) launch(ctx context.Context, c *copyProcess, signals <-chan os.Signal) (interrupt syscall.Signal, err error) {
	if interrupt, err = s.prepare(ctx, c, signals); interrupt == 0 && err == nil {
		err = s.start(ctx, c)
	}
	if interrupt != 0 || err != nil {
		s.closeFront(c)
	}
	return interrupt, err
}

// prepare attaches a copy. A hub may let it wait, so a signal that would end a program ends that wait.
func (s *copySupervisor) prepare(ctx context.Context, c *copyProcess, signals <-chan os.Signal) (interrupt syscall.Signal, err error) {
	o, number := s.Options, c.place
	c.name = "this copy"
	if s.numbered {
		c.name, o.Args = "copy "+strconv.Itoa(number), nil
		for _, argument := range s.Args {
			o.Args = append(o.Args, s.numberIn(argument, c))
		}
	}
	if number > 1 {
		o.Stdin = nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	prepared := make(chan preparation)
	s.goroutines.Go(func() {
		p, err := prepareCopyProcess(ctx, &o, environment(&o, number-1, runtime.GOMAXPROCS(0)))
		prepared <- preparation{p, err}
	})

	for {
		select {
		case received := <-signals:
			if received != syscall.SIGUSR1 && received != syscall.SIGUSR2 && received != syscall.SIGCONT {
				interrupt = received.(syscall.Signal)
				cancel()
			}
		case result := <-prepared:
			if c.process = result.process; result.err == nil && interrupt != 0 {
				c.abandon()
			}
			return interrupt, result.err
		}
	}
}

func (s *copySupervisor) start(ctx context.Context, c *copyProcess) (err error) {
	if s.hasOneActive {
		err = s.connectFront(ctx, c)
	}
	if err == nil && s.Tried != nil {
		var reports net.Conn
		if reports, err = c.addSocket(protocol.EnvTrial, syscall.SOCK_SEQPACKET); err == nil {
			s.Tried(reports)
		}
	}
	stopLooks := func() {}
	if err == nil && s.Witnessed != nil {
		stopLooks, err = s.connectWitness(c)
	}
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		stopLooks()
		c.abandon()
		return fmt.Errorf("cannot start %s: %w", c.name, err)
	}
	c.closeFiles()
	c.warden = startWarden(c.link, c.cmd.Process)

	if c.leased, _ = c.link.(LeasedLink); c.leased != nil {
		s.Lease = min(s.Lease, c.leased.TTL())
	}
	if c.reported, _ = c.link.(ReportedLink); c.reported != nil {
		c.reported.CopyStarted(s.labelOf(c), c.cmd.Process.Pid)
	}
	s.running = append(s.running, c)

	ctx, exited := context.WithCancel(s.life)
	s.goroutines.Go(func() {
		c.wait(s.life.Done())
		stopLooks()
		exited()
		s.exited <- c
	})
	if c.front != nil {
		s.goroutines.Go(func() { s.watchRole(ctx, c) })
	}
	if s.namesDatabases {
		s.goroutines.Go(func() { warnOfDatabases(ctx, s.Stderr, c.name, c.cmd.Process.Pid) })
	}

	if s.Started != nil {
		s.Started(c.place, c.cmd.Process)
	}
	return nil
}

// connectWitness gives a copy the socket on which it is asked for looks at its private memory.
func (s *copySupervisor) connectWitness(c *copyProcess) (closeSocket func(), err error) {
	conn, err := c.addSocket(protocol.EnvLooks, syscall.SOCK_STREAM)
	if err != nil {
		return func() {}, err
	}
	eye := witness.NewCopy(conn)
	s.Witnessed(c.place, eye)
	return eye.Close, nil
}

func (s *copySupervisor) supervise(ctx context.Context, signals <-chan os.Signal) (exit int, err error) {
	interval := s.Lease / checksPerLease
	for _, c := range s.running {
		c.health = health{interval: interval, patience: s.Lease}
	}
	checks := time.NewTicker(interval)
	defer checks.Stop()

	for len(s.running)+s.closingFronts > 0 {
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case received := <-signals:
			s.handleSignal(received)
		case c := <-s.handOvers:
			s.handOver(c)
		case <-s.frontClosed:
			s.closingFronts--
		case <-checks.C:
			s.killUnhealthy()
		case c := <-s.exited:
			s.running = slices.DeleteFunc(s.running, func(other *copyProcess) bool { return other == c })
			if c.handsOver {
				c.overdue.Stop()
			}
			if !c.handsOver || !s.stoppingSince.IsZero() {
				s.printCause(c)
				s.closeFront(c)
				exit = max(exit, c.exitCode())
				break
			}

			next := &copyProcess{place: c.place, front: c.front, health: health{interval: interval, patience: s.Lease}}
			if interrupt, err := s.launch(ctx, next, signals); interrupt != 0 {
				s.handleSignal(interrupt)
			} else if err != nil {
				return 0, err
			}
		}
	}
	return exit, nil
}

func (s *copySupervisor) handleSignal(received os.Signal) {
	stops := received == syscall.SIGINT || received == syscall.SIGTERM
	isFirst := stops && s.stoppingSince.IsZero()
	if isFirst {
		s.stoppingSince = time.Now()
	} else if stops && len(s.running) == 0 && time.Since(s.stoppingSince) > echoWithin {
		s.kill() // only fronts are left, and the user will not wait for their connections
	}

	if isFirst && s.Stopping != nil {
		s.Stopping()
	}

	for _, c := range s.running {
		if stops {
			c.reportStop()
		}
		if c.health.interrupted = c.health.interrupted || stops; !isFirst || !c.handsOver { // that server has had its signal
			c.forward(received)
		}
		c.warden.noteSignal(received)
	}
}

func (s *copySupervisor) printCause(c *copyProcess) {
	switch by := c.status.Signal(); {
	case c.exitCode() == 0 || by == syscall.SIGINT:
	case c.linkErr != nil: // the process knows only that its socket has ended
		_, _ = fmt.Fprintf(s.Stderr, "distgear: %s has ended: %v\n", c.name, c.linkErr)
	case s.numbered || c.status.Signaled() && by != syscall.SIGTERM && by != syscall.SIGPIPE && !c.condemned:
		_, _ = fmt.Fprintf(s.Stderr, "distgear: %s: %v\n", c.name, c.cmd.ProcessState)
	}

	if s.hasStatistics && (c.linkErr != nil || c.status.Signal() == syscall.SIGKILL || c.exitCode() == protocol.ExitFatal) {
		_, _ = fmt.Fprintf(s.Stderr, "distgear: the counters in statistics: may lack what %s has added in its last second\n", c.name)
	}
}

func (s *copySupervisor) killUnhealthy() {
	for _, c := range s.running {
		v := vitals{stopped: c.stopped(), waitsForHub: c.warden.isHolding()}
		if l := c.leased; l != nil {
			v.lease, v.heard, v.waitsForRoom = l.TTL(), l.Heard(), l.WaitsForRoom()
			v.cpu, _ = ReadLoad(c.cmd.Process.Pid)
			select {
			case <-l.Done():
				v.cutOff = true
			default:
			}
		}

		reason := c.health.check(v)
		if reason == "" || c.condemned {
			continue
		}

		// Kill fails for a copy that has exited, and whose link is only being closed.
		if c.killedFor.Store(&reason); c.cmd.Process.Kill() == nil {
			c.condemned = true
			_, _ = fmt.Fprintln(s.Stderr, "distgear:", c.name, reason)
		}
	}
}

func (s *copySupervisor) killAll() {
	for _, c := range s.running {
		c.signal(syscall.SIGKILL)
	}
	s.kill()
	for _, c := range s.running {
		s.closeFront(c)
	}
	s.goroutines.Wait()
}

// wait waits for the copy to exit, and then reports it to the hub as lost, behind its last message.
func (c *copyProcess) wait(killed <-chan struct{}) {
	c.awaitExit()
	c.warden.endPatience() // no client has seen its last messages, so they are not worth more than a lease
	if c.leased != nil {
		c.linkErr = c.leased.Err()
	}
	c.reportEnd()
	defer c.link.Lost()

	_ = c.conn.CloseRead() // as in process.wait
	for {
		select {
		case <-c.link.Drained():
			return
		case <-killed:
			return
		case <-time.After(outputDelay):
			// No client has seen what is still on its way.
			if c.status.Signaled() || c.link.WaitsForRoom() {
				return
			}
		}
	}
}
