package runtime

// The files distgear*.go are the lower half of a woven program's runtime: barriers and fast paths,
// and access to what only package runtime can see. The upper half, which knows the other
// processes, is internal/distgear/member, with internal/distgear/copies for copies of a server. Names
// that begin with DG are exported for these and for the standard library.
//
// This file has the contract between the halves, and the start and end of a process.

import (
	"internal/runtime/exithook"
	"internal/runtime/maps"
	"internal/stringslite"
	"unsafe"
)

// DGUpperHalf is what the runtime calls in package member. It does so only where dgCanBlock.
// Pointers may point into the caller's stack and must not be kept.
type DGUpperHalf interface {
	// Join connects to the hub. It returns only at home.
	Join(packages []*DGPackage)
	Exit(code int)
	Crash()
	PrepareLastWords()
	Effect()
	BeforeCoroutine()
	Fault(address uintptr)
	UseC()
	OnlyThisProcess(function string)
	HashesAddress(ofSharedObject bool)
	Print(text []byte)

	// Go reports whether it has taken over the go statement at pc, in a function called from caller.
	Go(fn func(), pc, caller uintptr) bool
	Finished(task *DGTask)
	Summoned()                                        // see DGTask.Summon
	Passed(word unsafe.Pointer)                       // see DGWatchExits
	Processors(caller uintptr) (processors, cpus int) // 0 unless the caller is of the program

	Collect()
	SetFinalizerElsewhere(address unsafe.Pointer, object, finalizer any) bool
	StopCleanup(process uint32, cleanup Cleanup)

	MergeCoverage()

	Lock()
	Unlock()
	FinishStep()
	CatchUp() // see DGCatchUp
	ExposeTurn()
	BeforeBlocking()
	EndHold()

	// AcquireWord returns with the lock held and the word's token in this process.
	AcquireWord(word unsafe.Pointer, access DGAccess)
	ChangeAtHome(word unsafe.Pointer, change DGWordChange) (result uint64, performed bool)
	BeginLine(mutex unsafe.Pointer) bool
	WriteLine(mutex unsafe.Pointer, writer any, line []byte) (isWritten bool)
	AddToCounter(counter *DGCounter, delta int32) int32
	Signalled()
	Awaiting(counter unsafe.Pointer) (listens bool)
	Synchronised(listened bool)
	CheckWrites() // takes the writes that -race has logged

	// These are for the locks of copies.
	AdmitToLock(lock unsafe.Pointer, use DGLockUse) DGAdmission
	IsOwnLock(lock unsafe.Pointer, use DGLockUse) bool
	LockIsFree(lock unsafe.Pointer, use DGLockUse)

	Select(cases []DGCase, sends int, block bool) (chosen int, received, closed bool)
	SendBeforeReceive(send DGCase, next unsafe.Pointer) (closed bool)
	Close(channel unsafe.Pointer) (wasOpen bool)
	Len(channel unsafe.Pointer) int

	ConsiderPaging(t *DGMapType, m *maps.Map) // precedes a change of a map, and may make the map a paged one
	FillHollow(hollow unsafe.Pointer)         // returns when the object has its content

	// These are called with the lock held, and EndMapChange releases it.
	BeforeAssigning(t *DGMapType, m *maps.Map, key unsafe.Pointer) // only with checkpoints
	Assigning(t *DGMapType, m *maps.Map, key, element unsafe.Pointer)
	Deleting(t *DGMapType, m *maps.Map, key unsafe.Pointer)
	Clearing(t *DGMapType, m *maps.Map)
	EndMapChange()
}

var (
	// DGUpper is set by package member, which package sync imports.
	DGUpper DGUpperHalf

	// DGProcess is the number of this process: 1 at home, and 0 until it has joined.
	DGProcess uint32

	dgSettings []string // the launcher's environment variables
)

// dgGoroutine is a part of g. The compiler knows where its fields up to leafWrites are.
type dgGoroutine struct {
	stopsAt     uint8  // the barrier takes its slow path for cards whose state has one of these bits
	leafCount   uint8  // the number of leafWrites that are under way
	unseenDepth uint16 // the number of its calls of assembly or the kernel that are under way

	store      dgStore // the argument of dgBeforeStore
	leafWrites [dgMostLeafWrites]dgWrite

	inside      bool // it runs the upper half, for which hooks do nothing
	foundClosed bool // a native channel operation returned where it would have panicked
	printed     bool // it has text in dgPrinted
	sharedMap   bool // it is changing a shared map, and holds the lock
	forks       bool // a child shares it until exec; Go's own sign, the stack guard, can be overwritten by preemption

	watchesExits bool // see DGWatchExits

	origin dgOrigin

	knowsAddresses bool  // it has seen an address on the heap, which a move would change
	libraryLocks   int32 // see dgCountLibraryLock

	privateMap *maps.Map // the private map that it is changing
	parked     *uint32   // set to 1 once its native select waits
	task       *DGTask
	probe      *DGTask // task, while that is being measured

	copying dgWrite // announced by dgBeforeRange
	step    dgStep
	work    dgWork
	hold    dgCommitHold
	locks   dgLockNotes

	startUp    dgStartUp
	newEntries dgNewEntries
	errand     dgErrand

	progress DGProgress
}

