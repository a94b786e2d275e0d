package ledger

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A hub that loads its log answers every session, also one that has expired.
func TestLease_OnlyAHubThatKnowsTheSessionRevivesIt(t *testing.T) {
	for name, c := range map[string]struct {
		frame          proto.Frame
		lapsed, renews bool
	}{
		"a loading hub prolongs":     {proto.Frame{}, false, true},
		"a loading hub revives none": {proto.Frame{}, true, false},
		"the log revives":            {proto.Frame{Epoch: 1}, true, true},
		"a full hub revives":         {proto.Frame{Full: true}, true, true},
	} {
		client := New(Config{TTL: 10 * time.Hour, Patience: 10 * time.Hour})
		client.start = client.start.Add(-2 * time.Hour)
		s := &session{id: 1, ttl: 10 * time.Hour, open: true, leaseEnd: 3 * time.Hour.Milliseconds()}
		if client.session = s; c.lapsed {
			s.leaseEnd = time.Hour.Milliseconds()
		}

		before := s.leaseEnd
		c.frame.Stamp = uint64(client.now())
		if client.updateSession(s, &c.frame); (s.leaseEnd > before) != c.renews {
			t.Errorf("%s: the lease ends at %d ms, and did at %d", name, s.leaseEnd, before)
		}
	}
}
