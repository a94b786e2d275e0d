package member

// This file handles objects that cannot be copied. In other processes a pointer to one is a stand-in:
// an address that can be stored, compared and sent back, and at which every access faults. Such
// objects are never freed, because Go's collector does not follow these addresses.
//
// Programs make timers all day, so the stand-in for the channel of one is a channel on the heap,
// which is collected like any other. timer_channels.go has the use of home's timers, and refuseStandIn notices any other.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	reflectAnchor = "a type that package reflect has made"
	weakAnchor    = "a weak pointer"
	foreignAnchor = "memory outside Go's heap"

	standInSize = 256
	standInRoom = 16 << 30
)

// An immovableTable has the immovable objects of this process, and the stand-ins for those of others. It only grows.
type immovableTable struct {
	own map[unsafe.Pointer]*object

	start    unsafe.Pointer // of the reserved addresses; nil until the first stand-in
	standIns []*object      // in the order of their addresses, standInSize apart

	hasChannelStandIns bool

	regions regionTable // for C's memory
}

var immovables = immovableTable{own: map[unsafe.Pointer]*object{}}

func immovable(p unsafe.Pointer, what string) object {
	return object{address: p, shape: &shape{kind: immovableObject, detail: what}}
}

// shareWeak precedes the encoding of a weak pointer. Its handle is known to this process's collector only, so the
// others get a stand-in.
func shareWeak(handle unsafe.Pointer) {
	if handle != nil && !immovables.isStandIn(uintptr(handle)) && immovables.own[handle] == nil {
		share(immovable(handle, weakAnchor))
	}
}

func timerChannel(p unsafe.Pointer, element *layout, capacity uintptr) object {
	o := immovable(p, "the channel of a timer or ticker")
	o.layout, o.size = element, capacity
	return o
}

func (s *shape) isTimerChannel() bool { return s.kind == immovableObject && s.layout != nil }

// register makes an immovable object known by its address here: its own in the process that
// made it, and that of a new stand-in elsewhere.
func (t *immovableTable) register(o *object, index uint32) {
	if o.isTimerChannel() {
		if !o.madeHere() {
			o.address = runtime.DGNewChannel(o.layout.typ, int(o.size))
		}

		// The successor of an active copy finds a timer that never fires.
		if !o.madeHere() && !runtime.DGHasOneActive {
			runtime.DGTakeChannel(o.address, index)
			t.hasChannelStandIns = true
		}
		runtime.DGShare(o.address, 0, index)
		return
	}
	if o.isRegion() {
		t.regions.register(o)
		return
	}
	if o.madeHere() {
		t.own[o.address] = o
		return
	}
	t.newStandIn(o)
}

// newStandIn gives an object its address, and returns that.
func (t *immovableTable) newStandIn(o *object) unsafe.Pointer {
	if t.start == nil {
		t.start = runtime.DGReserve(standInRoom)
		runtime.DGStandIns.Start = uintptr(t.start)
	}
	if t.start == nil || len(t.standIns) == standInRoom/standInSize {
		fail("no addresses are left for the timers and other objects of other processes")
	}
	o.address = unsafe.Add(t.start, len(t.standIns)*standInSize)
	t.standIns = append(t.standIns, o)
	runtime.DGStandIns.Size.Add(standInSize)
	return o.address
}

func (t *immovableTable) isStandIn(address uintptr) bool {
	return t.start != nil && address-uintptr(t.start) < standInRoom || t.regions.hasStandIn(address)
}

func (t *immovableTable) standInAt(address uintptr) *object {
	if t.regions.hasStandIn(address) {
		return t.regions.standInAt(address)
	}
	return t.standIns[min(int(address-uintptr(t.start))/standInSize, len(t.standIns)-1)]
}

// OwnerIfElsewhere returns the process that made the object at p, or 0 for this process. The caller
// does not hold the lock.
func OwnerIfElsewhere(p unsafe.Pointer) uint32 {
	if !immovables.isStandIn(uintptr(p)) && !runtime.DGIsShared(p) {
		return 0
	}
	lock()
	defer unlock()

	o := objectAt(p)
	if o == nil {
		o = immovables.standInAt(uintptr(p))
	}
	if o.madeHere() {
		return 0
	}
	return protocol.Maker(o.id)
}

