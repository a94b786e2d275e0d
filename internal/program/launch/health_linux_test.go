package launch

import (
	"strings"
	"testing"
	"time"
)

func TestHealth(t *testing.T) {
	const never = 200
	for name, test := range map[string]struct {
		each        func(*vitals) // second
		interrupted bool
		killedAfter int // seconds
		reason      string
	}{
		"responds":            {each: func(v *vitals) { v.heard++ }, killedAfter: never},
		"has no lease":        {each: func(v *vitals) { v.lease = 0 }, killedAfter: never},
		"stopped briefly":     {each: func(v *vitals) { v.heard++; v.stopped = !v.stopped }, killedAfter: never},
		"waits for room":      {each: func(v *vitals) { v.waitsForRoom = true }, killedAfter: never},
		"shuts down slowly":   {each: func(v *vitals) { v.heard++ }, interrupted: true, killedAfter: never},
		"stopped":             {each: func(v *vitals) { v.stopped = true }, killedAfter: 4, reason: "stopped"},
		"frozen":              {each: func(*vitals) {}, killedAfter: 9, reason: "not responded for 9s"},
		"hangs, with tickers": {each: func(v *vitals) { v.cpu += 5 * time.Millisecond }, killedAfter: 9, reason: "not responded"},
		"computes":            {each: func(v *vitals) { v.cpu += 50 * time.Millisecond }, killedAfter: 90, reason: "not responded"},
		"cut off":             {each: func(v *vitals) { v.heard++; v.cutOff = true }, killedAfter: 4, reason: "without its hub"},
		"cannot shut down":    {each: func(v *vitals) { v.waitsForRoom = true }, interrupted: true, killedAfter: 4, reason: "space"},
	} {
		h := health{interval: time.Second, patience: 3 * time.Second, interrupted: test.interrupted}
		v, seconds, reason := vitals{lease: 9 * time.Second}, 0, ""
		for ; reason == "" && seconds < never; seconds++ {
			test.each(&v)
			reason = h.check(v)
		}
		if seconds != test.killedAfter || !strings.Contains(reason, test.reason) {
			t.Errorf("%s: after %d s: %q", name, seconds, reason)
		}
	}
}
