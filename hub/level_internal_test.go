package hub

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

func TestHubLevels(t *testing.T) {
	type survey struct {
		at        time.Duration
		heard     map[string]uint8
		connected int
	}
	stated, mixed, onlyB := map[string]uint8{"b": 12, "c": 12}, map[string]uint8{"b": 12, "c": 11}, map[string]uint8{"b": 12}

	for name, c := range map[string]struct {
		hubs    int
		surveys []survey
		want    levelVerdict
	}{
		"single":                 {1, []survey{{}}, levelVerdict{agreed: 12}},
		"all have stated":        {3, []survey{{0, stated, 2}}, levelVerdict{agreed: 12}},
		"one is not heard yet":   {3, []survey{{0, onlyB, 1}}, levelVerdict{listening: true}},
		"one is away":            {3, []survey{{listenFor, onlyB, 1}}, levelVerdict{}},
		"one is loading":         {3, []survey{{listenFor, onlyB, 2}}, levelVerdict{listening: true}},
		"a level is remembered":  {3, []survey{{0, mixed, 2}, {time.Hour, onlyB, 1}}, levelVerdict{agreed: 11}},
		"upgraded":               {3, []survey{{0, mixed, 2}, {time.Hour, stated, 2}}, levelVerdict{agreed: 12}},
		"rolled back":            {3, []survey{{0, stated, 2}, {time.Hour, mixed, 2}}, levelVerdict{agreed: 11}},
		"external, listening":    {0, []survey{{0, onlyB, 0}}, levelVerdict{listening: true}},
		"external, old has left": {0, []survey{{0, mixed, 0}, {time.Hour, onlyB, 0}}, levelVerdict{agreed: 12}},
	} {
		start := time.Unix(1e9, 0)
		x := &hubLevels{name: "a", own: 12, configured: c.hubs, since: start, others: map[string]proto.Level{}}
		var got levelVerdict
		for _, s := range c.surveys {
			var peers []replica.Peer
			for hub, level := range s.heard {
				peers = append(peers, replica.Peer{Hub: hub, Level: level})
			}
			x.observe(peers, s.connected)
			got = x.verdict(start.Add(s.at))
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCheckPeers(t *testing.T) {
	for _, c := range []struct {
		peer, logged proto.Level
		refused      bool
	}{
		{0, 0, true}, // the first releases state no level
		{proto.MinLevel - 1, proto.MinLevel - 1, true},
		{proto.MinLevel, proto.MinLevel - 1, false},
		{proto.MinLevel - 1, proto.MinLevel, false},
	} {
		err := checkPeers([]replica.Peer{{Hub: "b", Level: uint8(proto.MaxLevel)}, {Hub: "c", Level: uint8(c.peer)}}, c.logged)
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "hub c is below feature level 11: upgrade") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
