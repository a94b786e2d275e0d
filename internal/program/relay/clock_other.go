//go:build !linux

package relay

// readMonotonicClock has no reader here: woven programs need Linux.
func readMonotonicClock() int64 { return 0 }
