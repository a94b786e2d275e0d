package copies

// This file has the duties of go statements. An heir starts such a goroutine again from its first line, so the duty also
// keeps the end of its wait: a deployment must not extend a sleep.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

const (
	// longWait is the shortest wait whose end a goroutine that serves stores. A shorter one begins anew in an heir.
	longWait = 10_000 * millisecond

	// sameWait is how much two waits of one length may seem to differ, since only their ends are passed.
	sameWait = 100 * millisecond
)

// OweGoroutine returns what the go statement is to call.
func (b *dutyBook) OweGoroutine(site string, kind runtime.DGDutyKind, f, here func()) func() {
	member.Lock()
	defer member.Unlock()

	j := &job{duties: []*duty{b.newDuty(site, kind, f)}, here: here}
	b.record(j.duties[0])

	// The end of the sleep is to be in the commit that has the duty.
	if kind == runtime.DGSleeper && j.duties[0].table != nil {
		runtime.DGPassHoldToChild()
	}
	return j.run
}

// beginGoroutine precedes the function of a go statement.
func (d *duty) beginGoroutine() {
	runtime.DGDebtsOfCaller().Waiter = unsafe.Pointer(d)
	runtime.DGNoticeNextBlock()
	if d.kind() == runtime.DGLooper {
		d.begin()
	}
	if d.isInherited {
		runtime.DGNoteRestart()
	}
}

// isInOpening reports whether the caller is a goroutine that an heir would start again, and has neither changed the state
// nor waited so far. What it defers then undoes nothing of its own, and the heir's goroutine defers that anew. If it were
// stored too, the heir would run it early, and twice.
func (j *job) isInOpening() bool {
	d := j.duties[0]
	isRestarted := d.table != nil && (d.kind() == runtime.DGLooper || d.kind() == runtime.DGSleeper && !j.hasSlept)
	return isRestarted && !j.hasBlocked && !runtime.DGDebtsOfCaller().HasChanged && !runtime.DGStepIsOpen()
}

// KeepDeadline precedes a sleep or the setting of a timer by such a goroutine. Its times are those of runtime.DGNow.
func (*dutyBook) KeepDeadline(when, period int64, hasChannel bool) int64 {
	debts, now := runtime.DGDebtsOfCaller(), runtime.DGNow()
	d, j := (*duty)(debts.Waiter), (*job)(debts.Job)
	if d.kind() == runtime.DGLooper && (!hasChannel || when-now < longWait-sameWait) {
		return when
	}

	member.Lock()
	defer member.Unlock()

	if d.kind() == runtime.DGSleeper {
		return whenIs(j.keepEndOfSleep(storedWait{Due: dueAt(when), Length: when - now, HasChannel: hasChannel}))
	}

	// A goroutine may have several timers. Before it first blocks, the one with the stored length is taken for the stored one.
	length := when - now
	isResumed := d.isInherited && !j.hasBlocked && d.Due != 0
	if !isResumed {
		d.Due, d.Period = dueAt(when), length
		d.save()
	}
	if !isResumed || max(length-d.Period, d.Period-length) > sameWait {
		return when
	}

	// A ticker stores only its first tick, and keeps its phase.
	due := d.Due
	if late := readClock() - due; period > 0 && late > 0 {
		due += (late/period + 1) * period
	}
	return whenIs(due)
}

// farFuture stands for all times beyond it, so that sums do not overflow.
const farFuture = 1 << 62

// dueAt turns a time of runtime.DGNow into one of readClock, which all copies have alike. whenIs undoes that.
func dueAt(when int64) int64 { return max(min(when, farFuture)-*runtime.DGClockStart, 1) }
func whenIs(due int64) int64 { return max(due+*runtime.DGClockStart, 1) }
