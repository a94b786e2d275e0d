package copies

// This file takes a copy with `active: one` from its start to its take-over.
//
//  1. The program starts as usual. The copy passes the hub's Role messages to its launcher, which forwards the clients.
//  2. At the moment of joining, start-up gets a little time to open its other listeners.
//  3. The copy takes the spine's locks, compares its build with the catalogue, and freezes all other goroutines.
//  4. The hub gives it the turn, which it keeps. It joins, and only then thaws the goroutines.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// Start-up goes on for leastSettling, and then until all its goroutines wait, but no longer than mostSettling.
	leastSettling = 50 * millisecond
	mostSettling  = 1000 * millisecond

	// probation is how long a copy must serve before its death no longer counts against its build.
	probation = 5000 * millisecond
)

// kindOfObject is the key of the result of digestKind in the record of an object, beside those of its fields. It is stored.
const kindOfObject = "^"

// A standbyState is what a copy keeps about its role. Its phase is 0 unless runtime.DGHasOneActive.
type standbyState struct {
	control   int32 // the socket of protocol.EnvControl, or 0
	phase     protocol.Phase
	settlesAt int64 // the end of the probation

	kinds map[*spineObject]uint64  // by digestKind; nil before the freeze
	roots map[string]protocol.Root // as the hub has last shown them
}

var standby standbyState

// begin follows the first Names.
func (s *standbyState) begin() {
	if !runtime.DGHasOneActive {
		return
	}

	var candidate protocol.Candidate
	if s.control = int32(runtime.DGNumberSetting(protocol.EnvControl)); s.control != 0 {
		r := protocol.Reader{Rest: runtime.DGReadControl(s.control, make([]byte, protocol.MaxControl))}
		_, candidate = r.Byte(), r.Candidate()
	}
	candidate.Build = symbols.buildName()

	var body protocol.Writer
	body.Candidate(candidate)
	s.enter(protocol.Starting, body)
}

// enter tells the hub and the launcher of the next phase.
func (s *standbyState) enter(phase protocol.Phase, body []byte) {
	s.phase = phase
	member.Send(&protocol.Message{Kind: protocol.Role, Count: uint64(phase), Needs: protocol.CanPause, Body: body})
	member.Flush()
	s.tellLauncher([]byte{protocol.ControlPhase, byte(phase)})
}

func (s *standbyState) tellLauncher(packet []byte) {
	if s.control != 0 {
		runtime.DGWriteControl(s.control, packet)
	}
}

// handleRole handles the hub's Role.
func (s *standbyState) handleRole(m *protocol.Message) {
	if s.phase == 0 {
		warnOnce("this copy waits until the active copy has stopped, because that was built with active: one, and this one was not")
		return
	}
	if m.Needs == protocol.ShowsRoots {
		s.roots = readRoots(m.Body)
		s.compareAgain()
		return
	}
	s.tellLauncher(m.Append([]byte{protocol.ControlRole}))
}

// letStartUpSettle releases the lock while it waits.
func (s *standbyState) letStartUpSettle() {
	began := runtime.DGNow()
	member.Sleep(leastSettling)
	for _, isIdle := runtime.DGIdle(); !isIdle && runtime.DGNow() < began+mostSettling; _, isIdle = runtime.DGIdle() {
		member.Sleep(5 * millisecond)
	}
}

// standBy freezes the program, and asks for the role. The caller holds the spine's locks, which a frozen goroutine
// would never give back.
func (s *standbyState) standBy() {
	runtime.DGFreeze()
	member.WakeLockWaiters() // or an Unlock could wake one of those in place of the link's goroutine
	warnOfOpenExchanges()

	s.kinds = map[*spineObject]uint64{}
	for _, o := range ownSpine.objects {
		if !o.isVariable { // the catalogue has their types
			s.kinds[o] = digestKind(o.start)
		}
	}

	member.AwaitHub() // for the roots that answer the phase Starting
	symbols.noteSentinels()
	s.compareBuild()
	s.enter(protocol.StandsBy, nil)
}

