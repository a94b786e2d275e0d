//go:build !linux && !darwin && !freebsd

package broker

// freeBytes returns false: the free space is unknown on this system.
func freeBytes(string) (int64, bool) { return 0, false }
