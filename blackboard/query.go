package blackboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/distgear/distgear/space"
)

// A Filter narrows [Level.Find] and [Level.Best]. Of each kind but Where, a search
// takes one.
type Filter struct {
	kind      string
	narrow    func(*query)
	predicate any // of Where
}

// WithKey selects the hypotheses that have the given key.
func WithKey(key string) Filter {
	return Filter{kind: "WithKey", narrow: func(q *query) { q.key, q.hasKey = key, true }}
}

// Overlapping selects the hypotheses whose place has a point in common with region,
// in each dimension that region has. The bounds of region may be infinite.
func Overlapping(region Place) Filter {
	return Filter{kind: "Overlapping", narrow: func(q *query) { q.region = slices.Clone(region) }}
}

// SupportedBy selects the hypotheses that rest directly on the given one. Each of
// them, at any level, counts as a read of the transaction.
func SupportedBy(id ID) Filter {
	return Filter{kind: "SupportedBy", narrow: func(q *query) { q.support, q.hasSupport = id, true }}
}

// MinBelief selects the hypotheses that have at least the given belief.
func MinBelief(belief float64) Filter {
	return Filter{kind: "MinBelief", narrow: func(q *query) { q.minBelief = belief }}
}

// Where selects the hypotheses for which f returns true. f runs at the caller, on all
// hypotheses that the other filters select, and all of those count as read.
func Where[T any](f func(Hypothesis[T]) bool) Filter { return Filter{kind: "Where", predicate: f} }

// A query describes a set of hypotheses that a transaction has read: the one with an
// ID, or those of a level that pass the filters other than Where.
type query struct {
	id ID // if it is not zero, the other fields are

	level      string
	key        string
	hasKey     bool
	support    ID
	hasSupport bool
	region     Place
	minBelief  float64
}

func newQuery[T any](level string, filters []Filter) (q query, predicates []func(Hypothesis[T]) bool, err error) {
	q.level = level
	for i, f := range filters {
		predicate, _ := f.predicate.(func(Hypothesis[T]) bool)
		switch {
		case predicate != nil:
			predicates = append(predicates, predicate)
		case f.narrow == nil:
			return q, nil, invalidf("a filter for level %q is empty, or is not a Where with a %T", level, predicate)
		case slices.ContainsFunc(filters[:i], func(other Filter) bool { return other.kind == f.kind }):
			return q, nil, invalidf("a search at level %q has %s twice", level, f.kind)
		default:
			f.narrow(&q)
		}
	}

	if math.IsNaN(q.minBelief) || len(q.region) > maxDimensions || slices.ContainsFunc(q.region, func(in Interval) bool { return !(in.From <= in.To) }) {
		return q, nil, invalidf("a search at level %q has the region %v and the least belief %v", level, q.region, q.minBelief)
	}

	// Patterns are JSON, which has no infinity.
	q.minBelief = min(max(q.minBelief, 0), 2)
	clamp := func(x float64) float64 { return min(max(x, -2*maxCoordinate), 2*maxCoordinate) }
	for i, in := range q.region {
		q.region[i] = Interval{clamp(in.From), clamp(in.To)}
	}
	return q, predicates, checkName("level", level)
}

// matches reports whether h, which may be nil, is in the set.
func (q *query) matches(h *rawHypothesis) bool {
	if h == nil || q.id != 0 {
		return h != nil && h.ID == q.id
	}
	return h.Level == q.level && h.Belief >= q.minBelief && h.Place.overlaps(q.region) &&
		(!q.hasKey || h.Key == q.key) && (!q.hasSupport || slices.Contains(h.Support, q.support))
}

// A storedHypothesis is an entry of Board.hypotheses: a hypothesis, and the fields by
// which the space indexes it.
type storedHypothesis struct {
	ID     uint64
	Level  string
	Key    string
	Belief float64
	Rank   string             // sorts like compareHypotheses
	Class  int                `json:",omitempty"` // the width class of the first dimension
	Box    map[string]float64 `json:",omitempty"` // from0, to0, from1 …

	Hypothesis rawHypothesis
}

// A link is an entry of Board.links. It says that Upper rests on Lower.
type link struct{ Lower, Upper uint64 }

func storedOf(h *rawHypothesis) storedHypothesis {
	s := storedHypothesis{ID: uint64(h.ID), Level: h.Level, Key: h.Key, Belief: h.Belief, Hypothesis: *h}

	// The bits of floats that are not negative sort like the floats. Abs turns -0 into 0.
	s.Rank = fmt.Sprintf("%016x%016x", ^math.Float64bits(math.Abs(h.Belief)), uint64(h.ID))

	if len(h.Place) > 0 {
		s.Class, s.Box = widthClass(h.Place[0]), map[string]float64{}
		for i, in := range h.Place {
			s.Box["from"+strconv.Itoa(i)], s.Box["to"+strconv.Itoa(i)] = in.From, in.To
		}
	}
	return s
}

func compareHypotheses(a, b *rawHypothesis) int {
	return cmp.Or(cmp.Compare(b.Belief, a.Belief), cmp.Compare(a.ID, b.ID))
}

// byRank is a pattern that matches all stored hypotheses, and puts the best first.
func byRank() space.Pattern { return space.AtLeast("Rank", "") }

// widthClass returns the lowest class, from 1 to 63, whose width is at least that of in.
//
// A space has an index for one range, and an overlap takes two. But an interval of a known
// width that overlaps a region begins at most that far before it. So a search asks for one
// range of beginnings in each class, and a few long intervals do not widen it for the short.
func widthClass(in Interval) int {
	class := 1
	for classWidth(class) < in.To-in.From {
		class++
	}
	return class
}

// classWidth returns the greatest width in a class: 16 times that of the class before.
func classWidth(class int) float64 { return math.Ldexp(1, 4*(class-9)) }

// patterns returns the patterns of the level, the key and the belief, after first.
func (q *query) patterns(first ...space.Pattern) []space.Pattern {
	all := append(slices.Clone(first), space.Eq("Level", q.level))
	if q.hasKey {
		all = append(all, space.Eq("Key", q.key))
	}
	if q.minBelief > 0 {
		all = append(all, space.AtLeast("Belief", q.minBelief))
	}
	return all
}

// regionPatterns returns the patterns for the matches in one width class.
func (q *query) regionPatterns(class int) []space.Pattern {
	margin := 2 * classWidth(class) // twice the width, so that rounding loses no match
	all := []space.Pattern{space.Eq("Class", class), space.Between("Box.from0", q.region[0].From-margin, q.region[0].To)}
	for i, in := range q.region {
		all = append(all, space.AtLeast("Box.to"+strconv.Itoa(i), in.From))
		if i > 0 {
			all = append(all, space.AtMost("Box.from"+strconv.Itoa(i), in.To))
		}
	}
	return q.patterns(all...)
}
