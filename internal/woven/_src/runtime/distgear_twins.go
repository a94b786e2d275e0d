package runtime

// This file keeps twins. The twin of a card is a copy in which the shared objects are as the other
// processes know them. What it has in place of private objects means nothing.
//
// Shared memory without a twin is as the others know it, and no goroutine is writing to it:
//   - A card gets a twin before it becomes hot. So does the next, into which a small write may reach.
//   - A twin stays while either is hot, or while a goroutine has announced or marked a write to it.
//
// Any goroutine may add a twin, under dgHotLock. Only the holder of the upper half's lock changes,
// moves and drops twins. They lie outside the heap, because a barrier must not allocate.
//
// The twins of an absent chunk get their content when it arrives: see distgear_lazy.go.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// A dgWindow describes 4 GiB of addresses, in which each card occurs once.
type dgWindow struct {
	_       sys.NotInHeap
	objects [DGCardCount]uint8                    // how many shared ones lie on the card; in the image at most 1
	twins   [DGCardCount]uint32                   // the number of the card's twin, or 0
	inBlock [DGCardCount / dgCardsPerBlock]uint16 // how many of these numbers are not 0
	start   uintptr
	next    *dgWindow
}

const (
	dgCardsPerBlock = 1024 // the numbers of their twins fill a page
	dgTwinsPerChunk = DGBlockSize / DGCardSize
)

type dgTwinChunk struct {
	_       sys.NotInHeap
	content [dgTwinsPerChunk][DGCardSize]byte
	headers [dgTwinsPerChunk]dgTwinHeader
}

type dgTwinHeader struct {
	address uintptr  // of the card
	used    bool     // since the last DGDropTwins
	marks   *dgMarks // of open steps
}

var (
	dgWindows     [1 << (heapAddrBits - 32)]*dgWindow
	dgFirstWindow *dgWindow

	// The twins have the numbers from 1 to dgTwinCount.
	dgTwinChunks [1 << 32 / dgTwinsPerChunk]*dgTwinChunk
	dgTwinCount  uint32

	// DGTwinAll gives all shared memory a twin from the start.
	DGTwinAll bool
)

func dgCardAt(address uintptr) uint32 { return uint32(address) >> dgCardShift }

// dgOnCard returns how many bytes of a range lie on its first card.
func dgOnCard(address, end uintptr) uintptr { return min(end-address, DGCardSize-address%DGCardSize) }

// dgHoldsShared reports whether the card at an address, which may be any number, has shared memory.
func dgHoldsShared(address uintptr) bool {
	i := address >> 32
	return i < uintptr(len(dgWindows)) && dgWindows[i] != nil && dgWindows[i].objects[dgCardAt(address)] != 0
}

// DGEachAddress calls visit with each address at which a card has shared memory.
func DGEachAddress(card uint32, visit func(address uintptr)) {
	for w := dgFirstWindow; w != nil; w = w.next {
		if w.objects[card] != 0 {
			visit(w.start + uintptr(card)*DGCardSize)
		}
	}
}

// dgCoolState returns the state of a card that is not hot.
func dgCoolState(card uint32) (state uint8) {
	DGEachAddress(card, func(uintptr) { state = dgArmed })
	return state
}

// dgIsWritable reports whether the barrier's fast path lets writes reach an address.
func dgIsWritable(address uintptr) bool {
	return DGIsHot(dgCardAt(address)) || DGIsHot(dgCardAt(address-DGCardSize))
}

func dgTwinNumber(address uintptr) *uint32 { return &dgWindows[address>>32].twins[dgCardAt(address)] }

func dgHeaderOf(twin uint32) *dgTwinHeader {
	return &dgTwinChunks[twin/dgTwinsPerChunk].headers[twin%dgTwinsPerChunk]
}

func dgInTwin(twin uint32, address uintptr) unsafe.Pointer {
	return unsafe.Pointer(&dgTwinChunks[twin/dgTwinsPerChunk].content[twin%dgTwinsPerChunk][address%DGCardSize])
}

