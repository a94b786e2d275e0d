package heap

// This file frees the objects that no process reaches, by marking and sweeping between commits.
//
// Every object is marked that a process holds plainly at any time of the marking: when its group has its
// turn, or when its holders change. That is why changes need no barrier. A process can change only what it
// holds, and store pointers only to what it holds. For a copy, check.go does not rely on the latter.

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// A byte that may have become garbage is worth so much of the collector's work.
	workPerOrphanedByte = 8

	// orphanedPerTick lets time count like garbage, so that a little of it is freed too. The collector
	// gets a twenty-fifth of that time.
	orphanedPerTick = 256 << 10

	// leastWork keeps a small heap from being collected at every drop.
	leastWork = 1 << 20

	// costOfGarbageByte is what a byte of a state's garbage costs a collection: its group has a turn in both phases.
	costOfGarbageByte = 2 * costOfGroupByte

	// creditPerByte is what a byte of a commit to a state earns the collector. A collection also passes the objects that are
	// made meanwhile, and leaves them to the next. With three times their cost, they are at most half of what it began with.
	creditPerByte = 3 * costOfGarbageByte
)

type phase byte

const (
	resting phase = iota
	marking
	sweeping
)

// A collector is the state of the collection. All of it is stored, and it advances only by counted work, so that
// replicas free the same objects at the same points of the log. Its invariants are:
//
//   - An object is marked if its mark equals cycle. So a new cycle unmarks all objects without touching any.
//   - While the collector marks, each object that a marked one names is marked, or is yet to be: by an entry of
//     visits or of reached, or as a held object at the turn of its group.
//   - While it sweeps, surviving <= next, and Machine.groups has no valid entries between these.
type collector struct {
	phase     phase
	cycle     uint32
	visits    list
	reached   list   // of copies: see reached.go
	next      uint64 // the index in Machine.groups of the group whose turn it is
	surviving uint64 // the groups that the sweep has left, at the front of that list

	orphaned         uint64 // roughly the bytes that have lost their last plain hold since the last beginning
	hurried          bool
	keptForGoroutine bool   // the last collection has found an object that no process holds, and a goroutine names
	work             uint64 // of this collection, or of the last; see free
	credit           uint64 // the work that it may do while commits wait

	// See protocol.DropReclaiming.
	reclaimer, nextReclaimer uint32
}

// earn lets the collector keep pace with the commits.
func (c *collector) earn(work int) {
	if c.phase != resting {
		c.credit = min(c.credit+uint64(work), 4*defaultSlice)
	}
}

func (h *Machine) keepsPace() bool {
	return h.ofCopies && (h.config.KeepsPace == nil || h.config.KeepsPace())
}

// earnForBytes follows each step of a commit. To store a byte costs less than to collect it, so without this credit a hub that
// is never idle would make garbage faster than it frees it.
func (h *Machine) earnForBytes(applied int) {
	if applied > 0 && h.collector.phase != resting && h.keepsPace() {
		h.collector.earn(applied * creditPerByte)
	}
}

// reclaimFor calls off a marking, which would take what the process has just begun to keep for garbage.
func (c *collector) reclaimFor(process uint32) {
	c.nextReclaimer = process
	if c.phase == marking {
		c.phase = resting
		c.visits.cut(0)
		c.orphaned++ // what the marking was begun for is still there
	}
}

// Hurry has the heap collected now, if it may have garbage.
func (h *Machine) Hurry() { h.collector.hurried = h.collector.orphaned > 0 }

// Collecting reports whether Collect has work.
func (h *Machine) Collecting() bool {
	// A collection takes work in proportion to the whole heap, so it begins only when the garbage may be worth that.
	c := &h.collector
	cost := max(c.work, uint64(h.objects)*2*costOfObject, leastWork)
	return c.phase != resting || c.hurried || c.nextReclaimer != 0 || c.orphaned*workPerOrphanedByte >= cost
}

// Collect works on the collection: for the rest of the slice if the hub is idle, and otherwise for as long
// as commits have taken. The heap must be Free.
func (h *Machine) Collect(idle bool) {
	if !h.Collecting() {
		return
	}

	// A collection begins without credit, since commits earn that only while one is under way.
	c := &h.collector
	for h.Collecting() && h.MayWork() && (idle || c.credit > 0 || c.phase == resting) {
		before := h.budget
		h.advanceCollection()
		spent := uint64(before - h.budget)
		c.work, c.credit = c.work+spent, c.credit-min(spent, c.credit)
	}

	// Freeing begins updates, and there may be no commit behind them that would have them sent.
	for _, p := range h.processes {
		if p.open {
			h.post(p.number, nil, false)
		}
	}
}

// advanceCollection does one small piece of the collection's work.
func (h *Machine) advanceCollection() {
	switch c := &h.collector; {
	case c.phase == resting:
		h.beginMarking()

	// Visits come before the next group, which keeps their list short. In a sweep they discard the content of
	// freed objects.
	case c.visits.length > 0:
		h.visitNext(&c.visits)

	// Reached objects wait until no visit is left, so that many of one group are marked together.
	case c.reached.length > 0:
		h.markReached()

	// Commits append groups meanwhile, so the length is read anew for each.
	case c.next < h.groups.length:
		h.advanceByGroup()

	// Every group has had its turn, and no visit is left. So whatever is not marked now is garbage.
	case c.phase == marking:
		c.phase, c.next = sweeping, 0

	default:
		h.endSweep()
	}
}

