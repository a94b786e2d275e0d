package runtime

// This file keeps lazy arrays: large shared objects without pointers, of which the process has only
// the chunks that it has touched. Such an object has its pages to itself, and the collector never
// reads it, so the other chunks can be protected. distgear_lazy_fetch.go gets a chunk from the hub.
//
// Invariants:
//   - A chunk is protected or complete. It never becomes absent again.
//   - The cards of an absent chunk are armed and heated like any others, but their twins have no
//     content until the chunk arrives. So no barrier fetches, however much it announces.
//   - Nothing was written to an absent chunk, so whatever looks for changes skips it.
//
// Any code may fault, also under dgHotLock or with the world stopped. So a fetch takes no lock of the
// runtime and needs no goroutine. The order of locks is dgHotLock, dgLazy.lock, dgLazy.twinLock. The
// holders of the last two cannot be preempted, and touch no lazy array.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"unsafe"
)

// These repeat constants of package protocol. Package member checks them.
const (
	DGChunkSize  = 256 << 10
	DGMostChunks = 8
)

// dgArenaLazy is a part of heapArena, with the state of each page. It changes under dgLazy.lock.
type dgArenaLazy [pagesPerArena]uint8

// The states of a page.
const (
	dgPresent  = iota // or not part of a lazy array
	dgArriving        // its twins have their content, but it may still be protected
	dgAbsent
)

// dgArenaArrays is a part of heapArena, with an element for each place at which a large object can begin. Unused
// elements take no memory, which as fields of mspan they would.
type dgArenaArrays [heapArenaBytes / maxSmallSize]dgLazyArray

// A dgLazyArray describes a span that is lazy. Both change under the upper half's lock and dgLazy.lock.
type dgLazyArray struct {
	id             uint64
	generation     uint32 // see protocol/chunks.go
	next, previous *mspan
}

func (span *mspan) dgArray() *dgLazyArray {
	return &dgArenaAt(span.base()).dgArrays[span.base()%heapArenaBytes/maxSmallSize]
}

var dgLazy struct {
	// gaps counts the rows of absent chunks. Each costs two mappings, of which the kernel allows only
	// so many. It falls only when the last chunk of a row is present.
	gaps     atomic.Int64
	mostGaps int64

	// twinLock is held to make the twin of an absent card, to fill it, and to move any twin.
	twinLock dgTicketLock

	lock     dgTicketLock
	first    *mspan
	arrivals uint64 // the number of chunks that have arrived
	eager    bool   // the kernel may use any memory at any time, so new arrays are fetched at once
}

// A dgTicketLock works in a signal handler. It is fair, so a thread that reads through an array does
// not starve the others.
type dgTicketLock struct{ next, serving uint32 }

func (l *dgTicketLock) lock() {
	ticket := atomic.Xadd(&l.next, 1) - 1
	for serving := atomic.Load(&l.serving); serving != ticket; serving = atomic.Load(&l.serving) {
		futexsleep(&l.serving, serving, -1)
	}
}

func (l *dgTicketLock) unlock() {
	const all = 1<<31 - 1
	if atomic.Xadd(&l.serving, 1) != atomic.Load(&l.next) {
		futexwakeup(&l.serving, all)
	}
}

// DGLacksChunks reports whether any chunk is protected.
//
//go:nosplit
func DGLacksChunks() bool { return dgLazy.gaps.Load() != 0 }

// DGIsAbsent reports whether an address, which may be any number, lies in a chunk that has not arrived.
func DGIsAbsent(address uintptr) bool {
	return dgLazy.gaps.Load() != 0 && dgPageState(address) == dgAbsent
}

func dgPageState(address uintptr) uint8 {
	if spanOf(address) == nil {
		return dgPresent
	}
	return atomic.Load8(dgPageEntry(address))
}

func dgPageEntry(address uintptr) *uint8 {
	i := arenaIndex(address)
	return &mheap_.arenas[i.l1()][i.l2()].dgLazy[address/pageSize%pagesPerArena]
}

func dgSetPages(start, size uintptr, state uint8) {
	for address := start; address < start+size; address += pageSize {
		atomic.Store8(dgPageEntry(address), state)
	}
}

// dgTouch returns when the chunk at p, if it is one, has arrived.
func dgTouch(p unsafe.Pointer) { atomic.Load8((*uint8)(p)) }

// dgLazySpanOf returns the lazy array whose pages have an address, or nil.
func dgLazySpanOf(address uintptr) *mspan {
	if span := spanOf(address); span != nil && span.dgTags.lazy && address-span.base() < span.elemsize {
		return span
	}
	return nil
}

