package blackboard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
)

func TestWhy(t *testing.T) {
	prune := Source{Name: "prune", On: outputs.On(Undermined), Act: func(_ context.Context, tx *Tx, e Event) error { tx.Retract(e.ID); return nil }}
	everywhere(t, func(t *testing.T, b, other *Board) {
		why := func(id ID) string {
			chain, err := other.Why(t.Context(), id)
			check(t, err)

			var words []string
			for _, r := range chain {
				if r.Kind == Done {
					words = append(words, fmt.Sprintf("%s(%v)", r.Source, r.Rating))
				} else {
					words = append(words, fmt.Sprintf("%s %s", r.Kind, r.Hypothesis.Level))
				}
			}
			return strings.Join(words, ", ")
		}

		in := post(t, b, inputs, number{Value: 3}, number{Value: 7})[1]
		run(t, b, configOf(echo(), prune))
		out := find(t, b, outputs, SupportedBy(in))[0].ID
		if got, want := why(out), "(0), posted input, echo(7), posted output"; got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}

		update(t, b, func(tx *Tx) { tx.Retract(in) })
		run(t, b, configOf(echo(), prune))
		if got, want := why(out), "(0), retracted input, (0), undermined output, prune(1), retracted output"; got != want || why(0) != "" {
			t.Errorf("got %s\nwant %s", got, want)
		}
	})
}

func levelsOf(t testing.TB, b *Board) []LevelInfo {
	t.Helper()
	s, err := b.Snapshot(t.Context(), 1000)
	check(t, err)
	return s.Levels
}

func TestTrace_IsBoundedAndCanBeReplayed(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		cfg := Config{Sources: []Source{echo()}, Workers: 3, TraceLength: 48}
		ids := post(t, b, inputs, numbers(15)...)
		run(t, b, cfg)
		update(t, b, func(tx *Tx) { tx.Retract(ids[0]) })
		middle, then := run(t, b, cfg).Seq, levelsOf(t, b)
		post(t, b, inputs, numbers(3)...)
		latest := run(t, other, cfg).Seq

		all := records(t, b, "")
		if len(all) < 45 || len(all) > 48 || all[0].Seq+uint64(len(all))-1 != latest {
			t.Errorf("the trace has %d records, from %d to %d", len(all), all[0].Seq, latest)
		}

		for upTo, want := range map[uint64][]LevelInfo{0: levelsOf(t, b), middle: then} {
			for _, sources := range [][]Source{nil, cfg.Sources} {
				to := alone(t)
				check(t, other.Replay(t.Context(), to, upTo, sources...))
				if got := levelsOf(t, to); !sameJSON(got, want) {
					t.Errorf("up to %d with %d sources:\n got %+v\nwant %+v", upTo, len(sources), got, want)
				}
				if id := post(t, to, inputs, number{})[0]; id <= slices.Max(ids) {
					t.Errorf("the copy uses ID %v again", id)
				}
			}
		}

		changed := after(echo(), func(_ context.Context, tx *Tx, _ Event) error { knobs.Post(tx, number{}); return nil })
		if err := b.Replay(t.Context(), alone(t), 0, changed); !errors.Is(err, ErrDiverged) {
			t.Errorf("with another action: %v", err)
		}
		for what, err := range map[string]error{"a used board": b.Replay(t.Context(), other, 0), "a record that is gone": b.Replay(t.Context(), alone(t), 1)} {
			if !errors.Is(err, distgear.ErrInvalid) {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}
