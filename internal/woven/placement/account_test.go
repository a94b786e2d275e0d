package placement

import "testing"

// runUntilPlaced lets the first goroutine work until its siblings are placed, and returns how long that took.
func runUntilPlaced(p *process, first *goroutine, locksPerMillisecond int64) (took int64) {
	for ; p.HasWaiting(); took += millisecond {
		first.work(millisecond, locksPerMillisecond)
		p.after(millisecond, Moment{})
	}
	return took
}

func TestAccount_AGoroutineTravelsOnceItsSiteHasEarnedTheCost(t *testing.T) {
	for _, test := range []struct {
		cost, earliest, latest int64 // in milliseconds
		want                   string
	}{
		{10, 1, 1, "here:1 2:1"},
		{60, 240, 320, "here:1 2:1"},
		{500, 1000, 1000, "here:2"},
	} {
		p := newProcess(1)
		p.NoteIdle(2, 1)
		first := p.launch(new(Site), 2, goroutine{cost: test.cost * millisecond})[0]

		took := runUntilPlaced(p, first, 0) / millisecond
		wantPlaces(t, p, test.want)
		if took < test.earliest || took > test.latest || p.searches > 8 {
			t.Errorf("at a cost of %d ms it is placed after %d ms and %d searches", test.cost, took, p.searches)
		}
	}
}

// A helper's data is of no use to later jobs, so neither the fund nor the site's past work pays for it.
func TestAccount_AHelperTravelsOnlyIfItsDataIsCheapForItsWork(t *testing.T) {
	for cost, want := range map[int64]string{5 * millisecond / helperShare: "here:1 2:1", millisecond: "here:1"} {
		p, helper := newProcess(1), heavy
		helper.cost = cost
		p.NoteIdle(2, 1)
		p.launch(&Site{Nested: true, account: account{workHere: 100 * longestSaving}}, 2, helper)
		p.after(probation, Moment{})
		wantPlaces(t, p, want)
	}
}

// Each round has two goroutines of 10 ms, and it costs 10 ms to send one. To win back just that gains nothing.
func TestAccount_BetsGoOnOnlyIfTheyAreWonBack(t *testing.T) {
	const rounds, work = 1000, 10 * millisecond
	for wonBack, want := range map[int64][2]int{0: {50, 70}, work: {100, 140}, 2 * work: {rounds - 20, rounds}} {
		p, s, model := newProcess(1), new(Site), having(Counts{Work: work})
		model.measurement.Done, model.cost = true, work

		for range rounds {
			p.NoteIdle(2, 1)
			before := len(p.sent[2])
			p.launch(s, 2, model)
			p.after(probation, Moment{})
			for s.Live > 0 {
				p.now += work
				p.Finished(p, s, work, false)
			}
			p.after(0, Moment{})
			p.NoteWorkAway(s, wonBack*int64(len(p.sent[2])-before))
		}

		if sent := len(p.sent[2]); sent < want[0] || sent > want[1] {
			t.Errorf("%d goroutines were sent that win back %d ns each, want %d to %d", sent, wonBack, want[0], want[1])
		}
	}
}

func TestAccount_CostsAfterADepartureCount(t *testing.T) {
	for cost, want := range map[int64]string{firstFund: "here:2 2:2", 10 * firstFund: "here:2 2:1"} {
		p, s := newProcess(1), new(Site)
		for range 2 {
			p.NoteIdle(2, 1)
			p.launch(s, 2, heavy)
			p.after(probation, Moment{})
			p.Finished(p, s, timeSlice, true)
			p.NoteCost(s, cost, false)
		}
		wantPlaces(t, p, want)
	}
}

func TestAccount_OnlyCommonLocksCount(t *testing.T) {
	for arePrivate, want := range map[bool]string{true: "here:1 2:1", false: "here:2"} {
		p := newProcess(1)
		p.locksArePrivate = arePrivate
		p.NoteIdle(2, 1)
		first := p.launch(new(Site), 2, goroutine{})[0]

		took := runUntilPlaced(p, first, 1000)
		if wantPlaces(t, p, want); (took == probation) != arePrivate || took > longestDoubt || p.inspections > 8 {
			t.Errorf("it is placed after %d ns and %d inspections", took, p.inspections)
		}
	}
}

func TestNoteLeft_ALossIsNoLostBet(t *testing.T) {
	p, s := newProcess(1), &Site{Live: 2, account: busy}
	p.NoteCost(s, busy.workHere, false)
	p.NoteIdle(3, 1)
	if p.Offer(p, s, []uint32{3}); s.OwesGoroutines() {
		t.Fatal("a site that is deep in debt offers a goroutine")
	}

	p.NoteRecall(p.now)
	p.NoteLeft(s, 2)
	if p.Offer(p, s, []uint32{3}); !s.OwesGoroutines() || p.debt != 0 {
		t.Errorf("after the loss: offers %v, with a debt of %d", s.OwesGoroutines(), p.debt)
	}
}
