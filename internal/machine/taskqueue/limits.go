package taskqueue

import (
	"cmp"
	"math"
)

// Limits are the limits of an executor. Zero means none, unless the field says otherwise. Hubs show
// them as JSON: the names and the order of the fields are part of it.
type Limits struct {
	Capacity    int   // tasks that have not ended; further submissions wait or are refused
	Rate        int64 // attempts that are leased per 1000 s, including those whose lease is returned
	Burst       int   // attempts that may start at once after an idle time; 0: as many as in a tenth of a second, at least 1
	Running     int   // attempts at once, including those that wait at a worker
	KeyRate     int64 // as Rate, for each key
	KeyRunning  int   // as Running, for each key
	RateCost    int64 // what an attempt takes of Rate, so that a rate need not be whole: see RateAndCost; 0: attemptCost
	KeyRateCost int64 // as RateCost, of KeyRate
	Sticky      bool  // tasks of a key go to the worker that had the last one, while it works
	Retain      int64 // how long results are kept, ms; 0: 60 000
	MaxRetained int   // ended tasks in memory: see retention.go; 0: 100 000
	MaxLosses   int   // workers that may be lost with a task before it is parked; 0: 3

	// RetainFailed is how long tasks that have failed for good are kept, in ms. The Keeper applies it, and decides
	// what 0 means.
	RetainFailed int64 `json:",omitempty"`
}

// What zero means in Limits.
const (
	defaultRetain      = 60_000
	defaultMaxRetained = 100_000
	defaultMaxLosses   = 3
)

// A rate is a number of attempts per 1000 s. A bucket with the rate r regains r units each ms, so
// that a whole attempt takes attemptCost units.
const attemptCost = 1_000_000

// The bounds of rates and bursts. With them, a bucket's arithmetic cannot overflow.
const (
	maxRate  = math.MaxInt64 / attemptCost / 2
	maxBurst = 1 << 32
)

// RateAndCost returns the Rate and RateCost of Limits for a number of attempts per 1000 s that is
// at least 1 and need not be whole.
func RateAndCost(perThousandSeconds float64) (rate, cost int64) {
	rate = int64(perThousandSeconds)
	cost = int64(math.Round(attemptCost * float64(rate) / perThousandSeconds))
	if cost == attemptCost {
		cost = 0
	}
	return rate, cost
}

// clamped returns l with each field within its bounds.
func (l Limits) clamped() Limits {
	for _, p := range []*int{&l.Capacity, &l.Burst, &l.Running, &l.KeyRunning, &l.MaxRetained, &l.MaxLosses} {
		*p = max(*p, 0)
	}
	l.Burst = min(l.Burst, maxBurst)
	l.Rate = clamp(l.Rate, maxRate)
	l.KeyRate = clamp(l.KeyRate, maxRate)
	l.RateCost = clamp(l.RateCost, attemptCost)
	l.KeyRateCost = clamp(l.KeyRateCost, attemptCost)
	l.Retain = clamp(l.Retain, MaxTime)
	l.RetainFailed = clamp(l.RetainFailed, MaxTime)
	return l
}

// clamp returns the number from 0 to most that is nearest to v.
func clamp(v, most int64) int64 { return min(max(v, 0), most) }

func (l *Limits) retain() int64 { return cmp.Or(l.Retain, defaultRetain) }

func (l *Limits) maxRetained() int { return cmp.Or(l.MaxRetained, defaultMaxRetained) }

// maxLosses is at most 255, as Task.losses is.
func (l *Limits) maxLosses() int { return min(cmp.Or(l.MaxLosses, defaultMaxLosses), math.MaxUint8) }

// bucket counts what attempts have taken of a rate. The zero value is full: nothing was taken.
type bucket struct {
	used int64 // units that were taken and not regained
	at   int64 // the time at which used was right, ms
}

// burstOf returns how many attempts may start at once.
func burstOf(rate int64, configured int) int64 {
	if configured > 0 {
		return int64(configured)
	}
	return min(max(rate/10_000, 1), maxBurst)
}

// costOf returns the units that an attempt takes, given RateCost or KeyRateCost.
func costOf(configured int64) int64 { return cmp.Or(configured, attemptCost) }

// regain adds what the bucket has regained until now.
func (b *bucket) regain(now, rate int64) {
	passed := now - b.at
	if passed <= 0 {
		return
	}

	// Compare times first: passed*rate may overflow.
	if passed > b.used/rate {
		b.used = 0
	} else {
		b.used -= passed * rate
	}
	b.at = now
}

// wait returns how long it takes until another attempt may start, in ms; 0: it may start now.
func (b *bucket) wait(now, rate, cost, burst int64) int64 {
	if rate == 0 {
		return 0
	}
	b.regain(now, rate)
	missing := b.used + (1-burst)*costOf(cost)
	if missing <= 0 {
		return 0
	}
	return (missing + rate - 1) / rate
}

// take takes an attempt's cost.
func (b *bucket) take(now, rate, cost int64) {
	if rate == 0 {
		return
	}
	b.regain(now, rate)
	b.used += costOf(cost)
}

// fullAt returns when the bucket will be full if nothing more is taken.
func (b *bucket) fullAt(now, rate int64) int64 {
	if rate == 0 {
		return now
	}
	b.regain(now, rate)
	return now + (b.used+rate-1)/rate
}

// addTime returns at + d, at most MaxTime. Neither is negative.
func addTime(at, d int64) int64 {
	if d > MaxTime-at {
		return MaxTime
	}
	return at + d
}
