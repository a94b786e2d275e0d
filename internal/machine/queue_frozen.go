package machine

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
)

// FrozenQueue encodes a queue as it was when Freeze was called, in parts, while the queue keeps
// changing.
//
// It needs no copy, because items leave in the order in which they are written: before an item
// leaves, the queue calls saveFirst, which writes the item if Next has not reached it.
type FrozenQueue[T any] struct {
	sink       Sink
	appendItem func([]byte, T) []byte
	scratch    []byte

	source    *Queue[T]
	items     *queueItems[T] // the queue's, or those that it had when it was destroyed
	remaining int            // items of the snapshot that are still to be written
	written   int            // items that are written, and still in the queue
}

// The first byte of a part of a queue.
const (
	queuePartHead = iota // the capacity, the waiters and the held items
	queuePartItems
)

// Freeze starts encoding the queue. It writes the first part, in time proportional to the number of
// waiters and held items; Next writes the others. A queue can have only one open FrozenQueue.
func (q *Queue[T]) Freeze(sink Sink, appendItem func([]byte, T) []byte) *FrozenQueue[T] {
	f := &FrozenQueue[T]{sink: sink, appendItem: appendItem, source: q, items: &q.items, remaining: q.items.Len()}
	q.frozen = f

	b := binary.AppendUvarint(append(sink.Begin(), queuePartHead), uint64(q.capacity))
	sink.End(q.appendWaiters(b, f.append))
	return f
}

func (f *FrozenQueue[T]) append(b []byte, v T) []byte {
	f.scratch = f.appendItem(f.scratch[:0], v)
	return binenc.AppendBytes(b, f.scratch)
}

// appendNext appends v, which is the first of the remaining items.
func (f *FrozenQueue[T]) appendNext(b []byte, v T) []byte {
	begin := len(b)
	b = f.append(b, v)
	ReportElement(f.sink, uint64(f.remaining), b[begin:])
	f.remaining--
	return b
}

// Next writes a part of about size bytes, and reports whether it was the last one.
func (f *FrozenQueue[T]) Next(size int) (last bool) {
	b := append(f.sink.Begin(), queuePartItems)
	for limit := len(b) + size; f.remaining > 0 && len(b) < limit; {
		b = f.appendNext(b, *f.items.At(f.written))
		f.written++
	}
	f.sink.End(b)

	if last = f.remaining == 0; last {
		f.Close()
	}
	return last
}

// Close detaches f from its queue.
func (f *FrozenQueue[T]) Close() {
	if f.source.frozen == f {
		f.source.frozen = nil
		f.items.dropCache() // a snapshot would otherwise leave a block of each queue in memory
	}
}

// saveFirst writes the item that is about to leave, if the snapshot still needs it. f may be nil.
func (f *FrozenQueue[T]) saveFirst() {
	switch {
	case f == nil:
	case f.written > 0:
		f.written--
	case f.remaining > 0:
		f.sink.End(f.appendNext(append(f.sink.Begin(), queuePartItems), *f.items.At(0)))
	}
}

// takeOverItems keeps the items of a queue that is about to be destroyed. f may be nil.
func (f *FrozenQueue[T]) takeOverItems() {
	if f != nil {
		items := f.source.items
		f.items = &items
	}
}

// popStored removes and returns the first of q.items.
func (q *Queue[T]) popStored() T {
	q.frozen.saveFirst()
	q.popped++
	if q.front != 0 {
		q.front++
	}
	return q.items.Pop()
}

// Thaw restores one part that a FrozenQueue wrote. Call it on a zero Queue with each part in order,
// and then call Thawed; before that, or after an error, the queue is unusable. parse decodes one
// item, and must not retain its argument.
func (q *Queue[T]) Thaw(part []byte, parse func([]byte) (T, error)) error {
	r := binenc.NewReader(part)
	if r.Byte() == queuePartHead {
		*q = q.emptied()
		q.capacity = int(r.Uint(math.MaxInt))
		return q.restoreWaiters(&r, parse)
	}

	for len(r.Rest()) > 0 {
		v, err := parse(r.Bytes())
		if err != nil {
			return fmt.Errorf("queues: item: %w", err)
		}
		q.items.Push(v)
	}
	if r.Bad() {
		return ErrMalformed
	}
	return nil
}

// Thawed validates the queue after the last part.
func (q *Queue[T]) Thawed() error {
	if !q.valid() {
		return ErrMalformed
	}
	q.capacitySet = q.Length()+q.held.claimed > 0
	return nil
}
