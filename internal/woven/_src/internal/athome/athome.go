// Package athome has what packages net/http and database/sql need to work at home for a goroutine of a member. It lies
// outside internal/distgear because it writes shared memory, and so needs barriers.
package athome

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"sync"
	"time"
)

// Call runs f at home exactly once, and waits for it. If f panics or ends its goroutine, the caller does the same: f may
// run code of the program, such as a dialer or a Valuer.
func Call(what string, f func()) { CallIn(protocol.Home, what, f) }

// CallIn is Call for any process, or with 0 for this one.
func CallIn(process uint32, what string, f func()) {
	if process == 0 || process == protocol.Home && !runtime.DGInMember() {
		f()
		return
	}

	var outcome struct {
		returned bool
		panicked any
	}
	guarded := func() {
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer func() { outcome.panicked = recover() }()
			f()
			outcome.returned = true
		}()
		<-ended
	}
	if process == protocol.Home {
		member.CallHome(what, guarded)
	} else {
		member.Call(process, what, guarded)
	}

	if outcome.panicked != nil {
		panic(outcome.panicked)
	}
	if !outcome.returned {
		runtime.Goexit()
	}
}

// Start runs f at home exactly once, and does not wait for it.
func Start(f func()) {
	if runtime.DGInMember() {
		member.StartAtHome(f)
	} else {
		go f()
	}
}

// gatheringTime is how long an answer waits for more of a stream. It is about what a few more calls would take.
const gatheringTime = 5 * time.Millisecond

// Gather waits for a goroutine that reads ahead: until it has stopped, or until some time has passed and there is enough
// for an answer. To wait for more would hold up a stream whose next part depends on that answer. The caller holds the
// lock of changed.
func Gather(changed *sync.Cond, hasStopped, hasEnough func() bool) {
	isLate := false
	timer := time.AfterFunc(gatheringTime, func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		isLate = true
		changed.Broadcast()
	})
	defer timer.Stop()

	for !hasStopped() && !(isLate && hasEnough()) {
		changed.Wait()
	}
}
