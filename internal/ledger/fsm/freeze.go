package fsm

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
)

// A frozen object keeps its state, and snapshots have it. It gets no operations and no ticks, and does not learn that
// a session has ended or is quiet. Such a session lingers: it is over for its node and has closed all other objects,
// but stays in State.sessions until a quarantine is lifted.

// freeze freezes the object of a report.
func (s *State) freeze(report proto.Panic) {
	report.Culprit, report.Description = proto.Culprit{Object: report.Object}, describeObject(report.Object)
	q := s.recordPanic(&report)
	q.panics = max(q.panics, panicsToConfirm)

	if o := s.names[report.Object]; o != nil {
		delete(s.timed, o)
	}
}

// frozenBy returns the quarantine that has frozen the object with a name, or nil.
func (s *State) frozenBy(name string) *quarantine {
	if q := s.byCulprit[proto.Culprit{Object: name}]; q.effect() == proto.EffectFrozen {
		return q
	}
	return nil
}

// isFrozen reports whether an object is frozen. o may be nil.
func (s *State) isFrozen(o *object) bool {
	return s.byCulprit != nil && o != nil && !o.gone && s.frozenBy(o.name) != nil
}

// frozenOperand returns the quarantine of a frozen object that c.op uses apart from its own, or nil.
func (c *call) frozenOperand() *quarantine {
	if c.op.Verb == proto.VerbQueueTransfer {
		if to := c.ses.object(c.op.A); c.isFrozen(to) {
			return c.frozenBy(to.name)
		}
	}
	if c.op.Verb.Kind() != proto.KindTransactions {
		return nil
	}

	steps, _ := c.parseSteps()
	defer clear(steps)
	for i := range steps {
		if o := steps[i].obj; c.isFrozen(o) {
			return c.frozenBy(o.name)
		}
	}
	return nil
}

// hasFrozenOpen reports whether a session has a frozen object open.
func (s *State) hasFrozenOpen(ses *session) bool {
	for _, q := range s.quarantines {
		if o := s.names[q.Object]; q.effect() == proto.EffectFrozen && o != nil && o.handleOf(ses) != 0 {
			return true
		}
	}
	return false
}

// linger ends a session, apart from its handles of frozen objects.
func (s *State) linger(ses *session) {
	if !ses.isEnding() {
		s.beginEnding(ses)
	}
	s.ending = slices.DeleteFunc(s.ending, func(other *session) bool { return other == ses })
	s.lingering = append(s.lingering, ses.id)

	for i, o := range ses.handles {
		if o != nil && s.mayCall(o) {
			s.beforeChange(o)
			c := call{State: s, ses: ses, obj: o, op: proto.Op{Verb: proto.VerbClose, Handle: uint64(i + 1)}}
			c.closeHandle()
		}
	}
}

// lingerInsteadOfEnding keeps continueEnding from an object that was frozen while a session was ending in slices.
func (s *State) lingerInsteadOfEnding() {
	for len(s.ending) > 0 && s.hasFrozenOpen(s.ending[0]) {
		s.linger(s.ending[0])
	}
}

// thaw lets an object that is no longer frozen catch up with what it has missed.
func (s *State) thaw(name string) {
	o := s.names[name]
	if o == nil {
		return
	}
	s.beforeChange(o)

	// The sessions end first, so that the object gives them nothing more.
	lingering := s.lingering
	s.lingering = nil
	for _, id := range lingering {
		if ses := s.sessions[id]; ses != nil {
			s.endSession(ses)
		}
	}
	if s.names[name] != o {
		return // it was idle
	}

	if x, ok := o.stateMachine.(*executor); ok {
		var openers []*session
		o.eachOpener(func(ses *session, _ uint64) { openers = append(openers, ses) })
		slices.SortFunc(openers, func(a, b *session) int { return cmp.Compare(a.id, b.id) })
		for _, ses := range openers {
			x.quiet(&call{State: s, ses: ses, obj: o}, ses.quiet)
		}
		s.updateNeeds()
		s.CallExecutor(name, (*work.Executor).ResumeLeasing)
	}
	s.scheduleTick(o)
}
