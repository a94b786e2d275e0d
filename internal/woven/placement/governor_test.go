package placement

import (
	"slices"
	"testing"
)

// govern lets a member do jobs of 2 ms for ten seconds, and returns how long it has rested.
func govern(g *Governor, lossOfJob func(job int) int64) (rested int64) {
	const work = 2 * millisecond
	for now, job := int64(1), 0; now < 10_000*millisecond; {
		if again, _ := g.Review(Moment{Now: now}); again != 0 {
			rested += again - now
			now = again
			continue
		}

		loss := lossOfJob(job)
		job++
		now += work + loss
		g.NoteMoving(loss)
		g.NoteWork(work, now, 1)
	}
	return rested
}

func TestGovernor_RestsOnlyWhileSpreadingDoesNotPay(t *testing.T) {
	for _, test := range []struct {
		name        string
		loss        func(job int) int64
		least, most int64 // of the time, in percent
	}{
		{"cheap jobs", func(int) int64 { return millisecond }, 0, 0},
		{"one large input", func(job int) int64 { return int64(max(1-job, 0)) * 300 * millisecond }, 0, 0},
		{"costly jobs", func(int) int64 { return 10 * millisecond }, 95, 100},
		{"costly jobs at first", func(job int) int64 { return int64(max(min(5-job, 1), 0)) * 10 * millisecond }, 5, 20},
	} {
		rested := govern(new(Governor), test.loss)
		if percent := rested / (100 * millisecond); percent < test.least || percent > test.most || test.most == 0 && rested != 0 {
			t.Errorf("%s: the member rests for %d %% of the time, want %d to %d", test.name, percent, test.least, test.most)
		}
	}
}

// A phase of contention may use up a part of the gain before it, and no more.
func TestGovernor_EarlierWorkPaysForACrowdAtALock(t *testing.T) {
	const wait = 10 * millisecond
	for work, want := range map[int64]int{0: 3, 2000 * millisecond: 38, 3_600_000 * millisecond: 69} {
		var g Governor
		g.NoteWork(work, 1, 1)

		waits := 0
		for ; !g.Rests(); waits++ {
			g.NoteWaiting(wait)
			g.NoteWork(0, 1, 1)
		}
		if waits != want {
			t.Errorf("after %d ms of work the members rest at wait %d, want %d", work/millisecond, waits, want)
		}
	}
}

// All workers of a large home reach their lock at once, and wait for a few round trips.
func TestGovernor_ALargeHomeWaitsAsLongAsASmallOne(t *testing.T) {
	for _, processors := range []int{1, 16} {
		var g Governor
		g.NoteWork(int64(processors)*2000*millisecond, 1, processors)

		waits := 0
		for ; !g.Rests(); waits++ {
			g.NoteWaiting(int64(processors) * 10 * millisecond)
			g.NoteWork(0, 1, processors)
		}
		if waits != 38 {
			t.Errorf("with %d processors the members rest at wait %d, want 38", processors, waits)
		}
	}
}

func TestGovernor_ARestEnds(t *testing.T) {
	const now = millisecond
	someIdle, allIdle := Moment{SomeIdle: true}, Moment{SomeIdle: true, AllIdle: true}
	for _, test := range []struct {
		name          string
		contended     bool
		first, second Moment
		ends          bool
	}{
		{"not while home is busy", false, Moment{}, Moment{}, false},
		{"not at one idle moment", false, Moment{}, allIdle, false},
		{"when a processor stays idle", false, someIdle, someIdle, true},
		{"not when a contended lock leaves one idle", true, someIdle, someIdle, false},
		{"when all stay idle", true, allIdle, allIdle, true},
	} {
		var g Governor
		for range badPeriods {
			if test.contended {
				g.NoteWaiting(leastLoss)
			} else {
				g.NoteMoving(leastLoss)
			}
			g.NoteWork(0, now, 1)
		}

		test.first.Now, test.second.Now = now, now+idleFor
		if again, _ := g.Review(test.first); again <= now || !g.Rests() {
			t.Fatalf("%s: no rest has begun, or nothing will end it", test.name)
		}
		if g.Review(test.second); g.Rests() == test.ends {
			t.Errorf("%s: the rest goes on: %v", test.name, g.Rests())
		}
	}
}

func TestWaits_LoseOnlyIdleTime(t *testing.T) {
	var w Waits
	for i, step := range []struct {
		delta               int
		now, idleTime, lost int64
	}{{1, 100, 50, 0}, {1, 110, 70, 10}, {1, 120, 90, 20}, {-2, 130, 110, 20}, {-1, 140, 110, 0}, {1, 500, 800, 0}} {
		if lost := w.Count(step.delta, step.now, step.idleTime); lost != step.lost {
			t.Errorf("step %d has lost %d, want %d", i, lost, step.lost)
		}
	}
	if first, again := w.Claim(), w.Claim(); first != 50 || again != 0 {
		t.Errorf("the claims are %d and %d, want 50 and 0", first, again)
	}
}

func TestGovernor_RecallsAfterRestsInARow(t *testing.T) {
	var g Governor
	var recalls []int
	for rest := range 8 {
		if rest == 2 {
			g.NoteWork(leastLoss, 1, 1) // the members have done well for a while
		}
		for !g.Rests() {
			g.NoteMoving(leastLoss)
			g.NoteWork(0, 1, 1)
		}

		if g.Recalls() {
			recalls = append(recalls, rest)
		}
		g.Review(Moment{Now: 1 << 60})
	}
	if want := []int{4, 7}; !slices.Equal(recalls, want) {
		t.Errorf("the rests %v have recalled, want %v", recalls, want)
	}
}

func TestGovernor_ForgetsTheWaitForALostMember(t *testing.T) {
	var g Governor
	for range badPeriods {
		g.NoteWaiting(3000 * millisecond)
		g.NoteWork(period, 1, 1)
	}
	if !g.Rests() {
		t.Fatal("the waits have begun no rest")
	}

	g.NoteWaiting(1000 * millisecond)
	g.NoteLeft()
	if g.NoteWork(period, 2, 1); g.Rests() || g.balance <= 0 {
		t.Errorf("after the loss: %+v", g)
	}
}
