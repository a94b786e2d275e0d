package durable

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// CommandOutcome is the outcome of a command that this node has served for a durable run.
type CommandOutcome struct {
	Run    string
	Key    string // begins with Run
	Number uint32 // of the attempt
	Report wire.Report
	Ended  time.Time // by the hub's clock; zero if the command is still running, or if a node of 0.5.0 has deposited it
}

// maxDepositBytes is the size of a part of an outcome, and about that of an operation with deposits.
const maxDepositBytes = 256 << 10

var errRefused = errors.New("the ledger has refused the request")

// Deposit hands outcomes to the ledger, which keeps them until their runs end. With complete it also records
// that this node has no other outcome, and runs no further command.
func (c *Client) Deposit(ctx context.Context, outcomes []CommandOutcome, complete bool) error {
	key, life := c.node.SealingKey(), c.cfg.Life()
	var list []byte
	send := func(leftLife uint64) error {
		_, err := c.request(ctx, proto.Op{A: proto.RunsDeposit, B: leftLife, Val: list})
		list = nil
		return err
	}

	for i := range outcomes {
		o := &outcomes[i]
		d := runlog.Deposit{Attempt: runlog.Attempt{Run: o.Run, Key: o.Key[len(o.Run):], Number: o.Number, Life: life}}

		// The time takes the place of the node's name, which an owner of 0.5.0 skips.
		ended := strconv.FormatInt(cmp.Or(o.Ended, c.cfg.Now()).UnixNano(), 10)
		report := key.Seal(appendReport([]byte{byte(o.Report.Outcome)}, ended, &o.Report), seal.Outcome(o.Key))
		for d.Report = range slices.Chunk(report, maxDepositBytes) {
			if list, d.Part = runlog.AppendDeposit(list, &d), d.Part+1; len(list) < maxDepositBytes {
				continue
			}
			if err := send(0); err != nil {
				return err
			}
		}
	}

	switch {
	case complete:
		return send(life)
	case len(list) > 0:
		return send(0)
	}
	return nil
}

// ClaimOutcome asks the ledger for the outcome of an attempt, and calls then on another goroutine. deposited is nil
// if the ledger has none. complete says that the attempt's node has deposited all that it has run.
func (c *Client) ClaimOutcome(a runlog.Attempt, then func(deposited *CommandOutcome, complete bool)) {
	c.Background(func(ctx context.Context) {
		answer, err := c.request(ctx, proto.Op{A: proto.RunsClaim, Val: runlog.AppendDeposit(nil, &runlog.Deposit{Attempt: a})})
		if err != nil || len(answer.Val) == 0 {
			then(nil, err == nil && answer.Num == 1)
			return
		}

		// If this node lacks the key, the ledger has taken the run from it, and refuses what it makes of that.
		deposited, err := c.node.Keys.Open(answer.Val, seal.Outcome(a.Run+a.Key))
		if id := seal.MissingKey(err); id != "" {
			c.needKey(a.Run, id)
		}
		if err != nil || len(deposited) == 0 {
			then(nil, false)
			return
		}

		ended, report, ok := parseReport(deposited[1:])
		if report.Outcome = wire.Outcome(deposited[0]); !ok || report.Outcome > wire.NeverRan {
			then(nil, false)
			return
		}
		o := &CommandOutcome{Report: report}
		if ns, err := strconv.ParseInt(ended, 10, 64); err == nil {
			o.Ended = time.Unix(0, ns)
		}
		then(o, false)
	})
}

// Background calls f on a goroutine of the node, with a context that ends when the node has left.
func (c *Client) Background(f func(ctx context.Context)) { c.node.Pool.Go(&backgroundTask{c, f}) }

type backgroundTask struct {
	client *Client
	f      func(ctx context.Context)
}

// Run implements runner.Task.
func (t *backgroundTask) Run() { t.f(t.client.exec.Context()) }

// request sends a VerbTaskOperate for the executor of runs, and returns its answer if that is OK.
// All of them may be repeated.
func (c *Client) request(ctx context.Context, op proto.Op) (ledger.Answer, error) {
	op.Verb = proto.VerbTaskOperate
	answer, err := c.exec.Object().Do(ctx, op, true)
	if err == nil && answer.Code != machine.OK {
		err = errRefused
	}
	return answer, err
}
