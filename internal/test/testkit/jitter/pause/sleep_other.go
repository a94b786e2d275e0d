//go:build !linux

package pause

import (
	"runtime"
	"time"
)

// sleep yields the processor once for each microsecond of d. It counts turns, because the clock of
// testing/synctest stands still while a goroutine runs.
func sleep(d time.Duration) {
	for range d.Microseconds() {
		runtime.Gosched()
	}
}
