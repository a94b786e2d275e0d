package ledger

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// The writer replaces an operation that some hub would drop by one that hubs of all levels answer
// Invalid. Before that answer it sends the reason in a frame of its own (proto.AppendRefusal).

// MaxLevel is the highest feature level that this program understands.
const MaxLevel = uint8(proto.MaxLevel)

// LevelError is the error of an operation that not all hubs understand yet, or that is quarantined. Nothing was done.
type LevelError struct{ Reason string }

// Error returns the hub's reason.
func (e *LevelError) Error() string { return e.Reason }

// auxAboveLevel is Aux of an Invalid output whose Key has the hub's reason. The hub sends it for a quarantine.
const auxAboveLevel = proto.AuxReason

func isAboveLevel(code machine.Code, aux uint64) bool {
	return code == machine.Invalid && aux == auxAboveLevel
}

// noteRefusal keeps the reason in a frame, if it has one, until the answer comes.
func (s *session) noteRefusal(f *proto.Frame) {
	req, reason := f.Refusal()
	if s.receivers[req] == nil {
		return
	}

	if s.refusals == nil {
		s.refusals = map[uint64]string{}
	}
	s.refusals[req] = reason
}

// explainRefusal adds the hub's reason to the answer of an operation that it has refused. The answer
// may be another one: the operation may have been sent again after the upgrade.
func (s *session) explainRefusal(o *proto.Output) {
	if reason, ok := s.refusals[o.Req]; ok && o.Code == machine.Invalid && o.Num == 0 {
		o.Aux, o.Key = auxAboveLevel, []byte(reason)
	}
	delete(s.refusals, o.Req)
}

// abandonOpen handles a VerbOpen that was refused without a reason: the writer itself does not know
// the kind.
func (o *Object) abandonOpen(in machine.Session) error {
	o.forgetOpen(in)
	return &LevelError{"the hub is of a version that has no " + proto.Features(o.kind) + "; upgrade it"}
}

// forgetOpen makes the next operation open the object again, so that it works after the upgrade.
func (o *Object) forgetOpen(in machine.Session) {
	// A newer standby may have opened the object although the writer has not.
	_, _ = o.Start(in, nil, proto.Op{Verb: proto.VerbClose}) // an error means that the handle is closed anyway

	o.c.mu.Lock()
	if o.openSentIn == in {
		o.openSentIn = 0
	}
	o.c.mu.Unlock()

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.openIn == in {
		o.openIn = 0
	}
}
