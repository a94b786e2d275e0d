package work

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// From proto.LevelRetention on, an executor keeps each ended task for its whole time. The latest ones are
// in the queue, and the others in an archive in the executor's table (docs/adr/ended-runs.md).
//
// An operation that only reads an archived task, or does nothing to an ended one, works on a copy: see find.
// All others take the task back into the queue: see revive.

type task = taskqueue.Task[string]

// archiveState is the part of an Executor that concerns its table.
type archiveState struct {
	table   *table.Map       // nil until something is put there
	archive *archive.Archive // of table; nil likewise

	copies  map[*task]*runlog.Run // the tasks that this call has read from the archive, with their runs
	leaving []archive.Record      // the tasks that this call has taken out of the queue
	encoded []byte                // scratch: their data
	forked  map[string][]byte     // the data of those that have forks, for which their children are kept

	datesRuns bool // proto.LevelWorkflows has applied to a call: see fileForSearch
}

// The first bytes of the keys in an executor's table, apart from the archive's and those that begin with Z.
const (
	keyRetention = "K" // see runs_retention.go
	keyDeposit   = "O" // see runs_outcomes.go
	keyLeft      = "L"
	keyLeftAt    = "T"
)

// keepsAll reports whether the executor has begun to act on proto.LevelRetention.
func (x *Executor) keepsAll() bool { return x.queue.KeepsAll() }

// beginKeeping makes the executor act on proto.LevelRetention.
func (x *Executor) beginKeeping(c *Call) {
	x.deriveState()
	for _, w := range x.queue.Workers() {
		x.announceKeeping(c, w.Session)
	}
}

// announceKeeping tells a node that owns runs that it may use proto.LevelRetention.
func (x *Executor) announceKeeping(c *Call, to machine.Session) {
	if x.keepsRuns() {
		c.Ledger.Emit(machine.Who{Session: to}, &proto.Output{Code: machine.Message, Aux: proto.AuxRetention})
	}
}

// deriveState builds what an executor that keeps all needs, and snapshots do not have.
func (x *Executor) deriveState() {
	x.queue.KeepAll((*keeper)(x))
	if x.role != roleRuns {
		return
	}

	x.queue.EachUnfinished(func(t *task) {
		x.addChild(t)
		if r := x.runs[t.Number]; r != nil {
			x.addWaits(t, r.Waits())
		}
	})
}

// attachTable opens the archive in the executor's table.
func (x *Executor) attachTable(tbl *table.Map, codec *archive.Codec) {
	x.table, x.archive = tbl, archive.Open(tbl, codec)
	x.loadRetentions()
	x.loadDebounceState()
	x.loadOperatorState()
	x.countMarkedRuns()
	_, x.signalsDue = x.firstExpiry()
}

// ensureTable returns the executor's table, and creates it if there is none.
func (x *Executor) ensureTable(c *Call) *table.Map {
	if x.table == nil {
		x.attachTable(c.Ledger.Table())
	}
	return x.table
}

// find returns the task with an ID, or nil. A task from the archive is a copy, which lasts for this call.
func (x *Executor) find(id string) *task {
	if t := x.queue.Find(id); t != nil {
		return t
	}
	return (*keeper)(x).Archived(id)
}

// runOf returns the run of a task that find has returned, or nil.
func (x *Executor) runOf(t *task) *runlog.Run {
	if r, copied := x.copies[t]; copied {
		return r
	}
	return x.runs[t.Number]
}

// revive makes a task that find has returned one of the queue, so that it may change.
func (x *Executor) revive(t *task) {
	r, copied := x.copies[t]
	if !copied {
		return
	}

	delete(x.copies, t)
	x.archive.Remove(t.ID)
	if r != nil {
		*x.ensureRun(t) = *r
	}
	x.queue.Revive(t)
}

// forgetEnded forgets an ended task that find has returned.
func (x *Executor) forgetEnded(t *task) {
	x.revive(t)
	x.unmark(t)
	x.queue.ForgetEnded(t)
}

// readArchived returns a copy of the archived task with an ID, or nil. Its time may be over.
func (x *Executor) readArchived(id string) *task {
	if data, ok := x.forked[id]; ok {
		return x.decodeArchived(id, data)
	}

	if x.archive == nil {
		return nil
	}
	data, ok := x.archive.Find(id)
	if !ok {
		return nil
	}
	return x.decodeArchived(id, data)
}

// decodeArchived is the inverse of appendEnded.
func (x *Executor) decodeArchived(id string, data []byte) *task {
	t, rest, err := taskqueue.ParseEnded(id, data, func(b []byte) (string, error) { return string(b), nil })
	var r *runlog.Run
	if err == nil && len(rest) > 0 {
		r = &runlog.Run{}
		err = r.Restore(rest)
	}
	if err != nil { // going on would let the ID run again
		panic("the hub cannot read its record of " + strconv.Quote(id) + ": restore a backup")
	}

	if x.copies == nil {
		x.copies = map[*task]*runlog.Run{}
	}
	x.copies[t] = r
	return t
}

