package ledger

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// RefusalError is the error of an operation that the ledger has refused with a reason, such as a quarantine.
// Nothing was done.
type RefusalError struct{ Reason string }

// Error returns the hub's reason.
func (e *RefusalError) Error() string { return e.Reason }

// isRefusal reports whether the Key of an output has the reason for a RefusalError.
func isRefusal(code machine.Code, aux uint64) bool {
	return code == machine.Invalid && aux == proto.AuxReason
}

// forgetOpen makes the next operation open the object again, so that it works once the refusal has ended.
func (o *Object) forgetOpen(in machine.Session) {
	// An earlier VerbOpen of this session may have succeeded.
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
