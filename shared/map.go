package shared

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Map is a map that all nodes share. Create it with NewMap. It is safe for
// concurrent use.
//
// # Reads and writes
//
// Changes, LoadLatest and Len are linearizable. Each takes a round trip to the hub.
//
// Load is served from the node's memory if the node has read the entry before and
// it has not changed since. For that, the hub notifies the nodes that keep an entry
// when it changes. The consequences are:
//
//   - A node sees its own changes immediately.
//   - The holder of a lock sees everything that was written under this lock before, on
//     any node.
//   - Without a lock, Load may miss what another node has just written, for as long as a
//     message takes.
//   - Load never returns an older value than it returned before.
//
// A node keeps up to 65,536 entries and 32 MiB of each map in memory; see
// SetCacheSize. Load of a key that is not in the map always asks the hub.
//
// A map may be larger than the memory of a hub that has a directory: beyond
// distgear.Config.MemoryBudget, that hub keeps the entries of the largest maps on disk.
//
// If a method that changes the map fails with ErrSessionLost or the cause of its context,
// the change may have been made or not. After any other error it was not made.
//
// # Keys
//
// A key must decode to an equal key after it was encoded as described in package
// distgear. Otherwise it is refused with ErrInvalid. Examples are NaN, a struct with
// unexported fields that are set, and a struct with text that is not valid UTF-8. Types of
// keys must not contain interfaces, pointers or channels.
//
// The order, names and tags of a struct's fields are part of the key. If they differ from
// those of another node that uses the map, or from the keys that are stored, all that takes
// a key fails with ErrMismatch, including the mutex of a key. All, WatchAll, Len, Clear and
// Destroy still work. A later version may add a field with the tag `json:",omitzero"`.
//
// A key and its value may have 700 KiB together. Larger ones are refused with ErrInvalid,
// except in a process that is alone, which does not measure values.
//
// # Values
//
// If the type of the values contains slices, maps, pointers or interfaces, each call
// returns a copy of its own. In a process that is alone, values are passed as they are: do
// not modify a value after it was stored or loaded. Only transactions and Compute work on
// copies there.
//
// Fields of an entry that the type lacks stay when a program reads the value and replaces
// it. A value with a field that may have been renamed is refused with ErrInvalid.
//
// Within a process, all uses of a name must have the same types of keys and values.
// Otherwise operations return ErrMismatch. If the types differ between nodes, values may
// fail to decode.
//
// # Expiry
//
// An entry that is stored with a TTL expires after that time. Every method that stores an
// entry (Store, Swap, CompareAndSwap, Compute, and LoadOrStore if it does) takes the same options:
//
//   - Without options, an existing entry keeps its expiry, and a new one never expires.
//   - With a TTL, the entry expires after this time from now.
//   - With NoTTL, it never expires, even if it had a TTL before.
//
// Reading an entry does not change when it expires.
type Map[K comparable, V any] struct {
	node *distgear.Node
	impl *objects.Map[K, V]
}

// A Revision is the number of a change of a map. Later changes have higher numbers.
// Revision 0 stands for an entry that does not exist.
type Revision uint64

// A StoreOption says when an entry expires. It is a TTL, a KeepTTL or a NoTTL.
type StoreOption interface{ apply(*storeOptions) }

type storeOptions struct {
	ttl   time.Duration
	keep  bool
	never bool
}

// A TTL is the time after which an entry expires. It is rounded up to a millisecond.
// A TTL that is not positive is refused with ErrInvalid.
//
// The time is measured by the ledger. It continues when another hub takes over, and pauses
// while there is no hub.
type TTL time.Duration

func (t TTL) apply(o *storeOptions) { o.ttl = time.Duration(t) }

// KeepTTL makes a TTL apply only if the entry is new: an existing entry keeps the time at which
// it expires. This counts requests per minute:
//
//	m.Compute(ctx, address, addOne, shared.TTL(time.Minute), shared.KeepTTL{})
type KeepTTL struct{}

