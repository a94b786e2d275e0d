package runs

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// vault is a Depositor whose background work the test starts.
type vault struct {
	err       error
	deposited []durable.CommandOutcome
	work      func(context.Context)
}

func (v *vault) Deposit(_ context.Context, outcomes []durable.CommandOutcome, _ bool) error {
	v.deposited = append(v.deposited, outcomes...)
	return v.err
}

func (v *vault) Background(f func(context.Context)) { v.work = f }

func TestTable_DepositsWhatItEvicts(t *testing.T) {
	for _, refusal := range []error{nil, errors.New("no hub")} {
		var table OutcomeTable
		v := &vault{err: refusal}
		table.SetDepositor(v)

		later := start().Add(2 * OutcomeRetention)
		ask := func() wire.Report {
			c := &wire.Command{Kind: "op", Key: "r/a", Start: start().UnixMilli(), Owner: wire.Owner{Epoch: 2, Run: 1, Attach: true}}
			return table.ServeOnce(new(runner.Context), c, later, nil)
		}

		serve(&table, "r/a", wire.Owner{Epoch: 1}, start(), nil)
		if r := ask(); r.Outcome != wire.OK {
			t.Errorf("until the ledger has the outcome, the table says %+v", r)
		}

		v.work(t.Context())
		if len(v.deposited) != 1 || v.deposited[0].Key != "r/a" || string(v.deposited[0].Report.Payload) != "x" {
			t.Errorf("deposited: %+v", v.deposited)
		}
		if r := ask(); r.Outcome != wire.Unknown || hasFlag(&r, fault.Deposited) != (refusal == nil) {
			t.Errorf("after a deposit with the error %v, the table says %+v", refusal, r)
		}
	}
}

// A worker that was idle has not swept the runs of the night before, whose IDs come again.
func TestTable_AnIDComesAgain(t *testing.T) {
	var table OutcomeTable
	for i := range 100 {
		table.Forget(fmt.Sprint(i), 1, start())
	}
	table.Forget("r", 1, start())

	if told, ran := serve(&table, "r/a", wire.Owner{Epoch: 1}, start().Add(12*time.Hour), nil); told != ok || ran != 1 {
		t.Errorf("%+v, and it ran %d times", told, ran)
	}
}

func TestTable_ManyRunsDisplaceNoFence(t *testing.T) {
	var table OutcomeTable
	if told, _ := serve(&table, "r/a", wire.Owner{Epoch: 2, Attach: true}, start(), nil); told != notSeen {
		t.Fatalf("%+v", told)
	}
	for i := range 2 * maxOutcomeRuns {
		table.Forget(fmt.Sprint(i), 1, start())
	}

	if told, ran := serve(&table, "r/a", wire.Owner{Epoch: 1}, start(), nil); told != stale || ran != 0 {
		t.Errorf("the earlier owner's command: %+v, and it ran %d times", told, ran)
	}
}
