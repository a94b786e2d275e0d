package taskqueue

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// check compares the machine with the model after an operation.
func (x *model) check() error {
	listed := map[string]int{}
	for t := range x.m.Below(0) {
		listed[t.StateName()]++
	}
	for state, n := range x.m.CountStates() {
		if n != listed[state] {
			return fmt.Errorf("%d tasks are counted as %s, and %d are listed", n, state, listed[state])
		}
	}

	x.admitWaiting() // tasks that wait for room are accepted before anything is leased

	finished, err := x.checkEffects()
	if err != nil {
		return err
	}
	for _, t := range x.tasks {
		if err := x.checkTask(t, finished[t.number]); err != nil {
			return err
		}
	}

	for p := range x.passedOver {
		waits := func(t *modelTask) bool { return t.state == Ready && t.turnTaker() == p.waiting && !x.isBlocked(t) }
		if !slices.ContainsFunc(x.tasks, waits) {
			delete(x.passedOver, p)
		}
	}
	return x.checkNothingIsStuck()
}

// checkEffects checks the effects of an operation, and returns by number how many TaskFinished effects there
// were.
func (x *model) checkEffects() (finished map[uint64]int, err error) {
	type notice struct {
		number uint64
		to     machine.Session
	}
	notified := map[notice]bool{}
	finished = map[uint64]int{}
	defer x.out.Reset()
	for i := range x.out.Effects {
		e := &x.out.Effects[i]
		switch e.Code {
		case StartTask:
			err = x.checkLease(e)
		case RecallLease:
			err = x.checkRecall(e)
		case TaskFinished:
			finished[e.Task.Number]++
			n := notice{e.Task.Number, e.To.Session}
			if notified[n] && !x.resent[e.Task.ID] {
				err = fmt.Errorf("session %d is notified twice of the end of task %d", n.to, n.number)
			}
			notified[n] = true
		}
		if err != nil {
			return nil, err
		}
	}
	return finished, nil
}

// checkTask compares a task with the machine's.
func (x *model) checkTask(t *modelTask, finished int) error {
	task := x.m.byNumber.find(t.number)
	switch {
	case task == nil && t.state != 0:
		return fmt.Errorf("task %d is not there, want state %d", t.number, t.state)
	case task == nil:
		return nil
	case task.State != t.state || task.Epoch != t.epoch || task.Worker() != t.worker || task.ID != t.ID:
		return fmt.Errorf("task %d has state %d and lease %d of %d, want %d and %d of %d", t.number, task.State, task.Epoch, task.Worker(), t.state, t.epoch, t.worker)
	case int(task.losses) != t.losses && t.state < Parked:
		return fmt.Errorf("task %d has %d losses, want %d", t.number, task.losses, t.losses)
	case t.state < Parked && t.ran != (task.lastOutcome() != NeverRan):
		return fmt.Errorf("task %d has the last outcome %d, but ran is %v", t.number, task.lastOutcome(), t.ran)
	case t.ID != "" && t.state == Ended && x.timesEnded[t.number] != 1:
		return fmt.Errorf("task %d has ended %d times", t.number, x.timesEnded[t.number])
	}

	if t.state >= Parked {
		if t.watched && finished == 0 {
			return fmt.Errorf("nobody is notified of the end of task %d", t.number)
		}
		t.watched = false
	}
	return nil
}

// hasCreditFor reports whether a worker may get a task.
func (x *model) hasCreditFor(s machine.Session, t *modelTask) bool {
	w := x.workers[s]
	if w == nil || w.quiet || w.Slots == 0 || len(w.Kinds) > 0 && !slices.Contains(w.Kinds, t.Kind) {
		return false
	}
	leased := len(x.leasedTo(s))
	return leased < w.Slots || !t.strict() && leased < w.Slots+w.Prefetch
}

func (x *model) freeSlots(s machine.Session) int { return x.workers[s].Slots - len(x.leasedTo(s)) }

// running returns how many tasks of a key are leased; with an empty key, how many tasks at all.
func (x *model) running(key string) (n int) {
	for _, t := range x.tasks {
		if t.state == Leased && (key == "" || t.Key == key) {
			n++
		}
	}
	return n
}

// isBlocked reports whether a limit may keep a task's key from getting a lease now.
func (x *model) isBlocked(t *modelTask) bool {
	return t.Key != "" && (x.limits.KeyRunning > 0 && x.running(t.Key) >= x.limits.KeyRunning || x.limits.KeyRate > 0)
}

// strictTaskWaits reports whether a task is ready that cannot be prefetched. Slots are kept for it.
func (x *model) strictTaskWaits() bool {
	return slices.ContainsFunc(x.tasks, func(t *modelTask) bool { return t.state == Ready && t.strict() })
}

// checkLease checks that a new lease is allowed, and applies it to the model.
func (x *model) checkLease(e *Effect[string]) error {
	t, s := x.findNumber(e.Task.Number), e.To.Session
	switch {
	case t == nil || t.state != Ready || e.Lease != Lease{Number: t.number, Epoch: t.epoch + 1}:
		return fmt.Errorf("a task is leased that is not ready: %+v, %+v", e.Lease, t)
	case x.paused:
		return fmt.Errorf("task %d is leased by a paused machine", t.number)
	case !x.hasCreditFor(s, t):
		return fmt.Errorf("task %d is leased to %d, which has no credit", t.number, s)
	case x.limits.Running > 0 && x.running("") >= x.limits.Running:
		return fmt.Errorf("task %d is leased beyond the executor's limit", t.number)
	case t.Key != "" && x.limits.KeyRunning > 0 && x.running(t.Key) >= x.limits.KeyRunning:
		return fmt.Errorf("task %d is leased beyond the limit of its key", t.number)
	}

	for _, check := range []func() error{
		func() error { return x.checkOrder(s, t) },
		func() error { return x.checkEmptiestWorker(s, t) },
		func() error { return x.checkFairness(t) },
	} {
		if err := check(); err != nil {
			return err
		}
	}

	t.state, t.epoch, t.worker, t.lease = Leased, t.epoch+1, s, len(x.leaseTimes)
	x.leaseTimes = append(x.leaseTimes, x.now)
	return x.checkRate()
}

