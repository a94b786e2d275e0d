package member

// This file is the part of the border to package copies that concerns objects. The lock is held throughout.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// An Object is the record of a shared object, or the description of one that is about to be shared. A pointer to a
// record keeps the object alive: see objectTable. Beside the methods here it has Class, and the field Stored.
type Object = object

// ID returns the number that all processes have for the object. It is 0 once this process has let go of it.
func (o *Object) ID() uint64 { return o.id }

// Address returns where this process has the object, or its stand-in.
func (o *Object) Address() unsafe.Pointer { return o.address }

// Size returns the bytes of memory, or the capacity of a channel.
func (o *Object) Size() uintptr { return o.size }

// Type returns the type of the elements of memory or a channel. For a shared map it returns the map's type, once an
// entry has shown that. Otherwise it returns nil.
func (o *Object) Type() *abi.Type {
	if o.layout != nil {
		return o.layout.typ
	}
	if m, isMap := o.detail.(*sharedMap); isMap {
		return (*abi.Type)(unsafe.Pointer(m.typ))
	}
	return nil
}

// SetMapType follows the arrival of entries.
func (o *Object) SetMapType(t *runtime.DGMapType) { o.detail.(*sharedMap).typ = t }

// HasLog reports whether a shared map has changes that are not in the draft yet.
func (o *Object) HasLog() bool { return o.detail.(*sharedMap).assigned != nil }

// Describe names the type and the field at an offset, for the user.
func (o *Object) Describe(offset uintptr) string { return o.describe(offset) }

// WriteID writes the ID within a pointer. Within a note, that has the hub send the object first.
func (o *Object) WriteID(w *protocol.Writer) { writeObject(w, o) }

// Reshape makes the object memory with elements of a type, and sets its field Stored. A variable stays one. Objects
// of one shape share that field, so this is the only way to set it for memory. A shared object must keep its size.
func (o *Object) Reshape(t *abi.Type, size uintptr, stored any) {
	if o.shape != nil && o.kind == variableObject {
		o.shape = &shape{kind: variableObject, size: size, layout: layoutOf(t), Stored: stored}
	} else {
		o.shape = memoryShape(layoutOf(t), size, stored)
	}
}

// Find returns the object with an ID, or nil if this process does not hold it.
func Find(id uint64) *Object { return table.find(id) }

// ObjectAt returns the shared object that p points into or stands in for, or nil. found is runtime.DGFind(p).
func ObjectAt(p unsafe.Pointer, found runtime.DGObject) *Object {
	if found.Start == nil && runtime.DGInImage(p) {
		return objectAt(p)
	}
	return knownObject(p, found)
}

// EachObject visits the shared objects, but for those that a survey is hiding.
func EachObject(visit func(*Object)) {
	for _, o := range table.holdings.objects {
		visit(o)
	}
}

// Describe returns the description of the private object or variable around p. found is runtime.DGFind(p).
func Describe(p unsafe.Pointer, found runtime.DGObject) Object {
	if found.Start == nil {
		if v := image.VariableAt(p); v != nil {
			return describeVariable(v)
		}
	}
	return describePrivate(p, found)
}

// Share makes a private object shared, as of the next commit.
func Share(private Object) *Object { return share(private) }

// ShareWeak gives other processes a stand-in for the handle of a weak pointer, unless they have one.
func ShareWeak(handle unsafe.Pointer) { shareWeak(handle) }

// NewUnknown describes a declared object whose type this build lacks. Facts about it are ignored, and pointers to it
// lead to the address.
func NewUnknown(address unsafe.Pointer, stored any) Object {
	return object{address: address, shape: &shape{kind: unknownObject, Stored: stored}}
}

// NewStandIn returns an address for something that this build lacks. An access to it panics with the text of the
// reason, which is also the field Stored of its object. It is never freed.
func NewStandIn(reason error) unsafe.Pointer {
	return immovables.newStandIn(&object{shape: &shape{kind: immovableObject, Stored: reason}})
}

// IsStandIn reports whether every access to p faults, because the object is elsewhere.
func IsStandIn(p unsafe.Pointer) bool { return immovables.isStandIn(uintptr(p)) }

// AwaitWord returns when no other copy may use a word, which holds until the lock is next released. It may release the
// lock. Unlike an atomic operation of the program, it does not end the caller's step.
func AwaitWord(word unsafe.Pointer) {
	if objectAt(word) != nil {
		t := tokenOfWord(word)
		t.noteAttempt()
		t.acquire(mayWrite, protocol.Always)
		t.noteUse()
	}
}

// AskForWord requests a word's token ahead of an AwaitWord. It skips a token that this process has held before, because
// the request could overtake a release that lies in the draft.
func AskForWord(word unsafe.Pointer) {
	o := objectAt(word)
	if o == nil || o.isOriginal() || retirement.hasBegun {
		return
	}

	if t := tokenOfWord(word); t.held == noRight && t.arrivedAt == 0 && t.askedNeeds == 0 {
		t.askedNeeds = protocol.Always
		send(&protocol.Message{Kind: protocol.Want, Key: t.key(), Write: true, Needs: t.askedNeeds})
	}
}

// SetWord follows AwaitWord. The next commit has the change.
func SetWord(word *uint64, value uint64) {
	if o := objectAt(unsafe.Pointer(word)); o != nil && *word != value {
		o.change(func() { *word = value })
	}
	*word = value
}
