package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// libraryEdits lists, by package, where the standard library calls what _src adds to it.
func libraryEdits() map[string][]patch.Edit {
	return withClientEdits(withCgoEdits(withCopyEdits(withFileEdits(map[string][]patch.Edit{
		"runtime":               runtimeEdits(),
		"internal/runtime/maps": mapEdits(),
		"internal/godebug":      {patch.AtStart("Setting.Value", "dgRefresh()")},
		"fmt":                   {patch.AtStart("pp.fmtPointer", "dgExpose(value)")}, // its position differs between releases
		"reflect": {
			patch.Wrap("Value.Pointer"),
			patch.AtStart("FuncOf", "defer runtime.DGSetKnowsAddresses(runtime.DGSetKnowsAddresses(true))"), // no address gets to the program
			patch.Redirect("Value.Equal", "Pointer", "UnsafePointer"),
			patch.AtStart("Value.Elem", "$0.dgFollow()"),
			patch.AtStart("Value.call", "$0.dgBeforeCall()"),
			patch.AfterVar("Value.call", "ret", "defer func() { dgDetachResults(ret) }()"),
		},

		"runtime/pprof": {
			patch.Wrap("StartCPUProfile", "StopCPUProfile"),
			patch.AfterCall("StartCPUProfile", "SetCPUProfileRate", "dgStartMembers()"),
			patch.Redirect("profileWriter", "readProfile", "dgReadProfile"),
		},

		"sync": {
			patch.ReplaceMethods("Mutex"),
			patch.ReplaceMethods("RWMutex", "RLocker"),
			patch.ReplaceMethods("WaitGroup", "Done", "Go"),
			patch.AddField("WaitGroup", "", "dg dgGroup"),
			patch.ReplaceMethods("Cond"),
			patch.AddField("Cond", "", "dg dgTickets"),
			patch.AtStart("Pool.Put", "if runtime.DGInMember() && ($0.dgReturnsHome($1) || $0.dgKeeps($1)) { return }"),
			patch.AtStart("Pool.Get", "if runtime.DGProcess > 1 { if item := $0.dgTakeKept(); item != nil { return item } }"),
			patch.ReplaceMethods("Map"),
			patch.AddField("Map", "", "dg dgMap"),
		},
		"sync/atomic": {
			patch.ReplaceFileOf("AddInt32"),
			patch.ReplaceFileOf("AddInt64"),
			patch.Redirect("Value.Store", "runtime_procPin|runtime_procUnpin", "dgStayUnpinned"),
			patch.Redirect("Value.Swap", "runtime_procPin|runtime_procUnpin", "dgStayUnpinned"),
			patch.Redirect("Value.CompareAndSwap", "runtime_procPin|runtime_procUnpin", "dgStayUnpinned"),
		},
		"syscall": {
			patch.AtStart("Write", "if dgOutput($1, $2) { return len($2), nil }"),
			patch.AtStart("Syscall", "dgAnnounced := dgBeforeSyscall($1, $2, $3, $4, 0, 0, 0)"),
			patch.AfterCall("Syscall", "runtime_exitsyscall", "dgAfterSyscall(dgAnnounced)"),
			patch.AtStart("Syscall6", "dgAnnounced := dgBeforeSyscall($1, $2, $3, $4, $5, $6, $7)"),
			patch.AfterCall("Syscall6", "runtime_exitsyscall", "dgAfterSyscall(dgAnnounced)"),
			patch.Wrap("RawSyscall6"),
			patch.Redirect("Syscall", "RawSyscall6", "RawSyscall6Native"),
			patch.Redirect("Syscall6", "RawSyscall6", "RawSyscall6Native"),
		},
		"internal/poll": {
			patch.Forward("FD", "$0.dgPlace()", "dgCall", "Init", "Write", "Pwrite", "Pread"),
			patch.Wrap("FD.Write", "FD.Pwrite", "FD.Pread"),
			patch.AtStart("FD.Read", "$0.dgCountBytes($1)"),

			// These report that they have not handled the copy, and the caller reads and writes.
			patch.AtStart("SendFile", "if $1.dgOwner() != 0 { return }"),
			patch.AtStart("Splice", "if $1.dgOwner() != 0 || $2.dgOwner() != 0 { return }"),
			patch.AtStart("CopyFileRange", "if $1.dgOwner() != 0 || $2.dgOwner() != 0 { return }"),
		},
		"time": {
			patch.AddField("Timer", "initTimer", "dgHolds bool"), // in padding of the runtime's timer
			patch.Wrap("AfterFunc", "Timer.Stop", "Timer.Reset", "initLocal", "LoadLocationFromTZData"),
			patch.AtStart("FixedZone", "if zone := dgCommonZone($1, $2); zone != nil { return zone }"),
			patch.Forward("Ticker", "$0.dgOwner()", "dgCall"),
		},
		"context": {
			patch.Wrap("cancelCtx.Done", "cancelCtx.Err", "withCancel", "WithDeadlineCause"),
			patch.AddField("cancelCtx", "", "dgFollower *dgFollower"),
			patch.AtStart("cancelCtx.propagateCancel", "$0.dgInheritFollower($1)"),
			patch.AtStart("cancelCtx.cancel", "if $1 { $0.dgCatchUp() }"), // the program's own cancellation, which may come second
			patch.AtStart("timerCtx.cancel", "if $1 { $0.dgCatchUp() }"),
			patch.AtStart("removeChild", "if dgIsUnregistered($2) { return }"),
		},
		"log": {patch.BeforeCall("Logger.output", "Lock", "if handler := $0.dgSafeHandler(); handler != nil { _, err := handler.Write(*buf); return err }")},

		"os":        {patch.AtStart("File.Fd", "if duplicate, ok := $0.dgRequireHere(); ok { return duplicate }"), patch.Wrap("Executable")},
		"os/signal": {patch.Wrap("Notify", "Stop", "Ignore", "Reset", "NotifyContext")},
		"unique":    {patch.Wrap("Make")},
		"net":       {patch.Wrap("netFD.accept", "netFD.dup")},

		"hash/maphash": {patch.AtStart("Comparable", "dgBeforeHash($2)"), patch.AtStart("WriteComparable", "dgBeforeHash($2)")},
		"crypto/x509":  {patch.AtStart("SetFallbackRoots", `dgOnlyThisProcess("x509.SetFallbackRoots")`)},
		"crypto/internal/fips140/drbg": {
			patch.AtStart("Read", "defer dgNoteDraw($1)"),
			patch.AtStart("SetTestingReader", `if $1 != nil { dgOnlyThisProcess("cryptotest.SetGlobalRandom") }`),
		},
	}))))
}

