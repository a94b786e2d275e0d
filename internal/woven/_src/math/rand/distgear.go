package rand

// This file keeps copies of a server from drawing the same numbers. In a module for Go 1.19 or earlier, or after a call
// of Seed at start-up, each copy and each successor would begin the same sequence, and hand out IDs that the state has
// already. So from its join on, a copy uses the runtime's generator, until the program seeds again.

import (
	"runtime"
	"sync/atomic"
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
