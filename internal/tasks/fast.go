package tasks

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/nodeapi"
	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/internal/transport"
)

// me is the session of this process with its own machine: it submits and watches.
const me machine.Session = 1

// FastQueue is the Queue whose queue is in this process. Workers are in this process,
// or elsewhere, by links. What is queued is lost with this process.
//
// A process that is alone runs the tasks itself, with as many slots as it has
// processors, as long as nobody works for the executor here.
type FastQueue struct {
	room     *nodeapi.Node
	name     string
	refuse   bool
	origin   uint64 // of the names of its tasks
	limited  bool   // tasks do not start as soon as a slot is free
	capacity int
	start    time.Time
	telling  atomic.Int64 // jobs that have ended, and were not told so yet
	asked    atomic.Bool  // there is idle

	mu       sync.Mutex
	m        *taskqueue.Machine[*Job]
	out      taskqueue.Out[*Job]
	one      [1]taskqueue.Item[*Job]
	reports  [1]taskqueue.Report[*Job]
	scratch  []byte // of inputs on their way
	benches  map[machine.Session]*bench
	session  machine.Session // the last one that was given
	self     *bench          // that runs tasks as long as nobody works here; nil: not alone
	working  int             // benches of this process but self
	straight bool            // see straight.go
	adopt    bool            // what the machine leases runs already
	paused   bool
	lives    map[transport.ID]*life
	pending  int           // tasks that were accepted and have not ended
	idle     chan struct{} // closed when pending is 0; nil: nobody waits
	req      uint64
	waits    map[uint64]*wait
	batches  map[uint64]func(BatchEnd)
	ended    []*Job   // to be told once mu is free
	over     []func() // batches, told after those
	closed   error    // why it takes no more tasks
	left     bool     // the node leaves, or has left
	dropped  bool     // what has not started is ended by closed
	due      int64    // when the timer fires; 0: it does not
	timer    *time.Timer
	looked   lookedAt
	ctx      context.Context // until the node has left
	quit     context.CancelFunc
	expected map[string]*expected // by batch
}

// wait is a submission in line.
type wait struct {
	done chan struct{} // closed when all is in, or the line was dropped
	jobs []*Job
	in   int // of jobs: so many were taken up, and looked at
}

// NewFastQueue returns an empty queue. refuse: it refuses tasks when it is full,
// instead of letting submitters wait. It does no I/O.
func NewFastQueue(r *nodeapi.Node, name string, l Limits, refuse bool) *FastQueue {
	f := &FastQueue{
		room: r, name: name, refuse: refuse, limited: l.Rate > 0 || l.Running > 0, capacity: l.Capacity, start: time.Now(), m: taskqueue.New[*Job](l, 0), session: me,
		benches: map[machine.Session]*bench{}, lives: map[transport.ID]*life{}, waits: map[uint64]*wait{}, batches: map[uint64]func(BatchEnd){}, expected: map[string]*expected{},
	}
	f.ctx, f.quit = context.WithCancel(context.Background())
	if r.Links != nil {
		f.origin = uint64(r.Links.ID())
		r.SetRawHandler(KindProgress+name, f.progress)
	} else {
		f.origin = rand.Uint64()
		f.self = f.seatLocked(NewWorker(r, runtime.GOMAXPROCS(0), nil, true))
		f.offeredLocked(f.self)
		f.self.here.OnOfferChange(func() { f.offered(f.self) })
		f.open()
	}
	r.AddListener((*guest)(f))
	queuesOf(r).add(f)
	f.look()
	return f
}

// now is the time of the machine: ms, from 1.
func (f *FastQueue) now() int64 { return time.Since(f.start).Milliseconds() + 1 }

// spec is what the machine is told of a job.
func (f *FastQueue) item(j *Job, now int64) taskqueue.Item[*Job] {
	if j.entry == nil {
		j.entry = &entry{}
	}
	s := j.Spec()
	if s.NotBefore != 0 {
		s.NotBefore += now + 1 // now is rounded down
	}
	if s.Deadline != 0 {
		s.Deadline += now
	}
	return taskqueue.Item[*Job]{Task: &j.task, Spec: s, Val: j}
}

