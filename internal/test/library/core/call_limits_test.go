package core_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// TestCall_Times: an action has the time that its Timeout says, at another node too, or it is ErrInvalid.
func TestCall_Times(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	type action = distgear.Action[int, time.Duration]
	left := &action{Name: "left", Do: func(ctx context.Context, _ int) (time.Duration, error) {
		at, _ := ctx.Deadline()
		return time.Until(at), nil
	}}
	c := testcluster.New(t, geartest.Nodes{Count: 1,
		Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{left} }})
	const most = 49 * 24 * time.Hour
	for range 50 {
		a := &action{Name: "left", Timeout: time.Minute + time.Duration(r.Int64N(int64(2*most)))}
		a.QueueTimeout = max(time.Minute, time.Duration(r.Int64()>>r.IntN(24))) // also what no clock can count to
		got, err := a.Call(t.Context(), c.Here(), distgear.Any(), 0)
		switch {
		case a.Timeout > most+24*time.Hour && !errors.Is(err, distgear.ErrInvalid):
			t.Errorf("Timeout %v: %v, %v", a.Timeout, got, err)
		case a.Timeout <= most && (err != nil || got > a.Timeout+time.Millisecond || got < a.Timeout-time.Minute):
			t.Errorf("Timeout %v, Queue %v: there are %v, %v", a.Timeout, a.QueueTimeout, got, err)
		}
	}
	for what, bad := range map[string]*action{"Timeout below zero": {Timeout: -1}, "Queue": {QueueTimeout: -1}, "Retries": {Retries: -1}, "Timeout": {Timeout: math.MaxInt64}} {
		bad.Name = "left"
		if _, err := bad.Call(t.Context(), c.Here(), distgear.Any(), 0); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
		if err := bad.Send(t.Context(), c.Here(), distgear.Any(), 0); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("sent, %s: %v", what, err)
		}
	}
}

// TestRetryAfter: an action that asks for another try in a month is tried then, not before.
func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := distgear.Join(t.Context(), distgear.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = n.Leave(context.Background()) }() // the context of the test is over then
		for _, wait := range []time.Duration{1500 * time.Microsecond, time.Hour, 30 * 24 * time.Hour, 400 * 24 * time.Hour} {
			tries := 0
			a := &distgear.Action[int, int]{Name: fmt.Sprintf("later-%d", wait), Retries: 1, Do: func(context.Context, int) (int, error) {
				if tries++; tries == 1 {
					return 0, distgear.RetryAfter(distgear.Clean(errors.New("not now")), wait)
				}
				return tries, nil
			}}
			if err := n.Handle(a); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			got, err := a.Call(t.Context(), n, distgear.Any(), 0)
			if took := time.Since(began); got != 2 || err != nil || took < wait || took > wait+wait/2+time.Second {
				t.Errorf("after %v: %d, %v, tried again after %v", wait, got, err, took)
			}
		}
	})
}
