package span_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/span"
)

// durations are those at the edges, and random ones of every size.
func durations(t *testing.T) []time.Duration {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	ds := []time.Duration{0, 1, time.Millisecond - 1, time.Millisecond, time.Millisecond + 1, span.Max32 - 1, span.Max32, span.Max32 + 1, span.Longest, math.MaxInt64, -1, math.MinInt64}
	for range 1000 {
		ds = append(ds, time.Duration(r.Int64()>>r.IntN(63)))
	}
	return ds
}

func TestThereAndBack(t *testing.T) {
	for _, d := range durations(t) {
		back := span.FromMillis(span.Millis(d))
		if d <= 0 && back != 0 || d > 0 && d <= span.Longest && (back < d || back-d >= time.Millisecond) || d > span.Longest && back != span.Longest {
			t.Errorf("%d ns are %d ns when they come back", d, back)
		}
		short := span.FromMillis(int64(span.Millis32(d)))
		if span.Check("d", d, span.Max32) == nil && short != back || short > span.Max32 {
			t.Errorf("%d ns are %d ns when 32 bits have kept them", d, short)
		}
	}
	for _, d := range durations(t) {
		if sum := span.Sum(max(d, 0), time.Hour); sum != 0 && (sum != max(d, 0)+time.Hour || time.Now().UnixNano()+int64(sum) < 0) || sum == 0 && d < 100*365*24*time.Hour {
			t.Errorf("%v and an hour are %v", d, sum)
		}
	}
	if span.FromMillis(math.MaxInt64) != span.Longest || span.FromMillis(math.MinInt64) != -span.Longest {
		t.Error("more ms than a Duration has")
	}
}