// Submit implements Queue.
func (f *FastQueue) Submit(ctx context.Context, j *Job) error {
	if f.submit(j) {
		return nil
	}
	f.mu.Lock()
	f.gather()
	if f.closed != nil {
		f.mu.Unlock()
		return f.closed
	}
	now := f.now()
	f.m.Advance(now)
	f.one[0] = f.item(j, now)
	f.req++
	who := machine.Who{Session: me, Req: f.req}
	n, waits := f.m.Submit(&f.out, who, taskqueue.SubmitOptions{Wait: !f.refuse, Watch: true}, f.one[:])
	f.one[0] = taskqueue.Item[*Job]{}
	if waits {
		_, err := f.inLine(ctx, who, []*Job{j}, 0)
		return err
	}
	if n == 0 {
		f.unlock()
		return ErrFull
	}
	if j.task.Number != 0 {
		f.accepted(j)
		f.unlock()
		return nil
	}
	err := f.known(j)
	f.unlock()
	return err
}

// accepted counts a job that was taken up.
func (f *FastQueue) accepted(j *Job) {
	j.name = name{f.origin, j.task.Number}
	if !j.counted && !j.gone {
		j.counted = true
		f.pending++
	}
}

// known makes j a second handle of the task with its ID; an error: it was refused.
func (f *FastQueue) known(j *Job) error {
	t := f.m.Find(j.id)
	if t == nil || t.Kind() != j.spec.Kind {
		return fmt.Errorf("%w: a task with the ID %q is there, of another action: give another ID", fault.ErrConflict, j.id)
	}
	if t.Val != j {
		j.leader, j.same = t.Val, t.Val
		t.Val.Notify(j)
	}
	return nil
}

// SubmitAll implements Queue.
func (f *FastQueue) SubmitAll(ctx context.Context, js []*Job) (int, error) {
	if f.submit(js...) {
		return len(js), nil
	}
	f.mu.Lock()
	f.gather()
	if f.closed != nil {
		f.mu.Unlock()
		return 0, f.closed
	}
	now := f.now()
	f.m.Advance(now)
	items := make([]taskqueue.Item[*Job], len(js))
	for i, j := range js {
		items[i] = f.item(j, now)
	}
	f.req++
	who := machine.Who{Session: me, Req: f.req}
	n, waits := f.m.Submit(&f.out, who, taskqueue.SubmitOptions{Wait: !f.refuse, Watch: true}, items)
	f.taken(js[:n])
	if waits {
		return f.inLine(ctx, who, js, n)
	}
	f.unlock()
	if n < len(js) {
		return n, ErrFull
	}
	return n, nil
}

// taken looks at what the machine did with jobs that it took.
func (f *FastQueue) taken(js []*Job) {
	for _, j := range js {
		if j.task.Number != 0 {
			f.accepted(j)
		} else if err := f.known(j); err != nil {
			j.End(err)
		}
	}
}

// inLine waits until there is room for what is behind the first in of js. It is
// called with mu held, and unlocks it. It tells how many were taken up.
func (f *FastQueue) inLine(ctx context.Context, who machine.Who, js []*Job, in int) (int, error) {
	w := &wait{done: make(chan struct{}), jobs: js, in: in}
	f.waits[who.Req] = w
	f.unlock()
	err := Await(ctx, w.done)
	f.mu.Lock()
	defer f.unlock()
	if f.waits[who.Req] == w {
		f.m.Advance(f.now())
		f.abandon(who, w)
	}
	if w.in == len(js) {
		return w.in, nil
	}
	if f.closed != nil && err == nil {
		return w.in, f.closed
	}
	return w.in, fmt.Errorf("%w: gave up waiting for room: %w", ErrFull, err)
}

// abandon takes a submission out of the line.
func (f *FastQueue) abandon(who machine.Who, w *wait) {
	delete(f.waits, who.Req)
	in, _ := f.m.AbandonSubmission(&f.out, who)
	f.taken(w.jobs[w.in:in])
	w.in = in
}

// Join implements Queue.
func (f *FastQueue) AddWorker(w *Worker) (leave func(ctx context.Context)) {
	f.mu.Lock()
	f.gather()
	b := f.seatLocked(w)
	if f.left {
		defer w.Close()
	}
	if f.working++; f.working == 1 && f.self != nil {
		f.offeredLocked(f.self)
	}
	f.unlock()
	b.stop = w.OnOfferChange(func() { f.offered(b) })
	f.offered(b)
	return func(ctx context.Context) {
		b.stop()
		_ = w.Await(ctx)
		f.mu.Lock()
		f.m.Advance(f.now())
		f.m.RemoveWorker(&f.out, b.session, f.room.Name)
		delete(f.benches, b.session)
		if f.working--; f.working == 0 && f.self != nil {
			f.offeredLocked(f.self)
		}
		f.unlock()
	}
}

