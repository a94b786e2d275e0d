package backoff

import (
	"math"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
)

func TestPolicy_Ceiling(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		p       Policy
		attempt int
		want    time.Duration
	}{
		{Policy{}, 0, 50 * ms},
		{Policy{}, 7, 3200 * ms},
		{Policy{}, 8, 5 * time.Second},
		{Policy{}, math.MaxInt, 5 * time.Second},
		{Policy{First: 1}, 1, ms},
		{Policy{First: time.Minute}, 20, 100 * time.Minute},
		{Policy{First: time.Second, Growth: 1.5}, 3, 2250 * ms},
		{Policy{First: time.Second, Growth: 1}, math.MaxInt, time.Second},
		{Policy{Longest: 10 * ms}, 1, 10 * ms},
		{Policy{First: maxDuration, Growth: math.MaxFloat64}, 99, maxDuration},
	} {
		if got := c.p.Ceiling(c.attempt); got != c.want {
			t.Errorf("%+v after attempt %d: %v, want %v", c.p, c.attempt, got, c.want)
		}

		r := binenc.NewReader(c.p.Append(nil))
		if got := Read(&r); got != c.p || !r.End() {
			t.Errorf("%+v is read as %+v", c.p, got)
		}
	}
}
