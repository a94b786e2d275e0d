package runtime

// This file copies the frames of the calling goroutine, and replaces them by such a copy. All processes run one
// binary at one address, so return addresses stay as they are. The collector's stack maps say which words are
// pointers, as they do when Go moves a stack. member/capture.go sees to the objects behind those.
//
// The handling of frame pointers is that of amd64.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"unsafe"
)

// DGCanCapture says whether this file works on the architecture.
const DGCanCapture = GOARCH == "amd64"

// What a word of DGFrames is.
const (
	DGNumber  byte = iota // or a dead word, or the first word of an interface, which no stack map marks
	DGInner               // an offset in the stack
	DGPointer             // its value is in Pointers
)

// DGFrames are the words of a stack from its innermost frame on, and behind them one dgSavedDefer after the other.
// The three lists have the same length.
type DGFrames struct {
	Words    []uintptr
	Kinds    []byte
	Pointers []unsafe.Pointer

	StackWords uintptr
	PC, BP     uintptr

	Refusal string // unless empty, why the copy is of no use
}

type dgSavedDefer struct{ sp, pc, function uintptr }

const dgWordsOfDefer = unsafe.Sizeof(dgSavedDefer{}) / 8

// A dgStackObject is a variable whose address is taken. It is live only if a live word points into it, and may
// hold anything otherwise.
type dgStackObject struct {
	address uintptr
	record  *stackObjectRecord
	isLive  bool
}

// The upper half's lock guards these.
var (
	// DGCaptured is the result of DGCapture. An argument would be a live pointer in the frames.
	DGCaptured DGFrames

	dgCapturing struct {
		stack   stack           // the part that is in use
		objects []dgStackObject // by ascending address
		targets []uintptr       // of the pointers into the stack that are yet to be followed
	}

	dgResuming *DGFrames
)

// DGCapture fills DGCaptured and reports false. It returns a second time, with true, in the goroutine that
// passes these frames to DGResume.
//
//go:noinline
func DGCapture() (resumed bool) {
	panicsOnFault := getg().paniconfault
	mcall(dgCaptureStack)

	getg().paniconfault = panicsOnFault
	resumed, dgResuming = dgResuming != nil, nil
	return resumed
}

// DGObstacle says what the runtime keeps for the goroutine outside its frames, or returns "".
func DGObstacle() string {
	switch gp := getg(); {
	case gp._panic != nil:
		return "it runs deferred calls for a panic or Goexit"
	case gp.lockedm != 0:
		return "it is locked to its thread"
	case gp.dgArguments.usesC:
		return "it has used C"
	case gp.dg.knowsAddresses:
		return "it has turned the address of an object into a number, a hash or text"
	case gp.dg.libraryLocks > 0:
		return "it holds a lock of the standard library"
	case gp.dg.unseenDepth > 0 || gp.bubble != nil:
		return "it is within assembly or testing/synctest"
	}
	return ""
}

// DGIsInBubble reports whether the goroutine runs within testing/synctest.
func DGIsInBubble() bool { return getg().bubble != nil }

// DGHoldsLibraryLock reports whether the goroutine holds a lock that dgCountLibraryLock has counted.
func DGHoldsLibraryLock() bool { return getg().dg.libraryLocks > 0 }

// dgCountLibraryLock counts a lock that lies in a variable which each process has for itself.
func dgCountLibraryLock(p unsafe.Pointer, delta int32) {
	if uintptr(p) < firstmoduledata.end {
		getg().dgCountStaticLock(p, delta)
	}
}

func (gp *g) dgCountStaticLock(p unsafe.Pointer, delta int32) {
	if !DGIsShared(p) {
		gp.dg.libraryLocks = max(gp.dg.libraryLocks+delta, 0)
	}
}

func dgCaptureStack(gp *g) {
	DGCaptured.copyStack(gp)
	gogo(&gp.sched)
}

// A DGFrame locates a call within the Words of a DGFrames.
type DGFrame struct {
	Entry             uintptr // of its function
	Locals, Arguments uintptr // in bytes: negative offsets in the frame count from the first, and the others from the second
}

