package member

// This file makes objects shared, and makes copies of those that other processes have shared.

import (
	"internal/abi"
	"internal/distgear/protocol"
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

// An object is the record of a shared object. Every process has one for each, so it is small.
type object struct {
	id      uint64         // the same in all processes, and never used again; it names the maker
	address unsafe.Pointer // of this process's copy or stand-in
	*shape
}

// A shape is the rest of the record. Memory objects of one type and size have the same shape, which
// must not be changed; every other object has its own.
type shape struct {
	kind   objectKind
	size   uintptr // in bytes; of a channel, the capacity
	layout *layout // of its elements

	// detail is a *sharedMap, a *channel, or what an immovable object is, as a string.
	detail any
}

// largestClass is the size up to which Go's allocator has only a few sizes.
const largestClass = 32 << 10

// memoryShape returns the shape of a memory object. Large ones have too many sizes to keep them all.
func memoryShape(l *layout, size uintptr) *shape {
	for _, s := range l.shapes {
		if s.size == size {
			return s
		}
	}

	s := &shape{kind: memoryObject, size: size, layout: l}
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

var (
	objectsMade   uint64 // the number of objects that this process has shared
	objectsFenced uint64 // objectsMade at the last fence
)

// fence waits for the operations that began before an object was shared or a token was uncached.
func fence() {
	runtime.DGFence()
	objectsFenced = objectsMade
}

func (o *object) sharedSinceFence() bool {
	return o.madeHere() && o.id >= protocol.ID(self, objectsFenced)
}

func (o *object) isFreed() bool { return table.find(o.id) == nil }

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

func (o *object) madeHere() bool { return protocol.Maker(o.id) == self }

// register enters an object into the table, and makes the runtime treat it as shared.
func register(o *object) {
	index := table.add(o)
	noteGrowth(o.size)
	if o.kind == immovableObject {
		registerImmovable(o, index)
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
		v := variableAt(o.address)
		v.object = o
		runtime.DGWatch(o.address, o.size, o.madeHere() || v.namedByAssembly)
	default:
		runtime.DGWatch(o.address, o.size, o.madeHere())
	}
}

// unshare makes memory or a map an ordinary private object. A channel cannot be used again.
func (o *object) unshare() {
	switch o.kind {
	case memoryObject:
		runtime.DGUnwatch(o.address)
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
		return immovable(p, foreignAnchor)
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
	return object{address: found.Start, shape: memoryShape(l, found.Size/l.size*l.size)}
}

// describeChannel is describePrivate for a channel.
func describeChannel(p unsafe.Pointer) object {
	element, capacity, ofTimer, inBubble := runtime.DGDescribeChannel(p)
	switch {
	case ofTimer:
		return timerChannel(p, layoutOf(element), uintptr(cap(*(*chan struct{})(unsafe.Pointer(&p)))))
	case inBubble:
		return immovable(p, "a channel of testing/synctest")
	case !canTravel(element):
		return immovable(p, reflectAnchor)
	}
	return object{address: p, shape: &shape{kind: channelObject, size: uintptr(capacity), layout: layoutOf(element)}}
}

// declarations lets most memory objects be declared in two bytes: as the successor of the one before,
// with one of the shapes that the commit has declared. A process has one for the commit that it makes,
// and one for the commit that it applies.
type declarations struct {
	latest uint64 // the ID of a memory object; 0 at the start of a commit
	shapes [61]*shape
}

var declared, applied declarations

// place returns the index in declarations.shapes. It depends on the type, whose address is the same in
// all processes only if it lies in the image, so the index travels.
func (s *shape) place() byte {
	return byte((uintptr(unsafe.Pointer(s.layout.typ))/32 + s.size/wordSize) % uintptr(len(declared.shapes)))
}

// declare writes what another process needs to make an empty copy of the object.
func (o *object) declare(w *protocol.Writer) {
	if o.kind != memoryObject {
		o.declareInFull(w)
		return
	}

	if declared.latest == 0 {
		clear(declared.shapes[:])
	}
	place := o.place()
	if o.id == declared.latest+1 && declared.shapes[place] == o.shape {
		w.Byte(recordNextObject)
	} else {
		o.declareInFull(w)
		declared.shapes[place] = o.shape
	}
	w.Byte(place)
	declared.latest = o.id
	declareIfHollow(w, o)
}

func (o *object) declareInFull(w *protocol.Writer) {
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
		w.Bool(o.isTimerChannel())
		if o.isTimerChannel() {
			writeType(w, o.layout.typ)
			w.Uint(uint64(o.size))
		} else {
			w.Text(o.detail.(string))
		}
	}
}

// applyNextObject is applyObject for the short form of a declaration.
func applyNextObject(r *protocol.Reader) {
	applied.latest++
	s := applied.shapes[r.Byte()]
	register(&object{id: applied.latest, address: newCopy(applied.latest, s), shape: s})
}

// applyObject reads what object.declare writes, and makes the copy. Its content follows later in the same
// commit, unless it has come ahead.
func applyObject(r *protocol.Reader) {
	id, o := readID(r), new(object)
	switch kind := r.Byte(); kind {
	case memoryObject:
		o.shape = memoryShape(layoutOf(readType(r)), uintptr(r.Uint()))
		o.address = newCopy(id, o.shape)
		applied.latest, applied.shapes[r.Byte()] = id, o.shape
	case variableObject:
		*o = variableAt(fromImage(r.Uint())).describe()
		o.clear() // the content arrives as changes to zeroes
		image.shared = true
	case mapObject:
		o.shape = &shape{kind: kind, detail: &sharedMap{object: o}}
		o.address = unsafe.Pointer(maps.NewEmptyMap())
	case channelObject:
		o.shape = &shape{kind: kind, layout: layoutOf(readType(r)), size: uintptr(r.Uint())}
		o.address = runtime.DGNewChannel(o.layout.typ, int(o.size))
	case immovableObject:
		if r.Bool() {
			*o = timerChannel(nil, layoutOf(readType(r)), uintptr(r.Uint()))
		} else {
			*o = immovable(nil, r.Text())
		}
	}
	o.id = id
	register(o)
}

func (v *variable) describe() object {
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
		for done := uintptr(0); done < size; done += zeroRun {
			if at, n := unsafe.Add(p, done), min(zeroRun, size-done); !isZero(at, n) {
				clear(bytesAt(at, n))
			}
		}
	})
}

func bytesAt(p unsafe.Pointer, size uintptr) []byte { return unsafe.Slice((*byte)(p), size) }
