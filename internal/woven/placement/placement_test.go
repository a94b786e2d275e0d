package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func wantPlaces(t *testing.T, p *process, want string) {
	t.Helper()
	if got := p.where(); got != want {
		t.Fatalf("the goroutines are at %q, want %q", got, want)
	}
}

func TestPlace(t *testing.T) {
	others := []uint32{2, 3}
	for _, test := range []struct {
		name  string
		site  Site
		here  Situation
		model goroutine
		want  string // of six goroutines, on two processors
	}{
		{"one starts for each processor", Site{}, Situation{Others: others}, heavy, "here:2"},
		{"chatty ones all start", Site{}, Situation{Others: others}, chatty, "here:6"},
		{"at home", Site{AtHome: true}, Situation{Others: others}, heavy, "here:6"},
		{"at home overrides spread", Site{AtHome: true, Spread: true}, Situation{Others: others}, heavy, "here:6"},
		{"spread", Site{Spread: true}, Situation{Others: others}, chatty, "here:2 2:2 3:2"},
		{"spread without members", Site{Spread: true}, Situation{}, heavy, "here:6"},
		{"a guest is not dealt again", Site{Spread: true}, Situation{Others: others}, goroutine{guest: true}, "here:6"},
		{"an anchor overrides spread", Site{Spread: true}, Situation{Others: others}, goroutine{anchored: true}, "here:6"},
		{"serial overrides spread", Site{Spread: true}, Situation{Serial: true, Others: others}, heavy, "here:6"},
		{"helpers all start", Site{}, Situation{Helps: true, Others: others}, heavy, "here:6"},
		{"spread overrides helping", Site{Spread: true}, Situation{Helps: true, Others: others}, heavy, "here:2 2:2 3:2"},
		{"leaving", Site{}, Situation{Leaving: true, Others: others}, chatty, "here:0 1:6"},
		{"leaving overrides serial", Site{}, Situation{Leaving: true, Serial: true}, heavy, "here:0 1:6"},
		{"at home overrides leaving", Site{AtHome: true}, Situation{Leaving: true}, heavy, "here:6"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newProcess(2)
			p.Situation = test.here
			p.launch(&test.site, 6, test.model)
			wantPlaces(t, p, test.want)
		})
	}
}

func TestPlace_TheFirstOfASpreadSiteTravels(t *testing.T) {
	p := newProcess(1)
	p.Others = []uint32{2}
	for range 4 {
		p.launch(&Site{Spread: true}, 1, heavy)
	}
	wantPlaces(t, p, "here:0 2:4")
}

func TestFinished_StartsTheOldestThatWaits(t *testing.T) {
	p, s := newProcess(1), new(Site)
	launched := p.launch(s, 3, heavy)

	p.Finished(p, s, 0, false)
	if !slices.Equal(p.started, launched[:2]) {
		t.Fatalf("%d goroutines have started, or the wrong ones", len(p.started))
	}

	p.Leaving = true
	p.Finished(p, s, 0, true)
	p.after(0, Moment{SomeIdle: true})
	wantPlaces(t, p, "here:2 1:1")
}

