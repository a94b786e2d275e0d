package placement

import (
	"slices"
	"testing"
)

func TestSite_JudgeResult(t *testing.T) {
	const work = 5 * millisecond
	for _, test := range []struct {
		name                 string
		cost                 int64
		waits                bool
		costly, returnsGuest bool
		foreseen             int64
	}{
		{"about as costly as its work", work + millisecond - 1, true, false, false, 0},
		{"more costly", work + millisecond, true, true, true, work + millisecond},
		{"and no sibling waits", work + millisecond, false, true, false, work + millisecond},
		{"a search that was cut short", BudgetOfWeighing(work), true, true, true, 82 * millisecond},
	} {
		s := Site{Waits: test.waits}
		costly := s.JudgeResult(test.cost, work)
		foreseen, again := s.TakeForeseen(), s.TakeForeseen()
		if costly != test.costly || s.ReturnsGuests != test.returnsGuest || foreseen != test.foreseen || again != 0 {
			t.Errorf("%s: costly is %v, ReturnsGuests %v, and foreseen are %d and %d", test.name, costly, s.ReturnsGuests, foreseen, again)
		}
	}
}

func TestSite_WeighsASampleOfHarmlessResults(t *testing.T) {
	var s Site
	var weighed []int
	for i := range 4 * weighEvery {
		if !s.SkipsWeighing() {
			s.JudgeResult(0, 0)
			weighed = append(weighed, i)
		}
	}

	if want := []int{weighEvery, 2 * weighEvery, 3 * weighEvery}; !slices.Equal(weighed[weighEvery:], want) {
		t.Errorf("weighed the results %v, want the first ones and %v", weighed, want)
	}
}

func TestSite_JudgeCheckpoint(t *testing.T) {
	const work = 5 * millisecond
	for _, test := range []struct {
		cost    int64
		waiting int
		want    bool
	}{{work, 3, false}, {2 * work, 3, true}, {2 * work, 0, false}} {
		s := Site{Waits: test.waiting > 0, waiting: make([]Goroutine, test.waiting)}
		if s.JudgeCheckpoint(test.cost, work) != test.want || s.ReturnsGuests != test.want {
			t.Errorf("at a cost of %d with %d waiting, guests return: %v", test.cost, test.waiting, s.ReturnsGuests)
		}
	}
}

func TestSite_HeavyJobsStay(t *testing.T) {
	for cost, wantStay := range map[int64]bool{0: false, longestSaving: true} {
		p, s := newProcess(1), new(Site)
		p.NoteIdle(2, 1)
		s.NoteHeavyJob(cost)
		p.launch(s, 2, heavy)
		if p.after(probation, Moment{}); (s.Waiting() > 0) != wantStay {
			t.Errorf("after a job that costs %d, %d goroutines wait", cost, s.Waiting())
		}
	}
}
