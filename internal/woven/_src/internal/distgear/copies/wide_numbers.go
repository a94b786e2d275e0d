package copies

// This file stores and restores the numbers that are wider in this build than in the state.

import (
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"unsafe"
)

// extend turns the bits of a number into those of an int64, a uint64 or a float64.
func extend(bits uint64, n catalogue.Number) uint64 {
	switch unused := 64 - 8*n.Size; {
	case n.Kind == catalogue.Int:
		return uint64(int64(bits) << unused >> unused)
	case n.Kind == catalogue.Float && n.Size == 4:
		wide := float64(*(*float32)(unsafe.Pointer(&bits)))
		return *(*uint64)(unsafe.Pointer(&wide))
	default:
		return bits << unused >> unused
	}
}

// narrow undoes extend, and reports whether that keeps the value.
func narrow(wide uint64, n catalogue.Number) (bits uint64, fits bool) {
	if n.Kind != catalogue.Float {
		return wide, extend(wide, n) == wide
	}

	value := *(*float64)(unsafe.Pointer(&wide))
	rounded, isNumber := float32(value), value <= 0 || value > 0
	return uint64(*(*uint32)(unsafe.Pointer(&rounded))), float64(rounded) == value || !isNumber
}

func readBits(p unsafe.Pointer, size uintptr) (bits uint64) {
	switch size {
	case 2:
		return uint64(*(*uint16)(p))
	case 4:
		return uint64(*(*uint32)(p))
	}
	return *(*uint64)(p)
}

// load returns the extended value of a widened part.
func (p *part) load(at unsafe.Pointer) uint64 { return extend(readBits(at, p.size), numberOf(p.typ)) }

// store undoes load, in one write.
func (p *part) store(at unsafe.Pointer, wide uint64, shared bool) {
	switch p.size {
	case 2:
		diff.StoreLeaf(at, uint16(wide), shared)
	case 4:
		diff.StoreLeaf(at, uint32(wide), shared)
	default:
		diff.StoreLeaf(at, wide, shared)
	}
}

// widenedNumbers is numbers for a widened part. The range has whole values, of which the first has the number value.
func (s *storer) widenedNumbers(p *part, low, high uintptr, value uint64) {
	for offset := low; offset < high; offset, value = offset+p.size, value+1 {
		now, place := readBits(unsafe.Add(s.source, offset-s.low), p.size), p.Place(s.elements, value)

		didFit := true
		if s.object != nil {
			twin := unsafe.Add(s.twin, offset-s.low)
			if readBits(twin, p.size) == now {
				continue
			}
			_, didFit = narrow(p.load(twin), p.Type.AsNumber())
			copy(lite.BytesAt(twin, p.size), lite.BytesAt(unsafe.Pointer(&now), p.size))
		}

		wide := extend(now, numberOf(p.typ))
		bits, fits := narrow(wide, p.Type.AsNumber())
		switch {
		case !fits:
			widenings.outgrow(numberOf(p.typ))
			s.storeApart(p, place, wide)
		case s.object == nil:
			s.addToRun(place, lite.BytesAt(unsafe.Pointer(&bits), uintptr(p.Size)))
		default:
			diff.EncodeRun(s.w, unsafe.Pointer(&bits), uintptr(place), uintptr(p.Size))
		}

		if fits && !didFit {
			s.addFact(place, nil)
		}
	}
}

// storeApart writes a number whole, and leaves its place as it is.
func (s *storer) storeApart(p *part, place, wide uint64) {
	number := catalogue.Wide{byte(storedKind(p.typ))}
	copy(number[1:], lite.BytesAt(unsafe.Pointer(&wide), wordSize))

	if s.id == 0 {
		diff.EncodeRun(s.w, unsafe.Pointer(&number), uintptr(catalogue.WideKey(place)), unsafe.Sizeof(number))
		return
	}
	s.addFact(place, number[:])
	s.apart++
}

// addFact sets the fact that overrides the number at a place, or with nil deletes it.
func (s *storer) addFact(place uint64, number []byte) {
	var record protocol.Writer
	record.Fact(s.id, catalogue.WideKey(place), number)
	member.AddConcluding(record)
}

// widenedNumbers applies the beginning of a run of bytes, up to the end of a number, and returns its length.
func (d *restorer) widenedNumbers(leaf *part, at unsafe.Pointer, rest uint64, values []byte) uint64 {
	within := (leaf.Size - rest%leaf.Size) % leaf.Size
	n := min(leaf.Size-within, uint64(len(values)))
	at = unsafe.Add(at, -int(within))

	// A run may leave out zeroes, and so begin or end within a number.
	bits, _ := narrow(leaf.load(at), leaf.Type.AsNumber())
	copy(lite.BytesAt(unsafe.Pointer(&bits), wordSize)[within:], values[:n])
	leaf.store(at, extend(bits, leaf.Type.AsNumber()), d.shared)
	return n
}

// widenedSum applies what a narrower build has added to a word. No goroutine here has the word's token meanwhile.
func (d *restorer) widenedSum(leaf *part, at unsafe.Pointer, difference uint64) {
	leaf.store(at, extend(leaf.load(at)+difference, leaf.Type.AsNumber()), d.shared)
}

// applyApart reads what storeApart writes.
func (d *restorer) applyApart(place uint64, number []byte) {
	if leaf, at, _ := d.locate(place); leaf != nil && len(number) == len(catalogue.Wide{}) {
		member.Require(leaf.isWider, "a number does not fit its stored type, and this build has not widened that")

		var wide uint64
		copy(lite.BytesAt(unsafe.Pointer(&wide), wordSize), number[1:])
		leaf.store(at, wide, d.shared)
	}
}

// applyWideFact is applyApart for an object. Only a wider build writes such a fact, so it decides the object's width.
func (m memory) applyWideFact(place uint64, number []byte) {
	if m.layout.isUndecided {
		m = m.decideWidth(widenings.targets[m.layout.stored.Name][0])
	}
	m.restorer(true).applyApart(place, number)
}
