//go:build linux || darwin || freebsd

package broker

import "syscall"

// FreeBytes returns the free space on the disk of a directory, and whether it is known.
func FreeBytes(dir string) (int64, bool) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return 0, false
	}
	return int64(fs.Bavail) * int64(fs.Bsize), true //nolint:unconvert // the types differ by system
}
