package objects

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A queuePart is what a transaction does to a queue. It reads items where they are, and removes them when
// it commits. The hub checks items by their bytes, and a process that is alone by how many have left.
type queuePart[T any] struct {
	partBase
	q *Queue[T]

	seen           []txItem[T] // the first items of the queue
	taken          int         // how many of them are removed
	puts           []txItem[T]
	confirmed      []machine.Who // claims
	minLen, maxLen int           // of the queue, as far as the transaction relies on it
	awaitsRoom     bool          // the hub has refused the commit, because the queue is full
	head           uint64        // aloneQueue.head when the first item was seen
}

type txItem[T any] struct {
	value   T // in a process that is alone
	encoded []byte
	digest  [sha256.Size]byte
}

func (q *Queue[T]) txPart(tx *Tx) *queuePart[T] {
	existing, ok := tx.part(q.Core.Base)
	if !ok {
		return nil
	}
	if existing != nil {
		return existing.(*queuePart[T])
	}

	p := &queuePart[T]{partBase: partBase{base: q.Core.Base}, q: q, maxLen: math.MaxInt}
	if q.alone != nil {
		p.local = p
	}
	tx.parts = append(tx.parts, p)
	return p
}

// PutIn adds an item at the end in a transaction.
func (q *Queue[T]) PutIn(tx *Tx, v T) {
	tx.NoteAdded(reflect.TypeFor[T]())
	p := q.txPart(tx)
	if p == nil {
		return
	}

	var item txItem[T]
	var err error
	if q.alone != nil {
		item.value, err = ownCopy(q.Core.Base, q.items, v, 0)
	} else if item.encoded, err = q.items.Append(nil, v); err != nil {
		err = fmt.Errorf("%w: an item of queue %q: %w", ErrInvalid, q.Core.Name, err)
	}
	if err != nil {
		_ = tx.Fail(err)
		return
	}
	p.puts, tx.changes = append(p.puts, item), true
}

// FirstIn returns the first item in a transaction, and reports whether there is one. With remove, it takes it.
func (q *Queue[T]) FirstIn(tx *Tx, remove bool) (v T, ok bool, err error) {
	p := q.txPart(tx)
	if p == nil {
		return v, false, tx.err
	}
	if p.taken == len(p.seen) && p.taken < p.maxLen {
		if err := p.readAt(tx, p.taken); err != nil {
			return v, false, err
		}
	}

	var item txItem[T]
	switch {
	case p.taken < len(p.seen):
		if item = p.seen[p.taken]; remove {
			p.taken, tx.changes = p.taken+1, true
		}
	case len(p.puts) > 0:
		if item = p.puts[0]; remove {
			p.puts = p.puts[1:]
		}
	default:
		return v, false, nil
	}

	if q.alone != nil {
		v, err = ownCopy(q.Core.Base, q.items, item.value, 0)
	} else {
		v, err = q.decode(item.encoded)
	}
	if err != nil {
		return v, false, tx.Fail(err)
	}
	return v, true, nil
}

// ConfirmIn confirms a claim in a transaction.
func (q *Queue[T]) ConfirmIn(tx *Tx, c *QueueClaim) {
	p := q.txPart(tx)
	switch {
	case p == nil:
	case slices.Contains(p.confirmed, c.who), q.alone != nil && !q.alone.holds(c.who):
		_ = tx.Fail(claimLostError(q.Core.Base))
	default:
		p.confirmed, tx.changes = append(p.confirmed, c.who), true
	}
}

// LenIn returns the number of items in a transaction.
func (q *Queue[T]) LenIn(tx *Tx) (int, error) {
	p := q.txPart(tx)
	if p == nil {
		return 0, tx.err
	}
	if p.minLen != p.maxLen {
		if err := p.readAt(tx, math.MaxInt); err != nil {
			return 0, err
		}
	}
	return p.maxLen - p.taken + len(p.puts), nil
}

// readAt reads the item at a position. If there is none, it notes the length instead.
func (p *queuePart[T]) readAt(tx *Tx, position int) error {
	if !tx.countRead() {
		return tx.err
	}

	var a stepAnswer
	var item txItem[T]
	err := tx.readFar(func(s *steps) {
		local := p.q.alone
		if local == nil {
			s.add(p, proto.Op{Verb: proto.VerbQueuePeekAt, A: uint64(position)}, &a)
			return
		}
		item.value, _ = local.machine.At(position)
		a.num, p.head = uint64(local.machine.Length()), local.head()
	})
	if err != nil {
		return err
	}

	tx.farReads = true
	if length := int(a.num); position >= length {
		p.minLen, p.maxLen = length, length
		return nil
	}
	if p.q.alone == nil {
		item.encoded, item.digest = a.val, sha256.Sum256(a.val)
	}
	p.seen = append(p.seen, item)
	return nil
}

