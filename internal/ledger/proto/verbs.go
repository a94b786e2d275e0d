package proto

import (
	"fmt"

	"github.com/distgear/distgear/internal/machine"
)

// Verb says what an operation does. Its upper four bits are the kind of object that it is for, and 0 in a verb for any kind.
//
// The comment of each verb names the fields of Op that it uses. What a verb is answered is documented at the method of
// package machine that has its name.
type Verb uint8

// The verbs for objects of any kind.
const (
	VerbOpen    Verb = iota // opens the object named Key, which the session calls Handle from now on; A: its kind; B: its parameter
	VerbClose               // closes Handle: what the session holds of the object is released
	VerbDestroy             // destroys the object for everybody
	VerbAbandon             // ends the wait of request A; B, for a transfer: the handle of the destination queue
)

// verbLock is the first verb of a lock. The others follow in the order of the verbs in package machine: see EncodeLockOp.
const verbLock = Verb(KindLock) << 4

// The verbs of a semaphore. Its parameter is the number of permits.
const (
	VerbSemaphoreAcquire Verb = Verb(KindSemaphore)<<4 + iota // A: permits; B: 1 fails instead of waiting
	VerbSemaphoreRelease                                      // A: permits
)

// The verbs of a barrier. Its parameter is the number of parties.
const (
	VerbBarrierAwait Verb = Verb(KindBarrier)<<4 + iota // A: 1 if the last party to arrive runs an action before the barrier opens
	VerbBarrierTrip                                     // reports that the action has ended; A: the request of the Await; B: 1 if it failed
	VerbBarrierReset
)

// The verbs of a latch. Its parameter is its count.
const (
	VerbLatchCountDown Verb = Verb(KindLatch)<<4 + iota // Key: the ID that is counted
	VerbLatchWait
	VerbLatchLoad
)

// The verbs of a wait group.
const (
	VerbWaitGroupAdd Verb = Verb(KindWaitGroup)<<4 + iota // A: the difference, as two's complement
	VerbWaitGroupWait
)

// The verbs of a counter.
const (
	VerbCounterLoad          Verb = Verb(KindCounter)<<4 + iota
	VerbCounterAdd                // A: the difference, as two's complement; B: 1 first skips the numbers of earlier terms, from LevelHistory on
	VerbCounterStore              // A: the new value
	VerbCounterCompareAndSet      // A: the old value; B: the new one
	IfCounterIs                   // A: the value
)

// The verbs of a map.
const (
	VerbMapLoad           Verb = Verb(KindMap)<<4 + iota // Key; A: 1 if the session wants to cache the entry
	VerbMapStore                                         // Key, Val; B: time to live in ms, to which machine.Keep may be added
	VerbMapLoadOrStore                                   // Key, Val; B: time to live in ms
	VerbMapCompareAndSwap                                // Key, Val; A: the revision expected; B: time to live in ms
	VerbMapDelete                                        // Key; A: the revision expected; 0: any
	VerbMapClear
	VerbMapLen
	VerbMapRange    // A: cursor; B: the most entries wanted; a page of 1 MiB ends earlier
	VerbMapWatch    // Key; A: 1 if Key is a prefix
	VerbMapUnwatch  // A: the request of the Watch
	VerbMapDrop     // Key: the session does not cache this entry any more
	VerbMapTimeLeft // Key
	IfMapRevision   // Key; A: the revision of its entry; 0: there is none
)

// The verbs of a queue. Its parameter is its capacity; 0: it has none.
const (
	VerbQueuePut   Verb = Verb(KindQueue)<<4 + iota // Val; B: 1 fails instead of waiting
	VerbQueueTake                                   // A: the most items wanted; B: 1 fails instead of waiting; an answer of 1 MiB ends earlier; Key: see TakeConfirmed
	VerbQueueDrain                                  // A: the most items wanted; 0: all; an answer of 1 MiB ends earlier; Key: see TakeConfirmed
	VerbQueuePeek
	VerbQueueLen
	VerbQueueTransfer // A: the handle of the destination queue; B: 1 fails instead of waiting
	VerbQueuePeekAt   // A: the position, from 0; answered like VerbQueuePeek, always with the length
	VerbQueueExchange // only in a transaction, once for each queue; A: how many items are removed; Val: those to be added, each with its length
	IfQueueLen        // the length is at least A, and at most B; with a Val, from LevelDeploys on: there is no room for that many items (a uvarint)
	IfQueueItem       // A: a position; Key: the SHA-256 of the item there

	// From LevelStrict on:
	VerbQueueConfirm // A: the request of the claim; Val: the positions of the items that are rejected, as uvarints; B: 1 asks for the backlog; Key, in a transaction: the claim's session, as a uvarint
	VerbQueueRelease // A: the request of the claim
	VerbQueuePutBack // Val
	VerbQueuePreview // A: the number of an item; B: the most items wanted; the answer has the first one's number in Num, and the items in Val, each with its length
)

// TakeConfirmed begins the Key of a take whose sender confirms the items. From LevelStrict on, such a take is a
// claim, and is answered Granted. Below that level the Key is ignored, so a node need not know the level.
//
// A second round trip for each item would halve the speed of a consumer. So the answer to a VerbQueueConfirm may
// report the backlog: the number of the first item in Num, and how many there are in Aux. The node then decodes
// items in advance (VerbQueuePreview), and appends two uvarints to the Key of a take: its session, and the number
// below which it has decoded all items. If the next item is one of those, the hub removes it, and answers Done with
// the item and the backlog.
const TakeConfirmed = "c"

