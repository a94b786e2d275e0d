package objects

import (
	"context"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A mapPart is what a transaction does to a map. An entry is checked by its revision.
type mapPart struct {
	partBase
	m       *MapCore
	entries []txEntry
	keys    interface{ reset() } // the txKeys that has the part; nil for CommitNamed
	now     int64                // of the aloneMap, while it is locked
	room    [1]txEntry
}

// A txEntry is a key that a transaction has read or changed.
type txEntry struct {
	key        any        // a key pointer
	encodedKey string     // in a process that is alone
	call       *mapCall   // in a cluster: has the encoded key and value, and updates the near cache
	value      *cell      // as the transaction sees it, in a process that is alone; its own only if changed
	loaded     *nearValue // what the transaction has read, in a cluster
	rev        uint64     // that it must have, if read
	ttl        int64
	front      *aloneEntry // where the process that is alone has it; may be nil
	hidden     *cell       // what hideChanged has taken out of front

	read, near    bool
	known, exists bool
	changed       bool
}

// addPart makes an empty part that of the map in a transaction.
func (m *MapCore) addPart(tx *Tx, p *mapPart) {
	p.base, p.m, p.entries = m.Base, m, p.room[:0]
	if m.alone != nil {
		p.local = p
	}
	tx.parts = append(tx.parts, p)
}

// add adds the entry of a key pointer. The result is valid until the next call.
func (p *mapPart) add(key any) *txEntry {
	p.entries = append(p.entries, txEntry{key: key})
	return &p.entries[len(p.entries)-1]
}

func (e *txEntry) conflict(m *MapCore) *Conflict {
	key := []byte(e.encodedKey)
	if e.call != nil {
		key = e.call.sentKey
	}
	return &Conflict{Object: m.Name, Key: showKey(key)}
}

// load reads an entry, unless the transaction knows it. It reports whether the attempt goes on.
func (p *mapPart) load(tx *Tx, e *txEntry) bool {
	if e.known {
		return true
	}
	if !tx.countRead() {
		return false
	}

	if err := p.read(tx, e); err != nil {
		_ = tx.Fail(err)
		return false
	}
	e.read, e.known, e.exists = true, true, e.rev != 0
	tx.farReads = tx.farReads || !e.near
	return true
}

// read sets the value and the revision of an entry.
func (p *mapPart) read(tx *Tx, e *txEntry) error {
	m := p.m
	if !tx.farReads {
		p.loadNear(e)
		if e.rev != 0 && tx.nearReadsHold() {
			e.near, tx.unchecked = true, true
			return nil
		}
	}

	if m.alone != nil {
		return tx.readFar(func(*steps) {
			e.front = m.alone.entryAt(e.key)
			p.loadNear(e)
			e.near = e.rev != 0
		})
	}

	c := &mapCall{m: m, key: e.key, verb: proto.VerbMapLoad, sentKey: e.call.sentKey}
	if err := tx.readFar(func(s *steps) { s.add(p, proto.Op{Verb: c.verb, Key: c.sentKey, A: 1}, c) }); err != nil {
		return err
	}
	e.rev, e.near, e.loaded = c.num, c.entry != nil && c.num != 0, c.entry
	if e.loaded == nil && e.rev != 0 {
		e.loaded = &nearValue{encoded: c.value}
	}
	return nil
}

// loadNear sets the value and the revision of an entry from the node's memory; revision 0 means that it is
// not there.
func (p *mapPart) loadNear(e *txEntry) {
	if p.m.alone != nil {
		e.value = e.front.current()
		e.rev = e.value.revision()
		return
	}

	e.rev, e.loaded = 0, p.m.ifValid(p.m.cluster.nearAt(e.key))
	if e.loaded != nil {
		e.rev = e.loaded.rev
	}
}

// require makes the revision of an entry a condition, without reading it.
func (p *mapPart) require(tx *Tx, e *txEntry, rev uint64) {
	switch {
	case !tx.countRead():
	case e.read && e.rev != rev:
		_ = tx.Fail(e.conflict(p.m))
	default:
		e.read, e.rev, tx.farReads, tx.unchecked = true, rev, true, true
	}
}

// noteStore records that a transaction stores the value that the caller has set in e. ttl is as in a MapOp.
func (p *mapPart) noteStore(tx *Tx, e *txEntry, ttl int64) {
	// After an earlier change in this transaction, KeepTTL refers to that.
	switch keep := ttl < 0; {
	case !keep || !e.changed:
		e.ttl = ttl
	case !e.exists:
		e.ttl = ttl - machine.KeepTTL
	}
	e.known, e.exists, e.changed, tx.changes = true, true, true, true
}

// noteDelete records that a transaction deletes the entry.
func (e *txEntry) noteDelete(tx *Tx) {
	e.value, e.ttl = nil, 0
	if e.call != nil {
		e.call.sentValue = e.call.sentValue[:0]
	}
	e.known, e.exists, e.changed, tx.changes = true, false, true, true
}

func (p *mapPart) nearReadsHold() bool {
	hold := true
	for i := range p.entries {
		if e := &p.entries[i]; e.read && e.near && p.nearRevision(e) != e.rev {
			e.near, hold = false, false
		}
	}
	return hold
}

// nearRevision returns the revision that an entry has in the node's memory, or 0.
func (p *mapPart) nearRevision(e *txEntry) uint64 {
	if p.m.alone != nil {
		return e.front.current().revision()
	}
	if value := p.m.cluster.nearAt(e.key); value != nil {
		return value.rev
	}
	return 0
}

func (p *mapPart) addConditions(s *steps, near bool) {
	for i := range p.entries {
		if e := &p.entries[i]; e.read && (near || !e.near) {
			s.add(p, proto.Op{Verb: proto.IfMapRevision, Key: e.call.sentKey, A: e.rev}, nil)
		}
	}
}

func (e *txEntry) verb() proto.Verb {
	if e.exists {
		return proto.VerbMapStore
	}
	return proto.VerbMapDelete
}

func (p *mapPart) addChanges(s *steps) {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			e.call.verb = e.verb()
			s.add(p, proto.Op{Verb: e.verb(), Key: e.call.sentKey, Val: e.call.sentValue, B: uint64(e.ttl)}, e.call)
		}
	}
}

