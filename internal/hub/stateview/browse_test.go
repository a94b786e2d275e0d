package stateview

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// manyCarts take several calls.
const manyCarts = 12_000

// step fails the test if a call fails.
func (s *shop) step(w *Walks, q status.StateRequest) status.StateAnswer {
	s.t.Helper()
	a := w.Step(s.Inspect(), q)
	if a.Error != nil {
		s.t.Fatalf("%+v: %v", q, a.Error)
	}
	return a
}

// search returns the paths that a whole search finds, its last answer and the number of its steps.
func (s *shop) search(path, text string, between func()) (paths []string, last *status.StateMatches, steps int) {
	s.t.Helper()
	var w Walks
	for q := (status.StateRequest{Verb: status.SearchState, Path: path, Text: text, Limit: 100}); ; between() {
		last, steps = s.step(&w, q).Matches, steps+1
		for _, m := range last.Matches {
			paths = append(paths, m.Path)
		}
		if q.After = last.Next; q.After == "" {
			slices.Sort(paths)
			return paths, last, steps
		}
		if last.Complete || steps > 1000 {
			s.t.Fatalf("step %d: %+v", steps, last)
		}
	}
}

// sizes returns the fields by their paths.
func (s *shop) sizes(q status.StateRequest) map[string]status.FieldSize {
	s.t.Helper()
	q.Limit = 100

	var sizes *status.StateSizes
	if q.Verb == status.CountSizes {
		for w := new(Walks); sizes == nil || q.After != ""; q.After = sizes.Next {
			sizes = s.step(w, q).Sizes
		}
	} else if sizes, _, _ = estimateSizes(s.Inspect(), q); sizes == nil {
		s.t.Fatalf("%+v is refused", q)
	}

	fields := map[string]status.FieldSize{}
	for _, f := range sizes.Fields {
		fields[f.Path] = f
	}
	return fields
}

func (s *shop) link(from, to uint64) { s.change(from, heaptest.Pointer(wordSize, to)) }

func TestTree_PagesHaveEachEntryOnceWithAPathThatShowTakes(t *testing.T) {
	s := newShop(t)
	keys := []string{"a].b", "", "$ref", "\xff", "#1", "it's", strings.Repeat("k", longestName+1)}
	for _, key := range keys {
		s.addCart(key, strings.Repeat("日", 100))
	}
	s.send(s.commit())

	var paths []string
	for q := (status.StateRequest{Path: "carts", Limit: 2}); ; {
		tree, err := Tree(s.Inspect(), q)
		if err != nil || *tree.Node.Length != uint64(len(keys)) || tree.Node.IsEntry {
			t.Fatalf("%+v, %v", tree, err)
		}
		for _, n := range tree.Children {
			if s.show(status.StateRequest{Path: n.Path, Limit: 1}, new(any)); !n.IsEntry || !n.HasChildren {
				t.Errorf("%+v", n)
			}
			paths = append(paths, n.Path)
		}
		if q.After = tree.Next; q.After == "" {
			break
		}
	}
	if slices.Sort(paths); len(paths) != len(keys) || len(slices.Compact(paths)) != len(keys) {
		t.Errorf("the pages have %q", paths)
	}

	tree, _ := Tree(s.Inspect(), status.StateRequest{Path: "carts[$ref]", Limit: 10})
	if note := tree.Children[0]; !tree.Node.IsEntry || !note.IsCut || *note.Length != 300 || string(note.Value) != `"`+strings.Repeat("日", 66)+`"` {
		t.Errorf("%+v", tree)
	}
}

func TestSearch_FindsEachMatchOnceWhileTheMapGrows(t *testing.T) {
	s := newShop(t)
	var want []string
	for i := range manyCarts {
		key, note := fmt.Sprint("cart", i), "tea"
		switch i % 100 {
		case 0:
			key += "-Änne"
			want = append(want, fmt.Sprintf("main.carts[%q]", key))
		case 1:
			note = "for äNNE"
			want = append(want, fmt.Sprintf("main.carts[%q].note", key))
		}
		s.addCart(key, note)
	}
	s.send(s.commit())

	added := 0
	got, last, steps := s.search("", "änne", func() {
		added++
		s.addCarts(fmt.Sprint("new", added, "-"), 200, "")
		s.send(s.commit())
	})
	if slices.Sort(want); !slices.Equal(got, want) || !last.Complete || steps < 3 {
		t.Errorf("%d of %d matches in %d steps; complete: %v", len(got), len(want), steps, last.Complete)
	}
}

