package member

// This file knows most keys that were never evicted, so that a new entry seldom waits for the hub.
// It is a Bloom filter that grows by layers, up to a share of the memory. Past that it only errs
// more often.

import "runtime"

const (
	keysPerWord = 4
	bitsPerKey  = 6
	layerGrowth = 4

	// filterShare is the part of the heap that the filters of all maps may take.
	filterShare = 5
)

type keyFilter struct {
	greatest string
	layers   [][]uint64
	room     int // keys that still fit into the last layer
}

var filterWords int // of all maps

// probe returns the bits of a key, and a number that chooses their word.
func probe(key string) (bits, place uint64) {
	hash := runtime.DGHash(key, 0)
	for i := range bitsPerKey {
		bits |= 1 << (hash >> (6 * i) & 63)
	}
	return bits, hash >> 32
}

func wordOf(layer []uint64, place uint64) *uint64 { return &layer[place*uint64(len(layer))>>32] }

func (f *keyFilter) mayHave(key string) bool {
	if key > f.greatest {
		return false
	}
	bits, place := probe(key)
	for _, layer := range f.layers {
		if *wordOf(layer, place)&bits == bits {
			return true
		}
	}
	return false
}

// add adds a key to the filter of a map with so many entries.
func (f *keyFilter) add(key string, entries int) {
	if f.room <= 0 {
		words := min(max(entries/keysPerWord, f.lastWords())*layerGrowth, int(eviction.floor/filterShare/wordSize)-filterWords)
		if words > 0 || len(f.layers) == 0 {
			words = max(words, 1)
			f.layers, f.room = append(f.layers, make([]uint64, words)), words*keysPerWord
			filterWords += words
		}
	}

	bits, place := probe(key)
	*wordOf(f.layers[len(f.layers)-1], place) |= bits
	f.greatest = max(f.greatest, key)
	f.room--
}

func (f *keyFilter) reset() {
	for _, layer := range f.layers {
		filterWords -= len(layer)
	}
	*f = keyFilter{}
}

func (f *keyFilter) lastWords() int {
	if len(f.layers) == 0 {
		return 1
	}
	return len(f.layers[len(f.layers)-1])
}
