package journal

import "encoding/binary"

// ReferTo returns a placeholder for a large unit that is stored elsewhere, under ref.
func ReferTo(unit, ref []byte) []byte {
	at, _ := binary.Varint(unit[1:])
	var u Unit
	u.Add(&Record{Kind: Stored, Input: ref})
	return u.Bytes(at)
}

// ReferredTo returns the reference in a placeholder that ReferTo made, or nil for any other unit.
func ReferredTo(unit []byte) (ref []byte) {
	if len(unit) == 0 || unit[0] != Version {
		return nil
	}
	if _, n := binary.Varint(unit[1:]); n <= 0 || 1+n >= len(unit) || Kind(unit[1+n]) != Stored {
		return nil
	}

	if _, recs, err := Parse(unit); err == nil && len(recs) == 1 {
		return recs[0].Input
	}
	return nil
}
