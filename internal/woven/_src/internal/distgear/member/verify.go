package member

// This file is the mode that looks for changes which no barrier has seen. In it, every commit arms
// all cards and then compares all shared memory with its twins, which are never dropped. The mode also
// checks the runtime's own state: see invariants.go.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// barrierPatience is how long a change may precede its barrier, as that of a system call does.
const barrierPatience = 1000 * millisecond

// verifyBarriers ends a commit's comparisons. What still differs from its twin needs a hot card.
func verifyBarriers() {
	table.each(func(o *object) {
		for low := uintptr(0); low < o.bytesOnCards(); {
			high := min(low+runtime.DGCardSize-(uintptr(o.address)+low)%runtime.DGCardSize, o.size)
			if p := unsafe.Add(o.address, low); !runtime.DGIsAbsent(uintptr(p)) && !diff.Equal(p, runtime.DGTwin(p), high-low) {
				o.verifyRange(low, high)
			}
			low = high
		}
	})
}

func (o *object) verifyRange(low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(_ *layout, offset, size uintptr) {
		for end := offset + size; offset < end; offset++ {
			if p := unsafe.Add(o.address, offset); *(*byte)(p) != *(*byte)(runtime.DGTwin(p)) && !hasOpenAdditionAt(p) {
				o.requireBarrier(offset)
			}
		}
	})
}

// requireBarrier ends the program unless a barrier announces the change of a byte, now or soon. It
// keeps the lock while it waits.
func (o *object) requireBarrier(offset uintptr) {
	// A small write marks only the card on which it begins.
	p := unsafe.Add(o.address, offset)
	card, before := runtime.DGCard(p), runtime.DGCard(unsafe.Add(o.address, offset-min(offset, runtime.DGSmallWrite)))
	for since := runtime.DGNow(); !runtime.DGIsHot(card) && !runtime.DGIsHot(before); runtime.Gosched() {
		// With steps, a barrier marks the bytes and heats no card. A copy that began while its object was private
		// marks them only afterwards, so the mark too may come during this wait.
		if runtime.DGSteps && runtime.DGUnmarked(p, 1, false) == (runtime.DGMask{}) {
			return
		}
		if runtime.DGNow()-since > barrierPatience {
			end(protocol.ExitFinding, "distgear: "+o.describe(offset)+" has changed, and no write barrier saw it in "+describeProcess(self)+"\n")
		}
	}
}

// describe names the type and the field at an offset of the object.
func (o *object) describe(offset uintptr) string {
	if m, ok := o.detail.(*sharedMap); ok {
		if m.typ == nil {
			return "a map"
		}
		name, _ := runtime.DGTypeName(&m.typ.Type)
		return "a " + name
	}

	t := o.layout.typ
	name, _ := runtime.DGTypeName(t)
	path := pathTo(t, offset%t.Size())
	if v := image.VariableAt(o.address); v != nil && v.HasName() {
		return "the variable " + v.Name + path + " (" + name + ")"
	}
	if offset >= t.Size() {
		return "[]" + name + "[" + lite.Decimal(int(offset/t.Size())) + "]" + path
	}
	if path == "" {
		return "a value of type " + name
	}
	return name + path
}

// pathTo returns the fields and indices that lead to an offset in a type, such as ".cells[3].next".
func pathTo(t *abi.Type, offset uintptr) string {
	switch t.Kind() {
	case abi.Array:
		return "[" + lite.Decimal(int(offset/t.Elem().Size())) + "]" + pathTo(t.Elem(), offset%t.Elem().Size())
	case abi.Struct:
		for _, f := range t.StructType().Fields {
			if offset-f.Offset < f.Typ.Size() {
				return "." + f.Name.Name() + pathTo(f.Typ, offset-f.Offset)
			}
		}
	}
	return ""
}
