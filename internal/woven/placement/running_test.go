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

// busy is the account of a site whose goroutines have worked for a second each.
var busy = account{typical: 1000 * millisecond, workHere: 4000 * millisecond}

func TestSurplus(t *testing.T) {
	saving := busy
	saving.lackingToMove = busy.typical

	for name, test := range map[string]struct {
		site                     Site
		processors, vacant, want int
	}{
		"by processors":        {Site{Live: 12, account: busy}, 1, 1, 4},
		"among several":        {Site{Live: 12, account: busy}, 1, 4, 2},
		"keeps its own busy":   {Site{Live: 3, account: busy}, 16, 16, 1},
		"none to spare":        {Site{Live: 2, account: busy}, 2, 2, 0},
		"anchored":             {Site{Live: 12, account: busy, AtHome: true}, 2, 2, 0},
		"synchronising":        {Site{Live: 12, account: busy, verdict: Locking}, 2, 2, 0},
		"displaced":            {Site{Live: 12, account: busy, verdict: Locking, displaced: 2}, 2, 2, 2},
		"displaced and chatty": {Site{Live: 12, account: busy, verdict: Meeting, displaced: 2}, 2, 2, 0},
		"some have not begun":  {Site{Live: 12, account: busy, waiting: make([]Goroutine, 2)}, 2, 2, 0},
		"has not worked yet":   {Site{Live: 12}, 2, 2, 0},
		"still saves for data": {Site{Live: 12, account: saving}, 2, 2, 0},
	} {
		if got := new(Placer).surplus(twoProcessors{}, &test.site, test.processors, test.vacant); got != test.want {
			t.Errorf("%s: %d goroutines move, want %d", name, got, test.want)
		}
	}
}

// The workers of a pool have all started at home, because their data was too costly in the first second.
func TestOffer_APoolSpreadsOnceItHasPaidForItsData(t *testing.T) {
	const cost = 600 * millisecond
	p, s := newProcess(1), new(Site)
	p.NoteIdle(2, 1)
	workers := p.launch(s, 2, goroutine{cost: cost})
	worked := runUntilPlaced(p, workers[0], 0)
	wantPlaces(t, p, "here:2")

	attempts := 0
	for ; worked < 100*cost; worked += balanceEvery {
		workers[0].work(balanceEvery/2, 0)
		workers[1].work(balanceEvery/2, 0)
		p.now += balanceEvery
		if p.Offer(p, s, []uint32{2}); !s.OwesGoroutines() {
			continue
		}

		attempts++
		budget := p.BudgetOfMove(p, s)
		if cost <= budget {
			break
		}
		limit := LimitOfSearch(budget)
		p.BookMove(s, Shipment{Lacking: min(cost, limit+1), IsExact: cost <= limit}, budget)
		s.CancelDebts()
	}

	if worked < pastShare*cost-balanceEvery || worked > pastShare*cost || attempts > 3 {
		t.Errorf("a worker moves after %d ms of work, at attempt %d", worked/millisecond, attempts)
	}
}

func TestOffer_WaitsEverLongerAfterARecall(t *testing.T) {
	const ran = 5000 * millisecond
	for waited, want := range map[int64]bool{ran - 1: false, ran: true} {
		p, s := newProcess(1), &Site{Live: 1, account: busy}
		p.launch(new(Site), 1, heavy)
		p.now += ran
		p.NoteRecall(p.now)
		p.Resume(p, s, &goroutine{measurement: heavy.measurement})

		p.now += waited
		p.NoteIdle(2, 1)
		if p.Offer(p, s, []uint32{2}); s.OwesGoroutines() != want {
			t.Errorf("%d ns after the recall, a goroutine is offered: %v", waited, !want)
		}
	}
}
