package shared

import "github.com/distgear/distgear/internal/node/objects"

// A MapTx is a map as a transaction sees it.
type MapTx[K comparable, V any] struct {
	m  *Map[K, V]
	tx *Tx
}

// In returns the map as a transaction sees it.
func (m *Map[K, V]) In(tx *Tx) MapTx[K, V] { return MapTx[K, V]{m, tx} }

// Load returns the value of a key, and reports whether there is one. The transaction is overtaken if
// the entry is stored, deleted or expires, or if the missing one appears. Other keys do not matter.
func (t MapTx[K, V]) Load(key K) (V, bool, error) { return t.m.impl.LoadIn(t.tx.impl(), key) }

// Store sets the value of a key. Without options the entry keeps its expiry.
func (t MapTx[K, V]) Store(key K, v V, opts ...StoreOption) {
	ms, ok := encodeTTL(opts)
	if !ok {
		_ = t.tx.impl().Fail(badTTL(t.m.impl.Core))
	}
	t.m.impl.StoreIn(t.tx.impl(), key, v, ms)
}

// Delete deletes the entry of a key, if there is one.
func (t MapTx[K, V]) Delete(key K) { t.m.impl.DeleteIn(t.tx.impl(), key) }

// IfRevision is the condition that the entry of a key has a revision, as LoadLatest returns it.
// Revision 0 means that there is no entry.
func (m *Map[K, V]) IfRevision(key K, rev Revision) Step {
	return func(tx *Tx) { m.impl.RequireRevision(tx.impl(), key, uint64(rev)) }
}

// ThenStore is MapTx.Store as a step.
func (m *Map[K, V]) ThenStore(key K, v V, opts ...StoreOption) Step {
	return func(tx *Tx) { m.In(tx).Store(key, v, opts...) }
}

// ThenDelete is MapTx.Delete as a step.
func (m *Map[K, V]) ThenDelete(key K) Step { return func(tx *Tx) { m.In(tx).Delete(key) } }

// A CounterTx is a counter as a transaction sees it.
type CounterTx struct {
	base *objects.Base
	tx   *Tx
}

// In returns the counter as a transaction sees it.
func (c *Counter) In(tx *Tx) CounterTx { return CounterTx{c.base, tx} }

// Load returns the value. The transaction is overtaken if the counter has another one at the commit.
func (t CounterTx) Load() (int64, error) { return t.tx.impl().LoadCounter(t.base) }

// Add adds delta to the value. Transactions that only add do not overtake each other.
func (t CounterTx) Add(delta int64) { t.tx.impl().AddToCounter(t.base, delta) }

// Store sets the value.
func (t CounterTx) Store(v int64) { t.tx.impl().StoreCounter(t.base, v) }

// IfValue is the condition that the counter has a value.
func (c *Counter) IfValue(v int64) Step {
	return func(tx *Tx) { tx.impl().RequireCounter(c.base, v) }
}

// ThenAdd is CounterTx.Add as a step.
func (c *Counter) ThenAdd(delta int64) Step { return func(tx *Tx) { c.In(tx).Add(delta) } }

// ThenStore is CounterTx.Store as a step.
func (c *Counter) ThenStore(v int64) Step { return func(tx *Tx) { c.In(tx).Store(v) } }

// A QueueTx is a queue as a transaction sees it.
//
// An item that a transaction takes stays at its place until the commit. So all transactions that take
// from a queue want the same item, and all but one run again. Many workers are better served by a tuple
// space.
type QueueTx[T any] struct {
	impl *objects.Queue[T]
	tx   *Tx
}

// In returns the queue as a transaction sees it.
func (q *Queue[T]) In(tx *Tx) QueueTx[T] { return QueueTx[T]{q.impl, tx} }

// Put adds an item at the end. If the queue is full at the commit, the transaction waits for space
// and runs again. Transactions that only put do not overtake each other.
func (t QueueTx[T]) Put(item T) { t.impl.PutIn(t.tx.impl(), item) }

// Take removes the first item and returns it. If there is none, it returns the error of Tx.Wait.
func (t QueueTx[T]) Take() (T, error) {
	v, ok, err := t.Poll()
	if err == nil && !ok {
		err = t.tx.Wait()
	}
	return v, err
}

// Poll removes the first item and returns it, and reports whether there is one.
func (t QueueTx[T]) Poll() (T, bool, error) { return t.impl.FirstIn(t.tx.impl(), true) }

// Peek returns the first item, and reports whether there is one.
func (t QueueTx[T]) Peek() (T, bool, error) { return t.impl.FirstIn(t.tx.impl(), false) }

// Len returns the number of items. The transaction is overtaken if the queue has another length at the
// commit.
func (t QueueTx[T]) Len() (int, error) { return t.impl.LenIn(t.tx.impl()) }

// ThenPut is QueueTx.Put as a step.
func (q *Queue[T]) ThenPut(item T) Step { return func(tx *Tx) { q.In(tx).Put(item) } }
