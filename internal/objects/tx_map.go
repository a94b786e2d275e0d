package objects

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A mapPart is what a transaction does to a map. An entry is checked by its revision.
type mapPart[K comparable, V any] struct {
	partBase
	m       *Map[K, V]
	entries []txEntry[K, V]
	byKey   map[K]int // index in entries; nil while there are few
	now     int64     // of the aloneMap, while it is locked
	room    [1]txEntry[K, V]
}

// A txEntry is a key that a transaction has read or changed.
type txEntry[K comparable, V any] struct {
	key        K
	encodedKey string         // in a process that is alone
	call       *mapCall[K, V] // in a cluster: has the encoded key and value, and updates the near cache
	value      V              // as the transaction sees it, if known, in a process that is alone
	loaded     *nearValue[V]  // what the transaction has read, in a cluster
	rev        uint64         // that it must have, if read
	ttl        int64
	front      *aloneEntry[V] // where the process that is alone has it; may be nil
	hidden     *aloneValue[V] // what hideChanged has taken out of front

	read, near    bool
	known, exists bool
	changed       bool
}

// txEntry returns the entry of a key in a transaction, or nil if the attempt has failed. It is valid until
// the next call.
func (m *Map[K, V]) txEntry(tx *Tx, key K) (*mapPart[K, V], *txEntry[K, V]) {
	existing, ok := tx.part(m.Base)
	if !ok {
		return nil, nil
	}
	p, _ := existing.(*mapPart[K, V])
	if p == nil {
		if p, _ = tx.sparePart().(*mapPart[K, V]); p == nil {
			p = &mapPart[K, V]{}
		}
		if p.base, p.m, p.entries = m.Base, m, p.room[:0]; m.alone != nil {
			p.local = p
		}
		tx.parts = append(tx.parts, p)
	}

	if m.keys.hasTimes {
		key = m.keys.canonical(key)
	}
	if e := p.find(key); e != nil {
		return p, e
	}

	e := p.add(key)
	err := e.encodeKey(m)
	if err == nil {
		err = m.CheckKey(tx.ctx, key)
	}
	if err != nil {
		_ = tx.Fail(err)
		return nil, nil
	}
	return p, e
}

func (e *txEntry[K, V]) encodeKey(m *Map[K, V]) (err error) {
	if m.alone == nil {
		e.call = m.calls.Get().(*mapCall[K, V])
		return e.call.encode(&MapOp[K, V]{Verb: proto.VerbMapDelete, Key: e.key})
	}

	if e.front = m.alone.entry(e.key); e.front != nil {
		e.encodedKey = e.front.encodedKey
		return nil
	}
	e.encodedKey, err = m.alone.encodedKey(e.key)
	return err
}

func (e *txEntry[K, V]) conflict(m *Map[K, V]) *Conflict {
	key := []byte(e.encodedKey)
	if e.call != nil {
		key = e.call.sentKey
	}
	return &Conflict{Object: m.Name, Key: showKey(key)}
}

func (p *mapPart[K, V]) find(key K) *txEntry[K, V] {
	if p.byKey != nil {
		if i, ok := p.byKey[key]; ok {
			return &p.entries[i]
		}
		return nil
	}

	for i := range p.entries {
		if p.entries[i].key == key {
			return &p.entries[i]
		}
	}
	return nil
}

func (p *mapPart[K, V]) add(key K) *txEntry[K, V] {
	const few = 8
	p.entries = append(p.entries, txEntry[K, V]{key: key})

	if len(p.entries) > few {
		if p.byKey == nil {
			p.byKey = map[K]int{}
		}
		for i := len(p.byKey); i < len(p.entries); i++ {
			p.byKey[p.entries[i].key] = i
		}
	}
	return &p.entries[len(p.entries)-1]
}

