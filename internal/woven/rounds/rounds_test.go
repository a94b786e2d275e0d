package rounds

import (
	"fmt"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/testkit"
)

// bounds says how many processes a run begins with, and how much happens in it. A mishap is a join
// or a death. Rounds that were called off, and dropping a pointer, do not count.
type bounds struct{ processes, actions, mishaps, rounds int }

// In every order of events, an object that is in use or in flight is kept, every round ends, and an
// object that was dead when a round began is freed in every process.
func TestExhaustive(t *testing.T) {
	cases := []bounds{{2, 2, 0, 2}, {2, 0, 1, 1}, {3, 1, 1, 1}}
	if testkit.Whole() {
		cases = append(cases, bounds{2, 3, 0, 2}, bounds{2, 1, 1, 1}, bounds{3, 2, 0, 1})
	}
	for _, b := range cases {
		states, failure := explore(b, "")
		if failure != "" {
			t.Fatalf("%+v: %s", b, failure)
		}
		t.Logf("%+v: %d states", b, states)
	}
}

func TestExhaustive_FailsWithoutAStep(t *testing.T) {
	calm, troubled := bounds{3, 1, 0, 1}, bounds{3, 1, 1, 1}
	for omitted, b := range map[omission]bounds{
		noOwnCommit: calm, noSilence: calm, noWaiting: calm, noKeptChanges: calm, noVotes: calm,
		noFirstCommit: calm, noSync: {2, 1, 1, 1}, noKeptClosures: troubled, noFullReport: troubled, noCallOff: troubled,
	} {
		_, failure := explore(b, omitted)
		if failure == "" {
			t.Errorf("nothing fails without %s", omitted)
		}
		t.Logf("without %s: %s", omitted, failure)
	}
}

func TestIntersection(t *testing.T) {
	if got := intersection([]uint64{1, 3, 4, 8, 9}, []uint64{2, 3, 5, 6, 8}); !slices.Equal(got, []uint64{3, 8}) {
		t.Errorf("got %v", got)
	}
}

// explore tries all runs in which at first home, or a member, holds the object. It describes the
// first that fails.
func explore(b bounds, omitted omission) (states int, failure string) {
	s := search{seen: map[string]bool{}}
	for holder := home; holder <= home+1 && failure == ""; holder++ {
		w := &world{omitted: omitted, actions: b.actions, mishaps: b.mishaps, rounds: b.rounds}
		for n := home; n <= b.processes; n++ {
			w.processes[n] = process{State: State{Self: uint32(n)}, alive: true, holds: n == holder}
			if n != home {
				w.processes[home].SetMember(nil, uint32(n), true)
			}
		}
		failure = s.visit(w)
	}
	return len(s.seen), failure
}

type search struct {
	seen map[string]bool
	key  key

	path  []*world // room for the worlds of the run at hand
	depth int
}

func (s *search) visit(w *world) (failure string) {
	if s.key.world(w); w.violation != "" || s.seen[string(s.key)] {
		return w.violation
	}
	s.seen[string(s.key)] = true

	s.depth++
	defer func() { s.depth-- }()
	if s.depth > len(s.path) {
		s.path = append(s.path, new(world))
	}

	next := s.path[s.depth-1]
	var number uint32
	settled := true
	try := func(name string, possible bool, move func(actor)) {
		if !possible || failure != "" {
			return
		}
		*next, settled = *w, false
		move(actor{&next.processes[number], next})
		if failure = s.visit(next); failure != "" {
			failure = fmt.Sprintf("%d %s, %s", number, name, failure)
		}
	}

	for number = home; number <= mostProcesses; number++ {
		if a := (actor{&w.processes[number], w}); a.alive && !a.joining {
			a.offerDuties(try)
		}
	}
	if settled {
		failure = w.checkSettled()
	}

	for number = home; number <= mostProcesses; number++ {
		a := actor{&w.processes[number], w}
		if a.offerActions(try); w.mishaps > 0 {
			a.offerMishaps(number, try)
		}
	}
	return failure
}

func (w *world) checkSettled() (failure string) {
	switch {
	case w.some(func(p *process) bool { return !p.Resting() }):
		return "the round never ends"
	case (w.mustFree || w.processes[home].freed) && w.some(func(p *process) bool { return !p.freed }):
		return "the dead object stays"
	}
	return ""
}
