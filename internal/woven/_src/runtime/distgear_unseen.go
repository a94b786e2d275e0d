package runtime

// This file is the barrier for code that has none of its own: assembly, C, the kernel, and a few
// functions of the runtime.
//
// The caller begins an unseen call, announces all that the call can reach, makes the call, and ends
// it. An announcement heats the cards, and a cool-down heats them again while the call is under way.
// Private memory is announced too, because it may become shared meanwhile.
//
// Where the reach of a call cannot be told, or is too long to tell, all shared memory becomes hot.
// That costs a twin of everything and a comparison at each commit, but it misses no write.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

const (
	// dgMostAnnounced is the number of writes that a goroutine can remember. While a call has
	// announced more, no card cools down.
	dgMostAnnounced = 24

	// A search that meets more objects with pointers, or more pointers, gives up.
	dgMostFollowed = 32
	dgMostPointers = 4096

	// After that, the goroutine leaves out so many searches while all memory is still hot.
	dgSkippedSearches = 255
)

// dgArguments is a part of g: what its unseen calls have announced since the outermost one began.
type dgArguments struct {
	count  uint8 // dgMostAnnounced + 1 stands for more
	skips  uint8 // what is left of dgSkippedSearches
	writes [dgMostAnnounced]dgWrite

	// Within a callback, so many calls and writes are those of the C around it: see dgCallback.
	heldDepth uint16
	heldCount uint8

	usesC bool // the goroutine has passed DGUseC, and stays in this process
}

var (
	// These change under dgHotLock, or with the world stopped.
	dgAllHot       atomic.Bool // no card is armed
	dgAlwaysAllHot bool        // the kernel or generated code may write anywhere at any time

	// dgNamedByAssembly holds the variables that assembly can write without being given them.
	dgNamedByAssembly []dgWrite
)

// DGKeepHot keeps a variable hot from the next cool-down on. The process has not joined yet.
func DGKeepHot(p unsafe.Pointer, size uintptr) {
	dgNamedByAssembly = append(dgNamedByAssembly, dgWrite{uintptr(p), size})
}

// DGBeginUnseen begins an unseen call. It does not move the stack, to which numbers may point.
//
//go:nosplit
func DGBeginUnseen() {
	gp := getg()
	if a := &gp.dgArguments; gp.dg.unseenDepth == a.heldDepth {
		a.count = a.heldCount
	}
	gp.dg.unseenDepth++
}

// DGEndUnseen ends an unseen call. The compiler does the same without a call.
//
//go:nosplit
func DGEndUnseen() { getg().dg.unseenDepth-- }

// dgBeginAssembly is DGBeginUnseen for assembly outside the standard library.
//
//go:nosplit
func dgBeginAssembly() {
	DGBeginUnseen()
	if gp := getg(); len(dgNamedByAssembly) > 0 && gp.dg.stopsAt == dgWatched && !DGCheckpoints {
		systemstack(func() { gp.dgNoteEffect() })
	}
}

// dgBeginArithmetic is dgBeginAssembly for a call that may write up to three objects without pointers.
// That is how large numbers are added and multiplied, in calls too short for a barrier for each object.
//
//go:nosplit
func dgBeginArithmetic(x, y, z unsafe.Pointer) {
	gp := getg()
	if gp.dg.unseenDepth != 0 || len(dgNamedByAssembly) > 0 || dgCards[DGCard(x)]|dgCards[DGCard(y)]|dgCards[DGCard(z)] != dgPrivate {
		dgBeginAssemblyOn(x, y, z)
		return
	}

	a := &gp.dgArguments
	a.writes[0], a.writes[1], a.writes[2] = dgWrite{uintptr(x), DGWholeObject}, dgWrite{uintptr(y), DGWholeObject}, dgWrite{uintptr(z), DGWholeObject}
	a.count, gp.dg.unseenDepth = 3, 1
}

//go:noinline
func dgBeginAssemblyOn(x, y, z unsafe.Pointer) {
	dgBeginAssembly()
	DGMayWrite(x, DGWholeObject)
	DGMayWrite(y, DGWholeObject)
	DGMayWrite(z, DGWholeObject)
}