func (KeepTTL) apply(o *storeOptions) { o.keep = true }

// NoTTL removes the expiry of an entry. Together with a TTL or KeepTTL it is refused with ErrInvalid.
type NoTTL struct{}

func (NoTTL) apply(o *storeOptions) { o.never = true }

// encodeTTL returns the options as an operation has them: in milliseconds, plus machine.KeepTTL if an
// existing entry keeps its expiry. It returns false if a TTL is not positive, or if the options conflict.
func encodeTTL(opts []StoreOption) (ms int64, ok bool) {
	if len(opts) == 0 {
		return machine.KeepTTL, true
	}

	var o storeOptions
	for _, option := range opts {
		if option == nil {
			continue
		}
		option.apply(&o)
		if _, isTTL := option.(TTL); isTTL && o.ttl <= 0 {
			return 0, false
		}
	}

	if o.never {
		return 0, o.ttl == 0 && !o.keep
	}
	if o.ttl > 0 {
		ms = int64((o.ttl-1)/time.Millisecond) + 1 // rounded up
	}
	if o.keep || o.ttl == 0 {
		ms += machine.KeepTTL
	}
	return ms, true
}

func badTTL(m *objects.MapCore) error {
	return fmt.Errorf("%w: a TTL of map %q must be positive, and NoTTL takes no other option", ErrInvalid, m.Name)
}

// NewMap returns the map with the given name. It does no I/O.
func NewMap[K comparable, V any](n *distgear.Node, name string) *Map[K, V] {
	return &Map[K, V]{n, objects.GetMap[K, V](host(n), name)}
}

// SetCacheSize sets how many bytes of the map this node keeps in memory, for all its users
// of the name. It replaces both default limits; with 0, every Load asks the hub. An entry
// counts with its encoded value, twice its key, and 200 bytes. In a process that is alone,
// the whole map stays in memory. The setting may end when the map is destroyed.
func (m *Map[K, V]) SetCacheSize(bytes int) { m.impl.Core.SetNearBytes(bytes) }

// Load returns the value of a key, and reports whether there is one. It may miss changes
// that other nodes have just made; see Map.
func (m *Map[K, V]) Load(ctx context.Context, key K) (V, bool, error) {
	if v, _, ok, err := m.impl.LoadNear(key); ok || err != nil {
		return v, ok, err
	}

	v, rev, err := m.impl.LoadLatest(ctx, "load", key)
	return v, rev != 0, err
}

// LoadLatest returns the value of a key and its revision. It always asks the hub. If there
// is no entry, it returns the zero value and revision 0.
func (m *Map[K, V]) LoadLatest(ctx context.Context, key K) (V, Revision, error) {
	v, rev, err := m.impl.LoadLatest(ctx, "load", key)
	return v, Revision(rev), err
}

// TTL returns the time until an entry expires, and reports whether there is an entry. The
// time is 0 if the entry never expires.
func (m *Map[K, V]) TTL(ctx context.Context, key K) (left time.Duration, ok bool, err error) {
	a, err := m.impl.Ask(ctx, objects.MapOp{What: "time to live", Verb: proto.VerbMapTimeLeft}, key)
	if err != nil || a.Code != machine.OK {
		return 0, false, err
	}
	return durations.FromMillis(int64(a.Aux)), true, nil
}

// Store sets the value of a key. Without options the entry keeps its expiry.
func (m *Map[K, V]) Store(ctx context.Context, key K, v V, opts ...StoreOption) error {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.Store", nodeapi.UseAction); err != nil {
		return err
	}

	ms, ok := encodeTTL(opts)
	if !ok {
		return badTTL(m.impl.Core)
	}

	_, _, err := m.impl.Call(ctx, objects.MapOp{What: "store", Verb: proto.VerbMapStore, TTL: ms}, key, v)
	return err
}