// advanceByGroup marks or sweeps the group whose turn it is.
func (h *Machine) advanceByGroup() {
	c := &h.collector
	h.budget -= costOfPage + groupSize*costOfObject
	number := h.groups.at(c.next)
	h.chargeForGroup(number)
	c.next++

	if c.phase == marking {
		h.markGroup(number)
		return
	}

	// The sweep closes the gaps of empty groups as it goes, and endSweep cuts off the rest of the list.
	survives := h.sweepGroup(number)
	if survives {
		h.groups.set(c.surviving, number)
		c.surviving++
	}
}

func (h *Machine) beginMarking() {
	c := &h.collector
	*c = collector{phase: marking, cycle: c.cycle + 1, visits: c.visits, reached: c.reached, reclaimer: c.nextReclaimer}
	if c.reclaimer != 0 {
		c.orphaned++ // this collection spares what other processes keep
	}

	// The holds of a lost process count until here: a marking that was under way may have relied on them.
	h.processes = slices.DeleteFunc(h.processes, func(p *process) bool { return p.gone })
	h.markRoots()

	// A goroutine that may start again needs what it names, although no process holds that. The order is sorted,
	// because replicas must make the same visits.
	for _, goroutine := range slices.Sorted(maps.Keys(h.carried)) {
		for _, id := range h.carried[goroutine] {
			if o := h.find(id); o != nil {
				c.keptForGoroutine = c.keptForGoroutine || !h.isHeld(o, 0)
				h.shade(id, o)
			}
		}
	}
}

// isHeld reports whether a process holds an object plainly, or was lost during this collection. With a
// reclaimer, every hold of another process counts.
func (h *Machine) isHeld(o *object, reclaimer uint32) bool {
	for i := range o.holders.count() {
		hold := o.holders.at(i)
		if p := h.process(hold.process); p != nil && (p.gone || hold.era != p.era || reclaimer != 0 && p.number != reclaimer) {
			return true
		}
	}
	return false
}

func (h *Machine) noteIfOrphaned(o *object) {
	if h.isHeld(o, 0) {
		return
	}
	h.collector.orphaned += max(o.size, uint64(len(o.first))) + costOfObject
	if o.detail != nil {
		h.collector.orphaned += (o.entries + o.put - o.taken) * costOfObject
	}
}

func (h *Machine) shade(id uint64, o *object) {
	if c := &h.collector; o.mark != c.cycle {
		h.touch(id)
		o.mark = c.cycle
		c.visits.addIfItMayName(o, visit{purpose: toMark, id: id})
	}
}

// each visits the objects of the group with a number.
func (g *group) each(number uint64, visit func(id uint64, o *object)) {
	for i, rest := 0, g.present; rest != 0; i, rest = i+1, rest&(rest-1) {
		visit(number*groupSize+uint64(bits.TrailingZeros32(rest)), &g.objects[i])
	}
}

func (h *Machine) markGroup(number uint64) {
	h.cache.find(pageKey{spaceOfGroups, number}).group.each(number, func(id uint64, o *object) {
		if h.isHeld(o, h.collector.reclaimer) {
			h.shade(id, o)
		}
	})
}

// sweepGroup frees the objects that are not marked, and reports whether others are left.
func (h *Machine) sweepGroup(number uint64) (survives bool) {
	key := pageKey{spaceOfGroups, number}
	g := h.cache.find(key).group
	present := g.present
	g.each(number, func(id uint64, o *object) {
		if o.mark == h.collector.cycle {
			h.forgetLostHolders(id, o)
		} else {
			h.free(id, o)
			present &^= 1 << (id % groupSize)
		}
	})

	if present == 0 {
		h.cache.remove(key)
	} else if present != g.present {
		h.cache.change(key)
		g.present = present
		g.objects = slices.Clone(slices.DeleteFunc(g.objects, func(o object) bool { return o.mark != h.collector.cycle }))
	}
	return present != 0
}

func (h *Machine) forgetLostHolders(id uint64, o *object) {
	for i := o.holders.count() - 1; i >= 0; i-- {
		if process := o.holders.at(i).process; h.live(process) == nil {
			h.touch(id)
			o.holders = h.without(o.holders, process)
			o.forget(process)
		}
	}
}

func (h *Machine) free(id uint64, o *object) {
	for i := range o.holders.count() {
		if p := h.live(o.holders.at(i).process); p != nil {
			p.freeing = true
			h.writerFor(p).Record(protocol.RecordFreed, id)
		}
	}

	// The work of this collection says how much garbage the next one waits for. If it counted this one's garbage, each
	// would wait for more than the last.
	if c := &h.collector; h.keepsPace() {
		c.work -= min(c.work, costOfGarbageByte*uint64(len(o.first)))
	}

	h.preserve(id, o)
	h.collector.visits.discardContent(id, o)
	h.objects--
	h.bytes -= int64(o.size)
	h.owner.Freed(id)
}

func (h *Machine) endSweep() {
	c := &h.collector
	c.phase = resting
	h.groups.cut(c.surviving)

	for _, p := range h.processes {
		if p.gone || !p.freeing && p.number != c.reclaimer {
			continue
		}

		// In the new era, the objects that the process has kept and that were not freed count as plainly held.
		p.freeing, p.outdated = false, true
		p.era++

		w := h.writerFor(p)
		w.Byte(protocol.RecordFreeEnd)
		w.Bool(p.number == c.reclaimer)
	}
}