// LoadIn returns the value of a key in a transaction, and reports whether there is one.
func (m *Map[K, V]) LoadIn(tx *Tx, key K) (v V, ok bool, err error) {
	p, e := m.txEntry(tx, key)
	if e == nil {
		return v, false, tx.err
	}

	if !e.known {
		if !tx.countRead() {
			return v, false, tx.err
		}
		if err := p.read(tx, e); err != nil {
			return v, false, tx.Fail(err)
		}
		e.read, e.known, e.exists = true, true, e.rev != 0
		tx.farReads = tx.farReads || !e.near
	}

	// Each call returns a value of its own, which the caller may modify before it stores it or gives up.
	switch {
	case !e.exists:
	case m.alone != nil:
		v, err = ownCopy(m.Base, m.values, e.value, 0)
	case e.changed:
		v, err = m.decode(e.call.sentValue)
	default:
		v, err = m.decodeNear(e.loaded)
	}
	if err != nil {
		return v, false, tx.Fail(err)
	}
	return v, e.exists, nil
}

// read sets the value and the revision of an entry.
func (p *mapPart[K, V]) read(tx *Tx, e *txEntry[K, V]) error {
	m := p.m
	if !tx.farReads {
		if p.loadNear(e); e.rev != 0 && tx.nearReadsHold() {
			e.near, tx.unchecked = true, true
			return nil
		}
	}

	if m.alone != nil {
		return tx.readFar(func(*steps) {
			e.value, e.rev, _ = m.alone.load(e.key)
			e.front = m.alone.entry(e.key)
			e.near = e.rev != 0
		})
	}

	c := &mapCall[K, V]{m: m, key: e.key, verb: proto.VerbMapLoad, sentKey: e.call.sentKey}
	if err := tx.readFar(func(s *steps) { s.add(p, proto.Op{Verb: c.verb, Key: c.sentKey, A: 1}, c) }); err != nil {
		return err
	}
	e.rev, e.near = c.num, c.entry != nil && c.num != 0
	if e.loaded = c.entry; e.loaded == nil && e.rev != 0 {
		e.loaded = &nearValue[V]{encoded: c.value}
	}
	return nil
}

// loadNear sets the value and the revision of an entry from the node's memory; revision 0 means that it is
// not there.
func (p *mapPart[K, V]) loadNear(e *txEntry[K, V]) {
	e.rev = 0
	if p.m.alone == nil {
		if e.loaded = p.m.validNear(e.key); e.loaded != nil {
			e.rev = e.loaded.rev
		}
	} else if value := e.front.current(); value != nil {
		e.value, e.rev = value.v, value.rev
	}
}

// RequireRevision makes the revision of an entry a condition, without reading it.
func (m *Map[K, V]) RequireRevision(tx *Tx, key K, rev uint64) {
	switch _, e := m.txEntry(tx, key); {
	case e == nil || !tx.countRead():
	case e.read && e.rev != rev:
		_ = tx.Fail(e.conflict(m))
	default:
		e.read, e.rev, tx.farReads, tx.unchecked = true, rev, true, true
	}
}

// StoreIn sets the value of a key in a transaction. ttl is as in a MapOp.
func (m *Map[K, V]) StoreIn(tx *Tx, key K, v V, ttl int64) {
	_, e := m.txEntry(tx, key)
	if e == nil {
		return
	}

	var err error
	if m.alone != nil {
		e.value, err = ownCopy(m.Base, m.values, v, len(e.encodedKey))
	} else if e.call.sentValue, err = m.values.Append(e.call.sentValue[:0], v); err != nil {
		err = fmt.Errorf("%w: a value of map %q: %w", ErrInvalid, m.Name, err)
	}
	if err != nil {
		_ = tx.Fail(err)
		return
	}
	if e.loaded != nil {
		m.warnOfDroppedFields(e.key)
	}

	// After an earlier change in this transaction, KeepTTL refers to that.
	switch keep := ttl < 0; {
	case !keep || !e.changed:
		e.ttl = ttl
	case !e.exists:
		e.ttl = ttl - machine.KeepTTL
	}
	e.known, e.exists, e.changed, tx.changes = true, true, true, true
}

// DeleteIn deletes the entry of a key in a transaction.
func (m *Map[K, V]) DeleteIn(tx *Tx, key K) {
	if _, e := m.txEntry(tx, key); e != nil {
		var none V
		if e.value, e.ttl = none, 0; e.call != nil {
			e.call.sentValue = e.call.sentValue[:0]
		}
		e.known, e.exists, e.changed, tx.changes = true, false, true, true
	}
}

