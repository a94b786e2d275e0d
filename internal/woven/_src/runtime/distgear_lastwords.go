package runtime

// This file prints home's last words, the tables of -explain, when a signal or a panic ends the program.
//
// A signal handler can neither lock nor allocate. To pass the signal to a goroutine would let the program
// run on, and would fail just when the process is stuck. So the upper half keeps a recent text ready,
// which the handler only writes.

import (
	"internal/runtime/atomic"
	"unsafe"
)

var dgLastWords struct {
	text     atomic.Pointer[[]byte] // nil unless the user has asked for explanations
	previous *[]byte                // keeps alive what a handler may have loaded just before it was replaced
	taken    atomic.Uint32          // 1 once a caller has undertaken to print them

	// dying is set when a signal or a panic is about to end the process. No exit may overtake that.
	dying atomic.Bool
}

// DGSetLastWords replaces the text. The caller holds the lock of the upper half.
func DGSetLastWords(text *[]byte) {
	if dgLastWords.taken.Load() == 0 {
		dgLastWords.previous = dgLastWords.text.Load()
		dgLastWords.text.Store(text)
	}
}

// DGTakeLastWords reports whether the caller is the one to print the last words.
func DGTakeLastWords() bool { return dgLastWords.taken.CompareAndSwap(0, 1) }

// DGSayLastWords prints the text, unless another caller has taken it. It gives up if standard error
// fails or stays full, and does not die of a broken pipe.
func DGSayLastWords() {
	const (
		patience = 200e6 // nanoseconds
		piece    = 256   // so much fits into a pipe or terminal that is writable
	)
	if dgLastWords.text.Load() == nil || !DGTakeLastWords() {
		return
	}

	rest, deadline := *dgLastWords.text.Load(), nanotime()+patience
	for len(rest) > 0 {
		var limit timespec
		limit.setNsec(max(deadline-nanotime(), 0))
		if !dgPoll(dgMessages, DGWritable, &limit) {
			if nanotime() < deadline { // a signal has ended the wait
				continue
			}
			return
		}

		n := write1(uintptr(dgMessages), unsafe.Pointer(&rest[0]), int32(min(len(rest), piece)))
		if n <= 0 {
			return
		}
		rest = rest[n:]
	}
}

// DGStopIfDying precedes an exit of home. It does not return if a signal or a panic has come first,
// since the time that their last words take must not change the exit code.
func DGStopIfDying() {
	for dgLastWords.dying.Load() {
		timeSleep(1e9) // with a timer, the runtime does not report a deadlock
	}
}

// dgLastWordsOfSignal runs in the handler of a signal that kills the process.
//
//go:nowritebarrierrec
func dgLastWordsOfSignal() {
	if dgLastWords.text.Load() != nil {
		dgLastWords.dying.Store(true)
		DGSayLastWords()
	}
}

// dgLastWordsOfPanic precedes the message of a panic or a fatal error. No code of the program runs in
// this goroutine afterwards.
func dgLastWordsOfPanic() {
	if dgLastWords.text.Load() == nil {
		return
	}

	dgLastWords.dying.Store(true)
	if dgCanBlock() {
		DGUpper.PrepareLastWords()
	}
	DGSayLastWords()
}

// DGLockWithin is DGLock for a private mutex. It gives up after so many nanoseconds, and then reports false.
func DGLockWithin(mutex *uint32, patience int64) bool {
	for deadline := nanotime() + patience; !atomic.Cas(mutex, 0, 1); Gosched() {
		if nanotime() > deadline {
			return false
		}
	}
	return true
}