// seatLocked gives a worker here a session.
func (f *FastQueue) seatLocked(w *Worker) *bench {
	f.session++
	b := &bench{f: f, session: f.session, here: w}
	f.benches[b.session] = b
	return b
}

// offered tells the machine what a worker here offers now.
func (f *FastQueue) offered(b *bench) {
	f.mu.Lock()
	f.offeredLocked(b)
	f.unlock()
}

func (f *FastQueue) offeredLocked(b *bench) {
	if f.benches[b.session] != b {
		return
	}
	f.m.Advance(f.now())
	f.m.SetOffer(&f.out, b.session, f.offerOf(b))
}

// offerOf is what a worker here offers now.
func (f *FastQueue) offerOf(b *bench) taskqueue.Offer {
	if b == f.self && f.working > 0 {
		return nothing()
	}
	o := b.here.Offer()
	o.Prefetch, o.Bytes = 0, math.MaxInt // what waits does so in the queue: it is as near
	return o
}

// Cancel implements Queue.
func (f *FastQueue) Cancel(j *Job) {
	if j.HasEnded() {
		return
	}
	f.mu.Lock()
	f.gather()
	if j.entry != nil && j.leader != nil {
		j = j.leader
	}
	if j.entry == nil || j.gone { // it has ended, or will in this very moment
		f.unlock()
		return
	}
	f.m.Advance(f.now())
	if j.why == nil {
		j.why = fmt.Errorf("%w: task %s of %s", fault.ErrCancelled, j.ID(), j.spec.Kind)
	}
	_ = f.m.Cancel(&f.out, &j.task) // it has ended then
	f.unlock()
}

// Find implements Queue.
func (f *FastQueue) Find(_ context.Context, j *Job) error {
	f.mu.Lock()
	t := f.m.Find(j.id)
	if t == nil {
		left := f.batches == nil
		f.mu.Unlock()
		if left {
			return fault.ErrLeft
		}
		return fmt.Errorf("%w: %q", ErrNoTask, j.id)
	}
	j.entry, j.same = &entry{leader: t.Val}, t.Val
	f.mu.Unlock()
	t.Val.Notify(j)
	return nil
}

// Batch implements Queue.
func (f *FastQueue) WatchBatch(_ context.Context, name string, done func(BatchEnd)) (stop func(), err error) {
	f.mu.Lock()
	if f.batches == nil {
		f.mu.Unlock()
		return nil, fault.ErrLeft
	}
	f.req++
	who := machine.Who{Session: me, Req: f.req}
	f.batches[who.Req] = done
	f.m.WatchBatch(&f.out, who, name)
	f.unlock()
	return func() {
		f.mu.Lock()
		delete(f.batches, who.Req)
		f.m.UnwatchBatch(who)
		f.mu.Unlock()
	}, nil
}

// Pause implements Queue.
func (f *FastQueue) Pause(_ context.Context, reason string) error {
	f.mu.Lock()
	if f.batches == nil {
		f.mu.Unlock()
		return fault.ErrLeft
	}
	f.gather()
	f.paused = reason != ""
	f.m.Advance(f.now())
	if reason == "" {
		f.m.Resume(&f.out)
	} else {
		f.m.Pause(reason)
	}
	f.unlock()
	return nil
}

// Stats implements Queue.
func (f *FastQueue) Stats(context.Context) (Stats, error) {
	f.mu.Lock()
	defer f.unlock()
	f.gather()
	s := f.m.Stats()
	r := Stats{
		Waiting: s.Delayed + s.Ready + s.Line, Ready: s.Ready, Leased: s.Leased, Parked: s.Parked, Ended: s.Ended,
		Workers: s.Workers, Slots: s.Slots, Paused: s.Paused, Unserved: s.Unserved,
	}
	if s.Oldest > 0 {
		r.Oldest = time.Duration(f.now()-s.Oldest) * time.Millisecond
	}
	return r, nil
}

// Await implements Queue.
func (f *FastQueue) Await(ctx context.Context) error {
	f.mu.Lock()
	f.gather()
	f.asked.Store(true)
	if f.idle == nil {
		f.idle = make(chan struct{})
	}
	idle := f.idle
	f.unlock()
	return Await(ctx, idle)
}

