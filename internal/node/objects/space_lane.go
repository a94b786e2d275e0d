package objects

import (
	"runtime"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// A Lane is the ledger.Lane of a space for values of one type. Its methods report false if the caller must
// use the ledger instead. A nil Lane always does.
type Lane[T any] struct {
	s      *Space
	exact  func(*T) bool
	encode func([]byte, T) []byte
	obj    atomic.Pointer[ledger.Object] // spares the lock of Base.object

	// Guarded by the ledger.
	open     bool
	revision uint64 // the ID of the last entry
	entries  machine.Ring[T]
	next     T // what Write is about to add; a pointer to its argument would move that to the heap
}

type laneKey[T any] struct{}

// GetLane returns the lane of a space, or nil in a cluster. exact reports whether a value can be encoded,
// and would be decoded as it is.
func GetLane[T any](s *Space, exact func(*T) bool, encode func([]byte, T) []byte) *Lane[T] {
	if !s.Node.Ledger.Alone() {
		return nil
	}

	lane, ok := s.lanes.Load(laneKey[T]{})
	if !ok {
		lane, _ = s.lanes.LoadOrStore(laneKey[T]{}, &Lane[T]{s: s, exact: exact, encode: encode})
	}
	return lane.(*Lane[T])
}

func (l *Lane[T]) enter() (*ledger.Object, bool) {
	if l == nil || l.s.Err != nil {
		return nil, false
	}
	last := l.obj.Load()
	if last != nil && last.EnterLane(l, &l.open) {
		return last, true
	}

	obj := l.s.object() // another one, if the space was destroyed
	if obj == last {
		return nil, false
	}
	l.obj.Store(obj)
	return obj, obj.EnterLane(l, &l.open)
}

// Write adds an entry that never expires, and returns its ID.
func (l *Lane[T]) Write(v T) (id uint64, ok bool) {
	obj, ok := l.enter()
	if !ok {
		return 0, false
	}
	defer obj.LeaveLane()

	l.next = v
	if l.entries.Len() >= tuples.MaxEntries || !l.exact(&l.next) {
		return 0, false
	}
	l.entries.Push(v)
	l.revision++
	return l.revision, true
}

// Take removes the first entry. If the caller would wait for one, it first lets the writers run: a waiter
// in the ledger closes the lane.
func (l *Lane[T]) Take(wouldWait bool) (v T, ok bool) {
	const yields = 4
	for i := 0; ; i++ {
		obj, open := l.enter()
		if !open {
			return v, false
		}
		if ok = l.entries.Len() > 0; ok {
			v = l.entries.Pop()
		}
		obj.LeaveLane()

		if ok || !wouldWait || i == yields {
			return v, ok
		}
		runtime.Gosched()
	}
}

// Begin implements ledger.Lane.
func (l *Lane[T]) Begin(revision uint64) { l.open, l.revision = true, revision }

// Spill implements ledger.Lane.
func (l *Lane[T]) Spill() (revision uint64, records []byte) {
	l.open, revision = false, l.revision-uint64(l.entries.Len())

	var data []byte
	for l.entries.Len() > 0 {
		data = l.encode(data[:0], l.entries.Pop())
		records = tuples.AppendRecord(records, &tuples.Record{Data: data})
	}
	return revision, records
}
