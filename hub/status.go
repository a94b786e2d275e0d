package hub

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
)

// status returns the status of the hub and its ledger. srv may be nil.
func (h *instance) status(ctx context.Context, srv *ledgerServer) *ledger.HubStatus {
	st := &ledger.HubStatus{
		Name: cmp.Or(h.cfg.Name, replica.Unnamed), Cluster: h.cfg.Cluster, Version: h.cfg.Version, Protocol: membership.Protocol,
		Engine: h.conn.ServerVersion(), Time: time.Now().UnixNano(), Peers: len(h.cfg.Peers), Foreign: h.server == nil, Dir: h.cfg.Dir,
	}
	st.ProgramsWait, st.DirVersions = h.programs.Shortage(), h.dirVersions
	if h.cfg.Dir != "" && st.Peers > 0 {
		st.LogGroups = hubdir.LogGroups(h.cfg.Dir, h.cfg.Cluster)
	}
	st.Problems, st.Supplies = h.problems.ofAllHubs(st.Name), h.suppliesOfAllHubs()
	if srv == nil {
		return st
	}
	st.Directories = h.directoryProblems()
	h.addBackups(st)

	s := srv.ledger.Stats()
	l := ledger.LedgerStatus{
		Open: true, Writer: s.WriterHub, Epoch: s.Epoch, Last: s.Last, Now: s.Now, Rounds: s.Rounds, Entries: s.Entries, Rate: s.Rate,
		Pending: s.Pending, InFlight: s.InFlight, Tier: s.Tier, Replicas: s.Replicas, LogBytes: s.LogBytes, Snapshot: s.Snapshot.Milliseconds(),
		Standbys: s.Standbys, StandbyHubs: srv.ledger.StandbyHubs(), Trouble: s.Trouble, Lag: s.Lag, Sync: new(srv.ledger.SyncTimes()),
	}
	srv.mu.Lock()
	l.Level, l.HubLevels, l.Outlived = srv.level(), srv.levels.list(), slices.Clone(srv.outlived)
	srv.mu.Unlock()
	if h.server != nil && h.server.Tier() == broker.Sync {
		l.Tier = "file, synced always"
	}

	ctx, cancel := context.WithTimeout(ctx, inspectTimeout/3) // a ledger in trouble may be busy; report the rest anyway
	defer cancel()
	if s.Replicas > 1 {
		l.Behind, _ = srv.ledger.Behind(ctx) // a log that does not answer is Trouble
	}
	var sessions, objects int
	if srv.ledger.Do(ctx, func() { sessions, objects = srv.state.Totals() }) == nil {
		l.Sessions, l.Objects = sessions, objects
	}
	l.Size, _ = srv.ledger.Size(ctx) // stays 0 if the log does not answer
	st.Ledger = l
	return st
}
