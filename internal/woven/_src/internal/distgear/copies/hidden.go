package copies

// This file hides parts of the spine's objects from the state: settings, and own fields that other values of the same type
// have stored. The catalogue has such a field, but the copy neither sends its value, nor takes the stored one.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"unsafe"
)

// A byteRange is a part of an object, from low up to high.
type byteRange struct{ low, high uintptr }

// hiddenParts are disjoint, and in ascending order.
type hiddenParts []byteRange

func (s *spineObject) hide(v spineField) {
	low := uintptr(v.address) - uintptr(s.start)
	s.hidden = append(s.hidden, byteRange{low, low + v.typ.Size()})
	for i := len(s.hidden) - 1; i > 0 && s.hidden[i-1].low > low; i-- {
		s.hidden[i-1], s.hidden[i] = s.hidden[i], s.hidden[i-1]
	}
}

// hiddenPartsOf returns nil for an object that is still to be grafted, so that the join can read the stored values. It
// does so too for one that the state has replaced, since no other copy would have its own in place of that.
func hiddenPartsOf(o *member.Object) hiddenParts {
	if s := ownSpine.byStart[o.Address()]; s != nil && s.shared != nil {
		return s.hidden
	}
	return nil
}

// from returns the parts that end behind an offset.
func (h hiddenParts) from(offset uintptr) hiddenParts {
	first, end := 0, len(h)
	for first < end {
		if middle := (first + end) / 2; h[middle].high <= offset {
			first = middle + 1
		} else {
			end = middle
		}
	}
	return h[first:]
}

func (h hiddenParts) contain(offset uintptr) bool {
	h = h.from(offset)
	return len(h) > 0 && h[0].low <= offset
}

// divide visits the parts of a range in their order.
func (h hiddenParts) divide(low, high uintptr, visit func(low, high uintptr, isHidden bool)) {
	for h = h.from(low); len(h) > 0 && h[0].low < high; h = h[1:] {
		start, end := max(h[0].low, low), min(h[0].high, high)
		if low < start {
			visit(low, start, false)
		}
		visit(start, end, true)
		low = end
	}
	if low < high {
		visit(low, high, false)
	}
}

// updateTwin takes a change for sent. Nothing reads the twin of a hidden part but to compare it.
func updateTwin(twin, p unsafe.Pointer, size uintptr) {
	copy(lite.BytesAt(twin, size), lite.BytesAt(p, size))
}
