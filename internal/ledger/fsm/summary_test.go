package fsm

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// withQueues returns a state with n empty queues; queue-i has the handle i.
func withQueues(n uint64) *State {
	s := New(Config{})
	s.Apply(1, opening(1))
	for i := range n {
		s.Apply(1, entry(1, i+1, i, open(i+1, fmt.Sprint("queue-", i+1), proto.KindQueue, 0)))
	}
	return s
}

func TestSummary_CountsAllAndDescribesTheLargest(t *testing.T) {
	const n = maxCandidates + 10
	s := withQueues(n)
	s.Apply(1, entry(1, n+1, n, on(999, proto.Op{Verb: proto.VerbQueuePut}), on(1, proto.Op{Verb: proto.VerbDestroy})))

	p, _ := s.Page(proto.Query{What: proto.QuerySummary})
	if p.Counts["queue"] != n-1 || len(p.Queues) != proto.MaxSummarized || p.Queues[0].Name != "queue-999" || p.Queues[1].Name != "queue-10" {
		t.Errorf("%v %v", p.Counts, p.Queues)
	}
	if got := len(s.census.candidates[proto.KindQueue]); got > maxCandidates {
		t.Errorf("a summary looks at %d queues", got)
	}
}

func BenchmarkSummary_OfAMillion(b *testing.B) {
	s := withQueues(1_000_000)
	for b.Loop() {
		s.Page(proto.Query{What: proto.QuerySummary})
	}
}