func dgMustHave(memory unsafe.Pointer) unsafe.Pointer {
	if memory == nil {
		throw("out of memory")
	}
	return memory
}

// dgUseTwin makes a twin for the card at an address, unless it has one. dgHotLock must be held.
func dgUseTwin(address uintptr) {
	number := dgTwinNumber(address)
	if *number != 0 {
		dgHeaderOf(*number).used = true
		return
	}

	twin := dgTwinCount + 1
	if chunk := &dgTwinChunks[twin/dgTwinsPerChunk]; *chunk == nil {
		// Most programs use only a small part of the first chunk.
		*chunk = (*dgTwinChunk)(DGMapBlock(unsafe.Sizeof(**chunk), twin >= dgTwinsPerChunk))
	}
	address &^= DGCardSize - 1
	*dgHeaderOf(twin) = dgTwinHeader{address: address, used: true}
	dgTwinCount = twin
	dgWindows[address>>32].inBlock[dgCardAt(address)/dgCardsPerBlock]++
	if DGIsAbsent(address) && dgAddEmptyTwin(address, twin) {
		return
	}

	// The number comes last, because others read it without dgHotLock.
	dgCopyCard(dgInTwin(twin, 0), address)
	atomic.Store(number, twin)
}

// dgAddEmptyTwin gives a twin to a card if its chunk is still absent, and reports whether it is.
func dgAddEmptyTwin(address uintptr, twin uint32) bool {
	dgLazy.twinLock.lock()
	absent := DGIsAbsent(address)
	if absent {
		atomic.Store(dgTwinNumber(address), twin)
	}
	dgLazy.twinLock.unlock()
	return absent
}

// dgEqual compares memory that may begin with a free slot, to which no stack may hold a pointer
// when the collector looks at it.
//
//go:nosplit
//go:noinline
func dgEqual(address uintptr, p unsafe.Pointer, size uintptr) bool {
	return memequal(add(nil, address), p, size)
}

// dgCopyCard leaves pages of zeroes untouched, so that they take no memory.
func dgCopyCard(to unsafe.Pointer, from uintptr) {
	if zero := unsafe.Pointer(&zeroVal); !dgEqual(from, zero, DGCardSize) || !memequal(to, zero, DGCardSize) {
		memmove(to, add(nil, from), DGCardSize)
	}
}

// dgSlotOf returns the range of a variable, or all that the allocator has given to an object.
func dgSlotOf(p unsafe.Pointer, size uintptr) (start, end uintptr) {
	span := dgSpanOfHeap(uintptr(p))
	if span == nil {
		return uintptr(p), uintptr(p) + size
	}
	return span.dgSlotAt(uintptr(p))
}

func (span *mspan) dgSlotAt(address uintptr) (start, end uintptr) {
	start = span.base() + span.objIndex(address)*span.elemsize
	return start, min(start+span.elemsize, span.limit)
}

// DGWatch puts an object on its cards, and takes its present content for what the others know.
// inUse says that goroutines may be writing to it, past a barrier that found it private.
func DGWatch(p unsafe.Pointer, size uintptr, inUse bool) {
	// Stopping the world costs about as much as so many twins, for each processor.
	const twinsPerStop = 64

	dgNoteIfPinned(p)
	start, end := dgSlotOf(p, size)
	if cards := int((end - start) / DGCardSize); !inUse || cards < twinsPerStop*int(gomaxprocs)+DGCoolDownCost() {
		dgWatchRange(start, end, inUse)
		return
	}

	// Most large objects are not being written. With the world stopped, no small write is under way,
	// and the goroutines have announced all others.
	world := stopTheWorld(stwUnknown)
	mayArm := dgMayCoolDown()
	dgWatchRange(start, end, !mayArm)
	if mayArm {
		dgReheatUnseen()

		// A large write needs its twins from now on, and has not made any while the object was private.
		forEachGRace(func(gp *g) {
			if write := gp.dg.copying; start <= write.start && write.start < end {
				write.heat()
			}
		})
	}
	startTheWorld(world)
}

