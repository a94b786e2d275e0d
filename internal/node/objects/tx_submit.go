package objects

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
)

// A submitPart is a run or a task that a transaction submits.
type submitPart struct {
	partBase
	ctx    context.Context // of the call that has noted it
	work   *txwork.Work
	queue  txwork.LocalQueue // nil: the work goes to the ledger
	op     proto.Op
	answer stepAnswer
}

// Node implements txwork.Sink.
func (tx *Tx) Node() *nodeapi.Node { return tx.owner.Node }

// Add implements txwork.Sink.
func (tx *Tx) Add(ctx context.Context, w *txwork.Work) (err error) {
	if tx.err != nil {
		return tx.err
	}

	node := tx.owner.Node
	p := &submitPart{ctx: ctx, work: w}
	p.base = &Base{Host: tx.owner.Host, ID: ID{Kind: proto.KindExecutor, Name: w.Executor}}
	if txwork.IsLocal(node, w.Executor) {
		p.queue = txwork.LocalQueueOf(node, w.Executor)
		err = p.admitLocally(tx.parts)
	} else {
		p.op, err = w.Prepare(ctx, node, 0)
	}
	if err != nil {
		return tx.Fail(err)
	}

	tx.parts, tx.changes = append(tx.parts, p), true
	return nil
}

// admitLocally returns an error if the queue of a process that is alone would not take a task after the earlier
// ones of the transaction.
func (p *submitPart) admitLocally(before []txPart) error {
	earlier := 0
	for _, part := range before {
		other, ok := part.(*submitPart)
		if !ok || other.queue != p.queue {
			continue
		}
		if other.work.Spec.ID == p.work.Spec.ID && other.work.Spec.Identity().Excludes(p.work.Spec.Identity()) {
			return p.work.ConflictError()
		}
		earlier++
	}
	return p.queue.Admits(p.ctx, p.work, earlier)
}

// readmitLocally asks the queues again just before the commit, since the transaction's function may have taken long.
func (tx *Tx) readmitLocally() error {
	for i, part := range tx.parts {
		if p, ok := part.(*submitPart); ok && p.queue != nil {
			if err := p.admitLocally(tx.parts[:i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *submitPart) addConditions(*steps, bool) {}

func (p *submitPart) addChanges(s *steps) {
	if p.queue == nil {
		s.encoded = txwork.AppendSteps(s.encoded, p.work.Executor, p.op)
		s.list = append(s.list, stepInfo{part: p}, stepInfo{part: p, into: &p.answer})
	}
}

func (p *submitPart) awaitRoom() error {
	if p.work.IsRun() {
		return fmt.Errorf("%w: the hub has no space for %s; nothing was changed", fault.ErrOverloaded, p.work)
	}
	return fmt.Errorf("%w: %w: %s has no capacity for %s; nothing was changed", fault.ErrOverloaded, txwork.ErrFull, p.base.Describe(), p.work)
}

func (p *submitPart) end(committed bool) {
	if !committed {
		return
	}

	var err error
	if p.queue != nil {
		err = p.queue.Start(context.WithoutCancel(p.ctx), p.work, 0)
	} else if p.answer.code != machine.OK {
		err = p.base.invalidError("submission")
	}
	if err != nil {
		p.base.Node.Logger.Error("a transaction has committed, and its work was not accepted", "work", p.work.String(), "err", err)
	}
}

// recycle drops the input, since the Tx keeps its parts for its next use.
func (p *submitPart) recycle() { *p = submitPart{} }
