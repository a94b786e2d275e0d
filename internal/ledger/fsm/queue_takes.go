package fsm

import (
	"bytes"
	"crypto/sha256"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// maxPreview is the size of the largest item that is sent as a preview. With several consumers, most previews
// are of no use.
const maxPreview = 4 << 10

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
	known := c.op.Key[len(proto.TakeConfirmed):]
	if len(known) == 0 {
		return false
	}
	next := x.preview(c)
	if digest := sha256.Sum256([]byte(next.S)); next.S == "" || !bytes.Equal(digest[:], known) {
		return false
	}

	x.RemoveNextFor(&c.valueEffects, c.ses.id)
	c.valueEffects.Add(machine.Effect[Value]{To: c.who(), Code: machine.Done, Val: x.preview(c)})
	return true
}

// preview returns the item that is next for c.ses, or the zero Value if there is none or it is large.
func (x *queue) preview(c *call) Value {
	if next, _ := x.NextFor(c.ses.id); len(next.S) <= maxPreview {
		return next
	}
	return Value{}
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
		answer.Val = x.preview(c)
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
