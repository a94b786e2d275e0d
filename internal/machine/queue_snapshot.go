package machine

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
)

const queueVersion = 1

// AppendBinary appends the state to b. appendItem appends an item, and must
// append equal bytes for equal items if equal states are to give equal bytes.
func (q *Queue[T]) AppendBinary(b []byte, appendItem func([]byte, T) []byte) []byte {
	var scratch []byte
	item := func(b []byte, v T) []byte {
		scratch = appendItem(scratch[:0], v)
		return binenc.AppendBytes(b, scratch)
	}

	b = append(b, queueVersion)
	b = binary.AppendUvarint(b, uint64(q.capacity))
	b = binary.AppendUvarint(b, uint64(q.items.Len()))
	for i := range q.items.Len() {
		b = item(b, *q.items.At(i))
	}
	return q.appendWaiters(b, item)
}

// appendWaiters appends the waiting takers, putters and Transfers, and then the held items.
func (q *Queue[T]) appendWaiters(b []byte, item func([]byte, T) []byte) []byte {
	b = binary.AppendUvarint(b, uint64(q.takers.Len()))
	for i := range q.takers.Len() {
		b = AppendWho(b, q.takers.At(i).who)
	}

	b = binary.AppendUvarint(b, uint64(q.putters.Len()))
	for i := range q.putters.Len() {
		b = item(AppendWho(b, q.putters.At(i).who), q.putters.At(i).v)
	}
	return q.appendHeld(AppendWhos(AppendWhos(b, q.transfersOut), q.transfersIn), item)
}

// appendHeld appends which takers claim, the front, the returned items and the claims. If there is none of these, it
// appends nothing, so that replicas which know no claims write the same bytes.
func (q *Queue[T]) appendHeld(b []byte, item func([]byte, T) []byte) []byte {
	begin, h := len(b), &q.held
	needed := h.claimed+len(h.returned) > 0 || q.front != 0
	for i := range q.takers.Len() {
		b, needed = binenc.AppendBool(b, q.takers.At(i).claims), needed || q.takers.At(i).claims
	}
	if !needed {
		return b[:begin]
	}

	appendList := func(items []heldItem[T]) {
		b = binary.AppendUvarint(b, uint64(len(items)))
		for _, held := range items {
			b = binary.AppendUvarint(binary.AppendUvarint(item(b, held.v), held.place), held.attempts)
			b = binary.AppendUvarint(b, uint64(len(held.rejectedBy)))
			for _, s := range held.rejectedBy {
				b = binary.AppendUvarint(b, uint64(s))
			}
		}
	}

	b = binary.AppendUvarint(binary.AppendUvarint(b, q.front), h.lastPlace)
	appendList(h.returned)
	b = binary.AppendUvarint(b, uint64(len(h.claims)))
	for _, claim := range h.claimsInOrder() {
		b = AppendWho(b, claim)
		appendList(h.claims[claim])
	}
	return b
}

// restoreHeld decodes the output of appendHeld.
func (q *Queue[T]) restoreHeld(r *binenc.Reader, parse func([]byte) (T, error)) {
	if len(r.Rest()) == 0 {
		return
	}
	for i := range q.takers.Len() {
		q.takers.At(i).claims = r.Bool()
	}

	readList := func(add func(heldItem[T])) {
		for i := r.Count(4); i > 0 && !r.Bad(); i-- {
			v, err := parse(r.Bytes())
			if err != nil {
				r.Fail()
			}
			held := heldItem[T]{v: v, place: r.Uint(q.held.lastPlace), attempts: r.Uvarint()}
			for range r.Count(1) {
				held.rejectedBy = append(held.rejectedBy, Session(r.Uvarint()))
			}
			add(held)
		}
	}

	q.front, q.held.lastPlace = r.Uvarint(), r.Uvarint()
	readList(func(held heldItem[T]) {
		q.held.returned = append(q.held.returned, held)
		q.countReturned(&held, 1)
	})
	for range r.Count(3) {
		claim := ReadWho(r)
		readList(func(held heldItem[T]) { q.addClaimed(claim, held) })
	}
}

// Restore replaces the state with one that AppendBinary encoded. parse decodes one item, and must
// not retain its argument. If b is malformed or parse fails, the state is unchanged.
func (q *Queue[T]) Restore(b []byte, parse func([]byte) (T, error)) error {
	r := binenc.NewReader(b)
	if r.Byte() != queueVersion {
		return ErrMalformed
	}

	n := q.emptied()
	n.capacity = int(r.Uint(math.MaxInt))
	for i := r.Count(1); i > 0 && !r.Bad(); i-- {
		v, err := parse(r.Bytes())
		if err != nil {
			return fmt.Errorf("queues: item: %w", err)
		}
		n.items.Push(v)
	}
	if err := n.restoreWaiters(&r, parse); err != nil {
		return err
	}

	if !n.valid() {
		return ErrMalformed
	}
	n.capacitySet = n.Length()+n.held.claimed > 0
	*q = n
	return nil
}

// restoreWaiters decodes the output of appendWaiters, which must end the input.
func (q *Queue[T]) restoreWaiters(r *binenc.Reader, parse func([]byte) (T, error)) error {
	for _, w := range ReadWhos(r) {
		q.takers.Push(taker{who: w})
	}
	for i := r.Count(3); i > 0 && !r.Bad(); i-- {
		w := ReadWho(r)
		v, err := parse(r.Bytes())
		if err != nil {
			return fmt.Errorf("queues: item: %w", err)
		}
		q.putters.Push(putter[T]{w, v})
	}

	q.transfersOut, q.transfersIn = ReadWhos(r), ReadWhos(r)
	q.restoreHeld(r, parse)
	if !r.End() {
		return ErrMalformed
	}
	return nil
}

// valid reports whether operations could have produced this state.
func (q *Queue[T]) valid() bool {
	full := q.capacity > 0 && q.occupancy() >= q.capacity // it has more after it has shrunk, or items have returned
	switch {
	case q.Length()+q.held.claimed == 0 && q.capacity != 0:
		return false
	case q.items.Len() > 0 && q.takers.Len() > 0, q.Length() > 0 && len(q.transfersOut) > 0:
		return false
	default:
		return full || q.putters.Len()+len(q.transfersIn) == 0
	}
}
