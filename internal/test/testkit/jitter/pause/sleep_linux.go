package pause

import (
	"syscall"
	"time"
)

// sleep blocks the thread. time.Sleep would use the clock of testing/synctest, which stands still
// while a goroutine waits for a mutex.
func sleep(d time.Duration) {
	length := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&length, nil) // a signal only shortens the pause
}