func TestSearch_EndsInARingAndSaysWhatLiesTooDeep(t *testing.T) {
	s := newShop(t)
	first := s.addCart("first", "")
	last := first
	for i := range manyCarts {
		next := s.addCart(fmt.Sprint(i), fmt.Sprint("note ", i, "."))
		s.link(last, next)
		last = next
	}
	s.link(last, first)
	s.send(s.commit())

	if got, end, _ := s.search("", "note 11000.", func() {}); !slices.Equal(got, []string{`main.carts["11000"].note`}) || !end.Complete {
		t.Errorf("%q, %+v", got, end)
	}
	if got, end, _ := s.search("carts[first]", "note 2.", func() {}); !slices.Equal(got, []string{"main.carts[first].next.next.next.note"}) || end.Complete {
		t.Errorf("%q, %+v", got, end)
	}

	// The ring is counted once, whichever way leads into it.
	note := s.sizes(status.StateRequest{Verb: status.CountSizes})["main.carts[*].note"].Bytes
	if got := s.sizes(status.StateRequest{Verb: status.CountSizes, Path: "carts[first]"})["main.carts[first].note"]; got.Bytes != note {
		t.Errorf("the notes have %d bytes, and by the links %+v", note, got)
	}
	if got := s.sizes(status.StateRequest{})["main.carts[*].note"]; math.Abs(float64(got.Bytes)/float64(note)-1) > 0.05 {
		t.Errorf("the notes have %d bytes, and by a sample %+v", note, got)
	}
	if got := s.sizes(status.StateRequest{Path: "carts[first]"})["main.carts[first]"]; !got.IsPartial {
		t.Errorf("one call has followed all links: %+v", got)
	}
}

func TestWalks_CursorsAreRepeatedOrRefused(t *testing.T) {
	s := newShop(t)
	s.addCarts("cart", 10, "")
	s.send(s.commit())

	var w Walks
	first := status.StateRequest{Verb: status.SearchState, Name: "shop", Text: "cart", Limit: 1}
	q := first
	q.After = s.step(&w, q).Matches.Next
	if a, again := s.step(&w, q), s.step(&w, q); len(a.Matches.Matches) != 1 || a.Matches != again.Matches {
		t.Errorf("%+v, and then %+v", a.Matches, again.Matches)
	}

	expectRefusal := func(q status.StateRequest, cause string) {
		t.Helper()
		if err := w.Step(s.Inspect(), q).Error; err == nil || err.Cause != cause {
			t.Errorf("%+v: %v", q, err)
		}
	}
	expectRefusal(status.StateRequest{Verb: status.SearchState, Name: "shop", Text: "other", After: q.After}, status.BadRequest)
	expectRefusal(status.StateRequest{Verb: status.SearchState}, status.BadRequest)

	for range mostWalks {
		first.After = ""
		first.After = s.step(&w, first).Matches.Next
	}
	expectRefusal(q, status.Conflict)
	w.Forget("shop")
	expectRefusal(first, status.Conflict)
}

