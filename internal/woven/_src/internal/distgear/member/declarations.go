package member

// This file declares the objects that this process shares, and makes empty copies of those that it is sent.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A declarationState has the two streams of declarations. Each declaration may refer to a shape that came before it
// in its section or frame, and to none of an earlier one.
type declarationState struct {
	written protocol.Declarations // in draft.objects

	// Of the frame that is being applied.
	applied protocol.Declarations
	shapes  [protocol.ShapeSlots]struct {
		encoded []byte
		memory  *shape // nil until a memory object was made of it
	}

	// These are scratch. As local variables they would be allocated, since the form gets pointers to them.
	writer protocol.Writer
	reader protocol.Reader
}

var declarations declarationState

// Class returns what the hub knows of an object's type.
func (s *shape) Class() protocol.Class {
	switch {
	case s.kind == mapObject:
		return protocol.Map
	case s.kind == channelObject:
		return protocol.Channel
	case s.kind == immovableObject, s.kind == unknownObject:
		return protocol.Immovable
	case s.kind == variableObject && s.layout.plain:
		return protocol.ArrayVariable
	case s.kind == variableObject:
		return protocol.Variable
	case s.isResult:
		return protocol.ResultArray
	case s.layout.plain:
		return protocol.Array
	}
	return protocol.Mixed
}

// declare adds to the draft what another process needs to make an empty copy of the object.
func (o *object) declare() {
	if o.encoded == "" {
		o.encoded = form.EncodeShape(o)
	}
	declarations.written.Write(&draft.objects, o.id, o.encoded)
}

func (nativeForm) EncodeShape(o *Object) string {
	w := &declarations.writer
	*w = append((*w)[:0], byte(o.Class()))
	w.Uint(uint64(o.bytesOnCards()))
	if o.kind == immovableObject {
		w.Bool(o.isTimerChannel())
	}

	switch {
	case o.kind == memoryObject:
		form.WriteType(w, o.layout.typ)
	case o.kind == variableObject:
		w.Uint(uint64(uintptr(o.address)))
	case o.kind == channelObject || o.isTimerChannel():
		form.WriteType(w, o.layout.typ)
		w.Uint(uint64(o.size))
	case o.kind == immovableObject:
		w.Text(o.detail.(string))
	}
	return string(*w)
}

// apply makes a copy. Its content follows later in the same update, unless it is a lazy array.
func (d *declarationState) apply(r *protocol.Reader, kind byte) {
	id, slot, encoded := d.applied.Read(r, kind)
	known := &d.shapes[slot]
	if encoded != nil {
		known.encoded, known.memory = append(known.encoded[:0], encoded...), nil
	}

	// Objects of one type mostly arrive together, and only the first has its shape decoded.
	o := &object{shape: known.memory}
	if o.shape == nil {
		isTypical := form.DecodeShape(o, id, known.encoded)
		if isTypical && o.kind == memoryObject {
			known.memory = o.shape
		}
	}

	o.id = id
	if o.kind == memoryObject {
		o.address = newMemory(id, o.shape)
		if o.layout.hasOwnState {
			form.FillOwnFields(o)
		}
	}
	if o.madeHere() {
		table.returned[id] = true
	}
	register(o)
}

func (nativeForm) DecodeShape(o *Object, _ uint64, encoded []byte) (isTypical bool) {
	r := &declarations.reader
	*r = protocol.Reader{Rest: encoded}

	class, size := protocol.Class(r.Byte()), uintptr(r.Uint())
	switch class {
	case protocol.Mixed, protocol.Array, protocol.ResultArray:
		o.shape = memoryShape(layoutOf(form.ReadType(r)), size, nil)
		o.isResult = class == protocol.ResultArray // such an array is large, and so has its own shape
	case protocol.Variable, protocol.ArrayVariable:
		*o = describeVariable(image.VariableAt(image.Pointer(r.Uint())))
		o.clear() // the content arrives as changes to zeroes
		table.hasVariables = true
	case protocol.Map:
		o.shape = &shape{kind: mapObject, detail: &sharedMap{object: o}}
		o.address = unsafe.Pointer(maps.NewEmptyMap())
	case protocol.Channel:
		o.shape = &shape{kind: channelObject, layout: layoutOf(form.ReadType(r)), size: uintptr(r.Uint())}
		o.address = runtime.DGNewChannel(o.layout.typ, int(o.size))
	case protocol.Immovable:
		if r.Bool() {
			*o = timerChannel(nil, layoutOf(form.ReadType(r)), uintptr(r.Uint()))
		} else {
			*o = immovable(nil, r.Text())
		}
	}
	return true
}

func (nativeForm) FillOwnFields(*Object) {}

func newMemory(id uint64, s *shape) unsafe.Pointer {
	if lazyArrays.from != 0 && s.layout.plain && (s.size >= lazyArrays.from || s.isResult && inMember) {
		return lazyArrays.allocate(id, s)
	}
	return runtime.DGNew(s.layout.typ, s.size)
}
