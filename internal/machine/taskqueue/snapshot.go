package taskqueue

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// A snapshot has these parts, in this order:
//
//	head       limits, clocks and counters; the dispatcher's classes, keys, lanes and workers; batches
//	tasks      those that have numbers
//	places     which tasks are in which list, and in what order
//	the rest   submissions that wait for room, and schedules
//
// Lanes have numbers in a snapshot, by which tasks name theirs: the order in which the head has the
// lanes.
const snapshotVersion = 1

// The flags that a task begins with.
const (
	taskWatched    = 1 << iota // Task.watcher follows
	taskRare                   // Task.rare follows
	taskRan                    // it was leased, or has ended: what that left follows
	taskGenerated              // Task.Generated
	taskNested                 // its condition and its next claim follow
	taskLong                   // its longFields follow
	taskFixed                  // Task.FixedTimeout
	taskKeptFailed             // its retainFailed follows
)

// Further flags of a task, in the byte of its State.
const (
	taskSummed = 1 << 7 // its Sums follow
	taskMarked = 1 << 6 // rareFields.marked
)

// batchUnread is batch.unread, as a bit of keptUntil that no time has.
const batchUnread = 1 << 63

// The flags of a machine.
const (
	machineLimitsSet = 1 << iota
	machineKeepsAll
	machineDeployRules // ranks have a claim, and the head has the additions of deploy_snapshot.go
	machineGated       // ranks have a claim, and the head has the additions of gates_snapshot.go
	machineSticky      // the head lists some lanes: see writer.unpreferredLanes
	machinePauses      // the pauses follow the flags
)

// writer appends the parts of a snapshot to b.
type writer[V any] struct {
	b           []byte
	appendVal   func([]byte, V) []byte
	shelf       Shelf[V]
	scratch     []byte              // for values
	deployRules bool                // of the machine
	gated       bool                // likewise
	omitsIDs    bool                // an archive has the ID beside the task
	inParts     bool                // the snapshot is one of Freeze
	forDigest   bool                // that snapshot is compared with those of other replicas, and never restored
	lanes       map[*lane[V]]uint64 // the numbers of the lanes, unless inParts
	laneOrder   []*lane[V]
}

func (w *writer[V]) uint(vs ...uint64) {
	for _, v := range vs {
		w.b = binary.AppendUvarint(w.b, v)
	}
}

func (w *writer[V]) int(vs ...int64) {
	for _, v := range vs {
		w.b = binary.AppendVarint(w.b, v)
	}
}

func (w *writer[V]) byte(vs ...byte) { w.b = append(w.b, vs...) }

func (w *writer[V]) bool(v bool) { w.b = binenc.AppendBool(w.b, v) }

func (w *writer[V]) text(s string) { w.b = binenc.AppendBytes(w.b, s) }

func (w *writer[V]) bytes(v []byte) { w.b = binenc.AppendBytes(w.b, v) }

func (w *writer[V]) val(v V) {
	w.scratch = w.appendVal(w.scratch[:0], v)
	w.bytes(w.scratch)
}

// AppendBinary appends the machine's state to b. appendVal appends a value. Equal states give equal
// bytes, if equal values do.
func (m *Machine[V]) AppendBinary(b []byte, appendVal func([]byte, V) []byte) []byte {
	w := &writer[V]{b: append(b, snapshotVersion), appendVal: appendVal, shelf: m.shelf}
	w.head(m)

	w.uint(uint64(m.Known()))
	for t := range m.byNumber.above(0) {
		w.uint(t.Number)
		w.task(t)
	}

	w.places(m)
	w.waitingLine(&m.waiting)
	w.schedules(m)
	return w.b
}

