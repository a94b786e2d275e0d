// Package trial runs a user's tests against copies of a server, through a front, while it ends and restarts the copies.
//
//	exit, err := trial.Run(ctx, trial.Config{Front: listener, Command: "go test ./e2e", Faults: kinds, Seed: 7, …})
//
// # Guarantees
//
// The command starts when all copies serve. Only the fault Cut breaks a request or a connection: the others wait until
// their copy has none, or pass over one that keeps a connection. But for that, the seed alone decides the order of the
// faults and their copies. No process and no port outlives Run.
//
// # Failures
//
// A copy that ends by itself, or does not serve again, ends the trial. Tests that pass without a fault, or at one copy
// alone, do not count as passed.
//
// # Files
//
//   - trial.go, verdict.go: the course of a trial; its report and exit code
//   - plan.go, faults.go: which faults a seed gives; how they are brought about
//   - looks.go, survey.go: what changes in the private memory of the copies; the trial of `distgear init`
//   - copies.go, listeners.go: the processes of the copies; their ports, and the front's
//   - route.go, carry.go, http.go: when and where a client is served; its bytes; where its requests end
//   - command_linux.go, output.go: the user's command and its children; the lines of the copies
package trial

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/witness"
)

// EnvFront is the variable in which the command finds the front's host and port.
const EnvFront = "DISTGEAR_FRONT"

// envMark has a value that only the processes of one trial have, also those that have left their group.
const envMark = "DISTGEAR_TRIAL"

const (
	// defaultPatience is how long a copy may take until it serves.
	defaultPatience = time.Minute

	// defaultHold is how long a request waits for a fault that is due. Clients commonly give up after 5 s or more.
	defaultHold = 2 * time.Second

	// defaultBrief is the age up to which clients wait for the work of a victim to end. Older work is taken for a stream
	// or a long poll, which may itself wait for them.
	defaultBrief = 500 * time.Millisecond

	// lastWords is how long processes may take to end once the trial has been broken off.
	lastWords = 2 * time.Second
)

// Config describes a trial.
type Config struct {
	// Options is as for launch.RunCopies, but the copies get no input, and their output goes to Stderr.
	Options launch.Options
	Sharing launch.Sharing

	Front   net.Listener  // Run closes it
	Command string        // for sh; empty means that the trial lasts until a signal
	Env     []string      // what the command gets beside the environment of this process
	Timeout time.Duration // of the command; zero means none

	Faults []Kind
	Seed   uint64
	Repeat string // the command line that repeats the trial

	// Explain gets what has changed in the private memory of the copies, and returns a line for each change that is a fault.
	// Nil means no report. With Strict, such a line fails the trial.
	Explain func([]witness.Change) []string
	Strict  bool

	// If OnUnproven is set, tests that prove nothing count as passed, and it is called with the reason.
	OnUnproven func(why string)

	Signals <-chan os.Signal // the first ends the trial

	Patience time.Duration // zero means defaultPatience
	Hold     time.Duration // zero means defaultHold
	Brief    time.Duration // zero means defaultBrief
}

// A trial is one call of Run.
//
// Run's goroutine starts the copies and the command, and waits. One goroutine brings about the faults. Each copy has
// one for its launcher and one for its reports, each door one that accepts, and each client its own. They all meet in
// the fields behind mu, and wait for each other with await. mu is held while lines are printed, so that the lines have
// the order of the events.
//
// A fault begins under mu, and a client gets its copy under mu. So a copy that is found without work gets none between
// that moment and its signal. Faults are due after a count of requests, and not after a time, which short tests would miss.
type trial struct {
	Config
	mark string // the entry of envMark

	ctx        context.Context // it ends with the first failure, or with the signal, as its cause
	fail       context.CancelCauseFunc
	open       context.Context // it ends when the front closes
	closeFront context.CancelFunc
	clients    sync.WaitGroup // the goroutines of the front
	launchers  sync.WaitGroup // the goroutines of the copies

	mu      sync.Mutex
	changed chan struct{} // closed and replaced when a goroutine may be able to go on
	copies  []*life       // the present life of each, or nil before its first
	doors   map[string]*door
	ports   ports
	routing
	tally
	observed
}

// An interrupt is the cause of a trial's end by a signal.
type interrupt struct{ signal syscall.Signal }

func (i interrupt) Error() string { return i.signal.String() }

// Run returns the exit code of the trial, which it has explained on Stderr. An error means that the command has not run.
func Run(ctx context.Context, config Config) (exit int, err error) {
	t := newTrial(ctx, config)
	hasBegun := false
	cause := t.conduct(func() { hasBegun, exit = true, t.test() })

	if by, ok := errors.AsType[interrupt](cause); ok && !hasBegun {
		return exitBySignal + int(by.signal), nil
	} else if !hasBegun {
		return 0, cause
	}
	return t.judge(exit, cause), nil
}

