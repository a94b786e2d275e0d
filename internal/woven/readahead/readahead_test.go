package readahead

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func keyOf(n int) string { return fmt.Sprintf("%06d", n) }

// A store is the sorted keys of a map.
type store []string

func newStore(keys int) store {
	s := make(store, keys)
	for i := range s {
		s[i] = keyOf(i)
	}
	return s
}

// scan returns the first keys of a span, but no more than most.
func (s store) scan(span Span, most int) []string {
	from, found := slices.BinarySearch(s, span.From)
	if found && span.Exclusive {
		from++
	}
	end := min(from+span.Limit, from+most, len(s))
	if before, _ := slices.BinarySearch(s, span.Before); span.Bounded {
		end = max(min(end, before), from)
	}
	return s[from:end]
}

// A reader looks keys up as package member does, in a map whose entries are all evicted at first.
type reader struct {
	Window
	store store
	uses  map[string]int // of the resident keys

	faults    int
	limits    []int // of the spans
	requested Span  // ahead of its fault
	foreseen  int   // the spans that had been requested
}

func newReader(keys int) *reader { return &reader{store: newStore(keys), uses: map[string]int{}} }

func (r *reader) lookUp(n int) {
	key := keyOf(n)
	if _, resident := r.uses[key]; !resident {
		r.faults++
		if s, readsAhead := r.Fault(key, r.isUnused); readsAhead {
			r.load(s)
		}
	}
	r.uses[key]++
}

func (r *reader) isUnused(key string) bool {
	uses, resident := r.uses[key]
	return resident && uses == 0
}

func (r *reader) load(s Span) {
	r.limits = append(r.limits, s.Limit)
	if s == r.requested {
		r.foreseen++
	}

	keys := r.store.scan(s, s.Limit)
	if len(keys) == 0 {
		return
	}
	for _, key := range keys {
		if _, resident := r.uses[key]; !resident {
			r.uses[key] = 0
		}
	}
	r.Loaded(s, keys[len(keys)-1])
	if next, worthwhile := s.Following(keys[len(keys)-1]); worthwhile {
		r.requested = next
	}
}

// wasted returns the number of entries that were loaded in vain.
func (r *reader) wasted() (n int) {
	for key := range r.uses {
		if r.isUnused(key) {
			n++
		}
	}
	return n
}

func TestWindow_DoublesForAscendingKeys(t *testing.T) {
	r := newReader(5000)
	for n := range 5000 {
		r.lookUp(n)
	}

	want := []int{4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024, 1024, 1024}
	if !slices.Equal(r.limits, want) || r.faults != ascentsToReadAhead-1+len(want) {
		t.Errorf("%d faults have read spans of %v, want %v", r.faults, r.limits, want)
	}
	if r.foreseen != 3 {
		t.Errorf("%d spans were requested ahead, want all 3 behind the first of the greatest size", r.foreseen)
	}
}

func TestWindow_WastesLittle(t *testing.T) {
	const keys, lookups = 100_000, 1000
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for _, test := range []struct {
		name       string
		key        func(i int) int
		mostWasted int
	}{
		{"descending", func(i int) int { return keys - 1 - i }, 0},
		{"random", func(int) int { return random.IntN(keys) }, lookups / 50},
		{"ascending in strides", func(i int) int { return 100 * i }, lookups / 2},
		{"runs that are too short", func(i int) int { return keys - 100*(1+i/ascentsToReadAhead) + i%ascentsToReadAhead }, leastAhead},
	} {
		r := newReader(keys)
		for i := range lookups {
			r.lookUp(test.key(i))
		}
		if wasted := r.wasted(); wasted > test.mostWasted {
			t.Errorf("%s: %d entries were loaded in vain, want at most %d", test.name, wasted, test.mostWasted)
		}
	}
}

func TestWindow_BeginsAgainAfterAStepBack(t *testing.T) {
	r := newReader(1000)
	for n := range 100 {
		r.lookUp(500 + n)
	}
	r.limits = nil

	// The step back is no ascent, so the window opens at the last of these.
	for n := range ascentsToReadAhead + 1 {
		r.lookUp(n)
	}
	if !slices.Equal(r.limits, []int{leastAhead}) || r.wasted() < leastAhead-1 {
		t.Errorf("the spans are %v, want one of the least size", r.limits)
	}
}

func TestWindow_Affordable(t *testing.T) {
	const bytes = 1 << 20
	for _, test := range []struct{ entries, weighed, want int }{
		{10, 0, mostAhead},
		{10, 10 << 10, mostAhead},
		{10, 1000 << 10, 11},
		{1, 100 << 20, 1},
	} {
		var w Window
		w.Weigh(test.entries, test.weighed)
		if got := w.Affordable(Span{Limit: mostAhead}, bytes); got != test.want {
			t.Errorf("after %d bytes for %d entries, %d are affordable, want %d", test.weighed, test.entries, got, test.want)
		}
	}
}

// walk returns the keys and the sizes of the spans of a whole range. The store answers with most() keys at most.
func walk(s store, start string, most func() int) (keys []string, limits []int) {
	var r Range
	for {
		var span Span
		if r.Begun() {
			span = r.Next()
		} else {
			span = r.Begin(start)
		}

		found := s.scan(span, most())
		if len(found) == 0 {
			if wrapped, more := r.Wrap(); more {
				found = s.scan(wrapped, most())
			}
		}
		if len(found) == 0 {
			return keys, limits
		}

		r.Loaded(found[len(found)-1])
		keys = append(keys, found...)
		limits = append(limits, span.Limit)
	}
}

// A range has each key once, wherever it begins and however the store cuts its answers.
func TestRange_HasEachKeyOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 2000 {
		all := append(store{""}, newStore(40)...)
		start := all[random.IntN(len(all))]
		density := random.IntN(5)
		s := slices.DeleteFunc(all, func(string) bool { return random.IntN(4) >= density })

		got, _ := walk(s, start, func() int { return 1 + random.IntN(20) })
		first, _ := slices.BinarySearch(s, start)
		if want := slices.Concat(s[first:], s[:first]); !slices.Equal(got, want) {
			t.Fatalf("a range from %q has the keys %q, want %q", start, got, want)
		}
	}
}

func TestRange_BeginsSmallAndGrows(t *testing.T) {
	_, limits := walk(newStore(2000), "", func() int { return mostAhead })
	if want := []int{4, 16, 64, 256, 1024, 1024}; !slices.Equal(limits, want) {
		t.Errorf("the spans are %v, want %v", limits, want)
	}
}
