package hub_test

import (
	"sync"
	"testing"

	"github.com/distgear/distgear/shared"
)

// A gateway asks the hub for each of its clients.
func TestInspect_ManyAtOnce(t *testing.T) {
	t.Parallel()
	n, err := newSecuredHub(t).start().join("gateway", "secret", "")
	succeed(t, err)

	var asking sync.WaitGroup
	for range 100 {
		asking.Go(func() {
			if _, err := shared.Cycles(within(t), n); err != nil {
				t.Error(err)
			}
		})
	}
	asking.Wait()
}
