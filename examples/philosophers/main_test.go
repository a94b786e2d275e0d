package main

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func Example() {
	main()
	// Output: meals by seat: [20 20 20 20 20]
}

// Two nodes have guests at the same seats, and no fork is ever in two hands.
func TestDinner(t *testing.T) {
	c := testcluster.New(t, geartest.Nodes{Count: 2})
	var hands [seats]atomic.Int32
	eat := func(seat int) {
		for _, fork := range []int{seat, (seat + 1) % seats} {
			if hands[fork].Add(1) > 1 {
				t.Errorf("fork %d is used twice", fork)
			}
		}
		runtime.Gosched()
		hands[seat].Add(-1)
		hands[(seat+1)%seats].Add(-1)
	}

	var nodes sync.WaitGroup
	for i := range 2 {
		nodes.Go(func() {
			if err := dinner(t.Context(), c.Node(c.Name(i)), eat); err != nil {
				t.Error(err)
			}
		})
	}
	nodes.Wait()
}