// checkOrder checks that no other task should have been leased to a worker before a task.
func (x *model) checkOrder(s machine.Session, t *modelTask) error {
	for _, o := range x.tasks {
		if o.state != Ready || o == t {
			continue
		}
		if o.turnTaker() == t.turnTaker() && o.order < t.order {
			return fmt.Errorf("task %d is leased before %d", t.number, o.number)
		}
		if o.Priority > t.Priority && x.hasCreditFor(s, o) && !x.limits.Sticky && !x.isBlocked(o) {
			return fmt.Errorf("task %d is leased before %d, which has a higher priority", t.number, o.number)
		}
	}
	return nil
}

// checkEmptiestWorker checks that a task goes to the worker with the most free slots, and that it is
// prefetched only if no slot is free.
func (x *model) checkEmptiestWorker(s machine.Session, t *modelTask) error {
	if x.limits.Sticky {
		return nil
	}
	free := x.freeSlots(s)
	for o := range x.workers {
		if o == s || !x.hasCreditFor(o, t) {
			continue
		}
		if others := x.freeSlots(o); others > free && (others > 0 || !x.strictTaskWaits()) {
			return fmt.Errorf("task %d is leased to %d, and %d has more free slots", t.number, s, o)
		}
	}
	return nil
}

// turnTaker is what takes turns: the tasks of a key, priority and class.
type turnTaker struct {
	key      string
	priority int8
	class    classID
}

func (t *modelTask) turnTaker() turnTaker {
	return turnTaker{t.Key, t.Priority, classID{Kind: t.Kind, Idempotent: t.Idempotent, Lost: t.lost}}
}

// passing says that one had a turn while another waited for one.
type passing struct{ waiting, served turnTaker }

// checkFairness checks that no key has three turns while another waits for one.
func (x *model) checkFairness(t *modelTask) error {
	if x.limits.Sticky || x.limits.KeyRate > 0 {
		return nil
	}
	served := t.turnTaker()
	waiting := map[turnTaker]bool{}
	for _, o := range x.tasks {
		other := o.turnTaker()
		rivals := other.priority == served.priority && other.class == served.class && other.key != served.key
		if o.state != Ready || !rivals || x.isBlocked(o) || waiting[other] {
			continue
		}
		waiting[other] = true
		p := passing{other, served}
		x.passedOver[p]++
		if x.passedOver[p] > 2 {
			return fmt.Errorf("key %q had its turn three times while %q waits", t.Key, o.Key)
		}
	}

	for p := range x.passedOver {
		hadTurn := p.waiting.key == t.Key && p.waiting.priority == t.Priority && (t.Key != "" || p.waiting == served)
		if hadTurn || p.served == served && !waiting[p.waiting] {
			delete(x.passedOver, p)
		}
	}
	return nil
}

// checkRate checks that in no period there are more leases than the executor's rate allows.
func (x *model) checkRate() error {
	if x.limits.Rate == 0 {
		return nil
	}
	burst := cmp.Or(int64(x.limits.Burst), max(x.limits.Rate/10_000, 1))
	for i := len(x.leaseTimes) - 1; i >= 0; i-- {
		n, period := int64(len(x.leaseTimes)-i), x.now-x.leaseTimes[i]
		if n*attemptCost > burst*attemptCost+period*x.limits.Rate {
			return fmt.Errorf("there are %d leases in %d ms", n, period)
		}
	}
	return nil
}

// checkRecall checks that a recalled task waits at its worker, and that another one has a free slot for it.
func (x *model) checkRecall(e *Effect[string]) error {
	t := x.findLeased(e.To.Session, e.Lease)
	switch {
	case t == nil:
		return fmt.Errorf("a lease is recalled that is stale: %+v", e.Lease)
	case t.strict() || t.recalled || t.cancelRequested || t.parkRequested:
		return fmt.Errorf("task %d must not be recalled", t.number)
	case len(x.leasedTo(t.worker)) < 2:
		return fmt.Errorf("task %d is recalled, and is the only one of its worker", t.number)
	}

	t.recalled = true
	for s := range x.workers {
		if s != t.worker && x.hasCreditFor(s, t) && x.freeSlots(s) > 0 {
			return nil
		}
	}
	return fmt.Errorf("task %d is recalled, and no slot is free for it", t.number)
}

// checkNothingIsStuck checks that no task waits that could run.
func (x *model) checkNothingIsStuck() error {
	if x.paused || x.limits.Running > 0 && x.running("") >= x.limits.Running {
		return nil
	}
	if x.limits.Rate > 0 && x.m.Due() != 0 {
		return nil // the tasks may wait for the rate
	}

	slotsAreKept := x.strictTaskWaits()
	for _, t := range x.tasks {
		if t.state != Ready || x.isBlocked(t) || x.limits.Sticky && t.Key != "" {
			continue
		}
		for s, w := range x.workers {
			if x.hasCreditFor(s, t) && (x.freeSlots(s) > 0 || !slotsAreKept) && w.Bytes == 0 {
				return fmt.Errorf("task %d waits, and %d has credit", t.number, s)
			}
		}
	}
	return nil
}