// IDIfMadeAtHome returns, in a member, the ID of an object that home has made. Otherwise it returns 0. The
// caller does not hold the lock.
func IDIfMadeAtHome(p unsafe.Pointer) uint64 {
	if !runtime.DGInMember() || !runtime.DGIsShared(p) {
		return 0
	}
	lock()
	defer unlock()

	if id := objectAt(p).id; protocol.Maker(id) == protocol.Home {
		return id
	}
	return 0
}

// CountBorrowedBytes counts, for placement, a read that a member could make by itself, unless it is apart.
func CountBorrowedBytes(file unsafe.Pointer, bytes int) {
	if anyApart {
		runtime.DGCountCalls(file, 0, bytes)
	}
}

// RequireHere returns only if this process has made the object at p.
func RequireHere(p unsafe.Pointer, what string) {
	if owner := OwnerIfElsewhere(p); owner != 0 {
		lock()
		misplaced(owner, what)
	}
}

// Fault is called for a bad access. It returns unless the address is a stand-in, or mapped at home only.
func (upperHalf) Fault(address uintptr) {
	if immovables.isStandIn(address) {
		lock()
		o := immovables.standInAt(address)
		if reason, isUnknown := o.Stored.(error); isUnknown {
			text := reason.Error()
			unlock()
			panic(text)
		}
		o.panicIfOfC()
		if runtime.DGHasOneActive {
			text := "distgear: " + image.DescribeCaller() + " uses " + o.detail.(string) + " of an earlier copy; " + role.adviceOnMisplaced(nil)
			unlock()
			panic(text)
		}
		misplaced(protocol.Maker(o.id), o.detail.(string))
	}
	if inMember && runtime.DGInMappings(image.Pointer(uint64(address))) {
		lock()
		misplaced(protocol.Home, "mapped memory")
	}
}

// refuseStandIn returns unless the channel stands in for that of a timer in a member or in another copy. It
// releases the lock only if it does not return.
func refuseStandIn(channel unsafe.Pointer) {
	if o := table.at(runtime.DGChannelIndex(channel)); o != nil && o.isTimerChannel() && timerOfHome(channel) == nil {
		misplaced(protocol.Maker(o.id), o.detail.(string))
	}
}

// misplaced handles a goroutine that needs what only another process has. If it has had no effect
// yet, it starts again there, and here it releases the lock and sleeps for ever. Otherwise the
// program ends.
func misplaced(owner uint32, what string) {
	t := currentTask()
	if t != nil && lite.Contains(peers.ready, owner) && t.canStartAgainIn(owner) {
		t.site.keepAtHome("it uses " + what)
		t.family.keepAtHomeBecause("its helper uses " + what)
		t.startAgainIn(owner)
	}

	fail(image.DescribeCaller() + " uses " + what + " of another process; " + role.adviceOnMisplaced(t))
}

// canStartAgainIn is canStartAgain for one process. Only home can take back files, and has the receipts of a ticket.
func (t *task) canStartAgainIn(process uint32) bool {
	if process == protocol.Home {
		return t.takesBackFiles()
	}
	return t.family != nil && !t.family.isRemote && t.canStartAgain()
}

// startAgainIn sends the state that the hub has of the calling goroutine to a process. Here the goroutine releases the lock,
// and sleeps for ever.
func (t *task) startAgainIn(process uint32) {
	t.giveUp()
	t.state = t.family.last
	if !t.family.isRemote {
		t.ticket = 0
	}
	t.family.isRemote = false // or home would drop the receipts before the goroutine arrives
	t.departTo(process)
	park(new(uint32))
}

// giveUp notes that a goroutine will never finish in this process.
func (t *task) giveUp() {
	t.done = true
	t.site.Live--
	t.delist()
	t.endLookup()
}
