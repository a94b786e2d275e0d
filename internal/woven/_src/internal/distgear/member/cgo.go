package member

// This file keeps the goroutines that use C at home, and gives the other processes stand-ins for C's memory.
// runtime/distgear_cgo.go guards the calls themselves.
//
// Members could call C too. But nothing shows whether C keeps state, and a static variable that main has set at home
// would give them a wrong result without a word. So they do only if the user says so: see c_anywhere.go.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

const (
	codeOfC     = "C code"
	functionOfC = "the C function "           // its name follows
	memoryOfC   = "C memory or mapped memory" // nothing tells the two apart
)

// UseC precedes a goroutine's first use of C. The search for anchors may have missed that.
func (upperHalf) UseC() {
	lock()
	if inMember {
		misplaced(protocol.Home, codeOfC)
	}
	if s := currentTask().site; !s.AtHome && !isInDriver() {
		s.keepAtHome("it uses " + codeOfC)
	}
	unlock()
}

// readLayoutOfC keeps a program at home in which a pointer to a variable of C would pass for one that means the same
// everywhere.
func (c *confinement) readLayoutOfC() {
	if runtime.DGUsesC && c.reason == "" && !runtime.DGKnowsVariablesOfC() {
		c.reason = "the linker has put C's variables among Go's, where DistGear cannot distinguish them; build with -ldflags=-linkmode=external"
	}
}

// anchorOfC says what a variable stands for if cgo has declared it, and is otherwise empty. Each call of C reads one
// that has the function's address, and each use of a variable of C reads one that points to it.
func anchorOfC(v *image.Variable) string {
	if !runtime.DGUsesC {
		return ""
	}
	if _, name, found := stringslite.Cut(v.Name, "._Cvar_"); found {
		return "the C variable " + name
	}

	_, rest, found := stringslite.Cut(v.Name, "._cgo_")
	if !found || anywhere.covers(v.Name) {
		return ""
	}
	if _, name, isFunction := stringslite.Cut(rest, "func_"); isFunction {
		return functionOfC + stringslite.TrimPrefix(name, "_C") // as in _Cmalloc
	}
	return codeOfC
}

// lacksCAnywhere reports whether the site stays at home for a call of C that the setting c_anywhere could permit.
func (s *site) lacksCAnywhere() bool {
	return stringslite.HasPrefix(s.reason, "it uses "+functionOfC) && s.packageOfC != "" && !anywhere.hasWithdrawn(s.packageOfC)
}

// usesHandles reports whether a function makes or looks up a cgo.Handle.
func usesHandles(entry uintptr) bool {
	return runtime.DGUsesC && stringslite.HasPrefix(runtime.FuncForPC(entry).Name(), "runtime/cgo.")
}

// describeForeign is describePrivate for memory outside Go's heap.
func describeForeign(p unsafe.Pointer) object {
	if runtime.DGUsesC && (runtime.DGIsCopy || (atHome || anywhere.isSet()) && immovables.regions.hasRoomFor(p)) {
		return immovable(p, memoryOfC)
	}
	return immovable(p, foreignAnchor)
}

// panicIfOfC precedes a copy's use of a stand-in. The pointer of a copy that has ended is in the state, so an exit would
// end each successor in turn. It releases the lock only if it panics.
func (o *object) panicIfOfC() {
	if runtime.DGIsCopy && o.detail == any(memoryOfC) {
		text := "distgear: " + image.DescribeCaller() + " uses " + memoryOfC + " of another copy, which no state can keep; " +
			"store what it is made from, and make it again in the copy that uses it"
		unlock()
		panic(text)
	}
}

const (
	regionShift = 34 // a region has 16 GiB
	mostRegions = 64

	// The stand-in for a region's first pointer lies in the middle of its slot. So the slot has room for the rest of
	// the region, and for an array that reaches into the next.
	regionSlot = 4 << regionShift

	// The slots lie among the kernel's addresses, where every access faults. A limit on addresses would leave no room
	// to reserve them.
	firstRegionSlot = 0xffff_a000_0000_0000
	mostRegionSlots = (1<<64-firstRegionSlot)/regionSlot - 1
)

// A regionTable has the parts of the processes' addresses that C's memory lies in. Each is one immovable object, and a pointer
// travels with its distance from the first that was shared. It only grows.
//
// An object for each pointer would not do. A member may slice an array of C without touching it, and the new address
// would be the stand-in for something else.
type regionTable struct {
	own      map[uintptr]*object // by number
	standIns []*object           // in the order of their slots
}

func (s *shape) isRegion() bool { return !runtime.DGIsCopy && s.detail == any(memoryOfC) }

// hasRoomFor leaves out what cannot be an address: C's interfaces also pass numbers as pointers.
func (t *regionTable) hasRoomFor(p unsafe.Pointer) bool {
	return len(t.own) < mostRegions && uintptr(p) < 1<<48
}

// around returns the region of this process with a pointer that leads to no object on the heap, or nil.
func (t *regionTable) around(p unsafe.Pointer) *object {
	if len(t.own) == 0 || isSameEverywhere(p) {
		return nil
	}
	return t.own[uintptr(p)>>regionShift]
}

func (t *regionTable) register(o *object) {
	if o.madeHere() {
		if t.own == nil {
			t.own = map[uintptr]*object{}
		}
		t.own[uintptr(o.address)>>regionShift] = o
		return
	}

	if len(t.standIns) == mostRegionSlots {
		fail("no addresses are left for the C memory of other processes")
	}
	o.address = image.Pointer(firstRegionSlot + uint64(len(t.standIns))*regionSlot + regionSlot/2)
	t.standIns = append(t.standIns, o)
	runtime.DGRegions.Start = firstRegionSlot
	runtime.DGRegions.Size.Add(regionSlot)
}

// hasStandIn needs no lock, since the list only grows.
func (t *regionTable) hasStandIn(address uintptr) bool {
	return address-firstRegionSlot < uintptr(len(t.standIns))*regionSlot
}

func (t *regionTable) standInAt(address uintptr) *object {
	return t.standIns[(address-firstRegionSlot)/regionSlot]
}
