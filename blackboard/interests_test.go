package blackboard

import (
	"slices"
	"testing"
)

// TestInterests_AgreeWithAScan compares the index with a look at all queries.
func TestInterests_AgreeWithAScan(t *testing.T) {
	r := newRand(t)
	var index interests
	readers, queries := make([]reader, 40), make([][]query, 40)

	for range 1000 {
		i := r.IntN(len(readers))
		queries[i] = nil
		for range r.IntN(4) {
			q := query{
				level: pick(r, "a", "b"), support: pick[ID](r, 1, 2), hasSupport: r.IntN(5) == 0, region: randomPlace(r), minBelief: pick(r, 0, 0.5),
			}
			if r.IntN(2) == 0 {
				q.key, q.hasKey = pick(r, "", "k"), true
			}
			queries[i] = append(queries[i], pick(r, q, q, q, query{id: pick[ID](r, 1, 2, 3)}))
		}
		index.set(&readers[i], queries[i])

		h := &rawHypothesis{ID: pick[ID](r, 1, 2, 3), Level: pick(r, "a", "b"), Key: pick(r, "", "k"), Belief: r.Float64(), Place: randomPlace(r), Support: []ID{pick[ID](r, 1, 2)}}
		got := map[*reader]bool{}
		index.concerned(h, func(r *reader) { got[r] = true })
		for i := range readers {
			if want := slices.ContainsFunc(queries[i], func(q query) bool { return q.matches(h) }); got[&readers[i]] != want {
				t.Fatalf("%+v concerns %+v: %v, want %v", h, queries[i], !want, want)
			}
		}
	}

	for i := range readers {
		index.set(&readers[i], nil)
	}
	if len(index.byTopic) != 0 || index.byRegion["a"] != nil || index.byRegion["b"] != nil {
		t.Errorf("an empty index keeps %+v", index)
	}
}