// LoadOrStore returns the value of a key if there is one. Otherwise it stores v and returns
// it. loaded reports whether the value was there before. Without options, an entry that is
// stored never expires.
func (m *Map[K, V]) LoadOrStore(ctx context.Context, key K, v V, opts ...StoreOption) (actual V, loaded bool, err error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.LoadOrStore", nodeapi.UseAction); err != nil {
		return actual, false, err
	}

	ms, ok := encodeTTL(opts)
	if !ok {
		return actual, false, badTTL(m.impl.Core)
	}

	a, actual, err := m.impl.Call(ctx, objects.MapOp{What: "load or store", Verb: proto.VerbMapLoadOrStore, TTL: ms}, key, v)
	loaded = a.Aux == 1
	if err != nil || loaded {
		return actual, loaded, err
	}
	return v, false, nil
}

// CompareAndSwap stores v if the revision of the entry is rev, and reports whether it did.
// With revision 0 it stores v if there is no entry. now is the revision of the entry after
// the call, whether it was changed or not. Without options the entry keeps its expiry.
func (m *Map[K, V]) CompareAndSwap(ctx context.Context, key K, rev Revision, v V, opts ...StoreOption) (now Revision, ok bool, err error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.CompareAndSwap", nodeapi.UseAction); err != nil {
		return 0, false, err
	}

	ms, validTTL := encodeTTL(opts)
	if !validTTL {
		return 0, false, badTTL(m.impl.Core)
	}

	a, _, err := m.impl.Call(ctx, objects.MapOp{What: "compare and swap", Verb: proto.VerbMapCompareAndSwap, Rev: uint64(rev), TTL: ms, NoResult: true}, key, v)
	return Revision(a.Num), err == nil && a.Code == machine.OK, err
}

// Delete deletes the entry of a key, and reports whether there was one.
func (m *Map[K, V]) Delete(ctx context.Context, key K) (bool, error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.Delete", nodeapi.UseAction); err != nil {
		return false, err
	}

	a, err := m.impl.Ask(ctx, objects.MapOp{What: "delete", Verb: proto.VerbMapDelete}, key)
	return err == nil && a.Code == machine.OK, err
}

// CompareAndDelete deletes the entry of a key if its revision is rev, and reports whether
// it did. Revision 0 is refused with ErrInvalid.
func (m *Map[K, V]) CompareAndDelete(ctx context.Context, key K, rev Revision) (bool, error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.CompareAndDelete", nodeapi.UseAction); err != nil {
		return false, err
	}

	if rev == 0 {
		return false, fmt.Errorf("%w: no entry has revision 0", ErrInvalid)
	}

	a, err := m.impl.Ask(ctx, objects.MapOp{What: "compare and delete", Verb: proto.VerbMapDelete, Rev: uint64(rev)}, key)
	return err == nil && a.Code == machine.OK, err
}

// Swap stores v and returns the previous value. had reports whether there was one. Swap is
// a CompareAndSwap that is repeated while others change the entry. Without options the
// entry keeps its expiry.
func (m *Map[K, V]) Swap(ctx context.Context, key K, v V, opts ...StoreOption) (old V, had bool, err error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.Swap", nodeapi.UseAction); err != nil {
		return old, false, err
	}

	_, _, err = m.compute(ctx, key, func(was V, ok bool) (V, bool) {
		old, had = was, ok
		return v, true
	}, opts)
	return old, had, err
}

// Compute sets the value of a key to the result of f, or deletes the entry if f returns
// false for keep. It returns the new value, and whether there is one.
//
// The arguments of f are the present value and whether there is one. f runs on the caller's
// goroutine. It runs again, with the newer value, each time that somebody else has changed
// the entry in the meantime, so that no change is lost. Therefore f must not have side
// effects. Its argument is a copy, also in a process that is alone, which it may modify.
//
// Without options the entry keeps its expiry.
func (m *Map[K, V]) Compute(ctx context.Context, key K, f func(old V, ok bool) (v V, keep bool), opts ...StoreOption) (V, bool, error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.Compute", nodeapi.UseAction); err != nil {
		var zero V
		return zero, false, err
	}

	return m.compute(ctx, key, func(old V, ok bool) (V, bool) { return f(m.impl.Detach(old), ok) }, opts)
}