// DGIsLazy reports whether p points into a lazy array.
func DGIsLazy(p unsafe.Pointer) bool { return dgLazySpanOf(uintptr(p)) != nil }

func (span *mspan) dgChunkCount() int { return int(divRoundUp(span.elemsize, DGChunkSize)) }

func (span *mspan) dgChunkAt(address uintptr) int { return int((address - span.base()) / DGChunkSize) }

func (span *mspan) dgChunkExtent(chunk int) (start, size uintptr) {
	offset := uintptr(chunk) * DGChunkSize
	return span.base() + offset, min(DGChunkSize, span.elemsize-offset)
}

// dgChunkIs reports whether the array has such a chunk, in that state.
func (span *mspan) dgChunkIs(chunk int, state uint8) bool {
	return 0 <= chunk && chunk < span.dgChunkCount() && *dgPageEntry(span.base() + uintptr(chunk)*DGChunkSize) == state
}

// dgRow counts up to most chunks in a state, from one chunk on in the direction of step.
func (span *mspan) dgRow(chunk, step, most int, state uint8) (n int) {
	for n < most && span.dgChunkIs(chunk+n*step, state) {
		n++
	}
	return n
}

// DGNewLazy is DGNew for a lazy array. The caller must keep the array alive until DGEndLazy, and
// fetch all of it at once if mustFetch is set.
func DGNewLazy(id uint64, generation uint32, t *abi.Type, size uintptr) (p unsafe.Pointer, mustFetch bool) {
	dgVacant.bytes.Add(int64(alignUp(size, pageSize))) // the allocation may start a collection
	p = mallocgc(size, t, false)
	span := dgSpanOfHeap(uintptr(p))

	// The kernel joins the parts of a mapping again only if that had a page before it was divided.
	*(*byte)(p) = 0
	if madvise(p, span.elemsize, _MADV_DONTNEED) != 0 { // the program has locked its memory
		memclrNoHeapPointers(p, span.elemsize)
	}

	systemstack(func() {
		dgLazy.lock.lock()
		span.dgTags.lazy = true
		*span.dgArray() = dgLazyArray{id: id, generation: generation, next: dgLazy.first}
		if dgLazy.first != nil {
			dgLazy.first.dgArray().previous = span
		}
		dgLazy.first = span

		mustFetch = dgLazy.gaps.Add(1) > dgLazy.mostGaps || dgLazy.eager
		dgSetPages(span.base(), span.elemsize, dgAbsent)
		dgProtect(span.base(), span.elemsize, _PROT_NONE)
		dgLazy.lock.unlock()
	})
	return p, mustFetch
}

// DGEndLazy makes a lazy array an ordinary object, with zeroes in place of its absent chunks. Their
// twins mean nothing, so DGUnwatch must follow before the next commit.
func DGEndLazy(p unsafe.Pointer) {
	span := dgSpanOfHeap(uintptr(p))
	systemstack(func() {
		dgLazy.lock.lock()
		dgProtect(span.base(), span.elemsize, _PROT_READ|_PROT_WRITE)
		for chunk := range span.dgChunkCount() {
			if span.dgChunkIs(chunk, dgAbsent) {
				_, size := span.dgChunkExtent(chunk)
				dgAbandonVacant(size)
				span.dgSetPresent(chunk)
			}
		}

		next, previous := span.dgArray().next, span.dgArray().previous
		if next != nil {
			next.dgArray().previous = previous
		}
		if previous != nil {
			previous.dgArray().next = next
		} else {
			dgLazy.first = next
		}
		span.dgTags.lazy = false
		dgLazy.lock.unlock()
	})
	KeepAlive(p)
}

// dgSetPresent records that a chunk is no longer protected. That closes, shortens or divides its gap.
func (span *mspan) dgSetPresent(chunk int) {
	start, size := span.dgChunkExtent(chunk)
	dgSetPages(start, size, dgPresent)
	dgLazy.gaps.Add(int64(bool2int(span.dgChunkIs(chunk-1, dgAbsent)) + bool2int(span.dgChunkIs(chunk+1, dgAbsent)) - 1))
}

// dgHandleFault runs in the signal handler, and reports whether the instruction is to be tried again.
//
//go:nowritebarrierrec
func dgHandleFault(signal uint32, info *siginfo, context unsafe.Pointer, gp *g) bool {
	c := &sigctxt{info, context}
	if signal != _SIGSEGV || c.sigFromUser() || dgLazySpanOf(c.fault()) == nil {
		return false
	}

	mp, began := getg().m, dgBeforeFetch()
	dgLazy.lock.lock()
	span := dgLazySpanOf(c.fault())
	ok := span == nil || span.dgFetchAround(span.dgChunkAt(c.fault()))

	// Another thread may have fetched the chunk meanwhile. If none has arrived since this thread's last
	// fault, the program itself has protected the page.
	again := mp.dgArrivals != dgLazy.arrivals
	mp.dgArrivals = dgLazy.arrivals
	dgLazy.lock.unlock()
	dgDiscountFetch(began)

	// Without its chunk, a goroutine goes the way of a panic as far as dgFault, where it can give up
	// its processor.
	if !ok && (gp != mp.curg || gp.throwsplit) {
		dgExitWithoutChunks()
	}
	return ok && again
}

