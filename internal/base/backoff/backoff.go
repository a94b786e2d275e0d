// Package backoff computes the pauses between the attempts of steps, calls and tasks.
//
//	p := backoff.Policy{First: time.Second, Total: time.Hour}
//	if p.Allows(retries, attempt) && !p.Expired(elapsed, retryAfter) {
//		pause := p.Clamp(backoff.Spread(p.Ceiling(attempt), random), elapsed)
//	}
//
// The replicas of the ledger use it, so equal arguments give equal results on all machines.
package backoff

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/durations"
)

// Policy is distgear.Backoff. The zero value has the defaults.
type Policy struct {
	First   time.Duration
	Growth  float64
	Longest time.Duration
	Total   time.Duration
}

// The defaults of a Policy. That of Longest is a multiple of First.
const (
	defaultFirst      = 50 * time.Millisecond
	defaultGrowth     = 2
	defaultMaxBackoff = 5 * time.Second
	longestPerFirst   = defaultMaxBackoff / defaultFirst
)

// maxDuration limits the durations of a Policy, so that no time overflows.
const maxDuration = 36_600 * 24 * time.Hour

// IsZero reports whether no field is set.
func (p Policy) IsZero() bool { return p == Policy{} }

// Check returns an error that names each field that is out of range.
func (p Policy) Check() error {
	var growth, order error
	if p.Growth != 0 && (!(p.Growth >= 1) || math.IsInf(p.Growth, 0)) { // also NaN
		growth = fmt.Errorf("its Backoff.Growth %v is not a finite number of at least 1", p.Growth)
	}
	if p.Longest > 0 && p.Longest < p.First {
		order = fmt.Errorf("its Backoff.Longest %v is shorter than Backoff.First %v", p.Longest, p.First)
	}

	return errors.Join(
		durations.Check("its Backoff.First", p.First, maxDuration),
		growth,
		durations.Check("its Backoff.Longest", p.Longest, maxDuration),
		order,
		durations.Check("its Backoff.Total", p.Total, maxDuration),
	)
}

// Allows reports whether an action's Retries allow another attempt after the given one, counted from 1.
// With a Total and no Retries, only the time ends the attempts.
func (p Policy) Allows(retries, attempt int) bool {
	return attempt <= retries || retries == 0 && p.Total > 0
}

// Expired reports whether Total forbids another attempt. elapsed is the time since the first attempt began, and
// retryAfter the pause that the action has asked for. The answer does not depend on the jitter.
func (p Policy) Expired(elapsed, retryAfter time.Duration) bool {
	rest := p.Total - max(elapsed, 0)
	return p.Total > 0 && (rest <= 0 || retryAfter > rest)
}

// Clamp shortens a pause, so that the last attempt begins when Total is over.
func (p Policy) Clamp(pause, elapsed time.Duration) time.Duration {
	if p.Total == 0 {
		return pause
	}
	return max(min(pause, p.Total-max(elapsed, 0)), 0)
}

// Ceiling returns the pause after an attempt, counted from 1, without jitter. It is in whole milliseconds, and at
// least one.
func (p Policy) Ceiling(attempt int) time.Duration {
	first := cmp.Or(p.First, defaultFirst)
	longest := cmp.Or(p.Longest, min(first, maxDuration/longestPerFirst)*longestPerFirst) //nolint:durationcheck // longestPerFirst is a ratio
	if p.Longest == 0 {
		longest = max(longest, first)
	}

	// The power is computed by squaring. math.Pow may round differently on different processors, and a product does not.
	pause, factor := float64(durations.Millis(first)), cmp.Or(p.Growth, defaultGrowth)
	for n := attempt - 1; n > 0; n >>= 1 {
		if n&1 != 0 {
			pause *= factor
		}
		factor *= factor
	}
	return durations.FromMillis(int64(min(pause, float64(durations.Millis(longest)))))
}

// Spread returns a pause from half of ceiling up to ceiling, in whole milliseconds, chosen by a random number. It
// keeps attempts that have failed together from coming back together.
func Spread(ceiling time.Duration, random uint64) time.Duration {
	ms := durations.Millis(ceiling)
	return durations.FromMillis(max(ms/2+int64(random%uint64(ms-ms/2+1)), 1))
}

// Append appends the encoded policy.
func (p Policy) Append(b []byte) []byte {
	for _, v := range [...]uint64{uint64(p.First), math.Float64bits(p.Growth), uint64(p.Longest), uint64(p.Total)} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// Read reads what Append wrote. A policy that Check refuses makes r fail.
func Read(r *binenc.Reader) Policy {
	p := Policy{
		First: time.Duration(r.Uvarint()), Growth: math.Float64frombits(r.Uvarint()),
		Longest: time.Duration(r.Uvarint()), Total: time.Duration(r.Uvarint()),
	}
	if p.Check() != nil {
		r.Fail()
		return Policy{}
	}
	return p
}
