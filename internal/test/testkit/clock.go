package testkit

import (
	"os"
	"testing"
	"time"
)

// Elapse lets at least d pass. It is for a test whose subject is that time passes, such as a lease
// that must outlast it. A test that waits for something to happen uses Eventually or Receive.
func Elapse(d time.Duration) { time.Sleep(d) }

// Measured logs how long something took whose time the documentation states. The limit is judged
// only with DISTGEAR_TIMED=1, which `make soak` sets: a busy machine can exceed any limit.
func Measured(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	if took > limit && os.Getenv("DISTGEAR_TIMED") == "1" {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
		return
	}
	t.Logf("%s took %v", what, took)
}
