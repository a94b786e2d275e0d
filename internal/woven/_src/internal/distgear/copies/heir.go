package copies

// This file lets a copy inherit the duties of those that have ended.
//
//  1. In a turn, it claims each table whose owner is gone, by writing itself into the table's root.
//  2. It reads the urgent tables, and runs their hang-ups where they are. The goroutines that serve move to its own table.
//  3. It reads the others, and moves their duties too, unless they are many. Those that are overdue run in the order of their times.
//  4. The commit that empties an inherited table frees its root.
//
// Each duty is in exactly one table at every commit. So if the heir dies, the next one claims what is left.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

// inheritancePatience is how long a copy that joins lets its first clients wait. One that comes back must not meet its
// own ghost, nor a token that has expired while no copy ran.
const inheritancePatience = 400 * millisecond

// fewestLeftInPlace is the size from which an inherited table keeps its timers until they have fired.
const fewestLeftInPlace = protocol.LazyEntries

// An heirState is the work on inherited tables. One goroutine does it, and exists while isAtWork is set.
type heirState struct {
	unread   []*dutyTable
	isAtWork bool

	// These are filled while tables are read.
	chains map[uint64]*job
	jobs   []*job
	found  [runtime.DGLooper + 1]int

	running  *int  // counts the jobs that were started since the last awaitQuiet, until they block or end
	patience int64 // of the next awaitQuiet
	stopped  int   // all jobs that have blocked or ended, with those that awaitQuiet had given up

	unfinished int // the jobs that were started, and that end soon
	backlog    int // the duties that are due, and have not been started

	// The goroutine waits here until it is woken, or until wakesAt if that is not 0.
	semaphore uint32
	wakesAt   int64
}

var heir heirState

// claim is a part of a turn. It releases the lock if there is a table without an owner.
func (h *heirState) claim(roots map[string]protocol.Root) {
	var orphans []protocol.Root
	for path, root := range roots {
		if !protocol.IsDutyRoot(path) || duties.urgent == nil {
			continue
		}
		if owner := describeTable(root).Owner; owner != 0 && !laterTurn.serves(owner) {
			orphans = append(orphans, root)
		}
	}

	var records protocol.Writer
	for _, t := range holdTables(orphans) {
		t.blamed, t.Culprit, t.Owner = t.Culprit, 0, thisCopy.number
		t.failed, t.Builds = t.Builds, duties.urgent.Builds
		t.writeRoot(&records)
		h.unread, duties.tables = append(h.unread, t), append(duties.tables, t)
	}
	if len(h.unread) == 0 || answers.hasRetired {
		return
	}

	member.SendRecords(records)
	if !h.isAtWork {
		h.isAtWork = true
		go h.inherit()
	}
}

// holdTables releases the lock until this copy holds the maps of some roots.
func holdTables(roots []protocol.Root) (tables []*dutyTable) {
	// A collection can drop a map again before this goroutine has the lock back.
	for len(roots) > 0 && !answers.hasRetired {
		var w protocol.Writer
		for _, root := range roots {
			w.Record(protocol.RecordHold, root.Object)
		}
		member.SendRecords(w)
		member.AwaitHub()

		roots = lite.Filter(roots, func(root protocol.Root) bool {
			o := member.Find(root.Object)
			if o != nil {
				tables = append(tables, &dutyTable{DutyTable: describeTable(root), path: root.Path, stored: mapOf(o)})
			}
			return o == nil
		})
	}
	return tables
}

// inherit runs on a goroutine of its own, which does not hold the lock.
func (h *heirState) inherit() {
	member.Lock()
	defer member.Unlock()

	for runtime.DGAwaitsJoin.Load() {
		member.Sleep(100 * microsecond)
	}

	for len(h.unread) > 0 && !h.mustStop() {
		tables := h.unread
		h.unread = nil

		// A chain can lie in two tables: that of its goroutine's copy, and that of an heir which has died in it.
		for _, isUrgent := range [...]bool{true, false} {
			h.chains = map[uint64]*job{}
			for _, t := range tables {
				if t.IsUrgent == isUrgent {
					h.read(t)
				}
			}

			jobs := lite.Filter(h.jobs, parking.parkSiblings)
			h.chains, h.jobs = nil, nil
			parking.report()
			h.start(jobs)
		}
		h.report()
	}
	h.isAtWork = false
}

// mustStop reports whether the copy has come so near its end that the rest is for the next heir.
func (*heirState) mustStop() bool { return answers.hasRetired || shutdown.signal != 0 }

