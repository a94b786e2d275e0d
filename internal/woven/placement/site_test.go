package placement

import (
	"slices"
	"testing"
)

func TestMeasurement_Verdict(t *testing.T) {
	const now = 100 * millisecond
	for _, test := range []struct {
		name string
		Measurement
		want Verdict
	}{
		{"not begun", Measurement{}, Undecided},
		{"too short for the clock", Measurement{Syncs: 1, Done: true}, Chatty},
		{"short", Measurement{Worked: workPerSync - 1, Syncs: 1, Done: true}, Chatty},
		{"long enough", Measurement{Worked: workPerSync, Syncs: 1, Done: true}, Heavy},
		{"on probation", Measurement{WorkingSince: now - probation + 1, Syncs: 9}, Undecided},
		{"begun after the clock was read", Measurement{WorkingSince: now + 1}, Undecided},
		{"probation cannot save it", Measurement{WorkingSince: now - probation + 1, Syncs: 10}, Chatty},
		{"past probation", Measurement{WorkingSince: now - probation, Syncs: 10}, Heavy},
		{"earlier work counts", Measurement{Worked: probation - 1, WorkingSince: now - 1}, Heavy},
		{"waits for a partner", Measurement{Worked: microsecond, Syncs: 1}, Chatty},
		{"much work in small pieces", Measurement{Worked: 50 * millisecond, Syncs: 501}, Chatty},
	} {
		if got := test.Verdict(now); got != test.want {
			t.Errorf("%s: the verdict is %d, want %d", test.name, got, test.want)
		}
	}
}

func TestSite_Judge(t *testing.T) {
	for _, test := range []struct {
		name         string
		probes       []goroutine
		before, want Verdict
	}{
		{"no probes", nil, Undecided, Undecided},
		{"no votes change nothing", []goroutine{{}, {}}, Heavy, Heavy},
		{"one vote decides", []goroutine{{}, heavy}, Chatty, Heavy},
		{"a tie stays at home", []goroutine{heavy, chatty, heavy, chatty}, Heavy, Chatty},
		{"most are heavy", []goroutine{heavy, chatty, heavy}, Chatty, Heavy},
	} {
		s := Site{verdict: test.before}
		for i := range test.probes {
			s.probes[i] = &test.probes[i]
		}
		s.judge(millisecond)
		if s.Verdict() != test.want {
			t.Errorf("%s: the verdict is %d, want %d", test.name, s.Verdict(), test.want)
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
	if s.Verdict() != Heavy || s.SkipsWatching() {
		t.Errorf("after %d goroutines the verdict is %d, and not all are watched", s.Arrived(), s.Verdict())
	}
}
