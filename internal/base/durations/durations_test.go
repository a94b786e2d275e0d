package durations_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/test/testkit"
)

// samples returns the durations at the edges, and random ones of every size.
func samples(t *testing.T) []time.Duration {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	ds := []time.Duration{0, 1, time.Millisecond - 1, time.Millisecond, time.Millisecond + 1, durations.Max32 - 1, durations.Max32, durations.Max32 + 1, durations.Longest, math.MaxInt64, -1, math.MinInt64}
	for range 1000 {
		ds = append(ds, time.Duration(r.Int64()>>r.IntN(63)))
	}
	return ds
}

func TestThereAndBack(t *testing.T) {
	for _, d := range samples(t) {
		back := durations.FromMillis(durations.Millis(d))
		if d <= 0 && back != 0 || d > 0 && d <= durations.Longest && (back < d || back-d >= time.Millisecond) || d > durations.Longest && back != durations.Longest {
			t.Errorf("%d ns are %d ns when they come back", d, back)
		}
		short := durations.FromMillis(int64(durations.Millis32(d)))
		if durations.Check("d", d, durations.Max32) == nil && short != back || short > durations.Max32 {
			t.Errorf("%d ns are %d ns when 32 bits have kept them", d, short)
		}
	}
	for _, d := range samples(t) {
		if sum := durations.Sum(max(d, 0), time.Hour); sum != 0 && (sum != max(d, 0)+time.Hour || time.Now().UnixNano()+int64(sum) < 0) || sum == 0 && d < 100*365*24*time.Hour {
			t.Errorf("%v and an hour are %v", d, sum)
		}
	}
	if durations.FromMillis(math.MaxInt64) != durations.Longest || durations.FromMillis(math.MinInt64) != -durations.Longest {
		t.Error("more ms than a Duration has")
	}
}
