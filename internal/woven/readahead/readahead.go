// Package readahead decides which entries of a paged map are loaded before the program asks for
// them: for lookups whose keys ascend, and for ranges. It is pure, is compiled into every woven
// program, and therefore imports nothing.
//
// Keys are strings, in the order in which the store keeps them. The package only names spans of
// keys; the caller loads them, and reports what it has found. Nothing here is safe for concurrent use.
package readahead

const (
	// A map reads ahead once so many faults in a row have had ascending keys.
	ascentsToReadAhead = 8

	// The least and the greatest number of entries in a span.
	leastAhead = 4
	mostAhead  = 1024
)

// A Span is the first entries of a part of a map.
type Span struct {
	From      string
	Exclusive bool // From itself is left out
	Before    string
	Bounded   bool // Before counts; otherwise the part goes to the end of the map
	Limit     int  // the greatest number of entries
}

// Following returns the span that comes after this one, whose last key was lastKey, and reports
// whether that is worth requesting at once. Only a span of the greatest size proves a long run, and
// is followed by one of a known size.
func (s Span) Following(lastKey string) (next Span, worthwhile bool) {
	s.From, s.Exclusive = lastKey, true
	return s, s.Limit == mostAhead
}

// A Window follows the faults of one map, which are its lookups of evicted entries. It opens when
// their keys ascend, doubles while the program uses what is read, and closes at the first sign
// against that. Its zero value is closed.
type Window struct {
	lastFault string
	ascents   int    // the faults in a row whose keys have ascended
	size      int    // the Limit of the last span; 0 while the window is closed
	lastRead  string // the last key of that span
	weight    int    // the bytes of the pages that an entry has lately brought along
}

// Fault notes a fault, and returns the span to load for it, if any. That span need not hold the key.
// isUnused reports whether an entry is in memory and was never looked up.
func (w *Window) Fault(key string, isUnused func(key string) bool) (s Span, readAhead bool) {
	switch {
	case key <= w.lastFault:
		w.close()
	case w.size > 0 && isUnused(w.lastRead):
		w.close() // the keys ascend, but skip what is read ahead
	default:
		w.ascents++
	}
	w.lastFault = key
	if w.ascents < ascentsToReadAhead {
		return Span{}, false
	}

	// Name the span as Span.Following has, because the caller may have requested that already.
	if w.size == mostAhead && key > w.lastRead {
		return Span{From: w.lastRead, Exclusive: true, Limit: mostAhead}, true
	}
	return Span{From: key, Limit: grown(w.size, 2)}, true
}

func (w *Window) close() { w.ascents, w.size = 0, 0 }

// Loaded notes the last key of a span that Fault has returned. It is not called for an empty one.
func (w *Window) Loaded(s Span, lastKey string) { w.size, w.lastRead = s.Limit, lastKey }

// Weigh notes that loading so many entries, at least one, has brought along so many bytes of pages.
func (w *Window) Weigh(entries, bytes int) { w.weight = bytes / entries }

// Affordable returns how many entries of a span to request, so that their pages take about so many
// bytes. It is at least one.
func (w *Window) Affordable(s Span, bytes int) int { return min(s.Limit, 1+bytes/(1+w.weight)) }

// A Range names the spans of one range over a map. It goes from any key to the end of the map, and
// then from the beginning to that key. Its spans begin small, since many loops end early. The zero
// value has not begun.
type Range struct {
	rest Span // what follows the last span; Before is the key at which the range began
}

// Begun reports whether Begin was called.
func (r *Range) Begun() bool { return r.rest.Limit > 0 }

// Begin returns the first span, which begins at a key that need not be in the map.
func (r *Range) Begin(start string) Span {
	r.rest = Span{From: start, Before: start, Limit: leastAhead}
	return r.rest
}

// Loaded notes the last key of the latest span. It is not called for an empty one.
func (r *Range) Loaded(lastKey string) { r.rest, _ = r.rest.Following(lastKey) }

// Next returns the span behind the last one that was loaded.
func (r *Range) Next() Span {
	r.rest.Limit = grown(r.rest.Limit, 4)
	return r.rest
}

// Wrap follows an empty span. It returns the span at the beginning of the map, or reports false if
// the range has been there and so is at its end.
func (r *Range) Wrap() (s Span, more bool) {
	if r.rest.Bounded {
		return Span{}, false
	}
	r.rest.From, r.rest.Exclusive = "", false
	r.rest.Bounded = true
	return r.rest, true
}

func grown(size, factor int) int { return min(max(factor*size, leastAhead), mostAhead) }
