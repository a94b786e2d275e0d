package hub

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

// surveyEvery is how often a hub looks at the levels of the others.
const surveyEvery = 50 * time.Millisecond

// newHubLevels returns what a hub knows before it has heard another.
func (h *instance) newHubLevels() *hubLevels {
	x := &hubLevels{name: cmp.Or(h.cfg.Name, replica.Unnamed), own: h.cfg.level(), others: map[string]proto.Level{}}
	if h.server != nil {
		x.configured = max(len(h.cfg.Peers), 1)
	}
	return x
}

// level returns the highest feature level that the hub states.
func (cfg *Config) level() proto.Level { return cmp.Or(proto.Level(cfg.MaxLevel), proto.MaxLevel) }

// checkMaxLevel returns an error for a MaxLevel that this program cannot keep to.
func (cfg *Config) checkMaxLevel() error {
	if cfg.MaxLevel != 0 && (cfg.MaxLevel < int(proto.MinLevel) || cfg.MaxLevel > int(proto.MaxLevel)) {
		return fmt.Errorf("MaxLevel %d is not between %d and %d", cfg.MaxLevel, proto.MinLevel, proto.MaxLevel)
	}
	return nil
}

// levelLoop surveys the levels of the other hubs, until this hub is closed. It ends the hub if the
// cluster's level rises above its own, or another hub keeps it below proto.MinLevel.
func (h *instance) levelLoop(srv *ledgerServer) {
	if !srv.multiHub {
		return
	}
	tick := time.NewTicker(surveyEvery)
	defer tick.Stop()

	for {
		connected := 0
		if h.server != nil {
			connected = h.server.ConnectedPeers()
		}
		if err := srv.surveyLevels(srv.ledger.Peers(), connected); err != nil {
			h.end(fmt.Errorf("hub: %w", err))
			return
		}

		select {
		case <-tick.C:
		case <-srv.ledger.Done():
			if err := srv.ledger.Err(); errors.Is(err, replica.ErrLevel) {
				h.end(fmt.Errorf("hub: %w", err))
			}
			return
		case <-h.ctx.Done():
			return
		}
	}
}

// end ends the hub by itself; see Hub.Done.
func (h *instance) end(err error) {
	h.mu.Lock()
	h.err = err
	h.mu.Unlock()
	h.cancel(err)
	h.doneOnce.Do(func() { close(h.done) })
}

// surveyLevels records what was heard of the other hubs. The writer logs the level on which all agree. The error is
// that of checkPeers.
func (srv *ledgerServer) surveyLevels(peers []replica.Peer, connected int) error {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	srv.levels.observe(peers, connected)
	srv.verdict = srv.levels.verdict(time.Now())
	if srv.sessions != nil {
		srv.raiseLevel(srv.verdict.agreed)
	}
	return checkPeers(peers, srv.level())
}

// hasConverted reports whether a term that began below proto.MinLevel may admit nodes now, and otherwise takes a
// step towards that.
//
// The ledger of an earlier release first gets its snapshot, so that the old rules never apply to a log that has
// changes of this release. A new cluster first gets its final level, so that its first nodes have all features.
func (srv *ledgerServer) hasConverted() bool {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	applied := proto.Level(srv.appliedLevel.Load())
	if !srv.verdict.listening && applied >= max(proto.MinLevel, srv.verdict.agreed) && !srv.needsSnapshot.Load() {
		return true
	}

	srv.raiseLevel(srv.verdict.agreed)
	if srv.needsSnapshot.Load() {
		srv.submit(noopEntry()) // only a round begins a snapshot, and only a later one shows its end
	}
	return false
}

// level returns the cluster's level, as far as this hub has applied or submitted it. It is called
// with mu held.
func (srv *ledgerServer) level() proto.Level {
	return max(proto.Level(srv.appliedLevel.Load()), srv.submittedLevel)
}

// raiseLevel submits a level above proto.MinLevel, unless the cluster has it. If the ledger takes nothing now, the
// next survey tries again. It is called with mu held.
func (srv *ledgerServer) raiseLevel(level proto.Level) {
	if level <= max(srv.level(), proto.MinLevel) || !srv.submit(proto.AppendCluster(nil, level, time.Now().UnixMilli())) {
		return
	}

	srv.submittedLevel = level
	srv.log.Info("the cluster's feature level rises: hubs below it cannot join any more", "level", int(level))
}