// head writes all but tasks, waiting submissions and schedules. In a snapshot of Freeze the head also
// has the turns of the lanes, which are with the places otherwise, and keys have any order.
func (w *writer[V]) head(m *Machine[V]) {
	w.bytes(AppendLimits(nil, &m.limits))
	sticky := m.limits.Sticky && m.deployRules // earlier releases do not know this flag
	w.byte(flagBits(m.limitsSet, m.keepsAll, m.deployRules, m.UsesGates(), sticky, m.dispatch.pauses != nil))
	if m.dispatch.pauses != nil {
		w.pauses(m.dispatch.pauses)
	}
	w.deployRules, w.gated = m.deployRules, m.UsesGates()
	w.text(m.paused)
	w.uint(m.lastNumber, m.totalEnded, uint64(m.now))

	if w.inParts {
		keys := m.dispatch.keyOrder
		if w.forDigest {
			keys = m.dispatch.sortedKeys()
		}
		w.dispatcher(m.dispatch, keys)
		for _, l := range w.laneOrder {
			w.uint(l.turn)
		}
	} else {
		w.dispatcher(m.dispatch, m.dispatch.sortedKeys())
	}
	if sticky {
		w.unpreferredLanes(m.dispatch)
	}

	w.uint(uint64(len(m.quiet)))
	for _, s := range slices.Sorted(maps.Keys(m.quiet)) {
		taken := m.quiet[s]
		w.uint(uint64(s), uint64(len(taken)))
		w.uint(taken...)
	}
	w.batches(m)
	if m.deployRules {
		w.wishes(m)
		w.failed(m)
	}
}

func (w *writer[V]) batches(m *Machine[V]) {
	w.uint(uint64(len(m.batches)))
	for _, name := range slices.Sorted(maps.Keys(m.batches)) {
		b := m.batches[name]
		w.text(name)
		w.uint(uint64(b.ok), uint64(b.failed), uint64(b.endedAt))
		w.b = machine.AppendWhos(w.b, b.watchers)
		if m.deployRules {
			kept := uint64(b.keptUntil)
			if b.unread {
				kept |= batchUnread
			}
			w.uint(kept, uint64(b.recheckAt))
		}
	}

	w.uint(uint64(len(m.endedBatches)))
	for _, ended := range m.endedBatches {
		w.text(ended.name)
		w.uint(uint64(ended.at))
	}
}

// task writes a task without its number, which tasks that wait for room do not have.
func (w *writer[V]) task(t *Task[V]) {
	flags := flagBits(t.watcher != 0, t.rare != nil, t.Epoch != 0 || t.State >= Parked, t.Generated, t.condition != Busy || t.nextClaim != 0, t.long() != nil,
		t.FixedTimeout, t.rare != nil && t.rare.retainFailed != 0)
	state := byte(t.State)
	if t.sums() != "" {
		state |= taskSummed
		if t.rare.marked {
			state |= taskMarked
		}
	}
	w.byte(flags, state)
	w.uint(w.numberOf(t.lane), uint64(t.Epoch), uint64(t.Size))
	w.byte(byte(t.recall))
	if w.omitsIDs {
		w.text("")
	} else {
		w.text(t.ID)
	}
	w.val(valueOf(w.shelf, t))
	w.uint(uint64(t.Retries), uint64(t.Timeout), uint64(t.Submitted), uint64(t.Since))

	if flags&taskWatched != 0 {
		w.uint(uint64(t.watcher))
	}
	if flags&taskRan != 0 {
		w.uint(uint64(t.Attempts))
		w.byte(byte(t.Outcome), byte(t.Cause), t.losses, byte(t.request))
	}
	if flags&taskRare != 0 {
		w.rareFields(t.rare)
	}
	if flags&taskNested != 0 {
		w.uint(uint64(t.condition), uint64(t.nextClaim))
	}
	if flags&taskLong != 0 {
		w.longFields(t.long())
	}
	if flags&taskKeptFailed != 0 {
		w.uint(uint64(t.rare.retainFailed))
	}
	if state&taskSummed != 0 {
		w.text(string(t.rare.sums))
	}
}

func (w *writer[V]) rareFields(r *rareFields[V]) {
	w.text(r.batchName)
	w.bool(r.batch != nil)
	w.uint(uint64(r.deadline), uint64(r.retain))
	w.int(r.done, r.total)
	w.text(r.reason)
	w.bool(r.failed)
	if r.failed {
		w.val(r.failure)
	}

	w.uint(uint64(len(r.watchers)))
	for _, s := range r.watchers {
		w.uint(uint64(s))
	}
	w.uint(uint64(len(r.history)))
	for _, a := range r.history {
		w.uint(uint64(a.Worker), uint64(a.Began), uint64(a.Ended))
		w.byte(byte(a.Outcome))
		w.bool(a.Lost)
		w.text(a.Message)
	}
}

// places writes which tasks are in the lists of lanes and workers, and which ended tasks are kept.
func (w *writer[V]) places(m *Machine[V]) {
	for _, l := range w.laneOrder {
		w.uint(l.turn)
		w.list(&l.tasks)
	}
	for _, s := range m.dispatch.sortedSessions() {
		w.list(&m.dispatch.workers[s].tasks)
	}
	w.list(&m.retained)
	w.list(&m.retainedBySpec)
}