func TestSizes_ASampleCountsWhatEntriesShareOnce(t *testing.T) {
	s := newShop(t)
	s.addCarts("", manyCarts, strings.Repeat("x", 100))
	shared := s.allocate("main.cart", text(strings.Repeat("y", 1000)))
	common := s.declare(protocol.Writer{byte(protocol.Map), 0})
	for i := range manyCarts {
		s.changed = protocol.Writer(heaptest.Records(s.changed).Entry(common, protocol.Entry{Key: text(fmt.Sprint(i)), Element: heaptest.Pointer(0, shared)}))
	}
	s.addRoot("main.common", s.allocate(mapOfCarts, heaptest.Pointer(0, common)))
	s.addRoot("main.same", s.allocate(mapOfCarts, heaptest.Pointer(0, s.carts)))

	exact, sampled := s.sizes(status.StateRequest{Verb: status.CountSizes}), s.sizes(status.StateRequest{})
	for path, want := range map[string]uint64{"main.carts[*].note": manyCarts * (100 + wordSize), "main.common[*].note": 1000 + wordSize, "main.same": wordSize} {
		if exact[path].Bytes != want || exact[path].IsSampled || sampled[path].Bytes != want {
			t.Errorf("%s: %+v, and by a sample %+v; want %d bytes", path, exact[path], sampled[path], want)
		}
	}
	if got := sampled["main.carts"]; !got.IsSampled || got.Entries != manyCarts || !sampled[""].IsSampled || !got.MayOverlap {
		t.Errorf("%+v", got)
	}
}

func TestSizes_AreExactIfAFewStepsAreEnough(t *testing.T) {
	s := newShop(t)
	expect := func(allowed, leastCalls, mostCalls int, wantsSample bool) {
		t.Helper()
		calls := 0
		sizes, err := Sizes(status.StateRequest{Limit: 10}, func(read func(*coordinator.Inspection)) error {
			if calls++; calls > allowed {
				return context.DeadlineExceeded
			}
			read(s.Inspect())
			return nil
		})
		if err != nil || sizes.Fields[0].IsSampled != wantsSample || calls < leastCalls || calls > mostCalls {
			t.Errorf("after %d calls: %+v, %v", calls, sizes, err)
		}
	}

	s.addCarts("few", 10, "tea")
	s.send(s.commit())
	expect(100, 1, 1, false)

	s.addCarts("many", manyCarts/2, "tea")
	s.send(s.commit())
	expect(100, 3, 1+mostCountingSteps, false)
	expect(2, 3, 3, true)

	s.addCarts("too many", 5*manyCarts, "tea")
	s.send(s.commit())
	expect(100, 1, 1, true)
}

func TestBrowsing_ShowsNothingHiddenAndAnObserverNoKey(t *testing.T) {
	s := newShop(t)
	s.addCart("anna", "secret")
	s.send(s.commit())

	answers := func(path string, onlyShape bool) string {
		q := status.StateRequest{Verb: status.CountSizes, Path: path, Limit: 10, OnlyShape: onlyShape}
		tree, errOfTree := Tree(s.Inspect(), q)
		sizes, _, errOfSizes := estimateSizes(s.Inspect(), q)
		all, _ := json.Marshal([]any{tree, errOfTree, sizes, errOfSizes, new(Walks).Step(s.Inspect(), q)})
		return string(all)
	}
	if got := answers("carts", false); !strings.Contains(got, "anna") || !strings.Contains(got, "secret") {
		t.Fatal(got)
	}

	before := answers("carts", true)
	s.addCart("anna", "a longer secret")
	s.send(s.commit())
	if got := answers("carts", true); got != before || strings.Contains(got, "anna") || strings.Contains(got, "secret") {
		t.Errorf("an observer gets %s\nand before %s", got, before)
	}
	if got := answers("carts[anna]", true); got != answers("carts[bo]", true) || strings.Count(got, status.Forbidden) != 3 {
		t.Error(got)
	}

	s.hide("main.cart.note", true)
	if got := answers("carts", false) + answers("carts[anna]", false) + answers("carts[anna].note", false); strings.Contains(got, "secret") {
		t.Error(got)
	}
	if got := s.sizes(status.StateRequest{})["main.carts[*].note"]; !got.IsHidden || got.Bytes != 0 {
		t.Errorf("%+v", got)
	}
	if got, end, _ := s.search("", "secret", func() {}); len(got) > 0 || !end.HasHidden {
		t.Errorf("%q, %+v", got, end)
	}

	s.hide("main.carts", true)
	if got, _, _ := s.search("", "anna", func() {}); len(got) > 0 || strings.Contains(answers("carts", false), "anna") {
		t.Errorf("a hidden map has shown its key: %q", got)
	}
}