func (p *mapPart[K, V]) nearReadsHold() bool {
	hold := true
	for i := range p.entries {
		if e := &p.entries[i]; e.read && e.near && p.nearRevision(e) != e.rev {
			e.near, hold = false, false
		}
	}
	return hold
}

func (p *mapPart[K, V]) nearRevision(e *txEntry[K, V]) uint64 {
	if p.m.alone != nil {
		if value := e.front.current(); value != nil {
			return value.rev
		}
	} else if value := p.m.near.load(e.key); value != nil {
		return value.rev
	}
	return 0
}

func (p *mapPart[K, V]) addConditions(s *steps, near bool) {
	for i := range p.entries {
		if e := &p.entries[i]; e.read && (near || !e.near) {
			s.add(p, proto.Op{Verb: proto.IfMapRevision, Key: e.call.sentKey, A: e.rev}, nil)
		}
	}
}

func (e *txEntry[K, V]) verb() proto.Verb {
	if e.exists {
		return proto.VerbMapStore
	}
	return proto.VerbMapDelete
}

func (p *mapPart[K, V]) addChanges(s *steps) {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			e.call.verb = e.verb()
			s.add(p, proto.Op{Verb: e.verb(), Key: e.call.sentKey, Val: e.call.sentValue, B: uint64(e.ttl)}, e.call)
		}
	}
}

func (p *mapPart[K, V]) hideChanged() {
	for i := range p.entries {
		switch e := &p.entries[i]; {
		case !e.changed:
		case p.m.alone == nil:
			p.m.near.hide(e.call.sentKey)
		default:
			if e.front.current() == nil { // it may have been added since
				e.front = p.m.alone.entry(e.key)
			}
			if e.front != nil {
				e.hidden = e.front.value.Swap(nil)
			}
		}
	}
}

func (p *mapPart[K, V]) forgetChanged() {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			p.m.near.forgetUnknown(e.call)
		}
	}
}

func (p *mapPart[K, V]) recycle() {
	for i := range p.entries {
		if c := p.entries[i].call; c != nil {
			p.m.calls.Put(c)
		}
	}
	*p = mapPart[K, V]{}
}

// The rest of this file implements localPart.

func (p *mapPart[K, V]) rank() uint64 { return p.m.alone.rank }
func (p *mapPart[K, V]) unlock()      { p.m.alone.mu.Unlock() }

func (p *mapPart[K, V]) lock(ctx context.Context) error {
	if err := p.m.alone.lock(ctx, "transaction"); err != nil {
		return err
	}

	setsTTL := false
	for i := range p.entries {
		setsTTL = setsTTL || setsExpiry(p.entries[i].ttl)
	}
	p.now = p.m.alone.advance(setsTTL)
	return nil
}

func (p *mapPart[K, V]) conflict() *Conflict {
	for i := range p.entries {
		e := &p.entries[i]
		if !e.read || e.near && p.nearRevision(e) == e.rev {
			continue
		}
		if p.m.alone.machine.RevisionOf(e.encodedKey) != e.rev {
			return e.conflict(p.m)
		}
	}
	return nil
}

func (p *mapPart[K, V]) fits() bool {
	return p.m.alone.machine.Entries()+len(p.entries) <= machine.MaxMapEntries
}

func (p *mapPart[K, V]) apply() {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			p.m.alone.perform(&MapOp[K, V]{Verb: e.verb(), Key: e.key, Value: e.value, TTL: e.ttl, front: e.front}, e.encodedKey, p.now)
		}
	}
}

func (p *mapPart[K, V]) unhide() {
	for i := range p.entries {
		if e := &p.entries[i]; e.hidden != nil {
			e.front.value.Store(e.hidden)
		}
	}
}

func (p *mapPart[K, V]) subscribe(ctx context.Context, changed chan struct{}) (stop func(), err error) {
	var watchers []*watcher[K, V]
	stop = func() {
		for _, w := range watchers {
			p.m.alone.unwatch(w)
		}
	}

	for i := range p.entries {
		if e := &p.entries[i]; e.read {
			w := &watcher[K, V]{m: p.m, key: e.encodedKey, changed: changed}
			if err := p.m.alone.watch(ctx, w); err != nil {
				stop()
				return nil, err
			}
			watchers = append(watchers, w)
		}
	}
	return stop, nil
}