// dgWatchRange puts an object on its cards, and either heats them or arms the private ones.
func dgWatchRange(start, end uintptr, heat bool) {
	if heat && DGCheckpoints {
		DGUnsettled.Store(true)
	}

	lock(&dgHotLock)
	for address := start; address < end; address += dgOnCard(address, end) {
		w, card := dgWindows[address>>32], dgCardAt(address)
		if w == nil {
			w = (*dgWindow)(dgMustHave(sysAllocOS(unsafe.Sizeof(*w), "distgear")))
			w.start = address >> 32 << 32
			w.next = dgFirstWindow
			dgWindows[address>>32], dgFirstWindow = w, w
		}

		// A card may have more variables than the counter holds, and they stay shared for good.
		if address >= firstmoduledata.end || w.objects[card] == 0 {
			w.objects[card]++
		}

		// A twin that the card has for other objects holds nothing of meaning for this one.
		if twin := w.twins[card]; twin != 0 && !DGIsAbsent(address) {
			memmove(dgInTwin(twin, address), add(nil, address), dgOnCard(address, end))
		} else if DGTwinAll || dgIsWritable(address) {
			dgUseTwin(address)
		}

		if DGCheckpoints {
			dgDisown(address, dgOnCard(address, end))
		}

		// A write that is past its barrier will not heat the card, so that is done here.
		if (heat || dgAlwaysAllHot) && !DGIsHot(card) {
			dgHeatLocked(card)
		} else if dgCards[card] == dgPrivate {
			if dgAllHot.Load() {
				dgAllHot.Store(false)
			}
			dgCards[card] = dgArmed // nobody can write to the object before the lock's release
		}

		// The barriers of other goroutines must not wait for the whole of a large object.
		if card%dgCardsPerBlock == 0 {
			unlock(&dgHotLock)
			lock(&dgHotLock)
		}
	}
	unlock(&dgHotLock)
}

// DGUnwatch takes objects on the heap off their cards. Barriers wait meanwhile.
func DGUnwatch(objects []unsafe.Pointer) {
	lock(&dgHotLock)
	for _, p := range objects {
		for address, end := dgSpanOf(uintptr(p)).dgSlotAt(uintptr(p)); address < end; address += dgOnCard(address, end) {
			w, card := dgWindows[address>>32], dgCardAt(address)
			w.objects[card]--
			if w.objects[card] == 0 && dgCards[card] == dgArmed {
				dgCards[card] = dgCoolState(card)
			}
		}

		if known := dgHotObjectEntry(uintptr(p)); atomic.Loaduintptr(known) == uintptr(p) {
			atomic.Storeuintptr(known, 0)
		}
	}
	unlock(&dgHotLock)
}

// DGTwin returns the place of shared memory in the twin of its card, which it makes if need be.
// Pointers must be stored there as numbers.
func DGTwin(p unsafe.Pointer) unsafe.Pointer {
	dgTouch(p)
	number := dgTwinNumber(uintptr(p))
	if atomic.Load(number) == 0 {
		lock(&dgHotLock)
		dgUseTwin(uintptr(p))
		unlock(&dgHotLock)
	}
	return dgInTwin(*number, uintptr(p))
}

// DGUpdateTwins follows a write to shared memory that the others know of, and repeats it in the
// twins that exist.
func DGUpdateTwins(p, value unsafe.Pointer, size uintptr) {
	for address, end := uintptr(p), uintptr(p)+size; address < end; address += dgOnCard(address, end) {
		twin := atomic.Load(dgTwinNumber(address))
		if twin == 0 {
			lock(&dgHotLock) // a barrier may be copying what was there before
			twin = *dgTwinNumber(address)
			unlock(&dgHotLock)
		}
		if twin != 0 && !DGIsAbsent(address) {
			memmove(dgInTwin(twin, address), add(value, address-uintptr(p)), dgOnCard(address, end))
		}
	}
}

// DGFreezeTwins keeps barriers from making twins until DGThawTwins. Meanwhile the caller must neither
// allocate nor wait, and can write to shared memory and to what DGTwinIfAny returns.
func DGFreezeTwins() { lock(&dgHotLock) }

