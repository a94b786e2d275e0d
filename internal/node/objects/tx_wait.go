package objects

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// awaitChange returns when something that the attempt has read may have changed.
func (tx *Tx) awaitChange() error {
	changed := make(chan struct{}, 1) // one signal is enough
	for _, p := range tx.parts {
		local := p.common().local
		if local == nil {
			continue
		}

		stop, err := local.subscribe(tx.ctx, changed)
		if err != nil {
			return err
		}
		defer stop() //nolint:revive // all subscriptions last until the wait is over
	}

	// What has changed before the subscriptions began is not signalled.
	if tx.owner.Node.Ledger.Alone() {
		if err := tx.confirm(confirmAll, nil); err != nil {
			if _, overtaken := errors.AsType[*Conflict](err); overtaken {
				return nil
			}
			return err
		}
	}

	w := &changeWaiter{changed: changed}
	if s := tx.ledgerSteps(confirmAll, nil); len(s.list) > 0 {
		op := proto.Op{Verb: proto.VerbAwaitChange, Val: s.encoded, Local: tx}
		obj, session, err := tx.open(op)
		if err != nil {
			return err
		}

		request, err := obj.Start(session, w, op)
		if errors.Is(err, ledger.ErrLost) || errors.Is(err, ledger.ErrGone) {
			return nil
		}
		if err != nil {
			return tx.userError(err)
		}
		defer func() {
			if w.code.Load() == 0 {
				_, _ = obj.Start(session, nil, proto.Op{Verb: proto.VerbAbandon, A: request}) // an error has ended the wait too
			}
		}()
	}

	select {
	case <-changed:
	case <-tx.ctx.Done():
		return context.Cause(tx.ctx)
	}
	if machine.Code(w.code.Load()) == machine.Invalid {
		return errMalformed
	}
	return nil
}

// A changeWaiter is the receiver of VerbAwaitChange. If the session is lost, the transaction runs again.
type changeWaiter struct {
	changed chan struct{}
	code    atomic.Uint32 // of the answer
}

// Output implements ledger.Receiver.
func (w *changeWaiter) Output(o *proto.Output) (done bool) {
	w.code.Store(uint32(o.Code))
	signal(w.changed)
	return true
}

// Lost implements ledger.Receiver.
func (w *changeWaiter) Lost() { signal(w.changed) }

// signal puts an element into a channel, unless it has one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
