package copies

// This file has the start and the end of a copy of a server, and decides when it joins the others.
//
// A copy is the home of its own goroutines. It starts as an ordinary program, because the line after a root's
// declaration mostly fills it, and would wipe the state of all copies. It joins before it first serves.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"internal/runtime/exithook"
	"runtime"
	"unsafe"
)

// server implements member.Server, and copyHalf receives the calls of package runtime.
type (
	server   struct{}
	copyHalf struct{}
)

func init() {
	if runtime.DGIsCopy {
		startUp.beganAt = runtime.DGWallTime()
		runtime.DGCopies, runtime.DGDuties = copyHalf{}, &duties
		member.BecomeCopy(&server{}, &storedForm{}, &answers) // with values, each call would pass a wrapper

		// A program that cannot listen does its work in main, so nothing tells its start-up from the rest.
		thisCopy.listens = runtime.DGLinksFunction("net.(*sysListener).listen") || runtime.DGLinksFunction("net.fileListener")
		if thisCopy.listens {
			runtime.DGBeginStartUp()
		}
	}
}

// overdueAfter is the time after which a copy says why it has not joined.
const overdueAfter = startUpPatience + 500*millisecond

// A root is a variable that the user has named.
type root struct {
	source  string         // its name
	address unsafe.Pointer // nil until the program has declared it
	typ     *abi.Type
	wasNil  bool // the copy has joined by itself although start-up had left the root nil
}

// A copyState says how far the copy has come. hasBegun, joining and the end of runtime.DGAwaitsJoin follow each other
// in this order, and none is taken back. Goroutines wait only between the last two.
type copyState struct {
	number    uint32 // of its process
	unwatched string // what the program does that no barrier can watch, or ""

	roots     []*root
	joinPoint string // the user's, or empty
	listens   bool   // the program can
	overdueAt int64  // 0 once that is settled

	succeeds bool // the program exits with code 0
	hasBegun bool
	joining  bool
	waiting  []*uint32 // semaphores of the goroutines that wait for the join of another

	// sentDatagram is set, without the lock, once the copy has sent a datagram before its join. What it receives may
	// then be a reply.
	sentDatagram atomic.Bool

	// dialsItself is set likewise, once it has connected to one of its own listeners.
	dialsItself atomic.Bool

	accepts atomic.Bool // it has waited for a client
}

var thisCopy copyState

func (*server) Configure(process uint32, unwatched string) {
	configureLazyMaps()
	configureUpgrade()
	configureC(process)
	symbols.noteLibraryVariables()

	c := &thisCopy
	c.number, c.unwatched = process, unwatched
	for _, entry := range lite.SplitList(runtime.DGSetting(protocol.EnvRoots)) {
		c.roots = append(c.roots, &root{source: entry})
	}
	c.joinPoint = runtime.DGSetting(protocol.EnvJoin)
	c.overdueAt = runtime.DGNow() + overdueAfter
	runtime.DGAwaitsJoin.Store(true)

	// Stored times have readings of the monotonic clock, which must stay comparable after all copies were gone.
	*runtime.DGClockStart = runtime.DGNow() - runtime.DGWallTime()

	exithook.Add(exithook.Hook{RunOnFailure: true, F: thisCopy.leave})
	exithook.Add(exithook.Hook{F: func() { thisCopy.succeeds = true }}) // the last hook runs first
}

func (*server) Handle(m *protocol.Message) {
	switch m.Kind {
	case protocol.Names:
		handleNames(m)
	case protocol.Enter:
		joining.beginTurn(m)
	case protocol.Role:
		standby.handleRole(m)
	case protocol.Lease:
		answers.renewLease(m)
	case protocol.Sync:
		answers.confirm(m.Count)
	}
}

func (*server) Watch(now int64) {
	clocks.sayIfSet()
	thisCopy.sayIfOverdue(now)
	watched.watch(now)
	standby.watch(now)
	warming.advance()
	shutdown.watch(now)
	timers.fireDue(now)
	heir.watch(now)
	watchGroupWaits(now)
	watchGenerators()
	answers.watch()
}

func handleNames(m *protocol.Message) {
	applyNames(m)
	if admission.isGranted && !answers.hasRetired {
		refuseState(admission.conflictsOfFacts()) // before the changes that rely on them
	}

	// The first Names is all that a comparison needs, so the program never begins.
	if !thisCopy.hasBegun && runtime.DGSetting(protocol.EnvCompare) != "" {
		admission.compareAndExit()
	}
	if !thisCopy.hasBegun {
		standby.begin()
	}
	thisCopy.hasBegun = true
	standby.compareAgain()
}

// leave runs when main returns or os.Exit is called. An exit within a critical section undoes that, and so does a
// failure within a turn.
func (c *copyState) leave() {
	runtime.DGStopIfDying()
	member.Lock()
	defer member.Unlock()

	watched.compare()
	if c.succeeds {
		c.warnOfEndWithoutSignal()
	}

	// A duty that fails half way is left to the next heir as a whole.
	if !c.succeeds && runtime.DGDebtsOfCaller().Job != nil {
		blame()
		if runtime.DGCurrentHolder().Holds() {
			return
		}
	}
	if !runtime.DGHoldsSharedLock() && (c.succeeds || !runtime.DGIsInTurn()) {
		member.FinishStep()
	}

	answers.coverLateAdditions()

	// No commit can leave an exposed turn out, and no client has seen what followed it.
	if answers.confirmed < answers.finished && !runtime.DGTurnIsExposed() {
		answers.awaitConfirmation()
	}

	for _, r := range c.roots {
		if channel := r.channel(); !c.joining && channel != nil && len(*(*chan struct{})(unsafe.Pointer(&channel))) > 0 {
			fail("this copy ends before it has joined the others, so what it has sent on " + r.source +
				" is never received; name an earlier moment with join: in distgear.yaml")
		}
	}
}

