package space_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

type stamp struct{ time.Time }

type Optional struct{ Rank int }

type secretive struct {
	*Optional
	Kind  string
	owner string
}

// tricky has the fields of which JSON keeps least.
type tricky struct {
	No     int
	Text   string `json:",omitempty"`
	Whole  int64
	Real   float64
	Stamp  stamp
	Times  map[string]time.Time
	Trade  int `json:"t,omitempty"`
	Clock  int `json:"T,omitempty"`
	Dotted int `json:"a.b,omitempty"`
	Counts map[string]int
	Labels map[string]any
	Inner  secretive
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func randomText(r *rand.Rand) string {
	return pick(r, "", "a", "ab", "A", "a😀", "aé", "a\ufffd", "<\"\\\u2028", "a\x00") + pick(r, "", "", "b")
}

func randomTime(r *rand.Rand) time.Time {
	at := time.Date(2026, 3, 4, 5, 6, 7, r.IntN(2)*500, time.UTC).Add(time.Duration(r.IntN(2)) * time.Hour)
	return at.In(time.FixedZone("", (r.IntN(3)-1)*9*3600))
}

func randomKey(r *rand.Rand) string { return pick(r, "k", "K", "example.org/name", "a.b.c") }

func randomTricky(r *rand.Rand) tricky {
	v := tricky{
		Text: randomText(r), Whole: pick[int64](r, 0, -1, 1<<53+1, 1<<62, 1<<62+1, math.MinInt64), Real: pick(r, 0, 0.5, -1, 1<<53, 1<<62),
		Stamp: stamp{randomTime(r)}, Trade: r.IntN(2) * 7, Clock: r.IntN(2) * 7, Dotted: r.IntN(2),
		Counts: map[string]int{randomKey(r): r.IntN(2)}, Labels: map[string]any{randomKey(r): pick(r, "x", "y")},
		Inner: secretive{Optional: pick(r, nil, &Optional{1}), Kind: pick(r, "", "a")},
	}
	if r.IntN(4) > 0 {
		v.Times = map[string]time.Time{pick(r, "k", "K"): randomTime(r)}
	}
	return v
}

// A law is a pattern, and what it means in Go.
type law struct {
	pattern space.Pattern
	holds   func(tricky) bool
	order   func(a, b tricky) int // nil: as they were written
	refused bool
}

// comparison returns a random law for a field, which compare compares with v.
func comparison(r *rand.Rand, field string, v any, compare func(tricky) int, order func(a, b tricky) int) law {
	kind := r.IntN(5)
	if kind == 0 {
		order = nil
	}
	return law{
		pattern: []func(string, any) space.Pattern{space.Eq, space.AtLeast, space.Greater, space.AtMost, space.Less}[kind](field, v),
		holds:   func(e tricky) bool { c := compare(e); return []bool{c == 0, c >= 0, c > 0, c <= 0, c < 0}[kind] },
		order:   order,
	}
}

func randomLaw(r *rand.Rand) law {
	v := randomTricky(r)
	text, key := v.Text[:r.IntN(len(v.Text)+1)]+pick(r, "", "", "\xff", "\xf6"), randomKey(r)
	byText := func(a, b tricky) int { return cmp.Compare(a.Text, b.Text) }
	exact := func(n int64) *big.Float { return new(big.Float).SetInt64(n) }

	switch r.IntN(14) {
	case 0:
		l := comparison(r, "Text", text, func(e tricky) int { return cmp.Compare(e.Text, text) }, byText)
		l.refused = l.order == nil && !utf8.ValidString(text)
		return l
	case 1:
		return law{pattern: space.Prefix("Text", text), holds: func(e tricky) bool { return strings.HasPrefix(e.Text, text) }, order: byText}
	case 2:
		return law{pattern: space.Between("Text", "a", text), holds: func(e tricky) bool { return "a" <= e.Text && e.Text <= text }, order: byText}
	case 3:
		return comparison(r, "Whole", v.Real, func(e tricky) int { return exact(e.Whole).Cmp(big.NewFloat(v.Real)) },
			func(a, b tricky) int { return cmp.Compare(a.Whole, b.Whole) })
	case 4:
		return comparison(r, "Real", v.Whole, func(e tricky) int { return big.NewFloat(e.Real).Cmp(exact(v.Whole)) },
			func(a, b tricky) int { return cmp.Compare(a.Real, b.Real) })
	case 5:
		return comparison(r, "Stamp", v.Stamp, func(e tricky) int { return e.Stamp.Compare(v.Stamp.Time) },
			func(a, b tricky) int { return a.Stamp.Compare(b.Stamp.Time) })
	case 6:
		return law{pattern: space.Eq("Times", v.Times), holds: func(e tricky) bool { return maps.EqualFunc(e.Times, v.Times, time.Time.Equal) }}
	case 7:
		return comparison(r, "Trade", v.Trade, func(e tricky) int { return e.Trade - v.Trade }, func(a, b tricky) int { return a.Trade - b.Trade })
	case 8:
		parsed, _ := space.Parse(fmt.Sprint("T=", v.Clock))
		return law{pattern: parsed, holds: func(e tricky) bool { return e.Clock == v.Clock }}
	case 9:
		return law{pattern: space.Eq("a.b", v.Dotted), holds: func(e tricky) bool { return e.Dotted == v.Dotted }}
	case 10:
		return law{pattern: space.Eq("Counts."+key, 0), holds: func(e tricky) bool { n, ok := e.Counts[key]; return ok && n == 0 }}
	case 11:
		return law{pattern: space.Eq("Labels."+key, "x"), holds: func(e tricky) bool { return e.Labels[key] == "x" }}
	case 12:
		v.Inner.owner = pick(r, "", "", "bob")
		same := func(e tricky) bool {
			return e.Inner.Kind == v.Inner.Kind && (e.Inner.Optional == nil) == (v.Inner.Optional == nil)
		}
		return law{pattern: space.Eq("Inner", v.Inner), holds: same, refused: v.Inner.owner != ""}
	}
	template := tricky{Text: text, Stamp: v.Stamp, Inner: secretive{owner: pick(r, "", "", "bob")}}
	like := func(e tricky) bool { return (text == "" || e.Text == text) && e.Stamp.Equal(v.Stamp.Time) }
	return law{pattern: space.Like(template), holds: like, refused: template.Inner.owner != "" || !utf8.ValidString(text)}
}

// Random patterns have the matches, and the order, that Go's own comparisons give. They are refused if, and
// only if, JSON would change their value.
func TestPattern_AgreesWithGo(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, _ *distgear.Node) {
		for seed := range testkit.Sized[uint64](2, 6) {
			r := rand.New(rand.NewPCG(seed, 13))
			entries := make([]tricky, []int{12, 40}[seed%2]) // only the larger space has indexes
			for i := range entries {
				entries[i] = randomTricky(r)
				entries[i].No = i
			}
			s := space.New[tricky](a, fmt.Sprint("s", seed))
			_, err := s.WriteAll(t.Context(), entries)
			must(t, err)

			for range 150 {
				l := randomLaw(r)
				want := slices.DeleteFunc(slices.Clone(entries), func(e tricky) bool { return l.refused || !l.holds(e) })
				if l.order != nil {
					slices.SortStableFunc(want, l.order)
				}

				got, err := values(s.List(t.Context(), l.pattern))
				if errors.Is(err, shared.ErrInvalid) != l.refused || !slices.EqualFunc(got, want, func(a, b tricky) bool { return a.No == b.No }) {
					t.Fatalf("seed %d: %+v has %d matches, want %d, or they are in another order; error: %v", seed, l.pattern, len(got), len(want), err)
				}
			}
		}
	})
}

