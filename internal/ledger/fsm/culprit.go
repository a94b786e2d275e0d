package fsm

import (
	"fmt"
	"strconv"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// inHand says what the state is working on. Its fields are cleared when that work returns, so a panic leaves them set.
type inHand struct {
	call   *call   // its operation is being applied or prepared
	target *object // of that operation; nil for a VerbOpen

	object *object // the last one that was about to change
	ticked *object // its tick is running
}

// beginOperation records that the state works on c.op, until endOperation.
func (c *call) beginOperation() { c.inHand.call, c.inHand.target = c, c.ses.object(c.op.Handle) }

func (c *call) endOperation() { c.inHand.call, c.inHand.target, c.inHand.object = nil, nil, nil }

// targetName returns the name of the object that c.op opens or uses, or "" if there is none.
func (c *call) targetName() string {
	switch o := c.inHand.target; {
	case c.op.Verb == proto.VerbOpen:
		return string(c.op.Key)
	case o == nil || o.gone:
		return ""
	default:
		return o.name
	}
}

// mayCall reports whether the ledger may call the machine of an object on its own account. If so, the object is in hand.
func (s *State) mayCall(o *object) bool {
	if s.isFrozen(o) {
		return false
	}
	s.inHand.object = o
	return true
}

// tickObject ticks an object that is due.
func (c *call) tickObject() {
	if x, ok := c.obj.stateMachine.(*executor); ok {
		x.Queue().ForgetFound()
	}

	c.inHand.ticked = c.obj
	c.obj.tick(c)
	c.flushEffects()
	c.inHand.ticked = nil
}

// maxShownKey is how many bytes of a name, key or ID a description has.
const maxShownKey = 100

func quote(key string) string { return strconv.Quote(key[:min(len(key), maxShownKey)]) }

// Culprit returns what the state was working on when it panicked, and a description for people. It is the only
// method that may be called between a panic and Restore.
//
// The result is a guess: applyPanic has the rules that correct a wrong one.
func (s *State) Culprit() (culprit proto.Culprit, description string) {
	if s.activeSnapshot != nil {
		// Any change may write to the snapshot. If the change is to blame, it panics again without one.
		return culprit, "a snapshot or digest, or a change during it"
	}
	return s.inHand.describe()
}

func (h *inHand) describe() (culprit proto.Culprit, description string) {
	switch {
	case h.call != nil && h.call.targetName() != "":
		op := &h.call.op
		culprit = proto.Culprit{Object: h.call.targetName(), Operation: op.Fingerprint()}
		return culprit, fmt.Sprintf("the operation %q with the key %s on %s", op.Verb, quote(string(op.Key)), quote(culprit.Object))

	case h.ticked != nil:
		if x, ok := h.ticked.stateMachine.(*executor); ok {
			if t := x.Queue().LastFound(); t != nil {
				return proto.Culprit{Object: h.ticked.name, Task: t.Number}, describeTask(h.ticked.name, t.ID)
			}
		}
		return proto.Culprit{Object: h.ticked.name}, describeObject(h.ticked.name)

	case h.object != nil:
		return proto.Culprit{Object: h.object.name}, describeObject(h.object.name)
	}
	return culprit, "work that belongs to no object"
}

func describeObject(name string) string { return "the object " + quote(name) }

func describeTask(executor, id string) string {
	if executor == proto.RunsExecutor {
		return "the run " + quote(id)
	}
	return "the task " + quote(id) + " of " + quote(executor)
}

// SetTrap lets tests plant a panic. The state calls trap with a description of what it is working on, each time that a
// machine has changed and before its outputs are queued. The trap outlasts Restore.
func (s *State) SetTrap(trap func(description string)) { s.cfg.trap = trap }

func (s *State) springTrap() {
	_, description := s.inHand.describe()
	s.cfg.trap(description)
}