// The verbs of a topic.
const (
	VerbTopicPublish Verb = Verb(KindTopic)<<4 + iota // Val: the message
	VerbTopicSubscribe
	VerbTopicUnsubscribe // A: the request of the Subscribe
)

// The verbs of an election.
const (
	VerbElectionCampaign Verb = Verb(KindElection)<<4 + iota // Key: the candidate's value; B: 1 fails instead of waiting
	VerbElectionResign                                       // A: the request of the Campaign
	VerbElectionLeader
	VerbElectionObserve // reports each change until VerbAbandon
)

// Kind returns the kind of object that a verb is for; 0: any.
func (v Verb) Kind() Kind { return Kind(v >> 4) }

// IsCondition reports whether the verb is a condition, which can only be a step of a transaction.
func (v Verb) IsCondition() bool {
	return v == IfMapRevision || v == IfCounterIs || v == IfQueueLen || v == IfQueueItem || v == IfSpaceAnswers
}

// verbNames are texts for people. The kind of object is put before them.
var verbNames = map[Verb]string{
	VerbOpen: "open", VerbClose: "close", VerbDestroy: "destroy", VerbAbandon: "take back",

	verbLock + Verb(machine.DoWant): "want", verbLock + Verb(machine.DoAbandon): "take back", verbLock + Verb(machine.DoRelease): "release",
	verbLock + Verb(machine.DoBusy): "busy", verbLock + Verb(machine.DoDowngrade): "downgrade", verbLock + Verb(machine.DoWait): "wait",
	verbLock + Verb(machine.DoNotify): "notify", verbLock + Verb(machine.DoCancelWait): "end of a wait", verbLock + Verb(machine.DoResume): "resume",

	VerbSemaphoreAcquire: "acquire", VerbSemaphoreRelease: "release",
	VerbBarrierAwait: "await", VerbBarrierTrip: "trip", VerbBarrierReset: "reset",
	VerbLatchCountDown: "count down", VerbLatchWait: "wait", VerbLatchLoad: "load",
	VerbWaitGroupAdd: "add", VerbWaitGroupWait: "wait",
	VerbCounterLoad: "load", VerbCounterAdd: "add", VerbCounterStore: "store", VerbCounterCompareAndSet: "compare and set",

	VerbMapLoad: "load", VerbMapStore: "store", VerbMapLoadOrStore: "load or store", VerbMapCompareAndSwap: "compare and swap",
	VerbMapDelete: "delete", VerbMapClear: "clear", VerbMapLen: "length", VerbMapRange: "range",
	VerbMapWatch: "watch", VerbMapUnwatch: "unwatch", VerbMapDrop: "drop", VerbMapTimeLeft: "time left",

	VerbQueuePut: "put", VerbQueueTake: "take", VerbQueueDrain: "drain", VerbQueuePeek: "peek", VerbQueueLen: "length", VerbQueueTransfer: "transfer",
	VerbQueueConfirm: "confirm", VerbQueueRelease: "release", VerbQueuePutBack: "put back", VerbQueuePreview: "preview",
	VerbTopicPublish: "publish", VerbTopicSubscribe: "subscribe", VerbTopicUnsubscribe: "unsubscribe",
	VerbElectionCampaign: "campaign", VerbElectionResign: "resign", VerbElectionObserve: "observe",

	VerbExecutorConfigure: "configure", VerbExecutorPause: "pause",
	VerbTaskSubmit: "submit", VerbTaskReport: "report", VerbTaskProgress: "progress", VerbTaskOperate: "task", VerbTaskWatch: "watch",
	VerbBatchWait: "watch a batch", VerbWorkerOffer: "work", VerbWorkerWithdraw: "stop working", VerbLeaseReturn: "give back",
	VerbScheduleSet: "schedule", VerbScheduleRemove: "unschedule", VerbScheduleNext: "next time",
	VerbRunAppend: "entry", VerbRunSignal: "signal",

	VerbProgramAttach: "attach", VerbProgramWrite: "write", VerbProgramConsumed: "consumed", VerbProgramLeave: "leave", VerbProgramEnd: "end", VerbProgramStore: "store",
	VerbProgramFetch: "fetch", VerbProgramDrop: "drop", VerbProgramHandOver: "hand over", VerbProgramChange: "change",

	VerbSpaceWrite: "write", VerbSpaceFind: "find", VerbSpaceRemove: "remove", VerbSpaceCancel: "cancel", VerbSpaceReplace: "replace",
	VerbSpaceRenew: "renew", VerbSpaceConfirm: "confirm", VerbSpaceRelease: "release", VerbSpaceExtend: "extend", VerbSpaceWatch: "watch",
	VerbSpaceUnreserve: "unreserve", VerbSpaceReceived: "confirm", VerbTransact: "commit", VerbAwaitChange: "wait",
}

// String returns the verb for people, with the kind of object that it is for.
func (v Verb) String() string {
	name, known := verbNames[v]
	switch {
	case !known:
		return fmt.Sprintf("verb %d", uint8(v))
	case v.Kind() == 0:
		return name
	default:
		return v.Kind().String() + " " + name
	}
}
