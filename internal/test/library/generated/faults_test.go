package generated

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A fault is something that happens to the cluster.
type fault struct {
	kind  string
	at    time.Duration // or when the fault before it is over
	node  int
	lasts time.Duration
}

// losesAttempts reports whether an attempt may end with an unknown outcome.
func (f fault) losesAttempts() bool {
	return f.kind == "kill" || f.kind == "cut" || f.kind == "stall" || f.kind == "restart"
}

// drawFaults returns the faults of the batch and its deploy, in order.
func (b *batch) drawFaults() []fault {
	within := func(d time.Duration) time.Duration { return time.Duration(b.rng.Int64N(int64(d))) }
	faults := []fault{{kind: pick(b.rng, "rolling deploy", "deploy"), at: raisingTime/2 + within(raisingTime/2)}}

	losses := 0
	for range b.rng.IntN(6) {
		f := fault{
			kind: pick(b.rng, "kill", "kill", "leave", "leave", "blip", "cut", "stall", "restart"), at: within(2 * raisingTime),
			node: b.rng.IntN(2), lasts: time.Duration(pick(b.rng, 2, 4, 11)) * time.Second,
		}
		if isOff(f.kind) || f.losesAttempts() && losses == 2 { // the third loss rightly ends the attempts of a step
			continue
		}
		if faults = append(faults, f); f.losesAttempts() {
			losses++
		}
	}

	slices.SortFunc(faults, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return faults
}

func (b *batch) logFault(words ...any) {
	b.faults = append(b.faults, fmt.Sprintf("%7.3f FAULT: ", time.Since(b.began).Seconds())+fmt.Sprint(words...))
}

// leavingTime is enough for any attempt to end.
const leavingTime = 10 * time.Second

func (b *batch) inject(f fault) {
	n := b.nodes[f.node]
	b.logFault(f.kind, " ", n.name)

	switch f.kind {
	case "deploy", "rolling deploy":
		b.deploy(1, f.kind == "rolling deploy")
	case "leave":
		b.background.Go(func() { b.stopNode(n, leavingTime) })
		b.nodes[f.node] = b.startNode(n.version)
	case "kill":
		b.wasCut[n] = true
		n.dead.Store(true)
		b.network.Disconnect(n.name)
		b.background.Go(func() { b.stopNode(n, time.Millisecond) })
		b.nodes[f.node] = b.startNode(n.version)
	case "blip":
		b.interrupt(100*time.Millisecond, n)
	case "cut":
		b.interrupt(f.lasts, n)
	case "stall": // unlike a cut, it delivers the node's messages late
		b.wasCut[n] = true
		b.network.Cut(n.name)
		testkit.Elapse(min(f.lasts, 4*time.Second))
		b.network.Heal(n.name)
		testkit.Elapse(time.Second)
	case "restart":
		b.restartHub()
	}
}

// interrupt disconnects a node for a time, and gives it a second to connect again.
func (b *batch) interrupt(d time.Duration, n *node) {
	b.wasCut[n] = true
	b.network.Disconnect(n.name)
	testkit.Elapse(d)
	b.network.Heal(n.name)
	b.logFault("the link of ", n.name, " is back")
	testkit.Elapse(time.Second)
}

// restartHub disconnects the nodes first, so they hear of the hub's end no more than if it had been killed.
func (b *batch) restartHub() {
	for _, n := range b.nodes {
		b.wasCut[n] = true
		b.network.Disconnect(n.name)
	}
	b.network.Disconnect("front")

	leave(b.hub, time.Second)
	b.hub = b.join(b.hubConfig)

	for _, n := range b.nodes {
		b.network.Heal(n.name)
	}
	b.network.Heal("front")
	testkit.Elapse(time.Second)
}

// deploy replaces the nodes by those of a version. In a rolling deploy both versions work for a while, and otherwise
// the old nodes begin to leave before the first new one joins.
func (b *batch) deploy(version int, rolling bool) {
	old := b.nodes
	stop := func(n *node) { b.background.Go(func() { b.stopNode(n, leavingTime) }) }
	if !rolling {
		stop(old[0])
		stop(old[1])
		testkit.Elapse(300 * time.Millisecond)
	}

	for i := range b.nodes {
		b.nodes[i] = b.startNode(version)
		b.deployed.Store(int32(version))
		if b.logFault(b.nodes[i].name, " replaces ", old[i].name); rolling {
			stop(old[i])
			testkit.Elapse(1500 * time.Millisecond)
		}
	}
}