func TestPlaceWaiting(t *testing.T) {
	heavyGuest, anchored := heavy, heavy
	heavyGuest.guest = true
	anchored.anchored = true
	busy, someIdle, allIdle := Moment{}, Moment{SomeIdle: true}, Moment{SomeIdle: true, AllIdle: true}

	for _, test := range []struct {
		name     string
		model    goroutine
		launched int   // on one processor
		idle     []int // the processors of the processes 2, 3 and so on
		waited   int64
		moment   Moment
		want     string
	}{
		{"shares go by processors", heavy, 12, []int{1, 2}, probation, busy, "here:1 2:3 3:6"},
		{"a share is one at least", heavy, 2, []int{1, 1}, probation, busy, "here:1 2:1"},
		{"a share is bounded", heavy, 3000, []int{2}, probation, busy, "here:1 2:512"},
		{"with a verdict they go at once", heavy, 12, []int{1}, 0, allIdle, "here:2 2:6"},
		{"no verdict yet", goroutine{}, 12, []int{1}, longestWait - 1, allIdle, "here:1"},
		{"no verdict for too long", goroutine{}, 12, []int{1}, longestWait, busy, "here:2 2:6"},
		{"an idle processor takes one", heavy, 12, nil, 0, someIdle, "here:2"},
		{"a guest stays if there is room", heavyGuest, 12, []int{1}, probation, someIdle, "here:2"},
		{"a guest travels on if there is none", heavyGuest, 12, []int{1}, probation, busy, "here:1 2:6"},
		{"an anchor keeps all here", anchored, 12, []int{1}, probation, busy, "here:12"},
		{"none is overdue", heavy, 12, nil, timeSlice - 1, busy, "here:1"},
		{"one is overdue", heavy, 12, nil, timeSlice, busy, "here:2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newProcess(1)
			p.launch(new(Site), test.launched, test.model)
			for i, processors := range test.idle {
				p.NoteIdle(uint32(2+i), processors)
			}

			p.after(test.waited, test.moment)
			wantPlaces(t, p, test.want)
		})
	}
}

func TestPlaceWaiting_ChattyOnesStay(t *testing.T) {
	p := newProcess(1)
	p.NoteIdle(2, 4)
	p.launch(new(Site), 12, chatty)

	for _, want := range []string{"here:2", "here:4", "here:8", "here:12"} {
		p.after(probation, Moment{})
		wantPlaces(t, p, want)
	}
	if p.HasWaiting() || p.IdleProcessors() != 4 {
		t.Errorf("waiting: %v, %d idle processors", p.HasWaiting(), p.IdleProcessors())
	}
}

func TestPlaceWaiting_TinyOnesDoNotKeepHeavyOnesAtHome(t *testing.T) {
	p, s := newProcess(1), new(Site)
	p.NoteIdle(2, 1)
	launched := p.launch(s, 30, goroutine{})
	for _, g := range launched[:10] {
		g.measurement = tiny.measurement
		p.Finished(p, s, microsecond, false)
	}

	for range 3 {
		launched[10].work(probation/2, 0)
		p.after(probation/2, Moment{})
	}
	wantPlaces(t, p, "here:11 2:10")
}

func TestPlaceWaiting_ABusyStartIsForgotten(t *testing.T) {
	p := newProcess(1)
	p.NoteIdle(2, 1)
	first := p.launch(new(Site), 2, goroutine{})[0]
	first.measurement.Counted.Meetings = 100_000

	for range 6 {
		first.work(timeSlice/2, 0)
		p.after(timeSlice/2, Moment{})
	}
	wantPlaces(t, p, "here:1 2:1")
}

func TestPlaceWaiting_GuestsGoHomeInARest(t *testing.T) {
	p, guest := newProcess(1), heavy
	guest.guest = true
	p.NoteIdle(3, 1)
	p.launch(new(Site), 5, guest)
	p.launch(new(Site), 5, heavy)

	p.Resting = true
	p.after(probation, Moment{})
	wantPlaces(t, p, "here:2 1:4")
}

func TestPlaceWaiting_GuestsWithCostlyResultsGoHomeAndStay(t *testing.T) {
	member, s, guest := newProcess(1), new(Site), heavy
	guest.guest = true
	member.launch(s, 5, guest)
	s.ReturnsGuests = true
	member.after(0, Moment{SomeIdle: true})
	wantPlaces(t, member, "here:1 1:4")

	home, s := newProcess(1), new(Site)
	home.ForeseeCost(s, 2*firstFund)
	home.NoteIdle(2, 1)
	home.launch(s, 4, guest)
	home.after(probation, Moment{AtHome: true})
	wantPlaces(t, home, "here:1")
}

