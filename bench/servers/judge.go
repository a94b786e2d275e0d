package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"
	"time"
)

// A deployment is the copies of a server, as the judge handles them.
type deployment interface {
	address(i int) string

	// start starts copies of build 0 or 1, and returns when all running copies serve.
	start(build int, which ...int) error

	// stop returns when the copies have ended.
	stop(signal syscall.Signal, which ...int) error

	// serving returns the first copy, in turn from the given one, that is no standby.
	serving(from int) (int, error)

	// crashed returns an error if a copy has ended by itself.
	crashed() error

	// reset ends all copies. Those that start later have a new state.
	reset() error

	note(text string)
	servedBy() string
}

// A step stops some copies under load, and starts them again. The zero step has only the load.
type step struct {
	signal syscall.Signal
	which  []int

	skipsStandbys bool // if the single copy in which is a standby, the step stops the active copy instead
}

func (s step) String() string {
	name := map[syscall.Signal]string{syscall.SIGTERM: "SIGTERM", syscall.SIGKILL: "SIGKILL"}[s.signal]
	switch len(s.which) {
	case 0:
		return "no fault"
	case 1:
		return fmt.Sprintf("%s of copy %d", name, s.which[0])
	}
	return name + " of all copies"
}

// A phase gets one verdict.
type phase struct {
	name  string
	build int // of the copies that its steps start
	steps []step
}

// phases returns the phases in their order. Kills come last, so that what they leave behind spoils no other
// verdict. The active copy keeps its role until it ends, so three steps in turn strike it at least once.
// The last phase kills each copy, then a serving copy as often as kills says, and then all.
func phases(kills int) []phase {
	inTurn := func(signal syscall.Signal) (steps []step) {
		for i := range copies {
			steps = append(steps, step{signal: signal, which: []int{i}})
		}
		return steps
	}
	ofAll := func(signal syscall.Signal) []step { return []step{{signal: signal, which: allCopies}} }

	return []phase{
		{"concurrent", 0, make([]step, 2)},
		{"sigterm", 0, inTurn(syscall.SIGTERM)},
		{"upgrade", 1, inTurn(syscall.SIGTERM)},
		{"restart", 1, ofAll(syscall.SIGTERM)},
		{"kill", 1, slices.Concat(inTurn(syscall.SIGKILL), killsOfServing(kills), ofAll(syscall.SIGKILL))},
	}
}

func killsOfServing(kills int) (steps []step) {
	for i := range kills {
		steps = append(steps, step{signal: syscall.SIGKILL, which: []int{i % copies}, skipsStandbys: true})
	}
	return steps
}

// A model is the clients of one kind of server, and what they know. Its functions return an error for what one
// process could not have shown them. Any of them may be nil.
type model struct {
	// story is a few requests of one client. Several run at once, before and during each fault.
	story func() error

	// Each span begins something while all copies serve, and returns the check for when they serve again.
	spans []span

	// pause is the first pause between a client's stories. Zero means 10 ms.
	pause time.Duration
}

type span func() (after func() error, err error)

// A judge runs phases on a deployment.
type judge struct {
	deployment deployment
	newModel   func(*trial) model
	patience   time.Duration
	linger     time.Duration // how long a crash may take to show
	dir        string
	salt       string // see trial
	report     io.Writer

	trial    *trial // nil until the copies have started, and after a wrong phase
	model    model
	build    int
	servedBy string // empty if the copies have never served
}

// run reports a verdict for each phase, and returns the names of the wrong ones. It gives up if the server does
// not start at all.
func (j *judge) run(all []phase) (wrong []string) {
	for _, p := range all {
		began := time.Now()
		evidence, err := j.runPhase(p)
		if err == nil {
			fmt.Fprintf(j.report, "%-10s  right  %s, in %.1f s\n", p.name, evidence, time.Since(began).Seconds())
			continue
		}

		// The next phase gets a new state, so that its verdict is its own.
		fmt.Fprintf(j.report, "%-10s  WRONG  %v\n", p.name, err)
		wrong, j.trial = append(wrong, p.name), nil
		if j.servedBy == "" {
			return append(wrong, "start")
		}
	}
	return wrong
}

