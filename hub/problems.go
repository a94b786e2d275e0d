package hub

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
)

// The problems of a hub travel in one message, and are sent every second.
const (
	maxProblemsOfKind = 8
	maxProblemText    = 1 << 10 // bytes of Text, and of Remedy
	maxProblemDetail  = 4 << 10
)

// A problemSet holds the current problems of one hub, and what the other hubs have reported. The zero
// value is empty.
type problemSet struct {
	others   peerReports
	measured atomic.Pointer[ledger.Supplies] // by supplyLoop

	mu     sync.Mutex // a leaf lock
	byKind map[string][]ledger.Problem
}

// set replaces the problems of one kind, and sets their Kind. Without problems, it clears that kind.
func (s *problemSet) set(kind string, problems ...ledger.Problem) {
	problems = boundProblems(problems)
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

// ofAllHubs returns the problems of this hub, which has the given name, and those of the others, sorted by hub.
func (s *problemSet) ofAllHubs(hub string) []ledger.Problem {
	all := s.list(hub)
	for _, r := range s.others.recent() {
		all = append(all, r.Problems...)
	}
	slices.SortStableFunc(all, func(a, b ledger.Problem) int { return cmp.Compare(a.Hub, b.Hub) })
	return all
}

// boundProblems returns a copy of problems that keeps to the limits. One last problem counts those that it omits.
func boundProblems(problems []ledger.Problem) []ledger.Problem {
	kept := slices.Clone(problems[:min(len(problems), maxProblemsOfKind)])
	for i := range kept {
		p := &kept[i]
		p.Text, p.Remedy, p.Detail = clipText(p.Text, maxProblemText), clipText(p.Remedy, maxProblemText), clipText(p.Detail, maxProblemDetail)
	}

	if omitted := problems[len(kept):]; len(omitted) > 0 {
		kept = append(kept, ledger.Problem{
			Text:    fmt.Sprintf("there are %d more problems of this kind", len(omitted)),
			Remedy:  "resolve the listed ones, or read the hub's log",
			Warning: !slices.ContainsFunc(omitted, func(p ledger.Problem) bool { return !p.Warning }),
		})
	}
	return kept
}

func clipText(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}