// conduct starts the copies, calls use if all serve, and ends all processes. It returns why the trial was broken off, or nil.
func (t *trial) conduct(use func()) (cause error) {
	defer t.fail(nil)
	if t.Options.Hub == nil {
		hub := launch.NewForCopies(&t.Options)
		defer hub.Close()
		t.Options.Hub = hub
	}
	t.Options.Hub = &sharedHub{Hub: t.Options.Hub, started: t.Options.Started}

	stopListening := t.listenForSignals()
	if t.begin() == nil {
		t.beginLooks(false)
		use()
	}
	t.end()
	stopListening()
	return context.Cause(t.ctx)
}

func isInterrupt(cause error) bool { return errors.As(cause, new(interrupt)) }

func newTrial(ctx context.Context, config Config) *trial {
	t := &trial{Config: config, mark: envMark + "=" + rand.Text(), changed: make(chan struct{}), doors: map[string]*door{}}
	t.Patience, t.Hold, t.Brief = cmp.Or(t.Patience, defaultPatience), cmp.Or(t.Hold, defaultHold), cmp.Or(t.Brief, defaultBrief)
	t.ctx, t.fail = context.WithCancelCause(ctx)
	t.open, t.closeFront = context.WithCancel(context.WithoutCancel(ctx))

	o := &t.Options
	o.Stdout, o.Stderr = launch.ShareOutputs(o.Stdout, o.Stderr)
	o.Grace = cmp.Or(o.Grace, launch.DefaultGrace)
	if o.Env == nil {
		o.Env = os.Environ()
	}

	count := max(o.Processes, 1)
	t.copies, t.served, t.due = make([]*life, count), make([]load, count), never
	return t
}

// listenForSignals lets the first signal end the trial, until stop is called.
func (t *trial) listenForSignals() (stop func()) {
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		select {
		case received := <-t.Signals:
			t.fail(interrupt{received.(syscall.Signal)})
		case <-stopped:
		}
	}()
	return func() {
		close(stopped)
		<-done
	}
}

// begin returns when all copies serve behind the front.
func (t *trial) begin() error {
	for i := range t.copies {
		if err := t.startCopy(i + 1); err != nil {
			return err
		}
	}
	for i := range t.copies {
		if err := t.awaitServing(i + 1); err != nil {
			return err
		}
	}
	return t.choosePort()
}

// test runs the command beside the faults, and returns its exit code.
func (t *trial) test() (exit int) {
	testing, stopFaults := context.WithCancel(t.ctx)
	var faults sync.WaitGroup
	if len(t.Faults) > 0 {
		t.printf("the faults have the seed %d", t.Seed)
		p := newPlan(t.Seed, t.Faults, len(t.copies))
		first := p.next()
		t.update(func() { t.due, t.turn = first.gap, first.copy-1 }) // so the first victim has served
		faults.Go(func() { t.inflict(testing, first, p) })
	}
	t.serveDoor(&door{}, t.Front)

	if t.Command == "" {
		<-t.ctx.Done()
	} else {
		exit = t.runTests()
	}

	// A copy that is on its way back has to arrive.
	stopFaults()
	faults.Wait()
	t.lookAtRest()
	return exit
}

func (t *trial) runTests() (exit int) {
	if t.Timeout > 0 {
		overdue := time.AfterFunc(t.Timeout, func() {
			t.fail(fmt.Errorf("the command has not ended within %v; -timeout gives it more time", t.Timeout))
		})
		defer overdue.Stop()
	}

	env := slices.Concat(os.Environ(), t.Env, []string{EnvFront + "=" + dialable(t.Front.Addr().String()), t.mark})
	exit, err := runCommand(t.ctx, t.Command, env, &t.Options)
	if err != nil {
		t.fail(fmt.Errorf("cannot run the command: %w", err))
	}
	return exit
}

// end closes the front, and ends all processes.
func (t *trial) end() {
	t.update(t.closeFront) // under mu, no further door opens
	_ = t.Front.Close()
	t.clients.Wait()

	t.stopCopies()
	t.launchers.Wait()
	killMarked(t.mark)
}

// update makes a change that goroutines may wait for.
func (t *trial) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	t.notify()
}

// notify wakes the callers of await. mu is held.
func (t *trial) notify() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// await calls holds with mu until that reports true. It reports false if ctx has ended or the time is over before that.
func (t *trial) await(ctx context.Context, limit time.Duration, holds func() bool) bool {
	// Some conditions change without notice: the age of work, and the role of a standby.
	const recheck = 20 * time.Millisecond

	for began := time.Now(); ctx.Err() == nil; {
		t.mu.Lock()
		ok, changed := holds(), t.changed
		t.mu.Unlock()
		if ok || time.Since(began) > limit {
			return ok
		}

		select {
		case <-changed:
		case <-time.After(recheck):
		case <-ctx.Done():
		}
	}
	return false
}

func (t *trial) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(t.Options.Stderr, "distgear: "+format+"\n", args...)
}
