package fault

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/durations"
	"github.com/distgear/distgear/internal/transport/wire"
)

// longDelayPrefix begins an entry of an error's chain that carries a delay too long for AfterMS.
// Older nodes take the entry for a sentinel that matches nothing.
const longDelayPrefix = "distgear after ms:"

// RetryAfter returns the delay before the next attempt that the handler asked for, or zero.
func RetryAfter(w *wire.Error) time.Duration {
	if w == nil {
		return 0
	}

	ms := int64(w.AfterMS)
	if ms == math.MaxUint32 {
		for _, id := range w.Chain {
			if text, ok := strings.CutPrefix(id, longDelayPrefix); ok {
				if long, err := strconv.ParseInt(text, 10, 64); err == nil {
					ms = max(ms, long)
				}
			}
		}
	}
	return durations.FromMillis(ms)
}

// setRetryAfter stores in w the delay that RetryAfter returns.
func setRetryAfter(w *wire.Error, d time.Duration) {
	if w.AfterMS = durations.Millis32(d); w.AfterMS == math.MaxUint32 {
		w.Chain = append(w.Chain, longDelayPrefix+strconv.FormatInt(durations.Millis(d), 10))
	}
}