// DGCopyWaiting fills f with the stack of the goroutine at an index, and returns its ID and its calls, innermost first.
// The ID is 0 unless it is a goroutine of the program that waits. The world is stopped, and the caller holds the lock
// of the upper half.
func DGCopyWaiting(index uintptr, f *DGFrames) (id uint64, calls []DGFrame) {
	all, _ := atomicAllG()
	gp := atomicAllGIndex(all, index)
	if readgstatus(gp) != _Gwaiting || gp.waitreason == waitReasonPreempted || gp.syscallsp != 0 || isSystemGoroutine(gp, false) {
		return 0, nil
	}

	var u unwinder
	for u.init(gp, 0); u.valid(); u.next() {
		if u.frame.fn.funcID == abi.FuncID_asyncPreempt {
			return 0, nil // no stack map describes its caller
		}
		calls = append(calls, DGFrame{u.frame.fn.entry(), u.frame.varp - gp.sched.sp, u.frame.argp - gp.sched.sp})
	}
	f.copyStack(gp)
	return gp.goid, calls
}

// DGGoroutineSlots returns the bound of the indexes for DGCopyWaiting.
func DGGoroutineSlots() uintptr { return atomic.Loaduintptr(&allglen) }

// copyStack copies the frames of a goroutine that is not running.
func (f *DGFrames) copyStack(gp *g) {
	c, sp := &dgCapturing, gp.sched.sp
	c.stack, c.objects, c.targets = stack{sp, gp.stack.hi}, c.objects[:0], c.targets[:0]
	f.StackWords, f.PC, f.BP, f.Refusal = (gp.stack.hi-sp)/8, gp.sched.pc, gp.sched.bp-sp, ""

	f.Words = append(f.Words[:0], unsafe.Slice((*uintptr)(add(nil, sp)), f.StackWords)...)
	for d := gp._defer; d != nil; d = d.link {
		if d.rangefunc {
			f.Refusal = "it may defer a call within a range over a function"
		}
		f.Words = append(f.Words, d.sp, d.pc, *(*uintptr)(unsafe.Pointer(&d.fn)))
	}
	f.Kinds = append(f.Kinds[:0], make([]byte, len(f.Words))...)
	f.Pointers = append(f.Pointers[:0], make([]unsafe.Pointer, len(f.Words))...)
	for i := f.StackWords; i < uintptr(len(f.Words)); i += dgWordsOfDefer {
		f.noteLink(i)
		f.notePointer(i + unsafe.Offsetof(dgSavedDefer{}.function)/8)
	}

	var u unwinder
	for u.init(gp, 0); u.valid(); u.next() {
		f.noteFrame(&u.frame)
	}
	for i := 0; i < len(c.targets); i++ {
		if o := dgStackObjectAt(c.targets[i]); o != nil && !o.isLive {
			o.isLive = true
			size, bits := o.record.gcdata()
			f.notePointers(o.address, bitvector{int32(size / 8), bits})
		}
	}
}

func (f *DGFrames) noteFrame(frame *stkframe) {
	c := &dgCapturing
	if frame.fn.flag&abi.FuncFlagAsm != 0 && frame.fn.funcID != abi.FuncID_goexit {
		f.Refusal = "it was called by assembly or package reflect" // their frames have pointers that no map marks
	}
	if savesFramePointer := frame.argp-frame.varp == 16; savesFramePointer {
		f.noteLink((frame.varp - c.stack.lo) / 8)
	}

	locals, arguments, records := frame.getStackMap(false)
	f.notePointers(frame.varp-8*uintptr(locals.n), locals)
	f.notePointers(frame.argp, arguments)
	for i := range records {
		base := frame.varp
		if records[i].off >= 0 {
			base = frame.argp
		}
		c.objects = append(c.objects, dgStackObject{address: base + uintptr(records[i].off), record: &records[i]})
	}
}

func (f *DGFrames) notePointers(address uintptr, bits bitvector) {
	for i := range uintptr(bits.n) {
		if bits.ptrbit(i) != 0 {
			f.notePointer((address-dgCapturing.stack.lo)/8 + i)
		}
	}
}

func (f *DGFrames) notePointer(i uintptr) {
	switch value := f.Words[i]; {
	case f.Kinds[i] != DGNumber: // a variable may be both in its frame's map and a stack object
	case f.noteLink(i):
		dgCapturing.targets = append(dgCapturing.targets, value)
	default:
		f.Kinds[i], f.Pointers[i], f.Words[i] = DGPointer, *(*unsafe.Pointer)(unsafe.Pointer(&value)), 0
	}
}

