package shopweek

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// A booking says how the webhook of an order reaches the ledger.
type booking string

const (
	raisedAlone booking = ""          // by Raise
	committed   booking = "committed" // in a transaction that also stores the order and submits its invoice
	abandoned   booking = "abandoned" // in such a transaction, whose function then fails
	overtaken   booking = "overtaken" // in such a transaction, whose commit the ledger refuses
)

var errWithdrawn = errors.New("the customer has withdrawn the order")

func (b booking) rollsBack() bool { return b == abandoned || b == overtaken }

func (w *week) storedOrders() *shared.Map[string, bool] {
	return shared.NewMap[string, bool](w.front, "orders")
}

func (o order) invoiceID() string { return o.ID + "-invoice" }

// raiseInTransaction stores an order, raises it and submits its invoice, all or none.
func (w *week) raiseInTransaction(ctx context.Context, p *purchase) (*distgear.Future[receipt], error) {
	withdrawals := shared.NewMap[string, bool](w.front, "withdrawals")
	err := shared.Atomically(ctx, w.front, func(tx *shared.Tx) error {
		withdrawn, _, err := withdrawals.In(tx).Load(p.ID)
		if err != nil {
			return err
		}

		w.storedOrders().In(tx).Store(p.ID, true)
		if _, err := w.shop.order.RaiseIn(ctx, tx, p.order, p.options()...); err != nil {
			return err
		}
		bill := request{Order: order{ID: p.invoiceID(), Address: p.Address}}
		if _, err := executor.SubmitIn(ctx, tx, backOffice(w.front), w.shop.actions[invoice], bill, executor.ID(p.invoiceID())); err != nil {
			return err
		}

		switch {
		case withdrawn, p.booking == abandoned:
			return errWithdrawn
		case p.booking == overtaken:
			// This is not part of the transaction, so the ledger gets the commit after it.
			return withdrawals.Store(ctx, p.ID, true)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return w.shop.order.Find(ctx, w.front, record.RunID(p.ID))
}

// judgeTransaction checks that the stored order, the run and the invoice exist together or not at all.
func (w *week) judgeTransaction(p *purchase) (faults []string) {
	if p.booking == raisedAlone {
		return nil
	}

	_, stored, err := w.storedOrders().Load(w.t.Context(), p.ID)
	if err != nil {
		return []string{fmt.Sprint("loading the stored order: ", err)}
	}
	_, err = w.findRun(record.RunID(p.ID))
	raised, invoices := !errors.Is(err, distgear.ErrNoRun), len(w.book.page(p.invoiceID()).with(invoice, done))

	all, none := stored && raised && invoices == 1, !stored && !raised && invoices == 0
	if !all && !none || all && p.booking.rollsBack() || none && p.answer == accepted {
		faults = append(faults, fmt.Sprintf("its transaction was to be %s, and was %s; stored: %v, raised: %v, invoices: %d", p.booking, p.answer, stored, raised, invoices))
	}
	return faults
}
