//go:build linux && amd64

package conformance

import (
	"fmt"
	"testing"
)

// Left to Go's scheduler, the request and its response would each wait for a time slice of 10 ms. The test goes by the
// quickest of many requests and by CPU time, so a busy machine does not fail it.
func TestClients_ABusyHomeAnswersWithinATimeSlice(t *testing.T) {
	repeat(t, buildProbe(t, woven, "busyhome"), 1, func(r *run) {
		r.Processes, r.Spread, r.Env = 2, []string{"main.worker"}, []string{"GOMAXPROCS=1"}
		r.execute()
		r.wantExit(0)

		var microseconds int
		if _, err := fmt.Sscanf(r.stdout.String(), "true %d", &microseconds); err != nil || microseconds >= 8000 {
			r.fatalf("got %q; want a worker in a member, and less than 8000 µs between two requests", r.stdout.String())
		}
	})
}
