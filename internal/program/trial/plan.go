package trial

// This file derives the faults from the seed.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode"
)

// A Kind is a kind of fault. After each, the copy is started again.
type Kind string

// The kinds of faults.
const (
	Stop    Kind = "stop"    // SIGTERM, to a copy without work
	Kill    Kind = "kill"    // SIGKILL, to a copy without work
	Restart Kind = "restart" // Stop of all copies in turn
	Cut     Kind = "cut"     // SIGKILL, to a copy that has just got a request
)

// ParseKinds reads a list. Its order does not count, so equal lists give equal faults.
func ParseKinds(list string) ([]Kind, error) {
	const want = "want a list of stop, kill, restart and cut, such as stop,kill"

	var kinds []Kind
	for word := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		kind := Kind(strings.ToLower(word))
		if !slices.Contains([]Kind{Stop, Kill, Restart, Cut}, kind) {
			return nil, fmt.Errorf("%.40q is not a kind of fault: %s", word, want)
		}
		kinds = append(kinds, kind)
	}
	if len(kinds) == 0 {
		return nil, fmt.Errorf("the list is empty: %s", want)
	}

	slices.Sort(kinds)
	return slices.Compact(kinds), nil
}

// A fault is one entry of a plan.
type fault struct {
	kind Kind
	copy int // the number of its victim, or of the first for Restart
	gap  int // how many steps of clients lie between the previous fault and this one
}

// A plan is an endless sequence of faults.
type plan struct {
	random *rand.Rand
	kinds  []Kind
	copies int
	made   int
}

func newPlan(seed uint64, kinds []Kind, copies int) *plan {
	return &plan{random: rand.New(rand.NewPCG(seed, 0)), kinds: slices.Clone(kinds), copies: copies}
}

// next returns the next fault. Each kind comes once before any comes again.
//
// The gaps begin at a step or two and widen, so that ten requests meet several faults, and a million no more than a few
// hundred. Each fault costs the tests the time of a start.
func (p *plan) next() fault {
	i := p.made % len(p.kinds)
	if i == 0 {
		p.random.Shuffle(len(p.kinds), func(a, b int) { p.kinds[a], p.kinds[b] = p.kinds[b], p.kinds[a] })
	}

	f := fault{kind: p.kinds[i], copy: 1 + p.random.IntN(p.copies), gap: 1 + p.random.IntN(2+p.made*p.made/2)}
	p.made++
	return f
}
