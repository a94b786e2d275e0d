package tenure_test

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/tenure"
)

const millisecond = 1_000_000

// A worker alternates between tasks and interludes, each with some misses that lose one round trip.
type worker struct {
	tenure.Trips
	interlude   tenure.Interlude
	worked, now int64
}

func (w *worker) do(task, roundTrip int64, misses int) {
	w.worked += task
	for range misses {
		w.NoteMiss(&w.interlude, w.worked)
		w.now += roundTrip
		w.NoteLoss(&w.interlude, roundTrip, roundTrip, w.now)
	}
}

func TestTrips_BeginOnlyIfInterludesAreCostly(t *testing.T) {
	for _, test := range []struct {
		name            string
		task, roundTrip int64
		misses          []int // of each interlude
		want            bool
	}{
		{"a pool with several locks", 250 * millisecond, 5 * millisecond, []int{3, 3, 3}, true},
		{"too early to say", 250 * millisecond, 5 * millisecond, []int{30, 30}, false},
		{"one channel", 250 * millisecond, 5 * millisecond, []int{2, 2, 2, 2, 2}, false},
		{"as often cheap as costly", 250 * millisecond, 5 * millisecond, []int{3, 1, 3, 1, 3, 1, 3, 1}, false},
		{"long tasks", 5000 * millisecond, 5 * millisecond, []int{5, 5, 5, 5}, false},
		{"a fast link", 10 * millisecond, millisecond / 10, []int{5, 5, 5, 5}, false},
		{"no task between the misses", millisecond, 5 * millisecond, []int{5, 5, 5, 5}, false},
	} {
		var w worker
		for _, misses := range test.misses {
			w.do(test.task, test.roundTrip, misses)
		}
		if got := w.AreMade(w.now); got != test.want {
			t.Errorf("%s: trips are made: %v", test.name, got)
		}
	}
}

func TestTrips_EndAfterAMinute(t *testing.T) {
	var trips tenure.Trips
	trips.Begin(0)
	if !trips.AreMade(59_000*millisecond) || trips.AreMade(61_000*millisecond) {
		t.Error("the trips do not last for a minute")
	}
}

func TestExits_AreOperationsBeforeTasks(t *testing.T) {
	var exits tenure.Exits
	exits.NoteWork(1, millisecond)
	exits.NoteWork(0, 10*millisecond)
	exits.NoteWork(2, 10*millisecond)
	exits.NoteWork(3, 10*millisecond)
	exits.Remove(3)

	for operation, want := range []bool{false, false, true, false} {
		if exits.Has(uint64(operation)) != want {
			t.Errorf("operation %d is an exit: %v", operation, !want)
		}
	}
}

func TestExits_FailIfVisitorsWorkAtHome(t *testing.T) {
	for returnsPerTask, want := range map[int]bool{0: true, 1: true, 4: false, 20: false} {
		var exits tenure.Exits
		haveFailed := false
		for range 20 {
			for range returnsPerTask {
				exits.NoteReturn()
				haveFailed = exits.HaveFailed(millisecond/100) || haveFailed
			}
			haveFailed = exits.HaveFailed(50*millisecond) || haveFailed
		}
		if haveFailed != want {
			t.Errorf("with %d returns for each task at home, trips have failed: %v", returnsPerTask, haveFailed)
		}
	}
}

func TestTrips_DoNotBeginSoonAfterTheyHaveFailed(t *testing.T) {
	var w worker
	w.Begin(w.now)
	w.Suspend(w.now)
	w.Begin(w.now) // another member's
	for range 5 {
		w.do(250*millisecond, 5*millisecond, 5)
	}
	if w.AreMade(w.now) {
		t.Error("trips have begun again")
	}

	w.now += 60_000 * millisecond
	if w.do(250*millisecond, 5*millisecond, 5); !w.AreMade(w.now) {
		t.Error("trips get no second chance")
	}
}
