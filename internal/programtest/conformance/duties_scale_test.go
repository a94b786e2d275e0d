//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/testkit"
)

// A request that registers, defers and sets a timer sends what any write sends: a commit, and the request for its
// confirmation. bench/servers measures the CPU time, and how long it takes to inherit much.
func TestInheriting_CostsNoMessage(t *testing.T) {
	t.Parallel()
	for _, mode := range sampleFor(t, "TestInheriting_Deaths", 1, []string{"all", "one"}) {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s := buildChat(t, mode, "first").withNewState(t)
			s.options.Env = []string{"GOGC=off"} // a collection would send some
			c, visits := s.start(t), 0

			// The first requests fetch the locks, and a pause of the process may split a commit.
			const requests = 10
			testkit.Eventually(t, "ten requests with two messages each", func() bool {
				before := s.hub.Traffic().In.Frames
				for range requests {
					visits++
					c.expect(t, fmt.Sprintf("visit u%d 3600000", visits), fmt.Sprintf("u%d@%d", visits, c.process.Pid))
				}
				return s.hub.Traffic().In.Frames-before == 2*requests
			})
		})
	}
}
