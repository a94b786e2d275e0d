package replica

import (
	"testing"
	"time"
)

// TestShouldBatch counts the rounds into which the writer divides 200 bytes that arrive, ten at a
// time, while one round of 50 bytes is being synced.
func TestShouldBatch(t *testing.T) {
	const applyTime = 100 * time.Microsecond
	for _, c := range []struct {
		name       string
		cfg        Config
		appendTime time.Duration
		want       int
	}{
		{"a slow disk", Config{Eager: true}, 2 * time.Millisecond, 0},
		{"a fast disk", Config{Eager: true}, 200 * time.Microsecond, 4},
		{"slow replicas", Config{Replicas: 3}, 6 * time.Millisecond, 4},
		{"a remote server", Config{}, 3 * time.Millisecond, 4},
		{"memory", Config{Eager: true, Memory: true}, 2 * time.Millisecond, 20},
	} {
		l := &Ledger{cfg: c.cfg, pending: []*pendingRound{{}}}
		l.appendTime = c.appendTime
		l.inFlight = []*sentRecord{{kind: kindRound, buf: make([]byte, 50), applyTime: applyTime}}

		sent := 0
		for range 20 {
			round := l.pending[0]
			round.buf = append(round.buf, make([]byte, 10)...)
			if !l.shouldBatch() {
				l.inFlight = append(l.inFlight, &sentRecord{kind: kindRound, buf: round.buf, applyTime: applyTime})
				round.buf = nil
				sent++
			}
		}
		if sent != c.want {
			t.Errorf("%s: %d rounds were sent before the ack, want %d", c.name, sent, c.want)
		}
	}
}
