package member

// This file lets a copy count without messages. It is for the statistics, the counters that distgear.yaml lists under
// that key; package copies knows where they lie. docs/adr/statistics.md has the reasons.
//
// A counter always travels as the difference from its twin, so the additions of several copies commute. An addition
// whose result is unused only heats its card: it is no step, and no answer waits for it. Any later commit has it. Every
// other operation needs the statistics alone, and so follows the commits with which the adders have given up their
// right. The operations are thus as consistent as those on other words, and only a death loses any.

import (
	"internal/distgear/diff"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"runtime"
	"unsafe"
)

const (
	// lateCommit is the time after which an addition is committed at the latest. Each such commit costs a ledger
	// round, and an update in every other copy.
	lateCommit = 1000 * millisecond

	// longestTurnToAdd bounds how long a copy keeps its right to add while another waits.
	longestTurnToAdd = 20 * millisecond
)

// A CounterFinder returns the first counter of an object that ends behind an offset. The width is 0 if there is none,
// and otherwise 4 or 8.
type CounterFinder func(o *Object, from uintptr) (offset uintptr, width uint8)

// A statisticsBook is the copy's side of protocol/statistics.go. Whenever the lock is free:
//
//   - A Want is open exactly if isAsked is set, and it is if a goroutine waits, unless the copy retires.
//   - isRecalled implies a use. Then service is due to look at it, or a woken goroutine is going to have it look.
//   - No counter is in the runtime's cache of tokens, so each operation on one comes here.
type statisticsBook struct {
	find CounterFinder // nil in a process without statistics
	list uint64

	held    protocol.Use
	waiters []*uint32 // semaphores
	woken   int       // the goroutines that a grant has woken, and that have not run yet

	isAsked, isRecalled bool
	mayKeepAdding       bool // after the release
	hasLateAdditions    bool // since the last TakeLateAdditions

	askedAt, grantedAt int64
	neededAloneAt      int64 // the latest operation that was no addition
}

var statistics statisticsBook

// ListStatistics precedes the first Enter of a copy that has statistics. list is a digest, and not 0.
func ListStatistics(find CounterFinder, list uint64) {
	b := &statistics
	b.find, b.list = find, list

	if runtime.DGHasOneActive {
		b.held = protocol.UseAlone
	} else {
		b.sendWant(protocol.NoUse)
	}
}

// TakeLateAdditions reports whether the copy has made additions since its last call that no answer has waited for.
func TakeLateAdditions() (hasAny bool) {
	hasAny, statistics.hasLateAdditions = statistics.hasLateAdditions, false
	return hasAny
}

// acquire is AcquireWord for a counter, and may release the lock. For any other word it only reports false.
func (b *statisticsBook) acquire(word unsafe.Pointer, access runtime.DGAccess) (isCounter bool) {
	o := objectAt(word)
	offset, width := b.find(o, uintptr(o.offsetOf(word)))
	if width == 0 || offset != uintptr(o.offsetOf(word)) {
		return false
	}

	needed := protocol.UseAlone
	if widthOfAddition(access) == width {
		needed = protocol.UseToAdd
	}
	b.await(needed, word, access)
	steps.hasSynchronised = true
	if needed == protocol.UseAlone {
		b.neededAloneAt = runtime.DGNow()
	}

	// An addition that a duty undoes must be stored together with that duty, and one of shutdown code not at all.
	isLate := needed == protocol.UseToAdd && !runtime.DGCurrentHolder().KeepsWhole() && !runtime.DGShutsDown()
	if isLate {
		runtime.DGHeatRange(uintptr(word), uintptr(width))
		b.hasLateAdditions = true
		commitWithin(lateCommit)
	} else if access != runtime.DGRead {
		beginChangeOfWord(word, access)
	}
	return true
}

