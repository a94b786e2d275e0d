package launch

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// checksPerLease is how often within one lease the members are looked at.
const checksPerLease = 6

// A supervisor owns the processes of one call of Run. Only Run's goroutine uses it.
//
// Another goroutine attaches the processes, because a hub may let them wait, while signals arrive
// or the run ends. Each process has a goroutine that waits for it, reports its end to the hub, and
// then sends it on exited.
type supervisor struct {
	Options

	goroutines sync.WaitGroup
	prepared   chan preparation
	exited     chan *process
	killed     chan struct{} // closed by the first killAll
	killOnce   sync.Once
	kernel     *killWatch

	home    *process   // nil if home is on another machine
	running []*process // not yet received from exited
	started int
	leaving bool // a signal has asked the members to leave
	paused  bool // the members have been stopped together with this process

	leavingSince time.Time
	overdue      bool // the user knows that members stay beyond their grace

	// See endIfInterruptedWithoutRoom.
	interrupted       bool
	checksWithoutRoom int

	lastCause string // printed once, although a lost hub ends all members alike
}

// A preparation is a process that is attached and can start, or the reason why there is none.
type preparation struct {
	process *process
	err     error
}

// Run starts the processes and waits for the program's end. It returns home's exit code, or 128
// plus the number of the signal that killed home. If home is on another machine, Run waits for all
// members and returns the greatest of their codes.
//
// An error means that a process could not be started, or that ctx has ended; all processes have
// then been killed.
func Run(ctx context.Context, o Options) (exit int, err error) {
	o.Processes = max(o.Processes, 1)
	o.Lease = max(cmp.Or(o.Lease, DefaultLease), time.Millisecond)
	o.Grace = cmp.Or(o.Grace, DefaultGrace)
	if o.Hub == nil && o.Processes == 1 { // no member can join
		o.Survive = SurviveOff
	}
	if o.Env == nil {
		o.Env = os.Environ()
	}
	if o.root == nil {
		o.root = os.DirFS("/")
	}
	o.Stdout, o.Stderr = ShareOutputs(o.Stdout, o.Stderr)
	o.membersStderr = &CopiedOutput{To: o.Stderr}
	defer func() { exit = o.membersStderr.ExitCode(exit) }() // when all members have ended

	if o.Hub == nil && (o.Processes > 1 || len(o.Paged) > 0 || o.Memory > 0) {
		local := NewInProcess(&o)
		defer local.Close()
		o.Hub = local
	}

	signals := make(chan os.Signal, 16) // room for those that arrive while processes start
	if o.Signals {
		signal.Notify(signals, handledSignals()...)
		defer signal.Stop(signals)
	}

	// Linux kills the processes when the thread that started them ends, so no other goroutine
	// may get hold of that thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	s := &supervisor{Options: o, prepared: make(chan preparation), exited: make(chan *process, o.Processes)} // each exits once
	s.killed, s.kernel = make(chan struct{}), newKillWatch(o.root)
	ctx, cancel := context.WithCancel(ctx)
	defer s.goroutines.Wait()
	defer cancel()
	defer s.killAll()

	s.goroutines.Go(func() { prepareAll(ctx, &o, s.prepared) })
	return s.supervise(ctx, signals)
}

// prepareAll prepares one process after the other, until one fails or ctx ends.
func prepareAll(ctx context.Context, o *Options, prepared chan<- preparation) {
	launcher := protocol.EnvLauncher + "=" + rand.Text()
	for i := range o.Processes {
		env := environment(o, i, runtime.GOMAXPROCS(0))
		if o.Hub != nil {
			env = append(env, launcher)
		}

		p, err := prepareProcess(ctx, o, env)
		select {
		case prepared <- preparation{p, err}:
		case <-ctx.Done():
			if err == nil {
				p.abandon()
			}
		}
		if err != nil || ctx.Err() != nil {
			return
		}
	}
}

// start starts a prepared process, unless the members are leaving.
func (s *supervisor) start(p *process) error {
	if s.leaving {
		p.abandon()
		return nil
	}
	if s.home != nil {
		p.cmd.Stdin = memberInput(s.Stdin)
	}
	if err := p.cmd.Start(); err != nil {
		p.abandon()
		return fmt.Errorf("cannot start %v: %w", p, err)
	}
	p.closeFiles()
	p.warden = startWarden(p.link, p.cmd.Process)

	s.started++
	s.running = append(s.running, p)
	if p.number == protocol.Home {
		s.home = p
		if home, reports := p.link.(Reporter); reports && s.Watch != nil {
			s.Watch(home)
		}
	}
	s.goroutines.Go(func() {
		p.wait(s.killed, s.kernel)
		s.exited <- p
	})

	if s.Started != nil {
		s.Started(p.number, p.cmd.Process)
	}
	return nil
}

// memberInput returns the real standard input of a member on home's machine. The program reads
// os.Stdin through home, but /dev/stdin and child processes do not. A terminal is withheld: it
// would stop a reader that is not in its foreground group.
func memberInput(stdin io.Reader) io.Reader {
	if file, ok := stdin.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode()&os.ModeCharDevice == 0 {
			return file
		}
	}
	return nil
}