// Close implements Queue.
func (f *FastQueue) Close(now bool) int {
	f.mu.Lock()
	defer f.unlock()
	f.gather()
	if f.closed == nil {
		f.closed = ErrShutdown
	}
	if !now {
		return 0
	}
	return f.drop(f.closed)
}

// drop ends what has not started, for a reason.
func (f *FastQueue) drop(why error) (n int) {
	f.m.Advance(f.now())
	f.dropped = true
	for req, w := range f.waits {
		who := machine.Who{Session: me, Req: req}
		f.abandon(who, w)
		n += len(w.jobs) - w.in
		close(w.done)
	}
	var cursor uint64
	for {
		page, next := f.m.Page(taskqueue.Filter{}, cursor, 1000)
		for _, t := range page {
			switch t.State {
			case taskqueue.Delayed, taskqueue.Ready, taskqueue.Parked:
				t.Val.why = why
				_ = f.m.Cancel(&f.out, t)
				n++
			case taskqueue.Leased:
				n += f.recall(t.Val)
			}
		}
		if next == 0 {
			return n
		}
		cursor = next
	}
}

// guest is FastQueue as its node sees it.
type guest FastQueue

// Changed implements room.Guest.
func (g *guest) Changed() { (*FastQueue)(g).look() }

// Leaving implements room.Guest.
func (g *guest) Leaving() {
	f := (*FastQueue)(g)
	f.mu.Lock()
	f.gather()
	f.left = true
	f.closed = fault.ErrLeft
	f.drop(fault.ErrLeft)
	var here []*Worker
	for _, b := range f.benches {
		if b.here != nil {
			here = append(here, b.here)
		}
	}
	f.unlock()
	for _, w := range here {
		w.Close()
	}
}

// Left implements room.Guest.
func (g *guest) Left() {
	f := (*FastQueue)(g)
	f.mu.Lock()
	if f.timer != nil {
		f.timer.Stop()
	}
	batches := f.batches
	f.batches = nil
	f.quit()
	f.unlock()
	for _, done := range batches {
		done(BatchEnd{Err: fault.ErrLeft})
	}
}

// unlock carries out what the machine wants told, and unlocks mu.
func (f *FastQueue) unlock() {
	f.carryOut()
	if d := f.m.Due(); d != f.due && d != 0 {
		f.arm(d)
	}
	n := int64(len(f.ended))
	if f.telling.Add(n) == 0 && f.pending == 0 && f.idle != nil {
		close(f.idle)
		f.idle = nil
		f.asked.Store(false)
	}
	f.open()
	if len(f.ended)+len(f.over) == 0 {
		f.mu.Unlock()
		return
	}
	over := f.over
	f.over = nil
	var space [8]*Job // mostly it is one
	ended := append(space[:0], f.ended...)
	clear(f.ended)
	f.ended = f.ended[:0]
	f.mu.Unlock()
	for _, j := range ended {
		if !f.tell(j) {
			n--
		}
	}
	f.told(n)
	for _, done := range over {
		done()
	}
}

// told notes that jobs were told that they have ended.
func (f *FastQueue) told(n int64) {
	if f.telling.Add(-n) == 0 && f.asked.Load() {
		f.mu.Lock()
		f.unlock()
	}
}

// tell ends a job as its task has ended; false: it will, when its result is here.
func (f *FastQueue) tell(j *Job) bool {
	r := j.last
	if r == nil {
		j.End(j.why)
		return true
	}
	j.last = nil // it may hold much more than what is of j
	if ref, ok := r.result(); ok {
		f.room.Pool.Go(&fetching{f, j, ref, r.node})
		return false
	}
	j.Report(f.room, &r.Report, r.node)
	return true
}

// arm sets the timer.
func (f *FastQueue) arm(due int64) {
	f.due = due
	d := time.Until(f.start.Add(span.Of(due - 1)))
	if f.timer == nil {
		f.timer = time.AfterFunc(d, f.tick)
		return
	}
	f.timer.Reset(d)
}

func (f *FastQueue) tick() {
	f.mu.Lock()
	now := f.now()
	f.due = 0
	for d := f.m.Due(); d != 0 && d <= now; d = f.m.Due() {
		f.m.Tick(&f.out, now)
		f.carryOut()
	}
	f.unlock()
}

var (
	_ Queue            = (*FastQueue)(nil)
	_ nodeapi.Listener = (*guest)(nil)
)
