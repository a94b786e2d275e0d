package objects

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A node may read a value with fields that its type lacks, change it, and store it. Those fields must stay, but a Go value
// does not say where it was read. So once a node has read such a value, each of its writes of that type looks at the
// entry that it replaces. Until then, writes cost no read, unless they name a revision: another node, or an earlier
// process, may have read that.

// mustKeep reports whether a write must look at the entry that it replaces.
func (c *valueCodec[V]) mustKeep(namesRevision bool) bool {
	return c.readUnknown.Load() || namesRevision && c.codec.HasFields()
}

// keep returns a payload with the fields of an earlier one that the type lacks.
func (c *valueCodec[V]) keep(next, earlier []byte) ([]byte, error) {
	if len(next) == 0 || next[0] != codec.TagJSON || c.codec.KnowsAll(earlier) {
		return next, nil
	}

	kept, err := c.codec.Keep(next[1:], earlier[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: a value of map %q: %w", ErrInvalid, c.m.Name, err)
	}
	return append([]byte{codec.TagJSON}, kept...), nil
}

// replaceKeeping performs a Store or a CompareAndSwap that keeps the unknown fields of the entry.
func (m *Map[K, V]) replaceKeeping(ctx context.Context, op *MapOp, key K, value V) (a MapAnswer, found foundValue, err error) {
	next, err := m.values.codec.Append(nil, value)
	if err != nil {
		return a, found, fmt.Errorf("%w: value: %w", ErrInvalid, err)
	}

	// An outdated entry from memory does no harm: the hub refuses its revision.
	isStore := op.Verb == proto.VerbMapStore
	if near := m.Core.ifValid(m.Core.cluster.near.load(key)); near != nil && (isStore || near.rev == op.Rev) {
		a.Num, found.encoded = near.rev, near.encoded
	} else if a, found, err = m.send(ctx, &MapOp{What: op.What, Verb: proto.VerbMapLoad, Keep: true}, key, nil); err != nil {
		return a, found, err
	}

	swap := *op
	swap.Verb = proto.VerbMapCompareAndSwap
	for {
		if isStore {
			swap.Rev = a.Num
		}
		kept := next
		if swap.Rev == a.Num { // otherwise the hub refuses it
			if kept, err = m.values.keep(next, found.encoded); err != nil {
				return a, found, err
			}
		}

		a, found, err = m.send(ctx, &swap, key, kept)
		if err != nil || !isStore || a.Code == machine.OK {
			return a, found, err
		}
	}
}

// send is callHub for a value that is encoded already.
func (m *Map[K, V]) send(ctx context.Context, op *MapOp, key K, payload []byte) (a MapAnswer, found foundValue, err error) {
	call := m.Core.cluster.newCall(op.Verb)
	*call.key.(*K), call.sentValue = key, append(call.sentValue, payload...)
	if call.sentKey, err = m.keys.append(call.sentKey, key); err != nil {
		return a, found, err
	}
	return m.Core.cluster.perform(ctx, op, call)
}

// extraReadAttempts is how often a transaction is tried at least if it has a condition that its caller has not asked for.
const extraReadAttempts = 10

// payloadIn returns the value of an entry as a transaction sees it, or nil.
func (p *mapPart) payloadIn(tx *Tx, e *txEntry) ([]byte, error) {
	wasRequired, required := e.read && !e.known, e.rev
	if wasRequired {
		if required == 0 {
			return nil, nil
		}
		if near := p.m.ifValid(p.m.cluster.nearAt(e.key)); near != nil && near.rev == required {
			return near.encoded, nil
		}
	}

	tx.readsExtra = tx.readsExtra || !e.read && !e.known
	switch {
	case !p.load(tx, e):
		return nil, tx.err
	case wasRequired && e.rev != required:
		return nil, e.conflict(p.m)
	case e.changed:
		return e.call.sentValue, nil
	case e.exists:
		return e.loaded.encoded, nil
	}
	return nil, nil
}

// A txMove detects a transaction that may move a value to another key or object, without the fields that its type lacks.
type txMove struct {
	refusal error // of a deleted value that has such fields
	stores  bool  // the transaction stores a value of a type that lacks some

	deleted reflect.Type   // of that deleted value
	added   []reflect.Type // of the items and entries that the transaction adds to queues and spaces
}

// NoteAdded precedes the addition of a value of the type t to a queue or space. It fails the transaction if that value
// may be the incomplete copy of one that it deletes from a map.
func (tx *Tx) NoteAdded(t reflect.Type) {
	if t == tx.move.deleted {
		_ = tx.Fail(tx.move.refusal)
	} else if !slices.Contains(tx.move.added, t) {
		tx.move.added = append(tx.move.added, t)
	}
}

// checkDelete returns an error if a transaction that deletes an entry may be moving its value.
func (c *valueCodec[V]) checkDelete(tx *Tx, p *mapPart, e *txEntry) error {
	earlier, err := p.payloadIn(tx, e)
	if err != nil {
		return err
	}

	if _, change := c.codec.Read(earlier); change.DecodeError() == nil && change.Refusal() != nil {
		tx.move.refusal = fmt.Errorf("%w: the transaction deletes a value of map %q and stores another, as if to move it (embed shared.Unknown for that), but %w",
			ErrInvalid, c.m.Name, change.Refusal())
		tx.move.deleted = reflect.TypeFor[V]()
	}
	if tx.move.stores || slices.Contains(tx.move.added, tx.move.deleted) {
		return tx.move.refusal
	}
	return nil
}

// storeKeeping sets the value of an entry in a transaction, with the unknown fields of the value that it replaces.
func (c *valueCodec[V]) storeKeeping(tx *Tx, p *mapPart, e *txEntry, v V) error {
	if tx.move.stores = tx.move.stores || c.readUnknown.Load(); tx.move.stores && tx.move.refusal != nil {
		return tx.move.refusal
	}
	earlier, err := p.payloadIn(tx, e)
	if err != nil {
		return err
	}

	next, err := c.codec.Append(nil, v)
	if err != nil {
		return fmt.Errorf("%w: a value of map %q: %w", ErrInvalid, c.m.Name, err)
	}
	e.call.sentValue, err = c.keep(next, earlier)
	return err
}
