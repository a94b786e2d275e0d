package blackboard

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
)

func TestUpdate_FloodDoesNotStopOffers(t *testing.T) {
	const writers, beforeAlarm, most = 32, 500, 20_000
	everywhere(t, func(t *testing.T, b, other *Board) {
		acted := make(chan struct{})
		act := sync.OnceFunc(func() { close(acted) })
		serve(t, b, configOf(Source{Name: "alarm", On: inputs.On(Posted), Act: func(context.Context, *Tx, Event) error {
			act()
			return nil
		}}))
		wait(t, b)

		var posts atomic.Int64
		var flood sync.WaitGroup
		for range writers {
			flood.Go(func() {
				for n := posts.Add(1); n < most; n = posts.Add(1) {
					level := knobs // which triggers nothing
					if n == beforeAlarm {
						level = inputs
					}
					if err := other.Update(t.Context(), func(tx *Tx) error { level.Post(tx, number{}); return nil }); err != nil {
						t.Error(err)
						return
					}

					select {
					case <-acted:
						return
					default:
					}
				}
			})
		}
		flood.Wait()

		t.Logf("the alarm was acted on after %d further updates", posts.Load()-beforeAlarm)
		if posts.Load() >= most {
			t.Error("no offer has started while updates came")
		}
	})
}

func TestUpdate_DoesNotWaitWithoutAController(t *testing.T) {
	b := alone(t)
	for range (pagesBehind + 1) * inboxPage {
		post(t, b, knobs, number{})
	}
	if s := snapshot(t, b).Status; s.Pending != (pagesBehind+1)*inboxPage {
		t.Errorf("%+v", s)
	}

	run(t, b, configOf(echo())) // closes the gate, and must open it again
	post(t, b, knobs, number{})
}
