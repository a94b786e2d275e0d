package rand

// This file keeps copies of a server from drawing the same numbers. If start-up calls Seed with a constant, or with the
// seconds of the clock, several copies begin the same sequence, and hand out IDs that the state has already.
// So from its join on, a copy uses the runtime's generator, until the program seeds again.

import (
	"internal/distgear/copies"
	"runtime"
	"sync/atomic"
	"unsafe"
)

var (
	dgUnseeded      = &Rand{src: &runtimeSource{}, s64: &runtimeSource{}}
	dgSeededInState atomic.Bool // the program has chosen a sequence after the join, as for one request
)

func dgHasJoined() bool { return runtime.DGIsCopy && !runtime.DGAwaitsJoin.Load() }

func dgIgnoresSeed() bool { return dgHasJoined() && !dgSeededInState.Load() }

func dgNoteSeed() {
	if dgHasJoined() {
		dgSeededInState.Store(true)
	}
}

// dgNoteSeed lets the copy report a generator of the program's that repeats a sequence: see copies/generators.go.
func (rng *rngSource) dgNoteSeed(seed int64) {
	if runtime.DGIsCopy {
		bytes := (*[8]byte)(unsafe.Pointer(&seed))
		copies.NoteSeed(unsafe.Pointer(rng), unsafe.Offsetof(rng.vec), string(bytes[:]))
	}
}
