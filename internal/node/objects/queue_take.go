package objects

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A take has three steps: the hub grants items, the node decodes them, and the hub deletes those that the node
// confirms. Only then does the caller get them. Confirming in the background would save the caller a round trip,
// but if the node were cut off at that moment, the hub would give the items to a second taker. A lookahead
// saves that round trip instead.

// A delivery collects the answer to a take.
type delivery struct {
	obj       *ledger.Object
	lookahead *lookahead // may be nil
	isKept    bool       // see IsKept

	// code is Granted for a claim, Done if a previewed item was removed, and OK below proto.LevelStrict, where
	// the hub does not keep the items.
	code     machine.Code
	claim    machine.Who
	attempts int    // of the last item
	data     []byte // the items, one after the other
	ends     []int  // of each item in data
}

// Collect implements ledger.Collector.
func (d *delivery) Collect(of machine.Session, o *proto.Output) (done bool) {
	d.code, d.claim = o.Code, machine.Who{Session: of, Req: o.Req}
	if o.Code == machine.Done {
		d.data = bytes.Clone(o.Val)
		d.lookahead.noteFront(of, o)
	}
	if o.Code != machine.OK && o.Code != machine.Granted {
		return true
	}

	d.data = append(d.data, o.Val...)
	d.ends, d.attempts = append(d.ends, len(d.data)), int(o.Num)
	isLast := o.Aux == 0
	return isLast
}

// Return implements ledger.Returner.
func (d *delivery) Return(o *proto.Output) (ops []proto.Op, done bool) {
	isLast := o.Aux == 0
	switch {
	case o.Code == machine.Granted && isLast:
		return []proto.Op{{Verb: proto.VerbQueueRelease, A: o.Req}}, true
	case o.Code == machine.Granted:
		return nil, false
	case o.Code == machine.Done:
		return []proto.Op{{Verb: proto.VerbQueuePutBack, Val: bytes.Clone(o.Val)}}, true
	case o.Code == machine.OK:
		return []proto.Op{{Verb: proto.VerbQueuePut, Val: bytes.Clone(o.Val)}}, isLast
	}
	return nil, true
}

// IsKept implements ledger.Claimer.
func (d *delivery) IsKept() bool { return d.isKept }

func (d *delivery) item(i int) []byte {
	start := 0
	if i > 0 {
		start = d.ends[i-1]
	}
	return d.data[start:d.ends[i]:d.ends[i]]
}

// A confirmation collects the answer to a VerbQueueConfirm.
type confirmation struct {
	accepted  [][]byte
	lookahead *lookahead // may be nil
	code      machine.Code
}

// Collect implements ledger.Collector.
func (c *confirmation) Collect(of machine.Session, o *proto.Output) (done bool) {
	if c.code = o.Code; c.code == machine.OK {
		c.lookahead.noteFront(of, o)
	}
	return true
}

// Return implements ledger.Returner.
func (c *confirmation) Return(o *proto.Output) (ops []proto.Op, done bool) {
	if o.Code == machine.OK {
		for _, item := range c.accepted {
			ops = append(ops, proto.Op{Verb: proto.VerbQueuePutBack, Val: item})
		}
	}
	return ops, true
}

// takeOp returns the operation that takes up to limit items. verb is VerbQueueTake or VerbQueueDrain.
func takeOp(verb proto.Verb, limit int, wait bool) proto.Op {
	op := proto.Op{Verb: verb, A: uint64(limit), Key: []byte(proto.TakeConfirmed)}
	if !wait && verb == proto.VerbQueueTake {
		op.B = 1
	}
	return op
}

// request sends a take to d.obj, and collects its answer in d. Its error is one of package ledger.
func (q *QueueCore) request(ctx context.Context, op proto.Op, wait bool, d *delivery) error {
	d.isKept = len(op.Key) == len(proto.TakeConfirmed) && q.Node.HasLevel(proto.LevelStrict)
	if wait {
		return d.obj.WaitInto(ctx, op, d)
	}
	return d.obj.DoInto(ctx, op, d, false)
}

// take performs a takeOp, and calls decode with each item. An item for which decode fails stays in the queue.
// taken says that the others belong to the caller, who may also get an error. With usePreview, op must ask for one
// item, and decode may first be called with others that are not taken.
func (q *QueueCore) take(ctx context.Context, op proto.Op, wait, usePreview bool, decode func(item []byte) error) (taken bool, err error) {
	q.Node.Ledger.BeginTake()
	defer q.Node.Ledger.EndTake()

	d := &delivery{obj: q.object()}
	if usePreview {
		l := q.currentLookahead(d.obj)
		l.addTakers(1)
		defer l.addTakers(-1)

		l.decodeArrived(decode)
		d.lookahead, op.Key = l, append(op.Key, l.prepareTake()...)
	}

	err = q.userError("take", q.request(ctx, op, wait, d))
	switch {
	case d.code == machine.OK: // the hub has deleted these items, even if the rest of its answer is missing
		accepted, rejected, decodeErr := q.decodeAll(d, decode)
		for _, i := range rejected {
			d.obj.Return(d.claim.Session, proto.Op{Verb: proto.VerbQueuePut, Val: d.item(i)})
		}
		return len(accepted) > 0, errors.Join(err, decodeErr)
	case err != nil, d.code == machine.Refused:
		return false, err
	case d.code == machine.Done:
		if err := decode(d.data); err != nil { // although its preview has decoded
			d.obj.Return(d.claim.Session, proto.Op{Verb: proto.VerbQueuePutBack, Val: d.data})
			return false, err
		}
		return true, nil
	case d.code != machine.Granted:
		return false, q.invalidError("take")
	}

	accepted, rejected, decodeErr := q.decodeAll(d, decode)
	if err := q.confirm(ctx, d, accepted, rejected); err != nil {
		return false, errors.Join(err, decodeErr)
	}
	return len(accepted) > 0, decodeErr
}

// decodeAll calls decode with the items of d. It returns those that decode, the positions of the others, and the
// error of the first of those.
func (q *QueueCore) decodeAll(d *delivery, decode func(item []byte) error) (accepted [][]byte, rejected []int, err error) {
	for i := range d.ends {
		decodeErr := decode(d.item(i))
		if decodeErr == nil {
			accepted = append(accepted, d.item(i))
			continue
		}
		if rejected = append(rejected, i); err == nil {
			err = decodeErr
		}
	}

	switch len(rejected) {
	case 0:
	case 1:
		err = fmt.Errorf("%w; it stays in the queue for a node that can decode it", err)
	default:
		err = fmt.Errorf("%w; %d such items stay in the queue for a node that can decode them", err, len(rejected))
	}
	return accepted, rejected, err
}

// confirm ends the claim of d: the hub deletes the accepted items, and keeps the rejected ones.
func (q *QueueCore) confirm(ctx context.Context, d *delivery, accepted [][]byte, rejected []int) error {
	op := proto.Op{Verb: proto.VerbQueueConfirm, A: d.claim.Req}
	for _, i := range rejected {
		op.Val = binary.AppendUvarint(op.Val, uint64(i))
	}
	if d.lookahead != nil {
		op.B = 1
	}

	c := &confirmation{accepted: accepted, lookahead: d.lookahead}
	if err := d.obj.Confirm(ctx, d.claim.Session, op, c); err != nil {
		return withCause(ctx, q.userError("take", err))
	}
	if c.code != machine.OK {
		return q.invalidError("take")
	}
	return nil
}
