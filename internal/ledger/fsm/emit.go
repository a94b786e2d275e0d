package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// watchable is a machine with watchers or subscribers.
type watchable interface {
	removeWatcher(out *machine.Out[Value], who machine.Who)
}

// cutOffSlow ends the watches and subscriptions in c.slow. emit has already sent them Refused.
func (c *call) cutOffSlow() {
	if len(c.slow) == 0 {
		return
	}

	for _, who := range c.slow {
		c.obj.stateMachine.(watchable).removeWatcher(&c.valueEffects, who)
	}
	c.valueEffects.Reset() // they need no second notice
	c.slow = c.slow[:0]
}

// tooFarBehind reports whether an output is for a watch or subscription whose session has more than
// maxBehind bytes unacknowledged.
func (c *call) tooFarBehind(ses *session, to machine.Who, o *proto.Output) bool {
	if ses.out.size <= maxBehind || to.Req == 0 || o.Code != machine.Message && o.Code != machine.Changed {
		return false
	}
	_, can := c.obj.stateMachine.(watchable)
	return can
}

// emit adds an output to its session's outbox, or delivers it in a process that is alone.
func (c *call) emit(to machine.Who, o *proto.Output, key string) {
	ses := c.ses
	if c.byName && to.Session == anonymous {
		to.Session = ses.id
	}
	if ses == nil || ses.id != to.Session {
		if ses = c.sessions[to.Session]; ses == nil {
			return
		}
	}

	if to.Req == 0 {
		if o.Code < machine.Granted && c.obj.kind != proto.KindLock { // the answer to an operation that wants none
			return
		}
		if o.Handle = c.obj.handleOf(ses); o.Handle == 0 {
			return
		}
	}

	if c.tooFarBehind(ses, to, o) {
		if slices.Contains(c.slow, to) {
			return
		}
		c.slow = append(c.slow, to)
		*o, key = proto.Output{Code: machine.Refused}, ""
	}

	o.Req = to.Req
	if len(key) > 0 {
		o.Key = []byte(key)
	}
	if c.cfg.Deliver != nil {
		c.cfg.Deliver(o)
		return
	}

	c.digestOutput(ses, ses.out.add(o))
	c.notePressure(ses)
	c.markDirty(ses)
}
