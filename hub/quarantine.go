package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// publishQuarantines makes problems of the quarantines. All hubs have the same, so only the writer reports them.
func (h *instance) publishQuarantines(srv *ledgerServer) {
	if !srv.ledger.Writer() {
		h.problems.set("quarantine")
		return
	}

	ctx, cancel := context.WithTimeout(h.ctx, publishFaultsEvery)
	defer cancel()
	var page proto.Page
	if srv.ledger.Do(ctx, func() { page, _ = srv.state.Page(proto.Query{What: proto.QueryQuarantines}) }) != nil {
		return // the earlier problems stay
	}

	// Only the first few problems of a kind are shown.
	var inForce, others []ledger.Problem
	for _, q := range page.Quarantines {
		if p := problemOf(&q); p.Warning {
			others = append(others, p)
		} else {
			inForce = append(inForce, p)
		}
	}
	h.problems.set("quarantine", slices.Concat(inForce, others)...)
}

// problemOf describes a quarantine. Keys and values are only in Detail, which observers do not see.
func problemOf(q *proto.QuarantineState) ledger.Problem {
	var effect string
	switch q.Effect {
	case proto.EffectRefused:
		effect = fmt.Sprintf("an operation on %q is refused", q.Object)
	case proto.EffectParked:
		effect = fmt.Sprintf("a task or run of %q is parked", q.Object)
	case proto.EffectFrozen:
		effect = fmt.Sprintf("the object %q is frozen", q.Object)
	default:
		effect = "nothing is set aside"
	}

	return ledger.Problem{
		Text:    fmt.Sprintf("the ledger has panicked, and %s (quarantine %d)", effect, q.ID),
		Remedy:  fmt.Sprintf("report the bug, with the stack trace; after an upgrade, run `distgear quarantine lift %d`", q.ID),
		Detail:  fmt.Sprintf("%s: %s\n%s", q.Culprit, q.Value, q.Stack),
		Warning: q.Effect == proto.EffectNone && (q.Object != "" || q.Panics == 1), // else nothing keeps it from recurring
	}
}

// liftTimeout is how long the log may take to store that a quarantine is lifted.
const liftTimeout = 5 * time.Second

// liftQuarantine handles a ledger.KindLift.
func (t *term) liftQuarantine(ctx context.Context, id uint64) (answer ledger.LiftAnswer) {
	if t.server == nil {
		return answer
	}
	ctx, cancel := context.WithTimeout(ctx, liftTimeout)
	defer cancel()

	srv := t.server
	err := srv.ledger.Do(ctx, func() { answer.Found = srv.state.HasQuarantine(id) })
	if err == nil && answer.Found {
		err = t.storeLift(ctx, id)
	}
	if err != nil {
		answer.Error = err.Error()
	} else if answer.Found {
		srv.log.Info("an operator has lifted a quarantine", "quarantine", id)
	}
	return answer
}

// storeLift submits the entry that lifts a quarantine, and waits until the log has stored it.
func (t *term) storeLift(ctx context.Context, id uint64) error {
	srv := t.server
	if !t.submit(proto.AppendLift(nil, id)) {
		return errors.New("the ledger accepts nothing now")
	}

	// A state without the quarantine shows that the entry was applied. It is stored when the log has all that was in
	// flight then.
	var needed uint64
	epoch := srv.ledger.Stats().Epoch
	for sleep(ctx, time.Millisecond) {
		stats := srv.ledger.Stats()
		if !stats.Writer || stats.Epoch != epoch {
			break
		}
		if needed != 0 && stats.Last >= needed {
			return nil
		}

		_ = srv.ledger.Do(ctx, func() { // after an error, the loop ends by itself
			if stats := srv.ledger.Stats(); needed == 0 && !srv.state.HasQuarantine(id) {
				needed = stats.Last + uint64(stats.InFlight)
			}
		})
	}
	return errors.New("the log has not confirmed it; its cause may have made the ledger panic again")
}
