package runtime

// This file has the fast paths of a burst, in which a goroutine of a member puts off the checkpoints of its small
// operations. member/bursts.go explains it.
//
// A goroutine in a burst takes none of the other fast paths for shared words, even if checkpoints pause meanwhile.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// DGBurst is the runtime's part of a burst. Until IsDue is set and a DGFence has passed, only its goroutine uses Words.
type DGBurst struct {
	Words [4]DGBurstWord
	IsDue atomic.Bool // the next operation is to end the burst
}

// A DGBurstWord is a word that the goroutine may add to, or load, without the upper half.
type DGBurstWord struct {
	Address uintptr
	Width   uint8 // of the additions, or 0 for loads
	Added   uint64
	Uses    int64
}

// DGLatestAddition is what the holder of the upper half's lock has just added to a word, without using the result.
var DGLatestAddition uint64

// DGSetBurst begins the goroutine's burst, which is a part of its step, or with nil ends it.
func DGSetBurst(b *DGBurst) {
	step := &getg().dg.step
	step.burst, step.open = b, step.open || b != nil
}

// DGCurrentBurst returns the goroutine's burst, or nil.
func DGCurrentBurst() *DGBurst { return getg().dg.step.burst }

// dgUseInBurst returns the entry that lets a word take the fast path, or nil.
//
//go:nosplit
func dgUseInBurst(p unsafe.Pointer, width uint8) *DGBurstWord {
	b := getg().dg.step.burst
	if b == nil || b.IsDue.Load() {
		return nil
	}

	for i := range b.Words {
		if word := &b.Words[i]; word.Address == uintptr(p) && word.Width == width && p != nil {
			word.Uses++
			return word
		}
	}
	return nil
}

// DGCatchUp ends the goroutine's burst with a checkpoint, if it has one. The goroutine may move to another process.
func DGCatchUp() {
	if getg().dg.step.burst != nil && dgCanBlock() {
		DGUpper.CatchUp()
	}
}

// dgCatchUpBeforeTimers precedes a select that may wait. With a timer that wait may be long, and the upper half would
// not hear of it.
func dgCatchUpBeforeTimers(cases []scase) {
	for i := 0; getg().dg.step.burst != nil && i < len(cases); i++ {
		if c := cases[i].c; c != nil && c.dgOfTimer || c == nil && len(cases) == 1 {
			DGCatchUp()
		}
	}
}

const (
	// A sweep over mutexes counts as one synchronisation for each dgLocksPerCount of them, or for each dgSweepPerCount
	// nanoseconds if that is more. The first stands for the slow path in a member, and the second for the time in which
	// other processes must do without the bundle.
	dgLocksPerCount = 32
	dgSweepPerCount = 25e3
)

// A dgSweep is what a probe remembers of its latest Locks.
type dgSweep struct {
	mutex     uintptr
	countedAt int64
	uncounted uint8
}

// dgCountMutex is dgCountLock for a Lock. Many different mutexes in a row need only one token and one checkpoint.
func dgCountMutex(p unsafe.Pointer) {
	gp := getg()
	if gp.dg.inside {
		return
	}

	sweep, now := &gp.dg.step.sweep, nanotime()
	goesOn := uintptr(p) != sweep.mutex && now-sweep.countedAt < dgSweepPerCount && sweep.uncounted < dgLocksPerCount-1
	sweep.mutex = uintptr(p)
	if goesOn {
		sweep.uncounted++
		return
	}

	sweep.countedAt, sweep.uncounted = now, 0
	dgCountLock(p)
}
