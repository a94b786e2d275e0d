package space_test

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A sealed value has only a binary form, which an entry cannot use.
type sealed struct{ data string }

func (s sealed) MarshalBinary() ([]byte, error)  { return []byte(s.data), nil }
func (s *sealed) UnmarshalBinary(b []byte) error { s.data = string(b); return nil }

func TestWrite_ValuesThatWouldBeLost(t *testing.T) {
	type amount struct{ cents int }
	type reading struct {
		time.Time
		Celsius float64
	}
	ctx, n := t.Context(), join(t, distgear.Config{Name: "alone"})

	for _, v := range []any{amount{500}, errors.New("no room"), reading{time.Now(), 21}, []any{amount{500}}} {
		_, err := space.New[space.Tuple](n, "table").Write(ctx, space.Tuple{"result", v})
		if !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "value 1 of a tuple") {
			t.Errorf("%T: %v", v, err)
		}
	}

	_, err := space.New[sealed](n, "sealed").Write(ctx, sealed{"a"})
	is(t, err, shared.ErrInvalid)
	_, err = space.New[*url.URL](n, "links").Write(ctx, &url.URL{Host: "a"}) // no take could decode it
	is(t, err, shared.ErrInvalid)
}

// evalOnce runs the task "same" of a version whose input is of type In.
func evalOnce[In any](t *testing.T, n *distgear.Node, in In) {
	t.Helper()
	var hasRun atomic.Bool
	live := space.Eval(space.New[int](n, "results"), &distgear.Action[In, int]{Name: "one", Do: func(context.Context, In) (int, error) {
		hasRun.Store(true)
		return 1, nil
	}})
	ex := executor.Config{Durable: true, Retain: time.Millisecond}.New(n, "evaluations")

	working, stop := context.WithCancel(t.Context())
	worker := later(func() (any, error) { return nil, ex.Work(working, 1, live) })
	defer func() { stop(); _, _ = worker() }()

	testkit.Eventually(t, "that the ID is free, and the task runs", func() bool {
		future, err := executor.Submit(t.Context(), ex, live, in, executor.ID("same"))
		must(t, err)
		_, err = future.Wait(t.Context())
		must(t, err)
		return hasRun.Load()
	})
}

func TestEval_InputOfAnotherVersion(t *testing.T) {
	type first struct{ Row, Seat int }
	type second struct{ Hall, Seat, Row int }
	a := join(t, distgear.Config{Name: "a", Serve: "127.0.0.1:0"})
	b := join(t, distgear.Config{Name: "b", Hub: a.HubURL()})

	evalOnce(t, a, first{Row: 1, Seat: 2})
	evalOnce(t, b, second{Row: 1, Seat: 2})
	if count, err := space.New[int](a, "results").Count(t.Context()); count != 1 || err != nil {
		t.Errorf("%d entries, %v", count, err)
	}
}
