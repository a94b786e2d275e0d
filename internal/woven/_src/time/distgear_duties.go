package time

// DGAfterFunc is AfterFunc for a statement in inherit:.
func DGAfterFunc(site string, d Duration, f func()) *Timer { return AfterFunc(d, f) }

// DGAfterFuncForGood is DGAfterFunc for a caller that discards the timer.
func DGAfterFuncForGood(site string, d Duration, f func()) { AfterFunc(d, f) }

// DGNewTimer is NewTimer for a statement in inherit:.
func DGNewTimer(site string, d Duration) *Timer { return NewTimer(d) }

// DGNewTicker is NewTicker for a statement in inherit:.
func DGNewTicker(site string, d Duration) *Ticker { return NewTicker(d) }
