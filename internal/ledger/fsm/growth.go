package fsm

import (
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file says which operations make the state larger. Replicas must agree on that, so it reads only replicated
// state, and a change of a rule or a constant needs a feature level.

// A growth is what an operation would add to the state.
type growth struct {
	bytes    int  // roughly; negative if the operation frees more than it adds
	consumes bool // it also takes an item or a tuple, and so belongs to the draining of a backlog
}

const (
	elementBytes = 64   // what an item, entry, object or task counts for beside its content
	smallValue   = 64   // bytes up to which a value may replace a shorter one, as when a number gains a digit
	fewObjects   = 4096 // so many may be open in a session before a further name counts as growth
)

func growthBy(content int) growth { return growth{bytes: elementBytes + content} }

func growthIf(grows bool) growth {
	if grows {
		return growthBy(0)
	}
	return growth{}
}

// growthOf returns the growth by an operation on o, or by a step of a transaction. It changes nothing.
// TestGrowth_NamesEveryVerb fails for a verb that the switch lacks.
func (c *call) growthOf(o *object, op *proto.Op) growth {
	switch {
	case op.Verb == proto.VerbOpen:
		return growthIf(c.names[string(op.Key)] == nil && c.isLastingObject(op))
	case op.Verb == proto.VerbTaskWatch && o == nil && len(op.Val) > 0: // proto.AskForMemory
		return growthIf(!c.names[string(op.Val)].hasTask(string(op.Key)))
	case o == nil || o.gone || op.Verb.Kind() != o.kind: // it fails, or is for any kind
		return growth{}
	}

	switch op.Verb {
	// These store a value.
	case proto.VerbQueuePut, proto.VerbSpaceWrite:
		return growthBy(len(op.Val))
	case proto.VerbTopicPublish: // it waits in the outbox of each subscriber
		return growthBy(len(op.Val))
	case proto.VerbMapStore, proto.VerbMapLoadOrStore, proto.VerbMapCompareAndSwap, proto.VerbMapDelete:
		return o.stateMachine.(*sharedMap).growthOf(op)
	case proto.VerbQueueExchange:
		return o.stateMachine.(*queue).growthOfExchange(op)
	case proto.VerbQueueConfirm:
		return growth{consumes: true}
	case proto.VerbSpaceReplace, proto.VerbSpaceRemove, proto.VerbSpaceConfirm:
		return o.stateMachine.(*tupleSpace).growthOf(op)
	case proto.VerbTaskSubmit:
		return o.stateMachine.(*executor).growthOfSubmission(op)
	case proto.VerbRunSignal:
		return o.stateMachine.(*executor).growthOfSignal(op)
	case proto.VerbScheduleSet:
		return growthIf(!o.stateMachine.(*executor).Queue().HasSchedule(string(op.Key)))
	case proto.VerbTransact:
		return c.growthOfTransaction()

	// These make an idle object outlast its openers. A Once was judged when it was opened: without its mark,
	// its function would run again.
	case proto.VerbCounterAdd, proto.VerbCounterStore, proto.VerbCounterCompareAndSet:
		return growthIf(o.Idle() && o.param == 0)
	case proto.VerbLatchCountDown:
		return growthIf(o.Idle())
	case proto.VerbWaitGroupAdd:
		return growthIf(o.Idle() && int64(op.A) > 0)

	// These read.
	case proto.VerbCounterLoad, proto.VerbLatchLoad, proto.VerbElectionLeader, proto.VerbTaskWatch,
		proto.VerbMapLoad, proto.VerbMapLen, proto.VerbMapRange, proto.VerbMapTimeLeft,
		proto.VerbQueuePeek, proto.VerbQueuePeekAt, proto.VerbQueuePreview, proto.VerbQueueLen, proto.VerbProgramFetch,
		proto.IfCounterIs, proto.IfMapRevision, proto.IfQueueLen, proto.IfQueueItem, proto.IfSpaceAnswers:

	// These free memory, or change something in place.
	case proto.VerbClose, proto.VerbDestroy, proto.VerbAbandon,
		proto.VerbSemaphoreRelease, proto.VerbBarrierTrip, proto.VerbBarrierReset, proto.VerbElectionResign,
		proto.VerbMapClear, proto.VerbMapUnwatch, proto.VerbMapDrop, proto.VerbTopicUnsubscribe,
		proto.VerbQueueTake, proto.VerbQueueDrain, proto.VerbQueueTransfer, proto.VerbQueueRelease, proto.VerbSpaceReceived,
		proto.VerbSpaceFind, proto.VerbSpaceCancel, proto.VerbSpaceRenew, proto.VerbSpaceRelease, proto.VerbSpaceExtend, proto.VerbSpaceUnreserve,
		proto.VerbExecutorConfigure, proto.VerbExecutorPause, proto.VerbScheduleRemove, proto.VerbScheduleNext,
		proto.VerbProgramDrop, proto.VerbProgramHandOver:

	// This returns an item that the ledger had accepted before.
	case proto.VerbQueuePutBack:

	// What these add stands for a goroutine of a node, and ends with its session. So do the verbs of locks.
	case proto.VerbSemaphoreAcquire, proto.VerbBarrierAwait, proto.VerbLatchWait, proto.VerbWaitGroupWait,
		proto.VerbElectionCampaign, proto.VerbElectionObserve, proto.VerbMapWatch, proto.VerbTopicSubscribe,
		proto.VerbSpaceWatch, proto.VerbAwaitChange, proto.VerbBatchWait:

	// These record the progress of accepted work, which must be able to finish.
	case proto.VerbWorkerOffer, proto.VerbWorkerWithdraw, proto.VerbLeaseReturn,
		proto.VerbTaskReport, proto.VerbTaskProgress, proto.VerbTaskOperate, proto.VerbRunAppend:

	// An unchanged program cannot handle an error here. Its relay pauses instead: see proto.ProgramAnswer.NoRoom.
	case proto.VerbProgramAttach, proto.VerbProgramWrite, proto.VerbProgramConsumed, proto.VerbProgramLeave,
		proto.VerbProgramEnd, proto.VerbProgramStore, proto.VerbProgramChange:

	default:
	}
	return growth{}
}

// isLastingObject reports whether opening a new name is growth by itself. Most objects are dropped with their last
// opener unless a later operation fills them, and a consumer must be able to open a queue or a lock.
func (c *call) isLastingObject(open *proto.Op) bool {
	switch proto.Kind(open.A) {
	case proto.KindExecutor, proto.KindTransactions:
		return false
	case proto.KindProgram:
		return true
	case proto.KindCounter:
		if isOnce := open.B != 0; isOnce {
			return true
		}
	default:
	}
	return c.ses.open >= fewObjects
}

// growthOfTransaction returns the sum for the steps of c.op.
func (c *call) growthOfTransaction() (sum growth) {
	steps, verdict := c.parseSteps()
	defer clear(steps)
	if verdict != proto.Applied {
		return growth{}
	}

	// Each step is compared with the state before the first, so what several steps free must count once.
	type element struct {
		of  *object
		key string
		id  uint64
	}
	freed := map[element]bool{}

	for i := range steps {
		o, op := steps[i].obj, &steps[i].op
		var g growth
		switch op.Verb {
		case proto.VerbOpen: // the object lasts only if another step fills it
		case proto.VerbTransact: // it is malformed, and must not recurse
		case proto.VerbTaskSubmit:
			g = o.stateMachine.(*executor).growthOfSubmissionStep(op)
		default:
			g = c.growthOf(o, op)
		}

		if at := (element{o, string(op.Key), op.A}); g.bytes < 0 {
			if freed[at] {
				continue
			}
			freed[at] = true
		}
		sum.bytes, sum.consumes = sum.bytes+g.bytes, sum.consumes || g.consumes
	}
	return sum
}

// growthOfReplacing returns the growth when a value of after bytes replaces one of before.
func growthOfReplacing(before, after int) growth {
	if after > before && after <= smallValue {
		return growth{}
	}
	return growth{bytes: after - before}
}

func (x *sharedMap) growthOf(op *proto.Op) growth {
	var loaded machine.Out[Value]
	x.Load(&loaded, machine.Who{}, string(op.Key), false)
	entry := &loaded.Effects[0]
	exists, revision, size := entry.Code == machine.OK, entry.Num, len(entry.Val.S)

	switch {
	case op.Verb == proto.VerbMapDelete && exists:
		return growth{bytes: -elementBytes - len(op.Key) - size}
	case op.Verb == proto.VerbMapDelete,
		op.Verb == proto.VerbMapLoadOrStore && exists,
		op.Verb == proto.VerbMapCompareAndSwap && op.A != revision:
		return growth{}
	case exists:
		return growthOfReplacing(size, len(op.Val))
	}
	return growthBy(len(op.Key) + len(op.Val))
}

func (x *queue) growthOfExchange(op *proto.Op) growth {
	g := growth{consumes: op.A > 0}
	for r := binenc.NewReader(op.Val); len(r.Rest()) > 0; {
		g.bytes += elementBytes + len(r.Bytes())
	}
	for i := range int(min(op.A, uint64(x.Length()))) {
		item, _ := x.At(i)
		g.bytes -= elementBytes + len(item.S)
	}
	return g
}

func (x *tupleSpace) growthOf(op *proto.Op) growth {
	size, exists := x.SizeOf(op.A)
	switch {
	case !exists:
		return growth{}
	case op.Verb == proto.VerbSpaceReplace:
		return growthOfReplacing(size, len(op.Val))
	}
	return growth{bytes: -elementBytes - size, consumes: true}
}

// hasTask reports whether o, which may be nil, is an executor that has an unfinished task with that ID.
func (o *object) hasTask(id string) bool {
	return o != nil && o.kind == proto.KindExecutor && o.stateMachine.(*executor).IsUnfinished(id)
}

// growthOfSubmission returns the growth by a raise that only signals a run. For new IDs see State.refusesIDs.
func (x *executor) growthOfSubmission(op *proto.Op) (g growth) {
	if op.A&proto.SubmitRaising == 0 {
		return growth{}
	}
	raising, specs, _ := runlog.CutRaising(op.Val)
	m, signals := runlog.ParseMessage([]byte(raising.Signal))
	if !signals {
		return growth{}
	}

	_ = taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, _ []byte) { g = x.growthOfMessage(s.ID, &m) }) // submit reports the error
	return g
}