func TestPlaceWaiting_AnIdleProcessorServesOneSite(t *testing.T) {
	p := newProcess(1)
	p.launch(new(Site), 3, heavy)
	p.launch(new(Site), 3, heavy)

	if m := p.after(0, Moment{SomeIdle: true, AllIdle: true}); m.SomeIdle || m.AllIdle {
		t.Errorf("the process is still idle: %+v", m)
	}
	wantPlaces(t, p, "here:3")
}

func TestPlaceWaiting_AProcessIsIdleUntilItGetsWork(t *testing.T) {
	p := newProcess(1)
	p.NoteIdle(2, 8)
	p.NoteIdle(2, 1) // replaces the first
	p.NoteIdle(3, 2)
	p.NoteIdle(4, 4)
	p.NoteIdle(4, 0)
	p.launch(new(Site), 2, heavy)

	p.after(probation, Moment{})
	wantPlaces(t, p, "here:1 2:1")
	if got := p.IdleProcessors(); got != 2 {
		t.Errorf("%d processors are idle, want the 2 of process 3", got)
	}
}

func TestPlaceWaiting_BusyOnesStartEverMoreSlowly(t *testing.T) {
	p := newProcess(1)
	p.launch(new(Site), 10, heavy)

	var pauses []int64 // in milliseconds
	for last := p.now; p.HasWaiting(); {
		before := len(p.started)
		p.after(timeSlice, Moment{})
		if len(p.started) > before {
			pauses = append(pauses, (p.now-last)/millisecond)
			last = p.now
		}
	}
	if want := []int64{10, 40, 90, 160, 250, 360, 490, 500, 500}; !slices.Equal(pauses, want) {
		t.Errorf("the pauses are %v ms, want %v", pauses, want)
	}
}

// A goroutine that starts beside a busy sibling could not go to the member that becomes idle next.
func TestPlaceWaiting_OnceSomeTravelTheOthersWaitForAProcessor(t *testing.T) {
	for _, test := range []struct {
		name    string
		typical int64
		waited  int64
		idle    bool
		want    string
	}{
		{"it waits", 40 * millisecond, 119 * millisecond, false, "here:1 2:1"},
		{"it takes the next idle member", 40 * millisecond, 119 * millisecond, true, "here:1 2:2"},
		{"it starts in the end", 40 * millisecond, 120 * millisecond, false, "here:2 2:1"},
		{"no sibling has ended yet", 0, longestWait - 1, false, "here:1 2:1"},
		{"the wait is bounded", 10 * longestWait, longestWait, false, "here:2 2:1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p, s := newProcess(1), new(Site)
			p.launch(s, 3, goroutine{})[0].work(probation, 0)
			p.NoteIdle(2, 1)
			p.after(probation, Moment{})
			s.typical = test.typical

			p.after(test.waited-probation, Moment{})
			if test.idle {
				p.NoteIdle(2, 1)
				p.after(0, Moment{})
			}
			wantPlaces(t, p, test.want)
		})
	}
}

func TestPlaceWaiting_SleepingOnesDouble(t *testing.T) {
	p, sleeper := newProcess(1), heavy
	sleeper.sleeps = true
	p.launch(new(Site), 20, sleeper)

	for _, want := range []string{"here:2", "here:4", "here:8", "here:16", "here:20"} {
		p.after(timeSlice, Moment{})
		wantPlaces(t, p, want)
	}
}