var (
	_ [56]byte = [unsafe.Offsetof(g{}.dg)]byte{}
	_ [24]byte = [unsafe.Offsetof(dgGoroutine{}.leafWrites)]byte{}
)

// dgCanBlock reports whether a hook may call the upper half.
//
//go:nosplit
func dgCanBlock() bool {
	gp := getg()
	mp := gp.m
	return DGProcess != 0 && !gp.dg.inside && mp.curg == gp && mp.locks == 0 && mp.mallocing == 0 && mp.preemptoff == ""
}

// DGInMember reports whether the caller is code of the program in another process than home.
func DGInMember() bool { return DGProcess > 1 && dgCanBlock() }

// DGSetInside marks the goroutine as running the upper half, or the program again.
func DGSetInside(inside bool) { getg().dg.inside = inside }

// DGIsInside reports whether the goroutine is marked as running the upper half.
func DGIsInside() bool { return getg().dg.inside }

// DGSetting returns the value of one of the launcher's environment variables.
func DGSetting(name string) string {
	for _, entry := range dgSettings {
		if key, value, _ := stringslite.Cut(entry, "="); key == name {
			return value
		}
	}
	return ""
}

// DGNumberSetting is DGSetting for a number. It returns 0 if there is none.
func DGNumberSetting(name string) (n int) {
	for _, digit := range DGSetting(name) {
		n = 10*n + int(digit-'0')
	}
	return n
}

// dgMoveArgumentsToHeap lets a goroutine move that has an argument or a flag on its stack. Frames do not tell strings
// from pointers, and Go leaves the arguments in memory that no other process could have.
//
// The program's name stays there, because a program may overwrite it to set the title of its process.
func dgMoveArgumentsToHeap() {
	for i := 1; i < len(argslice); i++ {
		argslice[i] = stringslite.Clone(argslice[i])
	}
}

// dgInit initialises the standard library, joins the other processes, and at home initialises the
// packages of the program.
func dgInit(tasks []*initTask) {
	if unsafe.SliceData(tasks) == unsafe.SliceData(runtime_inittasks) {
		doInit(tasks)
		return
	}

	kept := envs[:0]
	for _, entry := range envs {
		if stringslite.HasPrefix(entry, "DISTGEAR_WOVEN_") {
			dgSettings = append(dgSettings, entry)
		} else {
			kept = append(kept, entry)
		}
	}
	envs = kept

	link := int32(DGNumberSetting("DISTGEAR_WOVEN_LINK"))
	if link != 0 {
		dgMoveArgumentsToHeap()
		dgKeepStandardError()
		exithook.Add(exithook.Hook{F: dgExitIfFailed}) // the first hook runs last
	}

	// The standard library chooses its algorithms, and the form of their state, as it is initialised.
	if link != 0 && dgAgreeOnFeatures != nil {
		dgAgreeOnFeatures(link)
	}

	var packages []*DGPackage
	for _, task := range tasks {
		table := dgTakeTable(task)
		if table != nil {
			packages = append(packages, table)
			dgNoteUseOfC(table)
		}
		if table == nil || table.ofProgram == 0 {
			doInit1(task)
		}
	}

	if link != 0 {
		if DGUpper != nil {
			dgSendPrinted = dgOutputPrinted
			DGUpper.Join(packages)
			exithook.Add(exithook.Hook{F: DGStopIfDying, RunOnFailure: true})
			exithook.Add(exithook.Hook{F: dgCheckLastWrites, RunOnFailure: true})
		} else {
			dgRunAtHomeOnly(link)
		}
	}
	if doInit(tasks); DGIsCopy {
		DGCopies.AfterInit()
	}
}

// dgRunAtHomeOnly ends the members of a program that has no upper half, because it imports next to
// nothing. The sixth byte from the hub is the number of the process.
func dgRunAtHomeOnly(link int32) {
	var process byte
	for range 6 {
		DGPoll(link, DGReadable)
		read(link, noescape(unsafe.Pointer(&process)), 1)
	}
	if process != 1 {
		exit(0)
	}
}

// dgHashKey is not 0 while the runtime draws the key of its hash function. All processes get the
// same key, so that a shared maphash.Seed means the same in each. Seeds stay random.
var dgHashKey uint64