// growthOfSubmissionStep is growthOfSubmission in a transaction, whose new ID counts like any other element.
func (x *executor) growthOfSubmissionStep(op *proto.Op) growth {
	specs := op.Val
	if op.A&proto.SubmitRaising != 0 {
		_, specs, _ = runlog.CutRaising(op.Val)
	}

	isNew := false
	_ = taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, _ []byte) { isNew = isNew || !x.IsUnfinished(s.ID) }) // CheckSubmission reports the error
	if isNew {
		return growthBy(len(op.Val))
	}
	return x.growthOfSubmission(op)
}

func (x *executor) growthOfSignal(op *proto.Op) growth {
	_, val := work.SplitOperator(op)
	if op.A == 0 {
		s, _ := runlog.ParseSignal(val)
		return x.growthOfMessage(string(op.Key), &runlog.Message{Name: s.Name, Value: s.Value})
	}

	m, ok := runlog.ParseMessage(val)
	if !ok || op.A != proto.SignalMessage || m.Signal != 0 { // it only begins or ends the wait for a reply
		return growth{}
	}
	return x.growthOfMessage(string(op.Key), &m)
}

// growthOfMessage returns the growth by a signal to the run with an ID.
func (x *executor) growthOfMessage(id string, m *runlog.Message) growth {
	if !x.GrowsBy(id, m) {
		return growth{}
	}
	return growthBy(len(m.Value))
}
