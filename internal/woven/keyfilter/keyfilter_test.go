package keyfilter

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// The keys of these tests are random, so a key can be its own hash.
func randomKey(random *rand.Rand) string {
	return string(binary.BigEndian.AppendUint64(nil, random.Uint64()))
}

func ownHash(key string) uint64 { return binary.LittleEndian.Uint64([]byte(key)) }

func bytesOf(f *Filter) (bytes uint64) {
	for _, layer := range f.layers {
		bytes += uint64(len(layer)) * wordSize
	}
	return bytes
}

// Filters that share a budget never deny a key and keep to the budget, however small that is.
func TestFilter_HasEveryKeyWithinTheBudget(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for _, bytes := range []uint64{0, 8, 100, 4 << 10, 1 << 20} {
		budget := Budget{Bytes: bytes}
		var filters [3]Filter
		var keys [len(filters)][]string

		for range 30 {
			i := random.IntN(len(filters))
			if random.IntN(5) == 0 {
				filters[i].Reset(&budget)
				keys[i] = nil
			}
			for range random.IntN(500) {
				key := randomKey(random)
				filters[i].Add(key, ownHash, random.IntN(200), &budget)
				keys[i] = append(keys[i], key)
			}

			for _, key := range keys[i] {
				if !filters[i].MayHave(key, ownHash) {
					t.Fatalf("with %d bytes, the filter denies the key %x", bytes, key)
				}
			}
			used := bytesOf(&filters[0]) + bytesOf(&filters[1]) + bytesOf(&filters[2])
			if used != uint64(budget.usedWords)*wordSize || used > bytes+uint64(len(filters))*wordSize {
				t.Fatalf("the filters take %d bytes of %d, and the budget counts %d words", used, bytes, budget.usedWords)
			}
		}
	}
}

func TestFilter_SeldomErrs(t *testing.T) {
	const keys, lookups = 100_000, 100_000
	for _, test := range []struct {
		name       string
		expected   int
		bytes      uint64
		mostLayers int
		mostErrors int
	}{
		{"the number of keys is known", keys, 1 << 30, 1, lookups / 1000},
		{"it is a hundred times as great", keys / 100, 1 << 30, 4, lookups / 50},
		{"there is one byte for each key", keys, keys, 1, lookups / 20},
	} {
		random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
		var f Filter
		budget := Budget{Bytes: test.bytes}
		for range keys {
			f.Add(randomKey(random), ownHash, test.expected, &budget)
		}

		errors := 0
		for range lookups {
			if f.MayHave(randomKey(random), ownHash) {
				errors++
			}
		}
		if errors > test.mostErrors || len(f.layers) > test.mostLayers {
			t.Errorf("%s: %d errors and %d layers, want at most %d and %d", test.name, errors, len(f.layers), test.mostErrors, test.mostLayers)
		}
	}
}

// A program that adds ascending keys never waits for the hub, even when all bits are set.
func TestFilter_DeniesGreaterKeysWithoutHashing(t *testing.T) {
	var f Filter
	var budget Budget
	sameHash := func(string) uint64 { return 0 }
	f.Add("m", sameHash, 1, &budget)
	f.Add("c", sameHash, 1, &budget)

	if !f.MayHave("d", sameHash) || f.MayHave("n", nil) {
		t.Error("the filter does not go by its greatest key")
	}
}

func TestFilter_EmptyHasNoKey(t *testing.T) {
	var f Filter
	budget := Budget{Bytes: 1 << 10}
	sameHash := func(string) uint64 { return 0 }
	if f.MayHave("", sameHash) {
		t.Error("a new filter has the empty key")
	}

	f.Add("", sameHash, 1, &budget)
	if !f.MayHave("", sameHash) {
		t.Error("the filter denies the empty key")
	}

	f.Reset(&budget)
	if f.MayHave("", sameHash) || budget.usedWords != 0 {
		t.Errorf("after Reset the filter has the key, or %d words", budget.usedWords)
	}
}