// Whatever happens, each goroutine is placed exactly once, and waits in its turn. The Placer
// gets there by the calls that it asks for, even if no processor is ever idle again.
func TestPlacer_PlacesEachGoroutineOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 300 {
		p := newProcess(1 + random.IntN(3))
		p.Others = []uint32{2, 3}
		sites := []*Site{{}, {Nested: true}, {Spread: true}, {AtHome: true}}

		finished := 0
		for range 100 {
			switch random.IntN(5) {
			case 0:
				model := []goroutine{heavy, heavy, chatty, tiny, {}}[random.IntN(5)]
				if random.IntN(3) == 0 {
					model.work(50*millisecond, random.Int64N(2)*1e6)
				}
				model.cost = random.Int64N(2) * random.Int64N(4*firstFund)
				model.sleeps, model.guest, model.anchored = random.IntN(4) == 0, random.IntN(4) == 0, random.IntN(30) == 0
				p.launch(sites[random.IntN(len(sites))], 1+random.IntN(8), model)
			case 1:
				if finished < len(p.started) {
					p.Finished(p, p.started[finished].site, random.Int64N(timeSlice), p.Leaving)
					finished++
				}
			case 2:
				p.NoteIdle(p.Others[random.IntN(2)], random.IntN(3))
			case 3:
				idleness := random.IntN(3)
				p.after(random.Int64N(timeSlice), Moment{SomeIdle: idleness > 0, AllIdle: idleness > 1})
			case 4:
				p.Leaving = p.Leaving || random.IntN(100) == 0
				p.Resting = random.IntN(4) == 0
			}
			checkSites(t, p, sites, finished)
		}

		for deadline := p.now + int64(p.made+1)*2*longestSaving; p.HasWaiting(); checkSites(t, p, sites, finished) {
			if p.now > deadline {
				t.Fatalf("%d of %d goroutines never start", p.made-len(p.placed), p.made)
			}
			p.after(max(p.wakeAt-p.now, timeSlice), Moment{})
		}

		ids := map[int]bool{}
		for _, g := range p.placed {
			ids[g.id] = true
		}
		if len(p.placed) != p.made || len(ids) != p.made {
			t.Fatalf("of %d goroutines, %d were placed, %d times in all", p.made, len(ids), len(p.placed))
		}
	}
}

// checkSites checks the invariants of the sites, after so many of the started goroutines have finished.
func checkSites(t *testing.T, p *process, sites []*Site, finished int) {
	t.Helper()
	live, waiting := 0, 0
	for _, s := range sites {
		live += s.Live
		waiting += len(s.waiting)
		if len(s.waiting) > 0 && (!slices.Contains(p.waitingSites, s) || p.wakeAt == 0) {
			t.Fatal("goroutines wait, and nothing will place them")
		}
		if !slices.IsSortedFunc(s.waiting, func(a, b Goroutine) int { return a.(*goroutine).id - b.(*goroutine).id }) {
			t.Fatal("goroutines do not wait in the order of their arrival")
		}
	}
	if live != len(p.started)-finished || waiting != p.made-len(p.placed) {
		t.Fatalf("%d are live and %d wait, want %d and %d", live, waiting, len(p.started)-finished, p.made-len(p.placed))
	}
}

// All processes that have guests answer an idle one, so each gives only its part.
func TestPlacer_GuestsAreSharedAmongAllProcesses(t *testing.T) {
	guest := heavy
	guest.guest = true
	for others, want := range map[int]string{1: "here:2 3:500", 9: "here:2 3:102"} {
		p, s := newProcess(2), new(Site)
		p.launch(s, 1000, guest)
		p.NoteIdle(3, 2)
		if p.after(probation, Moment{Others: others}); p.where() != want {
			t.Errorf("with %d other processes: %s, want %s", others, p.where(), want)
		}
	}
}

// Guests that have begun cannot go back if they prove heavy. So private locks must not start them all, even if no
// other process is idle.
func TestPlacer_InspectsGuests(t *testing.T) {
	guest := having(Counts{Work: 5 * millisecond, Locks: 1000})
	guest.guest = true
	p, s := newProcess(1), new(Site)
	p.locksArePrivate = true
	p.launch(s, 10, guest)
	p.started[0].measurement.Working = true

	p.after(probation, Moment{})
	if got, want := p.where(), "here:1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
