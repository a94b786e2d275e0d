package hub

import (
	"maps"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
)

// A problemSet holds the current problems of one hub. The zero value is empty.
type problemSet struct {
	mu     sync.Mutex // a leaf lock
	byKind map[string][]ledger.Problem
}

// set replaces the problems of one kind, and sets their Kind. Without problems, it clears that kind.
func (s *problemSet) set(kind string, problems ...ledger.Problem) {
	problems = slices.Clone(problems)
	for i := range problems {
		problems[i].Kind = kind
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKind == nil {
		s.byKind = make(map[string][]ledger.Problem)
	}
	s.byKind[kind] = problems
}

// list returns the problems, sorted by kind, as those of the named hub.
func (s *problemSet) list(hub string) []ledger.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()

	var all []ledger.Problem
	for _, kind := range slices.Sorted(maps.Keys(s.byKind)) {
		all = append(all, s.byKind[kind]...)
	}
	for i := range all {
		all[i].Hub = hub
	}
	return all
}
