package taskqueue

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// model is a machine and, beside it, what is obviously true of it: a list of tasks, and what each worker can
// do. Each operation is done to both. Then check compares the states of the tasks, and makes sure that each
// new lease is allowed and that nothing waits that could run.
type model struct {
	m   *Machine[string]
	out Out[string]
	log []string // the operations

	now     int64
	limits  Limits
	paused  bool
	tasks   []*modelTask // by number
	waiting []*modelSubmission
	workers map[machine.Session]*modelWorker
	request uint64

	frontOrder int // of the last task that was queued in front; it decreases
	backOrder  int // of the last task that was queued at the end

	leaseTimes []int64         // for rates
	passedOver map[passing]int // for fairness
	timesEnded map[uint64]int  // by number, less retries
	resent     map[string]bool // IDs that were submitted again: their submitter is notified twice
}

type modelTask struct {
	Spec
	number   uint64
	state    State // 0: it is forgotten
	epoch    uint32
	worker   machine.Session
	since    int64
	attempts int
	losses   int
	lost     bool // it is leased to free slots only
	ran      bool // its last attempt ran or was lost
	watched  bool
	order    int // of ready tasks: lower ones go first
	lease    int // index in model.leaseTimes

	cancelRequested, parkRequested, recalled bool
}

// strict reports whether a task is leased to free slots only.
func (t *modelTask) strict() bool { return !t.Idempotent || t.lost }

func (t *modelTask) currentLease() Lease { return Lease{Number: t.number, Epoch: t.epoch} }

// isUnfinished reports whether a task has not ended.
func (t *modelTask) isUnfinished() bool { return t.state >= Delayed && t.state <= Parked }

type modelSubmission struct {
	session machine.Session
	specs   []Spec // that wait for room
}

type modelWorker struct {
	Offer
	quiet bool
	taken []uint64 // tasks that were leased to others because it is quiet
}

func newModel(l Limits) *model {
	return &model{
		m: New[string](l, 0), limits: l, workers: map[machine.Session]*modelWorker{},
		passedOver: map[passing]int{}, timesEnded: map[uint64]int{}, resent: map[string]bool{},
	}
}

// clone returns a copy that shares nothing that changes.
func (x *model) clone() *model {
	c := *x
	c.m = New[string](Limits{}, 0)
	if err := c.m.Restore(snapshotOf(x.m), parseText); err != nil {
		panic(fmt.Sprint(err, x.log))
	}
	c.out = Out[string]{}
	c.tasks = make([]*modelTask, len(x.tasks))
	for i, t := range x.tasks {
		task := *t
		c.tasks[i] = &task
	}
	c.waiting = slices.Clone(x.waiting)
	c.workers = map[machine.Session]*modelWorker{}
	for s, w := range x.workers {
		worker := *w
		worker.taken = slices.Clone(w.taken)
		c.workers[s] = &worker
	}
	c.leaseTimes, c.log = slices.Clone(x.leaseTimes), slices.Clip(x.log)
	c.passedOver, c.timesEnded, c.resent = maps.Clone(x.passedOver), maps.Clone(x.timesEnded), maps.Clone(x.resent)
	return &c
}

// replaceByRestored goes on with a machine that was read from a snapshot of the present one.
func (x *model) replaceByRestored() error {
	b := snapshotOf(x.m)
	m := New[string](Limits{}, 0)
	if err := m.Restore(b, parseText); err != nil {
		return err
	}
	x.m = m
	if !bytes.Equal(snapshotOf(m), b) {
		return errors.New("a restored state is written as other bytes")
	}
	return nil
}

// logf records an operation, for the report of a failure.
func (x *model) logf(format string, args ...any) {
	x.log = append(x.log, fmt.Sprintf("%d: ", x.now)+fmt.Sprintf(format, args...))
}

func (x *model) history() string { return strings.Join(x.log, "\n") }

func (x *model) findNumber(n uint64) *modelTask {
	if n == 0 || n > uint64(len(x.tasks)) {
		return nil
	}
	return x.tasks[n-1]
}

func (x *model) findID(id string) *modelTask {
	for _, t := range x.tasks {
		if t.ID == id && t.state != 0 {
			return t
		}
	}
	return nil
}

