package runtime

// This file is the slow path of the barrier before a small write.
//
// The compiler puts that barrier into finished code, at a place that has no map of pointers. So the
// slow path keeps all registers, runs on the system stack, and never waits. With -race it cannot
// call the upper half either: it logs the writes, and the upper half takes them before it needs them.

import (
	"internal/runtime/sys"
	"unsafe"
)

// A dgStore is a small write. Bit i of bytes stands for the byte at address + i.
type dgStore struct {
	address uintptr
	bytes   uint64
}

// dgBeforeStore is in assembly, and announces g.dg.store. Only compiled barriers call it.
func dgBeforeStore()

// dgAnnounceStore is what dgBeforeStore calls on the system stack. pc is that of the barrier.
func dgAnnounceStore(gp *g, pc uintptr) {
	address, bytes := gp.dg.store.address, gp.dg.store.bytes
	card := dgCardAt(address)

	if gp.dgLogsSteps() {
		if gp.dgStopsMarking(0) {
			DGHeat(card)
		} else if claimed := gp.dgCountSlowWrite(card); !claimed && dgIsSharedAddress(address) {
			gp.dgNoteMarkedWrite()
			gp.dgMarkStore(gp.dg.store, gp.dgOrigin(pc))
		}
		return
	}

	// Only the mode that looks for races needs more than the first piece.
	for gp.dg.stopsAt == dgWatched && bytes != 0 {
		size := sys.TrailingZeros64(^bytes)
		if gp.dgWatchWrite(dgWrite{address, uintptr(size)}, pc); !DGReportWrites {
			break
		}
		skip := size + sys.TrailingZeros64(bytes>>size)
		address, bytes = address+uintptr(skip), bytes>>skip
	}
	DGHeat(card)
}

// dgWatchWrite looks at a write of a watched goroutine to a card with shared memory. pc is that of
// a single store, or 0. It runs on the system stack.
func (gp *g) dgWatchWrite(w dgWrite, pc uintptr) {
	switch task := gp.dg.task; {
	case DGReportWrites:
		// The mode that looks for races keeps every goroutine watched, and wants each write.
		if dgIsSharedAddress(w.start) {
			gp.dgNoteEffect()
			if mp := gp.m; !gp.dg.inside && gp.dg.privateMap == nil && mp.curg == gp && mp.locks == 0 && mp.mallocing == 0 {
				gp.dgLogWrite(w, pc)
			}
		}
	case DGCheckpoints:
		// The program's writes are in steps. This one is the collector's, which empties a sync.Pool.
	case task == nil || task.Seen == nil:
		gp.dgNoteEffect() // it cannot start again anyway, and this ends the watching
	case dgIsSharedAddress(w.start):
		gp.dgNoteEffect()
	case task.watchingIsCostly():
		gp.dgNoteEffect() // the object is private, but watching on would slow the goroutine down
	}
}

// A DGLoggedWrite may reach over several objects.
type DGLoggedWrite struct {
	Start, Size uintptr
	Store       uintptr    // the address of its barrier, or 0
	Callers     [32]uint32 // 0 after the last
}

// dgLogSpan is the distance of addresses that the log takes for the same. It may thus miss a race.
const dgLogSpan = 1 << 30

// dgLog holds the writes to shared memory that the upper half has not taken. It lies outside the
// heap. A write is left out if the log has all its bytes, so a loop cannot fill the memory.
var dgLog struct {
	lock               mutex
	writes, bits       uintptr // the addresses of the array, and of a bit for each byte in it
	first, count, room uintptr // the writes from first to count are not taken
}

func dgLoggedWrite(i uintptr) *DGLoggedWrite {
	return (*DGLoggedWrite)(add(nil, dgLog.writes+i*unsafe.Sizeof(DGLoggedWrite{})))
}

// dgMarkLogged sets or clears the bits of a range, and reports whether any has changed.
func dgMarkLogged(start, size uintptr, set bool) (changed bool) {
	for end := start + size; start < end; {
		n := min(64-start%64, end-start)
		word, bits := (*uint64)(add(nil, dgLog.bits+start%dgLogSpan/64*8)), ^uint64(0)>>(64-n)<<(start%64)
		before := *word
		if *word &^= bits; set {
			*word |= bits
		}
		changed, start = changed || *word != before, start+n
	}
	return changed
}

func (gp *g) dgLogWrite(w dgWrite, pc uintptr) {
	lock(&dgLog.lock)
	if dgLog.bits == 0 {
		dgLog.bits = uintptr(dgMustHave(sysAllocOS(dgLogSpan/8, "distgear")))
	}

	if dgMarkLogged(w.start, w.size, true) && !dgExtendLogged(w, pc) {
		if dgLog.count == dgLog.room {
			dgGrowLog()
		}
		logged := dgLoggedWrite(dgLog.count)
		dgLog.count++

		var callers [len(logged.Callers)]uintptr
		*logged = DGLoggedWrite{Start: w.start, Size: w.size, Store: pc}
		for i, caller := range callers[:gcallers(gp, 0, callers[:])] {
			logged.Callers[i] = uint32(caller)
		}
	}
	unlock(&dgLog.lock)
}

// dgExtendLogged reports whether a write has continued a recent one, as in a loop that fills arrays.
func dgExtendLogged(w dgWrite, pc uintptr) bool {
	for i := dgLog.count; pc != 0 && i > dgLog.first && i+8 > dgLog.count; i-- {
		if logged := dgLoggedWrite(i - 1); logged.Store == pc && logged.Start+logged.Size == w.start {
			logged.Size += w.size
			return true
		}
	}
	return false
}

func dgGrowLog() {
	const size = unsafe.Sizeof(DGLoggedWrite{})
	count := dgLog.count - dgLog.first
	room := 2*count + 1024
	writes := dgMustHave(sysAlloc(room*size, &memstats.other_sys, "distgear"))
	if dgLog.room > 0 {
		memmove(writes, unsafe.Pointer(dgLoggedWrite(dgLog.first)), count*size)
		sysFree(add(nil, dgLog.writes), dgLog.room*size, &memstats.other_sys)
	}
	dgLog.writes, dgLog.first, dgLog.count, dgLog.room = uintptr(writes), 0, count, room
}

// DGTakeWrites passes on the writes that were logged before the call, and whose memory is still shared.
func DGTakeWrites(visit func(DGLoggedWrite)) {
	lock(&dgLog.lock)
	for range dgLog.count - dgLog.first {
		logged := *dgLoggedWrite(dgLog.first)
		dgMarkLogged(logged.Start, logged.Size, false)
		if dgLog.first++; dgLog.first == dgLog.count {
			dgLog.first, dgLog.count = 0, 0
		}
		unlock(&dgLog.lock)

		if dgIsSharedAddress(logged.Start) {
			visit(logged)
		}
		lock(&dgLog.lock)
	}
	unlock(&dgLog.lock)
}

// dgCheckLastWrites precedes the end of the program, after which no commit would take the writes.
func dgCheckLastWrites() {
	if DGReportWrites && dgCanBlock() {
		DGUpper.CheckWrites()
	}
}