// DGThawTwins ends DGFreezeTwins.
func DGThawTwins() { unlock(&dgHotLock) }

// DGTwinIfAny is DGTwin, but returns nil if the card has no twin.
func DGTwinIfAny(p unsafe.Pointer) unsafe.Pointer {
	if twin := *dgTwinNumber(uintptr(p)); twin != 0 {
		dgTouch(p)
		return dgInTwin(twin, uintptr(p))
	}
	return nil
}

// DGPrefetchCard begins to load a card and its twin, so that the waits for scattered cards overlap.
func DGPrefetchCard(card uint32) {
	const line = 64
	for w := dgFirstWindow; w != nil; w = w.next {
		if twin := atomic.Load(&w.twins[card]); twin != 0 {
			address, copied := w.start+uintptr(card)*DGCardSize, uintptr(dgInTwin(twin, 0))
			for offset := uintptr(0); offset < DGCardSize+DGSmallWrite; offset += line {
				sys.Prefetch(address + offset)
				sys.Prefetch(copied + offset)
			}
		}
	}
}

// DGReadCommitted copies shared memory as the others know it. The pointers in the copy stay valid
// until a twin is changed.
func DGReadCommitted(to, p unsafe.Pointer, size uintptr) {
	lock(&dgHotLock)
	for address, end := uintptr(p), uintptr(p)+size; address < end; address += dgOnCard(address, end) {
		from := add(nil, address)
		if twin := *dgTwinNumber(address); twin != 0 {
			dgTouch(from)
			from = dgInTwin(twin, address)
		}
		memmove(add(to, address-uintptr(p)), from, dgOnCard(address, end))
	}
	unlock(&dgHotLock)
}

// DGCardDiffers reports whether anything differs from its twin where the writes to a card reach.
// The card is hot, or one of the last DGCoolDown.
func DGCardDiffers(address uintptr) bool {
	differs := func(address, size uintptr) bool {
		twin := atomic.Load(dgTwinNumber(address))
		return twin != 0 && !DGIsAbsent(address) && !dgEqual(address, dgInTwin(twin, 0), size)
	}
	return differs(address, DGCardSize) || dgHoldsShared(address+DGCardSize) && differs(address+DGCardSize, DGSmallWrite)
}

// dgHasChanged reports whether the next commit may find changes in a range. The world is stopped.
func dgHasChanged(address, end uintptr) bool {
	for ; address < end; address += dgOnCard(address, end) {
		mayDiffer := dgIsWritable(address) || dgMarksOn(address) != nil || dgCoolsDown && *dgTwinNumber(address) != 0
		if mayDiffer && !DGIsAbsent(address) && !memequal(add(nil, address), dgInTwin(*dgTwinNumber(address), address), dgOnCard(address, end)) {
			return true
		}
	}
	return false
}

// DGCoolTwins returns roughly the number of twins whose cards are not hot.
func DGCoolTwins() int { return int(atomic.Load(&dgTwinCount)) - len(DGHotCards()) }

// DGDropTwins drops the twins that were not used since its last call. The cards of the last
// DGCoolDown must have been compared.
func DGDropTwins() {
	// A goroutine may be amid a large write that it announced before its cards cooled down.
	world := stopTheWorld(stwUnknown)
	systemstack(func() {
		forEachGRace(func(gp *g) { dgKeepTwins(gp.dg.copying) })
	})
	before := dgTwinCount
	startTheWorld(world)

	// Downwards, so that the twin which moves into a gap is new or has been looked at.
	for twin := before; twin > 0; twin-- {
		lock(&dgHotLock)
		if header := dgHeaderOf(twin); header.used || header.marks != nil || dgIsWritable(header.address) {
			header.used = false
		} else {
			dgLazy.twinLock.lock()
			dgDropTwin(twin)
			dgLazy.twinLock.unlock()
		}
		unlock(&dgHotLock)
	}

	if before > dgTwinsPerChunk {
		lock(&dgHotLock)
		dgReleasePages(dgHotCards[dgHotCount:])
		unlock(&dgHotLock)
		dgReleasePages(dgCooledCards[:])
	}
}

