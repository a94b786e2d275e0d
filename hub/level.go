package hub

import (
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
	// signWithin is how long a hub that states no level may take to show a sign of
	// proto.LevelTransactions. It shows one when it has started.
	signWithin = 3 * time.Second
	// lateSignWithin replaces signWithin once the cluster has that level. A hub may need
	// ownCopyTimeout to start, and features that are in use must not be refused meanwhile.
	lateSignWithin = ownCopyTimeout + 10*time.Second
)

// hubLevels is what one hub knows about the feature levels of all. It has no clock and does no I/O;
// levelLoop feeds it. See docs/adr/feature-level.md.
//
// Standbys keep it up to date too, and a configured hub is remembered while it is away. So a hub that
// takes over in the middle of an upgrade knows the level of the one that has just stopped.
type hubLevels struct {
	name       string
	own        proto.Level
	configured int       // hubs of the cluster; 0: any number, on an external NATS
	since      time.Time // when this hub began to listen
	others     map[string]*otherHub
	loading    bool // a hub is connected that has not been heard
}

// otherHub is a hub that has been heard.
type otherHub struct {
	level       proto.Level // 0: it states none, and has shown no sign yet
	silentSince time.Time   // since when it has been heard without a level; zero if it states one, or is away
}

// A levelVerdict says which level the cluster can have, and what becomes of operations above it.
type levelVerdict struct {
	agreed proto.Level // all hubs are known to understand it; 0: some hub is not known

	listening bool     // the hubs may yet agree on proto.LevelHistory, which must precede all operations
	undecided bool     // a hub may be of proto.LevelFirst; its sign is still awaited
	first     []string // the hubs of proto.LevelFirst, sorted
}

// observe records the hubs that are heard now. signs has the hubs that are known to be connected, and
// is true for those that show a sign of proto.LevelTransactions. logged is the cluster's level.
func (x *hubLevels) observe(now time.Time, peers []replica.Peer, signs map[string]bool, logged proto.Level) {
	heard := map[string]proto.Level{}
	for _, p := range peers {
		if level, ok := heard[p.Hub]; !ok || proto.Level(p.Level) < level { // hubs without names share one
			heard[p.Hub] = proto.Level(p.Level)
		}
	}

	for name, o := range x.others {
		if _, ok := heard[name]; ok {
			continue
		}
		if o.silentSince = (time.Time{}); x.configured == 0 || o.level == 0 {
			delete(x.others, name)
		}
	}
	for name, level := range heard {
		if x.others[name] == nil {
			x.others[name] = &otherHub{}
		}
		x.others[name].observe(now, level, signs[name], logged)
	}

	x.loading = false
	for name := range signs {
		x.loading = x.loading || x.configured > 0 && x.others[name] == nil
	}
}

func (o *otherHub) observe(now time.Time, stated proto.Level, sign bool, logged proto.Level) {
	if stated != 0 {
		*o = otherHub{level: stated}
		return
	}

	if o.silentSince.IsZero() { // it has started, maybe as another release
		*o = otherHub{silentSince: now}
	}
	patience := signWithin
	if logged >= proto.LevelTransactions {
		patience = lateSignWithin
	}
	switch {
	case sign:
		o.level = proto.LevelTransactions
	case o.level == 0 && now.Sub(o.silentSince) >= patience:
		o.level = proto.LevelFirst
	}
}

// verdict judges what observe has recorded.
func (x *hubLevels) verdict(now time.Time) (v levelVerdict) {
	v.agreed = x.own
	for _, name := range slices.Sorted(maps.Keys(x.others)) {
		level := x.others[name].level
		v.agreed = min(v.agreed, level)
		v.undecided = v.undecided || level == 0
		if level == proto.LevelFirst {
			v.first = append(v.first, name)
		}
	}

	wait := listenFor
	if x.loading {
		wait = loadingFor
	}
	missing := len(x.others)+1 < x.configured
	waiting := (missing || x.configured == 0) && now.Sub(x.since) < wait

	v.listening = waiting && v.agreed >= proto.LevelHistory
	v.undecided = v.undecided || waiting
	if missing || waiting {
		v.agreed = 0
	}
	return v
}

// list returns the levels of this hub and of the others.
func (x *hubLevels) list() []ledger.HubLevel {
	all := []ledger.HubLevel{{Name: x.name, Level: x.own}}
	for _, name := range slices.Sorted(maps.Keys(x.others)) {
		all = append(all, ledger.HubLevel{Name: name, Level: x.others[name].level})
	}
	return all
}
