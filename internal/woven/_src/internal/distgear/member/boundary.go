package member

// This file and boundary_objects.go are the border to package copies. With the Form of form.go, the two methods of
// graft.go and the two functions of statistics.go, they have all that either package knows of the other.
//
// Package member decides when things happen: it runs the link, finishes steps, makes commits, moves tokens and
// collects objects. Package copies decides what the bytes are, and when the server may join and answer.
//
// Unlike the functions that the standard library calls, all of these but Lock are called with the lock held. They keep
// it unless their comments say otherwise.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A Server is the part of a copy's role that package copies has. The lock is held, and no method may release it.
type Server interface {
	// Configure follows the hub's Welcome. unwatched is what the program does that no barrier can watch, or "".
	Configure(process uint32, unwatched string)

	// Handle acts on a Names, an Enter, a Role, a Lease, or a Sync with a count. The program begins behind the first Names.
	Handle(m *protocol.Message)

	// NoteDeparture follows the loss of another copy.
	NoteDeparture(process uint32)

	// FollowClock takes the latest time that any copy has had.
	FollowClock(latest int64)

	// Watch runs in each turn of the link's goroutine, and so several times a second at least.
	Watch(now int64)

	// Shed may forget what leads to shared objects. If it reports that it has, a collection follows.
	Shed(isCollecting bool) bool

	// Check tests the server's invariants. In the verify mode it precedes each release of the lock.
	Check()
}

// A Guard watches the steps of a copy, so that no client sees what may yet be lost or is right in one process only.
// The lock is held, and no method may release it.
type Guard interface {
	// Changed follows a change that the next commit carries, and Committed follows each commit.
	Changed()
	Committed()

	// FinishingStep precedes the end of the calling goroutine's step, and may end the copy. StepChanged follows that end if
	// the step has changed the state.
	FinishingStep()
	StepChanged()

	// Committing precedes each commit, and may add to it.
	Committing()

	// ChangedFor accompanies a change that a duty has caused. The duty may be nil.
	ChangedFor(duty unsafe.Pointer)

	// Blocking precedes the first wait of a goroutine that has held commits back, or has called runtime.DGNoticeNextBlock.
	Blocking()

	// ChangingWord is called with true before an atomic change, which goroutines can see before its step has ended,
	// and with false after that end.
	ChangingWord(isUnderWay bool)

	// CheckUnlocked may end the copy for a change that a goroutine has made without a shared lock. pc is the place
	// of the change, or 0 for the caller's. hasSynchronised says that the copy has used a shared lock, word or channel.
	CheckUnlocked(o *Object, offset, pc uintptr, hasSynchronised bool)

	// HoldsAnswerOf reports whether the goroutine with a runtime.DGGoroutineNumber, or with 0 any, waits for a commit.
	HoldsAnswerOf(goroutine uint32) bool

	// GathersAnswers reports whether the copy is so busy that its answers call for commits often enough.
	GathersAnswers() bool

	// WarnOfLongTurn precedes the split of a turn that has held up the commits for too long.
	WarnOfLongTurn(place string)

	// WarnOfSplitTurn precedes the split of a turn that waits for a blocked goroutine.
	WarnOfSplitTurn(place string)

	// WarnOfLoneValue precedes the end of a hold whose goroutine has done nothing to the state with a value from a queue.
	WarnOfLoneValue(place string)

	// WarnOfLongHold precedes the end of a hold whose goroutine has waited too long for a lock.
	WarnOfLongHold()

	// WarnOfHang is called by the goroutine that hangs. IsOfStartUp reports whether each copy has made an object at its start.
	WarnOfHang(Hang)
	IsOfStartUp(*Object) bool

	// AwaitsGroup precedes the calling goroutine's wait at a shared wait group of another copy, and follows it with nil.
	AwaitsGroup(*Object)

	// PausesAt reports whether a copy that drains is to take nothing from a channel for now.
	PausesAt(channel *Object) bool

	// Retired follows the Retire, and must have CompleteRetirement called when the hub has that. WarnOfLateChange follows
	// a later change by a goroutine that is no shutdown code.
	Retired(hasGivenUpChanges bool)
	WarnOfLateChange()
}

// guard is nil but in a copy. It is tested and not called in a run, because steps are a fast path.
var guard Guard

// BecomeCopy chooses the role and the form of a copy. It is called while the packages are initialised.
func BecomeCopy(s Server, f Form, g Guard) {
	role, form, guard = &copyRole{server: s}, f, g
}

// The lock.

// Lock takes the lock of the upper half.
func Lock() { lock() }

// Unlock sends what cannot wait, and releases the lock.
func Unlock() { unlock() }

// Park releases the lock while it waits for a semaphore.
func Park(semaphore *uint32) { park(semaphore) }

// WakeLockWaiters makes all goroutines that wait for the lock try again when they next run.
func WakeLockWaiters() { runtime.DGWakeAll(unsafe.Pointer(&mutex.word)) }

// Sleep releases the lock for some nanoseconds.
func Sleep(nanoseconds int64) {
	release()
	runtime.DGSleep(nanoseconds)
	lock()
}

// End ends the process with an exit code, and a text for the user.
func End(code int, text string) { end(code, text) }

// Require ends the process if an invariant of the runtime does not hold.
func Require(holds bool, fault string) { require(holds, fault) }

