//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A request that registers, defers and sets a timer sends what any write sends: a commit, and the request for its
// confirmation. bench/servers measures the CPU time, and how long it takes to inherit much.
func TestInheriting_CostsNoMessage(t *testing.T) {
	t.Parallel()
	for _, mode := range sample(t, 1, []string{"all", "one"}) {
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

// An heir reads, tries and removes its duties in batches. One by one, each would take several messages.
func TestInheriting_ABacklogGoesInBatches(t *testing.T) {
	t.Parallel()
	const timers = 4000
	s := buildCopies(t, "testdata/copies/duties").withNewState(t)
	s.sharing.Active = "one"

	c := s.start(t)
	c.expect(t, fmt.Sprint("webhooks ", timers), "ok")
	c.kill(t)

	before := s.hub.Traffic().In.Frames
	s.withEnv("FAULT=none").start(t).awaitAnswer(t, "counts", fmt.Sprint(0, timers))
	frames := s.hub.Traffic().In.Frames - before
	t.Logf("%d messages", frames)
	if frames > timers/2 {
		t.Errorf("the heir has sent %d messages for %d timers", frames, timers)
	}
}

// While a lock stalls an heir's jobs, it starts only the smallest batches. A request would queue behind all of them.
func TestInheriting_AStallPilesUpFewJobs(t *testing.T) {
	t.Parallel()
	const timers, mostInASecond = 8000, 4000
	s := buildCopies(t, "testdata/copies/duties").withNewState(t)
	s.sharing.Active = "one"

	c := s.start(t)
	c.expect(t, fmt.Sprint("webhooks ", timers), "ok")
	c.kill(t)

	heir := s.withEnv("FAULT=stall").start(t)
	heir.awaitAnswer(t, "counts", fmt.Sprint(0, timers))
	client := heir.dial(t)
	client.send("seats")
	started, err := strconv.Atoi(client.answer())
	t.Logf("%d jobs", started)
	if err != nil || started == 0 || started > mostInASecond {
		t.Errorf("the heir has started %d jobs in a stall of a second: %v", started, err)
	}
}
