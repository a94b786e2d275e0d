package space_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

type color int

func (c color) MarshalText() ([]byte, error) { return []byte([]string{"red", "green"}[c]), nil }

func (c *color) UnmarshalText(text []byte) error {
	if *c = 0; string(text) == "green" {
		*c = 1
	}
	return nil
}

type place struct{ X, Y int }

type Base struct{ Owner string }

type rich struct {
	Base
	No     int    `json:"no"`
	Text   string `json:"text,omitempty"`
	Big    uint64 `json:",omitempty"`
	Share  float32
	Done   bool `json:",omitempty"`
	At     time.Time
	Limit  *int `json:",omitempty"`
	Place  place
	Tags   []string
	Labels map[string]int
	Color  color
	Quoted int64 `json:",string"`
	Raw    []byte
	Extra  any
	Corner *sparse `json:",omitempty"`
	Path   []sparse
}

// sparse has zero values that are missing in its JSON, and that are not those of JSON.
type sparse struct {
	X      int    `json:",omitempty"`
	Color  color  `json:",omitempty"`
	Quoted int    `json:",omitempty,string"`
	Pair   [2]int `json:",omitzero"`
}

func TestPattern_Matches(t *testing.T) {
	t.Parallel()
	noon, tokyo := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), time.FixedZone("", 9*3600)
	entries := []rich{
		{No: 0},
		{No: 1, Text: "a<b", Big: math.MaxUint64, Share: 0.1, At: noon.In(tokyo), Limit: new(0), Tags: []string{"x"}, Labels: map[string]int{"k": 0}, Extra: "7", Corner: &sparse{}},
		{No: 2, Text: "ab", Big: math.MaxUint64 - 1, Done: true, At: noon.Add(time.Hour), Place: place{1, 0}, Tags: []string{"x", "y"}, Color: 1, Quoted: 5, Path: []sparse{{}}, Corner: &sparse{1, 1, 1, [2]int{1, 1}}},
		{No: 3, Base: Base{"ann"}, Text: "b", Share: -2, Limit: new(4), Place: place{1, 2}, Labels: map[string]int{"K": 1}, Raw: []byte{1}, Extra: 7.0},
	}

	cases := []struct {
		patterns []space.Pattern
		want     string
	}{
		{p(space.Pattern{}), "0123"},
		{p(space.Eq("No", 0)), "0"},
		{p(space.Eq("no", 2.0)), "2"},
		{p(space.Eq("Text", "")), "0"},
		{p(space.Eq("text", "a<b")), "1"},
		{p(space.Eq("Done", false)), "013"},
		{p(space.Eq("Big", uint64(math.MaxUint64))), "1"},
		{p(space.Eq("Share", 0.1)), "1"},
		{p(space.Eq("Share", float32(0.1))), "1"},
		{p(space.Eq("At", noon)), "1"},
		{p(space.Eq("Limit", nil)), "02"},
		{p(space.Eq("Limit", 0)), "1"},
		{p(space.Eq("Owner", "ann")), "3"},
		{p(space.Eq("Place", place{1, 0})), "2"},
		{p(space.Eq("Place.X", 1)), "23"},
		{p(space.Eq("Tags", []string{"x"})), "1"},
		{p(space.Eq("Tags", nil)), "03"},
		{p(space.Eq("Tags.1", "y")), "2"},
		{p(space.Eq("Tags.1", "")), ""},
		{p(space.Eq("Labels.k", 0)), "1"},
		{p(space.Eq("Labels.k", 1)), ""},
		{p(space.Eq("Labels", map[string]int{"K": 1})), "3"},
		{p(space.Eq("Labels", nil)), "02"},
		{p(space.Eq("Color", color(1))), "2"},
		{p(space.Eq("Color", 1)), "2"},
		{p(space.Eq("Quoted", 5)), "2"},
		{p(space.Eq("Raw", []byte{1})), "3"},
		{p(space.Eq("Raw", nil)), "012"},
		{p(space.Eq("Extra", 7)), "3"},
		{p(space.Eq("Extra", nil)), "02"},
		{p(space.Eq("Extra", []int(nil))), "02"},
		{p(space.Eq("Corner.X", 0)), "1"},
		{p(space.Eq("Corner", &sparse{})), "1"},
		{p(space.Eq("Corner.Color", color(0))), "1"},
		{p(space.Eq("Path", []sparse{{}})), "2"},
		{p(space.Eq("Path.0.Quoted", 0)), "2"},
		{p(space.Less("Corner.X", 5)), "12"},
		{p(space.AtMost("No", 5), space.Like(rich{}, "No")), "0"},
		{p(space.Eq("No", 1), space.Eq("No", 2)), ""},

		{p(space.AtLeast("Share", -5)), "3021"},
		{p(space.Greater("Share", 0)), "1"},
		{p(space.Less("No", 1.5)), "01"},
		{p(space.AtMost("Limit", 9)), "13"},
		{p(space.Between("No", 1, 2)), "12"},
		{p(space.Between("No", 2, 1)), ""},
		{p(space.Greater("No", 0), space.Less("No", 3), space.AtMost("No", 9)), "12"},
		{p(space.Greater("Big", 0)), "21"},
		{p(space.AtLeast("At", noon.In(tokyo)), space.Eq("Place.Y", 0)), "12"},
		{p(space.Prefix("Text", "a")), "12"},
		{p(space.Prefix("Text", "")), "0123"},
		{p(space.Less("Text", "")), ""},
		{p(space.AtLeast("Done", false)), "0132"},

		{p(space.Like(rich{Place: place{X: 1}})), "23"},
		{p(space.Like(&rich{Place: place{X: 1}}, "Place.Y")), "2"},
		{p(space.Like(rich{Limit: new(0)})), "1"},
		{p(space.Like(rich{}, "Limit", "Done")), "0"},
		{p(space.Like(rich{Tags: []string{"x"}}, "Tags")), "1"},
		{p(space.Where(func(r rich) bool { return r.No%2 == 1 }), space.AtLeast("Share", -5)), "31"},
	}

	// Only the larger space has indexes.
	n := join(t, distgear.Config{})
	for _, copies := range []int{1, 8} {
		for i, c := range cases {
			s := space.New[rich](n, fmt.Sprint(copies, " ", i))
			for range copies {
				_, err := s.WriteAll(t.Context(), entries)
				must(t, err)
			}

			found, err := s.List(t.Context(), c.patterns...)
			got := ""
			for _, e := range found {
				if no := fmt.Sprint(e.Value.No); !strings.Contains(got, no) {
					got += no
				}
			}
			if got != c.want || len(found) != copies*len(c.want) || err != nil {
				t.Errorf("%+v matches %d entries, %q, want %q: %v", c.patterns, len(found), got, c.want, err)
			}
		}
	}
}