// dgAnnounce records a write of the goroutine's unseen call. Its start may be any number.
func (gp *g) dgAnnounce(w dgWrite) {
	if w.start < minLegalPointer || gp.stack.lo <= w.start && w.start < gp.stack.hi || w.size == 0 {
		return
	}

	if a := &gp.dgArguments; a.count < dgMostAnnounced {
		a.writes[a.count] = w
		a.count++
	} else {
		a.count = dgMostAnnounced + 1
	}
	if dgCards[dgCardAt(w.start)] != dgPrivate && dgIsSharedAddress(w.start) {
		gp.dgNoteUnseen(w)
	}
}

// dgAnnounceAll lets the goroutine's unseen call write any shared memory.
func (gp *g) dgAnnounceAll() {
	gp.dgArguments.count = dgMostAnnounced + 1
	if dgFirstWindow == nil { // an object that this process comes to share starts hot
		return
	}

	gp.dgNoteMarkedWrite()
	if gp.dgLogsSteps() {
		gp.dg.step.beginSweeping()
	}
	if dgAllHot.Load() {
		return
	}
	lock(&dgHotLock)
	for i, eight := range (*[DGCardCount / 8]uint64)(unsafe.Pointer(&dgCards)) {
		for card := uint32(8 * i); eight != 0 && card < uint32(8*i+8); card++ {
			if dgCards[card]&dgCool != 0 {
				dgHeatLocked(card)
			}
		}
	}
	dgAllHot.Store(true)
	unlock(&dgHotLock)
}

// dgMayCoolDown reports whether all unseen calls can name what they write. The world is stopped.
func dgMayCoolDown() bool {
	may := !dgAlwaysAllHot
	forEachGRace(func(gp *g) {
		may = may && (gp.dg.unseenDepth == 0 || gp.dgArguments.count <= dgMostAnnounced)
	})
	return may
}

// dgReheatUnseen follows the arming of cards, and keeps hot what unseen code may be writing. The world is
// stopped, and dgMayCoolDown holds.
func dgReheatUnseen() {
	reheat := func(writes []dgWrite) {
		for _, w := range writes {
			if dgIsSharedAddress(w.start) {
				w.heat()
			}
		}
	}

	dgAllHot.Store(false)
	reheat(dgNamedByAssembly)
	dgReheatPinned()
	forEachGRace(func(gp *g) {
		if gp.dg.unseenDepth > 0 {
			reheat(gp.dgArguments.writes[:min(gp.dgArguments.count, dgMostAnnounced)])
		}
		reheat(gp.dg.leafWrites[:gp.dg.leafCount])
	})
}

// DGMayWrite announces size bytes at p, or with DGWholeObject the object around p.
func DGMayWrite(p unsafe.Pointer, size uintptr) { getg().dgAnnounce(dgWrite{uintptr(p), size}) }

func dgMayWriteAnywhere() { getg().dgAnnounceAll() }

// dgMayWriteRange announces a range that may be long, such as a slice up to its capacity.
func dgMayWriteRange(p unsafe.Pointer, size uintptr) {
	getg().dgAnnounce(dgWrite{uintptr(p), size}.widened())
}

// dgMayWriteAt announces a number that may be an address. The number keeps nothing alive, so the
// pointers in its object may be stale, and cannot be followed.
//
//go:nosplit
func dgMayWriteAt(address uintptr) {
	if address < min(firstmoduledata.noptrdata, firstmoduledata.data) { // most are lengths or strides
		return
	}
	gp := getg()
	systemstack(func() {
		if span := dgSpanOfHeap(address); span != nil && !span.spanclass.noscan() || dgIsSharedVariableWithPointers(address) {
			gp.dgAnnounceAll()
		} else {
			gp.dgAnnounce(dgWrite{address, DGWholeObject})
		}
	})
}

func dgIsSharedVariableWithPointers(address uintptr) bool {
	image := &firstmoduledata
	return (image.data <= address && address < image.edata || image.bss <= address && address < image.ebss) && dgIsSharedAddress(address)
}

