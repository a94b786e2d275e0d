// Package keyfilter knows most keys of a paged map that were never evicted, so that a new entry
// seldom waits for the hub. It is pure, is compiled into every woven program, and therefore imports
// nothing.
//
// A Filter is a Bloom filter that grows by layers, because the number of keys is not known in
// advance. All bits of a key lie in one word, so a lookup reads one word of each layer. A Filter
// never denies a key that was added. The filters of a process share a Budget of memory; past that
// they only err more often. Nothing here is safe for concurrent use.
package keyfilter

const (
	wordSize    = 8
	keysPerWord = 4 // in a layer that is full
	bitsPerKey  = 6
	layerGrowth = 4
)

// A Hash returns 64 well-mixed bits for a key. All calls for one Filter must pass the same.
type Hash func(key string) uint64

// A Budget bounds the memory of several filters. Each filter with keys has one word even beyond it.
type Budget struct {
	Bytes uint64 // the limit

	usedWords int // by all layers of all filters
}

func (b *Budget) freeWords() int { return int(b.Bytes/wordSize) - b.usedWords }

// A Filter is a set of keys that may claim keys which it does not have. Its zero value is empty.
type Filter struct {
	greatest string     // of all keys; programs often add keys in ascending order
	layers   [][]uint64 // none is empty, and keys go into the last
	room     int        // keys that still fit into the last layer; negative if that is overfull
}

// MayHave reports false only if the key was not added.
func (f *Filter) MayHave(key string, hash Hash) bool {
	if key > f.greatest {
		return false
	}

	bits, place := split(hash(key))
	for _, layer := range f.layers {
		if *wordOf(layer, place)&bits == bits {
			return true
		}
	}
	return false
}

// Add adds a key. expected is a guess at how many keys are about to be added, and sizes a new layer.
func (f *Filter) Add(key string, hash Hash, expected int, budget *Budget) {
	if f.room <= 0 {
		f.grow(expected, budget)
	}

	bits, place := split(hash(key))
	*wordOf(f.layers[len(f.layers)-1], place) |= bits
	f.greatest = max(f.greatest, key)
	f.room--
}

// grow adds a layer, unless the filter has one and the budget is spent.
func (f *Filter) grow(expected int, budget *Budget) {
	// Each layer adds to the errors and to the time of a lookup, so they grow fast and stay few.
	lastWords := 1
	if len(f.layers) > 0 {
		lastWords = len(f.layers[len(f.layers)-1])
	}
	wanted := max(expected/keysPerWord, lastWords) * layerGrowth

	words := min(wanted, budget.freeWords())
	if words <= 0 && len(f.layers) > 0 {
		return
	}
	words = max(words, 1)

	f.layers = append(f.layers, make([]uint64, words))
	f.room = words * keysPerWord
	budget.usedWords += words
}

// Reset removes all keys, and gives the filter's memory back to the budget.
func (f *Filter) Reset(budget *Budget) {
	for _, layer := range f.layers {
		budget.usedWords -= len(layer)
	}
	*f = Filter{}
}

// split returns the bits of a key within its word, and a number of 32 bits that chooses the word.
func split(hash uint64) (bits, place uint64) {
	for i := range bitsPerKey {
		bits |= 1 << (hash >> (6 * i) & 63)
	}
	return bits, hash >> 32
}

// wordOf scales a place to the length of a layer, which takes no division.
func wordOf(layer []uint64, place uint64) *uint64 { return &layer[place*uint64(len(layer))>>32] }