func p(patterns ...space.Pattern) []space.Pattern { return patterns }

func TestPattern_Faults(t *testing.T) {
	t.Parallel()
	s := space.New[rich](join(t, distgear.Config{}), "s")
	_, err := s.Write(t.Context(), rich{})
	must(t, err)
	type loop struct{ Next *loop }
	cycle := &loop{}
	cycle.Next = cycle

	for want, pattern := range map[string]space.Pattern{
		`has no field "Nr"; it has Owner, No, Text`:    space.Eq("Nr", 1),
		`a int has no field "X"`:                       space.Eq("No.X", 1),
		`"" is not the name of a field`:                space.Eq("", 1),
		"field No is a int, and is compared with the":  space.Eq("No", "1"),
		"which is never nil":                           space.Eq("No", nil),
		"named by their positions":                     space.Eq("Tags.first", "x"),
		"field Place has no order":                     space.AtLeast("Place", place{}),
		"field Quoted has no order":                    space.AtLeast("Quoted", 1),
		"cannot be between a int and a string":         space.Between("Extra", 1, "2"),
		"NaN":                                          space.Eq("Share", math.NaN()),
		"more than 64 values":                          space.Eq("Tags", make([]string, 1e6)),
		"nested too deeply":                            space.Eq("Extra", cycle),
		"must be a struct of the space's type":         space.Like(item{}),
		"it is a func(space_test.item) bool":           space.Where(func(item) bool { return true }),
		"Match is for tuples, and the space is of spa": space.Match(1),
	} {
		_, _, err := s.TryTake(t.Context(), pattern)
		if is(t, err, shared.ErrInvalid); !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
	expect(t, "1")(s.Count(t.Context()))
}

func TestTuple(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), join(t, distgear.Config{})
	s := space.New[space.Tuple](n, "tuples")
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	_, err := s.WriteAll(ctx, []space.Tuple{{"a", 0}, {"a", ""}, {"a", false}, {"a", nil}, {"a"}, {"a", 2.0, noon, place{1, 2}}, {}})
	must(t, err)

	for want, pattern := range map[string]space.Pattern{
		`[["a",0]]`:     space.Match("a", 0),
		`[["a",""]]`:    space.Match("a", space.AnyString),
		`[["a",false]]`: space.Match(space.Any, space.AnyBool),
		`[["a",null]]`:  space.Match("a", nil),
		`[["a"]]`:       space.Match("a"),
		`[[]]`:          space.Match(),
		`[]`:            space.Match(space.AnyNumber),
		`[["a",0],["a",""],["a",false],["a",null]]`: space.Match("a", space.Any),
	} {
		found, err := values(s.List(ctx, pattern))
		text, _ := json.Marshal(found)
		expect(t, want)(string(text), err)
	}

	long, err := s.Take(ctx, space.Match("a", 2, noon.Local(), place{1, 2}), space.Greater("1", 1))
	must(t, err)
	var at time.Time
	var where place
	must(t, long.Scan(nil, nil, &at, &where))
	short, err := s.Take(ctx)
	expect(t, "int float64 true {1 2}")(fmt.Sprintf("%T %T", short[1], long[1]), at.Equal(noon), where, err)
	is(t, short.Scan(&at, nil), shared.ErrInvalid)
}

