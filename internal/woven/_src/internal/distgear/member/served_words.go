package member

// This file lets home perform a member's atomic change of a number. See served.go. Mutexes keep their
// tokens, and so do loads, for which any number of processes can have one.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// ChangeAtHome has home change a shared word if that is better, and releases the lock while it waits.
// Otherwise the runtime goes on to AcquireWord.
func (upperHalf) ChangeAtHome(word unsafe.Pointer, change runtime.DGWordChange) (result uint64, performed bool) {
	lock()
	defer unlock()

	catchUp()
	awaitRelatives()
	if lacksRightToWrite(word) {
		beginTripIfBetter(word)
	}
	if !isBetterServed(word) {
		return 0, false
	}

	rehearseForStep()
	done, performed := checkpointBefore(false)
	result = done.result
	if !performed && mayBeServed() {
		result, performed = awaitChangeAtHome(word, change), true
	}
	if endTicket(performed, true) {
		checkpointAndWake(word)
	}
	return result, performed
}

// isBetterServed may release the lock.
func isBetterServed(word unsafe.Pointer) bool {
	t := tokenOfWord(word)
	if t.isBundled() {
		return false
	}
	t.beforeSlowPath()

	// A process that has a right to read is likely to load the word again.
	if t.held != noRight {
		t.pace.NoteOwnUse()
		return false
	}

	t.noteAttempt()
	return tokens.pace.PrefersHome(&t.pace) && (mayBeServed() || runtime.DGCheckpoints && currentTask() != nil && currentTask().checkpoints > 0) && t.isOfNumber()
}

func awaitChangeAtHome(word unsafe.Pointer, change runtime.DGWordChange) (result uint64) {
	t := tokenOfWord(word)
	op := &servedOperation{word: t, change: change}
	op.sendToHome()
	began := runtime.DGNow()
	park(&op.semaphore)
	noteWait(runtime.DGNow()-began, true)
	t.countServedMove(began)
	if op.sole {
		t.pace.NoteOwnUse()
	}
	tokens.timed = t
	advanceHorizon()
	return op.result
}

// isOfNumber reports whether the word travels as a plain number. A condition's tickets do not, for one.
func (t *token) isOfNumber() (is bool) {
	offset := uintptr(t.object.offsetOf(t.word))
	t.object.layout.eachLeaf(0, offset, offset+1, func(leaf *layout, _, _ uintptr) { is = leaf.kind == kindNumbers })
	return is
}

// serveChange runs on the link's goroutine, which must not wait for the token.
func (op *servedOperation) serveChange() {
	if op.word.ruling().held == mayWrite {
		op.performChange()
		return
	}

	go func() {
		lock()
		for ruling := op.word.ruling(); ruling.held != mayWrite; ruling = op.word.ruling() {
			ruling.acquire(mayWrite, protocol.Always)
			if ruling != op.word || op.word.isBundled() {
				ruling.noteUse()
			}
		}
		op.performChange()
		unlock()
	}()
}

// A servedChange is the last word that home has changed for a member, and the value that this has left. It
// shows whether goroutines at home use the word too: the fast path hides them.
type servedChange struct {
	word  uintptr
	value uint64
}

var lastChange servedChange

func (op *servedOperation) performChange() {
	t := op.word
	if lastChange.word == uintptr(t.word) && lastChange.value != op.change.Load(t.word) {
		t.pace.NoteOwnUse()
	}
	op.sole = t.pace.NoteServed(op.process)

	runtime.DGHeat(runtime.DGCard(t.word))
	result := op.change.Apply(t.word)
	lastChange.word, lastChange.value = uintptr(t.word), op.change.Load(t.word)
	t.sum.NoteOther()
	t.noteUse()

	// The member's goroutine wakes the sleepers at the word in its own process only.
	runtime.DGTokenLeft(t.word)
	op.answer(true, result)
}

func (op *servedOperation) encodeChange(w *protocol.Writer) {
	op.beginRequest(w, servingWord)
	writeObject(w, op.word.object)
	w.Uint(op.word.object.offsetOf(op.word.word))
	w.Byte(byte(op.change.Op))
	w.Bool(op.change.Wide)
	w.Uint(op.change.Old)
	w.Uint(op.change.Value)
}

// decodeChange reads what encodeChange writes behind the operation's number.
func (op *servedOperation) decodeChange(r *protocol.Reader) {
	op.word = readObject(r).tokenAt(r.Uint())
	op.change = runtime.DGWordChange{Op: runtime.DGOp(r.Byte()), Wide: r.Bool(), Old: r.Uint(), Value: r.Uint()}
}