func (m *Map[K, V]) compute(ctx context.Context, key K, f func(old V, ok bool) (v V, keep bool), opts []StoreOption) (V, bool, error) {
	var zero V
	ms, validTTL := encodeTTL(opts)
	if !validTTL {
		return zero, false, badTTL(m.impl.Core)
	}

	// An outdated value from memory does no harm: the hub refuses its revision.
	old, rev, inMemory, err := m.impl.LoadNear(key)
	if err != nil {
		return zero, false, err
	}
	if !inMemory {
		old, rev, err = m.impl.LoadLatest(ctx, "compute", key)
		if err != nil {
			return zero, false, err
		}
	}

	for {
		v, keep := f(old, rev != 0)

		op := objects.MapOp{What: "compute", Verb: proto.VerbMapCompareAndSwap, HasRead: true, Rev: rev, TTL: ms}
		if !keep {
			if rev == 0 {
				return zero, false, nil // there was no entry when the hub was asked, and there is to be none
			}
			op = objects.MapOp{What: "compute", Verb: proto.VerbMapDelete, Rev: rev}
		}

		a, newer, err := m.impl.Call(ctx, op, key, v)
		if err != nil {
			return zero, false, err
		}
		if a.Code == machine.OK {
			if !keep {
				return zero, false, nil
			}
			return v, true, nil
		}

		// Somebody else has changed the entry: the answer has its value.
		if err := context.Cause(ctx); err != nil {
			return zero, false, err
		}
		old, rev = newer, a.Num
	}
}

// Clear deletes all entries in one change, and returns how many there were.
func (m *Map[K, V]) Clear(ctx context.Context) (int, error) {
	if err := m.impl.Core.Node.RefuseRepeat(ctx, "Map.Clear", nodeapi.UseAction); err != nil {
		return 0, err
	}

	var none K
	a, err := m.impl.Ask(ctx, objects.MapOp{What: "clear", Verb: proto.VerbMapClear}, none)
	return int(a.Aux), err
}

// Len returns the number of entries.
func (m *Map[K, V]) Len(ctx context.Context) (int, error) {
	var none K
	a, err := m.impl.Ask(ctx, objects.MapOp{What: "len", Verb: proto.VerbMapLen}, none)
	return int(a.Num), err
}

// An Entry is an entry of a map, as yielded by All.
type Entry[K comparable, V any] struct {
	Key      K
	Value    V
	Revision Revision
}

// All returns an iterator over the entries, in no particular order. It reads them in pages,
// while others may change the map. An entry that exists all the time is yielded exactly
// once. One that is stored or deleted in the meantime may be yielded or not. Each entry is as
// it was when its page was read. The loop may use the map.
//
// An error is yielded with a zero Entry and ends the iterator. The exception is ErrInvalid,
// which means that one entry could not be decoded; the others follow.
func (m *Map[K, V]) All(ctx context.Context) iter.Seq2[Entry[K, V], error] {
	return func(yield func(Entry[K, V], error) bool) {
		m.impl.Core.Range(ctx, func(item *objects.MapItem, err error) bool {
			var e Entry[K, V]
			if err == nil {
				e.Revision = Revision(item.Revision)
				e.Key, e.Value, err = m.impl.Decode(item)
			}
			return yield(e, err)
		})
	}
}

// A ChangeKind says what happened to an entry of a map.
type ChangeKind int

// The kinds of changes.
const (
	Stored  ChangeKind = machineStored
	Deleted ChangeKind = machineDeleted
	Expired ChangeKind = machineExpired // the TTL of the entry has passed
	Cleared ChangeKind = machineCleared // all entries were deleted by Clear; Key is the zero value
)