func mapEdits() []patch.Edit {
	edits := []patch.Edit{
		// The flags lie in padding: the compiler knows the size of a map.
		patch.AddField("Map", "writing", "DG DGFlags"),
		patch.Wrap("Iter.Init"),
		patch.AtStart("Iter.Next", "if $0.m.DGIsPaged() { $0.dgNext(); return }"),
	}

	for _, variant := range []string{"", "_fast32", "_fast64", "_faststr"} {
		// With its address taken, the key itself would leave its register for all maps.
		access := "copied := $3; element, found := $2.dgAccess(unsafe.Pointer(&copied))"
		if variant == "" {
			access = "element, found := $2.dgAccess($3)"
		}
		edits = append(edits,
			patch.AtStart("runtime_mapaccess1"+variant, "if $2.DGIsPaged() { "+access+"; _ = found; return element }"),
			patch.AtStart("runtime_mapaccess2"+variant, "if $2.DGIsPaged() { "+access+"; return element, found }"))
	}
	return edits
}

func runtimeEdits() []patch.Edit {
	return []patch.Edit{
		// Start and end.
		patch.BeforeCall("schedinit", "AlgInit", "dgHashKey = 1"),
		patch.AfterCall("schedinit", "AlgInit", "dgHashKey = 0"),
		patch.Wrap("bootstrapRand"),
		patch.AtStart("mallocinit", "dgReserveMappings()"),
		patch.Redirect("main", "doInit", "dgInit"),
		patch.AtStart("syscall_Exit", "dgExit($1)"),
		patch.BeforeCall("gopanic", "preprintpanics", "dgBeforeFatalPanic($1)"),
		patch.BeforeCall("gopanic", "fatalpanic", "dgLastWordsOfPanic()"),
		patch.AtStart("sighandler", "if dgAsksToLeave($1, $2) { return }"),
		patch.BeforeCall("sighandler", "dieFromSignal", "dgLastWordsOfSignal()"),
		patch.AtStart("sigpanic", "dgFault()"),
		patch.AtStart("gwrite", "if dgPrint($1) { return }"),
		patch.Wrap("printunlock"),
		patch.AtStart("godebugNotify", "if $1 && dgCanBlock() { DGGodebugChanged() }"),

		// Go's tools.
		patch.Redirect("sighandler", "sigsend", "dgSigsend"),
		patch.AtStart("coverage_getCovCounterList", "dgMergeCoverage()"),

		// Goroutines and the scheduler.
		patch.AddField("g", "m", "dg dgGoroutine"),
		patch.AddField("g", "", "dgArguments dgArguments"),
		patch.AtStart("goexit1", "dgGoexit()"),
		patch.AtStart("gdestroy", "$1.dg, $1.dgArguments = dgGoroutine{stopsAt: dgWatched}, dgArguments{}"),
		patch.AtStart("allgadd", "$1.dg.stopsAt = dgWatched"),
		patch.AtStart("newcoro", "dgBeforeCoroutine()"),
		patch.AtStart("isSystemGoroutine", "if $1 == dgLink.g { return true }"),
		patch.AtStart("findRunnable", "dgReadyLinkIfUrgent()"),
		patch.Redirect("schedule", "findRunnable", "dgFindUnhalted"),
		patch.AtStart("dropg", "dgDescheduled(getg().m.curg)"),
		patch.AtStart("execute", "dgScheduled($1)"),
		patch.AtStart("pidleput", "dgAdvanceIdleClock()"),
		patch.AtStart("pidleget", "dgAdvanceIdleClock()"),
		patch.AtStart("Gosched", "dgYield()"),
		patch.AtStart("timeSleep", "DGCatchUp()"),
		patch.AtStart("block", "DGCatchUp()"),
		patch.AtStart("syscall_runtime_BeforeFork", "getg().dg.forks = true"),
		patch.AtStart("syscall_runtime_AfterFork", "getg().dg.forks = false"),
		patch.Wrap("gopark", "beforeIdle", "GOMAXPROCS", "NumCPU"),

		// The type of each object.
		patch.AddField("mspan", "startAddr", "dgTags dgSpanTags"),
		patch.AtStart("mheap.initSpan", "if !$2.manual() { dgInitTags($1, $3, $5) }"),
		patch.AtStart("arena_newArena", `DGOnlyThisProcess("arena.NewArena")`), // its objects have none
		patch.Wrap("mallocgc", "growslice", "makechan", "mapclone"),

		// The collection of shared objects.
		patch.AtStart("markroot", "if $2 == fixedRootFinalizers { dgMarkTwins($1) }"),
		patch.BeforeCall("gcMarkDone", "wbBufFlush1", "dgBeforeMarkingEnds()"),
		patch.AtStart("GC", "dgCollectionRequested()"),
		patch.AtStart("SetFinalizer", "if dgCanBlock() && DGUpper.SetFinalizerElsewhere(efaceOf(&$1).data, $1, $2) { return }"),
		patch.AddField("Cleanup", "", "dgProcess uint32"),
		patch.Wrap("AddCleanup", "Cleanup.Stop"),

		// Go reads a weak pointer where a fault is fatal. A stand-in must fault before, to be refused.
		patch.AtStart("internal_weak_runtime_makeStrongFromWeak", "atomic.Loaduintptr((*uintptr)($1))"),

		// Lazy arrays.
		patch.AddField("heapArena", "", "dgLazy dgArenaLazy; dgArrays dgArenaArrays"),
		patch.AddField("m", "", "dgArrivals uint64; dgReading dgReading"),
		patch.AtStart("sighandler", "if dgHandleFault($1, $2, $3, $4) { return }"),
		patch.AtStart("vgetrandom", "DGFetchRange(uintptr(unsafe.Pointer(unsafe.SliceData($1))), uintptr(len($1)))"),
		patch.AtStart("dwrite", "if !dgFetchRange(uintptr($1), $2) { dgExitWithoutChunks() }"), // of a heap dump
		patch.AtStart("gcControllerState.resetLive", "dgNoteMarked($1)"),
		patch.Wrap("gcControllerState.commit"),
		patch.FilterLoad("gcControllerState.memoryLimitHeapGoal", "memoryLimit", "dgRaiseLimit"),
		patch.FilterLoad("gcControllerCommit", "memoryLimit", "dgRaiseLimit"),
		patch.FilterLoad("mheap.allocSpan", "memoryLimit", "dgRaiseLimit"),

		// Channels.
		patch.AddField("hchan", "", "dgShared uint32; dgOfTimer, dgHasValueOfShutdown, dgIsClosedByShutdown bool; dgKind uint8; dgBuffer unsafe.Pointer"),
		patch.AtStart("newTimer", "dgNoteTimer($1, $2, $4)"),
		patch.Wrap("chansend", "chanrecv", "closechan", "chanlen", "selectgo"),
		patch.BeforeCall("chansend", "panic", "dgFoundClosed(); return false"),
		patch.BeforeCall("closechan", "panic", "dgFoundClosed(); return"),
		patch.BeforeCall("selectgo", "panic", "dgFoundClosed(); return -1, false"),
		patch.AtStart("selparkcommit", "dgSelectParks($1)"),

		// Maps. The compiler redirects the program's own changes.
		patch.Wrap("reflect_mapassign", "reflect_mapassign_faststr"),
		patch.Redirect("reflect_mapdelete", "mapdelete", "dg_mapdelete"),
		patch.Redirect("reflect_mapdelete_faststr", "mapdelete_faststr", "dg_mapdelete_faststr"),
		patch.Redirect("reflect_mapclear", "mapclear", "dg_mapclear"),
		patch.AtStart("gopanic", "dgEndMapChange()"),

		// Paged maps.
		patch.AddField("heapArena", "spans", "dgMarks dgArenaMarks; dgHollow dgArenaHollow"),
		patch.BeforeCall("gcMarkDone", "wbBufFlush1", "dgAdvanceCensus()"),
		patch.AtStart("makemap", "$2 = dgMapHint($1, $2)"),

		// Package sync/atomic declares these itself.
		patch.Delete("sync_atomic_StorePointer", "sync_atomic_SwapPointer", "sync_atomic_CompareAndSwapPointer"),

		// Where the runtime, which has no barriers, writes the program's memory.
		writes("reflect_typedmemmove", "$2, $1.Size_"),
		writes("reflect_typedmemclr", "$2, $1.Size_"),
		writes("reflect_typedmemclrpartial", "$2, $4"),
		writes("reflect_typedarrayclear", "$2, $1.Size_*uintptr($3)"),
		writes("reflect_typedslicecopy", "$2.array, $1.Size_*uintptr(min($2.len, $3.len))"),
		writes("reflect_memmove", "$1, $3"),
		writes("reflect_ifaceE2I", "dgExtent($3)"),
		writes("reflectlite_ifaceE2I", "dgExtent($3)"),
		writes("ReadMemStats", "dgExtent($1)"),
		writes("Callers", "dgSliceExtent($2)"),
		writes("Stack", "dgSliceExtent($1)"),
		writes("vgetrandom", "dgSliceExtent($1)"),
		writes("reflect_memclrNoHeapPointers", "$1, $2"),
		writes("mapiterinit", "dgExtent($3)"),
		writes("mapiternext", "dgExtent($1)"),
		patch.Wrap("Frames.Next"),
		writesThrough("readMetrics", "$1"),
		writesThrough("readGCStats", "unsafe.Pointer($1)"),
		writesThrough("MemProfile", "unsafe.Pointer(unsafe.SliceData($1))"),
		writesThrough("BlockProfile", "unsafe.Pointer(unsafe.SliceData($1))"),
		writesThrough("MutexProfile", "unsafe.Pointer(unsafe.SliceData($1))"),
		writesThrough("ThreadCreateProfile", "unsafe.Pointer(unsafe.SliceData($1))"),
		writesThrough("GoroutineProfile", "unsafe.Pointer(unsafe.SliceData($1))"),
	}
}

// writesThrough makes an unseen call of a function that writes to anything that a pointer leads to.
func writesThrough(function, pointer string) patch.Edit {
	return patch.AtStart(function, "DGBeginUnseen(); defer DGEndUnseen(); dgMayWriteThrough("+pointer+")")
}

// writes puts barriers around a function that writes the memory at extent: an address and a size.
func writes(function, extent string) patch.Edit {
	return patch.AtStart(function, "dgBeforeRange("+extent+"); defer DGAfterRange("+extent+")")
}
