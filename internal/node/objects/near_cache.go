package objects

import (
	"bytes"
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// How much of a map a node keeps.
const (
	nearEntries = 1 << 16
	nearBytes   = 32 << 20
)

// A nearCache has the entries of a map that a node keeps. The hub notes which node keeps which entry, and
// notifies the node when the entry changes. Then the entry is removed here.
//
// Everything that adds or changes entries (update) is called by the goroutine that handles the outputs of the
// ledger, in their order. So the cache is always right for the output that the node has reached. In
// particular, before the grant of a lock is handled, everything that earlier holders have changed was
// removed.
//
// load takes no lock. Everything else holds mu.
type nearCache struct {
	byKey sync.Map // boxed key → *nearEntry

	mu       sync.Mutex
	entries  map[string]*nearEntry // by encoded key
	ring     []*nearEntry          // the same entries, for evict
	hand     int                   // index in ring where evict goes on
	bytes    int
	limit    int    // of entries; 0 means nearEntries
	maxBytes int    // 0 means nearBytes
	lastDrop uint64 // number of the last VerbMapDrop; see update
}

type nearEntry struct {
	key        any // boxed
	encodedKey string
	value      atomic.Pointer[nearValue]
	used       atomic.Bool // it was read since evict has passed it
	index      int         // in ring
	size       int
}

// A nearValue is the value of an entry at a revision. It is valid as long as its session.
type nearValue struct {
	session machine.Session
	rev     uint64
	encoded []byte
	decoded atomic.Pointer[cell] // nil, or the decoded value, if that can be shared
}

// load returns the value of a boxed, canonical key, or nil.
func (n *nearCache) load(key any) *nearValue {
	found, _ := n.byKey.Load(key)
	return useNear(found)
}

// useNear returns the value of what was found in nearCache.byKey, or nil, and notes that it was read.
func useNear(found any) *nearValue {
	e, ok := found.(*nearEntry)
	if !ok {
		return nil
	}

	if !e.used.Load() { // a write would slow down other readers
		e.used.Store(true)
	}
	return e.value.Load()
}

// update changes the cache after the answer to an operation. number is the number of the operation in its
// session.
//
// An entry that was loaded is added, unless a VerbMapDrop was sent after the Load. For this may have removed the
// hub's note that the node keeps the entry, or it follows a change whose answer nobody waited for. It does
// not matter which key was dropped: drops are rare, and many come at once.
func (n *nearCache) update(c *mapCall, session machine.Session, number uint64) {
	if c.code != machine.OK {
		return
	}

	switch c.verb {
	case proto.VerbMapLoad:
		hubNotes := c.aux == 1
		if hubNotes {
			c.entry = &nearValue{session: session, rev: c.num, encoded: c.value}
			n.add(c, number)
		}
	case proto.VerbMapStore, proto.VerbMapCompareAndSwap:
		n.mu.Lock()
		if e := n.entries[string(c.sentKey)]; e != nil { // the hub still notes that the node keeps the entry
			n.setValue(e, &nearValue{session: session, rev: c.num, encoded: bytes.Clone(c.sentValue)})
			n.evict(c.m.object(), session)
		}
		n.mu.Unlock()
	case proto.VerbMapDelete:
		n.remove(c.sentKey)
	case proto.VerbMapClear:
		n.clear()
	default:
	}
}

// add adds the entry of c, which was loaded by the operation with the given number.
func (n *nearCache) add(c *mapCall, number uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if number < n.lastDrop {
		return
	}
	if e := n.entries[string(c.sentKey)]; e != nil {
		n.setValue(e, c.entry)
		n.evict(c.m.object(), c.entry.session)
		return
	}

	e := &nearEntry{key: c.m.keys.box(c.key), encodedKey: string(c.sentKey), index: len(n.ring)}
	if n.entries == nil {
		n.entries = map[string]*nearEntry{}
	}
	n.entries[e.encodedKey] = e
	n.ring = append(n.ring, e)
	n.setValue(e, c.entry)
	n.byKey.Store(e.key, e)
	n.evict(c.m.object(), c.entry.session)
}

func (n *nearCache) setValue(e *nearEntry, v *nearValue) {
	const overhead = 200 // bytes for the structs and the maps
	n.bytes -= e.size
	e.size = 2*len(e.encodedKey) + len(v.encoded) + overhead
	n.bytes += e.size
	e.value.Store(v)
}

// forgetUnknown removes what an operation may have changed whose answer the caller has not waited for. The
// next Load asks the hub, which has applied the change by then, if it is ever applied.
func (n *nearCache) forgetUnknown(c *mapCall) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if c.verb == proto.VerbMapClear {
		n.clearLocked()
	} else if e := n.entries[string(c.sentKey)]; e != nil {
		n.removeEntry(e)
	}
	n.sendDrop(c.m.object(), 0, c.sentKey)
}

// sendDrop tells the hub that the node does not keep an entry any more. If that fails, the hub sends a
// notification that is not needed.
func (n *nearCache) sendDrop(obj *ledger.Object, session machine.Session, key []byte) {
	if number, err := obj.Start(session, nil, proto.Op{Verb: proto.VerbMapDrop, Key: key}); err == nil {
		n.lastDrop = number
	}
}

// evict does nothing unless the cache is too large. Then it removes entries that were not read lately, until
// an eighth of the room is free. It goes round the ring, and spares an entry once if it was read since the
// last time (the clock algorithm).
func (n *nearCache) evict(obj *ledger.Object, session machine.Session) {
	limit, maxBytes := cmp.Or(n.limit, nearEntries), cmp.Or(n.maxBytes, nearBytes)
	if len(n.ring) <= limit && n.bytes <= maxBytes {
		return
	}

	for len(n.ring) > 0 && (len(n.ring) > limit*7/8 || n.bytes > maxBytes/8*7) {
		n.hand %= len(n.ring)
		e := n.ring[n.hand]
		if e.used.Swap(false) {
			n.hand++
			continue
		}

		n.removeEntry(e)
		n.sendDrop(obj, session, []byte(e.encodedKey))
	}
}

// resize replaces both limits by one of bytes.
func (n *nearCache) resize(b *Base, size int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.limit, n.maxBytes = machine.MaxCachers, max(size, 1)
	if len(n.ring) > 0 {
		n.evict(b.object(), 0)
	}
}

func (n *nearCache) removeEntry(e *nearEntry) {
	n.byKey.Delete(e.key)
	delete(n.entries, e.encodedKey)
	n.bytes -= e.size

	// The last entry of the ring takes the place of e.
	last := len(n.ring) - 1
	n.ring[e.index] = n.ring[last]
	n.ring[e.index].index = e.index
	n.ring[last] = nil
	n.ring = n.ring[:last]
}

// hide makes an entry absent until update sets its new value or removes it.
func (n *nearCache) hide(key []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.entries[string(key)]; e != nil {
		e.value.Store(nil)
	}
}

func (n *nearCache) remove(key []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e := n.entries[string(key)]; e != nil {
		n.removeEntry(e)
	}
}

func (n *nearCache) clear() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clearLocked()
}

func (n *nearCache) clearLocked() {
	n.byKey.Clear()
	n.entries, n.ring, n.hand, n.bytes = nil, nil, 0, 0
}

// loseSession removes everything. In the next session, the numbers of operations begin again.
func (n *nearCache) loseSession() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clearLocked()
	n.lastDrop = 0
}

func (n *nearCache) len() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.ring)
}
