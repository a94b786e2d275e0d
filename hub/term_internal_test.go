package hub

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/membership/members"
)

// A hub that has taken over loses a silent member within two TTLs, but not while that member may
// still trust an answer of the previous hub.
func TestTerm_SilentMemberIsLostWithinTwoTTLs(t *testing.T) {
	const ttl, life = 3 * time.Second, 1
	var roster members.Roster
	roster.Apply(&members.Decisions{Changes: []members.Changed{
		{Version: 1, Member: members.Member{Name: "dead", Life: life, Incarnation: 1, State: members.Alive}},
	}})

	began, takeover := time.Unix(1e9, 0), term{multiHub: true}
	machine := members.FromRoster(members.Config{TTL: ttl, Grace: takeover.grace(ttl)}, began, &roster)

	for elapsed := time.Duration(0); elapsed <= 2*ttl; elapsed += ttl / 10 { // as often as the authority ticks
		machine.Tick(began.Add(elapsed))
		if m, _ := machine.Member(life); m.State == members.Lost {
			if elapsed < ttl*17/10 {
				t.Errorf("the member is lost after only %v", elapsed)
			}
			return
		}
	}
	t.Error("the member is not lost after two TTLs")
}
