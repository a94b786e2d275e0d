package journal

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func TestBundle(t *testing.T) {
	units := [][]byte{{1, 2, 'a'}, {1, 4, 'b'}, {1, 6, 'c'}, {1, 8}}
	for first := range units {
		for end := first + 1; end <= len(units); end++ {
			bundle := Bundle(units[first:end])
			folded := slices.Concat(units[:first], [][]byte{bundle}, units[end:])
			if plain, err := Unbundle(folded); err != nil || !slices.EqualFunc(plain, units, bytes.Equal) {
				t.Errorf("units %d to %d: %v, %v", first, end, plain, err)
			}

			if _, err := Unbundle([][]byte{bundle[:len(bundle)-1]}); !errors.Is(err, ErrMalformed) {
				t.Errorf("units %d to %d, cut off: %v", first, end, err)
			}
		}
	}
}