// dgChooseHashAgain follows a change of the processor's features. No map has an entry yet.
func dgChooseHashAgain() {
	dgHashKey = 1
	maps.UseAeshash = false
	maps.AlgInit() // it chooses the function by the features, and draws the key
	dgHashKey = 0
}

func bootstrapRand() uint64 {
	if getg().m != &m0 || dgHashKey == 0 { // other threads draw their seeds here
		return bootstrapRandNative()
	}
	dgHashKey = dgHashKey*6364136223846793005 + 1442695040888963407
	return dgHashKey ^ dgHashKey>>29
}

// DGClockStart is what package time subtracts from the machine's monotonic clock.
var DGClockStart = &dgOwnClockStart

var dgOwnClockStart int64 // for a program without package time

// dg_nanotime is the monotonic clock for packages that read it by linkname. Like Go's own, it is no point of preemption.
//
//go:nosplit
func dg_nanotime() int64 { return nanotime() - *DGClockStart }

func dgExit(code int) {
	DGStopIfDying()
	if DGInMember() {
		DGUpper.Exit(code)
	}
	DGExit(code)
}

// DGExit ends this process.
func DGExit(code int) {
	if code&0xff == 0 {
		dgExitIfFailed()
	}
	exit(int32(code))
}

// DGFatal ends this process as the runtime does for a misused lock.
func DGFatal(text string) {
	dgCrash()
	dgLastWordsOfPanic()
	fatal(text)
}

func dgCrash() {
	if DGInMember() || DGIsCopy && dgCanBlock() {
		DGUpper.Crash()
	}
}

// dgBeforeFatalPanic precedes the message of a panic that nothing has recovered. Go hides many races
// that end in one of these panics, because its goroutines are so close together.
func dgBeforeFatalPanic(value any) {
	dgCheckLastWrites()
	dgCrash()

	text, _ := value.(string)
	if plain, ok := value.(plainError); ok {
		text = string(plain)
	}
	if dgFirstWindow != nil && (stringslite.HasSuffix(text, " closed channel") || text == "sync: negative WaitGroup counter") {
		dgWriteLine("distgear: if this panic does not occur in one process, the program probably has a race; distgear check and go run -race can find it\n")
	}
}

// DGOnlyThisProcess precedes a function whose effect does not reach the other processes.
func DGOnlyThisProcess(function string) {
	if dgCanBlock() {
		DGUpper.OnlyThisProcess(function)
	}
}

// dgEffect precedes what may have effects that nothing watches.
func dgEffect() {
	DGNoteDescriptor()
	if DGInMember() {
		DGUpper.Effect()
	}
}

func dgBeforeCoroutine() {
	DGCatchUp()
	if DGInMember() {
		DGUpper.BeforeCoroutine()
	}
}

func dgFault() {
	gp := getg()
	if gp.sig == _SIGSEGV && DGIsAbsent(gp.sigcode1) {
		dgAwaitEnd()
	}
	if gp.sig == _SIGSEGV && dgCanBlock() {
		address := gp.sigcode1
		dgEndMapChange()
		DGUpper.Fault(address)
	}
}

// DGPanicking reports whether this goroutine, and whether any, runs deferred calls for a panic.
func DGPanicking() (this, any bool) {
	p := getg()._panic
	return p != nil && !p.recovered && !p.goexit, runningPanicDefers.Load() != 0
}

// dgPrinted collects what print and println write in a member. debuglock guards it.
var dgPrinted struct {
	text   [1 << 20]byte
	length int
}

func dgPrint(b []byte) bool {
	gp := getg()
	if DGProcess < 2 || gp == nil || gp.dg.task == nil || gp.dg.inside || gp.writebuf != nil || gp.m.dying > 0 ||
		len(b) > len(dgPrinted.text)-dgPrinted.length {
		return false
	}
	gp.dgNoteEffect() // another goroutine may send this text with its own
	dgPrinted.length += copy(dgPrinted.text[dgPrinted.length:], b)
	gp.dg.printed = true
	return true
}

// dgSendPrinted is a variable because printunlock is also called where allocating is forbidden.
var dgSendPrinted func()

func dgOutputPrinted() {
	for sent := false; !sent; {
		text := make([]byte, dgPrinted.length)
		lock(&debuglock)
		if sent = len(text) == dgPrinted.length; sent {
			copy(text, dgPrinted.text[:])
			dgPrinted.length = 0
		}
		unlock(&debuglock)

		if sent {
			DGUpper.Print(text)
		}
	}
}

func printunlock() {
	printunlockNative()
	if gp := getg(); gp.dg.printed && dgCanBlock() {
		gp.dg.printed = false
		dgSendPrinted()
	}
}