// list writes the numbers of a list's tasks, each as the difference to the one before.
func (w *writer[V]) list(l *taskList[V]) {
	n := 0
	for t := l.first; t != nil; t = t.next {
		n++
	}
	w.uint(uint64(n))

	previous := uint64(0)
	for t := l.first; t != nil; t = t.next {
		w.int(int64(t.Number - previous))
		previous = t.Number
	}
}

func (w *writer[V]) waitingLine(line *waitingLine[V]) {
	n := 0
	for s := line.first; s != nil; s = s.next {
		n++
	}
	w.uint(uint64(n))

	for s := line.first; s != nil; s = s.next {
		w.b = machine.AppendWho(w.b, s.who)
		w.bool(s.opts.Watch)
		if w.deployRules {
			w.byte(s.opts.Depth, flagBits(s.opts.Awaited), flagBits(s.opts.SharesKey))
		}
		w.uint(uint64(s.accepted), uint64(len(s.tasks)))
		for _, t := range s.tasks {
			w.task(t)
		}
	}
}

func (w *writer[V]) schedules(m *Machine[V]) {
	w.uint(uint64(len(m.schedules)))
	for _, s := range m.Schedules() {
		w.text(s.Name)
		w.scratch = w.appendVal(w.scratch[:0], s.Val)
		w.bytes(AppendSchedule(nil, WithVal(s, w.scratch)))
		w.uint(uint64(s.Spec.Size)) // AppendSchedule leaves it out
	}
}

// WithVal returns a copy of a schedule that has another value.
func WithVal[Old, New any](s *Schedule[Old], val New) *Schedule[New] {
	return &Schedule[New]{
		Name: s.Name, Timetable: s.Timetable, Spec: s.Spec, Val: val, Next: s.Next, Last: s.Last, AskedAfter: s.AskedAfter,
		SkipMissed: s.SkipMissed, CatchUpAll: s.CatchUpAll, Paused: s.Paused, Held: s.Held, ScheduleExtension: s.ScheduleExtension,
	}
}

// Restore sets m to the state that AppendBinary wrote as b. parse parses a value, which is a part
// of b that it must not keep. If Restore returns an error, b is not such a state or parse has
// refused a value, and m is as before.
func (m *Machine[V]) Restore(b []byte, parse func([]byte) (V, error)) error {
	r := &restorer[V]{reader: newReader(b), m: New[V](Limits{}, 0), parse: parse}
	r.all()
	if r.parseErr != nil {
		return fmt.Errorf("tasks: value: %w", r.parseErr)
	}
	if !r.End() {
		return ErrMalformed
	}
	*m = *r.m
	return nil
}

// restorer reads a snapshot into m. After a fault it is bad, and m is of no use.
type restorer[V any] struct {
	reader

	m        *Machine[V]
	parse    func([]byte) (V, error)
	parseErr error
	lanes    []*lane[V] // in the order of their numbers
	unplaced int        // tasks that must be in a list, and have not been found in one

	unpreferred map[*lane[V]]bool // see writer.unpreferredLanes
}

func (r *restorer[V]) all() {
	m := r.m
	r.require(r.Byte() == snapshotVersion)
	r.head(false)

	previous := uint64(0)
	for range r.Count(8) {
		number := r.Uvarint()
		r.require(number > previous && number <= m.lastNumber)
		t := r.task()
		if r.Bad() {
			return
		}
		t.Number, previous = number, number
		r.add(t)
	}

	r.places()
	r.waitingLine()
	r.schedules()
	if !r.Bad() {
		m.updateScheduleTime()
	}
}

// val reads a value.
func (r *restorer[V]) val() V { return r.parseVal(r.Bytes()) }

func (r *restorer[V]) parseVal(b []byte) (v V) {
	if r.Bad() {
		return v
	}
	v, err := r.parse(b)
	if err != nil {
		r.parseErr = err
		r.Fail()
	}
	return v
}

