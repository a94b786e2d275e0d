package hub

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

// Hubs of proto.LevelFirst and of proto.LevelTransactions state no level, and their beats are alike.
// The sign of the second is that it serves woven programs. With Peers, each server knows whether
// another's hub has subscribed to the queries for them. An external NATS does not say who has
// subscribed, and only the writer answers a query. So there, a writer that answers and states no
// level stands for all hubs that state none.

const (
	surveyEvery = 50 * time.Millisecond
	signsEvery  = 250 * time.Millisecond // looking for signs costs more than a survey
)

// newHubLevels returns what a hub knows before it has heard another.
func (h *instance) newHubLevels() *hubLevels {
	x := &hubLevels{name: cmp.Or(h.cfg.Name, replica.Unnamed), own: h.cfg.level(), others: map[string]*otherHub{}}
	if h.server != nil {
		x.configured = max(len(h.cfg.Peers), 1)
	}
	return x
}

// level returns the highest feature level that the hub states.
func (cfg *Config) level() proto.Level { return cmp.Or(proto.Level(cfg.MaxLevel), proto.MaxLevel) }

// checkMaxLevel returns an error for a MaxLevel that this program cannot keep to.
func (cfg *Config) checkMaxLevel() error {
	if cfg.MaxLevel != 0 && (cfg.MaxLevel < int(proto.LevelTransactions) || cfg.MaxLevel > int(proto.MaxLevel)) {
		return fmt.Errorf("MaxLevel %d is not between %d and %d", cfg.MaxLevel, proto.LevelTransactions, proto.MaxLevel)
	}
	return nil
}

// levelLoop surveys the levels of the other hubs, until this hub is closed. It ends the hub if the
// cluster's level rises above its own.
func (h *instance) levelLoop(srv *ledgerServer) {
	if !srv.multiHub {
		return
	}
	look, stop := h.lookForSigns()
	defer stop()
	tick := time.NewTicker(surveyEvery)
	defer tick.Stop()

	var signs map[string]bool
	var looked time.Time
	for open := true; ; {
		peers := srv.ledger.Peers()
		switch {
		case !open && !slices.ContainsFunc(peers, func(p replica.Peer) bool { return p.Level == 0 }):
			signs = nil
		case time.Since(looked) >= signsEvery:
			signs, looked = look(peers), time.Now()
		}
		open = srv.surveyLevels(peers, signs).undecided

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

// lookForSigns returns a function that finds the signs for hubLevels.observe.
func (h *instance) lookForSigns() (look func([]replica.Peer) map[string]bool, stop func()) {
	queries := ledger.ProgramQuerySubject(h.prefix)
	if h.server != nil {
		return func([]replica.Peer) map[string]bool { return h.server.PeersListening(queries) }, func() {}
	}

	var answered atomic.Bool
	var unsubscribe func()
	id := rand.Uint64()
	query, _ := json.Marshal(proto.ProgramQuery{ID: id}) // a number
	handleAnswer := func(data []byte) {
		var answer proto.ProgramAnswer
		if json.Unmarshal(data, &answer) == nil && answer.Level == 0 {
			answered.Store(true)
		}
	}

	look = func(peers []replica.Peer) map[string]bool {
		signs := map[string]bool{}
		for _, p := range peers {
			signs[p.Hub] = answered.Load()
			if !p.Writer || p.Level != 0 || signs[p.Hub] {
				continue
			}
			if unsubscribe == nil { // after a failure, the next look tries again
				unsubscribe, _ = h.conn.Subscribe(ledger.ProgramAnswerSubject(h.prefix, id), handleAnswer)
			}
			_ = h.conn.Publish(queries, query)
		}
		return signs
	}
	return look, func() {
		if unsubscribe != nil {
			unsubscribe()
		}
	}
}

// surveyLevels records what was heard of the other hubs. The writer logs the level on which all agree.
func (srv *ledgerServer) surveyLevels(peers []replica.Peer, signs map[string]bool) levelVerdict {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	now := time.Now()
	srv.levels.observe(now, peers, signs, srv.level())
	srv.verdict = srv.levels.verdict(now)
	if srv.sessions != nil {
		srv.raiseLevel(srv.verdict.agreed)
	}
	return srv.verdict
}

// level returns the cluster's level, as far as this hub has applied or submitted it. It is called
// with mu held.
func (srv *ledgerServer) level() proto.Level {
	return max(proto.Level(srv.appliedLevel.Load()), srv.submittedLevel)
}

// raiseLevel submits a level, unless the cluster has it, and reports false if the ledger takes
// nothing now. It is called with mu held.
func (srv *ledgerServer) raiseLevel(level proto.Level) bool {
	if level <= max(srv.level(), proto.LevelFirst) {
		return true
	}
	if !srv.submit(proto.AppendCluster(nil, level, time.Now().UnixMilli())) {
		return false
	}

	srv.submittedLevel = level
	srv.log.Info("the cluster's feature level rises: hubs below it cannot join any more", "level", int(level))
	return true
}
