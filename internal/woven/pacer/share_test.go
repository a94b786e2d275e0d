package pacer

import (
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestShare_Next(t *testing.T) {
	for _, test := range []struct {
		name                 string
		share                Share
		due, now, cost, want int64
	}{
		{"the first turn", Share{Parts: 10}, 0, 1000, 3, 1030},
		{"a free turn", Share{Parts: 10}, 0, 1000, 0, 1000},
		{"unused time is lost", Share{Parts: 10}, 500, 1000, 3, 1030},
		{"an early turn adds to the wait", Share{Parts: 10}, 1100, 1000, 3, 1130},
		{"a cheap turn", Share{Parts: 10, LeastGap: 50}, 0, 1000, 3, 1050},
		{"a costly turn", Share{Parts: 10, LongestGap: 200}, 0, 1000, 30, 1200},
		{"between the bounds", Share{Parts: 10, LeastGap: 50, LongestGap: 200}, 0, 1000, 10, 1100},
		{"a burst saves unused time", Share{Parts: 10, Burst: 200}, 900, 1000, 3, 930},
		{"but no more than the burst", Share{Parts: 10, Burst: 200}, 100, 1000, 3, 830},
	} {
		if got := test.share.Next(test.due, test.now, test.cost); got != test.want {
			t.Errorf("%s: due at %d, want %d", test.name, got, test.want)
		}
	}
}

// An activity that takes every turn gets its share, apart from its burst and its last turn.
func TestShare_BoundsAGreedyActivity(t *testing.T) {
	const start, length, mostCost = 1_000_000, 1_000_000, 100
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	for range 100 {
		share := Share{Parts: 2 + random.Int64N(200), Burst: random.Int64N(start)}
		var due, spent int64
		for now := int64(start); now < start+length; now = max(now, due) {
			cost := 1 + random.Int64N(mostCost)
			due = share.Next(due, now, cost)
			spent += cost
			now += cost
		}

		if least, most := share.Of(length), share.Of(length+share.Burst)+mostCost; spent < least || spent > most {
			t.Fatalf("%+v: spent %d, want %d to %d", share, spent, least, most)
		}
	}
}
