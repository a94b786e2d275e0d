package runs

import (
	"sync"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A comparison of two plans decodes their inputs. Thousands of goroutines that each compare their Action.Run with the
// recorded ones would take minutes. So the recorded inputs are decoded once, and only those with the digest of the
// current input are compared.

// inputDigester is an InputComparer that has a digest for each input.
type inputDigester interface {
	// Digest returns the same number for inputs that are the same.
	Digest(input []byte) uint64
}

// digestKey identifies the recorded inputs of one action, read as one type.
type digestKey struct {
	kind     string
	digester inputDigester
}

// digestIndex returns the plans that consist of one step of a kind, by the digest of its input and in the order of the
// journal. It is called without Run.mu.
type digestIndex func() map[uint64][]*journal.PlanHistory

// newDigestIndex returns an index that is built at its first call.
func newDigestIndex(all []*journal.PlanHistory, key digestKey) digestIndex {
	var plans []*journal.PlanHistory
	var inputs [][]byte
	for _, x := range all {
		if isUnclaimedUnnamed(x) && len(x.Shape.Steps) == 1 && x.Shape.Steps[0].Kind == key.kind {
			plans, inputs = append(plans, x), append(inputs, x.Facts()[0].Input)
			if adopted := x.AsAdopted(); adopted != nil {
				plans, inputs = append(plans, x), append(inputs, adopted.Facts()[0].Input)
			}
		}
	}

	return sync.OnceValue(func() map[uint64][]*journal.PlanHistory {
		index := map[uint64][]*journal.PlanHistory{}
		for i, x := range plans {
			digest := key.digester.Digest(inputs[i])
			index[digest] = append(index[digest], x)
		}
		return index
	})
}

// maxUnindexedPlans is how many recorded plans are searched without an index.
const maxUnindexedPlans = 32

// candidatesFor returns the recorded plans that may equal p, in their order. It may unlock the run.
func (ds *durableState) candidatesFor(p *Plan) []*journal.PlanHistory {
	all := ds.past.Plans
	if len(all) <= maxUnindexedPlans || len(p.Steps) != 1 || !ds.replay.running || ds.replay.concurrent == 0 {
		return all
	}
	s := p.Steps[0]
	digester, ok := s.Compare.(inputDigester)
	if !ok || s.AppendInput != nil || len(s.Formerly) > 0 {
		return all
	}

	key := digestKey{s.Kind, digester}
	if ds.replay.digests[key] == nil {
		if ds.replay.digests == nil {
			ds.replay.digests = map[digestKey]digestIndex{}
		}
		ds.replay.digests[key] = newDigestIndex(all, key)
	}
	index := ds.replay.digests[key]

	ds.run.mu.Unlock() // a digest calls the user's decoders
	defer ds.run.mu.Lock()
	return index()[digester.Digest(s.Input)]
}
