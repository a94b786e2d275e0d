package tuples

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestAppendKey_OrdersAsTheValues(t *testing.T) {
	for typ, ascending := range map[Type][][]string{
		Bool: {{"false", ""}, {"true"}},
		Number: {
			{"-1e300"}, {"-9223372036854775808"}, {"-9223372036854775807"}, {"-9007199254740993"}, {"-9007199254740992"}, {"-1.5"}, {"-1", "-1.0"},
			{"0", "-0", "-0.0", "0e5", ""}, {"1e-9"}, {"3", "3.0", "0.3e1"}, {"9007199254740992"}, {"9007199254740993", "9007199254740993.0"},
			{"18446744073709551614"}, {"18446744073709551615"}, {"18446744073709551616"}, {"1e300"},
		},
		String: {{`""`, ""}, {`"\u0000"`}, {`"<"`, `"\u003c"`}, {`"a"`}, {`"a\""`}, {`"é"`, `"\u00e9"`}, {`"😀"`, `"\ud83d\ude00"`}},
		Time: {
			{`"0001-01-01T00:00:00Z"`, ""}, {`"1969-12-31T23:59:59.5Z"`}, {`"2026-03-01T12:00:00Z"`, `"2026-03-01T21:00:00+09:00"`},
			{`"2026-03-01T12:00:00.000000001Z"`}, {`"2026-03-01T08:00:00-05:00"`},
		},
		Length: {{"[]", "{ }", ""}, {`[[1,2]]`, `{"a":{"b":1,"c":2}}`}, {`[ "]" , null ]`}},
	} {
		var last []byte
		for i, equal := range ascending {
			first, _ := AppendKey(nil, typ, equal[0])
			for _, value := range equal {
				if key, ok := AppendKey(nil, typ, value); !ok || !bytes.Equal(key, first) {
					t.Errorf("%s is not equal to %s", value, equal[0])
				}
			}
			if i > 0 && bytes.Compare(last, first) >= 0 {
				t.Errorf("%s is not less than %s", ascending[i-1][0], equal[0])
			}
			last = first
		}
	}

	for typ, other := range map[Type]string{Null: "0", Bool: "1", Number: `"1"`, String: "1", Time: `"noon"`, Length: `"[]"`} {
		if _, ok := AppendKey(nil, typ, other); ok {
			t.Errorf("%s counts as a value of type %d", other, typ)
		}
	}
}

func TestLookup(t *testing.T) {
	const data = ` { "a\\" : "\\", "kind": 1, "Kind" : 2, "list": [ {"x": "}"}, [7, null] ], "ONLY": true } `
	for path, want := range map[string]string{
		`a\`: `"\\"`, "Kind": "2", "kind": "1", "only": "true", "list\x000\x00x": `"}"`, "list\x001\x000": "7",
		"list\x001\x001": "", "list\x002": "", "list\x00-1": "", "kind\x00x": "", "x": "",
	} {
		if got := lookup(data, path, true); got != want {
			t.Errorf("%q is %q, want %q", path, got, want)
		}
	}

	for n := range len(data) { // what is cut off must not panic
		lookup(data[:n], "list\x001\x000", true)
	}
	if got := lookup(data, "only", false); got != "" {
		t.Errorf("a name in another case is found: %s", got)
	}
}

func TestSorted_AgreesWithASlice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var list sorted
	var want []uint64

	for i := range 40_000 {
		id := r.Uint64N(3000)
		if growing := i/5000%2 == 0; !growing && len(want) > 0 {
			id = want[r.IntN(len(want))/(1+r.IntN(2)*len(want))] // any, or the first
		}
		if at, has := slices.BinarySearch(want, id); has {
			list.remove(item{id: id})
			want = slices.Delete(want, at, at+1)
		} else {
			list.add(item{id: id})
			want = slices.Insert(want, at, id)
		}

		if i%100 == 0 {
			var got []uint64
			list.ascend(item{id: id}, func(it *item) bool { got = append(got, it.id); return true })
			if at, _ := slices.BinarySearch(want, id); !slices.Equal(got, want[at:]) || len(list.front.blocks) > 2+len(want)/8 {
				t.Fatalf("step %d: %d items from %d on, want %d; in %d blocks", i, len(got), id, len(want)-at, len(list.front.blocks))
			}
		}
	}
}

// With enough items for many segments, the list keeps its order, and no segment grows beyond its limit.
func TestSorted_ManySegments(t *testing.T) {
	const count = 60_000
	r := rand.New(rand.NewPCG(3, 4))
	var list sorted
	has := make([]bool, count)
	check := func() {
		t.Helper()
		from := r.IntN(count)
		var got, want []uint64
		list.ascend(item{id: uint64(from)}, func(it *item) bool { got = append(got, it.id); return true })
		for id := from; id < count; id++ {
			if has[id] {
				want = append(want, uint64(id))
			}
		}
		tooLarge := slices.ContainsFunc(list.later, func(s laterSegment) bool { return len(s.blocks) >= maxBlocks })
		if !slices.Equal(got, want) || tooLarge || list.len > 0 && list.first().id != uint64(slices.Index(has, true)) {
			t.Fatalf("%d items from %d on, want %d; a segment is too large: %v", len(got), from, len(want), tooLarge)
		}
	}
	toggle := func(ids []int) {
		for i, id := range ids {
			if has[id] = !has[id]; has[id] {
				list.add(item{id: uint64(id)})
			} else {
				list.remove(item{id: uint64(id)})
			}
			if i%5000 == 0 {
				check()
			}
		}
	}

	toggle(r.Perm(count))
	if len(list.later) < 3 {
		t.Fatalf("only %d segments", len(list.later)+1)
	}
	ids := slices.Sorted(slices.Values(r.Perm(count)))
	toggle(ids[count/2:]) // empties the last segments
	toggle(ids[:count/4]) // and the first ones
	toggle(r.Perm(count))
	check()
}

func TestLookupDotted(t *testing.T) {
	const data = `{"a.b": {"c": 1, "d.e": [{"f.g": 2}]}, "a": {"b": {"x": 3}, "b.n": null}, "H.i": 4, "": {"": 5}}`
	for path, want := range map[string]string{
		"a.b.c": "1", "a.b.d.e.0.f.g": "2", "a.b.x": "3", "h.i": "4", "a.b.n": "", "a.b.d": "", "a.b.c.d": "", "a.b.d.e.1.f": "",
	} {
		f := Field{Path: strings.ReplaceAll(path, ".", PathSeparator), FoldCase: true, lenient: true}
		if got := f.valueIn(data); got != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
		for n := range len(data) { // what is cut off must not panic
			f.valueIn(data[:n])
		}
	}
}
