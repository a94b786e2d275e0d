package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

type pair struct {
	A int
	B float64
}

// TestRaise_SameInput: an ID stands for the value that the event was given, however it was written: by a program, or over HTTP
// (raw JSON). Another value never ran.
func TestRaise_SameInput(t *testing.T) {
	on := func(_ context.Context, _ *distgear.Run, p pair) (int, error) { return p.A, nil }
	typed := map[bool]*distgear.Event[pair, int]{false: {Name: "pair", On: on}, true: {Name: "lasting", On: on, Durable: true}}
	nodes := geartest.Nodes{Count: 2,
		Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{typed[false], typed[true]} }}
	body := func(t *testing.T, n *distgear.Node) {
		for durable, e := range typed {
			raw := &distgear.Event[json.RawMessage, json.RawMessage]{Name: e.Name}
			f, err := e.Raise(t.Context(), n, pair{1, 2}, distgear.ID(e.Name))
			if err != nil {
				t.Fatal(err)
			}
			if out, err := f.Wait(t.Context()); out != 1 || err != nil {
				t.Fatal(out, err)
			}
			for _, text := range []string{`{"A":1,"B":2}`, `{"B":2,"A":1}`, ` {"A": 1, "B": 2.0}`, `{"A":1,"B":20e-1}`, `{"B":2,"A":1,"More":0}`, `{"A":2,"B":2}`, `{"A":1,"B":2.5}`} {
				var out json.RawMessage
				f, err := raw.Raise(t.Context(), n, json.RawMessage(text), distgear.ID(e.Name))
				if err == nil {
					out, err = f.Wait(t.Context())
				}
				if same := text != `{"A":2,"B":2}` && text != `{"A":1,"B":2.5}`; same && (string(out) != "1" || err != nil) ||
					!same && (!errors.Is(err, distgear.ErrConflict) || distgear.OutcomeOf(err) != distgear.NeverRan) {
					t.Errorf("durable %v, %s: %s, %v (%v)", durable, text, out, err, distgear.OutcomeOf(err))
				}
			}
		}
	}
	t.Run("alone", func(t *testing.T) { body(t, geartest.Alone(t, nodes).Here()) })
	t.Run("nodes", func(t *testing.T) { body(t, testcluster.New(t, nodes).Here()) }) // raised where nobody handles it
}

// TestRaise_SameInput_Large: inputs that are too large for a record to display are compared by
// value, for as long as the hub keeps them.
func TestRaise_SameInput_Large(t *testing.T) {
	e := &distgear.Event[json.RawMessage, string]{Name: "large", Durable: true,
		On: func(ctx context.Context, r *distgear.Run, _ json.RawMessage) (out string, err error) {
			err = testkit.ReceiveSignal(ctx, r, "result", &out)
			return out, err
		}}
	nodes := geartest.Nodes{Count: 1,
		Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{e} }}

	body := func(t *testing.T, n *distgear.Node) {
		for _, c := range []struct {
			input, result int  // bytes
			kept          bool // the input, after the end
		}{{20 << 10, 1, true}, {40 << 10, 1, false}, {200 << 10, 1, false}, {1, 40 << 10, true}} {
			raise := func(in string, want error) *distgear.Future[string] {
				t.Helper()
				f, err := e.Raise(t.Context(), n, json.RawMessage(in), distgear.ID(fmt.Sprint("size-", c.input)))
				if !errors.Is(err, want) {
					t.Errorf("%+v, %.12s: %v, want %v", c, in, err, want)
				}
				return f
			}
			text := strings.Repeat("x", c.input)
			first, swapped, other := `{"A":1,"B":"`+text+`"}`, `{"B":"`+text+`","A":1}`, `{"A":2,"B":"`+text+`"}`

			f := raise(first, nil)
			raise(swapped, nil)
			raise(other, distgear.ErrConflict)

			if err := n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "result", Value: strings.Repeat("y", c.result)}); err != nil {
				t.Fatal(err)
			}
			if _, err := f.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}

			raise(first, nil)
			raise(other, distgear.ErrConflict)
			raise(`"(large)"`, distgear.ErrConflict) // what the record displays
			if c.kept {
				raise(swapped, nil)
			}
		}
	}
	t.Run("alone", func(t *testing.T) { body(t, geartest.Alone(t, nodes).Here()) })
	t.Run("nodes", func(t *testing.T) { body(t, testcluster.New(t, nodes).Here()) })
}

// An input that only the decoder for typed JSON reads, as the gateway sends it, is compared by value
// too.
func TestRaise_SameInput_TypedByHand(t *testing.T) {
	e := &distgear.Event[time.Time, int]{Name: "at", Durable: true,
		On: func(_ context.Context, _ *distgear.Run, at time.Time) (int, error) { return at.Day(), nil }}
	n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{e} }}).Here()

	raw := &distgear.Event[json.RawMessage, int]{Name: e.Name}
	for _, text := range []string{`"2026-03-04 05:06:07Z"`, `"2026-03-04T05:06:07Z"`} {
		in, err := userjson.Input([]byte(text), true)
		if err != nil {
			t.Fatal(err)
		}
		f, err := raw.Raise(t.Context(), n, in, distgear.ID("once"))
		if err != nil {
			t.Fatal(text, err)
		}
		if day, err := f.Wait(t.Context()); day != 4 || err != nil {
			t.Fatal(text, day, err)
		}
	}
}