// The list of exported names (api.txt) has the constants above as they are written, so
// these names stay.
const (
	machineStored  = machine.Stored
	machineDeleted = machine.Deleted
	machineExpired = machine.Expired
	machineCleared = machine.Cleared
)

// String returns the kind in a word.
func (k ChangeKind) String() string {
	switch k {
	case Stored:
		return "stored"
	case Deleted:
		return "deleted"
	case Expired:
		return "expired"
	case Cleared:
		return "cleared"
	}
	return fmt.Sprintf("change %d", int(k))
}

// A Change is a change of a map, as yielded by Watch.
type Change[K comparable, V any] struct {
	Kind     ChangeKind
	Key      K
	Value    V // the new value, if Kind is Stored
	Revision Revision
}

// Watch returns an iterator over the changes of one key, in order. It returns when the hub
// has registered the watch. The iterator yields every change, by any node, that is made
// after that.
//
// The iterator can be used once. The watch ends with its loop, or with ctx. An error ends the
// iterator, except ErrInvalid, which means that one change could not be decoded. The last
// error is the cause of ctx, ErrSessionLost, ErrDestroyed, what Watch itself failed with, or
// distgear.ErrOverloaded.
//
// ErrOverloaded means that the loop was too slow: it was 8,192 changes or 8 MiB behind, or
// the node was 32 MiB behind the hub. Writers do not wait for a slow loop. Call Watch again, and
// then read the present value.
func (m *Map[K, V]) Watch(ctx context.Context, key K) iter.Seq2[Change[K, V], error] {
	return m.decodeChanges(m.impl.Watch(ctx, key))
}

// WatchAll returns an iterator over the changes of all keys; see Watch.
func (m *Map[K, V]) WatchAll(ctx context.Context) iter.Seq2[Change[K, V], error] {
	return m.decodeChanges(m.impl.Core.WatchAll(ctx))
}

func (m *Map[K, V]) decodeChanges(items iter.Seq2[*objects.MapItem, error]) iter.Seq2[Change[K, V], error] {
	return func(yield func(Change[K, V], error) bool) {
		items(func(item *objects.MapItem, err error) bool {
			var c Change[K, V]
			if err == nil {
				c.Kind, c.Revision = ChangeKind(item.Kind), Revision(item.Revision)
				c.Key, c.Value, err = m.impl.Decode(item)
			}
			return yield(c, err)
		})
	}
}

// Key returns a mutex for a key, whether or not the map has an entry for it. The mutex is
// independent of the map: operations of the map do not lock it. Its name is made of the name
// of the map and the key.
func (m *Map[K, V]) Key(key K) *Mutex {
	encoded, err := m.impl.EncodeKey(key)
	return keyMutex(m.node, m.impl.Core, encoded, err)
}

// keyMutex returns the mutex of an encoded key. keyErr is why the key could not be encoded, or nil.
func keyMutex(n *distgear.Node, m *objects.MapCore, key []byte, keyErr error) *Mutex {
	if keyErr != nil {
		return &Mutex{lock: objects.InvalidLock(m.Host, m.Name, keyErr)}
	}

	mutex := NewMutex(n, m.LockName(key))
	if m.ChecksKeys() {
		mutex.key = &checkedKey{m, key}
	}
	return mutex
}

// A checkedKey is a key of a map, which other programs may write differently.
type checkedKey struct {
	m       *objects.MapCore
	encoded []byte
}

func (k *checkedKey) check(ctx context.Context) error {
	err := k.m.CheckKey(ctx, k.encoded)
	if errors.Is(err, ErrDestroyed) { // that concerns the map, and not the mutex
		err = k.m.CheckKey(ctx, k.encoded)
	}
	return err
}

// Destroy destroys the map for all nodes. Its entries are deleted, and watchers get
// ErrDestroyed. The name may be used again.
func (m *Map[K, V]) Destroy(ctx context.Context) error { return m.impl.Core.Destroy(ctx) }