func (r *restorer[V]) head(inParts bool) {
	m := r.m
	l, err := ParseLimits(r.Bytes())
	r.require(err == nil)
	m.limits = l.clamped()
	m.dispatch.configure(m.limits)
	flags := r.Flags(machineLimitsSet | machineKeepsAll | machineDeployRules | machineGated | machineSticky | machinePauses)
	if flags&machinePauses != 0 {
		m.dispatch.pauses = r.pauses()
	}
	if flags&machineGated != 0 {
		m.UseGates()
	}
	m.deployRules = flags&machineDeployRules != 0
	m.limitsSet, m.keepsAll, m.paused = flags&machineLimitsSet != 0, flags&machineKeepsAll != 0, r.Text()
	m.lastNumber, m.totalEnded, m.now = r.Uvarint(), r.Uvarint(), r.time()

	r.lanes = r.dispatcher(m.dispatch)
	if inParts {
		for _, l := range r.lanes {
			l.turn = r.Uvarint()
		}
	}
	if flags&machineSticky != 0 {
		r.unpreferredLanes()
	}

	for range r.Count(2) {
		s := r.session()
		_, twice := m.quiet[s]
		_, quiet := m.dispatch.findWorker(s)
		r.require(quiet && !twice)

		var taken []uint64
		for range r.Count(1) {
			taken = append(taken, r.Uvarint())
		}
		m.quiet[s] = taken
	}

	r.batches()
	if m.deployRules {
		r.wishes()
		r.failed()
	}
}

func (r *restorer[V]) batches() {
	m := r.m
	for range r.Count(5) {
		name := r.Text()
		r.require(m.batches[name] == nil)
		b := m.findOrAddBatch(name)
		b.ok, b.failed, b.endedAt = int(r.Uint(math.MaxInt32)), int(r.Uint(math.MaxInt32)), r.time()
		b.watchers = machine.ReadWhos(&r.Reader)
		if m.deployRules {
			kept := r.Uvarint()
			r.require(kept&^batchUnread <= MaxTime)
			b.keptUntil, b.unread, b.recheckAt = int64(kept&^batchUnread), kept&batchUnread != 0, r.time()
		}
		if b.recheckAt != 0 {
			m.lastingBatches.push(lastingBatch{b.recheckAt, name})
		}
	}
	for range r.Count(2) {
		m.endedBatches = append(m.endedBatches, endedBatch{r.Text(), r.time()})
	}
}

func (r *restorer[V]) task() *Task[V] {
	flags := r.Flags(taskWatched | taskRare | taskRan | taskGenerated | taskNested | taskLong | taskFixed | taskKeptFailed)
	state := r.Byte()
	t := &Task[V]{State: State(state &^ (taskSummed | taskMarked)), Generated: flags&taskGenerated != 0, FixedTimeout: flags&taskFixed != 0}
	r.require(t.State <= Ended)

	l := pick(&r.reader, r.lanes)
	t.Epoch, t.Size = r.Uint32(), r.Uint32()
	t.recall = recallFlags(r.Flags(byte(recalled | recallOpen | notRecalled | unheard | unconfirmed)))
	if r.Bad() {
		return t
	}
	t.lane = l
	l.addTask()

	t.ID, t.val = r.Text(), r.val()
	t.Retries, t.Timeout = r.uint16(), r.Uint32()
	t.Submitted, t.Since = r.time(), r.time()

	if flags&taskWatched != 0 {
		t.watcher = r.session()
	}
	if flags&taskRan != 0 {
		t.Attempts = r.uint16()
		t.Outcome, t.Cause, t.losses = Outcome(r.Byte()), Cause(r.Byte()), r.Byte()
		t.request = leaseRequest(r.Flags(byte(cancelRequested | parkRequested)))
		r.require(t.Outcome <= NeverRan && t.Cause <= CauseRequested && (t.State == Leased || t.request == 0))
	}
	if flags&taskRare != 0 {
		t.rare = r.rareFields()
	}
	if flags&taskNested != 0 {
		t.condition, t.nextClaim = Condition(r.Uint(uint64(maxCondition))), claim(r.Uint(maxClaim))
		r.require(t.State == Leased)
	}
	if flags&taskLong != 0 {
		r.require(t.rare != nil)
		t.needRare().long = r.longFields()
	}
	if flags&taskKeptFailed != 0 {
		r.require(t.rare != nil && t.State == Ended)
		t.needRare().retainFailed = r.time()
	}
	if state&(taskSummed|taskMarked) != 0 {
		sums := Sums(r.Text())
		r.require(t.rare != nil && state&taskSummed != 0 && sums != "" && sums.IsValid())
		t.needRare().sums, t.rare.marked = sums, state&taskMarked != 0
	}
	return t
}

