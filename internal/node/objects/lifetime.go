package objects

import (
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// A node has an object, of any kind, as long as the object is open in the ledger or the program refers to it.
//
// The node's table of objects is weak (Share). An open ledger.Object refers to its sink, which is the Base, and
// the Base refers to the rest of the object. The hub notifies each node that has a destroyed object open. The
// node then closes it, and the garbage collector does the rest.
//
// Deleting the object from a strong table would not do. The program may still have a handle, and the next
// caller of its name would get a second object, with another cache, other waiters, or other entries.
//
// A keeper holds the few objects that must stay without being open.

// Share returns the node's object with the given ID, and creates it if the node has none. The result is a *T,
// unless the ID is in use with another type.
func Share[T any](h Host, id ID, create func() *T) any { return nodeapi.SharedAny(h.Node, id, create) }

// keptDestroyed is how many of the objects that were destroyed last a node keeps.
const keptDestroyed = 1024

// A keeper refers to objects of a node that are not open, and that the program may not refer to.
type keeper struct {
	mu     sync.Mutex
	pinned map[*Base]struct{} // see pin

	// These objects still owe a caller ErrDestroyed. Without them, a program that asks for an object by its name
	// each time would get that error or not, depending on the garbage collector.
	destroyed [keptDestroyed]*Base
	next      int // index in destroyed
}

type keeperKey struct{}

func (b *Base) keeper() *keeper {
	return b.Node.Value(keeperKey{}, func() any { return &keeper{pinned: map[*Base]struct{}{}} }).(*keeper)
}

// pin keeps the object until it is destroyed, because it has something that the ledger does not have: the size
// of its cache, the type of its keys or, in a process that is alone, its types and its contents.
func (b *Base) pin() { b.setPinned(true) }

func (b *Base) unpin() { b.setPinned(false) }

func (b *Base) setPinned(pinned bool) {
	if b.pinned.Load() == pinned {
		return
	}

	k := b.keeper()
	k.mu.Lock()
	defer k.mu.Unlock()

	b.pinned.Store(pinned)
	if pinned {
		k.pinned[b] = struct{}{}
	} else {
		delete(k.pinned, b)
	}
}

// unpinInCluster is called when the object was destroyed. In a process that is alone, an object unpins itself
// when it drops its contents, under their lock.
func (b *Base) unpinInCluster() {
	if !b.Node.Ledger.Alone() {
		b.unpin()
	}
}

// baseSink is a Base as a ledger.Sink. It passes everything on to Base.sink.
type baseSink Base

// Event implements ledger.Sink.
func (s *baseSink) Event(o *proto.Output) {
	if s.sink != nil {
		s.sink.Event(o)
	}
	if o.Code == machine.Gone {
		(*Base)(s).releaseDestroyed()
	}
}

// Lost implements ledger.Sink.
func (s *baseSink) Lost() {
	if s.sink != nil {
		s.sink.Lost()
	}
}

// releaseDestroyed closes the handle of an object that the hub has reported as destroyed. The closed handle stays
// in b.obj, so that the next operation fails with ErrDestroyed.
func (b *Base) releaseDestroyed() {
	b.unpinInCluster()

	b.mu.Lock()
	if b.obj != nil && b.obj.Gone() {
		b.obj.Close()
		if b.Kind == proto.KindLock {
			b.idleAt = time.Now().Add(idleTime)
		}
	}
	b.mu.Unlock()

	k := b.keeper()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.destroyed[k.next] = b
	k.next = (k.next + 1) % keptDestroyed
}

// needsHandle reports whether the next operation needs a new handle. The caller holds mu.
func (b *Base) needsHandle() bool {
	return b.obj == nil || !b.idleAt.IsZero() && time.Now().After(b.idleAt)
}

// Gone implements ledger.Others.
func (tx *Tx) Gone() bool {
	for _, p := range tx.parts {
		if obj := p.common().obj; obj != nil && obj.Gone() {
			return true
		}
	}
	return false
}

var _ ledger.Others = (*Tx)(nil)