func (copyHalf) NoteRoot(source string, variable any, isResult bool) {
	member.Lock()
	defer member.Unlock()

	for _, r := range thisCopy.roots {
		if r.source != source {
			continue
		}
		if r.address != nil {
			fail("the root " + source + " is made a second time, in " + image.DescribeCaller() + "; name a variable that exists once")
		}
		pointer := (*abi.EmptyInterface)(unsafe.Pointer(&variable))
		r.address, r.typ = pointer.Data, pointer.Type.Elem()
		if t, _ := unwrap(r.typ, r.address); isResult && t.Kind() != abi.Interface && !isReference(t) {
			fail("the root " + source + " returns a value that its caller copies; name the variable that keeps it")
		}
	}
}

func isReference(t *abi.Type) bool {
	return t.Kind() == abi.Pointer || t.Kind() == abi.Map || t.Kind() == abi.Chan
}

// exists reports whether the program has made the root. A map may stay nil until its first use.
func (r *root) exists() bool {
	if r.address == nil {
		return false
	}
	kind := r.typ.Kind()
	return kind != abi.Pointer && kind != abi.Interface && kind != abi.Chan || *(*unsafe.Pointer)(r.address) != nil
}

func (r *root) channel() unsafe.Pointer {
	if r.exists() && r.typ.Kind() == abi.Chan {
		return *(*unsafe.Pointer)(r.address)
	}
	return nil
}

// missingRoot returns a root that does not exist yet, or nil.
func (c *copyState) missingRoot() *root {
	for _, r := range c.roots {
		if !r.exists() {
			return r
		}
	}
	return nil
}

func (copyHalf) AtJoinPoint() {
	member.Lock()
	defer member.Unlock()

	for _, r := range thisCopy.roots {
		if r.address == nil {
			fail("the root " + r.source + " does not exist yet at " + thisCopy.joinPoint + "; name a later moment with join: in distgear.yaml")
		}
	}
	thisCopy.joinOnce()
}

// AtGoStatement lets a program join that is no server. Servers start goroutines long before they are set up.
func (copyHalf) AtGoStatement(pc uintptr) {
	member.Lock()
	if !thisCopy.listens && image.IsOfProgram(pc) {
		thisCopy.joinIfReady()
	}
	member.Unlock()
}

// AtWait lets a copy join that would wait at a root for other copies.
func (copyHalf) AtWait(channel unsafe.Pointer) {
	member.Lock()
	for _, r := range thisCopy.roots {
		// While a root is missing, start-up may need this goroutine to receive.
		if r.channel() == channel && (thisCopy.joining || thisCopy.missingRoot() == nil) {
			runtime.DGAwaitsClients(true)
			thisCopy.joinAfterStartUp(false)
			runtime.DGAwaitsClients(false)
		}
	}
	member.Unlock()
}

// joinIfReady may release the lock.
func (c *copyState) joinIfReady() {
	if c.joining || c.joinPoint == "" && c.missingRoot() == nil {
		c.joinOnce()
	}
}

// joinOnce returns when the copy has joined. It may release the lock.
func (c *copyState) joinOnce() {
	switch {
	case !runtime.DGAwaitsJoin.Load():
	case c.joining:
		c.awaitJoin()
	default:
		c.joining = true
		warnOfEventLoop()
		joining.join()
		runtime.DGAwaitsJoin.Store(false)
		runtime.DGWithdrawOffers()
		if !c.listens {
			runtime.DGNoteClient()
		}
		standby.serve()
		laterTurn.askIfWanted()
		heir.awaitUrgentWork()
		for _, done := range c.waiting {
			runtime.DGUnpark(done)
		}
	}
}

// awaitJoin releases the lock until another goroutine has joined.
func (c *copyState) awaitJoin() {
	done := new(uint32)
	c.waiting = append(c.waiting, done)
	member.Park(done)
}

// warnOfEventLoop reports a server that can serve without package net, where answers wait.
func warnOfEventLoop() {
	accepts := runtime.DGLinksFunction("golang.org/x/sys/unix.Accept")
	if accepts || runtime.DGLinksFunction("syscall.EpollWait") || runtime.DGLinksFunction("golang.org/x/sys/unix.EpollWait") {
		warnOnce("this program can serve clients by raw system calls. Such responses do not wait for the hub, so they may be stale, or their cause lost")
	}
}

func (c *copyState) sayIfOverdue(now int64) {
	if !c.joining && c.overdueAt != 0 && now > c.overdueAt {
		c.overdueAt = 0
		warnOnce("this copy has not joined the others yet, and shares nothing so far: " + c.whyNotJoined())
	}
}

func (c *copyState) whyNotJoined() string {
	const advice = "; join: in distgear.yaml names another moment"
	switch missing := c.missingRoot(); {
	case c.joinPoint != "":
		return "it has not reached " + c.joinPoint + advice
	case missing != nil && missing.address == nil:
		return "the program has not made the root " + missing.source
	case missing != nil:
		return "the root " + missing.source + " is nil, and start-up may still make it" + advice
	case c.listens:
		return "it joins at its first Accept, once its start-up has come to rest" + advice
	}
	return "it joins at its first go statement" + advice
}