// await returns when the copy may access a counter. It may release the lock.
func (b *statisticsBook) await(needed protocol.Use, word unsafe.Pointer, access runtime.DGAccess) {
	for {
		if b.held == protocol.UseByWord {
			t := tokenOfWord(word)
			t.noteAttempt()
			t.acquireFor(access)
		}

		// The use may have changed during the wait for the word's token.
		if b.held == needed || b.held == protocol.UseAlone || b.held == protocol.UseByWord {
			return
		}

		if !b.isAsked && !retirement.hasBegun {
			b.isAsked, b.askedAt = true, runtime.DGNow()
			b.sendWant(needed)
		}
		semaphore := new(uint32)
		b.waiters = append(b.waiters, semaphore)
		park(semaphore)

		if b.woken--; b.isRecalled {
			serviceNow()
		}
	}
}

// sendWant may overtake a release that lies in the draft. The hub grants nothing before that has come.
func (b *statisticsBook) sendWant(use protocol.Use) {
	send(&protocol.Message{Kind: protocol.Want, Key: protocol.Key{Offset: b.list}, Count: uint64(use)})
	serviceNow()
}

// handle acts on a Grant or a Recall.
func (b *statisticsBook) handle(m *protocol.Message) {
	if m.Kind == protocol.Grant {
		b.granted(protocol.Use(m.Count))
	} else {
		b.isRecalled, b.mayKeepAdding = true, !m.Write
	}
}

// granted wakes all waiters. Those that need more ask again.
func (b *statisticsBook) granted(use protocol.Use) {
	b.held, b.isAsked, b.grantedAt = use, false, runtime.DGNow()
	for _, semaphore := range b.waiters {
		b.woken++
		runtime.DGUnpark(semaphore)
	}
	b.waiters = nil
}

// keepForGood follows the completion of a retirement.
func (b *statisticsBook) keepForGood() {
	b.isRecalled = false
	b.granted(protocol.UseAlone)
}

// releaseIfDue is a part of service, and puts the release into the next commit.
func (b *statisticsBook) releaseIfDue(m moment) {
	if !b.isRecalled || b.woken > 0 {
		return // the goroutines that the use came for must get one operation each, or they might starve
	}
	if end := b.endOfTenure(m); m.now < end {
		wakeAt(end)
		return
	}

	keepsAdding := b.mayKeepAdding && b.held == protocol.UseAlone
	draft.message.Releases = append(draft.message.Releases, protocol.Release{KeepRead: keepsAdding})
	commitNow()

	b.held, b.isRecalled = protocol.NoUse, false
	if keepsAdding {
		b.held, b.askedAt = protocol.UseToAdd, b.grantedAt
	}
}

// endOfTenure returns until when a recalled use stays.
func (b *statisticsBook) endOfTenure(m moment) int64 {
	switch {
	case b.held == protocol.UseToAdd && !b.isAsked:
		// The adders get as long as they have waited, so a goroutine that loads all the time takes half of their time at most.
		return b.grantedAt + min(b.grantedAt-b.askedAt, longestTurnToAdd)
	case b.held == protocol.UseAlone && !m.allIdle:
		// A loop over thousands of counters is to cost one exchange.
		return min(b.neededAloneAt+tenure.Length, b.grantedAt+tenure.Longest)
	}
	return 0
}

// compareCounters encodes the changes in a range on one card, up to the end of its last counter. It returns the offset at
// which the rest begins.
func (o *object) compareCounters(low, high uintptr) (rest uintptr) {
	for low < high {
		offset, width := statistics.find(o, low)
		if width == 0 || offset >= high {
			break
		}

		if low < offset {
			o.compareAbsolute(low, offset)
		}
		o.encodeDifference(unsafe.Add(o.address, offset), width)
		low = offset + uintptr(width)
	}
	return low
}

// compareCountersUnderVagueMarks follows the comparison of a range on a hot card. That has left out all that assembly or the
// kernel may be writing for an open step, which can be the whole object. A loader must get the additions all the same.
func (o *object) compareCountersUnderVagueMarks(low, high uintptr) {
	for low < high {
		offset, width := statistics.find(o, low)
		if width == 0 || offset >= high {
			return
		}

		word, size := unsafe.Add(o.address, offset), uintptr(width)
		if !diff.Equal(word, runtime.DGTwin(word), size) && runtime.DGUnmarked(word, size, true) != (runtime.DGMask{}) {
			o.encodeDifference(word, width)
		}
		low = offset + size
	}
}
