package machine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestIndex_Random compares the index with a Go map, over sizes at which buckets grow and are split, also unevenly.
func TestIndex_Random(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	var m Map[int]
	var out Out[int]
	model := map[string]int{}
	for i := range 60_000 {
		key := fmt.Sprint(r.IntN(20_000))
		grows := i/15_000%2 == 0 // in turn it grows and shrinks
		if r.IntN(4) == 0 == grows {
			m.Delete(&out, Who{}, key, 0)
			delete(model, key)
		} else {
			m.Store(&out, Who{}, key, i, 0, 0)
			model[key] = i
		}
		out.Effects = out.Effects[:0]
	}
	if m.Entries() != len(model) || len(m.index.buckets) < 4 {
		t.Fatalf("seed %d: %d entries in %d buckets, not %d", seed, m.Entries(), len(m.index.buckets), len(model))
	}
	for i := range 20_000 {
		key := fmt.Sprint(i)
		slot, ok := m.slot(key)
		if v, there := model[key]; ok != there || ok && m.slots.content(slot).v != v {
			t.Fatalf("seed %d: key %s: %v, not %v", seed, key, ok, there)
		}
	}
}

// TestIndex_EqualHashes: keys whose hashes begin alike are split as often as that takes, and keys with the same hash are told apart.
func TestIndex_EqualHashes(t *testing.T) {
	var m Map[int]
	m.index.init()
	const many = 3000
	for i := range uint32(many) {
		slot := m.slots.grow()
		m.slots.content(slot).key = fmt.Sprint(i)
		m.index.add(i/2<<10, slot) // two with each hash, all at home in one cell
	}
	for i := range uint32(many) {
		if slot, ok := m.find(i/2<<10, fmt.Sprint(i)); !ok || slot != i {
			t.Fatalf("key %d: slot %d, %v", i, slot, ok)
		}
	}
	for i := range uint32(many) {
		m.index.remove(i/2<<10, i)
		if _, ok := m.find(i/2<<10, fmt.Sprint(i)); ok {
			t.Fatalf("key %d is there", i)
		}
	}
	if m.index.n != 0 {
		t.Fatal(m.index.n)
	}
}
