package fault

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// longDelayPrefix begins an entry of an error's chain that carries a delay too long for AfterMS.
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

// errSnoozed is the leaf of a snooze. Its identity in the chain tells a snooze from a RetryAfter, for which older
// nodes take it. So its text is part of the wire format.
var (
	errSnoozed     = errors.New("distgear: snoozed")
	snoozeIdentity = identity(errSnoozed)
)

// Snooze returns the error of an attempt that asks for another one after d, and does not count.
func Snooze(d time.Duration) error {
	return Marked(errSnoozed, Mark{Clean: true, After: max(d, time.Millisecond)})
}

// IsSnooze reports whether an attempt has ended with a snooze.
func IsSnooze(r *wire.Report) bool {
	e := r.Error
	return r.Outcome == wire.Clean && e != nil && e.Flags&Permanent == 0 && slices.Contains(e.Chain, snoozeIdentity)
}
