// Package durations converts between time.Duration and the whole milliseconds that the wire, the ledger
// and its machines count in.
//
//	err := durations.Check("Timeout", timeout, durations.Max32)
//	c.Run = durations.Millis32(timeout)     // at the sender
//	d := durations.FromMillis(int64(c.Run)) // at the receiver
//
// Conversions round up to a millisecond, so no wait ends early and no positive duration becomes
// zero. They saturate and never overflow. To refuse a user's duration that is too long, call Check
// first.
package durations

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// units maps spelled-out units to those of time.ParseDuration.
var units = []struct{ long, short string }{
	{"seconds", "s"}, {"second", "s"}, {"secs", "s"}, {"sec", "s"},
	{"minutes", "m"}, {"minute", "m"}, {"mins", "m"}, {"min", "m"},
}

// Parse parses a duration as people write it: "5s", "5 s" or "5 seconds". A bare number means
// seconds.
func Parse(text string) (time.Duration, error) {
	s := strings.ToLower(strings.Join(strings.Fields(text), ""))
	if n, err := strconv.ParseFloat(s, 64); err == nil && math.Abs(n) < math.MaxInt32 {
		return time.Duration(n * float64(time.Second)), nil
	}

	for _, u := range units {
		if number, ok := strings.CutSuffix(s, u.long); ok {
			s = number + u.short
			break
		}
	}

	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration: want 5s, 500ms or 1m", text)
	}
	return d, nil
}

// Max32 is the longest duration whose milliseconds fit in 32 bits: 49 days.
const Max32 = math.MaxUint32 * time.Millisecond

// Longest is the longest Duration in whole ms: 292 years.
const Longest = time.Duration(math.MaxInt64 / int64(time.Millisecond) * int64(time.Millisecond))

// Millis returns d in milliseconds, rounded up. A negative d yields zero.
func Millis(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return int64((d-1)/time.Millisecond) + 1
}

// Millis32 is Millis, saturated to 32 bits.
func Millis32(d time.Duration) uint32 { return uint32(min(Millis(d), math.MaxUint32)) }

// RunLimit converts a command's timeout for the wire, where zero means no limit. A timeout above
// Max32 also becomes zero: only events have such timeouts, and the handling node knows them itself.
func RunLimit(d time.Duration) uint32 {
	if d > Max32 {
		return 0
	}
	return Millis32(d)
}

// FromMillis converts milliseconds to a Duration.
func FromMillis(ms int64) time.Duration {
	const limit = int64(Longest / time.Millisecond)
	return time.Duration(min(max(ms, -limit), limit)) * time.Millisecond
}

// Sum adds durations for a wait that begins now. It returns zero, meaning no limit, if the end of
// the wait might not fit in an int64 of nanoseconds since 1970.
func Sum(ds ...time.Duration) time.Duration {
	const limit = 200 * 365 * 24 * time.Hour
	var sum time.Duration
	for _, d := range ds {
		if d > limit-sum {
			return 0
		}
		sum += d
	}
	return sum
}

// UnixMillis returns t in milliseconds since 1970, rounded up.
func UnixMillis(t time.Time) int64 { return t.Add(time.Millisecond - 1).UnixMilli() }

// UnixNanos returns t in nanoseconds since 1970. Unlike t.UnixNano it saturates, in the years 1677
// and 2262.
func UnixNanos(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) }

// Check returns an error if d is negative or exceeds limit. name is the user's term for d.
func Check(name string, d, limit time.Duration) error {
	switch {
	case d < 0:
		return fmt.Errorf("%s %v is negative", name, d)
	case d > limit:
		return fmt.Errorf("%s %v is too long: at most %v (%d days)", name, d, limit.Truncate(time.Hour), limit/(24*time.Hour))
	}
	return nil
}