// The link.

// Send queues a message. Flush writes it at once, and otherwise it leaves with the next service.
func Send(m *protocol.Message) { send(m) }

// SendRecords queues records that concern no memory, apart from the draft, and wakes some processes for them.
func SendRecords(records protocol.Writer, woken ...uint32) { commitRecordsOnly(records, woken...) }

// Flush writes the queued messages.
func Flush() { write() }

// AwaitHub releases the lock, and waits until the hub has all that was sent.
func AwaitHub() { awaitHub() }

// LookAhead shows the messages that the link's goroutine has yet to handle, in their order, until suffices reports
// true. It waits for more with the lock held. The link's goroutine handles them all afterwards.
func LookAhead(suffices func(m *protocol.Message) bool) {
	m := new(protocol.Message)
	for shown, isDone := 0, false; ; link.read() {
		index := 0
		link.inbox.Each(func(frame []byte) {
			index++
			if index > shown && !isDone {
				*m = protocol.Message{}
				isDone = m.Parse(frame) && suffices(m)
			}
		})
		if isDone {
			break
		}

		if link.broken {
			dieWithoutLink()
		}
		shown = index
		runtime.DGPoll(link.fd, runtime.DGReadable)
	}
	wakeAt(runtime.DGNow()) // the link's goroutine must handle what was read
}

// AcceptLazyArrays lets the hub send large arrays without their content. It returns the size from which the hub
// does, or 0 if this machine does not allow it.
func AcceptLazyArrays() (from uintptr) {
	lazyArrays.askFor(lazyInMember)
	return lazyArrays.from
}

// The draft.

// FinishStep moves the calling goroutine's step, if it has one, into the draft.
func FinishStep() { finishStep() }

// AddEntries adds a record with entries of a map. It may send a part of the draft, and wait for the hub to take it.
func AddEntries(o *Object, mapType, entries []byte) {
	w := &draft.maps
	w.Record(protocol.RecordEntries, o.id)
	w.Bytes(mapType)
	w.Bytes(entries)
	sendFullSections()
}

// AddChanges adds a record with changes of memory, which its twin has already.
func AddChanges(o *Object, changes []byte) {
	draft.keep(o)
	w := &draft.memory
	w.Record(protocol.RecordMemory, o.id)
	*w = append(*w, changes...)
	w.Byte(protocol.ChangeEnd)
}

// AddConcluding adds records that take effect behind all changes of the commit. They count as a change of the step
// that is being finished.
func AddConcluding(records []byte) {
	draft.channels = append(draft.channels, records...)
	latestChange.count++
}

// Wake has the next commit reach a process at once, or with 0 all processes.
func Wake(process uint32) {
	if process == 0 {
		wakeAll()
	} else {
		wake(process)
	}
}

// MayCommit reports whether a commit would have all changes that other goroutines may have seen.
func MayCommit() bool { return len(turns.exposed) == 0 && !runtime.DGAnyHolds() }

// CompleteRetirement gives the copy all tokens, since no change of another copy arrives any more.
func CompleteRetirement() { retirement.complete() }

// CommitNow asks for a commit when the lock is released.
func CommitNow() { commitNow() }

// CommitSoon asks for a commit that no goroutine waits for.
func CommitSoon() { commitWithin(eventually) }

// WakeAt has the server's Watch called at a time of runtime.DGNow, or earlier.
func WakeAt(at int64) { wakeAt(at) }

// RetireIfShuttingDown precedes a change of the state that is no part of a step.
func RetireIfShuttingDown() {
	if runtime.DGShutsDown() {
		retirement.retire()
	}
}

// CommitMaps queues a commit if the draft has entries of maps.
func CommitMaps() {
	if len(draft.maps) > 0 {
		commit()
	}
}

// CommitNewObjects sends a commit if objects were shared outside a step or a commit. It must follow such a call of
// Share before the lock is released.
func CommitNewObjects() {
	if len(draft.unfilled) > 0 {
		commit()
		write()
	}
}

// ShareReachable shares all that the objects of Share lead to. A commit must follow before the lock is released.
func ShareReachable() { fillNewObjects() }

// CommitJoin queues the commit with which a copy joins the others. From then on collections free what it does not
// reach.
func CommitJoin() {
	table.hasVariables = true
	commit()
}

// What the forms write alike.

// ApplyRecord applies the next record of a frame, or puts it aside for the conclusion.
func ApplyRecord(r *protocol.Reader) { applyRecord(r) }

// ConcludeRecord applies the next record of a conclusion.
func ConcludeRecord(from uint32, r *protocol.Reader) { concludeRecord(from, r) }

// DecodeLeaf applies the value of a change of a text, a wait group, a condition or a sum.
func DecodeLeaf(r *protocol.Reader, code byte, p unsafe.Pointer, shared bool) {
	decodeLeaf(r, code, p, shared)
}

// EncodeIdentity writes bytes for a number or a string in a key. They are equal exactly if Go's == holds.
func EncodeIdentity(w *protocol.Writer, t *abi.Type, p unsafe.Pointer) { encodeIdentity(w, t, p) }

// NoteGrowth counts bytes and entries of maps that have become shared, towards the next collection.
func NoteGrowth(bytes uintptr, entries int) {
	collection.pace.Grow(int64(bytes) + int64(entries)*overhead)
}
