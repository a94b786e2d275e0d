package hub_test

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestReady_NeedsAMajority(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	for len(hubs) > 1 {
		writer := -1
		testkit.Eventually(t, "the running hubs are ready", func() bool {
			writer = slices.IndexFunc(hubs, (*hub.Hub).Writer)
			return writer >= 0 && !slices.ContainsFunc(hubs, func(h *hub.Hub) bool { return h.Ready(t.Context()) != nil })
		})

		hubs[writer].Close()
		if hubs[writer].Ready(t.Context()) == nil {
			t.Error("a closed hub is ready")
		}
		hubs = slices.Delete(hubs, writer, writer+1)
	}

	testkit.Eventually(t, "the last hub is not ready", func() bool { return hubs[0].Ready(t.Context()) != nil })
}
