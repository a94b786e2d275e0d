package runtime

// This file guards the program's calls of C, and C's calls of Go. distgear_pins.go has what C may use between calls.
//
// C's memory belongs to one process. So each copy of a server calls its own C, and in any other program C runs at home:
// member/cgo.go keeps goroutines there. member/c_anywhere.go has the exception.
//
// A call of C is an unseen call, as distgear_unseen.go describes it, that may write every object which an argument
// points into. Those objects are fetched beforehand: C may give them to the kernel or to a thread of its own, and a
// fault would fetch a chunk for neither. The objects behind them are not searched, because Go allows only pinned ones
// and package-level variables there.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// DGUsesC is set before the process joins, if a package outside the standard library uses cgo.
var DGUsesC bool

// DGStandIns is the range of the addresses that stand in for objects of other processes, and DGRegions that of the
// addresses which stand in for the memory of their C.
var DGStandIns, DGRegions dgGrowingRange

// A dgGrowingRange gets its Start first, and once.
type dgGrowingRange struct {
	Start uintptr
	Size  atomic.Uintptr
}

//go:nosplit
func (r *dgGrowingRange) has(address uintptr) bool {
	size := r.Size.Load()
	return address-r.Start < size
}

// DGRunsAnywhere is nil without the setting c_anywhere, and is set before the process runs code of the program. It
// reports whether the C behind one of cgo's functions may run in any process. 0 stands for the C of the caller's package.
var DGRunsAnywhere func(function uintptr) bool

// dgJudgedCalls has recent answers of DGRunsAnywhere: a function's address, plus 1 if the answer was no.
var dgJudgedCalls [1021]atomic.Uintptr

//go:nosplit
func dgJudgedCall(function uintptr) *atomic.Uintptr {
	return &dgJudgedCalls[function%uintptr(len(dgJudgedCalls))]
}

// DGRememberCall spares further calls of DGRunsAnywhere for a function. The upper half's lock is held.
func DGRememberCall(function uintptr, runsAnywhere bool) {
	dgJudgedCall(function).Store(function + uintptr(bool2int(!runsAnywhere)))
}

// DGForgetCalls undoes all calls of DGRememberCall.
func DGForgetCalls() {
	for i := range dgJudgedCalls {
		dgJudgedCalls[i].Store(0)
	}
}

func dgRunsAnywhere(function uintptr) bool {
	return DGRunsAnywhere != nil && dgCanBlock() && DGRunsAnywhere(function)
}

// dgNoteUseOfC looks at the table of a package, whose first reference says whether it uses cgo.
func dgNoteUseOfC(table *DGPackage) {
	if references := table.References(); len(references) > 0 && references[0].Kind == DGReferenceC {
		DGUsesC = true
	}
}

// dgIsVariableOfGo reports whether an address, which may be any number, lies among Go's package-level variables.
//
//go:nosplit
func dgIsVariableOfGo(address uintptr) bool {
	image := &firstmoduledata
	return address-image.data < image.edata-image.data || address-image.noptrdata < image.enoptrdata-image.noptrdata ||
		address-image.bss < image.ebss-image.bss || address-image.noptrbss < image.enoptrbss-image.noptrbss
}

// dgIsVariableOfC is for an address in the image. The system's linker puts C's variables between the sections of Go's.
func dgIsVariableOfC(address uintptr) bool {
	image := &firstmoduledata
	isDescriptionOfImage := address-uintptr(unsafe.Pointer(image)) < unsafe.Sizeof(*image)
	return address >= min(image.data, image.noptrdata) && !dgIsVariableOfGo(address) && !isDescriptionOfImage
}

// DGKnowsVariablesOfC reports whether the linker has laid the image out as dgIsVariableOfC expects. Go's own linker
// mixes the variables of both languages. The sample is a variable in the C code of package runtime/cgo.
func DGKnowsVariablesOfC() bool {
	image := &firstmoduledata
	return !DGInImage(_cgo_pthread_key_created) && max(image.edata, image.enoptrdata, image.ebss) <= image.end
}

// DGUseC precedes what is right only in the process that runs the program's C. In a member it does not return.
//
//go:nosplit
func DGUseC() {
	if gp := getg(); !gp.dgArguments.usesC {
		gp.dgFirstUseOfC()
	}
}

