//go:build !linux && !darwin && !freebsd

package broker

// FreeBytes returns false: the free space is unknown on this system.
func FreeBytes(string) (int64, bool) { return 0, false }
