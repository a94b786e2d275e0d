package pacer

import (
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	tickOfModel  = 10_000
	ticksOfModel = 1_000_000
	stallOfModel = 400 // a time slice of the kernel
)

// A commitModel is a copy that keeps one commit under way, and its clients. Times are ticks.
type commitModel struct {
	roundTrip int64

	clients    int   // each sends its next request after an answer
	returnTime int64 // the longest that it takes for that
	stalls     int   // one in so many ticks holds all clients up for stallOfModel; 0: none
	strangers  int   // one in so many ticks brings a request of a client that sends no other; 0: none
}

// run returns the mean number of answers for each commit, and the mean time for which an answer was held.
func (m commitModel) run(gathers bool) (perCommit, held float64) {
	random := rand.New(rand.NewPCG(1, 2))
	arrivals := map[int64]int{}
	comeBack := func(now int64) { arrivals[now+1+random.Int64N(m.returnTime)]++ }
	for range m.clients {
		comeBack(0)
	}

	var g Gathering
	var waiting, sent []int64 // since when
	var sentAt, stalledUntil, answers, commits, total int64
	var ready int
	for now := int64(1); now < ticksOfModel; now++ {
		if len(sent) > 0 && now == sentAt+m.roundTrip {
			for _, since := range sent {
				if answers, total = answers+1, total+now-since; m.clients > 0 {
					comeBack(now)
				}
			}
			if commits++; gathers {
				g.NoteConfirmation(now*tickOfModel, len(sent), len(waiting))
			}
			sent = nil
		}

		if m.stalls > 0 && random.IntN(m.stalls) == 0 {
			stalledUntil = now + stallOfModel
		}
		if ready += arrivals[now]; now >= stalledUntil {
			waiting, ready = append(waiting, slices.Repeat([]int64{now}, ready)...), 0
		}
		if m.strangers > 0 && random.IntN(m.strangers) == 0 {
			waiting = append(waiting, now)
		}
		if len(sent) == 0 && len(waiting) > 0 && g.WaitsUntil(now*tickOfModel, len(waiting)) == 0 {
			g.NoteCommit(now * tickOfModel)
			sent, waiting, sentAt = waiting, nil, now
		}
	}
	return float64(answers) / float64(commits), float64(total) / float64(answers)
}

func TestGathering_AnswersForEachCommit(t *testing.T) {
	for _, test := range []struct {
		name                 string
		model                commitModel
		leastGain, mostDelay float64 // in answers for each commit and in the time held, against a copy that never waits
	}{
		{"clients that come back at once", commitModel{roundTrip: 200, clients: 21, returnTime: 100}, 1.7, 0.85},
		{"the same on a busy machine", commitModel{roundTrip: 150, clients: 21, returnTime: 200, stalls: 1500}, 1.7, 1.25},
		{"one client", commitModel{roundTrip: 200, clients: 1, returnTime: 100}, 1, 1},
		{"three clients", commitModel{roundTrip: 200, clients: 3, returnTime: 100}, 1, 1},
		{"distant clients", commitModel{roundTrip: 200, clients: 200, returnTime: 5000}, 1, 1.05},
		{"clients that never come back", commitModel{roundTrip: 200, strangers: 10}, 1, 1.05},
		{"fewer of those", commitModel{roundTrip: 200, strangers: 50}, 1, 1.05},
		{"a few of those", commitModel{roundTrip: 200, strangers: 100}, 1, 1.05},
	} {
		before, heldBefore := test.model.run(false)
		after, held := test.model.run(true)
		if after < test.leastGain*before || held > test.mostDelay*heldBefore {
			t.Errorf("%s: a commit has %.1f answers, which are held for %.0f; without gathering %.1f and %.0f", test.name, after, held, before, heldBefore)
		}
	}
}

func TestGathering_EndsInTime(t *testing.T) {
	const second = 1_000_000_000
	var g Gathering
	g.NoteCommit(second)
	g.NoteConfirmation(3*second, 20, 1)

	until := g.WaitsUntil(3*second, 1)
	if until != 3*second+longestGathering {
		t.Errorf("after a slow commit the next waits for %d ns", until-3*second)
	}
	if g.WaitsUntil(until, 1) != 0 || g.IsUnderWay() {
		t.Error("the gathering outlasts its time")
	}
}