func (j *judge) runPhase(p phase) (evidence string, err error) {
	if j.trial == nil {
		if err := j.begin(); err != nil {
			return "", fmt.Errorf("at the start: %w", err)
		}
	}

	t := j.trial
	t.answered.Store(0)
	t.broken.Store(0)
	j.build = p.build
	for n, s := range p.steps {
		if s.skipsStandbys {
			i, err := j.deployment.serving(s.which[0])
			if err != nil {
				return "", cmp.Or(j.deployment.crashed(), err)
			}
			s.which = []int{i}
		}
		j.deployment.note(p.name + ": " + s.String())
		err := j.runStep(s)

		// A crash explains whatever the clients have seen. They notice it before the copy's launcher has exited.
		if err != nil {
			eventually(j.linger, func() error {
				if j.deployment.crashed() == nil {
					return err
				}
				return nil
			})
		}
		if err = cmp.Or(j.deployment.crashed(), err); err != nil {
			j.deployment.note("WRONG: " + err.Error())
			return "", fmt.Errorf("step %d, %v: %w", n+1, s, err)
		}
	}
	return fmt.Sprintf("%d steps, %d answers and messages, %d broken", len(p.steps), t.answered.Load(), t.broken.Load()), nil
}

func (j *judge) begin() error {
	if err := j.deployment.reset(); err != nil {
		return err
	}
	j.deployment.note("a new state")
	if err := j.deployment.start(j.build, allCopies...); err != nil {
		return err
	}

	j.servedBy = j.deployment.servedBy()
	j.trial = newTrial(j.deployment, j.patience, j.dir)
	j.trial.salt = j.salt
	j.model = j.newModel(j.trial)
	return nil
}

func (j *judge) runStep(s step) error {
	t := j.trial
	t.hasFault, t.kills = len(s.which) > 0, s.signal == syscall.SIGKILL
	defer t.cleanUp()

	checks := []func() error{t.checkCells}
	for _, begin := range j.model.spans {
		after, err := begin()
		if err != nil {
			return fmt.Errorf("before it: %w", err)
		}
		checks = append(checks, after)
	}

	t.disturbed.Store(t.hasFault)
	err := j.underLoad(func() error {
		if !t.hasFault {
			return nil
		}
		if len(s.which) == 1 {
			t.leaving.Store(&departure{s.which[0], time.Now()})
		}
		err := j.deployment.stop(s.signal, s.which...)
		if t.leaving.Store(nil); err != nil {
			return err
		}
		return j.deployment.start(j.build, s.which...)
	})
	t.disturbed.Store(false)
	if err != nil {
		return err
	}

	t.closeIdleConnections() // the fault may have broken them
	for _, check := range checks {
		if err := check(); err != nil {
			return fmt.Errorf("after it: %w", err)
		}
	}
	return nil
}

// underLoad calls fault while clients run stories. Their pauses grow, so that requests are in flight when the
// fault strikes, and a slow start of a copy costs little.
func (j *judge) underLoad(fault func() error) error {
	if j.model.story == nil {
		return fault()
	}

	const clients, leastStories = 4, 3
	errs, over := make([]error, clients), make(chan struct{})
	var warm, running sync.WaitGroup
	for i := range clients {
		warm.Add(1)
		running.Go(func() {
			isWarm := sync.OnceFunc(warm.Done)
			defer isWarm()

			pause := cmp.Or(j.model.pause, 10*time.Millisecond)
			for stories := 1; ; stories++ {
				if errs[i] = j.trial.excuse(j.model.story()); errs[i] != nil {
					return
				}
				isWarm()
				if stories < leastStories {
					continue
				}
				select {
				case <-over:
					return
				case <-time.After(pause):
					pause = min(2*pause, time.Second)
				}
			}
		})
	}

	warm.Wait()
	err := fault()
	close(over)
	running.Wait()
	return cmp.Or(err, cmp.Or(errs...))
}

// summarize returns the verdict on the whole.
func summarize(wrong []string) string {
	switch {
	case len(wrong) == 0:
		return "right"
	case slices.Equal(wrong, []string{"kill"}):
		return "right but for kill -9"
	}
	return "WRONG"
}

// eventually calls check until it returns nil or the time is over, and returns its last error. An error that
// wraps errFinal ends the wait at once.
func eventually(patience time.Duration, check func() error) error {
	end := time.Now().Add(patience)
	for pause := 2 * time.Millisecond; ; pause = min(pause*5/4, 500*time.Millisecond) {
		err := check()
		if err == nil || errors.Is(err, errFinal) {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("for %v: %w", patience, err)
		}
		time.Sleep(pause)
	}
}

var errFinal = errors.New("without a fault")
