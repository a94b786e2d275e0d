package tuples

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// randomSearch returns a query with any of the parts that a search must respect.
func randomSearch(r *rand.Rand, s *Space) Query {
	q := randomQuery(r, machine.Who{}).Query
	q.Mode, q.Min, q.Max, q.Steal = []Mode{Read, Count, Reserve}[r.IntN(3)], 0, 1+r.IntN(40), r.IntN(2) == 0
	if r.IntN(2) == 0 { // a second range, or another order
		q.Terms = append(q.Terms, Term{Field: Field{Path: "Kind", Type: Number}, From: numberKey(r.IntN(6)), OrZero: true})
	}
	if r.IntN(2) == 0 { // one of more shapes than a space has indexes
		q.Terms = append(q.Terms, equalTo(fmt.Sprint("missing", r.IntN(8)), 0).Terms...)
	}
	q.Normalize()

	if r.IntN(3) == 0 && q.Mode != Count {
		q.After = Position{numberKey(r.IntN(20)), r.Uint64N(s.revision + 1)}
	}
	for range r.IntN(2) * 20 {
		q.Except = append(q.Except, r.Uint64N(s.revision+1))
	}
	slices.Sort(q.Except)
	return q
}

// matchesOf returns the versions of all matches of a query, in their order, without any index or search.
func matchesOf(s *Space, q *Query) (versions []Version) {
	var items []item
	after := item{id: q.After.ID}
	if q.orderTerm() != nil {
		after.key = q.After.Key
	}
	s.entries.ascend(item{}, func(it *item) bool {
		match := item{key: q.OrderKey(it.entry.data), id: it.id, entry: it.entry}
		if q.Matches(it.entry.data) && !slices.Contains(q.Except, it.id) && after.before(&match) {
			items = append(items, match)
		}
		return true
	})

	slices.SortFunc(items, compareItems)
	for _, it := range items {
		versions = append(versions, Version{it.id, it.entry.revision})
	}
	return versions
}

// answerOf returns the arguments for which Answers must hold. No entry may be reserved.
func answerOf(s *Space, q *Query) (n uint64, versions []byte) {
	matches := matchesOf(s, q)
	if q.Mode == Count {
		return uint64(len(matches)), nil
	}

	matches = matches[:min(len(matches), q.Max)]
	for _, v := range matches {
		versions = AppendVersion(versions, v)
	}
	return uint64(len(matches)), versions
}

// Queries are prepared a few entries at a time while the space changes. Once ready, each has the answer
// of that moment. StillAnswers agrees with Answers after each change.
func TestPrepare_AnswersAsOfItsEnd(t *testing.T) {
	for seed := range testkit.Sized[uint64](4, 12) {
		r := rand.New(rand.NewPCG(seed, 22))
		var m model
		var s Space
		var out Out
		var queries [3]Query
		for owner := range queries {
			queries[owner] = randomSearch(r, &s)
		}

		searches := 0
		for i := range 700 {
			now, who := int64(i+1), machine.Who{Session: machine.Session(1 + r.IntN(4)), Req: uint64(i + 1)}
			condition := randomSearch(r, &s)
			n, versions := answerOf(&s, &condition)

			out.Reset()
			m.tick(now)
			s.Tick(&out, now)
			s.Settle(&out, now)
			m.step(r, who, now, 8)(&s, &out)
			m.settle(now)
			s.Settle(&out, now)

			newN, newVersions := answerOf(&s, &condition)
			want := n == newN && slices.Equal(versions, newVersions)
			if got := s.StillAnswers(&out, &condition, n, versions); got != want {
				t.Fatalf("seed %d, step %d: StillAnswers is %v for %+v", seed, i, got, condition)
			}

			for owner := range queries {
				q := &queries[owner]
				if !s.Prepare(machine.Session(owner), q, 6000, now) {
					continue
				}
				if s.searchOf(q) != nil {
					searches++
				}
				if n, versions := answerOf(&s, q); !s.Answers(q, n, versions) {
					t.Fatalf("seed %d, step %d: %+v has not the %d matches that it should", seed, i, *q, n)
				}
				s.Forget(machine.Session(owner))
				*q = randomSearch(r, &s)
			}
		}
		if searches < 20 {
			t.Errorf("seed %d: only %d queries needed a search", seed, searches)
		}
	}
}