// keptUntil returns when the time of an ended task is over, in ms.
func (x *Executor) keptUntil(t *task) int64 { return min(t.Since+x.queue.Retention(t), forever) }

// isKept reports whether a task still counts: its time is not over, or another run may need it.
func (x *Executor) isKept(t *task) bool {
	return t.State != taskqueue.Ended || x.keptUntil(t) > x.queue.Now() || x.isNeeded(t)
}

// appendEnded appends an ended task of the queue together with its run.
func (x *Executor) appendEnded(b []byte, t *task) []byte {
	b = x.queue.AppendEnded(b, t, func(b []byte, v string) []byte { return append(b, v...) })
	if r := x.runs[t.Number]; r != nil {
		b = r.AppendBinary(b)
	}
	return b
}

// archiveTask adds a task that is about to leave the queue to x.leaving.
func (x *Executor) archiveTask(t *task) {
	begin := len(x.encoded)
	x.encoded = x.appendEnded(x.encoded, t)

	record := archive.Record{ID: t.ID, Data: x.encoded[begin:len(x.encoded):len(x.encoded)]}
	x.classify(&record, t)
	x.leaving = append(x.leaving, record)
	x.leftRuns = append(x.leftRuns, t.Number)

	if r := x.runs[t.Number]; r != nil && len(r.Forks()) > 0 {
		if x.forked == nil {
			x.forked = map[string][]byte{}
		}
		x.forked[t.ID] = record.Data
	}
}

// recheckAfter is how long the archive keeps a task whose own time is over before it asks again whether
// the task is needed, in ms.
const recheckAfter = 6 * 3_600_000

// classify sets the fields by which the archive files a task.
func (x *Executor) classify(r *archive.Record, t *task) {
	r.Until, r.Marks, r.Dispensable = x.keptUntil(t), stateMark(t.StateName())|kindMarks(t.Kind()), t.Generated
	r.Class, r.CountedUntil = byte(t.Ending()), x.keptUntil(t)
	if x.isUnattended(t) || x.isMarked(t) {
		r.Dispensable = false
	}
	x.fileForSearch(r, t)
	if t.Outcome == taskqueue.OK && t.IsNotOK() {
		r.Marks |= undoneMark
	}
	if r.Dependent = x.mayBeNeeded(t); !r.Dependent {
		return
	}

	// Most parents end soon after their children. With some slack, such children need no reprieve.
	r.Until += x.queue.Retention(t) / 8
	if now := x.queue.Now(); r.Until <= now {
		r.Until = now + recheckAfter
	}
}

// stateMark returns the archive's mark for a name of taskqueue.StateNames, and all marks for "".
func stateMark(state string) uint64 {
	const ok, failed, cancelled, late = 1, 2, 4, 8
	switch state {
	case "ok":
		return ok
	case "failed":
		return failed
	case "cancelled":
		return cancelled
	case "late":
		return late
	case taskqueue.NotOK:
		return failed | cancelled | late | undoneMark
	case "", "ended":
		return ok | failed | cancelled | late
	}
	return 0
}

// undoneMark is the archive's mark for a task that matches both "ok" and taskqueue.NotOK.
const undoneMark = 16

// kindMarks returns the archive's marks for a kind, and none for "". They are a Bloom filter in the upper 56
// bits, so that a list of a rare kind reads few blocks. They are stored.
func kindMarks(kind string) (marks uint64) {
	if kind == "" {
		return 0
	}

	hash := uint32(2166136261) // FNV-1a
	for i := range len(kind) {
		hash = (hash ^ uint32(kind[i])) * 16777619
	}
	for range 3 {
		marks, hash = marks|1<<(8+hash%56), hash/56
	}
	return marks
}

// archiveOverflow ends a call: it moves the tasks that do not belong into memory to the archive.
func (x *Executor) archiveOverflow(c *Call) {
	x.queue.TakeOverflow(x.archiveTask)
	x.archiveLeaving(c)
	x.dropCopies()
}

// archiveLeaving adds x.leaving to the archive. Until then, only those in x.forked can be found.
func (x *Executor) archiveLeaving(c *Call) {
	if len(x.leaving) == 0 {
		return
	}

	x.ensureTable(c)
	if c.Checks {
		x.archive.KeepTallies()
	}
	x.archive.Add(x.queue.Now(), x.leaving)
	for _, number := range x.leftRuns {
		delete(x.runs, number)
	}

	clear(x.leaving)
	x.forked = nil
	x.leaving, x.leftRuns, x.encoded = x.leaving[:0], x.leftRuns[:0], x.encoded[:0]
	if cap(x.encoded) > 1<<20 {
		x.encoded = nil
	}
}