// dgKeepTwins marks as used the twins of a write that a goroutine has announced.
func dgKeepTwins(write dgWrite) {
	if !dgIsSharedAddress(write.start) {
		return
	}
	write = write.resolved()
	for address := write.start &^ (DGCardSize - 1); address < write.start+write.size && dgHoldsShared(address); address += DGCardSize {
		if twin := *dgTwinNumber(address); twin != 0 {
			dgHeaderOf(twin).used = true
		}
	}
}

// dgDropTwin moves the last twin into the place of another. dgHotLock and dgLazy.twinLock must be held.
func dgDropTwin(twin uint32) {
	header, last := dgHeaderOf(twin), dgTwinCount
	*dgTwinNumber(header.address) = 0
	w, block := dgWindows[header.address>>32], dgCardAt(header.address)/dgCardsPerBlock
	w.inBlock[block]--
	if w.inBlock[block] == 0 {
		dgReleasePages(w.twins[block*dgCardsPerBlock:][:dgCardsPerBlock])
	}

	if twin != last {
		*header = *dgHeaderOf(last)
		*dgTwinNumber(header.address) = twin
		dgCopyCard(dgInTwin(twin, 0), uintptr(dgInTwin(last, 0)))
	}

	dgTwinCount--
	if last%dgTwinsPerChunk == 0 {
		chunk := &dgTwinChunks[last/dgTwinsPerChunk]
		DGUnmapBlock(unsafe.Pointer(*chunk), unsafe.Sizeof(**chunk))
		*chunk = nil
	}
}

// dgReleasePages gives the whole pages within a slice back to the system. They read as zeroes afterwards.
func dgReleasePages(unused []uint32) {
	p, size := dgSliceExtent(unused)
	if start, end := alignUp(uintptr(p), physPageSize), alignDown(uintptr(p)+size, physPageSize); start < end {
		madvise(add(nil, start), end-start, _MADV_DONTNEED)
	}
}

// dgMarkTwins makes roots of the pointers that were overwritten since the last commit. The hub
// still has them, and a new string at the address of the old one would pass for no change. Go's own
// barrier marks those that are overwritten later in the cycle.
func dgMarkTwins(gcw *gcWork) {
	const twinsPerLock = 32
	var words [DGCardSize / 8]uintptr

	// Downwards, because that is how twins move.
	for twin := atomic.Load(&dgTwinCount); twin > 0; twin-- {
		// Most twins have no such word, so the lock is kept for a row of them.
		lock(&dgHotLock)
		n := dgOverwrittenWords(twin, &words)
		for n == 0 && twin%twinsPerLock != 1 {
			twin--
			n = dgOverwrittenWords(twin, &words)
		}
		unlock(&dgHotLock)
		if n > 0 {
			scanConservative(uintptr(unsafe.Pointer(&words)), 8*n, nil, gcw, nil)
		}
	}
}

// dgOverwrittenWords lists the words of a twin that may be pointers and that its card no longer has,
// and returns their number. dgHotLock must be held.
func dgOverwrittenWords(twin uint32, words *[DGCardSize / 8]uintptr) (n uintptr) {
	if twin > dgTwinCount {
		return 0 // dropped meanwhile
	}
	start := dgHeaderOf(twin).address
	if !dgHoldsShared(start) {
		return 0 // its objects were freed, and the twin has outlived them
	}
	if span := dgSpanOfHeap(start); span != nil && span.spanclass.noscan() {
		return 0 // its objects have no pointers
	}
	if memequal(add(nil, start), dgInTwin(twin, 0), DGCardSize) {
		return 0
	}

	for address := start; address < start+DGCardSize; address += 8 {
		if old := *(*uintptr)(dgInTwin(twin, address)); old != 0 && old != *(*uintptr)(add(nil, address)) && dgIsSharedAddress(address) {
			words[n] = old
			n++
		}
	}
	return n
}
