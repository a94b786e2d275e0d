package fsm

import (
	"bytes"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// The limits of a preview, in bytes. A previewed item is sent twice, which for a large one costs more than a round trip.
const (
	maxPreviewItem = 4 << 10
	maxPreview     = 256 << 10
)

// takeIsConfirmed reports whether the sender of c.op, a take, has to confirm what it gets.
func (c *call) takeIsConfirmed() bool {
	return c.rules.Strict && c.op.Req != 0 && bytes.HasPrefix(c.op.Key, []byte(proto.TakeConfirmed))
}

// take handles VerbQueueTake and VerbQueueDrain. The answer ends at about pageSize bytes.
func (x *queue) take(c *call, most int, wait bool) {
	out, who, claims := &c.valueEffects, c.who(), c.takeIsConfirmed()
	take, available := x.Take, x.Length()
	if claims {
		if x.takePreviewed(c) {
			return
		}
		take, available = x.Claim, x.AvailableFor(who.Session)
	}
	if most <= pageStep || available <= pageStep {
		take(out, who, most, wait)
		return
	}

	var mine []int // indexes of the effects that answer this request
	size := 0
	for left := min(most, available); left > 0 && size < pageSize; { // not the items that waiting putters add meanwhile
		n, step := len(out.Effects), min(left, pageStep)
		take(out, who, step, false)
		for i := n; i < n+step; i++ {
			mine = append(mine, i)
			size += len(out.Effects[i].Val.S)
		}
		left -= step
	}

	for i, at := range mine {
		if out.Effects[at].Aux = uint64(len(mine) - 1 - i); !claims {
			out.Effects[at].Num = uint64(len(mine))
		}
	}
}

// takePreviewed removes the next item if the sender of c.op has decoded it already, and reports whether it did.
func (x *queue) takePreviewed(c *call) bool {
	known := binenc.NewReader(c.op.Key[len(proto.TakeConfirmed):])
	if len(known.Rest()) == 0 || machine.Session(known.Uvarint()) != c.ses.id {
		return false
	}
	item, ok := x.TakeBelow(&c.valueEffects, c.ses.id, known.Uvarint())
	if ok {
		front, length := x.backlog()
		c.valueEffects.Add(machine.Effect[Value]{To: c.who(), Code: machine.Done, Num: front, Aux: length, Val: item})
	}
	return ok
}

// backlog returns the number of the first item that a preview can show, and how many such items there are.
func (x *queue) backlog() (front, length uint64) {
	front, end := x.Numbers()
	return front, end - front
}

// preview handles VerbQueuePreview.
func (x *queue) preview(c *call) {
	if !c.rules.Strict {
		c.invalid()
		return
	}

	front, end := x.Numbers()
	first := max(front, c.op.A)
	var items []byte
	for n := first; n < end && n-first < c.op.B && len(items) < maxPreview; n++ {
		item := x.Numbered(n).S
		if len(item) > maxPreviewItem {
			break
		}
		items = binenc.AppendBytes(items, item)
	}
	c.valueEffects.Add(machine.Effect[Value]{To: c.who(), Code: machine.OK, Num: first, Val: Value{S: string(items)}})
}

// endClaim handles VerbQueueConfirm, VerbQueueRelease and VerbQueuePutBack. It answers OK, or Stale if the claim
// has ended before.
func (x *queue) endClaim(c *call) {
	o, out := &c.op, &c.valueEffects
	claim, held := machine.Who{Session: c.ses.id, Req: o.A}, true
	switch {
	case !c.rules.Strict:
		c.invalid()
		return
	case o.Verb == proto.VerbQueuePutBack:
		x.PutBack(out, c.value(), x.bound)
	case o.Verb == proto.VerbQueueRelease:
		held = x.Release(out, claim)
	default:
		rejected, ok := parsePositions(o.Val)
		if !ok {
			c.invalid()
			return
		}
		held = x.Confirm(out, claim, rejected)
	}

	answer := machine.Effect[Value]{To: c.who(), Code: machine.OK}
	if !held {
		answer.Code = machine.Stale
	} else if o.B == 1 {
		answer.Num, answer.Aux = x.backlog()
	}
	out.Add(answer)
}

// parsePositions parses a list of uvarints, and reports whether they ascend.
func parsePositions(list []byte) (positions []int, ok bool) {
	r := binenc.NewReader(list)
	for last := -1; len(r.Rest()) > 0; {
		next := int(r.Uint(math.MaxInt32))
		if next <= last {
			return nil, false
		}
		positions, last = append(positions, next), next
	}
	return positions, !r.Bad()
}
