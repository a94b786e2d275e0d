package placement

import (
	"slices"
	"testing"
)

func TestSite_Judge(t *testing.T) {
	ended := func(work int64) goroutine {
		g := having(Counts{Work: work})
		g.measurement.Done = true
		return g
	}
	working := func(done Counts) goroutine {
		g := having(done)
		g.measurement.Working = true
		return g
	}

	partial := func(g goroutine) goroutine {
		g.measurement.Partial = true
		return g
	}

	for _, test := range []struct {
		name         string
		probes       []goroutine
		before, want Verdict
	}{
		{"no probes", nil, Undecided, Undecided},
		{"no votes change nothing", []goroutine{{}, {}}, Heavy, Heavy},
		{"one vote decides", []goroutine{{}, heavy}, Meeting, Heavy},
		{"too short for the clock", []goroutine{ended(0)}, Undecided, Short},
		{"short", []goroutine{ended(workPerSync - 1)}, Undecided, Short},
		{"long enough", []goroutine{ended(workPerSync)}, Undecided, Heavy},
		{"one heavy outweighs several tiny", []goroutine{tiny, tiny, heavy, tiny}, Short, Heavy},
		{"only the end of a longer one", []goroutine{partial(tiny)}, Heavy, Heavy},
		{"a task between two trips", []goroutine{partial(ended(probation))}, Short, Heavy},
		{"on probation", []goroutine{working(Counts{Work: probation - 1, Meetings: 9})}, Undecided, Undecided},
		{"past probation", []goroutine{working(Counts{Work: probation, Meetings: 10})}, Undecided, Heavy},
		{"waits for a partner", []goroutine{chatty}, Undecided, Meeting},
		{"much work in small pieces", []goroutine{having(Counts{Work: 5 * millisecond, Meetings: 51})}, Heavy, Meeting},
		{"files", []goroutine{having(Counts{Work: 5 * millisecond, Meetings: 1, Calls: 50})}, Heavy, Calling},
		{"a few locks are free", []goroutine{having(Counts{Work: microsecond, Locks: freeLocks})}, Undecided, Heavy},
		{"locks", []goroutine{having(Counts{Work: millisecond, Locks: freeLocks + 11})}, Heavy, Locking},
	} {
		s := Site{verdict: test.before}
		for i := range test.probes {
			s.probes[i].Goroutine = &test.probes[i]
		}
		if s.judge(); s.verdict != test.want {
			t.Errorf("%s: the verdict is %d, want %d", test.name, s.verdict, test.want)
		}
	}
}

// A probe that will never vote must not keep the site from judging later goroutines.
func TestSite_ReplacesAProbeThatHasEndedWithoutAVote(t *testing.T) {
	p, s, remainder := newProcess(2*probeCount), new(Site), tiny
	remainder.measurement.Partial = true
	p.launch(s, probeCount, remainder)
	p.launch(s, probeEvery, heavy)

	if p.after(probation, Moment{}); s.verdict != Heavy {
		t.Errorf("the verdict is %d, want %d", s.verdict, Heavy)
	}
}

// A verdict on few goroutines does not decide for a long loop, whose goroutines may be heavier.
func TestSite_AVerdictHoldsInProportion(t *testing.T) {
	for before, want := range map[int]int{3: 3, 40: 32, 400: 100} {
		p, s := newProcess(1), new(Site)
		for range before {
			p.launch(s, 1, tiny)
			p.Finished(p, s, microsecond, false)
		}

		p.launch(s, 1000, goroutine{})
		if got := len(p.started) - before; got != want {
			t.Errorf("after %d tiny goroutines %d start at once, want %d", before, got, want)
		}
	}
}

func TestSite_Probes(t *testing.T) {
	for _, test := range []struct {
		name  string
		site  Site
		model goroutine
		want  []int // the goroutines that are measured, counted from 1
	}{
		{"the first, and then a sample", Site{}, heavy, []int{1, 2, 3, 4, 7, 14, 21, 28}},
		{"a probe stays until it can vote", Site{}, goroutine{}, []int{1, 2, 3, 4}},
		{"none at home", Site{AtHome: true}, heavy, nil},
		{"none if spread", Site{Spread: true}, heavy, nil},
	} {
		p := newProcess(30)
		var measured []int
		for _, g := range p.launch(&test.site, 30, test.model) {
			if g.measured {
				measured = append(measured, g.id+1)
			}
		}
		if !slices.Equal(measured, test.want) {
			t.Errorf("%s: %v are measured, want %v", test.name, measured, test.want)
		}
	}
}

// Of a flood of short goroutines few are watched, but enough to notice when their work turns heavy.
func TestSite_SamplesAFlood(t *testing.T) {
	p, s := newProcess(2), new(Site)
	flood := func(n int, model goroutine) (watched int) {
		for range n {
			if !s.SkipsWatching() {
				p.launch(s, 1, model)
				watched++
			}
		}
		return watched
	}

	if watched := flood(floodSize, chatty); watched != floodSize {
		t.Fatalf("%d of the first %d are watched", watched, floodSize)
	}
	if watched := flood(100*floodSample, chatty); watched != 101 {
		t.Fatalf("%d are watched, want one more and then a sample of 100", watched)
	}

	flood((probeCount+1)*probeEvery*floodSample, heavy)
	if s.verdict != Heavy || s.SkipsWatching() {
		t.Errorf("after %d goroutines the verdict is %d, and not all are watched", s.Arrived(), s.verdict)
	}
}
