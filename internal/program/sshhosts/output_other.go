//go:build !linux

package sshhosts

// readAvailable finds nothing: a member needs Linux.
func readAvailable(uintptr, []byte) int { return 0 }
