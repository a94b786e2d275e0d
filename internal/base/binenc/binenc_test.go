package binenc

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"
)

func TestReader_RoundTripAndTruncation(t *testing.T) {
	b := binary.LittleEndian.AppendUint64(AppendBool(nil, true), 1<<63|5)
	b = binary.AppendVarint(binary.AppendUvarint(b, math.MaxUint32), -300)
	b = AppendBytes(b, "text")

	for n := range len(b) + 1 {
		r := NewReader(b[:n])
		same := r.Bool() && r.Fixed64() == 1<<63|5 && r.Uint32() == math.MaxUint32 && r.Varint() == -300 && r.Text() == "text"
		if whole := n == len(b); same != whole || r.End() != whole || r.Bad() == whole {
			t.Errorf("%d of %d bytes: same %v, End %v, Bad %v", n, len(b), same, r.End(), r.Bad())
		}
	}
}

func TestReader_Uint32RefusesOverflow(t *testing.T) {
	r := NewReader(binary.AppendUvarint(nil, math.MaxUint32+1))
	if v := r.Uint32(); !r.Bad() {
		t.Errorf("read %d", v)
	}
}

// A lenient reader agrees with encoding/binary; a strict one also refuses padding.
func FuzzUvarint(f *testing.F) {
	for _, b := range [][]byte{nil, {0}, {0x80}, {0x81, 0}, {0x81, 1, 7}, bytes.Repeat([]byte{0xff}, 11)} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		want, n := binary.Uvarint(b)
		lenient := NewLenientReader(b)
		if got := lenient.Uvarint(); got != want || lenient.Bad() != (n <= 0) {
			t.Errorf("lenient: %x is %d, bad %v", b, got, lenient.Bad())
		}

		shortest := n == len(binary.AppendUvarint(nil, want))
		strict := NewReader(b)
		if got := strict.Uvarint(); strict.Bad() == shortest || shortest && got != want {
			t.Errorf("strict: %x is %d, bad %v", b, got, strict.Bad())
		}
	})
}
