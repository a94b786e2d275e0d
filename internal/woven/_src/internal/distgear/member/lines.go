package member

// This file lets all processes write log lines at once, although a logger has one mutex.
//
// The compiler finds the critical sections that do nothing but one Write: see walk/distgear_lines.go. If the writer is a
// standard stream or a file of home's, home makes such writes whole and in the order of the commits. So these sections
// exclude each other without the mutex. They still have to exclude its other users, such as a SetOutput. For that the right
// to read the mutex's word is enough, which any number of processes can have:
//
//  1. BeginLine gets that right, finds the mutex unlocked, and keeps it so as a lookup does (lookups.go).
//  2. The compiled code reads its writer and its line.
//  3. WriteLine ends the lookup, and takes the line before it releases the lock. A process that locks the mutex later
//     has the commit with the line by then.
//
// Either step may refuse. Nothing has happened then, and the program runs its section.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A LineTarget is where a writer's lines go. The zero value stands for a writer that needs its mutex.
type LineTarget struct {
	Stream int            // 1 or 2, for a standard stream
	File   unsafe.Pointer // the poll.FD of a file that can be lent: see writes.go
}

// TargetOfLines is set by package os.
var TargetOfLines func(writer any) LineTarget

// BeginLine may release the lock, and the goroutine may start again at home.
func (upperHalf) BeginLine(mutex unsafe.Pointer) bool {
	lock()
	defer unlock()

	if !isWorthSharing(mutex) {
		return false
	}
	awaitRelatives()
	rehearseCheckpoint()
	return holdUnlocked(mutex)
}

// isWorthSharing reports whether lines are to share the token of their mutex.
//
//go:noinline
func isWorthSharing(mutex unsafe.Pointer) bool {
	t := tokenOfWord(mutex)
	switch {
	case t.guardsOtherWrites, t.isBundled(), settings.race:
		return false
	case currentBurst() != nil:
		return false // the burst takes the whole section, and saves its checkpoint too
	case t.held == mayWrite:
		return !t.cached && (inMember || t.recall != 0) // otherwise Lock is faster
	}
	return true
}

// holdUnlocked begins a lookup if the mutex is unlocked, and reports whether it has. It may release the lock.
//
//go:noinline
func holdUnlocked(mutex unsafe.Pointer) bool {
	t, isLocked := tokenOfWord(mutex), func() bool { return atomic.Load((*uint32)(mutex)) != 0 }
	t.acquireFor(runtime.DGRead)

	// If lines locked a mutex that they had found locked, the next ones would find it so again, for ever.
	if isLocked() {
		t.acquireFor(runtime.DGTake)
	}

	// Lines must not starve a goroutine that wants to lock the mutex.
	isWanted := len(writersBehindLookups) > 0 || t.recallWrite && t.lookups > 0
	if isWanted || t.isBundled() || t.isInBursts() {
		return false
	}
	t.closeFastPath()
	if isLocked() {
		return false
	}

	t.beginLookup()
	return true
}

// WriteLine follows a BeginLine that has reported true. The goroutine may move to another process.
func (upperHalf) WriteLine(mutex unsafe.Pointer, writer any, line []byte) (isWritten bool) {
	RequireMapping(line)
	var target LineTarget
	if TargetOfLines != nil {
		target = TargetOfLines(innermostWriter(writer))
	}

	lock()
	if atHome {
		isWritten = writeLineAtHome(mutex, target, line)
	} else {
		isWritten = sendLine(mutex, target, line)
	}
	if isWritten && runtime.DGCheckpoints {
		checkpoint()
	}
	unlock()
	return isWritten
}

// innermostWriter returns the value whose method a call of Write runs.
func innermostWriter(writer any) any {
	for {
		e := (*abi.EmptyInterface)(unsafe.Pointer(&writer))
		if e.Type == nil || e.Type.TFlag&runtime.DGPassesWritesFlag == 0 {
			return writer
		}
		writer = *(*interface{ Write([]byte) (int, error) })(e.Data)
	}
}

// writeLineAtHome writes under the lock, as the link's goroutine does for the members. So no long line is split. After a
// failure the program's own Write gets the error.
//
//go:noinline
func writeLineAtHome(mutex unsafe.Pointer, target LineTarget, line []byte) (isWritten bool) {
	t := tokenOfWord(mutex)
	t.endLookupOf(currentTask())
	t.guardsOtherWrites = target == LineTarget{}

	if target.Stream != 0 {
		return !streams[target.Stream].isDirect && runtime.DGWriteAll(target.Stream, line) == 0
	}
	f := lentFiles.find(target.File)
	return f != nil && !f.hasEnded && WriteDescriptor(f.Descriptor, line, AtPosition) == 0
}

// sendLine puts a member's line into the draft. It may release the lock before that.
//
//go:noinline
func sendLine(mutex unsafe.Pointer, target LineTarget, line []byte) (isSent bool) {
	var ticket uint64
	if target.File != nil && currentTask() != nil && runtime.DGIsShared(target.File) {
		ticket = borrowFile(target.File, true)
	}

	t := tokenOfWord(mutex)
	t.endLookupOf(currentTask())
	switch {
	case target.Stream != 0 && !streams[target.Stream].isDirect:
		sendOutput(target.Stream, line)
	case ticket == 0:
		t.guardsOtherWrites = true
		return false
	case len(line) > largestWrite || expectsMoreLines():
		return false // a call, or a burst, is cheaper
	default:
		noteEffect("")
		behind.encode(unsentWrite{ticket, AtPosition, line})
	}
	return true
}

// ReadUnlocked runs a function that only reads what a mutex guards, without taking the mutex from the other processes. It
// does nothing if the caller had better lock the mutex. The caller does not hold the lock.
func ReadUnlocked(mutex unsafe.Pointer, read func()) {
	if !runtime.DGBeginLine(mutex) {
		return
	}

	read()
	lock()
	tokenOfWord(mutex).endLookupOf(currentTask())
	unlock()
}