// within fails the test if f has a space do more than a quarter more than a Slice.
func within(t *testing.T, s *Space, what string, f func()) {
	t.Helper()
	before := s.Work()
	if f(); s.Work()-before > Slice+Slice/4 {
		t.Fatalf("%s takes %.1f slices at once", what, float64(s.Work()-before)/Slice)
	}
}

func atLeast(path string, n int) Term {
	return Term{Field: Field{Path: path, Type: Number}, From: numberKey(n), OrZero: true}
}

func TestPrepare_NoStepGrowsWithTheSpace(t *testing.T) {
	const count = 40_000
	var s Space
	writeNumbers(&s, count)
	ask := func(what string, q Query, want uint64) {
		t.Helper()
		var out Out
		steps := 0
		for ready := false; !ready; steps++ {
			within(t, &s, what, func() { ready = s.Prepare(1, &q, Slice, 1) })
		}
		within(t, &s, what, func() { s.Find(&out, machine.Who{}, &q, false, 1) })
		if s.Forget(1); out.Effects[0].Num != want || steps < 2 || len(s.searches) > 0 {
			t.Errorf("%s: %d matches after %d steps, want %d after several", what, out.Effects[0].Num, steps, want)
		}
	}

	all := Pattern{Terms: []Term{atLeast("N", 0)}}
	ask("a new pattern", Query{Pattern: equalTo("N", 7), Max: 5}, 1)
	ask("a new range", Query{Pattern: all, Max: 5}, 5)
	ask("a count", Query{Pattern: all, Mode: Count, Max: 1}, count)
	ask("a count with exceptions", Query{Mode: Count, Max: 1, Except: []uint64{1}}, count-1)
	ask("a second range", Query{Pattern: Pattern{Terms: []Term{atLeast("N", 0), atLeast("M", 1)}}, Max: 1}, 0)

	for len(s.indexes) < MaxIndexes {
		s.indexFor(new(equalTo(fmt.Sprint("missing", len(s.indexes)), 0)))
	}
	ask("a pattern without room for its index", Query{Pattern: equalTo("M", 1), Max: 1}, 0)
	ask("a range without room for its index", Query{Pattern: Pattern{Terms: []Term{atLeast("M", 0)}}, Mode: Take, Max: 3}, 3)
}

// Waiters that came when the space was empty have no index. The write that serves them must not build one.
func TestSettle_DoesNotGrowWithTheSpace(t *testing.T) {
	var s Space
	var out Out
	record := AppendRecord(nil, &Record{Data: []byte(`{"M":1}`)})
	s.Find(&out, machine.Who{Session: 1, Req: 1}, &Query{Pattern: equalTo("M", 1), Mode: Read, Min: 1, Max: 1}, true, 1)
	s.Find(&out, machine.Who{Session: 1, Req: 2}, &Query{Pattern: equalTo("M", 1), Mode: Take, Min: 3, Max: 3}, true, 1)
	writeNumbers(&s, 20_000)

	for range 3 {
		within(t, &s, "a write", func() {
			s.Write(&out, machine.Who{}, record, 1)
			s.Settle(&out, 1)
		})
	}
	if in := s.Info(); in.Waiting != 0 || in.Entries != 20_000 {
		t.Errorf("the waiters were not served: %+v", in)
	}
}

// A snapshot goes on with the entries of a space that is destroyed.
func TestFrozen_SurvivesDestroy(t *testing.T) {
	var s, thawed Space
	var sink partsSink
	writeNumbers(&s, 100)
	want := s.AppendBinary(nil)

	frozen := s.Freeze(&sink)
	frozen.Next(100)
	s.Destroy(&Out{})
	for writeNumbers(&s, 100); !frozen.Next(100); {
	}
	for _, part := range sink.parts {
		if err := thawed.Thaw(part); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(thawed.AppendBinary(nil), want) {
		t.Error("the snapshot is not the state of its beginning")
	}
}
