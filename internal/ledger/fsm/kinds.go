package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// constructors has the constructor of each kind but executors. A new kind needs a line here, a
// stateMachine, and its verbs in package proto. floor is the highest number that a dropped or
// destroyed object of the kind had.
var constructors = [proto.KindEnd]func(param, floor uint64) stateMachine{
	proto.KindLock:         newLock,
	proto.KindSemaphore:    newSemaphore,
	proto.KindBarrier:      newBarrier,
	proto.KindLatch:        newLatch,
	proto.KindWaitGroup:    newWaitGroup,
	proto.KindCounter:      newCounter,
	proto.KindMap:          newMap,
	proto.KindQueue:        newQueue,
	proto.KindTopic:        newTopic,
	proto.KindElection:     newElection,
	proto.KindProgram:      newProgram,
	proto.KindSpace:        newTupleSpace,
	proto.KindTransactions: newTransactions,
}

// newMachine returns the machine of a new object.
func newMachine(name string, kind proto.Kind, param, floor uint64) stateMachine {
	if kind == proto.KindExecutor { // no other machine depends on its name
		return newExecutor(name, floor)
	}
	return constructors[kind](param, floor)
}

// stateMachine is the interface through which State drives a machine of any kind.
type stateMachine interface {
	apply(c *call)
	abandon(c *call, who machine.Who) // cancels the wait of a request
	expire(c *call)                   // the session c.ses has ended, or has closed the object
	destroy(c *call)
	due() int64 // when it needs a tick, in ms; 0: never
	tick(c *call)
	floor() uint64 // the number above which later objects must count
	Idle() bool
	AppendBinary(b []byte) []byte
	Restore(b []byte) error
}

// defaults is embedded by machines that need no ticks. Its floor is 0.
type defaults struct{}

func (defaults) due() int64    { return 0 }
func (defaults) tick(*call)    {}
func (defaults) floor() uint64 { return 0 }

// Value is what an object holds: bytes at a hub, anything in a process that is
// alone.
type Value struct {
	S string
	X any
}

// value returns the operation's value in a form that an object may retain.
func (c *call) value() Value { return Value{string(c.op.Val), c.op.Local} }
