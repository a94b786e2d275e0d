package member

// This file declares the objects that this process shares, and makes empty copies of those that it is sent.

import (
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

var (
	declared protocol.Declarations // in draft.objects

	// Of the frame that is being applied.
	applied       protocol.Declarations
	appliedShapes [protocol.ShapeSlots]struct {
		encoded []byte
		memory  *shape // nil until a memory object was made of it
	}
)

// class returns what the hub knows of an object's type.
func (s *shape) class() protocol.Class {
	switch {
	case s.kind == mapObject:
		return protocol.Map
	case s.kind == channelObject:
		return protocol.Channel
	case s.kind == immovableObject:
		return protocol.Immovable
	case s.kind == variableObject && s.layout.plain:
		return protocol.ArrayVariable
	case s.kind == variableObject:
		return protocol.Variable
	case s.layout.plain:
		return protocol.Array
	}
	return protocol.Mixed
}

// declare adds to the draft what another process needs to make an empty copy of the object.
func (o *object) declare() {
	if o.encoded == "" {
		o.encoded = o.encodeShape()
	}
	declared.Write(&draft.objects, o.id, o.encoded)
}

func (o *object) encodeShape() string {
	if runtime.DGIsCopy && o.bytesOnCards() > 0 {
		return o.encodeStoredShape()
	}
	if runtime.DGIsCopy && o.kind == channelObject && o.layout.size == 0 {
		relyOnType(catalogue.Needed, o.layout.typ) // the hub gets no values of such a channel
	}

	w := append(make(protocol.Writer, 0, 32), byte(o.class()))
	w.Uint(uint64(o.bytesOnCards()))
	if o.kind == immovableObject {
		w.Bool(o.isTimerChannel())
	}

	switch {
	case o.kind == memoryObject:
		writeType(&w, o.layout.typ)
	case o.kind == variableObject:
		w.Uint(uint64(uintptr(o.address)))
	case o.kind == channelObject || o.isTimerChannel():
		writeType(&w, o.layout.typ)
		w.Uint(uint64(o.size))
	case o.kind == immovableObject:
		w.Text(o.detail.(string))
	}
	return string(w)
}

// encodeStoredShape describes the memory of a copy. A variable is an ordinary object to the others.
func (s *shape) encodeStoredShape() string {
	f, w := formOf(s.layout), protocol.Writer{byte(protocol.Growing)}
	if s.layout.plain {
		w[0] = byte(protocol.Array)
	}
	w.Uint(f.Size() * s.elements)
	w.Uint(f.Top.Type.Number)
	w.Uint(s.elements)
	w.Bool(s.isRow)
	return string(w)
}

// decodeStoredShape reads the shape of memory, or of a channel whose values this build lacks, or reports false.
func (o *object) decodeStoredShape(r protocol.Reader) bool {
	class, _ := protocol.Class(r.Byte()), r.Uint()
	if class == protocol.Map || class == protocol.Immovable {
		return false
	}

	number := r.Uint()
	switch t := typeByNumber(number); {
	case t != nil && class == protocol.Channel:
		return false
	case t == nil || t.Size() == 0:
		*o = newUnknownObject(number)
	default:
		o.shape = memoryShape(layoutAtArrival(t), uintptr(r.Uint())*t.Size(), r.Bool())
	}
	return true
}

// applyDeclaration makes a copy. Its content follows later in the same update, unless it is a lazy array.
func applyDeclaration(r *protocol.Reader, kind byte) {
	id, slot, encoded := applied.Read(r, kind)
	known := &appliedShapes[slot]
	if encoded != nil {
		known.encoded, known.memory = append(known.encoded[:0], encoded...), nil
	}

	o := &object{shape: known.memory}
	if o.shape == nil {
		o.decodeShape(&protocol.Reader{Rest: known.encoded})
	}
	if o.id = id; o.kind == memoryObject {
		known.memory = o.shape
	}
	if widened := widenedShapeInSpine(id, known.encoded); widened != nil {
		o.shape = widened
	}
	if o.kind == memoryObject {
		o.address = newMemory(id, o.shape)
	}

	if o.madeHere() {
		table.returned[id] = true
	}
	register(o)
}

// decodeShape reads what encodeShape writes. It sets the address too, but for a memory object.
func (o *object) decodeShape(r *protocol.Reader) {
	if runtime.DGIsCopy && o.decodeStoredShape(*r) {
		return
	}

	switch class, size := protocol.Class(r.Byte()), uintptr(r.Uint()); class {
	case protocol.Mixed, protocol.Array:
		o.shape = memoryShape(layoutOf(readType(r)), size, false)
	case protocol.Variable, protocol.ArrayVariable:
		*o = variableAt(fromImage(r.Uint())).describe()
		o.clear() // the content arrives as changes to zeroes
		image.shared = true
	case protocol.Map:
		o.shape = &shape{kind: mapObject, detail: &sharedMap{object: o, width: mapWidth{isUndecided: widenings.hasMaps}}}
		o.address = unsafe.Pointer(maps.NewEmptyMap())
	case protocol.Channel:
		o.shape = &shape{kind: channelObject, layout: layoutOf(readType(r)), size: uintptr(r.Uint())}
		o.address = runtime.DGNewChannel(o.layout.typ, int(o.size))
	case protocol.Immovable:
		if r.Bool() {
			*o = timerChannel(nil, layoutOf(readType(r)), uintptr(r.Uint()))
		} else {
			*o = immovable(nil, r.Text())
		}
	}
}

func newMemory(id uint64, s *shape) unsafe.Pointer {
	if lazyFrom != 0 && s.size >= lazyFrom && s.layout.plain {
		if runtime.DGIsCopy && s.layout.hasWiderNumbers() {
			refuseLazyWidening(s.layout.typ)
		}
		return newLazyArray(id, s)
	}
	return runtime.DGNew(s.layout.typ, s.size)
}
