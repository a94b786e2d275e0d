package runs

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// The function that computes a step's input is user code: it may block, panic or end its goroutine.
// So it runs neither where a report arrives nor on the handler's goroutine, but in a task of the
// node's pool. A drive has at most one such task, and only while a goroutine is in await.

// maxComputeDelay is how long computing an input may take before a durable run stops holding
// results back to journal them together with the attempts that follow.
const maxComputeDelay = time.Millisecond

// maxInputBuffer is about how many bytes of computed inputs share one allocation.
const maxInputBuffer = 4 << 10

// requestInput has a step's input computed, and the step dispatched afterwards.
func (d *drive) requestInput(i int) {
	d.beginQueue(i)
	d.steps[i].waiting = true
	if !d.replaying() {
		d.toCompute = append(d.toCompute, i)
		d.startComputing()
	}
}

func (d *drive) startComputing() {
	if d.computing || !d.awaiting || len(d.toCompute) == 0 {
		return
	}

	d.computing = true
	if pool := d.run.host.Pool; pool != nil {
		pool.Go((*inputTask)(d))
	} else {
		go (*inputTask)(d).Run()
	}
}

// inputTask is a drive in its role as a runner.Task.
type inputTask drive

// Run computes inputs until none is left.
func (t *inputTask) Run() {
	d := (*drive)(t)
	d.run.mu.Lock()
	defer d.finishComputing()

	for len(d.toCompute) > 0 && !d.ownerStopped() {
		i := d.toCompute[0]
		d.toCompute = d.toCompute[:copy(d.toCompute, d.toCompute[1:])]
		if d.steps[i].waiting { // else it was cancelled
			d.computeInput(i)
		}
		d.flushJournal()
	}
}

// finishComputing ends an inputTask, also one whose goroutine the user's function has ended, and
// unlocks the run.
func (d *drive) finishComputing() {
	d.flushJournal()
	d.computing = false
	if !d.ownerStopped() {
		d.startComputing()
	}

	select {
	case <-d.run.host.Stop:
		d.wake.Signal()
	default:
		if d.machine.Settled() || d.ownerStopped() {
			d.wake.Signal()
		}
	}
	d.run.mu.Unlock()
}

func (d *drive) ownerStopped() bool { return d.run.durable != nil && d.run.durable.stopErr != nil }

func (d *drive) flushJournal() {
	if ds := d.run.durable; ds != nil {
		ds.flush(time.Now())
	}
}

// computeInput calls the user's function for a step's input, with the run unlocked, and dispatches
// the step.
func (d *drive) computeInput(i int) {
	if len(d.inputs) > maxInputBuffer {
		d.inputs = nil
	}
	s, soon, began := d.plan.Steps[i], d.computesSoon, time.Now()
	d.computesSoon = false // flush must not wait for user code

	var b []byte
	var err error
	returned := false
	d.run.mu.Unlock()
	defer func() {
		if !returned {
			err = inputPanicked(recover())
		}
		d.run.mu.Lock()
		d.now = time.Now()
		d.computesSoon = soon && d.now.Sub(began) < maxComputeDelay

		d.handleInput(i, b, err)
		d.applyEffects()
		d.run.markChanged()
	}()

	b, err = s.AppendInput(d.inputs)
	returned = true
}

// handleInput dispatches a step whose input was appended to d.inputs, giving b, or fails the step.
func (d *drive) handleInput(i int, b []byte, err error) {
	t := &d.steps[i]
	switch {
	case !t.waiting || d.ownerStopped(): // cancelled or stopped meanwhile
		return
	case err == nil && d.machine.Phase() != plan.Forward: // a step failed meanwhile: no step starts any more
		err = fault.ErrCancelled
	case err != nil:
		err = fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}

	t.waiting = false
	if err != nil {
		d.journalNotSent(i, false, err)
		d.finishStep(i, plan.NeverRan, true, err)
		return
	}

	d.inputs, d.plan.Steps[i].Input = b, b[len(d.inputs):len(b):len(b)]
	d.dispatch(i)
}

// computeApart computes a step's input on a new goroutine, and waits for it.
func computeApart(s *Step) ([]byte, error) {
	var b []byte
	var err error
	done := make(chan struct{})
	go func() {
		returned := false
		defer close(done)
		defer func() {
			if !returned {
				err = inputPanicked(recover())
			}
		}()

		b, err = s.AppendInput(nil)
		returned = true
	}()

	<-done
	return b, err
}

// inputPanicked returns the error of an input function that has panicked with v or, if v is nil, has
// ended its goroutine.
func inputPanicked(v any) error {
	return fmt.Errorf("its input: %w", fault.Recovered(v, debug.Stack()))
}