// noteLink turns a word into an offset if it points into the stack, and reports whether it does.
func (f *DGFrames) noteLink(i uintptr) bool {
	used := dgCapturing.stack
	if f.Words[i] < used.lo || f.Words[i] >= used.hi {
		return false
	}
	f.Kinds[i], f.Words[i] = DGInner, f.Words[i]-used.lo
	return true
}

func dgStackObjectAt(address uintptr) *dgStackObject {
	for objects := dgCapturing.objects; len(objects) > 0; {
		switch middle := len(objects) / 2; {
		case address < objects[middle].address:
			objects = objects[:middle]
		case address-objects[middle].address < uintptr(objects[middle].record.size):
			return &objects[middle]
		default:
			objects = objects[middle+1:]
		}
	}
	return nil
}

// DGResume replaces the frames and deferred calls of the goroutine, and so does not return. It uses up f.
func DGResume(f *DGFrames) {
	gp := getg()
	gp._defer = nil
	for i := f.StackWords; i < uintptr(len(f.Words)); i += dgWordsOfDefer {
		d := newdefer()
		d.link, gp._defer = gp._defer, d
	}
	dgResuming = f
	mcall(dgInstallFrames)
}

// dgInstallFrames runs while the goroutine counts as running, so the collector cannot look at its stack.
func dgInstallFrames(gp *g) {
	f, size := dgResuming, gp.stack.hi-gp.stack.lo
	for size < 8*f.StackWords+2*stackGuard {
		size *= 2
	}
	casgstatus(gp, _Grunning, _Gcopystack)
	copystack(gp, size)
	casgstatus(gp, _Gcopystack, _Grunning)

	sp := gp.stack.hi - 8*f.StackWords
	for i, kind := range f.Kinds {
		switch kind {
		case DGInner:
			f.Words[i] += sp
		case DGPointer:
			if f.Words[i] = uintptr(f.Pointers[i]); gcphase != _GCoff {
				shade(f.Words[i]) // the collector may have scanned this stack already
			}
		}
	}
	memmove(add(nil, sp), unsafe.Pointer(&f.Words[0]), 8*f.StackWords)

	for d, i := gp._defer, f.StackWords; d != nil; d, i = d.link, i+dgWordsOfDefer {
		saved := (*dgSavedDefer)(unsafe.Pointer(&f.Words[i]))
		d.sp, d.pc, *(*uintptr)(unsafe.Pointer(&d.fn)) = saved.sp, saved.pc, saved.function
	}
	gp.sched.sp, gp.sched.pc, gp.sched.bp, gp.sched.ctxt = sp, f.PC, sp+f.BP, nil
	gogo(&gp.sched)
}

// DGVanish ends a goroutine that goes on elsewhere, without its deferred calls.
func DGVanish() {
	getg().dg.progress.leavePool(false)
	getg()._defer = nil
	goexit1()
}

// DGMadeMethodTables returns the addresses of the method tables that are not in the image, and the number of all
// tables. If that is still known, it returns none.
func DGMadeMethodTables(known uintptr) (made []uintptr, count uintptr) {
	if itabTable.count == known {
		return nil, known
	}

	lock(&itabLock)
	count = itabTable.count
	iterate_itabs(func(table *itab) {
		if !DGInImage(unsafe.Pointer(table)) {
			made = append(made, uintptr(unsafe.Pointer(table)))
		}
	})
	unlock(&itabLock)
	return made, count
}

// DGMethodTablesAmong returns the method tables whose addresses are among some words.
func DGMethodTablesAmong(words map[uintptr]bool) (tables []*abi.ITab) {
	lock(&itabLock)
	iterate_itabs(func(table *itab) {
		if table.Fun[0] != 0 && words[uintptr(unsafe.Pointer(table))] {
			tables = append(tables, table)
		}
	})
	unlock(&itabLock)
	return tables
}

// DGMethodTable is DGItab, but returns nil for a type that lacks a method. A dead word may name such a table.
func DGMethodTable(inter *abi.InterfaceType, t *abi.Type) *abi.ITab { return getitab(inter, t, true) }

// DGIsMapType reports whether a pointer, which may be any, leads to the description of a map in the image.
func DGIsMapType(p unsafe.Pointer) bool {
	return firstmoduledata.types <= uintptr(p) && uintptr(p) < firstmoduledata.etypes && (*_type)(p).Kind() == abi.Map
}
