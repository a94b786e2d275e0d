package member

// This file makes objects shared, and makes copies of those that other processes have shared.

import (
	"internal/abi"
	"internal/distgear/wire"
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
)

type object struct {
	id      uint64
	address unsafe.Pointer
	size    uintptr
	layout  *layout // of its elements

	// twin is the content as the other processes know it.
	twin unsafe.Pointer

	// detail is a *sharedMap, a *channel, or what an immovable object is, as a string.
	detail any

	kind     objectKind
	sharedAt uint32 // the value of fences when this process shared it
	index    uint32 // in the table; 0 once it is freed
	votes    uint32 // at home: the processes that have reported it in this round of collection
}

var (
	objectsMade uint64
	fences      uint32 = 1
)

// fence waits for the operations that began before an object was shared or a token was uncached.
func fence() {
	runtime.DGFence()
	fences++
}

// objectAt returns the shared object that p points into, or nil.
func objectAt(p unsafe.Pointer) *object {
	if !runtime.DGInImage(p) {
		return table.byIndex[runtime.DGFind(p).Index]
	}
	if v := variableAt(p); v != nil {
		return v.object
	}
	return nil
}

func (o *object) offsetOf(p unsafe.Pointer) uint64 { return uint64(uintptr(p) - uintptr(o.address)) }

func (o *object) madeHere() bool { return wire.Maker(o.id) == self }

// register enters an object into the table, and tells the runtime.
func register(o *object) {
	table.add(o)
	noteGrowth(o.size)
	if o.kind == immovableObject {
		registerImmovable(o)
		return
	}

	runtime.DGShare(o.address, o.size, o.index)
	switch o.kind {
	case mapObject:
		(*maps.Map)(o.address).DG.Shared = true
	case channelObject:
		o.detail = takeChannel(o)
	case variableObject:
		variableAt(o.address).object = o
		fallthrough
	default:
		o.makeTwin()
		table.putOnCards(o)
	}
}

// describePrivate returns the entry that a private object would get, for a pointer p into it.
func describePrivate(p unsafe.Pointer, found runtime.DGObject) object {
	switch {
	case found.Start == nil:
		return immovable(p, "memory outside Go's heap")
	case found.Unknown:
		return immovable(p, reflectAnchor)
	case found.IsMap || found.Type == abi.TypeOf((*maps.Map)(nil)).Elem():
		return object{kind: mapObject, address: found.Start}
	case found.Type == runtime.DGChannelType():
		return describeChannel(found.Start)
	}

	l := layoutOf(found.Type)
	if l.immovable {
		return immovable(p, l.anchor)
	}
	return object{kind: memoryObject, address: found.Start, size: found.Size / l.size * l.size, layout: l}
}

func describeChannel(p unsafe.Pointer) object {
	element, capacity, ofTimer, inBubble := runtime.DGDescribeChannel(p)
	switch {
	case ofTimer:
		return immovable(p, "the channel of a timer or ticker")
	case inBubble:
		return immovable(p, "a channel of testing/synctest")
	case !canTravel(element):
		return immovable(p, reflectAnchor)
	}
	return object{kind: channelObject, address: p, size: uintptr(capacity), layout: layoutOf(element)}
}

// declare writes what another process needs to make an empty copy of the object.
func (o *object) declare(w *wire.Writer) {
	w.Byte(recordObject)
	writeObject(w, o)
	w.Byte(o.kind)
	switch o.kind {
	case memoryObject, channelObject:
		writeType(w, o.layout.typ)
		w.Uint(uint64(o.size))
	case variableObject:
		w.Uint(uint64(uintptr(o.address)))
	case immovableObject:
		w.Text(o.detail.(string))
	}
}

func applyObject(r *wire.Reader) {
	id, o := readID(r), &object{kind: r.Byte()}
	switch o.kind {
	case memoryObject:
		o.layout, o.size = layoutOf(readType(r)), uintptr(r.Uint())
		o.address = runtime.DGNew(o.layout.typ, o.size)
	case variableObject:
		*o = variableAt(fromImage(r.Uint())).describe()
		o.clear()
		image.shared = true
	case mapObject:
		o.address, o.detail = unsafe.Pointer(maps.NewEmptyMap()), &sharedMap{object: o}
	case channelObject:
		o.layout, o.size = layoutOf(readType(r)), uintptr(r.Uint())
		o.address = runtime.DGNewChannel(o.layout.typ, int(o.size))
	case immovableObject:
		o.detail = r.Text()
	}
	o.id = id
	register(o)
}

func (v *variable) describe() object {
	return object{kind: variableObject, address: v.Address, size: v.Size, layout: layoutOf(v.Type)}
}

// clear zeroes a variable, but for the fields that each process has for itself.
func (o *object) clear() {
	o.layout.eachLeaf(0, 0, o.size, func(leaf *layout, offset, size uintptr) {
		p := unsafe.Add(o.address, offset)
		if leaf.kind == kindPointer || leaf.kind == kindWeak || leaf.kind == kindString {
			*(*unsafe.Pointer)(p) = nil // the collector must see this store
		}
		for done := uintptr(0); done < size; done += zeroRun {
			if at, n := unsafe.Add(p, done), min(zeroRun, size-done); !isZero(at, n) {
				clear(bytesAt(at, n))
			}
		}
	})
}

func bytesAt(p unsafe.Pointer, size uintptr) []byte { return unsafe.Slice((*byte)(p), size) }
