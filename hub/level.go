package hub

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

const (
	// listenFor is how long a hub that has just read the ledger waits to hear of the other hubs.
	listenFor = 2 * time.Second
	// loadingFor replaces listenFor while a hub is connected, and may still be reading the ledger.
	loadingFor = 10 * time.Second
)

// hubLevels is what one hub knows about the feature levels of all. It has no clock and does no I/O;
// levelLoop feeds it. See docs/adr/feature-level.md.
//
// Standbys keep it up to date too, and a configured hub is remembered while it is away. So a hub that
// takes over in the middle of an upgrade knows the level of the one that has just stopped.
type hubLevels struct {
	name       string
	own        proto.Level
	configured int                    // hubs of the cluster; 0: any number, on an external NATS
	since      time.Time              // when this hub began to listen
	others     map[string]proto.Level // by name: the highest level that the hub understands
	loading    bool                   // a hub is connected that has not been heard
}

// A levelVerdict says which level the cluster can have.
type levelVerdict struct {
	agreed    proto.Level // all hubs are known to understand it; 0: some hub is not known
	listening bool        // a hub that has not been heard may be about to state its level
}

// observe records the hubs that are heard now. connected is how many other hubs are known to be connected.
func (x *hubLevels) observe(peers []replica.Peer, connected int) {
	heard := map[string]proto.Level{}
	for _, p := range peers {
		if level, ok := heard[p.Hub]; !ok || proto.Level(p.Level) < level { // hubs without names share one
			heard[p.Hub] = proto.Level(p.Level)
		}
	}

	if x.configured == 0 { // a hub that is away may never return
		clear(x.others)
	}
	maps.Copy(x.others, heard)
	x.loading = connected > len(x.others)
}

// verdict judges what observe has recorded.
func (x *hubLevels) verdict(now time.Time) levelVerdict {
	wait := listenFor
	if x.loading {
		wait = loadingFor
	}

	missing := len(x.others)+1 < x.configured
	v := levelVerdict{listening: (missing || x.configured == 0) && now.Sub(x.since) < wait}
	if missing || v.listening {
		return v
	}

	v.agreed = x.own
	for _, level := range x.others {
		v.agreed = min(v.agreed, level)
	}
	return v
}

// checkPeers returns an error if the cluster still runs with a hub below proto.MinLevel. logged is the cluster's level.
//
// This hub must not stay in such a cluster: as its writer it would raise the level, and so stop the other hubs.
func checkPeers(peers []replica.Peer, logged proto.Level) error {
	i := slices.IndexFunc(peers, func(p replica.Peer) bool { return proto.Level(p.Level) < proto.MinLevel })
	if i < 0 || logged >= proto.MinLevel { // in the second case, the other hub ends when it reads the level
		return nil
	}
	return fmt.Errorf("hub %s is below feature level %d: upgrade all hubs to release %s first, and start none with --max-level, "+
		"or stop all hubs before you start this release", peers[i].Hub, proto.MinLevel, proto.MinRelease)
}

// list returns the levels of this hub and of the others.
func (x *hubLevels) list() []ledger.HubLevel {
	all := []ledger.HubLevel{{Name: x.name, Level: x.own}}
	for _, name := range slices.Sorted(maps.Keys(x.others)) {
		all = append(all, ledger.HubLevel{Name: name, Level: x.others[name]})
	}
	return all
}
