package tenure

import (
	"maps"
	"testing"
)

func TestSweep_CallsForEverMoreMutexes(t *testing.T) {
	var s Sweep
	calls := map[int]int{}
	for i := range 40 {
		word, now := uintptr(16+16*i), int64(1+1000*i)
		if mutexes := s.NoteMiss(s.GoesOn(word, now)); mutexes > 0 {
			calls[i] = mutexes
		}
		s.NoteEndOfUse(word, now)
	}
	if want := map[int]int{8: 4096, 16: 8192, 32: 16384}; !maps.Equal(calls, want) {
		t.Errorf("the calls by miss are %v, want %v", calls, want)
	}
}

func TestSweep_IsNeitherOneLockNorSlowOnes(t *testing.T) {
	for name, c := range map[string]struct {
		stride uintptr
		gap    int64
	}{"one lock": {0, 1000}, "a lock for each job": {16, millisecond}} {
		var s Sweep
		for i := range 100 {
			word, now := 16+c.stride*uintptr(i), 1+c.gap*int64(i)
			s.NoteMiss(s.GoesOn(word, now))
			s.NoteEndOfUse(word, now)
		}
		if s.HasCalled() {
			t.Errorf("%s: it has called for a bundle", name)
		}
	}
}

func TestIsWitness_IsFairToArraysAndObjects(t *testing.T) {
	const n = 8000
	for name, key := range map[string]func(uint64) (object, offset uint64){
		"array":   func(i uint64) (uint64, uint64) { return 1 << 40, 16 * i },
		"objects": func(i uint64) (uint64, uint64) { return 1<<40 + 2*i, 0 },
	} {
		witnesses := 0
		for i := range uint64(n) {
			if IsWitness(key(i)) {
				witnesses++
			}
		}
		if want := n / witnessEvery; witnesses < want*3/4 || witnesses > want*5/4 {
			t.Errorf("%s: %d witnesses, want about %d", name, witnesses, want)
		}
	}
}

func TestBundle_IsDissolvedIfEachProcessHasItsOwnMutexes(t *testing.T) {
	for name, c := range map[string]struct {
		own, foreign int // in each turn
		want         bool
	}{
		"own rows":           {8, 0, true},
		"common rows":        {0, 8, false},
		"a few common rows":  {100, 1, false},
		"the first of sweep": {0, 0, false},
	} {
		var b Bundle
		for turn := range 2 * verdictEvery {
			b.NoteArrival(int64(1 + turn))
			for i := range c.own + c.foreign {
				b.NoteWitness(i < c.own)
			}
		}
		if b.IsDissolved() != c.want {
			t.Errorf("%s: dissolved is %v, want %v", name, !c.want, c.want)
		}
	}
}

func TestBundle_StaysForASweepAndNoLonger(t *testing.T) {
	var b Bundle
	b.NoteArrival(1)
	stays := func(now int64, allIdle bool) bool {
		_, stays := b.Stays(now, allIdle)
		return stays
	}

	b.NoteUse(10 * millisecond)
	if !stays(10*millisecond+1000, false) || stays(10*millisecond+1000, true) || stays(11*millisecond, false) {
		t.Error("it must stay exactly while the sweep goes on")
	}
	b.NoteUse(2 * longestTurn)
	if stays(2*longestTurn, false) {
		t.Error("an endless sweep keeps it")
	}
}