func (x *Executor) dropCopies() { x.copies = nil }

// expireArchived drops about so many archived tasks whose time is over.
func (x *Executor) expireArchived(most int) {
	if x.archive == nil {
		return
	}
	x.archive.Expire(x.queue.Now(), most, func(r *archive.Record) bool {
		t := x.decodeArchived(r.ID, r.Data)
		x.classify(r, t)
		return x.isNeeded(t)
	})
}

// Shed drops some of the oldest archived tasks whose IDs were generated, although their time is not
// over. The children of runs that go on stay. workflows is Call.Workflows.
func (x *Executor) Shed(workflows bool) {
	x.datesRuns = workflows // a restored executor has had no call yet
	x.archive.Shed(x.queue.Now(), func(r *archive.Record) bool {
		t := x.decodeArchived(r.ID, r.Data)
		x.classify(r, t)
		r.Dispensable = false
		return x.servesUnfinishedRun(t)
	})
	x.dropCopies()
}

// CanShed reports whether Shed may be called.
func (x *Executor) CanShed() bool { return x.archive != nil && x.archive.CanShed() }

// keeper is an Executor as the taskqueue.Keeper of its queue.
type keeper Executor

// Archived implements taskqueue.Keeper.
func (k *keeper) Archived(id string) *task {
	x := (*Executor)(k)
	if t := x.readArchived(id); t != nil && x.isKept(t) {
		return t
	}
	return nil
}

// Ending implements taskqueue.Keeper.
func (k *keeper) Ending(t *task) (retain int64) {
	switch x := (*Executor)(k); {
	case x.keepsRuns():
		x.finishRun(t)
		retain = x.retentionOf(t, x.retentions[t.Kind()].Retention)
		if r := x.runs[t.Number]; r != nil {
			retain = max(retain, r.KeptUntil()-x.queue.Now())
		}
	case x.tasksAsRuns && t.HasFailed():
		// Cancelled tasks are left out, unlike cancelled runs: InvokeAny and Map cancel tasks as a matter of course.
		retain = x.retentionOf(t, runlog.Retention{OK: x.queue.Retention(t), Failed: x.queue.Limits().RetainFailed})
	}
	return retain
}

// Weight implements taskqueue.Keeper.
func (k *keeper) Weight(t *task) int {
	failure, _ := t.Failure()
	weight := len(t.ID) + len(t.Value()) + len(failure)
	if r := k.runs[t.Number]; r != nil {
		weight += r.Size()
	}
	return weight
}

// Expiring implements taskqueue.Keeper.
func (k *keeper) Expiring(t *task) {
	if x := (*Executor)(k); x.isNeeded(t) {
		x.archiveTask(t)
	}
}

// appendArchived adds archived tasks that match q to a page, and returns the After of the next page. Like
// a page of the queue, it looks at a hundred tasks for each that it may have.
func (x *Executor) appendArchived(page []proto.TaskState, q proto.Query, node func(machine.Session) string) (_ []proto.TaskState, next string) {
	after, _ := parseArchiveCursor(q.After)
	filter, room, looks := q.Filter(), proto.MaxPageBytes, 100*q.Limit
	for i := range page {
		room -= page[i].Size()
	}

	// isKept may read other blocks, so the records are collected first.
	var found []*task
	places := map[*task]archive.Position{}
	for at, r := range x.archive.NewestWith(after, stateMark(q.State), kindMarks(q.Kind)) {
		if len(page)+len(found) >= q.Limit || room <= 0 || looks == 0 {
			next = proto.ArchiveCursor + formatPosition(after)
			break
		}

		after, looks = at, looks-1
		if t := x.decodeArchived(r.ID, r.Data); taskqueue.Matches(&filter, t) {
			found, places[t], room = append(found, t), at, room-512-len(t.ID)
		} else {
			delete(x.copies, t)
		}
	}

	for _, t := range slices.DeleteFunc(found, func(t *task) bool { return !x.isKept(t) }) {
		st := proto.NewTaskState(t, node)
		st.History, st.Archived = nil, formatPosition(places[t])
		x.describeRun(&st, t)
		page = append(page, st)
	}
	return page, next
}

func formatPosition(at archive.Position) string {
	return strconv.FormatUint(at.Block, 10) + "." + strconv.Itoa(at.Place)
}

// parseArchiveCursor returns the position in a Query.After, and reports whether it has one.
func parseArchiveCursor(after string) (at archive.Position, ok bool) {
	cursor, ok := strings.CutPrefix(after, proto.ArchiveCursor)
	if ok {
		block, place, _ := strings.Cut(cursor, ".")
		at.Block, _ = strconv.ParseUint(block, 10, 64)
		at.Place, _ = strconv.Atoi(place)
	}
	return at, ok
}