func (p *queuePart[T]) recycle() { *p = queuePart[T]{} }

func (p *queuePart[T]) addConditions(s *steps, _ bool) {
	if p.minLen > 0 || p.maxLen < math.MaxInt {
		s.add(p, proto.Op{Verb: proto.IfQueueLen, A: uint64(p.minLen), B: uint64(p.maxLen)}, nil)
	}
	if p.awaitsRoom { // the hub goes by Val if the capacity may change, and otherwise by A
		growth := binary.AppendUvarint(nil, uint64(len(p.puts)-p.taken))
		s.add(p, proto.Op{Verb: proto.IfQueueLen, A: uint64(p.fullAt()), B: math.MaxInt, Val: growth}, nil)
	}
	for i := range p.seen {
		s.add(p, proto.Op{Verb: proto.IfQueueItem, A: uint64(i), Key: p.seen[i].digest[:]}, nil)
	}
}

func (p *queuePart[T]) addChanges(s *steps) {
	for _, claim := range p.confirmed {
		s.add(p, proto.Op{Verb: proto.VerbQueueConfirm, A: claim.Req, Key: binary.AppendUvarint(nil, uint64(claim.Session))}, nil)
	}
	if p.taken+len(p.puts) == 0 {
		return
	}

	var items []byte
	for i := range p.puts {
		items = binenc.AppendBytes(items, p.puts[i].encoded)
	}
	s.add(p, proto.Op{Verb: proto.VerbQueueExchange, A: uint64(p.taken), Val: items}, nil)
}

func (p *queuePart[T]) awaitRoom() error {
	switch capacity := p.q.Core.bound.Capacity; {
	case capacity == 0:
		return p.q.Core.fullError()
	case len(p.puts) > capacity:
		return fmt.Errorf("%w: a transaction puts %d items into queue %q, whose capacity is %d", ErrInvalid, len(p.puts), p.q.Core.Name, capacity)
	case p.q.alone != nil:
		p.minLen = max(p.minLen, p.fullAt())
	default:
		p.awaitsRoom = true
	}
	return nil
}

// fullAt returns the least length at which the changes do not fit into this node's capacity.
func (p *queuePart[T]) fullAt() int { return p.q.Core.bound.Capacity + p.taken - len(p.puts) + 1 }

// The rest of this file implements localPart.

func (p *queuePart[T]) rank() uint64                   { return uint64(p.q.alone.id) }
func (p *queuePart[T]) lock(ctx context.Context) error { return p.q.alone.lock(ctx, "transaction") }
func (p *queuePart[T]) unlock()                        { p.q.alone.mu.Unlock() }
func (p *queuePart[T]) unhide()                        {}

func (p *queuePart[T]) conflict() *Conflict {
	local := p.q.alone
	if length := local.machine.Length(); length < p.minLen || length > p.maxLen || len(p.seen) > 0 && local.head() != p.head {
		return &Conflict{Object: p.q.Core.Name}
	}
	for _, claim := range p.confirmed {
		if !local.machine.Holds(claim) { // the next attempt fails in ConfirmIn
			return &Conflict{Object: p.q.Core.Name}
		}
	}
	return nil
}

func (p *queuePart[T]) fits() bool {
	return len(p.puts)-p.taken <= p.q.alone.machine.Room(p.q.Core.bound)
}

func (p *queuePart[T]) apply() {
	local := p.q.alone
	for _, claim := range p.confirmed {
		local.machine.Confirm(&local.out, claim, nil) // no waiter depends on a claimed item
	}
	if p.taken+len(p.puts) == 0 {
		return
	}

	items := make([]T, len(p.puts))
	for i := range p.puts {
		items[i] = p.puts[i].value
	}
	local.machine.Exchange(&local.out, p.taken, items, p.q.Core.bound)
	local.readAnswer(machine.Who{})
}

func (p *queuePart[T]) subscribe(ctx context.Context, changed chan struct{}) (stop func(), err error) {
	local := p.q.alone
	if len(p.seen) == 0 && p.minLen == 0 && p.maxLen == math.MaxInt { // nothing was read
		return func() {}, nil
	}
	if err := local.lock(ctx, "transaction"); err != nil {
		return nil, err
	}
	defer local.mu.Unlock()

	if local.transactions == nil {
		local.transactions = map[*queuePart[T]]chan struct{}{}
	}
	local.transactions[p] = changed
	return func() {
		local.mu.Lock()
		defer local.mu.Unlock()
		delete(local.transactions, p)
	}, nil
}
