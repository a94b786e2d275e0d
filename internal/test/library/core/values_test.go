package core_test

import (
	"context"
	"errors"
	"math"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// A result that cannot be delivered is not made again: the next one would be as bad. So it is with an input that is computed late.
func TestUndeliverableValues(t *testing.T) {
	var ran atomic.Int32
	retried := func(name string, result func() any) *distgear.Action[string, any] {
		return &distgear.Action[string, any]{Name: name, Idempotent: true, Retries: 1000, Do: func(context.Context, string) (any, error) {
			ran.Add(1)
			return result(), nil
		}}
	}
	giant := strings.Repeat("x", 64<<20+1)
	large := retried("large", func() any { return giant })
	number := retried("number", func() any { return math.NaN() })
	channel := retried("channel", func() any { return make(chan int) })
	wanted := map[*distgear.Action[string, any]]string{large: "the result has 67108866 bytes encoded", number: "JSON has no such number", channel: "chan int cannot be sent"}
	nested := &distgear.Event[string, string]{Name: "nested", On: func(context.Context, *distgear.Run, string) (string, error) {
		ran.Add(1)
		return giant, nil
	}}
	planned := &distgear.Event[string, string]{Name: "planned", On: func(ctx context.Context, r *distgear.Run, name string) (string, error) {
		p := distgear.Plan{Name: "p"}
		switch name {
		case "input":
			large.StepFunc(&p, distgear.Any(), func() (string, error) {
				ran.Add(1)
				return giant, nil
			})
		case "nested":
			nested.Step(&p, distgear.Any(), "")
		default:
			for a := range wanted {
				if a.Name == name {
					a.Step(&p, distgear.Any(), "")
				}
			}
		}
		return "", r.Do(ctx, &p)
	}}
	durable := &distgear.Event[string, any]{Name: "durable", Durable: true, On: func(_ context.Context, _ *distgear.Run, size string) (any, error) {
		ran.Add(1)
		if size == "large" {
			return giant, nil
		}
		return math.NaN(), nil
	}}
	handlers := func(*distgear.Node) []distgear.Handler {
		return []distgear.Handler{large, number, channel, nested, planned, durable}
	}

	check := func(t *testing.T, what, want string, err error) {
		t.Helper()
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) || ran.Load() != 1 {
			t.Errorf("%s: it ran %d times: %v\nwant …%s…", what, ran.Load(), err, want)
		}
		ran.Store(0)
	}
	body := func(t *testing.T, c *geartest.Cluster) {
		for a, want := range wanted {
			_, err := a.Call(t.Context(), c.Here(), distgear.On(c.Name(0)), "")
			check(t, "a call of "+a.Name, want, err)
		}
		for name, want := range map[string]string{
			"large": wanted[large], "number": wanted[number], "channel": wanted[channel], "nested": "the result has 67108866 bytes", "input": "input of large has 67108866 bytes",
		} {
			f, err := planned.Raise(t.Context(), c.Here(), name)
			if err == nil {
				_, err = f.Wait(t.Context())
			}
			check(t, "a step: "+name, want, err)
		}
	}
	t.Run("alone", func(t *testing.T) {
		c := geartest.Alone(t, geartest.Nodes{Handlers: handlers})
		body(t, c)
		for size, want := range map[string]string{"large": "the result has 67108866 bytes encoded", "": "JSON has no such number"} {
			f, err := durable.Raise(t.Context(), c.Here(), size)
			if err == nil {
				_, err = f.Wait(t.Context())
			}
			check(t, "a durable event", want, err)
		}
	})
	t.Run("nodes", func(t *testing.T) {
		body(t, testcluster.New(t, geartest.Nodes{Count: 1, Handlers: handlers}))
	})
}

// An input that cannot be sent is refused at once, whatever Retries says.
func TestCall_InputThatCannotBeSent(t *testing.T) {
	var encoded atomic.Int32
	a := &distgear.Action[any, string]{Name: "a", Idempotent: true, Retries: 1000, Do: func(context.Context, any) (string, error) { return "", nil }}
	n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{a} }}).Here()
	for _, size := range []int{-1, distgear.MaxPayload} {
		_, err := a.Call(t.Context(), n, distgear.On(n.Name()), counted{&encoded, size})
		if !errors.Is(err, distgear.ErrInvalid) || encoded.Swap(0) != 1 {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// counted counts how often it is encoded, as so many bytes; -1 fails.
type counted struct {
	times *atomic.Int32
	size  int
}

func (c counted) MarshalText() ([]byte, error) {
	c.times.Add(1)
	if c.size < 0 {
		return nil, errBoom
	}
	return make([]byte, c.size), nil
}

type (
	cents    struct{ amount int64 } //nolint:unused // the type is refused for this field
	endpoint struct {
		*url.URL
		Weight int
	}
)

// A handler whose values would be lost on their way is refused by name, with all its faults.
func TestHandle_TypesThatCannotTravel(t *testing.T) {
	err := geartest.Alone(t, geartest.Nodes{}).Here().Handle(
		&distgear.Action[cents, endpoint]{Name: "pay", Do: func(context.Context, cents) (endpoint, error) { return endpoint{}, nil }},
		&distgear.Event[chan int, struct{ F func() }]{Name: "tell", On: func(context.Context, *distgear.Run, chan int) (struct{ F func() }, error) { panic("not reached") }},
	)
	for _, want := range []string{
		"pay: its input: codec: core_test.cents would arrive empty", "its result: codec: core_test.endpoint would arrive without Weight",
		"tell: its input: codec: chan int cannot be sent", "its field F is a func()",
	} {
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v\nwant …%s…", err, want)
		}
	}
}

// reading has a field that is declared not to travel.
type reading struct {
	Celsius float64
	at      time.Time `json:"-"`
}

// What works alone only because values stay in the process is found there with EncodeAll, as it is on nodes.
func TestEncodeAll(t *testing.T) {
	now := time.Now()
	read := &distgear.Action[string, reading]{Name: "read", Do: func(context.Context, string) (reading, error) { return reading{20, now}, nil }}
	page := &distgear.Action[string, string]{Name: "page", Do: func(context.Context, string) (string, error) { return strings.Repeat("x", distgear.MaxPayload+1), nil }}
	broken := &distgear.Action[float64, bool]{Name: "broken", Do: func(_ context.Context, x float64) (bool, error) { return math.IsNaN(x), nil }}
	nodes := geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{read, page, broken} }}
	encoded := nodes
	encoded.EncodeAll = true

	for name, c := range map[string]struct {
		cluster *geartest.Cluster
		works   bool
	}{
		"alone": {geartest.Alone(t, nodes), true}, "alone, with EncodeAll": {geartest.Alone(t, encoded), false}, "nodes": {testcluster.New(t, nodes), false},
	} {
		ctx, here, on := t.Context(), c.cluster.Here(), distgear.On(c.cluster.Name(0))
		got, err := read.Call(ctx, here, on, "")
		if err != nil || got.Celsius != 20 || got.at.IsZero() == c.works {
			t.Errorf("%s: an unexported field is %v, %v", name, got.at, err)
		}
		if _, err := page.Call(ctx, here, on, ""); (err == nil) != c.works {
			t.Errorf("%s: a result that is too large: %v", name, err)
		}
		if _, err := broken.Call(ctx, here, on, math.NaN()); err == nil {
			t.Errorf("%s: an input that JSON does not have: %v", name, err)
		}
	}
}
