package table

import (
	"iter"
	"slices"
	"strings"
)

// Table is an ordered map. It retains keys and values without copying.
type Table struct {
	pool    *Pool
	prefix  string // of its keys in the engine
	written bool   // the engine may have some of its keys
	reads   uint64
	buffer
}

// buffer holds the changes that the engine does not have.
type buffer struct {
	pending   map[string]pendingValue
	keys      []string // of pending
	sorted    int      // length of the beginning of keys that is in order
	deletions int      // since the last compact
}

type pendingValue struct {
	value   string
	deleted bool
}

// Reads returns the number of entries that were read from the engine. It differs between replicas.
func (t *Table) Reads() uint64 { return t.reads }

// Get returns the value of key, and reports whether there is one.
func (t *Table) Get(key string) (value string, ok bool) {
	if c, ok := t.pending[key]; ok || !t.written {
		return c.value, ok && !c.deleted
	}

	last := &t.pool.lastRead
	if key = t.prefix + key; last.Key != key {
		if value, ok = t.pool.engine.Get(key); ok {
			t.reads++
		}
		*last = Change{key, value, !ok}
	}
	return last.Value, !last.Deleted
}

// GetInOrder reads this many entries or bytes at once.
const (
	aheadEntries = 256
	aheadBytes   = 128 << 10
)

// GetInOrder is Get for a caller that will ask for the following keys next.
func (t *Table) GetInOrder(key string) (value string, ok bool) {
	if _, ok := t.pending[key]; ok || !t.written {
		return t.Get(key)
	}

	p := t.pool
	i, ok := slices.BinarySearchFunc(p.ahead, key, func(c Change, key string) int { return strings.Compare(c.Key, key) })
	if ok && p.aheadOf == t {
		return p.ahead[i].Value, true
	}

	clear(p.ahead)
	p.ahead, p.aheadOf = p.ahead[:0], t
	size := 0
	for key, value := range t.writtenFrom(key) {
		p.ahead = append(p.ahead, Change{Key: key, Value: value})
		if size += len(value); size >= aheadBytes || len(p.ahead) == aheadEntries {
			break
		}
	}
	if len(p.ahead) == 0 || p.ahead[0].Key != key {
		return "", false
	}
	return p.ahead[0].Value, true
}

// Put sets the value of key, which has at most MaxKey bytes.
func (t *Table) Put(key, value string) { t.change(key, pendingValue{value: value}) }

// Delete removes key, if it is there.
func (t *Table) Delete(key string) {
	t.change(key, pendingValue{deleted: true})
	if t.deletions++; !t.written && t.deletions > len(t.keys)/2 {
		t.compact()
	}
}

func (t *Table) change(key string, to pendingValue) {
	p := t.pool
	if t.pending == nil {
		t.pending = map[string]pendingValue{}
		if p.engine != nil {
			p.changed = append(p.changed, t)
		}
	}
	if t.pending[key] = to; len(t.pending) > len(t.keys) {
		t.keys = append(t.keys, key)
	}

	if p.engine == nil || p.err != nil {
		return
	}
	if p.weight += len(key) + len(to.value) + changeWeight; p.weight >= batchWeight {
		p.Flush()
	}
}

// From yields the entries from key on, in ascending order. The loop must not change any table of
// the pool.
func (t *Table) From(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		keys := t.sortedKeys()
		next, _ := slices.BinarySearch(keys, key)
		yieldPending := func(key string) bool {
			c := t.pending[key]
			return c.deleted || yield(key, c.value)
		}

		for key, value := range t.writtenFrom(key) {
			for ; next < len(keys) && keys[next] <= key; next++ {
				if !yieldPending(keys[next]) {
					return
				}
			}
			if _, changed := t.pending[key]; !changed && !yield(key, value) {
				return
			}
		}
		for next < len(keys) && yieldPending(keys[next]) {
			next++
		}
	}
}

// writtenFrom is like From for what the engine has.
func (t *Table) writtenFrom(key string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		if !t.written {
			return
		}
		for key, value := range t.pool.engine.From(t.prefix + key) {
			key, ok := strings.CutPrefix(key, t.prefix)
			if !ok {
				return
			}
			if t.reads++; !yield(key, value) {
				return
			}
		}
	}
}

// Drop discards the table in constant time. It must be called only once.
func (t *Table) Drop() {
	p := t.pool
	if p.pinned {
		p.dropped = append(p.dropped, t)
		return
	}

	p.live--
	t.buffer = buffer{}
	if t.written {
		p.garbage = append(p.garbage, t.prefix)
	}
}

// sortedKeys sorts the keys that were added since its last call, and merges them into the others.
func (b *buffer) sortedKeys() []string {
	added := slices.Clone(b.keys[b.sorted:])
	slices.Sort(added)

	end := b.sorted
	for i, key := range slices.Backward(added) {
		at, _ := slices.BinarySearch(b.keys[:end], key)
		copy(b.keys[at+i+1:], b.keys[at:end])
		b.keys[at+i], end = key, at
	}
	b.sorted = len(b.keys)
	return b.keys
}

// compact forgets the deleted keys. The engine must have none of them.
func (b *buffer) compact() {
	b.keys = slices.DeleteFunc(b.sortedKeys(), func(key string) bool {
		deleted := b.pending[key].deleted
		if deleted {
			delete(b.pending, key)
		}
		return deleted
	})
	b.sorted, b.deletions = len(b.keys), 0
}
