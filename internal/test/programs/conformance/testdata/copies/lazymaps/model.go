package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"sync"
)

const keys = 1500

// A modelled map has beside it an array with the same content, in which 0 stands for an absent key.
type modelled[K comparable, V any] struct {
	mu      sync.RWMutex
	entries map[K]V
	model   [keys]int
}

// A trial has the functions between the model's numbers and the map's keys and values.
type trial[K comparable, V any] struct {
	*modelled[K, V]
	key    func(int) K
	value  func(int) V
	number func(V) int
}

func check(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

// section runs one critical section with random operations.
func (t trial[K, V]) section(rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		t.mu.RLock()
		defer t.mu.RUnlock()
		t.read(rng)
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for range 1 + rng.IntN(6) {
		t.write(rng)
		t.read(rng)
	}
}

func (t trial[K, V]) assign(i int, rng *rand.Rand) {
	t.model[i] = 1 + i + keys*rng.IntN(1000)
	t.entries[t.key(i)] = t.value(t.model[i])
}

func (t trial[K, V]) remove(i int) {
	t.model[i] = 0
	delete(t.entries, t.key(i))
}

func (t trial[K, V]) write(rng *rand.Rand) {
	switch choice := rng.IntN(200); {
	case t.entries == nil || choice == 0:
		t.entries, t.model = map[K]V{}, [keys]int{}
	case choice == 1:
		clear(t.entries)
		t.model = [keys]int{}
	case len(t.entries) < keys/2:
		for range 100 {
			t.assign(rng.IntN(keys), rng)
		}
	case choice < 8:
		t.rangeAndChange(rng)
	case choice < 80:
		t.remove(rng.IntN(keys))
	default:
		t.assign(rng.IntN(keys), rng)
	}
}

func (t trial[K, V]) read(rng *rand.Rand) {
	i := rng.IntN(keys)
	v, found := t.entries[t.key(i)]
	check(found == (t.model[i] != 0) && (!found || t.number(v) == t.model[i]), "%T: key %d has %v, want %d", t.entries, i, v, t.model[i])
	check(reflect.ValueOf(t.entries).MapIndex(reflect.ValueOf(t.key(i))).IsValid() == found, "%T: reflect differs", t.entries)

	length := 0
	for _, n := range &t.model {
		length += min(n, 1)
	}
	check(len(t.entries) == length, "%T: len is %d, want %d", t.entries, len(t.entries), length)

	switch rng.IntN(100) {
	case 0:
		t.compare(t.entries)
	case 1:
		t.compare(maps.Clone(t.entries))
	}
}

func (t trial[K, V]) compare(entries map[K]V) {
	var seen [keys]int
	for k, v := range entries {
		seen[t.indexOf(k, v)] += t.number(v)
	}
	check(seen == t.model, "%T: a range differs from the model", entries)
}

func (t trial[K, V]) indexOf(k K, v V) int {
	i := (t.number(v) - 1) % keys
	check(k == t.key(i) && t.number(v) == t.model[i], "%T: a range has %v for key %d, want %d", t.entries, v, i, t.model[i])
	return i
}

// rangeAndChange checks that each entry which exists all the while comes up once.
func (t trial[K, V]) rangeAndChange(rng *rand.Rand) {
	var seen [keys]int
	lasting := t.model
	for k, v := range t.entries {
		seen[t.indexOf(k, v)]++
		switch i := rng.IntN(keys); rng.IntN(50) {
		case 0:
			t.assign(i, rng)
		case 1:
			t.remove(i)
			lasting[i] = 0
		}
	}
	for i, n := range lasting {
		check(n == 0 || seen[i] == 1, "%T: key %d came up %d times", t.entries, i, seen[i])
	}
}
