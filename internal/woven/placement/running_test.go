package placement

import (
	"slices"
	"testing"
)

func TestRefuge_FillsIdleMembersAndThenTakesTurns(t *testing.T) {
	var pl Placer
	pl.NoteIdle(9, 4) // it is leaving, and no choice
	pl.NoteIdle(3, 2)

	var chosen []uint32
	for range 5 {
		chosen = append(chosen, pl.Refuge([]uint32{2, 3, 4}))
	}
	slices.Sort(chosen[2:])
	if want := []uint32{3, 3, 2, 3, 4}; !slices.Equal(chosen, want) || pl.IdleProcessorsOf(3) != 0 {
		t.Errorf("chose %v and left %d processors idle, want %v and none", chosen, pl.IdleProcessorsOf(3), want)
	}
}

type twoProcessors struct{ Process }

func (twoProcessors) Processors() int { return 2 }
func (twoProcessors) Now() int64      { return 1 }

func TestSurplus(t *testing.T) {
	for name, test := range map[string]struct {
		site             Site
		processors, want int
	}{
		"by processors":       {Site{Live: 12}, 1, 4},
		"keeps its own busy":  {Site{Live: 3}, 16, 1},
		"none to spare":       {Site{Live: 2}, 2, 0},
		"anchored":            {Site{Live: 12, AtHome: true}, 2, 0},
		"synchronising":       {Site{Live: 12, verdict: Locking}, 2, 0},
		"some have not begun": {Site{Live: 12, waiting: make([]Goroutine, 2)}, 2, 0},
	} {
		if got := new(Placer).surplus(twoProcessors{}, &test.site, test.processors); got != test.want {
			t.Errorf("%s: %d goroutines move, want %d", name, got, test.want)
		}
	}
}