// dgFetchAround fetches a chunk that was touched, and those that are likely to be touched next.
//
// It reads ahead by a part of the row of present chunks that leads up to this one. That needs no memory of
// earlier faults, so it follows any number of readers, and scattered touches get one chunk each.
func (span *mspan) dgFetchAround(chunk int) bool {
	if !span.dgChunkIs(chunk, dgAbsent) {
		return true
	}

	first := chunk + 1 - span.dgRow(chunk, -1, span.dgReadAhead(chunk, -1), dgAbsent)
	end := chunk + span.dgRow(chunk, +1, span.dgReadAhead(chunk, +1), dgAbsent)
	return span.dgFetchChunks(first, end)
}

// dgMostAhead is the number of chunks that are requested at once. Several requests keep the hub, the link and
// this process busy at the same time.
const dgMostAhead = 4 * DGMostChunks

// dgReadAhead returns how many chunks to fetch in a direction, from one that has faulted. It exceeds one
// request only after so long a row that little is wasted at its end.
func (span *mspan) dgReadAhead(chunk, direction int) int {
	const wasted = 16 // one part in so many
	behind := span.dgRow(chunk-direction, -direction, wasted*dgMostAhead, dgPresent)
	return max(1, min(behind/2, DGMostChunks), behind/wasted)
}

// dgFetchChunks fetches the absent chunks from first up to end. It reports false if the hub no longer
// answers. dgLazy.lock must be held.
func (span *mspan) dgFetchChunks(first, end int) bool {
	// When mappings run short, a gap is not divided, but filled up to its nearer end.
	if dgLazy.gaps.Load() >= dgLazy.mostGaps {
		below := span.dgRow(first-1, -1, first, dgAbsent)
		if above := span.dgRow(end, +1, below, dgAbsent); above < below {
			end += above
		} else {
			first -= below
		}
	}

	for first < end {
		count := span.dgRow(first, +1, min(end-first, dgMostAhead), dgAbsent)
		if count > 0 && !span.dgRequestChunks(first, count) {
			return false
		}
		first += max(count, 1)
	}
	return true
}

// DGFetchRange fetches what is absent of a range, up to the end of its object at most. start may be any
// number.
func DGFetchRange(start, size uintptr) {
	if !DGLacksChunks() {
		return
	}

	var ok bool
	systemstack(func() { ok = dgFetchRange(start, size) })
	if !ok {
		dgAwaitEnd()
	}
}

// dgFetchRange is DGFetchRange on the system stack. It reports false if the hub no longer answers.
func dgFetchRange(start, size uintptr) bool {
	span := dgLazySpanOf(start)
	if span == nil || size == 0 {
		return true
	}

	// A range that is present does not wait for the fetches of other threads.
	last := start + min(size, span.base()+span.elemsize-start) - 1
	for address := start; address < last+DGChunkSize; address += DGChunkSize {
		at := min(address, last)
		if dgPageState(at) == dgPresent {
			continue
		}

		// A mere number keeps no array alive, so the span is looked up again.
		began := dgBeforeFetch()
		dgLazy.lock.lock()
		ok := true
		if span := dgLazySpanOf(at); span != nil {
			if chunk, final := span.dgChunkAt(at), span.dgChunkAt(last); chunk == final {
				ok = span.dgFetchAround(chunk) // the next call probably goes on from here
			} else {
				ok = span.dgFetchChunks(chunk, min(final+1, chunk+DGMostChunks))
			}
		}
		dgLazy.lock.unlock()
		dgDiscountFetch(began)
		if !ok {
			return false
		}
	}
	return true
}

// dgFetchAll is dgFetchRange for all lazy arrays, and with forEver for those to come too.
func dgFetchAll(forEver bool) bool {
	dgLazy.lock.lock()
	dgLazy.eager = dgLazy.eager || forEver
	ok := true
	for span := dgLazy.first; span != nil && ok && DGLacksChunks(); span = span.dgArray().next {
		ok = span.dgFetchChunks(0, span.dgChunkCount())
	}
	dgLazy.lock.unlock()
	return ok
}