func (p *mapPart) hideChanged() {
	for i := range p.entries {
		switch e := &p.entries[i]; {
		case !e.changed:
		case p.m.alone == nil:
			p.m.cluster.near.hide(e.call.sentKey)
		default:
			if e.front.current() == nil { // it may have been added since
				e.front = p.m.alone.entryAt(e.key)
			}
			if e.front != nil {
				e.hidden = e.front.value.Swap(nil)
			}
		}
	}
}

func (p *mapPart) forgetChanged() {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			p.m.cluster.near.forgetUnknown(e.call)
		}
	}
}

func (p *mapPart) recycle() {
	for i := range p.entries {
		if c := p.entries[i].call; c != nil {
			p.m.cluster.calls.Put(c)
		}
	}
	p.keys.reset()
	*p = mapPart{keys: p.keys}
}

// The rest of this file implements localPart.

func (p *mapPart) rank() uint64 { return p.m.alone.rank }
func (p *mapPart) unlock()      { p.m.alone.mu.Unlock() }

func (p *mapPart) lock(ctx context.Context) error {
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

func (p *mapPart) conflict() *Conflict {
	for i := range p.entries {
		e := &p.entries[i]
		if !e.read || e.near && p.nearRevision(e) == e.rev {
			continue
		}
		if machineOf(p.m.alone).RevisionOf(e.encodedKey) != e.rev {
			return e.conflict(p.m)
		}
	}
	return nil
}

func (p *mapPart) fits() bool {
	return machineOf(p.m.alone).Entries()+len(p.entries) <= machine.MaxMapEntries
}

func (p *mapPart) apply() {
	for i := range p.entries {
		if e := &p.entries[i]; e.changed {
			p.applyEntry(e)
		}
	}
}

// applyEntry performs the change of an entry. hideChanged has brought e.front up to date.
func (p *mapPart) applyEntry(e *txEntry) MapAnswer {
	op := aloneOp{MapOp: MapOp{Verb: e.verb(), TTL: e.ttl}, key: e.encodedKey, entry: e.front, value: e.value}
	if e.exists && e.front == nil {
		op.newKey = p.m.keys.box(e.key)
	}

	answer, _, _ := p.m.alone.perform(&op, p.now)
	return answer
}

func (p *mapPart) unhide() {
	for i := range p.entries {
		if e := &p.entries[i]; e.hidden != nil {
			e.front.value.Store(e.hidden)
		}
	}
}

func (p *mapPart) subscribe(ctx context.Context, changed chan struct{}) (stop func(), err error) {
	var watchers []*watcher
	stop = func() {
		for _, w := range watchers {
			p.m.alone.unwatch(w)
		}
	}

	for i := range p.entries {
		if e := &p.entries[i]; e.read {
			w := &watcher{m: p.m, key: e.encodedKey, changed: changed}
			if err := p.m.alone.watch(ctx, w); err != nil {
				stop()
				return nil, err
			}
			watchers = append(watchers, w)
		}
	}
	return stop, nil
}
