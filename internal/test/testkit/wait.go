// Package testkit has what DistGear's tests share, so that their results do not depend on the speed
// of the machine.
//
//	testkit.Eventually(t, "the node has joined", func() bool { return len(n.Members()) == 2 })
//	result := testkit.Receive(t, "the result", results)
//	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
//
// A test must pass although its process stands still for 400 ms at any line. So it waits for a
// condition rather than for a time, and its only timeout is [Patience].
//
// Package geartest imports this package, so it defines no flags.
package testkit

import (
	"testing"
	"time"
)

// Patience is how long a test waits for something that must happen. It decides only how soon a test
// that hangs is reported.
const Patience = time.Minute

// TTL is the TTL of hubs in every test that does not ask to lose a node.
const TTL = 30 * time.Second

// ShortTTL is the TTL, or the lease, in a test that waits for the loss of a node or a process. A
// session with this TTL survives a stall of over a second.
const ShortTTL = 2 * time.Second

// Eventually polls until holds reports true, and fails the test if that takes longer than Patience.
// It also works in a synctest bubble.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)

	// Most conditions hold at once or soon. The pauses grow to spare the processors for the others.
	for pause := time.Millisecond; !holds(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v in vain for this: %s", Patience, what)
		}
		time.Sleep(pause)
	}
}

// Receive returns the next value of a channel, or the zero value if the channel is closed. It fails
// the test if that takes longer than Patience.
func Receive[T any](t testing.TB, what string, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(Patience):
		t.Fatalf("waited %v in vain for this: %s", Patience, what)
	}
	return value
}