// read has adopt called for each duty of a table. It releases the lock.
func (h *heirState) read(t *dutyTable) {
	q := &query{table: t}
	for isFirst := true; isFirst || q.cursor != 0; isFirst = false {
		if h.mustStop() {
			return
		}
		q.post(protocol.QueryEntries, nil)
		member.Flush()
		member.Park(&q.done)

		// The duties that have moved go with a commit of their own, which keeps each one small.
		member.CommitNow()
	}

	// The copy's own tables count the parked duties now, and this one may last as long as its timers.
	t.isRead, t.hasChangedRoot = true, t.hasChangedRoot || t.Parked > 0
	t.Parked, t.ParkedSite = 0, ""
	member.CommitSoon()
}

// adopt takes a duty that has just been read. It runs on the link's goroutine.
func (h *heirState) adopt(d *duty) {
	if d.HasBegun {
		warnOnce("a copy has ended in the middle of " + d.Site + ", which had changed the state and then waited; the rest of it is not done")
		d.moveTo(nil)
		return
	}
	if parking.keeps(d) {
		return
	}

	h.found[d.Kind]++
	if d.kind() == runtime.DGDeferred || d.kind() == runtime.DGResumed {
		h.addToChain(d)
		return
	}

	// To move a duty costs the hub two changes. Only those of small tables move, so that tables do not pile up.
	if d.table.IsUrgent || d.table.stored.header().Used() < fewestLeftInPlace {
		d.moveTo(duties.tableFor(d))
	} else if d.Strikes > 0 {
		d.save()
	}
	if d.Timer != nil && !d.HasFired && timers.ofState[d.Timer] == nil {
		timers.ofState[d.Timer] = d
	}
	if d.kind() == runtime.DGTimed && !d.HasFired && d.Due > readClock() {
		timers.set(d)
	} else {
		h.jobs = append(h.jobs, &job{duties: []*duty{d}})
	}
}

func (h *heirState) addToChain(d *duty) {
	j := h.chains[d.Chain]
	if j == nil {
		j = &job{}
		h.chains[d.Chain], h.jobs = j, append(h.jobs, j)
	}
	j.duties = append(j.duties, d)
	if d.Strikes > 0 {
		d.save()
	}
}

func (h *heirState) report() {
	hangUps := h.found[runtime.DGDeferred] + h.found[runtime.DGResumed]
	timed, goroutines := h.found[runtime.DGTimed]+h.found[runtime.DGSleeper], h.found[runtime.DGLooper]
	clear(h.found[:])

	if hangUps+timed+goroutines > 0 {
		runtime.DGWriteMessage([]byte("distgear: this copy has inherited work: removals " + lite.Decimal(hangUps) +
			", timers " + lite.Decimal(timed) + ", goroutines " + lite.Decimal(goroutines) + "\n"))
	}
}

// awaitUrgentWork follows the join, and may release the lock.
func (h *heirState) awaitUrgentWork() {
	for end := runtime.DGNow() + inheritancePatience; (h.isAtWork || h.unfinished > 0) && runtime.DGNow() < end; {
		member.Sleep(millisecond / 2)
	}
}

// mayUseMuchOf reports whether the calling goroutine is one of so many inherited ones that they had better have all
// entries of a map fetched at once.
func (h *heirState) mayUseMuchOf(m *lazyMap) bool {
	const entriesPerRoundTrip = 16

	backlog := h.backlog + h.unfinished
	if timers.waitsUntil != 0 {
		backlog += len(timers.queue)
	}
	return runtime.DGDebtsOfCaller().IsInherited && uint64(backlog)*entriesPerRoundTrip >= m.header().Used()
}

// await releases the lock until a condition holds, but no longer than patience.
func (h *heirState) await(patience int64, holds func() bool) {
	for end := runtime.DGNow() + patience; !holds() && runtime.DGNow() < end; {
		h.wakesAt = end
		member.WakeAt(end)
		member.Park(&h.semaphore)
	}
}

func (h *heirState) wake() {
	if h.wakesAt != 0 {
		h.wakesAt = 0
		runtime.DGUnpark(&h.semaphore)
	}
}

// watch runs on the link's goroutine, in each of its turns.
func (h *heirState) watch(now int64) {
	if h.wakesAt > now {
		member.WakeAt(h.wakesAt)
	} else {
		h.wake()
	}
}
