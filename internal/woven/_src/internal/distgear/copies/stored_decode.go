package copies

// This file applies what stored_encode.go writes in any build. It skips the fields that this one lacks.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A restorer applies changes to one object or value.
type restorer struct {
	form     *form
	elements uint64
	start    unsafe.Pointer
	size     uintptr
	shared   bool           // it writes the twins too
	object   *member.Object // nil for a value, such as a map's element
	hidden   hiddenParts
}

func (m memory) restorer(shared bool) *restorer {
	return &restorer{formOf(m.layout), m.elements, m.Address(), m.Size(), shared, m.Object, hiddenPartsOf(m.Object)}
}

// restoreValue fills zeroed memory that no goroutine can see yet, and returns the bytes that follow.
func restoreValue(encoded []byte, l *layout, p unsafe.Pointer) (rest []byte) {
	if l.isStoredAsIs() {
		return member.Native.DecodeValue(encoded, l.typ, p)
	}

	r := protocol.Reader{Rest: encoded}
	if l.size == 0 {
		skipChanges(&r)
	} else {
		f := formOf(l)
		(&restorer{f, uint64(l.size / f.top.size), p, l.size, false, nil, nil}).apply(&r)
	}
	return r.Rest
}

func skipChanges(r *protocol.Reader) {
	for c := new(protocol.Change); r.Change(c); {
	}
}

// locate returns the part with a place, and the byte here. They are nil for a field that this build lacks. rest is
// the number of bytes from the place to the end of its field.
func (d *restorer) locate(place uint64) (_ *part, p unsafe.Pointer, rest uint64) {
	node, value, within := d.form.AtPlace(d.elements, place)
	if node == nil {
		return nil, nil, 1
	}

	rest = (node.Len-value%node.Len)*node.Size - within
	if leaf := d.form.parts[node.Index]; leaf != nil {
		// A variable has no room for the spare elements that its value had on the heap of another copy.
		if offset := leaf.offsetOf(value) + uintptr(within); offset < d.size && !d.hidden.contain(offset) {
			return leaf, unsafe.Add(d.start, offset), rest
		}
	}
	return nil, nil, rest
}

func (d *restorer) apply(r *protocol.Reader) {
	var c protocol.Change
	var named []namedSlice
	for value := *r; r.Change(&c); value = *r {
		if place, isWide := catalogue.PlaceOfWide(c.Offset); isWide {
			d.applyApart(place, c.Bytes)
			continue
		}
		if c.Code == protocol.ChangeBytes {
			d.numbers(c.Offset, c.Bytes)
			continue
		}
		if c.Code == protocol.ChangeMasked {
			d.maskedNumbers(&c)
			continue
		}

		// Reader.Change does not keep pointers as this form has them, so the value is read again behind its code and place.
		_, _ = value.Byte(), value.Uint()
		switch leaf, p, _ := d.locate(c.Offset); {
		case leaf == nil:
		case leaf.isWider:
			d.widenedSum(leaf, p, c.Number)
		case leaf.kind == catalogue.Interface:
			diff.StoreLeaf(p, restoreInterface(&value, leaf.typ), d.shared)
			d.restoreZoneInInterface(p, leaf.typ)
		case leaf.isMadeEmpty && d.object != nil:
			diff.StoreLeaf(p, d.replaceEmptyMap(leaf, p, readStoredPointer(&value), c.Offset), d.shared)
		case c.Code == protocol.ChangePointer:
			stored := readStoredPointer(&value)
			diff.StoreLeaf(p, stored.resolve(leaf.pointee(), leaf.kind == catalogue.Func), d.shared)
			d.restoreZone(p, leaf.target)
			if leaf.kind == catalogue.Slice {
				named = noteSlice(named, p, stored)
			}
		case c.Code == protocol.ChangeString:
			diff.StoreLeaf(p, stringHeader{readStoredPointer(&value).resolve(pointee{}, false), uintptr(value.Uint())}, d.shared)
		default:
			member.DecodeLeaf(&value, c.Code, p, d.shared)
		}
	}

	for _, s := range named {
		diff.StoreLeaf(unsafe.Add(s.header, wordSize), [2]int{s.length, s.length}, d.shared)
	}
}

