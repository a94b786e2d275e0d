package programhub

// This file answers the query ledger.StateHealth, and samples the sizes of states for it. It writes nothing to the log.

import (
	"context"
	"math"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/status"
)

// InspectStates answers the query ledger.StateHealth.
func (srv *Server) InspectStates(ctx context.Context) ledger.Inspection {
	all, err := srv.listCopies(ctx, "")
	if err != nil {
		return ledger.Inspection{Error: "the copies: " + err.Error()}
	}
	list, err := srv.listStates(ctx, "", math.MaxInt)
	if err != nil {
		return ledger.Inspection{Error: "the states: " + err.Error()}
	}

	states := map[string]status.State{}
	for _, s := range list.States {
		states[s.Name] = s
	}

	srv, health := srv, new(status.Health)
	for _, copies := range all {
		srv.recordMu.Lock()
		grownFrom := srv.sizes.GrownFrom(copies.Name)
		srv.recordMu.Unlock()
		health.Add(time.Now(), &copies, states[copies.Name], grownFrom)
	}
	return ledger.Inspection{States: health}
}

// sampleSizes adds to the history of sizes when that is due. Every hub does, so that one that takes over has the history.
func (srv *Server) sampleSizes(ctx context.Context, now time.Time) {
	srv.recordMu.Lock()
	isDue := srv.sizes.IsDue(now)
	srv.recordMu.Unlock()
	if !isDue {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, compareEvery)
	defer cancel()

	sizes := map[string]int64{}
	err := srv.visitLedgers(ctx, func(s *fsm.State, durable bool) {
		for name := range s.RunningPrograms() {
			if state := describeState(s, name, durable); state != nil {
				sizes[name] = state.Size()
			}
		}
	})
	if err != nil {
		return // the history would forget the ledger's states
	}

	srv.recordMu.Lock()
	defer srv.recordMu.Unlock()
	if srv.sizes.IsDue(now) {
		srv.sizes.Add(now, sizes)
	}
}