func (gp *g) dgFirstUseOfC() {
	switch {
	case gp.dg.task == nil && DGProcess <= 1:
	case dgCanBlock():
		DGUpper.UseC()
	case DGProcess > 1:
		throw("distgear: a goroutine that cannot be stopped uses C outside home")
	}
	gp.dgArguments.usesC = true
}

// dgConvertOpaque follows the conversion of a pointer to an incomplete type into one that Go can follow, or back. The
// first kind is home's address in every process, and the second is a stand-in outside home. With c_anywhere both
// kinds are stand-ins.
//
//go:nosplit
func dgConvertOpaque(address uintptr) {
	if DGProcess > 1 && address != 0 && DGRunsAnywhere == nil {
		DGUseC()
	}
}

// dgBeginC begins a call of C by one of cgo's functions. The compiler then passes each word of the arguments that may be
// an address to one of the next three functions, and ends the unseen call. None of the four usually moves the stack, to
// which numbers may point.
//
//go:nosplit
func dgBeginC(function uintptr) {
	if DGRunsAnywhere == nil {
		DGUseC()
	} else if judged := dgJudgedCall(function).Load(); judged != function && (judged == function+1 || !dgRunsAnywhere(function)) {
		DGUseC()
	}
	DGEndStepOutsideSection() // C has locks of its own, by which it may let another goroutine go on
	DGBeginUnseen()
	getg().dgNotePinnedWrites()
}

// dgPassNumberToC announces and fetches the object at an address, if the number is one.
//
//go:nosplit
func dgPassNumberToC(address uintptr) {
	if dgSpanOfHeap(address) != nil || dgIsVariableOfGo(address) {
		gp := getg()
		systemstack(func() { gp.dgAnnounce(dgWrite{address, DGWholeObject}) })
		if DGLacksChunks() {
			dgFetchObject(address)
		}
	} else if DGStandIns.has(address) {
		// In C the access would be a crash without an explanation. Fault does not return, and may panic.
		DGEndUnseen()
		DGUpper.Fault(address)
	}
}

// dgPassOpaqueToC is dgPassNumberToC for an address. The regions are so wide that a mere number may lie in one.
//
//go:nosplit
func dgPassOpaqueToC(address uintptr) {
	if DGRegions.has(address) {
		DGEndUnseen()
		DGUpper.Fault(address)
	}
	dgPassNumberToC(address)
}

// dgPassPointerToC is dgPassOpaqueToC for a pointer, whose object may have further pointers.
//
//go:nosplit
func dgPassPointerToC(p unsafe.Pointer) {
	if dgAnyHollow {
		dgFollow(p)
	}
	dgPassOpaqueToC(uintptr(p))

	gp, address := getg(), uintptr(p)
	var mayHavePointers bool
	systemstack(func() { mayHavePointers = gp.dgAnnounceVariablesBehind(address) })

	// Programs switch Go's check off to pass objects that are not pinned.
	if mayHavePointers && debug.cgocheck == 0 {
		dgPassAllBehind(p)
	}
}

// dgAnnounceVariablesBehind announces the package-level variables that the words at an address point to. It reports
// whether those words may be pointers at all.
func (gp *g) dgAnnounceVariablesBehind(address uintptr) (mayHavePointers bool) {
	const mostSearched = 512 // bytes; C's structs of parameters are smaller

	var end uintptr
	switch span, image := dgSpanOfHeap(address), &firstmoduledata; {
	case span != nil && !span.spanclass.noscan():
		_, end = span.dgSlotAt(address)
	case gp.stack.lo <= address && address < gp.stack.hi:
		end = gp.stack.hi
	case image.data <= address && address < image.edata:
		end = image.edata
	case image.bss <= address && address < image.ebss:
		end = image.ebss
	}

	for at := alignUp(address, 8); at+8 <= min(end, address+mostSearched) && end != 0; at += 8 {
		if word := *(*uintptr)(add(nil, at)); dgIsVariableOfGo(word) {
			gp.dgAnnounce(dgWrite{word, DGWholeObject})
		}
	}
	return end != 0
}

