package proto

import "github.com/distgear/distgear/internal/machine"

// EncodeLockOp returns the operation that carries an operation on a lock. The ledger answers none of them by request: it
// notifies the session, which finds the lock by its handle.
func EncodeLockOp(op machine.LockOp) Op {
	o := Op{Verb: verbLock + Verb(op.Verb)}

	switch op.Verb {
	case machine.DoWant:
		o.A = uint64(op.Mode)
		if op.Try {
			o.B = 1
		}
	case machine.DoRelease:
		o.A, o.B = op.Token, uint64(op.Mode)
	case machine.DoBusy, machine.DoDowngrade:
		o.A = op.Token
	case machine.DoWait:
		o.A, o.B = op.Token, op.Ticket<<32|uint64(op.Cond) // a node counts its tickets from 1, so they fit
	case machine.DoNotify:
		o.A, o.B = op.Token, uint64(uint32(op.N))<<32|uint64(op.Cond)
	case machine.DoCancelWait, machine.DoResume:
		o.A = op.Ticket
	case machine.DoAbandon:
	}
	return o
}

// DecodeLockOp returns the operation that EncodeLockOp has encoded as o.
func DecodeLockOp(o *Op) machine.LockOp {
	op := machine.LockOp{Verb: machine.LockVerb(o.Verb - verbLock)}

	switch op.Verb {
	case machine.DoWant:
		op.Mode, op.Try = machine.Mode(o.A), o.B != 0
	case machine.DoRelease:
		op.Token, op.Mode = o.A, machine.Mode(o.B)
	case machine.DoBusy, machine.DoDowngrade:
		op.Token = o.A
	case machine.DoWait:
		op.Token, op.Ticket, op.Cond = o.A, o.B>>32, uint32(o.B)
	case machine.DoNotify:
		op.Token, op.N, op.Cond = o.A, int32(uint32(o.B>>32)), uint32(o.B)
	case machine.DoCancelWait, machine.DoResume:
		op.Ticket = o.A
	case machine.DoAbandon:
	}
	return op
}
