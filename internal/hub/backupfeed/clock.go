package backupfeed

import (
	"context"
	"log/slog"
	"time"
)

// ClockSlack is how far a clock may fall without making the times of records doubtful, as it may in a failover.
const ClockSlack = 2 * time.Second

// WatchClock notes when this hub's clock is corrected, until ctx ends. A backup that is down meanwhile cannot tell from
// the records that their times were wrong, unless the times decrease.
func (s *Server) WatchClock(ctx context.Context, logger *slog.Logger) {
	ticker := time.NewTicker(ClockSlack / 4)
	defer ticker.Stop()

	var watch clockWatch
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		now := time.Now()
		step := now.Round(0).Sub(last.Round(0)) - now.Sub(last) // by the wall clock, less by the monotonic clock
		last = now
		if watch.isCorrection(step) {
			s.clockSetTo.Store(now.UnixNano())
			logger.Warn("the machine's clock was changed; earlier records may have wrong times", "by", step.Round(time.Second))
		}
	}
}

// A clockWatch judges the steps of a wall clock.
type clockWatch struct{ isSetBack bool }

// isCorrection reports whether a step may end a period of wrong times. A step ahead counts only after a step back,
// because a machine that was suspended makes one too.
func (w *clockWatch) isCorrection(step time.Duration) bool {
	if step.Abs() <= ClockSlack {
		return false
	}
	wasSetBack := w.isSetBack
	w.isSetBack = step < 0
	return w.isSetBack || wasSetBack
}