// compareBuild ends a standby that could not take over. Unlike a join, it adds nothing to the catalogue.
func (s *standbyState) compareBuild() {
	refuseOtherProgram()
	judgeBuild()
	refuseState(s.conflictsOfKinds())
}

// conflictsOfKinds foretells spineObject.matchesStored. A standby has no stored objects, so it relies on what active
// copies have recorded about them.
func (s *standbyState) conflictsOfKinds() (reasons []string) {
	ownSpine.assignPaths(func(path string) bool { return s.roots[path].Object != 0 })
	for _, o := range ownSpine.objects {
		for _, e := range readRecord(s.roots[o.path].Fields) {
			if e.key == kindOfObject && s.kinds[o] != 0 && s.kinds[o] != e.value {
				reasons = append(reasons, o.describeMismatch())
			}
		}

		// The state may know other paths by the time of the join.
		if !o.isVariable {
			o.path = ""
		}
	}
	return reasons
}

// recordKind returns the record of an object with its kind, if this copy takes over and knows that.
func (s *standbyState) recordKind(o *spineObject, record fieldRecord) fieldRecord {
	if s.kinds[o] == 0 {
		return record
	}
	record.remove(func(e recordEntry) bool { return e.key == kindOfObject })
	return append(record, recordEntry{kindOfObject, s.kinds[o]})
}

// digestKind tells apart the capacities of channels, and the named types of structs. It returns 0 for other objects, whose
// types may be widened.
func digestKind(start unsafe.Pointer) uint64 {
	switch found := runtime.DGFind(start); {
	case found.Type == nil || found.Unknown || found.IsMap:
	case found.Type == runtime.DGChannelType():
		return mix(firstPath, uint64(cap(*(*chan struct{})(unsafe.Pointer(&start)))))
	case isStructOfProgram(found.Type) && found.Type.HasName():
		return digestOfText(storedName(found.Type))
	}
	return 0
}

// compareAgain follows each message that says more about the state.
func (s *standbyState) compareAgain() {
	if s.phase == protocol.StandsBy {
		s.compareBuild()
	}
}

// isFrozen reports whether the program's goroutines stand still.
func (s *standbyState) isFrozen() bool {
	return s.phase == protocol.StandsBy || s.phase == protocol.TakesOver
}

// takeOver handles the hub's Enter.
func (s *standbyState) takeOver() {
	if s.phase == protocol.StandsBy {
		s.enter(protocol.TakesOver, nil)
	}
}

// serve follows the join.
func (s *standbyState) serve() {
	if s.phase != protocol.TakesOver {
		return
	}

	s.settlesAt = runtime.DGNow() + probation
	s.enter(protocol.Serves, nil)
	runtime.DGThaw()
}

func (s *standbyState) watch(now int64) {
	if s.phase == protocol.Serves && now > s.settlesAt {
		s.enter(protocol.Settled, nil)
	}
}

// BeginDrain tells the hub and the launcher that the active copy takes no more connections. The caller does not hold
// the lock.
func BeginDrain() {
	member.Lock()
	defer member.Unlock()

	if standby.phase == protocol.Serves || standby.phase == protocol.Settled {
		standby.enter(protocol.Drains, nil)
	}
}

// AwaitRole precedes an Accept, and returns once this copy is the active one. Until then, the clients are the
// launcher's, so none can make the copy join. The caller does not hold the lock.
func AwaitRole() {
	if !runtime.DGAwaitsJoin.Load() {
		return
	}

	member.Lock()
	defer member.Unlock()

	// As for an early client, start-up may still be filling the roots when they begin to exist.
	for began := runtime.DGNow(); !thisCopy.joining; member.Sleep(10 * millisecond) {
		if runtime.DGNow() > began+rootPatience {
			thisCopy.joinAfterStartUp(true)
		}
	}
	thisCopy.joinOnce()
}

// WarnOfUnforwarded reports a socket that is no stream listener. The caller does not hold the lock.
func WarnOfUnforwarded(network, address string) {
	member.Lock()
	warnOnce("a standby does not forward what comes to " + network + " " + address + "; send that to the copy whose probe responds to /active with 200")
	member.Unlock()
}
