package ids_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

func TestSignalID_StandsForOneValue(t *testing.T) {
	account := &distgear.Event[int, int]{Name: "account", Durable: true, On: func(ctx context.Context, r *distgear.Run, sum int) (int, error) {
		for {
			m, err := r.Receive(ctx, "pay")
			if err != nil {
				return sum, err
			}
			var in invoice
			if err := m.Decode(&in); err != nil {
				return sum, err
			}
			sum += in.Cents
			if err := m.Reply(sum); err != nil {
				return sum, err
			}
		}
	}}
	pay := func(id string, cents int) distgear.Signal {
		return distgear.Signal{Name: "pay", ID: id, Value: invoice{Cents: cents}}
	}

	for name, keys := range map[string]string{"plain": "", "encrypted": seal.NewKey()} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				nodes := testcluster.Handling(account)
				nodes.Configure = func(c *distgear.Config) { c.EncryptionKeys = keys }
				n, ctx, id := start(nodes), t.Context(), distgear.ID("ann")

				must.Raise(t, n, account, 0, id, pay("1", 10))
				must.Fail(t, n.TellRun(ctx, "ann", pay("1", 20)), distgear.ErrConflict, "value")
				must.Fail(t, n.AskRun(ctx, "ann", pay("1", 20), nil), distgear.ErrConflict)
				_, err := account.Raise(ctx, n, 0, id, pay("1", 20))
				must.Fail(t, err, distgear.ErrConflict, "value")

				inTx := func(signals ...distgear.Signal) error {
					return shared.Atomically(ctx, n, func(tx *shared.Tx) (err error) {
						for _, s := range signals {
							_, refusal := account.RaiseIn(ctx, tx, 0, id, s)
							err = errors.Join(err, refusal)
						}
						return err
					})
				}
				must.Fail(t, inTx(pay("1", 20)), distgear.ErrConflict)
				must.Fail(t, inTx(pay("2", 1), pay("2", 2)), distgear.ErrConflict)
				must.OK(t, inTx(pay("1", 10), pay("2", 5), pay("2", 5)))

				// A script spells the same value in its own way.
				var sum int
				must.OK(t, n.AskRun(ctx, "ann", distgear.Signal{Name: "pay", ID: "2", Value: json.RawMessage(`{"Cents": 5, "Tenant": ""}`)}, &sum))
				must.Equal(t, "sum", sum, 15)
			})
		})
	}
}