// A dgSearch finds all that a pointer leads to, by the garbage collector's maps of pointers. Types
// would not do: assembly is often given an unsafe.Pointer, or the first element of a row.
type dgSearch struct {
	pending  [dgMostFollowed]unsafe.Pointer // objects that may have pointers, in the order of their discovery
	found    int
	pointers int
	gaveUp   bool
}

// dgMayWriteThrough announces the object around p, and all objects that it leads to.
func dgMayWriteThrough(p unsafe.Pointer) {
	if dgFirstWindow == nil && !dgAnyHollow { // nothing is shared, so there is nothing to search for
		dgMayWriteAnywhere()
		return
	}

	// A search takes far longer than a small function of assembly, and cannot make hot memory cooler. But a
	// call that announces everything delays the next cool-down, so the goroutine tries again later.
	a := &getg().dgArguments
	if a.skips > 0 && dgAllHot.Load() && !dgAnyHollow {
		a.skips--
		dgMayWriteAnywhere()
		return
	}

	var s dgSearch
	s.reach(noescape(p))
	for i := 0; i < s.found && !s.gaveUp; i++ {
		if span := dgSpanOfHeap(uintptr(s.pending[i])); span != nil {
			s.scanHeap(span, s.pending[i])
		} else {
			s.scanStack(s.pending[i])
		}
	}
	if s.gaveUp {
		a.skips = dgSkippedSearches
		dgMayWriteAnywhere()
	}
}

func (s *dgSearch) reach(p unsafe.Pointer) {
	if s.pointers++; s.pointers > dgMostPointers {
		s.gaveUp = true
	}

	gp, span := getg(), dgSpanOfHeap(uintptr(p))
	switch onStack := gp.stack.lo <= uintptr(p) && uintptr(p) < gp.stack.hi; {
	case dgIsSharedVariableWithPointers(uintptr(p)): // only the upper half knows where it ends
		s.gaveUp = true
	case onStack, span != nil && !span.spanclass.noscan():
		s.add(p)
	default:
		DGMayWrite(p, DGWholeObject)
	}
}

func (s *dgSearch) add(p unsafe.Pointer) {
	for _, known := range s.pending[:s.found] {
		if known == p {
			return
		}
	}
	if s.found == len(s.pending) {
		s.gaveUp = true
		return
	}
	s.pending[s.found] = noescape(p)
	s.found++
}

func (s *dgSearch) scanHeap(span *mspan, p unsafe.Pointer) {
	if dgAnyHollow {
		dgFollow(p)
	}
	DGMayWrite(p, DGWholeObject)

	start := span.base() + span.objIndex(uintptr(p))*span.elemsize
	pointers := span.typePointersOfUnchecked(start)
	for !s.gaveUp {
		var word uintptr
		if pointers, word = pointers.next(start + span.elemsize); word == 0 {
			return
		}
		s.reach(*(*unsafe.Pointer)(add(p, word-uintptr(p))))
	}
}

// scanStack follows the pointers of a local variable. The compiler lists, for each function, the
// variables that have pointers and whose address is taken.
func (s *dgSearch) scanStack(p unsafe.Pointer) {
	var offset, size uintptr // of p in the variable, and of the part with pointers
	var mask *byte

	gp, pc, sp := getg(), sys.GetCallerPC(), sys.GetCallerSP()
	systemstack(func() {
		var u unwinder
		for u.initAt(pc, sp, 0, gp, unwindSilentErrors); u.valid() && u.frame.sp <= uintptr(p) && mask == nil; u.next() {
			list := funcdata(u.frame.fn, abi.FUNCDATA_StackObjects)
			if list == nil {
				continue
			}
			objects := unsafe.Slice((*stackObjectRecord)(add(list, 8)), *(*uintptr)(list))
			for i := range objects {
				object, base := &objects[i], u.frame.varp
				if object.off >= 0 {
					base = u.frame.argp
				}
				if at := uintptr(p) - (base + uintptr(object.off)); at < uintptr(object.size) {
					offset = at
					size, mask = object.gcdata()
				}
			}
		}
	})

	pointers := bitvector{bytedata: mask}
	for i := uintptr(0); i < size/8 && !s.gaveUp; i++ {
		if pointers.ptrbit(i) != 0 {
			s.reach(*(*unsafe.Pointer)(add(p, 8*i-offset)))
		}
	}
}