// A namedSlice means a slice of this copy's own, whose length replaces the stored one.
type namedSlice struct {
	header unsafe.Pointer
	length int
}

// noteSlice follows the pointer of a slice. One record may have several for the same slice.
func noteSlice(named []namedSlice, header unsafe.Pointer, s storedPointer) []namedSlice {
	named = lite.Filter(named, func(n namedSlice) bool { return n.header != header })
	if s.to != protocol.ToOwn {
		return named
	}

	// A slice of an array in a variable has an address, and keeps its length.
	if v, isOwn := ownValues.byNumber[s.number]; isOwn && (v.target == nil || v.typ.Kind() == abi.Slice) {
		named = append(named, namedSlice{header, v.length})
	}
	return named
}

// numbers applies a run of bytes, which may cover several fields.
func (d *restorer) numbers(place uint64, values []byte) {
	for len(values) > 0 {
		leaf, p, rest := d.locate(place)
		n := min(rest, uint64(len(values)))
		if leaf != nil && leaf.isWider {
			n = d.widenedNumbers(leaf, p, rest, values)
		} else if leaf != nil && d.shared {
			runtime.DGFreezeTwins()
			diff.StoreSharedNumbers(p, nil, values[:n])
			runtime.DGThawTwins()
		} else if leaf != nil {
			diff.StoreNumbers(p, nil, values[:n])
		}
		place, values = place+n, values[n:]
	}
}

// maskedNumbers goes run by run, since the sender's words need not be words in this build.
func (d *restorer) maskedNumbers(c *protocol.Change) {
	for i := 0; i < len(c.Bytes); i++ {
		first := i
		for i < len(c.Bytes) && c.Mask[i/wordSize]>>(i%wordSize)&1 != 0 {
			i++
		}
		d.numbers(c.Offset+uint64(first), c.Bytes[first:i])
	}
}

// A storedPointer is a pointer as a record has it.
type storedPointer struct {
	to              byte
	number, address uint64 // the former is that of an object, a fact or a type
}

func readStoredPointer(r *protocol.Reader) (s storedPointer) {
	s.to = r.Byte()
	if s.to == protocol.ToObject {
		s.number = r.Object()
	} else if s.to != protocol.ToImage {
		s.number = r.Uint()
	}
	s.address = r.Uint()
	return s
}

func (s storedPointer) resolve(to pointee, isFunction bool) unsafe.Pointer {
	var start unsafe.Pointer
	switch s.to {
	case protocol.ToImage:
		if s.address == 0 {
			return nil
		}
		return nothing()
	case protocol.ToOwn:
		symbols.resolve()
		start = symbols.targets[s.number]
		if _, isOwn := ownValues.byNumber[s.number]; isOwn && start == nil {
			return nil // as in this copy's own field
		}
	case protocol.ToType:
		start = unsafe.Pointer(typeByNumber(s.number))
	default:
		o := heldObject(s.number)
		noteSeen(o)
		if hasWidenings() {
			to.fit(o, s.address)
		}
		if offset, exists := offsetOfAddress(o, s.address); exists || isFunction {
			return unsafe.Add(joining.placeForPointers(o), offset)
		}
	}

	if start == nil {
		return unknown.standInFor(s)
	}
	return unsafe.Add(start, s.address)
}

func restoreInterface(r *protocol.Reader, static *abi.Type) (words [2]unsafe.Pointer) {
	pointer, number := readStoredPointer(r), r.Uint()
	if number == 0 {
		return words
	}

	t := typeByNumber(number)
	if t != nil && static.NumMethod() > 0 {
		static = interfaceBehind(static, t)
	}
	if t == nil || static.NumMethod() > 0 && !runtime.DGImplements(t, static) {
		return unknown.newValue(static, pointer, number)
	}

	words[0] = unsafe.Pointer(t)
	if static.NumMethod() > 0 {
		words[0] = unsafe.Pointer(runtime.DGItab(static.InterfaceType(), t))
	}
	words[1] = pointer.resolve(pointeeInInterface(t), t.Kind() == abi.Func)
	return words
}

// A stringHeader is what a string consists of.
type stringHeader struct {
	data   unsafe.Pointer
	length uintptr
}
