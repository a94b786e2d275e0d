package continuous

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
)

func TestReadWriterClock_CorrectedSinceTheLastReading(t *testing.T) {
	const hour = int64(time.Hour)
	h := head{Clocks: clocks{Writer: 2 * hour}}
	if err := h.readWriterClock(backupfeed.Position{Time: 3 * hour, Clock: backupfeed.ClockChange{SetTo: hour, DoubtfulFrom: hour}}); err != nil {
		t.Errorf("a correction before the last reading ends the history: %v", err)
	}
	if err := h.readWriterClock(backupfeed.Position{Time: 5 * hour, Clock: backupfeed.ClockChange{SetTo: 4 * hour, DoubtfulFrom: hour}}); !errors.Is(err, clockFall(hour)) {
		t.Errorf("after a correction that the backup has not seen: %v", err)
	}
}
