package runtime

// This file keeps pinned objects hot and fetched. C may keep a pointer to such an object, and use it at any time and on
// any thread, until Unpin.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgPinnerLinks is a part of pinner. The links are numbers, so that Go still finds a Pinner that the program has lost.
// Its finalizer unpins it.
type dgPinnerLinks struct {
	next, previous uintptr
	isListed       bool
}

// dgPins is changed under its lock, and read also with the world stopped.
var dgPins struct {
	lock  mutex
	first uintptr // of the pinners that have objects

	// variables has the addresses in package-level variables that were pinned. Go does not record those, so they stay.
	variables []uintptr

	// mayBeShared is set if a pinned object is shared, and cleared only when nothing is pinned.
	mayBeShared atomic.Bool
}

func dgPinnerAt(address uintptr) *pinner { return (*pinner)(add(nil, address)) }

// dgBeforePin sends a goroutine home, unless the C for which it pins runs anywhere.
func dgBeforePin() {
	if DGUsesC && !dgRunsAnywhere(0) {
		DGUseC()
	}
}

// dgAfterPin lists the object before it heats the cards, or a cool-down in between would arm them for good.
func (p *Pinner) dgAfterPin(object unsafe.Pointer) {
	if !DGUsesC || DGProcess == 0 || p.pinner == nil {
		return
	}

	address := uintptr(object)
	if dgIsVariableOfGo(address) {
		dgPinVariable(address)
	} else if len(p.refs) > 0 && !p.dg.isListed {
		p.pinner.dgEnlist()
	}

	DGFollow(object)
	dgFetchObject(address)
	if dgIsSharedAddress(address) {
		dgPins.mayBeShared.Store(true)
		dgWrite{address, DGWholeObject}.heat()
	}
}

func dgPinVariable(address uintptr) {
	lock(&dgPins.lock)
	isKnown := false
	for _, known := range dgPins.variables {
		isKnown = isKnown || known == address
	}
	if !isKnown {
		dgPins.variables = append(dgPins.variables, address)
	}
	unlock(&dgPins.lock)
}

func (p *pinner) dgEnlist() {
	lock(&dgPins.lock)
	p.dg = dgPinnerLinks{next: dgPins.first, isListed: true}
	dgPins.first = uintptr(unsafe.Pointer(p))
	if p.dg.next != 0 {
		dgPinnerAt(p.dg.next).dg.previous = dgPins.first
	}
	unlock(&dgPins.lock)
}

// dgBeforeUnpin leaves the cards hot, so the next commit has C's last writes. p may be nil.
func (p *pinner) dgBeforeUnpin() {
	if p == nil || !p.dg.isListed {
		return
	}
	getg().dgNotePinnedWrites()

	lock(&dgPins.lock)
	if p.dg.next != 0 {
		dgPinnerAt(p.dg.next).dg.previous = p.dg.previous
	}
	if p.dg.previous != 0 {
		dgPinnerAt(p.dg.previous).dg.next = p.dg.next
	} else {
		dgPins.first = p.dg.next
	}
	p.dg = dgPinnerLinks{}

	if dgPins.first == 0 && len(dgPins.variables) == 0 {
		dgPins.mayBeShared.Store(false)
	}
	unlock(&dgPins.lock)
}

// dgNoteIfPinned follows the sharing of an object or a variable.
func dgNoteIfPinned(p unsafe.Pointer) {
	if !DGUsesC {
		return
	}
	lock(&dgPins.lock)
	if isVariable := DGInImage(p); isVariable && len(dgPins.variables) > 0 || !isVariable && isPinned(p) {
		dgPins.mayBeShared.Store(true)
	}
	unlock(&dgPins.lock)
}

// dgNotePinnedWrites makes what C writes to pinned objects a part of the goroutine's step, so that a copy's answer waits
// for that too.
//
//go:nosplit
func (gp *g) dgNotePinnedWrites() {
	if dgPins.mayBeShared.Load() && gp.dgLogsSteps() {
		gp.dg.step.beginSweeping()
	}
}

// dgReheatPinned is a part of dgReheatUnseen.
func dgReheatPinned() {
	reheat := func(address uintptr) {
		if dgIsSharedAddress(address) {
			dgWrite{address, DGWholeObject}.heat()
		}
	}

	for _, address := range dgPins.variables {
		reheat(address)
	}
	for at := dgPins.first; at != 0; at = dgPinnerAt(at).dg.next {
		for _, object := range dgPinnerAt(at).refs {
			reheat(uintptr(object))
		}
	}
}
