package programhub

// This file answers `distgear state set` and `distgear state delete`.

import (
	"context"
	"crypto/rand"
	"maps"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/stateview"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	ticketLife  = time.Minute
	mostTickets = 256
)

// editTickets makes an edit happen once at most. The transport sends a request again to the hub that takes over, and a
// second deletion of queue[0] would hit another order. So each edit needs a ticket from a rehearsal, which only the hub
// that has issued it accepts, and only once. The zero value has none.
type editTickets struct {
	mu     sync.Mutex
	issued map[string]time.Time
}

// issue returns "" while too many are open.
func (t *editTickets) issue(now time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.issued, func(_ string, at time.Time) bool { return now.Sub(at) > ticketLife })
	if len(t.issued) == mostTickets {
		return ""
	}
	if t.issued == nil {
		t.issued = map[string]time.Time{}
	}
	ticket := rand.Text()
	t.issued[ticket] = now
	return ticket
}

// redeem reports whether a ticket was open.
func (t *editTickets) redeem(ticket string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	_, isOpen := t.issued[ticket]
	delete(t.issued, ticket)
	return isOpen
}

// answerEdit rehearses an edit, or with a ticket makes it. A rehearsal stops no copy, so a wrong path costs them nothing.
func (srv *Server) answerEdit(ctx context.Context, q status.StateRequest) (edited *status.EditedValue, ticket string, err error) {
	var plan *stateview.Plan
	var fault *status.StateError
	if q.Edit == nil {
		return nil, "", status.StateErrorf(status.BadRequest, "the request lacks its edit")
	}

	if q.Edit.Ticket == "" {
		ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
		defer cancel()

		// No copy has a number above this maker's, and the records are thrown away.
		firstID := protocol.ID(coordinator.MaxProcess, 0)
		if err := srv.readState(ctx, q.Name, func(in *coordinator.Inspection) { plan, fault = stateview.Edit(in, q, firstID) }); err != nil {
			return nil, "", err
		}
		if fault != nil {
			return nil, "", fault
		}

		if !q.Edit.DryRun {
			if ticket = srv.editTickets.issue(time.Now()); ticket == "" {
				return nil, "", status.StateErrorf(status.Unavailable, "too many changes of states are under way; try again")
			}
		}
		return &plan.EditedValue, ticket, nil
	}

	if wasOpen := srv.editTickets.redeem(q.Edit.Ticket); !wasOpen {
		return nil, "", status.StateErrorf(status.OutcomeUnknown, "another hub has taken over during the change; `distgear state show` shows whether it has happened")
	}
	err = srv.changeState(ctx, q.Name, q.Edit.Despite, func(in *coordinator.Inspection, firstID uint64) (*stateChange, error) {
		if plan, fault = stateview.Edit(in, q, firstID); fault != nil {
			return nil, fault
		}
		if len(plan.Records) == 0 {
			return nil, nil //nolint:nilnil // nothing is to be changed
		}
		return &stateChange{records: plan.Records}, nil
	})
	if err != nil {
		return nil, "", err
	}

	srv.log.Info("an operator has edited a state", "state", q.Name, "verb", q.Verb, "differs", plan.Differs)
	return &plan.EditedValue, "", nil
}
