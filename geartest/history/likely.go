package history

import (
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// A hint is what a model infers about an unknown operation from the whole history. Hints only
// exclude orders from findLikelyOrder, so a wrong hint costs time and cannot change a verdict.
type hint struct {
	// doneBy, if not zero, is a time by which the operation has taken effect.
	doneBy time.Duration

	// kind, if not nil, is the same for operations that can take each other's place. The search lets
	// them take effect only in the order of their calls.
	kind any
}

// findLikelyOrder reports whether it finds, before the deadline, an order that the model allows.
// False says nothing about the history.
//
// Porcupine tries operations in the order of their calls, so it begins with orders in which every
// unknown operation takes effect at once. After an outage few have, and with a dozen unknown
// operations it may not get to the right order in hours. Therefore this search lets no unknown
// operation take effect, then up to one, then up to two, and so on. It orders the others last.
func (c checker[S, In, Out]) findLikelyOrder(deadline time.Time) bool {
	if !c.hasUnknown() {
		return false // the search among all orders would be the same
	}

	hints := make([]hint, len(c.ops))
	if c.m.hints != nil {
		hints = c.m.hints(c.ops)
	}

	for _, part := range c.partition(c.operations()) {
		if !newLikelySearch(c.model(), part, hints).run(deadline) {
			return false
		}
	}
	return true
}

func (c checker[S, In, Out]) hasUnknown() bool {
	return slices.ContainsFunc(c.ops, func(op Op[In, Out]) bool { return op.Unknown })
}

// A likelySearch is the search of findLikelyOrder in one part of a history. An operation is certain
// if it was answered or has a hint with doneBy. The others are doubtful.
type likelySearch struct {
	model porcupine.Model
	ops   []porcupine.Operation

	certain  int          // the number of certain operations
	doubtful map[int]bool // by index in the history
	follows  map[int]int  // for a doubtful operation, the previous one of its kind

	limit   int  // how many doubtful operations may take effect in this round
	limited bool // the limit has excluded an order in this round
}

// progress is the state that a likelySearch gives to porcupine. Porcupine compares two states only
// if the same operations led to both, so comparing the model's states is enough.
type progress struct {
	state    any
	certain  int   // the number of certain operations so far
	doubtful []int // the doubtful operations that have taken effect
}

func newLikelySearch(model porcupine.Model, part []porcupine.Operation, hints []hint) *likelySearch {
	s := &likelySearch{model: model, ops: part, doubtful: map[int]bool{}, follows: map[int]int{}}
	latest := map[any]int{}
	for k, o := range part {
		i := o.Input.(int)
		switch {
		case o.Return != math.MaxInt64:
			s.certain++
		case hints[i].doneBy != 0:
			s.certain++
			s.ops[k].Return = max(o.Call, int64(hints[i].doneBy))
		default:
			s.doubtful[i] = true
			if previous, ok := latest[hints[i].kind]; ok && hints[i].kind != nil {
				s.follows[i] = previous
			}
			latest[hints[i].kind] = i
		}
	}
	return s
}

// run searches with a rising limit, and reports whether it has found an order.
func (s *likelySearch) run(deadline time.Time) bool {
	model := porcupine.Model{
		Init:  func() any { return progress{state: s.model.Init()} },
		Step:  func(p, in, _ any) (bool, any) { return s.step(p.(progress), in.(int)) },
		Equal: func(a, b any) bool { return s.model.Equal(a.(progress).state, b.(progress).state) },
	}
	if s.model.Hash != nil {
		model.Hash = func(p any) uint64 { return s.model.Hash(p.(progress).state) }
	}

	for ; ; s.limit++ {
		s.limited = false
		// Only the verbose form waits for its goroutine after a timeout.
		if result, _ := porcupine.CheckOperationsVerbose(model, s.ops, timeLeft(deadline)); result != porcupine.Illegal || !s.limited {
			return result == porcupine.Ok
		}
	}
}

// step reports whether operation i may come next, and returns the progress after it.
func (s *likelySearch) step(p progress, i int) (bool, any) {
	if p.certain == s.certain {
		return true, p // the remaining operations never took effect
	}
	if previous, ok := s.follows[i]; ok && !slices.Contains(p.doubtful, previous) {
		return false, nil
	}

	ok, next := s.model.Step(p.state, i, nil)
	switch {
	case !ok:
		return false, nil
	case !s.doubtful[i]:
		return true, progress{next, p.certain + 1, p.doubtful}
	case s.model.Equal(p.state, next):
		return false, nil // without an effect, the operation can as well come last
	case len(p.doubtful) == s.limit:
		s.limited = true
		return false, nil
	}
	return true, progress{next, p.certain, append(slices.Clip(p.doubtful), i)}
}
