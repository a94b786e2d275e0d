package placement

import (
	"slices"
	"testing"
)

func TestLosses_Decide(t *testing.T) {
	const small, medium, large = 1000, 2000, 4000
	taken, left, short := Loss{}, Loss{IsExcused: true}, Loss{OutOfMemory: true, Memory: medium}
	all := []Room{{2, small}, {3, medium + 1}, {4, large}}

	for name, c := range map[string]struct {
		history []Loss
		limit   int
		home    int64
		members []Room
		want    Fate
		among   []uint32
	}{
		"below the limit":        {[]Loss{taken, left, left, taken}, 3, small, all, ToMember, []uint32{2, 3, 4}},
		"at the limit":           {[]Loss{taken, taken, taken}, 3, small, all, KeptAtHome, nil},
		"only leavers":           {slices.Repeat([]Loss{left}, 100), 1, small, all[:1], ToMember, []uint32{2}},
		"no member":              {[]Loss{taken}, 3, small, nil, ToHome, nil},
		"a larger member":        {[]Loss{short}, 1, large, all, ToMember, []uint32{4}},
		"the need is remembered": {[]Loss{short, taken}, 3, large, all, ToMember, []uint32{4}},
		"home is too small":      {[]Loss{short, taken}, 1, small, all, ToMember, []uint32{4}},
		"a larger home":          {[]Loss{short}, 3, large, all[:2], ToHome, nil},
		"an equal member":        {[]Loss{short}, 3, medium, all[:2], ToMember, []uint32{3}},
		"an equal home":          {[]Loss{short}, 3, medium, all[:1], LastTryAtHome, nil},
		"short twice":            {[]Loss{short, short}, 3, medium, nil, NoRoom, nil},
		"short too often":        {[]Loss{short, short, short}, 3, medium, all[:2], NoRoom, nil},
		"no second try":          {[]Loss{short}, 1, medium, all[:2], NoRoom, nil},
		"all are smaller":        {[]Loss{short}, 3, small, all[:1], NoRoom, nil},
		"the large one is taken": {[]Loss{short, taken}, 3, small, all[:1], ToHome, nil},
	} {
		var l Losses
		for _, loss := range c.history {
			l.Note(loss)
		}
		if fate, among := l.Decide(c.history[len(c.history)-1], c.limit, c.home, c.members); fate != c.want || !slices.Equal(among, c.among) {
			t.Errorf("%s: fate %d among %v, want %d among %v", name, fate, among, c.want, c.among)
		}
	}
}

// A goroutine whose data kills each member on arrival never begins, and new members keep coming.
func TestLosses_ExcusesRunOut(t *testing.T) {
	const limit, memory = 3, 1000
	for want, loss := range map[Fate]Loss{KeptAtHome: {}, NoRoom: {OutOfMemory: true, Memory: memory}} {
		var l Losses
		fate := ToMember
		for tries := 0; fate == ToMember && tries < limit*excusesPerLoss; tries++ {
			l.Note(loss)
			fate, _ = l.Decide(loss, limit, memory, []Room{{2, memory}})
			loss.IsExcused = true
		}
		if fate != want {
			t.Errorf("fate %d, want %d", fate, want)
		}
	}
}

func TestLosses_Shuns(t *testing.T) {
	l := Losses{Lacked: 2000}
	for move, want := range map[[2]int64]bool{{2000, 1000}: true, {4000, 2000}: true, {2000, 2000}: false, {8000, 4000}: false, {1000, 2000}: false} {
		if l.Shuns(move[1], move[0]) != want || new(Losses).Shuns(move[1], move[0]) {
			t.Errorf("from %d to %d: want %v, and false without a loss", move[0], move[1], want)
		}
	}
}