func (r *restorer[V]) rareFields() *rareFields[V] {
	x := &rareFields[V]{batchName: r.Text()}
	if r.Bool() {
		x.batch = r.m.batches[x.batchName]
		if x.batch == nil {
			r.Fail()
			return x
		}
		x.batch.pending++
	}

	x.deadline, x.retain = r.time(), r.time()
	x.done, x.total = r.Varint(), r.Varint()
	x.reason = r.Text()
	x.failed = r.Bool()
	if x.failed {
		x.failure = r.val()
	}

	for range r.Count(1) {
		x.watchers = append(x.watchers, r.session())
	}
	n := r.Count(6)
	r.require(n <= maxHistory)
	for range n {
		x.history = append(x.history, r.attempt())
	}
	return x
}

func (r *restorer[V]) attempt() Attempt {
	return Attempt{
		Worker: r.session(), Began: r.time(), Ended: r.time(),
		Outcome: Outcome(r.Uint(uint64(NeverRan))), Lost: r.Bool(), Message: r.Text(),
	}
}

// add adds a task that has a number to the machine, but not to a list.
func (r *restorer[V]) add(t *Task[V]) {
	m := r.m
	if t.ID != "" {
		r.require(m.byID[t.ID] == nil)
		m.byID[t.ID] = t
	}
	r.require(t.State != 0 && (t.State != Ended || t.ID != ""))

	m.byNumber.add(t)
	m.setTimer(t)
	m.counts[t.State]++
	m.beginWaiting(t)
	if t.State != Ended {
		m.noteOpen(t)
	} else {
		m.endings[t.Ending()]++
	}
	t.lane.countStages(+1)
	if t.State != Delayed && t.State != Parked {
		r.unplaced++
	}
}

// places puts the tasks into their lists.
func (r *restorer[V]) places() {
	m, d := r.m, r.m.dispatch
	for _, l := range r.lanes {
		l.turn = r.Uvarint()
		r.list(func(t *Task[V]) bool {
			if t.State != Ready || t.lane != l || l.tasks.contains(t) {
				return false
			}
			d.pushReady(t, false)
			return true
		})
	}
	r.queueLanes()

	for _, s := range d.sortedSessions() {
		w := d.workers[s]
		r.list(func(t *Task[V]) bool {
			if t.State != Leased || t.worker != nil {
				return false
			}
			d.assignAgain(t, w)
			return true
		})
		d.updateWorker(w)
	}

	for _, l := range []*taskList[V]{&m.retained, &m.retainedBySpec} {
		r.list(func(t *Task[V]) bool {
			if t.State != Ended || m.retainedList(t) != l || l.contains(t) {
				return false
			}
			l.push(t)
			return true
		})
	}
	r.require(r.unplaced == 0)
}

// list reads a list and calls place with each of its tasks. place returns false if the task cannot
// be in the list.
func (r *restorer[V]) list(place func(t *Task[V]) bool) {
	number := uint64(0)
	for range r.Count(1) {
		number += uint64(r.Varint())
		t := r.m.byNumber.find(number)
		if r.Bad() || t == nil || !place(t) {
			r.Fail()
			return
		}
		r.unplaced--
	}
}

func (r *restorer[V]) waitingLine() {
	for range r.Count(5) {
		s := &submission[V]{who: machine.ReadWho(&r.Reader), opts: SubmitOptions{Wait: true, Watch: r.Bool()}}
		if r.m.deployRules {
			s.opts.Depth, s.opts.Awaited, s.opts.SharesKey = r.Byte(), r.Bool(), r.Bool()
		}
		s.accepted = int(r.Uint(math.MaxInt32))
		for range r.Count(7) {
			t := r.task()
			if r.Bad() || t.State != 0 && t.State != Delayed {
				r.Fail()
				return
			}
			s.tasks = append(s.tasks, t)
		}
		r.m.waiting.push(s)
	}
}

func (r *restorer[V]) schedules() {
	for range r.Count(4) {
		name, body, size := r.Text(), r.Bytes(), r.Uint32()
		s, err := ParseSchedule(name, body)
		if r.Bad() || err != nil || r.m.schedules[name] != nil || s.Spec.validate(maxText) != nil || !s.validTimes() {
			r.Fail()
			return
		}
		s.Spec.Size = size
		r.m.schedules[name] = WithVal(&s, r.parseVal(s.Val))
	}
}
