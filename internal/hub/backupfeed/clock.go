package backupfeed

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// ClockSlack is how far a clock may fall without making the times of records doubtful, as it may in a failover.
const ClockSlack = 2 * time.Second

// A ClockChange is a step of a hub's clock that may end a period of wrong times. A backup that is down meanwhile cannot
// see it in the records, unless their times decrease. Times are in ns since 1970.
type ClockChange struct {
	SetTo        int64 `json:"set_to"`        // the first reading after the step
	DoubtfulFrom int64 `json:"doubtful_from"` // records may have got this or a later time wrongly
}

// WatchClock looks for changes of this hub's clock, and logs them, until ctx ends.
func (s *Server) WatchClock(ctx context.Context, logger *slog.Logger) {
	ticker := time.NewTicker(ClockSlack / 4)
	defer ticker.Stop()

	for logged := (ClockChange{}); ; {
		if _, change := s.clock.read(); change != logged {
			logged = change
			logger.Warn("the machine's clock was changed; records may have wrong times", "from", time.Unix(0, change.DoubtfulFrom).UTC())
		}

		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// A clockWatch compares the wall clock with the monotonic clock. The zero value is ready, and is safe for concurrent use.
type clockWatch struct {
	mu      sync.Mutex // a leaf lock
	last    time.Time
	setBack time.Duration // by the latest change; 0: that was a step ahead
	change  ClockChange
}

// read returns the time, and the latest change until then.
func (w *clockWatch) read() (int64, ClockChange) {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	if !w.last.IsZero() {
		w.noteStep(now.UnixNano(), now.Round(0).Sub(w.last.Round(0))-now.Sub(w.last))
	}
	w.last = now
	return now.UnixNano(), w.change
}

// noteStep is called with how much further the wall clock has moved than the monotonic clock.
func (w *clockWatch) noteStep(now int64, step time.Duration) {
	// A machine that was suspended makes a step ahead too, so that counts only if it undoes a step back.
	undoesStepBack := step > ClockSlack && (step-w.setBack).Abs() <= ClockSlack
	switch {
	case step < -ClockSlack:
		w.change, w.setBack = ClockChange{SetTo: now, DoubtfulFrom: now}, -step
	case undoesStepBack:
		w.change.SetTo, w.setBack = now, 0
	}
}
