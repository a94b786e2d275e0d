// Package member is the upper half of a woven program's runtime: it makes the memory, the locks,
// the channels and the goroutines of one process part of a program that runs as several.
//
// Every process has a copy of every shared object. An object is shared once a package-level
// variable, a travelling goroutine or another shared object leads to it. A commit carries all that
// has changed in this process since the last one, and the hub passes the commits of all processes
// to all others in one order.
//
// Go's memory model holds because of one rule: whatever lets a goroutine of another process go on
// (a token, a value, a count, a new goroutine) leaves this process in a commit, behind the changes
// that were made before. Goroutines of one process synchronise without any commit. A commit also
// carries the half-done work of goroutines that have released nothing yet; a program without races
// never looks at that.
//
// The obvious design, a log of writes for each goroutine, does not work as well: it must be emptied
// at every local Unlock, and it misses writes to an object that another goroutine is sharing.
//
// One lock guards all variables of the package. Its holder only notes what is to be sent; service
// sends it, on the link's goroutine or when the lock is released.
//
// The package lies below sync and has no write barriers. It must not use generic code of other
// packages: the linker would let the program use these instances, too.
package member

import (
	"internal/distgear/protocol"
	"runtime"
)

// Durations, in nanoseconds.
const (
	microsecond = 1000
	millisecond = 1000 * microsecond
)

// upperHalf receives the calls of package runtime.
type upperHalf struct{}

func init() { runtime.DGUpper = upperHalf{} }

var (
	mutex = new(paddedMutex)

	self   uint32   // the number of this process
	others []uint32 // the other processes that are ready for goroutines
)

// paddedMutex has cards of its own, so that it is always locked by the fast path.
type paddedMutex struct {
	_    [runtime.DGCardSize]byte
	word uint32
	_    [runtime.DGCardSize]byte
}

func isHome() bool { return self == protocol.Home }

func lock() {
	runtime.DGSetInside(true)
	runtime.DGLock(&mutex.word)
}

// unlock sends what cannot wait, and releases the lock.
func unlock() {
	if this, _ := runtime.DGPanicking(); this {
		holdForPanic()
	}
	release()
	runtime.DGSetInside(false)
}

func release() {
	if schedule.now {
		service(false)
	}
	noteEndOfUse()
	thawMaps()
	runtime.DGUnlock(&mutex.word)
}

// releaseToWait releases the lock for a goroutine that is going to wait, and to lock again.
func releaseToWait() {
	if this, _ := runtime.DGPanicking(); this {
		schedule.heldUntil = 0
	}
	release()
}

// park waits for a semaphore, without the lock.
func park(semaphore *uint32) {
	releaseToWait()
	runtime.DGPark(semaphore)
	lock()
}

func (upperHalf) Lock()   { lock() }
func (upperHalf) Unlock() { unlock() }
