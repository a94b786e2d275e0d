package meter

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestMeter_ClaimsOnlyAKnownEnd(t *testing.T) {
	working := Counts{Started: 4, Returns: 50}
	for name, c := range map[string]struct {
		sight      Sight
		done, left uint64
		final      bool
	}{
		"closed channel":      {Sight{Counts: working, AtHome: 2, Holding: 1, Sources: 1, Queued: 9}, 50, 12, true},
		"full channel":        {Sight{Counts: working, AtHome: 2, Holding: 2, Sources: 1, OpenSources: 1, Queued: 9}, 50, 13, false},
		"idle workers":        {Sight{Counts: working, AtHome: 2, Sources: 1, OpenSources: 1}, 50, 0, false},
		"a channel each":      {Sight{Counts: working, AtHome: 2, Holding: 2, Sources: 2, Queued: 9}, 50, 11, false},
		"no worker at home":   {Sight{Counts: working, IsAwaited: true}, 50, 0, false},
		"first tasks":         {Sight{Counts: Counts{Started: 2}, AtHome: 2, Holding: 2, Sources: 1, OpenSources: 1, IsAwaited: true}, 0, 2, false},
		"announced tasks":     {Sight{Counts: working, Announced: 80}, 50, 30, true},
		"more than announced": {Sight{Counts: working, Announced: 40}, 50, 0, false},
		"awaited goroutines":  {Sight{Counts: Counts{Started: 9, Ended: 5, Last: 5}, Sources: 1, IsAwaited: true}, 5, 4, true},
		"a later round":       {Sight{Counts: Counts{Started: 9, Ended: 5}, IsAwaited: true, HasRepeated: true}, 5, 4, false},
	} {
		if p := new(Meter).Read(1, &c.sight); p.Done != c.done || p.Left != c.left || p.Final != c.final {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestMeter_RateFollowsTheLatestTasks(t *testing.T) {
	var m Meter
	var now int64
	sight := Sight{Counts: Counts{Started: 1e6}}
	run := func(seconds int, perSecond uint64) (p protocol.Pool) {
		for range seconds {
			now += 1e9
			sight.Ended += perSecond
			p = m.Read(now, &sight)
		}
		return p
	}

	run(100, 50)
	if p := run(mostMarks, 4); p.Recent*1e9 != 4*p.Window {
		t.Errorf("after a change of pace: %+v", p)
	}
	if p := run(mostMarks, 0); p.Recent*1e9 != 2*p.Window {
		t.Errorf("during a stall: %+v", p)
	}
	sight.Started = sight.Ended
	if p := run(1, 0); p.Recent != 0 {
		t.Errorf("with nothing left: %+v", p)
	}
}

func TestChoose_ShowsInnerPoolsOnlyAsStandIns(t *testing.T) {
	readings := []Reading{
		{Pool: protocol.Pool{Name: "over", Done: 5}, Goroutines: 5},
		{Pool: protocol.Pool{Name: "single", Left: 1}, Goroutines: 1},
		{Pool: protocol.Pool{Name: "inner", Done: 9, Recent: 9}, Goroutines: 9, IsInner: true},
		{Pool: protocol.Pool{Name: "outer", Left: 4}, Goroutines: 4},
	}
	for _, want := range []string{"inner outer over ", "outer over "} {
		got := ""
		for _, p := range Choose(readings) {
			got += p.Name + " "
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		readings[3].Recent = 1
	}
}
