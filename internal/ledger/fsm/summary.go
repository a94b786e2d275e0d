package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// maxCandidates is how many objects of a kind a summary looks at.
const maxCandidates = 4096

// census lets a summary be made without visiting every object. It is not replicated state: it
// affects no output.
type census struct {
	counts     [proto.KindEnd]int
	candidates [proto.KindEnd]map[*object]struct{}
}

// addObject registers a new or restored object under its name.
func (s *State) addObject(o *object) {
	s.names[o.name] = o
	if o.kind == proto.KindTransactions {
		s.transactions = o
	}
	if x, ok := o.stateMachine.(*wovenProgram); ok {
		x.bind(s, o)
	}
	s.reportProgram(o, true)
	s.census.counts[o.kind]++
	s.census.consider(o)
}

// consider makes o a candidate, if summaries describe its kind and there is room.
func (c *census) consider(o *object) {
	described := o.kind == proto.KindQueue || o.kind == proto.KindSpace || o.kind == proto.KindExecutor || o.kind == proto.KindMap || o.kind == proto.KindProgram
	if !described || len(c.candidates[o.kind]) >= maxCandidates {
		return
	}

	if c.candidates[o.kind] == nil {
		c.candidates[o.kind] = map[*object]struct{}{}
	}
	c.candidates[o.kind][o] = struct{}{}
}

func (c *census) remove(o *object) {
	c.counts[o.kind]--
	delete(c.candidates[o.kind], o)
}

// summarize answers proto.QuerySummary.
func (s *State) summarize(p *proto.Page, q proto.Query) {
	p.Counts = map[string]int{}
	for kind := proto.Kind(1); kind <= proto.KindSpace; kind++ {
		p.Counts[kind.String()] = s.census.counts[kind]
	}
	s.refillCandidates()

	for _, o := range s.largest(proto.KindQueue, "") {
		p.Queues = append(p.Queues, queueState(o))
	}
	for _, o := range s.largest(proto.KindSpace, "") {
		p.Spaces = append(p.Spaces, spaceState(o))
	}
	for _, o := range s.largest(proto.KindExecutor, q.Executor) {
		x := s.executorState(o.name, o.stateMachine.(*executor))
		if o.name != q.Executor { // the answer must fit into one message
			x.Unserved, x.Backlogs = x.Unserved[:min(len(x.Unserved), 1)], x.Backlogs[:min(len(x.Backlogs), 1)]
		}
		p.Executors = append(p.Executors, x)
	}
	for _, o := range append(s.largest(proto.KindMap, ""), s.largest(proto.KindProgram, "")...) {
		x := s.objectState(o)
		x.Nodes = nil
		p.Objects = append(p.Objects, x)
	}
}

// refillCandidates gives the places of removed candidates to objects that had found none. Each
// iteration over a map begins at another element.
func (s *State) refillCandidates() {
	left := maxCandidates
	for _, o := range s.names {
		s.census.consider(o)
		if left--; left == 0 {
			return
		}
	}
}

// largest returns the candidates of a kind that have the most elements, and the one named preferred.
func (s *State) largest(kind proto.Kind, preferred string) []*object {
	type sized struct {
		*object
		size int
	}

	all := make([]sized, 0, len(s.census.candidates[kind]))
	for o := range s.census.candidates[kind] {
		size := 0
		switch x := o.stateMachine.(type) {
		case *executor:
			size = x.Len()
		case *queue:
			size = x.Length()
		case *tupleSpace:
			size = x.elements()
		case *sharedMap:
			size = x.Entries()
		}
		if o.name == preferred {
			size = math.MaxInt
		}
		all = append(all, sized{o, size})
	}
	slices.SortFunc(all, func(a, b sized) int { return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.name, b.name)) })

	first := make([]*object, min(len(all), proto.MaxSummarized))
	for i := range first {
		first[i] = all[i].object
	}
	return first
}
