package sides

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

// adder increments one counter continuously and measures how long the hub does not answer.
type adder struct {
	stop atomic.Bool

	mu      sync.Mutex
	last    time.Time     // time of the last answer
	gap     time.Duration // longest time between two answers
	wait    time.Duration // longest time that one addition took
	acked   uint64        // additions that succeeded
	unknown uint64        // additions with an unknown outcome
	err     error
}

func (a *adder) run(ctx context.Context, c *shared.Counter) {
	for !a.stop.Load() {
		began := time.Now()
		_, err := c.Add(ctx, 1)
		now := time.Now()

		a.mu.Lock()
		switch {
		case err == nil:
			a.acked++
			a.gap, a.wait = max(a.gap, now.Sub(a.last)), max(a.wait, now.Sub(began))
			a.last = now
		case errors.Is(err, shared.ErrSessionLost), ctx.Err() != nil:
			a.unknown++
		case a.err == nil:
			a.err = err
		}
		a.mu.Unlock()

		time.Sleep(time.Millisecond)
	}
}

// adderAnswers registers the questions of the takeover rows:
//
//   - "go" starts adding, and "halt" stops it
//   - "gap" reports the longest gap and the longest wait in ms, and "reset" clears them
//   - "value" reads the counter
func adderAnswers(n *distgear.Node, answers map[string]func(string) (reply, error)) {
	a := &adder{}
	c := shared.NewCounter(n, "takeover")
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup

	state := func(string) (reply, error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		return reply{Calls: a.acked, Values: map[string]float64{
			"gap": float64(a.gap.Microseconds()) / 1e3, "wait": float64(a.wait.Microseconds()) / 1e3, "silent": float64(time.Since(a.last).Microseconds()) / 1e3, "unknown": float64(a.unknown),
		}}, a.err
	}

	answers["go"] = func(string) (reply, error) {
		_, err := c.Add(ctx, 1) // establishes the session
		a.acked, a.last = 1, time.Now()
		for range 4 {
			wg.Go(func() { a.run(ctx, c) })
		}
		return reply{}, err
	}
	answers["reset"] = func(string) (reply, error) {
		a.mu.Lock()
		a.gap, a.wait = 0, 0
		a.mu.Unlock()
		return state("")
	}
	answers["gap"] = state
	answers["halt"] = func(string) (reply, error) {
		a.stop.Store(true)
		late := time.AfterFunc(20*time.Second, cancel)
		defer late.Stop()
		wg.Wait()
		return state("")
	}
	answers["value"] = func(string) (reply, error) {
		v, err := c.Load(context.Background())
		return reply{Calls: uint64(v)}, err
	}
}
