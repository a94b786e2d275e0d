package blackboard

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

func newRand(t *testing.T) *rand.Rand { return rand.New(rand.NewPCG(testkit.Seed(t), 0)) }

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomPlace(r *rand.Rand) Place {
	var p Place
	for range r.IntN(3) {
		from := float64(r.IntN(40)-20) / 2
		p = append(p, Interval{from, from + pick(r, 0, 0.01, 1, 3, 16, 1e9)})
	}
	return p
}

// TestFind_AgreesWithAModel searches between changes, of the same transaction and of earlier ones.
func TestFind_AgreesWithAModel(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		r, model := newRand(t), map[ID]number{}
		for range 15 {
			seed, before := r.Uint64(), model
			update(t, pick(r, b, other), func(tx *Tx) {
				r := rand.New(rand.NewPCG(seed, 0))
				model = maps.Clone(before)
				for range 6 {
					changeAtRandom(r, tx, model)
					searchAtRandom(t, r, tx, model)
				}
			})
		}
	})
}

func changeAtRandom(r *rand.Rand, tx *Tx, model map[ID]number) {
	h := number{Value: r.IntN(4), Belief: float64(r.IntN(5)) / 4, Key: pick(r, "", "a", "b"), Place: randomPlace(r)}
	ids := slices.Sorted(maps.Keys(model))
	if len(ids) > 1 {
		h.Support = ids[r.IntN(2):2]
	}

	switch choice := r.IntN(6); {
	case len(ids) > 2 && choice == 0:
		id := pick(r, ids...)
		tx.Retract(id)
		delete(model, id)
		return
	case len(ids) > 2 && choice <= 2:
		h.ID = pick(r, ids[2:]...)
		h.Level = model[h.ID].Level
		Level[int](h.Level).Change(tx, h)
	default:
		h.Level = string(pick(r, inputs, inputs, outputs))
		h.ID = Level[int](h.Level).Post(tx, h)
	}
	model[h.ID] = h
}

func searchAtRandom(t *testing.T, r *rand.Rand, tx *Tx, model map[ID]number) {
	var filters []Filter
	want := slices.DeleteFunc(slices.Collect(maps.Values(model)), func(h number) bool { return h.Level != string(inputs) })
	maybe := func(f Filter, holds func(h number) bool) {
		if r.IntN(4) == 0 {
			filters, want = append(filters, f), slices.DeleteFunc(want, func(h number) bool { return !holds(h) })
		}
	}

	key, region, lower := pick(r, "", "a"), randomPlace(r), slices.Min(append(slices.Collect(maps.Keys(model)), math.MaxUint32))
	if len(region) > 0 && r.IntN(5) == 0 {
		region[0].From = math.Inf(-1)
	}
	even := func(h number) bool { return h.Value%2 == 0 }
	maybe(WithKey(key), func(h number) bool { return h.Key == key })
	maybe(MinBelief(0.5), func(h number) bool { return h.Belief >= 0.5 })
	maybe(SupportedBy(lower), func(h number) bool { return slices.Contains(h.Support, lower) })
	maybe(Where(even), even)
	maybe(Overlapping(region), func(h number) bool {
		for i, in := range region {
			if len(h.Place) <= i || max(in.From, h.Place[i].From) > min(in.To, h.Place[i].To) {
				return false
			}
		}
		return true
	})
	slices.SortFunc(want, func(a, b number) int { return cmp.Or(cmp.Compare(b.Belief, a.Belief), cmp.Compare(a.ID, b.ID)) })

	// Best comes first, before Find has fetched all.
	best, ok, bestErr := inputs.Best(tx, filters...)
	got, err := inputs.Find(tx, filters...)
	if err != nil || bestErr != nil {
		return // Update returns it, or runs again
	}
	if !slices.EqualFunc(got, want, func(a, b number) bool { return sameJSON(a, b) }) || ok != (len(want) > 0) || ok && best.ID != want[0].ID {
		t.Errorf("%+v:\n got %v\nbest %v\nwant %v", tx.queries[len(tx.queries)-1], got, best, want)
	}
}

func TestUpdate_BadInputChangesNothing(t *testing.T) {
	posting := func(h number) func(*Tx) { return func(tx *Tx) { inputs.Post(tx, h) } }
	finding := func(filters ...Filter) func(*Tx) { return func(tx *Tx) { _, _ = inputs.Find(tx, filters...) } }
	large := Hypothesis[string]{Value: strings.Repeat("x", 16_000)}

	everywhere(t, func(t *testing.T, b, _ *Board) {
		first := post(t, b, inputs, number{Value: 1})[0]
		for want, f := range map[string]func(*Tx){
			"belief 2 is not":             posting(number{Belief: 2}),
			"belief NaN is not":           posting(number{Belief: math.NaN()}),
			"key is not UTF-8":            posting(number{Key: "\xff"}),
			"from 2 to 1":                 posting(number{Place: Span(2, 1)}),
			"to +Inf":                     posting(number{Place: Span(2, math.Inf(1))}),
			"5 dimensions":                posting(number{Place: Point(1, 2, 3, 4, 5)}),
			"which is not on the":         posting(number{Support: []ID{77_000}}),
			"rests on itself":             func(tx *Tx) { inputs.Change(tx, number{ID: first, Support: []ID{first}}) },
			first.String() + " to change": func(tx *Tx) { outputs.Change(tx, number{ID: first}) },
			"name of a level":             func(tx *Tx) { Level[int]("").Post(tx, number{}) },
			"unsupported type":            func(tx *Tx) { Level[func()]("f").Post(tx, Hypothesis[func()]{}) },
			"bytes: at most 16384":        func(tx *Tx) { Level[string]("s").Post(tx, Hypothesis[string]{Value: large.Value + large.Value}) },
			"weight of 0 or more":         func(tx *Tx) { Strategies.Post(tx, Hypothesis[Strategy]{Value: Strategy{Weight: -1}}) },
			"is not a string":             func(tx *Tx) { _, _, _ = Level[string](inputs).Get(tx, first) },
			"is not a Where with":         finding(Where(func(Hypothesis[string]) bool { return true })),
			"filter for level":            finding(Filter{}),
			"WithKey twice":               finding(WithKey("a"), WithKey("b")),
			"has the region [{NaN 1}]":    finding(Overlapping(Span(math.NaN(), 1))),
			"more than 1000 changes": func(tx *Tx) {
				for range maxStepChanges {
					inputs.Post(tx, number{})
				}
			},
			"more than 200 KiB": func(tx *Tx) {
				for range 25 {
					Level[string]("s").Post(tx, large)
				}
			},
		} {
			err := b.Update(t.Context(), func(tx *Tx) error {
				inputs.Post(tx, number{Value: 2})
				f(tx)
				return nil
			})
			if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", want, err)
			}
		}

		err := b.View(t.Context(), func(tx *Tx) error { tx.Retract(first); return nil })
		if !errors.Is(err, distgear.ErrInvalid) || len(find(t, b, inputs)) != 1 {
			t.Errorf("a view that retracts: %v; the board has %v", err, find(t, b, inputs))
		}
	})
}

func TestID_Text(t *testing.T) {
	for text, valid := range map[string]bool{"17.2": true, "1.1": true, "3.1000": true, "3.1001": false, "3.0": false, "3": false, "-1.1": false, "": false} {
		var id ID
		if err := id.UnmarshalText([]byte(text)); (err == nil) != valid || valid && id.String() != text {
			t.Errorf("%q: %v, %v", text, id, err)
		}
	}
}
