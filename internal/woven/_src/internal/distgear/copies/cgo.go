package copies

// This file has what a copy does about C. Each copy calls its own, so a pointer to C's memory means nothing to the others.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// configureC runs before any code of the program.
func configureC(process uint32) {
	if !runtime.DGUsesC {
		return
	}
	runtime.DGMarkHandles(process)
	if runtime.DGSetting(protocol.EnvCompare) == "" {
		warnOnce("this program uses cgo. Each copy has C's memory for itself, and what C writes to files and sockets does not wait for the hub")
	}
}

const pointerToC = "a pointer to C memory or mapped memory"

// leadsToC reports whether a pointer leads neither to Go's memory nor to a stand-in, in a program with cgo.
func leadsToC(p unsafe.Pointer) bool {
	return runtime.DGUsesC && p != nil && !runtime.DGInImage(p) && runtime.DGFind(p).Start == nil && !member.IsStandIn(p)
}

// refuseFieldsOfC ends the copy before the state has learnt of such a field. It would then refuse the build that lists
// the field in own.
func (l *spineListing) refuseFieldsOfC() {
	for _, s := range l.objects {
		for _, f := range s.fields {
			t, p := unwrap(f.typ, f.address)
			isPointer := t.Kind() == abi.Pointer || t.Kind() == abi.UnsafePointer || t.Kind() == abi.Slice
			if isPointer && !f.isSetting && !thisCopy.isNameOfRoot(f.name) && leadsToC(*(*unsafe.Pointer)(p)) {
				fail("the field " + f.name + " has " + pointerToC + ", which only this copy has; list " + f.name + " in own: in distgear.yaml")
			}
		}
	}
}

// refuseMemoryOfC precedes the sharing of what a pointer leads to.
//
// The one active copy may keep a pointer of C in its data, as it may keep a socket, and its successor panics at the use.
// But a pointer from its start-up would replace the one that each successor has made for itself.
func refuseMemoryOfC(p unsafe.Pointer) {
	if leadsToC(p) && (!runtime.DGHasOneActive || runtime.DGAwaitsJoin.Load()) {
		fail(image.DescribeCaller() + " stores " + pointerToC + ", which only this copy has; " +
			"copy the content to Go's memory, as C.GoBytes does, or set active: one in distgear.yaml and make the pointer while serving")
	}
}
