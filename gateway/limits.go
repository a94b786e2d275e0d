package gateway

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/config/rights"
)

// The limits of a client for which the rights file sets none.
const (
	defaultRate     = 50_000
	defaultRequests = 20_000
	defaultStreams  = 1_000
	defaultHourly   = 16 << 30
)

const (
	maxBodies = 1 << 30 // bytes of one client's requests under way

	// leastCharge is what a small or empty body counts, in bytes: a run is stored all the same.
	leastCharge = 256
)

// accounts has an account for each client of the rights file that has asked within an hour or so.
type accounts struct {
	mu      sync.Mutex // also guards each account
	byName  map[string]*account
	sweptAt time.Time
}

// An account is what one client uses. Except for leave, its methods do nothing for nil.
type account struct {
	mu     *sync.Mutex
	name   string
	limits rights.Limits

	requests, streams, bodies int64 // under way

	// These leak: by the rate each second, and by the hourly limit each hour.
	recentRequests, recentBytes float64
	leakedAt                    time.Time
}

// enter begins a request whose body has at most size bytes. Unless it refuses, leave must follow.
func (as *accounts) enter(c client, size int64) (*account, *problem) {
	as.mu.Lock()
	defer as.mu.Unlock()

	a := as.current(c, time.Now())
	switch {
	case a.requests >= a.limits.Requests:
		return nil, a.overLimit(a.limits.Requests, "requests at a time")
	case a.recentRequests+1 > float64(a.limits.Rate):
		return nil, a.overLimit(a.limits.Rate, "requests per second")
	case a.bodies+size > maxBodies:
		return nil, a.overLimit(maxBodies, "bytes in requests at a time")
	}

	a.recentRequests++
	a.requests++
	a.bodies += size
	return a, nil
}

// current returns the client's account, brought up to date.
func (as *accounts) current(c client, now time.Time) *account {
	if as.byName == nil {
		as.byName = map[string]*account{}
	}
	if now.Sub(as.sweptAt) > time.Hour {
		as.sweptAt = now
		maps.DeleteFunc(as.byName, func(_ string, a *account) bool { return a.requests == 0 && now.Sub(a.leakedAt) > time.Hour })
	}

	a, known := as.byName[c.Name]
	if !known {
		a = &account{mu: &as.mu, name: c.Name, leakedAt: now}
		as.byName[c.Name] = a
	}
	l := c.Limits
	a.limits = rights.Limits{
		Rate: cmp.Or(l.Rate, defaultRate), Requests: cmp.Or(l.Requests, defaultRequests),
		Streams: cmp.Or(l.Streams, defaultStreams), Hourly: cmp.Or(l.Hourly, defaultHourly),
	}

	passed := now.Sub(a.leakedAt)
	a.leakedAt = now
	a.recentRequests = leak(a.recentRequests, a.limits.Rate, passed.Seconds())
	a.recentBytes = leak(a.recentBytes, a.limits.Hourly, passed.Hours())
	return a
}

// leak returns what remains of an amount after some periods. The limit may just have been lowered.
func leak(amount float64, limit int64, periods float64) float64 {
	return max(0, min(amount, float64(limit))-periods*float64(limit))
}

func (a *account) overLimit(limit int64, of string) *problem {
	return refusal(http.StatusTooManyRequests, "over-limit", fmt.Sprintf("%q is limited to %d %s", a.name, limit, of))
}

func (a *account) leave(size int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests--
	a.bodies -= size
}

// charge counts a body against the hourly limit, or refuses it.
func (a *account) charge(size int) *problem {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()

	hourly := a.limits.Hourly
	if int64(size) > hourly { // no wait would help
		return refusal(http.StatusRequestEntityTooLarge, "too-large", fmt.Sprintf("the body has %d bytes, and %q is limited to %d bytes per hour", size, a.name, hourly))
	}

	total := a.recentBytes + float64(max(size, leastCharge))
	if excess := total - float64(hourly); excess > 0 {
		p := a.overLimit(hourly, "bytes per hour")
		p.retryAfter = int(math.Ceil(min(excess/float64(hourly), 1) * time.Hour.Seconds())) // by then the excess has leaked
		p.Detail += fmt.Sprintf(", and can send this request in %s", time.Duration(p.retryAfter)*time.Second)
		return p
	}
	a.recentBytes = total
	return nil
}

// openStream counts a stream. Unless it refuses, closeStream must follow.
func (a *account) openStream() *problem {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.streams >= a.limits.Streams {
		return a.overLimit(a.limits.Streams, "streams")
	}
	a.streams++
	return nil
}

func (a *account) closeStream() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.streams--
}
