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

func TestSite_HeavyJobsStayUntilOneProvesLight(t *testing.T) {
	const cost = 10 * millisecond
	p, s := newProcess(1), new(Site)
	p.NoteIdle(2, 1)
	returned := new(goroutine)
	s.NoteHeavyJob(returned, cost)

	// The work of a larger sibling proves nothing.
	p.launch(s, 2, having(Counts{Work: 100 * cost, Meetings: 1}))
	returned.work(2*cost, 0)
	if p.after(probation, Moment{}); s.Waiting() != 1 || s.WorkOfLightJob() != 0 {
		t.Fatalf("while the job is heavy: %s", p.where())
	}

	returned.work(2*cost, 0)
	if p.after(probation, Moment{}); len(p.sent[2]) != 1 || s.WorkOfLightJob() != 4*cost {
		t.Errorf("when it has proved light: %s", p.where())
	}
}

func TestSite_AHeavyJobSaysNothingOfFarLongerOnes(t *testing.T) {
	s := new(Site)
	s.NoteHeavyJob(&goroutine{measurement: Measurement{Worked: 5 * millisecond, Done: true}}, 5*millisecond)
	s.noteFinished(20 * millisecond)
	if s.HeavyJob() == 0 {
		t.Error("a job of similar length has cleared the site")
	}
	s.noteFinished(10_000 * millisecond)
	if s.HeavyJob() != 0 || s.WorkOfLightJob() != 0 {
		t.Errorf("after far longer jobs, the heavy one costs %d, and a light one works %d", s.HeavyJob(), s.WorkOfLightJob())
	}
}
