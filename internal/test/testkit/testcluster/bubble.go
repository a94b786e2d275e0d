package testcluster

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server/ats"

	"github.com/distgear/distgear/internal/test/testkit"
)

// Bubble runs body in a synctest bubble, with a network in memory for one hub and its nodes. The
// clock advances only while all of them wait, so leases and timeouts cost no time, and a stall of
// the machine has no effect.
//
// The test must not be parallel, and body cannot have subtests. A loop that never waits stops the
// clock.
func Bubble(t *testing.T, body func(t *testing.T, network *Network)) {
	t.Helper()

	// The NATS client keeps its timers in one pool for the whole process, and the runtime ends a
	// process that uses a bubble's timer elsewhere. So no other test may run meanwhile, which Setenv
	// enforces, and the pool is emptied before and after.
	t.Setenv("DISTGEAR_TEST_BUBBLE", t.Name())
	emptyPools()
	defer emptyPools()

	// The first store of JetStream starts a goroutine that waits on a channel made at initialisation.
	// Inside the bubble it would keep the clock from advancing, so it is started here.
	ats.Register()
	defer ats.Unregister()

	synctest.Test(t, func(t *testing.T) {
		// Beats keep the clock running, so synctest itself cannot tell that a test hangs.
		watchdog := time.AfterFunc(10*testkit.Patience, func() {
			debug.SetTraceback("all")
			panic(t.Name() + " hangs in its bubble")
		})
		t.Cleanup(func() {
			watchdog.Stop()
			time.Sleep(time.Minute) // the clock stops after this, and goroutines of NATS may still sleep
		})

		network := newNetwork(t)
		defer network.repair() // before the cleanups, in which the nodes leave
		body(t, network)
	})
}

// emptyPools empties every sync.Pool. A pool keeps its items through one collection.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
