package member

// This file has the records of shared objects.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

type objectKind = byte

const (
	memoryObject objectKind = iota
	variableObject
	mapObject
	channelObject
	immovableObject // only its maker has it; see immovable.go
	unknownObject   // its type is one that only another build has: see NewUnknown
)

// An object is the record of a shared object. A process has one for each that it holds, so it is small.
type object struct {
	id      uint64         // the same in all processes, and never used again; it names the maker. 0: freed
	address unsafe.Pointer // of this process's copy or stand-in
	*shape
}

// A shape is the rest of the record. Memory objects of one type and size have the same shape, which
// must not be changed; every other object has its own.
type shape struct {
	kind   objectKind
	size   uintptr // in bytes; of a channel, the capacity
	layout *layout // of its elements

	// Stored is what a form other than the native one keeps about the object. Package member only compares it.
	Stored any

	isResult bool // see protocol.ResultArray

	encoded string // for declarations; empty until this process has made one

	// detail is a *sharedMap, a *channel, or what an immovable object is, as a string.
	detail any
}

// largestClass is the size up to which Go's allocator has only a few sizes.
const largestClass = 32 << 10

// memoryShape returns the shape of a memory object. Large ones have too many sizes to keep them all.
func memoryShape(l *layout, size uintptr, stored any) *shape {
	for _, s := range l.shapes {
		// The test for nil spares the native form a call.
		if s.size == size && (s.Stored == nil && stored == nil || s.Stored == stored) {
			return s
		}
	}

	s := &shape{kind: memoryObject, size: size, layout: l, Stored: stored}
	if size <= largestClass {
		l.shapes = append(l.shapes, s)
	}
	return s
}

// bytesOnCards returns the size of a memory object or variable, and 0 for any other object.
func (s *shape) bytesOnCards() uintptr {
	if s.kind == memoryObject || s.kind == variableObject {
		return s.size
	}
	return 0
}

// fence waits for the operations that began before an object was shared or a token was uncached.
func fence() {
	runtime.DGFence()
	table.fenced = table.made
}

func (o *object) sharedSinceFence() bool {
	return o.madeHere() && o.id >= protocol.ID(self, table.fenced)
}

// neverChanges reports whether no goroutine can be writing to an object that becomes shared. Go fills a closure before
// anything points to it, and captures by reference whatever is assigned later.
func (o *object) neverChanges() bool {
	return runtime.DGIsCopy && o.kind == memoryObject && o.layout.isClosure
}

func (o *object) isFreed() bool { return o.id == 0 }

// objectAt returns the shared object that p points into, or nil.
func objectAt(p unsafe.Pointer) *object {
	if !runtime.DGInImage(p) {
		return table.at(runtime.DGFind(p).Index)
	}
	if v := image.VariableAt(p); v != nil {
		return table.at(v.Index)
	}
	return nil
}

func (o *object) offsetOf(p unsafe.Pointer) uint64 { return uint64(uintptr(p) - uintptr(o.address)) }

func (o *object) madeHere() bool { return protocol.Maker(o.id) == self }

// isOriginal reports whether this process has made the object, and has held it ever since.
func (o *object) isOriginal() bool { return o.madeHere() && !table.returned[o.id] }

// register enters an object into the table, and makes the runtime treat it as shared.
func register(o *object) {
	index := table.add(o)
	noteGrowth(o.size)
	if o.kind == immovableObject {
		immovables.register(o, index)
		return
	}

	// Goroutines may be amid a write to an object that was private here, and DGWatch must know that.
	runtime.DGShare(o.address, o.bytesOnCards(), index)
	switch o.kind {
	case mapObject:
		(*maps.Map)(o.address).DG.Shared = true
	case channelObject:
		o.detail = takeChannel(o, index)
	case variableObject:
		v := image.VariableAt(o.address)
		v.Index = index
		runtime.DGWatch(o.address, o.size, o.madeHere() || v.NamedByAssembly)
	case memoryObject:
		runtime.DGWatch(o.address, o.size, o.isOriginal() && !o.neverChanges())
	}
}

// unshare makes memory or a map an ordinary private object. Memory must be off its cards. A channel cannot be
// used again.
func (o *object) unshare() {
	switch o.kind {
	case memoryObject:
		runtime.DGUnshare(o.address, o.layout.typ)
	case mapObject:
		runtime.DGUnshareMap(o.detail.(*sharedMap).typ, (*maps.Map)(o.address))
	default:
		runtime.DGUnshare(o.address, runtime.DGChannelType())
	}
}

// describePrivate returns the entry that a private object would get, for a pointer p into it.
func describePrivate(p unsafe.Pointer, found runtime.DGObject) object {
	switch {
	case found.Start == nil:
		return describeForeign(p)
	case found.Unknown:
		return immovable(p, reflectAnchor)
	case found.IsMap || found.Type == abi.TypeOf((*maps.Map)(nil)).Elem():
		return object{address: found.Start, shape: &shape{kind: mapObject}}
	case found.Type == runtime.DGChannelType():
		return describeChannel(found.Start)
	}

	l := layoutOf(found.Type)
	if l.immovable {
		return immovable(p, l.anchor)
	}

	// The object has as many elements as fit into its slot.
	return object{address: found.Start, shape: memoryShape(l, found.Size/l.size*l.size, nil)}
}

// describeChannel is describePrivate for a channel.
func describeChannel(p unsafe.Pointer) object {
	element, capacity, ofTimer, inBubble := runtime.DGDescribeChannel(p)
	switch {
	case ofTimer:
		return timerChannel(p, layoutOf(element), uintptr(cap(*(*chan struct{})(unsafe.Pointer(&p)))))
	case inBubble:
		return immovable(p, "a channel of testing/synctest")
	case !typeinfo.CanTravel(element):
		return immovable(p, reflectAnchor)
	}
	return object{address: p, shape: &shape{kind: channelObject, size: uintptr(capacity), layout: layoutOf(element)}}
}

// describeVariable is describePrivate for a variable.
func describeVariable(v *image.Variable) object {
	return object{address: v.Address, shape: &shape{kind: variableObject, size: v.Size, layout: layoutOf(v.Type)}}
}

// clear zeroes a variable, but for the fields that each process has for itself.
func (o *object) clear() {
	o.layout.eachLeaf(0, 0, o.size, func(leaf *layout, offset, size uintptr) {
		p := unsafe.Add(o.address, offset)
		if leaf.kind == kindPointer || leaf.kind == kindWeak || leaf.kind == kindString {
			*(*unsafe.Pointer)(p) = nil // the collector must see this store
		}

		// A page that is only read takes no memory, and a variable may be huge.
		for done := uintptr(0); done < size; done += diff.ZeroRun {
			if at, n := unsafe.Add(p, done), min(diff.ZeroRun, size-done); !diff.IsZero(at, n) {
				clear(lite.BytesAt(at, n))
			}
		}
	})
}
