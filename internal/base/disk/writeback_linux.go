//go:build !arm

package disk

import (
	"os"
	"syscall"
)

// writeSlabs has the kernel write some slabs to the disk, and waits for that.
func writeSlabs(file *os.File, offsets []int64) {
	const begin, wait = 2, 4
	for _, step := range []int{begin, wait} {
		for _, offset := range offsets {
			_ = syscall.SyncFileRange(int(file.Fd()), offset, slabSize, step) // the kernel writes them later otherwise
		}
	}
}
