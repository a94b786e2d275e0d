package programhub

// This file lists the copies of states and the locks that they hold long, and logs their arrivals and ends. It reads the
// ledger and the reports of relays, and writes nothing to the log.

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/stateview"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// maxCopiesAnswer keeps a list of the copies of many states within one message, in bytes.
	maxCopiesAnswer = 700 << 10

	// maxNamedLocks bounds the pages that the copies of a state wait for while its locks are named.
	maxNamedLocks = 256

	// namingTimeout limits the wait for the names of locks in one answer. A list without them is better than none.
	namingTimeout = time.Second
)

// copyRostersOf returns the rosters of all states. They lack the roles, which may cost a read of the disk.
func copyRostersOf(state *fsm.State) (rosters []status.CopyRoster) {
	for name, m := range state.RunningPrograms() {
		if m.IsState() {
			rosters = append(rosters, copyRosterOf(name, m, false))
		}
	}
	return rosters
}

func copyRosterOf(name string, m *program.Machine, withRoles bool) status.CopyRoster {
	roster := status.CopyRoster{State: name}
	for _, c := range m.Copies() {
		attached := status.AttachedCopy{Process: c.Process, Session: uint64(c.Session), Build: c.Build, Label: c.Label, OneActive: c.Phase != 0}
		if withRoles {
			attached.Role = roleOf(m, c)
		}
		roster.Copies = append(roster.Copies, attached)
	}
	return roster
}

func roleOf(m *program.Machine, c program.AttachedCopy) string {
	switch {
	case c.HasLeft:
		return status.Retired
	case c.Phase == protocol.Drains:
		return status.Draining
	case c.Phase >= protocol.Serves:
		return status.Active
	case c.Phase == protocol.StandsBy && !c.IsActive:
		return status.Standby
	case c.Phase == 0 && m.HasJoined(c.Process):
		return status.Serving
	}
	return status.Joining
}

// logCopyEvents is silent unless this hub decides, so that the logs of all hubs together have each event once.
func (srv *Server) logCopyEvents(events []status.CopyEvent) {
	if len(events) == 0 {
		return
	}
	if _, decides := srv.host.Ledger(); !decides {
		return
	}

	for _, e := range events {
		log := srv.log.With("state", e.State, "copy", e.Copy.Name, "process", e.Copy.Process, "build", e.Copy.Build)
		if e.Copy.Host != "" {
			log = log.With("host", e.Copy.Host, "pid", e.Copy.PID, "version", e.Copy.Version)
		}

		switch {
		case e.End == nil:
			log.Info("a copy has joined")
		case e.End.IsCrash():
			log.Warn("a copy is lost", "how", e.End.Describe())
		default:
			log.Info("a copy has left", "how", e.End.Describe())
		}
	}
}

// describeCopies also answers for a name without a state, if copies have ended under it.
func (srv *Server) describeCopies(ctx context.Context, name string) (*status.StateCopies, error) {
	list, err := srv.collectCopies(ctx, func(other string) bool { return other == name })
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, noSuchState(name)
	}
	return &list[0], nil
}

// listCopies describes the copies of all states whose names begin with a prefix, by those names.
func (srv *Server) listCopies(ctx context.Context, prefix string) ([]status.StateCopies, error) {
	return srv.collectCopies(ctx, func(name string) bool { return strings.HasPrefix(name, prefix) })
}

// listCopiesInOneMessage is listCopies for another process.
func (srv *Server) listCopiesInOneMessage(ctx context.Context, prefix string, limit int) (*status.AllCopies, error) {
	states, err := srv.listCopies(ctx, prefix)
	list, size := &status.AllCopies{States: []status.StateCopies{}}, 0
	for _, s := range states {
		encoded, _ := json.Marshal(s) // strings and finite numbers
		if size += len(encoded); size > maxCopiesAnswer || len(list.States) == limit {
			list.More = true
			break
		}
		list.States = append(list.States, s)
	}
	return list, err
}

func (srv *Server) collectCopies(ctx context.Context, isWanted func(name string) bool) ([]status.StateCopies, error) {
	rosters := map[string]status.CopyRoster{}
	err := srv.visitLedgers(ctx, func(s *fsm.State, _ bool) {
		for name, m := range s.RunningPrograms() {
			if m.IsState() && isWanted(name) {
				rosters[name] = copyRosterOf(name, m, true)
			}
		}
	})
	if err != nil {
		return nil, err
	}

	srv.recordMu.Lock()
	names := slices.AppendSeq(srv.copies.Names(), maps.Keys(rosters))
	srv.recordMu.Unlock()
	slices.Sort(names)

	naming, cancel := context.WithTimeout(ctx, namingTimeout)
	defer cancel()

	var list []status.StateCopies
	for _, name := range slices.Compact(names) {
		if !isWanted(name) {
			continue
		}
		roster, exists := rosters[name]
		roster.State = name

		srv.recordMu.Lock()
		described, reports := srv.copies.Describe(time.Now(), roster)
		srv.recordMu.Unlock()

		if described.Exists = exists; exists || len(described.Ends) > 0 {
			described.AddLocks(reports, srv.findLockFacts(ctx, naming, name, reports.Keys()))
			list = append(list, *described)
		}
	}
	return list, nil
}

// findLockFacts returns as much as it can find out. It looks for names only until the context naming ends.
func (srv *Server) findLockFacts(ctx, naming context.Context, state string, keys []protocol.Key) map[protocol.Key]status.LockFacts {
	if len(keys) == 0 {
		return nil
	}

	facts := map[protocol.Key]status.LockFacts{}
	err := srv.visitLedgers(ctx, func(s *fsm.State, _ bool) {
		if m, _, _ := s.StateOfCopies(state); m != nil {
			for _, key := range keys {
				keepers, askers := m.TokenUsers(key)
				facts[key] = status.LockFacts{Keepers: keepers, Askers: askers}
			}
		}
	})
	if err != nil {
		return nil
	}

	_ = srv.readState(naming, state, func(in *coordinator.Inspection) {
		_ = stateview.NameLocks(in, keys[:min(len(keys), maxNamedLocks)], func(key protocol.Key, name, typ string) {
			known := facts[key]
			known.Name, known.Type = name, typ
			facts[key] = known
		})
	})
	return facts
}

// listLocks answers status.StateLocks.
func (srv *Server) listLocks(ctx context.Context, name string, limit int) (locks *status.MovingLocks, err error) {
	copies, err := srv.describeCopies(ctx, name)
	if err != nil {
		return nil, err
	}

	var failure *status.StateError
	if err := srv.readState(ctx, name, func(in *coordinator.Inspection) { locks, failure = stateview.Locks(in, limit) }); err != nil {
		return nil, err
	}
	if failure != nil {
		return nil, failure
	}
	locks.Held, locks.MoreHeld = copies.Held, copies.More
	return locks, nil
}
