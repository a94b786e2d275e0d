package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// fill makes a State with so many elements of 100 bytes of one kind, and returns what changes one of them.
func fill(b *testing.B, kind proto.Kind, many int) (w *world, change func(i int) []byte) {
	b.Helper()
	w = newWorld()
	w.Apply(1, opening(7))
	val := make([]byte, 100)
	seq := uint64(1)
	op := func(i int) proto.Op {
		key := binary.BigEndian.AppendUint64(nil, uint64(i))
		switch kind {
		case proto.KindMap:
			return proto.Op{Verb: proto.VerbMapStore, Handle: 1, Key: key, Val: val}
		case proto.KindQueue:
			return proto.Op{Verb: proto.VerbQueuePut, Handle: 1, Val: val}
		default: // as many objects
			return proto.Op{Verb: proto.VerbOpen, Handle: uint64(i) + 2, A: uint64(kind), Key: key}
		}
	}
	do := func(ops ...proto.Op) []byte {
		e := entry(7, seq, 0, ops...)
		seq += uint64(len(ops))
		return e
	}
	w.Apply(1, do(proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(kind), Key: []byte("large")}))
	for part := range slices.Chunk(slices.Collect(func(yield func(int) bool) {
		for i := range many {
			if !yield(i) {
				return
			}
		}
	}), 100) {
		ops := make([]proto.Op, 0, len(part))
		for _, i := range part {
			ops = append(ops, op(i))
		}
		w.Apply(1, do(ops...))
		w.cut()
		clear(w.sent)
	}
	return w, func(i int) []byte {
		if kind != proto.KindMap && kind != proto.KindQueue {
			return do(proto.Op{Verb: proto.VerbCounterAdd, Handle: uint64(i%many) + 2, A: 1})
		}
		return do(op(i % many))
	}
}

// BenchmarkSnapshot writes snapshots while entries change the state. It tells the longest time for which an entry
// waited for the state: that of one part, of the beginning, or of another entry.
func BenchmarkSnapshot(b *testing.B) {
	const many = 300_000
	for _, kind := range []proto.Kind{proto.KindMap, proto.KindQueue, proto.KindCounter} {
		b.Run(fmt.Sprintf("%v/%d", kind, many), func(b *testing.B) {
			w, change := fill(b, kind, many)
			longest, bytes := time.Duration(0), 0
			turn := func(f func()) {
				at := time.Now()
				f()
				longest = max(longest, time.Since(at))
			}
			i := 0
			b.ResetTimer()
			for range b.N {
				var next func(int) ([]byte, bool)
				var stop func()
				turn(func() { next, stop = w.State.Snapshot() })
				for last := false; !last; {
					var part []byte
					turn(func() { part, last = next(256 << 10) })
					bytes += len(part)
					e := change(i * 7919)
					i++
					turn(func() { w.Apply(2, e); w.cut() })
				}
				stop()
			}
			b.ReportMetric(float64(longest.Microseconds())/1000, "longest-ms")
			b.SetBytes(int64(bytes / b.N))
		})
	}
}

// BenchmarkRestore reads a snapshot.
func BenchmarkRestore(b *testing.B) {
	const many = 300_000
	for _, kind := range []proto.Kind{proto.KindMap, proto.KindQueue, proto.KindCounter} {
		b.Run(fmt.Sprintf("%v/%d", kind, many), func(b *testing.B) {
			w, _ := fill(b, kind, many)
			parts := slices.Collect(w.slices(256 << 10))
			b.SetBytes(int64(len(slices.Concat(parts...))))
			b.ReportAllocs()
			b.ResetTimer()
			for range b.N {
				if err := New(Config{}).Restore(slices.Values(parts)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
