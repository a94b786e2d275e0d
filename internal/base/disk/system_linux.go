package disk

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// residency bounds the mapped pages that count as the process's memory. It asks the kernel how many
// there are, because one access may map anything from nothing to megabytes.
type residency struct {
	statm    *os.File // nil without /proc
	accesses atomic.Uint32
	floor    atomic.Int64 // the least of fileBytes since the last trim
}

func (r *residency) open() {
	r.statm, _ = os.Open("/proc/self/statm")
	r.floor.Store(r.fileBytes())
}

func (r *residency) close() { _ = r.statm.Close() }

// due counts an access, and reports whether it is time for trim.
func (r *residency) due() bool { return r.accesses.Add(1)%64 == 0 }

// fileBytes returns the resident bytes of all files that the process maps, or zero if unknown.
func (r *residency) fileBytes() int64 {
	var line [128]byte
	n, _ := r.statm.ReadAt(line[:], 0)
	fields := bytes.Fields(line[:n])
	if len(fields) < 3 {
		return 0
	}

	pages, _ := strconv.ParseInt(string(fields[2]), 10, 64)
	return pages * int64(os.Getpagesize())
}

// trim gives up the pages of a mapping if they are too many. The mapping must not move meanwhile.
func (r *residency) trim(address uintptr, size int64) {
	if size <= residentLimit {
		return
	}
	if now, floor := r.fileBytes(), r.floor.Load(); now != 0 && now < floor+residentLimit {
		r.floor.CompareAndSwap(floor, min(floor, now))
		return
	}

	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, address, uintptr(size), syscall.MADV_DONTNEED)
	r.floor.Store(r.fileBytes())
}

// watch trims a mapping in the background until stop is called.
func (r *residency) watch(address uintptr, size int64) (stop func()) {
	done := make(chan struct{})
	go func() {
		ticker := time.NewTicker(time.Millisecond)
		defer ticker.Stop()

		for {
			select {
			case <-ticker.C:
				r.trim(address, size)
			case <-done:
				return
			}
		}
	}()
	return func() { done <- struct{}{} }
}

// reserve has the file system set blocks aside for a part of file.
func reserve(file *os.File, offset, length int64) error {
	const keepSize = 1
	return syscall.Fallocate(int(file.Fd()), keepSize, offset, length)
}

// release gives the blocks of a part of file back to the file system, if that can take them.
func release(file *os.File, offset, length int64) {
	const keepSize, punchHole = 1, 2
	_ = syscall.Fallocate(int(file.Fd()), keepSize|punchHole, offset, length)
}

// readOrYield fills p from the kernel's cache and reports true, or else lets other goroutines run
// while the kernel fetches the data. A plain read is over before Go gives its processor to another
// goroutine, so few of those overlap.
func readOrYield(file *os.File, p []byte, offset int64) bool {
	var preadv2 uintptr
	switch runtime.GOARCH {
	case "amd64":
		preadv2 = 327
	case "arm64":
		preadv2 = 286
	default:
		return false
	}

	const noWait = 8
	vector := syscall.Iovec{Base: &p[0]}
	vector.SetLen(len(p))
	n, _, errno := syscall.Syscall6(preadv2, file.Fd(), uintptr(unsafe.Pointer(&vector)), 1, uintptr(offset), 0, noWait)
	if errno == syscall.EAGAIN {
		runtime.Gosched()
	}
	return errno == 0 && int(n) == len(p)
}

// readAhead begins to read a part of file into the kernel's cache.
func readAhead(file *os.File, offset, length int64) {
	if strconv.IntSize == 64 { // elsewhere the offset takes two arguments
		_, _, _ = syscall.Syscall(syscall.SYS_READAHEAD, file.Fd(), uintptr(offset), uintptr(length))
	}
}

// writableDisk reports whether files can be made in dir, and would not be held in memory.
func writableDisk(dir string) bool {
	const tmpfs, writable = 0x01021994, 2

	var fs syscall.Statfs_t
	return syscall.Statfs(dir, &fs) == nil && fs.Type != tmpfs && syscall.Access(dir, writable) == nil
}
