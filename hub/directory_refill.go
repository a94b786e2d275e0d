package hub

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// problemDamage is the kind of the problems that damaged files cause.
const problemDamage = "damage"

const refillAdvice = "start both other hubs: this one then copies their data. If one of them is lost or damaged too, " +
	"the last changes may be lost: to accept that, start this hub with an empty directory"

// damageState is what a hub knows of damage to its store. The zero value knows of none.
type damageState struct {
	handling sync.Mutex // held from the confirmation of damage until the store is open again
	cause    atomic.Pointer[error]
}

// current returns why the store is closed, or nil.
func (s *damageState) current() error {
	if cause := s.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// reportDamage records that the store of a hub of three must not be used. The other hubs learn of it
// from ownProblems, also while this one has not started.
func (h *instance) reportDamage(cause error) {
	h.damage.cause.Store(&cause)
	h.log.Error("this hub's copy of the ledger is damaged: the hub does not vote until it has copied the data of the others", "dir", h.cfg.Dir, "err", cause)
}

// handleDamage closes the store of a running hub. A single hub ends; one of three is refilled. The
// caller holds damage.handling.
func (h *instance) handleDamage(cause error) {
	if h.peers == nil {
		// What the hub acknowledged from now on would follow a gap in its log, and could not be replayed.
		h.damage.cause.Store(&cause)
		_ = h.server.Suspend() // the hub ends in any case
		err := fmt.Errorf("hub: directory %s: %w", h.cfg.Dir, hubdir.Incomplete(cause))
		h.log.Error("this hub stops, because its files are damaged", "err", err)
		h.end(err)
		return
	}

	h.reportDamage(cause)
	if err := h.refill(); err != nil && h.ctx.Err() == nil {
		h.log.Error("this hub stops, because it cannot replace its damaged files", "err", err)
		h.end(fmt.Errorf("hub: directory %s: it is damaged: %w: %w", h.cfg.Dir, cause, err))
	}
}

// refill replaces the store of a running hub by an empty one, which NATS fills. Nodes stay connected.
func (h *instance) refill() error {
	if err := h.server.Suspend(); err != nil {
		return err
	}
	if err := h.peers.awaitWitnesses(h.ctx); err != nil {
		return err
	}
	if err := h.setAside(); err != nil {
		return err
	}
	return h.server.Resume()
}

// setAside moves the damaged store out of the way.
func (h *instance) setAside() error {
	if err := h.dir.SetAside(); err != nil {
		return err
	}

	cause, aside := h.damage.current(), filepath.Join(h.cfg.Dir, hubdir.AsideName)
	h.damage.cause.Store(nil)
	h.log.Warn("the damaged files are set aside, and this hub copies the data of the others", "folder", aside)
	h.problems.set(problemDamage, ledger.Problem{
		Text:   fmt.Sprintf("its files were damaged, and it has replaced them with the data of the other hubs: %v", cause),
		Remedy: "check its disk, and delete " + aside, Warning: true,
	})
	return nil
}

// salvage replaces the damaged store of a single hub by what can be used of it.
func (h *instance) salvage() error {
	last, err := h.dir.Salvage()
	if err != nil {
		return err
	}

	aside := filepath.Join(h.cfg.Dir, hubdir.AsideName)
	h.log.Warn("the directory was salvaged: later records and damaged large values are lost", "dir", h.cfg.Dir, "last_record", last, "folder", aside)
	h.problems.set(problemDamage, ledger.Problem{
		Text:   fmt.Sprintf("its files were salvaged: the records after %d and damaged large values are lost", last),
		Remedy: "check its disk, and delete " + aside, Warning: true,
	})
	return nil
}

// emptyGroupTime is how long a damaged hub waits for another one to begin its copy of the large values.
const emptyGroupTime = 5 * time.Second

// awaitWitnesses waits until both other hubs have all that this one may have acknowledged. Its store
// must be closed.
//
// It is not enough that NATS discounts the vote of an empty server. A server that is partly refilled
// votes, and could elect a hub that lags. And two damaged hubs that both emptied themselves would
// follow the third, whatever that one lacks.
func (p *peerDirectories) awaitWitnesses(ctx context.Context) error {
	question := rand.Uint64() | 1 // so that no earlier answer counts
	p.mu.Lock()
	p.refill, p.witnesses = question, map[string]directoryReport{}
	p.mu.Unlock()

	t := time.NewTicker(askEvery)
	defer t.Stop()

	var goal refillGoal
	var goalSet time.Time
	for warned := time.Now(); ; {
		p.mu.Lock()
		answers := slices.Collect(maps.Values(p.witnesses))
		p.mu.Unlock()

		if goal == nil {
			goal, goalSet = newRefillGoal(answers), time.Now()
		}
		if goal != nil && goal.reached(answers, time.Since(goalSet) > emptyGroupTime) {
			return nil
		}
		if time.Since(warned) > waitWarnEvery {
			warned = time.Now()
			p.hub.log.Warn("this hub's files are damaged, and it waits until both other hubs have all data", "dir", p.hub.cfg.Dir, "do", refillAdvice)
		}
		p.send(directoryReport{Ask: true, Refill: question})

		select {
		case <-t.C:
		case <-ctx.Done():
			return fmt.Errorf("%w (%s)", context.Cause(ctx), refillAdvice)
		}
	}
}

// A refillGoal has, for each Raft group, the later of the ends of the other hubs' logs. Each entry that
// was committed with this hub's help is also at one of them, and so in any log that is not behind the goal.
type refillGoal map[string]broker.RaftPosition

// newRefillGoal returns nil unless both other hubs have opened all their Raft groups.
func newRefillGoal(answers []directoryReport) refillGoal {
	if len(answers) != 2 {
		return nil
	}

	goal := refillGoal{}
	for _, a := range answers {
		if len(a.Positions) == 0 {
			return nil
		}
		for group, end := range a.Positions {
			if goal[group].Before(end) {
				goal[group] = end
			}
		}
	}
	return goal
}

// reached reports whether both hubs have come as far as the goal.
func (g refillGoal) reached(answers []directoryReport, late bool) bool {
	for _, a := range answers {
		if !a.Settled {
			return false
		}
		for group, end := range g {
			// A hub that was away when the store of large values was created has none of it, and no leader
			// can be elected without the damaged hub. All that was committed is then at the third.
			has := a.Positions[group]
			stuck := late && has.Index == 0 && group != broker.MetaGroup && !slices.Contains(a.Logs, group)
			if has.Before(end) && !stuck {
				return false
			}
		}
	}
	return true
}
