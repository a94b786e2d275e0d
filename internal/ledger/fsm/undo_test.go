package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
)

// ReadBefore answers as Read did then, unless a map was cleared or destroyed since.
func TestReadBefore(t *testing.T) {
	reads := []proto.Op{
		{Handle: 1, Verb: proto.VerbMapLoad, Key: []byte("1")},
		{Handle: 2, Verb: proto.VerbMapLoad, Key: []byte("0")},
		{Handle: 1, Verb: proto.VerbMapLen},
		{Handle: 1, Verb: proto.VerbMapRange, B: 100},
		{Handle: 2, Verb: proto.VerbMapRange, B: 100},
		{Handle: 3, Verb: proto.VerbCounterLoad},
		{Handle: 4, Verb: proto.VerbQueueLen},
		{Handle: 4, Verb: proto.VerbQueuePeek},
	}
	dropsAll := func(op proto.Op) bool { return op.Verb == proto.VerbMapClear || op.Verb == proto.VerbDestroy }

	for seed := range uint64(10) {
		r, s := rand.New(rand.NewPCG(seed, 6)), newDiskState(&tabletest.Engine{}, 1)
		s.fillMap(1, 1, nil)
		answers := map[[2]int][]byte{} // by round and read
		dropped := -1                  // the last round that did so

		for round := range 200 {
			ops := randomMapOps(r, 2+4*int(seed))
			if slices.ContainsFunc(ops, dropsAll) {
				dropped = round
			}
			s.applyNext(int64(20*round), 7, ops...)
			s.Cut()
			s.pool.Flush()

			back := min(r.IntN(5), round)
			if !s.Remembers(back) || s.Remembers(5) {
				t.Fatalf("seed %d round %d: %d rounds are remembered", seed, round, len(s.undos))
			}
			for i, op := range reads {
				open := mapOpenings[op.Handle-1]
				answers[[2]int{round, i}] = s.Read(open, op)
				got, want := s.ReadBefore(back, open, op), answers[[2]int{round - back, i}]
				if !bytes.Equal(got, want) && (got != nil || dropped <= round-back) {
					t.Fatalf("seed %d round %d: %+v, %d rounds back: %q, want %q", seed, round, op, back, got, want)
				}
			}
		}
	}
}
