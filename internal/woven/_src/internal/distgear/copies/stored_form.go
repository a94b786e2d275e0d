package copies

// This file is the stored form as package member sees it. It leaves plain numbers to the native form, and passes all
// else on to the files stored_*.go.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"unsafe"
)

// storedForm implements member.Form. updates.go has its methods for updates, and maps.go that for maps.
type storedForm struct{}

func (*storedForm) IsOwnField(t *abi.Type, field int) bool { return isOwnField(t, field) }

// HasPlainStructs reports false, because another build may have other fields.
func (*storedForm) HasPlainStructs() bool { return false }

func (*storedForm) WriteType(w *protocol.Writer, t *abi.Type) { writeType(w, t) }
func (*storedForm) ReadType(r *protocol.Reader) *abi.Type     { return typeByNumber(r.Uint()) }

func writeType(w *protocol.Writer, t *abi.Type) {
	requireThatItTravels(t)
	w.Uint(storedType(t).Number)
}

func requireThatItTravels(t *abi.Type) {
	if !typeinfo.CanTravel(t) {
		fail(typeinfo.DescribeRefusal(t))
	}
}

func (*storedForm) EncodeShape(o *member.Object) string {
	if m, isMemory := memoryOf(o); isMemory {
		return m.shape.encode()
	}
	if o.Class() == protocol.Channel && o.Type().Size() == 0 {
		relyOnType(catalogue.Needed, o.Type()) // the hub gets no values of such a channel
	}
	return member.Native.EncodeShape(o)
}

// encode does not tell a variable from other memory. To the other copies it is an ordinary object.
func (s *shape) encode() string {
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

func (*storedForm) DecodeShape(o *member.Object, id uint64, encoded []byte) (isTypical bool) {
	r := protocol.Reader{Rest: encoded}
	class, _ := protocol.Class(r.Byte()), r.Uint()
	switch class {
	case protocol.Map:
		member.Native.DecodeShape(o, id, encoded)
		o.Stored = &storedMap{Object: o, width: mapWidth{isUndecided: widenings.hasMaps}, isUnseen: true}
		return true
	case protocol.Immovable:
		return member.Native.DecodeShape(o, id, encoded)
	}

	number := r.Uint()
	t := typeByNumber(number)
	if class == protocol.Channel && t != nil {
		return member.Native.DecodeShape(o, id, encoded)
	}

	elements, isRow := r.Uint(), r.Bool()
	l := widenedLayoutInSpine(id, class, number)
	switch {
	case l != nil:
	case t == nil || t.Size() == 0:
		*o = newUnknownObject(number)
		return true
	default:
		l = layoutAtArrival(t)
	}

	s := l.shapeOf(elements, isRow)
	if joining.makesLazy(s.size()) && l.plain && l.hasWiderNumbers() {
		refuseLazyWidening(l.typ)
	}
	s.giveTo(o)
	if l.needsEmptyMaps() {
		arriving.unfilled = append(arriving.unfilled, o)
		return false
	}

	// During the join, the next object with these bytes may be one of the spine, and need wider numbers.
	return !hasWidenings() || joining.pairs == nil
}

func (*storedForm) EncodeContent(w *protocol.Writer, o *member.Object, block unsafe.Pointer, low, high uintptr) {
	m := asMemory(o)
	if low == 0 && !isVariable(o) {
		m.keepOwnFields()
		m.warnOfUnnamedService()
	}
	if low == 0 && !m.layout.plain && ownSpine.byStart[o.Address()] == nil {
		formOf(m.layout).noteNewData()
	}

	if m.layout.isStoredAsIs() && hiddenPartsOf(o) == nil {
		member.Native.EncodeContent(w, o, block, low, high)
	} else {
		storeContent(w, m.layout, o.ID(), m.elements, block, low, high, hiddenPartsOf(o))
	}
}

func (*storedForm) EncodeChanges(w *protocol.Writer, o *member.Object, twinOfLow unsafe.Pointer, low, high uintptr) {
	m := asMemory(o)
	hiddenPartsOf(o).divide(low, high, func(start, end uintptr, isHidden bool) {
		switch twin := unsafe.Add(twinOfLow, start-low); {
		case isHidden:
			updateTwin(twin, unsafe.Add(o.Address(), start), end-start)
		case m.layout.isStoredAsIs():
			member.Native.EncodeChanges(w, o, twin, start, end)
		default:
			m.storeChanges(w, twin, start, end)
		}
	})
}

func (*storedForm) DecodeChanges(r *protocol.Reader, o *member.Object, shared bool) {
	switch m, isMemory := memoryOf(o); {
	case !isMemory:
		skipChanges(r) // this build lacks its type
	case m.layout.isStoredAsIs() && !isVariable(o) && hiddenPartsOf(o) == nil:
		member.Native.DecodeChanges(r, o, shared)
	default:
		// A variable may begin within a word, and be smaller than what the other copies have of it.
		m.restorer(shared).apply(r)
	}
}

func (*storedForm) EncodeValue(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) {
	storeValue(w, layoutOf(t), p)
}

func (*storedForm) DecodeValue(encoded []byte, t *abi.Type, p unsafe.Pointer) (rest []byte) {
	l := layoutOf(t)
	rest = restoreValue(encoded, l, p)
	if l.needsEmptyMaps() {
		fillValueOfChannel(l, p)
	}
	return rest
}

func (*storedForm) AddressOf(o *member.Object, offset uintptr) uint64 {
	if m, isMemory := memoryOf(o); isMemory {
		return m.addressOfSpot(m.innermost(offset))
	}
	return uint64(offset)
}

func (*storedForm) OffsetAt(o *member.Object, address uint64) (offset uintptr, exists bool) {
	return offsetOfAddress(o, address)
}

// CanSum refuses a word that is wider than the stored one. Its changes travel as values, since a sum would overflow at
// the hub.
func (*storedForm) CanSum(o *member.Object, offset uintptr) bool {
	return !hasWidenings() || !asMemory(o).innermost(offset).isWider
}

func (*storedForm) PlaceOf(o *member.Object, offset uintptr) uintptr {
	m := asMemory(o)
	s := m.innermost(offset)
	return uintptr(s.Place(m.elements, s.value)) + s.within
}
