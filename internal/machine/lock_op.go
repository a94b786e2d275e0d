package machine

// LockVerb selects the method that a LockOp calls.
type LockVerb uint8

// The verbs, and the fields of a LockOp that they use.
const (
	DoWant       LockVerb = 1 + iota // Mode, Try
	DoAbandon                        // none
	DoRelease                        // Token, Mode: again, or 0
	DoBusy                           // Token
	DoDowngrade                      // Token
	DoWait                           // Token, Cond, Ticket
	DoNotify                         // Token, Cond, N
	DoCancelWait                     // Ticket
	DoResume                         // Ticket
)

// LockOp is one operation on a Lock, as a value. Fields that its verb does not use are zero.
type LockOp struct {
	Verb   LockVerb
	Mode   Mode
	Try    bool
	Cond   uint32
	N      int32 // how many to notify, negative: all
	Token  uint64
	Ticket uint64
}

// Do calls the method that op's verb selects. It answers an unknown verb with Invalid.
func (l *Lock) Do(out *LockOut, who Who, at At, op LockOp) {
	switch op.Verb {
	case DoWant:
		l.Want(out, who, at, op.Mode, op.Try)
	case DoAbandon:
		l.Abandon(out, who, at)
	case DoRelease:
		l.Release(out, who, at, op.Token, op.Mode)
	case DoBusy:
		l.Busy(out, who, at, op.Token)
	case DoDowngrade:
		l.Downgrade(out, who, at, op.Token)
	case DoWait:
		l.Wait(out, who, at, op.Token, op.Cond, op.Ticket)
	case DoNotify:
		l.Notify(out, who, at, op.Token, op.Cond, int(op.N))
	case DoCancelWait:
		l.CancelWait(out, who, op.Ticket)
	case DoResume:
		l.Resume(who, op.Ticket)
	default:
		out.Emit(who, Invalid, 0)
	}
}
