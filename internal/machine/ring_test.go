package machine

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// all lists a ring.
func ringAll[E any](r *Ring[E]) (es []E) {
	for i := range r.Len() {
		es = append(es, *r.At(i))
	}
	return es
}

// TestRing compares with a slice, over histories by seed.
func TestRing(t *testing.T) {
	rng := rand.New(rand.NewPCG(8, 8))
	var r Ring[int]
	var want []int
	for step := range 20000 {
		if up := step/500%2 == 0; rng.IntN(4) == 0 != up || len(want) == 0 {
			r.Push(step)
			want = append(want, step)
		} else if got := r.Pop(); got != want[0] {
			t.Fatalf("popped %d, want %d", got, want[0])
		} else {
			want = want[1:]
		}
		if step%1000 == 999 {
			odd := func(i *int) bool { return *i%2 == 1 }
			r.Filter(odd)
			want = slices.DeleteFunc(slices.Clone(want), func(i int) bool { return !odd(&i) })
		}
		if step%100 == 0 && !slices.Equal(ringAll(&r), want) {
			t.Fatalf("step %d: %v, want %v", step, ringAll(&r), want)
		}
		if r.n == 0 && len(r.buf) > 4*minRingSize {
			t.Fatalf("an empty ring keeps room for %d", len(r.buf))
		}
	}
}

// A ring that is longer than its slice keeps its order, and never copies more than that slice.
func TestRing_Pages(t *testing.T) {
	var r Ring[int]
	pushed, popped := 0, 0
	for _, length := range []int{5*maxRingSize + 3, maxRingSize + 1, 3 * maxRingSize, maxRingSize, 2 * maxRingSize, 0} {
		for ; r.Len() < length; pushed++ {
			r.Push(pushed)
		}
		for ; r.Len() > length; popped++ {
			if got := r.Pop(); got != popped {
				t.Fatalf("popped %d, want %d", got, popped)
			}
		}
		for i, got := range ringAll(&r) {
			if got != popped+i || len(r.buf) > maxRingSize {
				t.Fatalf("element %d is %d, want %d; the slice has %d", i, got, popped+i, len(r.buf))
			}
		}
	}

	var want []int
	for _, step := range []int{2, 3, 1000} {
		for i := range 3 * maxRingSize {
			r.Push(i)
			want = append(want, i)
		}
		r.Filter(func(i *int) bool { return *i%step == 0 })
		if want = slices.DeleteFunc(want, func(i int) bool { return i%step != 0 }); !slices.Equal(ringAll(&r), want) {
			t.Fatalf("the multiples of %d are not kept in order", step)
		}
	}
}
