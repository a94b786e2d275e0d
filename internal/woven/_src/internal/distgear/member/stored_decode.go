package member

// This file applies what stored_encode.go writes in any build. It skips the fields that this one lacks.

import (
	"internal/abi"
	"internal/distgear/catalogue"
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
	shared   bool // as for decodeChanges
	isObject bool // and no value, such as a map's element
}

func (o *object) restore(r *protocol.Reader, shared bool) {
	if o.kind == unknownObject {
		skipChanges(r)
		return
	}
	(&restorer{formOf(o.layout), o.elements, o.address, o.size, shared, true}).apply(r)
}

func restoreValue(r *protocol.Reader, l *layout, p unsafe.Pointer) {
	if l.size == 0 {
		skipChanges(r)
		return
	}
	f := formOf(l)
	(&restorer{f, uint64(l.size / f.top.size), p, l.size, false, false}).apply(r)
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
		if offset := leaf.offsetOf(value) + uintptr(within); offset < d.size {
			return leaf, unsafe.Add(d.start, offset), rest
		}
	}
	return nil, nil, rest
}

func (d *restorer) apply(r *protocol.Reader) {
	var c protocol.Change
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

		_, _ = value.Byte(), value.Uint()
		switch leaf, p, _ := d.locate(c.Offset); {
		case leaf == nil:
		case leaf.isWider:
			d.widenedSum(leaf, p, c.Number)
		case leaf.kind == catalogue.Interface:
			storeLeaf(p, restoreInterface(&value, leaf.typ), d.shared)
			d.restoreZoneInInterface(p, leaf.typ)
		case c.Code == protocol.ChangePointer:
			storeLeaf(p, readStoredPointer(&value).resolve(leaf.pointee(), leaf.kind == catalogue.Func), d.shared)
			d.restoreZone(p, leaf.target)
		case c.Code == protocol.ChangeString:
			storeLeaf(p, stringHeader{readStoredPointer(&value).resolve(pointee{}, false), uintptr(value.Uint())}, d.shared)
		default:
			decodeLeaf(&value, c.Code, p, d.shared)
		}
	}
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
			storeSharedNumbers(p, nil, values[:n])
			runtime.DGThawTwins()
		} else if leaf != nil {
			storeNumbers(p, nil, values[:n])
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
	if s.to = r.Byte(); s.to == protocol.ToObject {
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
		resolveSymbols()
		start = symbols.targets[s.number]
	case protocol.ToType:
		start = unsafe.Pointer(typeByNumber(s.number))
	default:
		o := table.find(s.number)
		require(o != nil, "the hub names an object that this process does not hold")
		if hasWidenings() {
			to.fit(o, s.address)
		}
		if offset, exists := o.offsetOfAddress(s.address); exists || isFunction {
			return unsafe.Add(o.placeForPointers(), offset)
		}
	}

	if start == nil {
		return standInForPointer(s)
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
		return newUnknownValue(static, pointer, number)
	}

	if words[0] = unsafe.Pointer(t); static.NumMethod() > 0 {
		words[0] = unsafe.Pointer(runtime.DGItab(static.InterfaceType(), t))
	}
	words[1] = pointer.resolve(pointeeInInterface(t), t.Kind() == abi.Func)
	return words
}
