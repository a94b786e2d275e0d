package repair

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// A Deleter deletes the ended tasks or runs of one executor in the ledger. It is safe for concurrent use.
type Deleter struct {
	executor *ledger.Object
	dryRun   bool
}

// NewDeleter returns a Deleter for the tasks or runs of an executor.
func NewDeleter(executor *ledger.Object, dryRun bool) *Deleter { return &Deleter{executor, dryRun} }

// One operation names at most so many descendants, or about so many bytes of their IDs.
const (
	descendantsPerOp     = 32
	descendantBytesPerOp = 64 << 10
)

// Descendants are the runs that go together with a run.
type Descendants struct {
	IDs        []string
	SearchedAt int64 // when the search for them began, by the ledger's clock, in ms; 0: there was none
}

// ErrSearchIsOld means that the run or one of its descendants has run since the search, and may have further children.
const ErrSearchIsOld Skip = "it or one of its children has run during the deletion: try again"

// Delete deletes a task, or a run with its descendants, and reports whether the ledger had any of them. The run goes
// last, so a repetition finds it. A run that has forks is deleted only if isDeletedToo is true of them all.
func (d *Deleter) Delete(ctx context.Context, id string, descendants Descendants, isDeletedToo func(fork string) bool) (found bool, err error) {
	var parts [][]byte
	for i, descendant := range descendants.IDs {
		if i%descendantsPerOp == 0 || len(parts[len(parts)-1]) > descendantBytesPerOp {
			parts = append(parts, nil)
		}
		parts[len(parts)-1] = binenc.AppendBytes(parts[len(parts)-1], descendant)
	}
	if len(parts) == 0 {
		parts = append(parts, nil)
	}

	// A refusal of a later part must not leave the run without the earlier ones.
	passes := []uint64{proto.DeleteDryRun, 0}
	if d.dryRun {
		passes = passes[:1]
	} else if len(parts) == 1 {
		passes = passes[1:]
	}

	for _, flags := range passes {
		flags |= uint64(descendants.SearchedAt) << proto.DeleteFlagBits
		for i, part := range parts {
			op := proto.Op{Verb: proto.VerbTaskOperate, A: proto.OperatorDelete, B: flags, Key: []byte(id), Val: part}
			if i < len(parts)-1 {
				op.B |= proto.DeleteKeepsRoot
			}
			count, err := d.send(ctx, op, isDeletedToo)
			if err != nil {
				return found, err
			}
			found = found || count > 0
		}
	}
	return found, nil
}

func (d *Deleter) send(ctx context.Context, op proto.Op, isDeletedToo func(fork string) bool) (count uint64, err error) {
	answer, err := Operate(ctx, d.executor, op)
	if err != nil || answer.Code == machine.OK {
		return answer.Num, err
	}

	if answer.Num != 0 {
		return 0, ErrSearchIsOld
	}

	onlyForks := answer.Key != "" && op.B&proto.DeleteDespiteFork == 0
	for r := binenc.NewReader([]byte(answer.Key)); onlyForks && len(r.Rest()) > 0; {
		onlyForks = isDeletedToo(r.Text())
	}
	if !onlyForks {
		return 0, Skip(answer.Val)
	}

	op.B |= proto.DeleteDespiteFork
	return d.send(ctx, op, isDeletedToo)
}

// Operate sends one of the operator's verbs, which may all be repeated, to an executor. The answer is OK or Refused.
func Operate(ctx context.Context, executor *ledger.Object, op proto.Op) (ledger.Answer, error) {
	err := executor.CheckWritable(ctx) // otherwise the operation would wait for disk space
	var answer ledger.Answer
	if err == nil {
		answer, err = executor.Do(ctx, op, true)
	}

	switch {
	case err != nil && ctx.Err() != nil:
		return answer, fmt.Errorf("%w: the ledger has not responded: %w", fault.ErrUnknown, context.Cause(ctx))
	case err != nil:
		return answer, ledger.UserError(err, ledger.Wording{Subject: "executor " + executor.Name(), Lost: func() error {
			return fmt.Errorf("%w: the session with the hub was lost: try again", fault.ErrUnknown)
		}})
	case answer.Code != machine.OK && answer.Code != machine.Refused:
		return answer, fmt.Errorf("%w: the hub does not understand the request", fault.ErrInvalid)
	}
	return answer, nil
}

// Erase asks the hubs to erase from their files whatever has left the ledger. A deletion needs that even if nothing
// has matched, because the log also holds runs whose retention is over.
func Erase(ctx context.Context, executor *ledger.Object) error {
	_, err := Operate(ctx, executor, proto.Op{Verb: proto.VerbTaskOperate, A: proto.OperatorErase})
	return err
}

// WarnOfRemains returns the record.RepairSummary.Warning of a deletion. The hub does not overwrite the large values that
// it removes in the ordinary course, and keeps no record of whose they were.
func WarnOfRemains(ctx context.Context, node *nodeapi.Node) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if store := node.Ledger.ValueStore(); store == nil || !store.MayHaveRemains(ctx) {
		return ""
	}
	return "values above 64 KiB that the hub had removed before this deletion, such as the input of a task that has " +
		"succeeded, are not overwritten: if this work had any, they may stay in the hubs' files"
}

// CheckName returns an UnknownError if the cluster has never known the durable event or the action of a target.
func CheckName(ctx context.Context, node *nodeapi.Node, target runlog.PauseTarget) error {
	in, err := node.Inspect(ctx, ledger.Query{What: proto.QueryPauses, Target: &target})
	if err != nil {
		return err
	}
	return NameError(target, in.Page.Pauses)
}

// NameError is CheckName for the hub's description of the target.
func NameError(target runlog.PauseTarget, page *proto.PausesPage) error {
	if page == nil || !page.UnknownName {
		return nil
	}

	what, name := "action", target.Action
	if name == "" {
		what, name = "durable event", target.Event
	}
	return UnknownError(fmt.Sprintf("the cluster knows no %s %q%s", what, name, spelling.Suggest(page.Similar)))
}

// Log records a repair that leaves no note in a journal.
func Log(ctx context.Context, node *nodeapi.Node, what, reason string, sum record.RepairSummary) {
	if sum.Done > 0 {
		node.Logger.Info("an operator's repair: "+what, "done", sum.Done, "matched", sum.Matched, "reason", reason, "by", audit.Who(ctx))
	}
}