// known returns the tasks that are not forgotten.
func (x *model) known() (tasks []*modelTask) {
	for _, t := range x.tasks {
		if t.state != 0 {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// findLeased returns the task that a worker has under a lease; nil: the lease is stale.
func (x *model) findLeased(s machine.Session, l Lease) *modelTask {
	t := x.findNumber(l.Number)
	if t == nil || t.state != Leased || t.epoch != l.Epoch || t.worker != s {
		return nil
	}
	return t
}

// leased returns the leased tasks, the one that was leased first is first.
func (x *model) leased() (tasks []*modelTask) {
	for _, t := range x.tasks {
		if t.state == Leased {
			tasks = append(tasks, t)
		}
	}
	slices.SortFunc(tasks, func(a, b *modelTask) int { return cmp.Compare(a.lease, b.lease) })
	return tasks
}

// leasedTo returns the tasks of a worker, the one that was leased last is first.
func (x *model) leasedTo(s machine.Session) (tasks []*modelTask) {
	for _, t := range slices.Backward(x.leased()) {
		if t.worker == s {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// The operations follow. Each is done to the model and to the machine.

func (x *model) submit(s machine.Session, wait bool, specs ...Spec) error {
	x.request++
	who := machine.Who{Session: s, Req: x.request}
	x.logf("submit %v %+v", who, specs)
	var items []Item[string]
	for _, spec := range specs {
		items = append(items, Item[string]{Task: &Task[string]{}, Spec: spec, Val: "in"})
	}
	n, waits := x.m.Submit(&x.out, who, SubmitOptions{Wait: wait, Watch: true}, items)

	want := 0
	for want < len(specs) && len(x.waiting) == 0 && x.accept(specs[want]) {
		want++
	}
	if n != want || waits != (wait && want < len(specs)) {
		return fmt.Errorf("%d tasks are accepted, waits is %v; want %d", n, waits, want)
	}
	if waits {
		x.waiting = append(x.waiting, &modelSubmission{s, specs[want:]})
	}
	return x.check()
}

// accept adds a task, and reports whether there was room for it.
func (x *model) accept(s Spec) bool {
	if known := x.findID(s.ID); known != nil {
		x.resent[s.ID] = true
		if known.state < Parked {
			known.watched = true
		}
		return true
	}
	unfinished := 0
	for _, t := range x.tasks {
		if t.isUnfinished() {
			unfinished++
		}
	}
	if x.limits.Capacity > 0 && unfinished >= x.limits.Capacity {
		return false
	}

	t := &modelTask{Spec: s, number: uint64(len(x.tasks)) + 1, watched: true}
	x.tasks = append(x.tasks, t)
	switch {
	case s.Deadline != 0 && s.Deadline <= x.now:
		x.end(t)
	case s.NotBefore > x.now:
		t.state, t.since = Delayed, s.NotBefore
	default:
		x.enqueue(t, false)
	}
	return true
}

// admitWaiting accepts waiting tasks while there is room.
func (x *model) admitWaiting() {
	for len(x.waiting) > 0 {
		s := x.waiting[0]
		for len(s.specs) > 0 && x.accept(s.specs[0]) {
			s = &modelSubmission{s.session, s.specs[1:]} // a clone of the model may share s
			x.waiting[0] = s
		}
		if len(s.specs) > 0 {
			return
		}
		x.waiting = x.waiting[1:]
	}
}

func (x *model) enqueue(t *modelTask, front bool) {
	t.state, t.worker = Ready, 0
	x.backOrder++
	t.order = x.backOrder
	if front {
		x.frontOrder--
		t.order = x.frontOrder
	}
}

func (x *model) end(t *modelTask) {
	t.state, t.worker, t.since = Ended, 0, x.now
	x.timesEnded[t.number]++
	if t.ID == "" {
		t.state = 0
	}
}

func (x *model) setOffer(s machine.Session, o Offer) error {
	x.logf("offer %d %+v", s, o)
	w := x.workers[s]
	if w == nil {
		w = &modelWorker{}
		x.workers[s] = w
	}
	w.Offer = o
	x.clearQuiet(s)
	x.m.SetOffer(&x.out, s, o)
	return x.check()
}

func (x *model) clearQuiet(s machine.Session) {
	w := x.workers[s]
	if w == nil {
		return
	}
	for _, n := range w.taken {
		if t := x.findNumber(n); t.state > 0 && t.state < Parked && t.losses > 0 {
			t.losses--
		}
	}
	w.quiet, w.taken = false, nil
}

func (x *model) report(s machine.Session, l Lease, o Outcome, permanent bool) error {
	x.logf("report %d %v %d %v", s, l, o, permanent)
	stale := x.m.HandleReports(&x.out, s, []Report[string]{{Lease: l, Outcome: o, Permanent: permanent, Val: "out"}})
	t := x.findLeased(s, l)
	if (stale == 0) != (t != nil) {
		return fmt.Errorf("%d reports are stale, want %v", stale, t == nil)
	}

	if t != nil {
		t.worker, t.recalled = 0, false
		t.attempts++
		switch {
		case o == OK, t.cancelRequested:
			x.end(t)
		case t.parkRequested, o == Unknown && !t.Idempotent:
			t.state = Parked
		case permanent, t.attempts > int(t.Retries), o == Dirty && !t.Idempotent:
			x.end(t)
		default:
			t.state, t.since = Delayed, x.now+defaultPause(t.number, uint16(t.attempts))
		}
		if o != OK {
			t.ran = o != NeverRan
		}
		t.cancelRequested, t.parkRequested = false, false
	}
	x.clearQuiet(s)
	return x.check()
}

func (x *model) returnLease(s machine.Session, l Lease) error {
	x.logf("return %d %v", s, l)
	x.m.ReturnLeases(&x.out, s, []Lease{l})
	if t := x.findLeased(s, l); t != nil {
		t.worker, t.recalled = 0, false
		x.makeReadyAgain(t)
	}
	x.clearQuiet(s)
	return x.check()
}

// makeReadyAgain decides about a task that lost its lease and may run again.
func (x *model) makeReadyAgain(t *modelTask) {
	switch {
	case t.cancelRequested:
		x.end(t)
	case t.parkRequested:
		t.state = Parked
	case t.Deadline != 0 && t.Deadline <= x.now:
		x.end(t)
	default:
		x.enqueue(t, true)
	}
	t.cancelRequested, t.parkRequested = false, false
}

// loseLease ends the lease of a task whose worker is lost or quiet.
func (x *model) loseLease(t *modelTask, died bool) {
	t.worker, t.recalled = 0, false
	t.ran = true
	if died {
		t.losses++
	}
	if !t.cancelRequested && !t.parkRequested {
		if !t.Idempotent || t.losses >= cmp.Or(x.limits.MaxLosses, 3) {
			t.state = Parked
			return
		}
		t.lost = t.lost || died
	}
	x.makeReadyAgain(t)
}

// endSession expires a session or, if stops is true, lets its worker stop.
func (x *model) endSession(s machine.Session, stops bool) error {
	x.logf("end %d %v", s, stops)
	for _, t := range x.leasedTo(s) {
		x.loseLease(t, !stops)
	}
	delete(x.workers, s)
	if stops {
		x.m.RemoveWorker(&x.out, s, "")
	} else {
		x.waiting = slices.DeleteFunc(x.waiting, func(w *modelSubmission) bool { return w.session == s })
		x.m.ExpireSession(&x.out, s, "")
	}
	return x.check()
}

func (x *model) markQuiet(s machine.Session) error {
	x.logf("quiet %d", s)
	if w := x.workers[s]; w != nil && !w.quiet {
		w.quiet = true
		for _, t := range x.leasedTo(s) {
			if t.Idempotent {
				w.taken = append(w.taken, t.number)
				x.loseLease(t, true)
			}
		}
	}
	x.m.MarkQuiet(&x.out, s, "")
	return x.check()
}

func (x *model) markHeard(s machine.Session) error {
	x.logf("heard %d", s)
	x.clearQuiet(s)
	x.m.MarkHeard(&x.out, s)
	return x.check()
}

func (x *model) cancel(t *modelTask) error {
	x.logf("cancel %d", t.number)
	err := x.m.Cancel(&x.out, x.m.byNumber.find(t.number))
	switch t.state {
	case Ended:
		if !errors.Is(err, ErrEnded) {
			return fmt.Errorf("an ended task is cancelled: %w", err)
		}
		err = nil
	case Leased:
		t.cancelRequested = true
	default:
		x.end(t)
	}
	return cmp.Or(err, x.check())
}

func (x *model) park(t *modelTask) error {
	x.logf("park %d", t.number)
	err := x.m.Park(&x.out, x.m.byNumber.find(t.number), "because")
	switch t.state {
	case Ended:
		if !errors.Is(err, ErrEnded) {
			return fmt.Errorf("an ended task is parked: %w", err)
		}
		err = nil
	case Leased:
		t.parkRequested = true
	default:
		t.state = Parked
	}
	return cmp.Or(err, x.check())
}

func (x *model) retry(t *modelTask) error {
	x.logf("retry %d", t.number)
	task := x.m.byNumber.find(t.number)
	failed := t.state == Ended && task.Outcome != OK
	err := x.m.Retry(&x.out, task)
	if t.state != Parked && !failed {
		if !errors.Is(err, ErrNotRetried) {
			return fmt.Errorf("a task in state %d is retried: %w", t.state, err)
		}
		return x.check()
	}
	if err != nil {
		return err
	}

	if failed {
		x.timesEnded[t.number]--
	}
	t.attempts, t.losses = 0, 0
	if t.Deadline <= x.now {
		t.Deadline = 0
	}
	x.enqueue(t, false)
	return x.check()
}

func (x *model) setPaused(paused bool) error {
	x.logf("paused %v", paused)
	x.paused = paused
	if paused {
		x.m.Pause("test")
	} else {
		x.m.Resume(&x.out)
	}
	return x.check()
}

func (x *model) configure(l Limits) error {
	x.logf("configure %+v", l)
	if l.Rate != x.limits.Rate { // the bucket is full again: earlier leases do not count
		leased := x.leased()
		x.leaseTimes = x.leaseTimes[:0]
		for _, t := range leased {
			t.lease = len(x.leaseTimes)
			x.leaseTimes = append(x.leaseTimes, -1<<40)
		}
	}

	// checkFairness counts no turns while Sticky or KeyRate is set, and the machine may reorder the
	// keys when such a limit is lifted. So the counts from before say nothing about what follows.
	if x.limits.Sticky || x.limits.KeyRate > 0 {
		clear(x.passedOver)
	}
	x.limits = l
	x.m.Configure(&x.out, l)
	return x.check()
}

func (x *model) tick(to int64) error {
	x.now = max(x.now, to)
	x.logf("tick")
	for _, at := range x.dueTimes() { // one after the other, as the machine does it
		for _, t := range x.tasks {
			if x.dueTime(t) != at {
				continue
			}
			switch {
			case t.state == Ended:
				t.state = 0
			case t.Deadline != 0 && t.Deadline <= x.now:
				x.end(t)
			default:
				x.enqueue(t, t.epoch > 0)
			}
		}
	}

	x.m.Tick(&x.out, x.now)
	for due := x.m.Due(); due != 0 && due <= x.now; due = x.m.Due() {
		x.m.Tick(&x.out, x.now)
	}
	return x.check()
}

// dueTime returns when a task has something to do by itself; 0: never.
func (x *model) dueTime(t *modelTask) int64 {
	switch {
	case t.state == Delayed && t.Deadline != 0:
		return min(t.since, t.Deadline)
	case t.state == Delayed:
		return t.since
	case t.state == Ready:
		return t.Deadline
	case t.state == Ended:
		return t.since + cmp.Or(t.Retain, x.limits.Retain, 60_000)
	}
	return 0
}

// dueTimes returns the times until now at which tasks have something to do.
func (x *model) dueTimes() (times []int64) {
	for _, t := range x.tasks {
		if at := x.dueTime(t); at != 0 && at <= x.now {
			times = append(times, at)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// defaultPause is the pause of a task without a Backoff, in ms. Replicas of all releases must agree on it.
func defaultPause(number uint64, attempt uint16) int64 {
	d := min(5000, int64(50)<<min(attempt-1, 7))
	return d/2 + int64(scatter(number<<16|uint64(attempt))%uint64(d-d/2+1))
}
