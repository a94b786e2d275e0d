package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/machine/program"
)

func TestPacer_FollowsTheQueueAndNotTheDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const distance = 80 * time.Millisecond
		p := pacer{limit: firstPace}
		var probes []int
		expect := func(want int, roundTrip time.Duration) {
			t.Helper()
			for range 100 {
				for !p.isFull() {
					probes = append(probes, p.recordWrite(p.writeSize()))
				}
				p.recordAnswer(probes[0], roundTrip)
				probes = probes[1:]
			}
			if p.limit != want {
				t.Errorf("after round trips of %v the limit is %d, want %d", roundTrip, p.limit, want)
			}
		}

		expect(program.Window, distance)
		expect(leastPace, distance+2*queueTarget)
		expect(program.Window, distance)

		p.answeredAt = p.answeredAt.Add(-2 * paceExpiry)
		if p.recordWrite(probeSize); p.limit != firstPace {
			t.Errorf("after a pause the limit is %d", p.limit)
		}
	})
}
