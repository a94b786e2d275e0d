package journal

import (
	"encoding/binary"
	"fmt"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A bundle stands in a journal for several units, so that they can be stored elsewhere together:
//
//	bundle = bundleMark time(varint, of the first unit) (length unit)*
//
// Releases that know no bundles take the mark for a version, and so leave the run to a newer program.
const bundleMark = 0xb1

// Bundle returns the bundle of one or more units.
func Bundle(units [][]byte) []byte {
	size := 1 + binary.MaxVarintLen64
	for _, u := range units {
		size += binary.MaxVarintLen32 + len(u)
	}

	at, _ := binary.Varint(units[0][1:])
	b := binary.AppendVarint(append(make([]byte, 0, size), bundleMark), at)
	for _, u := range units {
		b = binenc.AppendBytes(b, u)
	}
	return b
}

func isBundle(unit []byte) bool { return len(unit) > 0 && unit[0] == bundleMark }

// Unbundle returns a journal in which each bundle is replaced by its units. They point into the bundles.
func Unbundle(units [][]byte) ([][]byte, error) {
	var plain [][]byte
	for i, u := range units {
		if !isBundle(u) {
			if plain != nil {
				plain = append(plain, u)
			}
			continue
		}
		if plain == nil {
			plain = append(make([][]byte, 0, len(units)), units[:i]...)
		}

		r := binenc.NewReader(u[1:])
		for r.Varint(); len(r.Rest()) > 0; {
			plain = append(plain, r.Bytes())
		}
		if r.Bad() {
			return nil, fmt.Errorf("%w: a bundle is cut off", ErrMalformed)
		}
	}

	if plain == nil {
		return units, nil
	}
	return plain, nil
}
