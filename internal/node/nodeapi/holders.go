package nodeapi

import (
	"context"
	"slices"
	"time"
)

// A Holdable is a value of a node (Node.Value, Shared) that goroutines hold, such as a lock.
//
// StopHolders looks at the values once, after HasLeft has become true. So a Holdable must check HasLeft
// after it has recorded a new holder, or under the same mutex, and must then refuse that holder.
type Holdable interface {
	// StopHolders ends all waits with fault.ErrLeft, and notifies the holders. They keep what they hold.
	StopHolders()

	// Holders returns how many functions run under the object, such as that of Mutex.Do, and how many
	// other holders there are, such as callers of Mutex.Lock.
	Holders() (functions, leases int)

	// ReleaseIfIdle gives back what the node keeps of the object although no goroutine holds it.
	ReleaseIfIdle()

	// Describe returns the kind and the name of the object, for errors.
	Describe() string
}

// A Bystander is a Holdable whose functions hold nothing that the end of the session passes on.
type Bystander interface {
	Holdable
	HoldsNothing()
}

// Held describes the objects that are still in use after StopHolders.
type Held struct {
	ByFunctions, ByLeases, ByBystanders []string
}

// holderInterval is how often StopHolders counts the holders. A signal from each release would cost
// every lock something.
const holderInterval = time.Millisecond

// StopHolders notifies all holders and waits for them: for functions until ctx ends, and for leases no
// longer than leasePatience. It describes the objects that are still held then. Only the node calls it,
// after NotifyLeft.
func (n *Node) StopHolders(ctx context.Context, leasePatience time.Duration) (held Held) {
	var all []Holdable
	for _, v := range n.Values() {
		if h, ok := v.(Holdable); ok {
			h.StopHolders()
			all = append(all, h)
		}
	}

	for _, h := range awaitHolders(ctx, all, leasePatience) {
		_, isBystander := h.(Bystander)
		switch functions, leases := h.Holders(); {
		case functions > 0 && isBystander:
			held.ByBystanders = append(held.ByBystanders, h.Describe())
		case functions > 0:
			held.ByFunctions = append(held.ByFunctions, h.Describe())
		case leases > 0:
			held.ByLeases = append(held.ByLeases, h.Describe())
		}
	}

	slices.Sort(held.ByFunctions)
	slices.Sort(held.ByLeases)
	return held
}

// ReleaseIdle gives back what the node keeps although no goroutine holds it. The node calls it if its session
// has to expire: other nodes should not wait that long for what is not in use.
func (n *Node) ReleaseIdle() {
	for _, v := range n.Values() {
		if h, ok := v.(Holdable); ok {
			h.ReleaseIfIdle()
		}
	}
}

// awaitHolders is the wait of StopHolders. It returns the objects that are still held, in the memory of held.
func awaitHolders(ctx context.Context, held []Holdable, leasePatience time.Duration) []Holdable {
	began := time.Now()
	tick := time.NewTicker(holderInterval)
	defer tick.Stop()

	for {
		running := false
		held = slices.DeleteFunc(held, func(h Holdable) bool {
			functions, leases := h.Holders()
			running = running || functions > 0
			return functions+leases == 0
		})
		if len(held) == 0 || ctx.Err() != nil || !running && time.Since(began) >= leasePatience {
			return held
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
