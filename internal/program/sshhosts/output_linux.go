package sshhosts

import "syscall"

// readAvailable reads from a descriptor that does not block, and returns 0 if it has nothing.
func readAvailable(fd uintptr, b []byte) int {
	n, _ := syscall.Read(int(fd), b) // an empty pipe is the only cause of an error
	return max(n, 0)
}