func TestVersions_LoseNothing(t *testing.T) {
	type old struct {
		ID    int
		Place struct{ X int }
	}
	type keeping struct {
		ID    int
		Place struct{ X int }
		space.Unknown
	}
	type recent struct {
		ID    int
		Place place
		Note  string
	}

	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx := t.Context()
		olds, keepers, recents := space.New[old](a, "s"), space.New[keeping](a, "s"), space.New[recent](b, "s")
		_, err := olds.Write(ctx, old{ID: 1})
		must(t, err)
		expect(t, "{1 {0 0} }")(recents.Take(ctx, space.Eq("Note", ""), space.Less("Place.Y", 1)))

		_, err = recents.Write(ctx, recent{2, place{3, 4}, "kept"})
		must(t, err)
		entries, err := olds.List(ctx, space.Eq("ID", 2))
		must(t, err)
		_, err = olds.Replace(ctx, entries[0], old{ID: 3})
		must(t, err)
		expect(t, "{3 {0 4} kept}")(recents.Read(ctx))

		taken, err := keepers.Take(ctx)
		must(t, err)
		taken.Place.X = 9
		_, err = keepers.Write(ctx, taken)
		must(t, err)
		expect(t, "{3 {9 4} kept}")(recents.Read(ctx))

		_, err = space.New[*keeping](a, "s").Take(ctx)
		is(t, err, shared.ErrInvalid)

		// An entry that does not fit stays, at its place.
		_, err = recents.Write(ctx, recent{ID: 4})
		must(t, err)
		misfits := space.New[struct{ ID string }](a, "s")
		_, err = misfits.TakeUpTo(ctx, 2)
		is(t, err, shared.ErrInvalid)
		_, err = misfits.Claim(ctx, 0)
		is(t, err, shared.ErrInvalid)
		expect(t, "[{3 {9}} {4 {0}}]")(values(olds.List(ctx)))
	})
}