//go:noinline
func dgPassAllBehind(p unsafe.Pointer) {
	dgMayWriteThrough(p)

	ok := true
	if DGLacksChunks() {
		systemstack(func() { ok = dgFetchAll(false) })
	}
	if !ok {
		dgAwaitEnd()
	}
}

// dgFetchObject fetches the whole of the lazy array at an address, if there is one. It does so in steps, because the
// world cannot be stopped during one.
func dgFetchObject(address uintptr) {
	const step = DGMostChunks * DGChunkSize
	if span := dgLazySpanOf(address); span != nil {
		for at, end := span.base(), span.base()+span.elemsize; at < end; at += step {
			DGFetchRange(at, step)
		}
	}
}

// A dgCallback is a call of Go by C. It has the state of the goroutine's unseen calls at its beginning.
//
// The announcements of the call of C stay in force, since C's threads may go on writing. But a callback may last as
// long as the program, so each unseen call within it replaces the announcements of the one before.
type dgCallback struct {
	depth, heldDepth uint16
	count, heldCount uint8
	hasReturned      bool // else a panic or Goexit is ending the call of C too
}

// DGRefuseThreadOfC is set in a member that calls C, and ends the program. Go lets a callback on one of C's threads wait
// until all packages are initialised, which in a member they never are.
var DGRefuseThreadOfC func()

func dgBeginCallback() dgCallback {
	gp := getg()
	if gp.m.ncgo == 0 && DGRefuseThreadOfC != nil {
		DGRefuseThreadOfC()
	}

	a := &gp.dgArguments
	if gp.dg.unseenDepth == 0 { // the thread is one of C's
		a.count = 0
	}

	c := dgCallback{depth: gp.dg.unseenDepth, heldDepth: a.heldDepth, count: a.count, heldCount: a.heldCount}
	a.heldDepth, a.heldCount = gp.dg.unseenDepth, a.count
	gp.dgNotePinnedWrites()
	return c
}

func (c *dgCallback) end() {
	gp := getg()
	a := &gp.dgArguments
	a.count, a.heldDepth, a.heldCount = c.count, c.heldDepth, c.heldCount

	switch {
	case c.depth == 0:
		DGEndStepOutsideSection() // this goroutine never ends, and C may tell another that the callback has
	case !c.hasReturned:
		gp.dg.unseenDepth = c.depth - 1
	case gp.dgLogsSteps():
		// The callback may have ended the step, which had the marks for all that C was given.
		gp.dgNotePinnedWrites()
		for _, w := range a.writes[:min(a.count, dgMostAnnounced)] {
			if a.count > dgMostAnnounced || dgIsSharedAddress(w.start) {
				gp.dg.step.beginSweeping()
			}
		}
	}
}

// dgExplainFaultOfC runs in the signal handler. C may have found a stand-in within an object that it was given.
//
//go:nowritebarrierrec
func dgExplainFaultOfC(signal uint32, info *siginfo, context unsafe.Pointer) {
	if c := (&sigctxt{info, context}); signal == _SIGSEGV && getg().m.incgo && !c.sigFromUser() && (DGStandIns.has(c.fault()) || DGRegions.has(c.fault())) {
		dgWriteLine("distgear: C has followed a pointer to the memory of another process\n")
	}
}

// A cgo.Handle is a number that only its process can look up. In a copy, whose state may pass the number on, the upper
// bits name the copy. Such a number is no address, so a program may still convert it to a pointer.
const (
	dgHandleBits   = 40
	dgHandleOfCopy = 1 << 62
)

// DGHandleMark is added to each cgo.Handle. It is 0 except in a copy.
var DGHandleMark uintptr

// DGMarkHandles sets DGHandleMark, before any code of the program runs.
func DGMarkHandles(process uint32) {
	DGHandleMark = dgHandleOfCopy | uintptr(process)<<dgHandleBits%dgHandleOfCopy
}

// DGSplitHandle returns the parts of a cgo.Handle. The mark is 0 if C has cut the number to an int.
func DGSplitHandle(handle uintptr) (mark, number uintptr) {
	return handle >> dgHandleBits << dgHandleBits, handle % (1 << dgHandleBits)
}