// supervise waits until home has exited, or without home until all members have.
func (s *supervisor) supervise(ctx context.Context, signals <-chan os.Signal) (exit int, err error) {
	checks := time.NewTicker(s.Lease / checksPerLease)
	defer checks.Stop()

	var roomCheck <-chan time.Time
	room := newRoomWatch(s.root)
	if room != nil {
		roomCheck = time.After(0)
	}

	for s.started == 0 || len(s.running) > 0 {
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case received := <-signals:
			s.handleSignal(received)
			for _, p := range s.running {
				p.warden.noteSignal(received)
			}
			if s.leaving && s.started == 0 {
				return exitBySignal + int(received.(syscall.Signal)), nil
			}
		case next := <-s.prepared:
			if next.err != nil {
				return 0, next.err
			}
			if err := s.start(next.process); err != nil {
				return 0, err
			}
		case <-checks.C:
			s.kernel.look(time.Now())
			s.checkMembers()
			s.reportOverdue()
			s.endIfInterruptedWithoutRoom()
		case <-roomCheck:
			roomCheck = time.After(s.checkRoom(room))
		case p := <-s.exited:
			s.running = slices.DeleteFunc(s.running, func(q *process) bool { return q == p })
			if p == s.home || s.home == nil || p.shortage != protocol.NoShortage && !p.stream.hasObituary.Load() {
				s.printCause(p)
			}
			if p == s.home {
				return p.exitCode(), nil
			}
			exit = max(exit, p.exitCode())
		}
	}
	return exit, nil
}

// printCause writes what ended a process: its trace, or a signal that a shell would mention.
func (s *supervisor) printCause(p *process) {
	cause := p.trace
	if by := p.status.Signal(); p.status.Signaled() && by != syscall.SIGINT && by != syscall.SIGPIPE {
		cause = fmt.Sprintf("signal: %v\n", by)
		if p != s.home { // the line may be shown on another machine
			cause = fmt.Sprintf("distgear: %v: %s", p, cause)
		}
	}
	if s.StderrIsHomes && p.stream.hasObituary.Load() {
		return
	}
	if p.shortage != protocol.NoShortage {
		cause = fmt.Sprintf("distgear: %v %s\n", p, p.shortage.Describe(p.capacity))
	}
	if cause != "" && cause != s.lastCause {
		s.lastCause = cause
		_, _ = fmt.Fprint(s.Stderr, cause)
	}
}

// checkMembers kills the members that have been stopped or cut off for a lease. It counts checks
// and not time: while this process or home is stopped too, as after Ctrl-Z, no lease runs out.
func (s *supervisor) checkMembers() {
	for _, p := range s.running {
		if p == s.home {
			continue
		}
		p.stderr.passOld()

		if !p.stopped() && !p.drained() || s.home != nil && s.home.stopped() {
			p.failedChecks = 0
		} else if p.failedChecks++; p.failedChecks > checksPerLease {
			p.signal(syscall.SIGKILL)
		}
	}
}

// killAll kills home first, so that it does not report the loss of members.
func (s *supervisor) killAll() {
	for _, p := range s.running {
		p.signal(syscall.SIGKILL)
		p.warden.endPatience() // home may have exited, and wait to report that
	}
	s.killOnce.Do(func() { close(s.killed) })
}

// environment returns the environment of the ith process on a machine with so many processors.
func environment(o *Options, i, processors int) []string {
	env := slices.Clone(o.Env)
	if o.Hub == nil {
		return env
	}

	limited := slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, "GOMAXPROCS=") && v != "GOMAXPROCS=" })
	if o.Processes > 1 && !limited {
		share := processors / o.Processes
		if i < processors%o.Processes {
			share++
		}
		env = append(env, "GOMAXPROCS="+strconv.Itoa(max(share, 1)))
	}

	return append(env,
		protocol.EnvLabel+"="+o.label(),
		protocol.EnvMembers+"="+strconv.Itoa(o.Processes-1+o.Members),
		protocol.EnvModes+"="+strings.Join(o.Modes, ","),
		protocol.EnvRepeat+"="+strings.Join(o.Repeat, ","),
		protocol.EnvGrace+"="+strconv.FormatInt(max(o.Grace.Milliseconds(), 1), 10),
		protocol.EnvLosses+"="+strconv.Itoa(max(o.Losses, 0)),
		protocol.EnvCapacity+"="+strconv.FormatInt(memlimit.Capacity(os.DirFS("/"), os.Getpid()), 10),
		protocol.EnvHome+"="+strings.Join(o.Home, ","),
		protocol.EnvSpread+"="+strings.Join(o.Spread, ","),
		protocol.EnvPaged+"="+strings.Join(o.Paged, ","),
		protocol.EnvLocal+"="+strings.Join(o.Local, ","),
		protocol.EnvCommon+"="+strings.Join(o.Common, ","),
		protocol.EnvCommands+"="+strings.Join(o.Commands, ","),
		protocol.EnvCAnywhere+"="+strings.Join(o.CAnywhere, ","),
		protocol.EnvMemory+"="+strconv.FormatInt(cmp.Or(o.Memory, goMemoryLimit(env)), 10),
		protocol.EnvMachineMemory+"="+strconv.FormatInt(memlimit.Read(os.DirFS("/")), 10),
	)
}