// Scripts write entries as text, through the gateway, which uses a space of json.RawMessage.
func TestPattern_OnEntriesOfScripts(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, _ *distgear.Node) {
		s := space.New[json.RawMessage](a, "s")
		for _, at := range []string{"2026-03-04T05:06:07Z", "2026-03-04 05:06:07Z", "2026-03-04T06:06:07+0100", "2026-03-04 07:06:07.000 +02", "2026-03-04t05:06:07z", "soon"} {
			_, err := s.Write(t.Context(), fmt.Appendf(nil, `{"at": %q, "labels": {"example.org/name": "x"}}`, at))
			must(t, err)
		}

		for text, want := range map[string]string{
			"at>2026-01-01T00:00:00Z": "5", "at<2027-01-01T00:00:00Z": "5", "at=2026-03-04T06:06:07+01:00": "5", "at>2026-03-04T05:06:07Z": "0",
			"labels.example.org/name=x": "6", `{"labels.example.org/name": "y"}`: "0",
		} {
			pattern, err := space.Parse(text)
			must(t, err)
			n, err := s.Count(t.Context(), pattern)
			expect(t, text+" "+want)(text, n, err)
		}

		_, err := space.Parse("name=M\xf6ller")
		is(t, err, shared.ErrInvalid)
	})
}
