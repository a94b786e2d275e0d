package syscall

// This file lets a read-only mapping travel as its file.
//
// Home maps the file into a range of addresses that every process has reserved, and each member that shares
// home's files maps it at the same address. The kernel then shows them all the same pages. A member that is
// apart has nothing there, so an access faults, and is refused.
//
// Home keeps the file open for the members, as a path only. To close any other descriptor would release the
// program's locks on the file.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

const (
	dgOnlyPath = 0x200000 // O_PATH

	// dgMostMappings bounds the descriptors that home keeps open. Further mappings stay in its process.
	dgMostMappings = 64
)

// The numbers of the Change "Mmap". "Munmap" has the first two.
const (
	dgMapStart = iota
	dgMapSize
	dgMapOffset
	dgMapProcess // home's, as the kernel numbers them
	dgMapFile    // home's descriptor, or -1 for a mapping of zeroes
	dgMapDevice
	dgMapInode
)

// dgMapped is what home knows. It is used within member.ChangeMappings only.
var dgMapped struct {
	used uintptr // of the range; no address is given out twice
	live []*member.Change
}

func dgPagesOf(size uintptr) uintptr {
	page := uintptr(Getpagesize())
	return (size + page - 1) &^ (page - 1)
}

func dgInMappings(address uintptr) bool {
	return runtime.DGInMappings(*(*unsafe.Pointer)(unsafe.Pointer(&address)))
}

// mapMemory is mmap.
func (c *dgSyscall) mapMemory() (uintptr, Errno) {
	const plainFlags = MAP_SHARED | MAP_PRIVATE | MAP_ANON | MAP_POPULATE | MAP_NORESERVE

	hint, size, protection, flags, fd := c.numbers[0], c.numbers[1], c.numbers[2], c.numbers[3], int(int32(c.numbers[4]))
	if flags&MAP_ANON != 0 {
		fd = -1
	}

	var status Stat_t
	if fd >= 0 && !member.Apart && Fstat(fd, &status) == nil {
		member.BeforeMapping(member.FileID{Device: status.Dev, Inode: status.Ino})
	}

	switch {
	case DGIsOfHome(fd):
		return c.refuse()
	case flags&MAP_FIXED != 0:
		return c.changeMemory()
	case hint == 0 && protection == PROT_READ && flags&^plainFlags == 0 && runtime.DGHasMappings && member.IsHomeOfOthers():
		if start, ok := dgMapEverywhere(size, flags, fd, c.numbers[5]); ok {
			return start, 0
		}
	}
	return c.runHere()
}

// dgMapEverywhere reports false if the mapping cannot travel. It may be one that fails anyway.
func dgMapEverywhere(size, flags uintptr, fd int, offset uintptr) (start uintptr, ok bool) {
	var status Stat_t
	path := -1
	if flags&MAP_ANON == 0 {
		if Fstat(fd, &status) != nil || status.Mode&S_IFMT != S_IFREG {
			return 0, false
		}
		if path = dgReopen("self", fd, dgOnlyPath); path < 0 {
			return 0, false
		}
	}

	change := &member.Change{Function: "Mmap", Numbers: []int{0, int(dgPagesOf(size)), int(offset), Getpid(), path, int(status.Dev), int(status.Ino)}}
	member.ChangeMappings(func() *member.Change {
		start = runtime.DGMappingsStart + dgMapped.used
		if len(dgMapped.live) == dgMostMappings || size == 0 || size >= runtime.DGMappingsEnd-start {
			return nil
		}
		if ok = dgMapAt(start, size, flags, fd, offset); !ok {
			return nil
		}

		dgMapped.used += dgPagesOf(size)
		dgMapped.live = append(dgMapped.live, change)
		change.Numbers[dgMapStart] = int(start)
		return change
	})

	if !ok && path >= 0 {
		Close(path)
	}
	return start, ok
}

// dgMapAt maps a file over reserved addresses. They stay reserved if that fails.
func dgMapAt(start, size, flags uintptr, fd int, offset uintptr) bool {
	_, _, err := Syscall6(SYS_MMAP|dgJudged, start, size, PROT_READ, flags|MAP_FIXED, uintptr(fd), offset)
	if err != 0 {
		dgReserveAgain(start, size)
	}
	return err == 0
}

func dgReserveAgain(start, size uintptr) Errno {
	_, _, err := Syscall6(SYS_MMAP|dgJudged, start, size, PROT_NONE, MAP_ANON|MAP_PRIVATE|MAP_NORESERVE|MAP_FIXED, ^uintptr(0), 0)
	return err
}

// unmapMemory is munmap.
func (c *dgSyscall) unmapMemory() (uintptr, Errno) {
	start, size := c.numbers[0], c.numbers[1]
	if !dgInMappings(start) {
		return 0, dgUnmapHere(start, size)
	}

	var err Errno
	member.AtHome(func() {
		member.ChangeMappings(func() *member.Change {
			member.SaveKeys(start, dgPagesOf(size))
			if err = dgReserveAgain(start, size); err != 0 {
				return nil
			}
			return dgWithdraw(start, size, "Munmap")
		})
	})
	return 0, err
}

// dgUnmapHere unmaps memory that only this process has.
func dgUnmapHere(start, size uintptr) (err Errno) {
	member.Exclusively(func() {
		member.SaveKeys(start, dgPagesOf(size))
		_, _, err = Syscall(SYS_MUNMAP|dgJudged, start, size, 0)
	})
	return err
}

// changeMemory is a call after which mapped memory may differ from its file. Then only home can have it.
func (c *dgSyscall) changeMemory() (uintptr, Errno) {
	isHarmless := c.rule.trap == SYS_MPROTECT && c.numbers[2] == PROT_READ
	if start := c.numbers[0]; dgInMappings(start) && isHarmless {
		c.requireHome()
	} else {
		c.keepAtHome(start, c.numbers[1])
	}
	return c.runHere()
}

// remapMemory is mremap, which may also replace the memory at its destination.
func (c *dgSyscall) remapMemory() (uintptr, Errno) {
	const toFixedAddress, keepsSource = 2, 4 // MREMAP_FIXED and MREMAP_DONTUNMAP

	start, size, newSize, flags := c.numbers[0], dgPagesOf(c.numbers[1]), dgPagesOf(c.numbers[2]), c.numbers[3]
	if flags&toFixedAddress != 0 {
		c.keepAtHome(c.numbers[4], newSize)
	}
	c.keepAtHome(start, size)
	newStart, err := c.runHere()

	// Neither the heap nor the kernel may get the addresses that have become free.
	switch {
	case err != 0 || !dgInMappings(start) || flags&keepsSource != 0:
	case newStart != start:
		dgReserveAgain(start, size)
	case newSize < size:
		dgReserveAgain(start+newSize, size-newSize)
	}
	return newStart, err
}

func (c *dgSyscall) requireHome() {
	member.RequireHome("the system call " + c.rule.name + " on the mapped memory")
}

// keepAtHome takes a range out of the members, if it belongs to the mappings that they have.
func (c *dgSyscall) keepAtHome(start, size uintptr) {
	if dgInMappings(start) {
		c.requireHome()
		member.ChangeMappings(func() *member.Change { return dgWithdraw(start, size, "Mprotect") })
	}
}

// dgWithdraw forgets the mappings that lie within a range, and returns the change that takes the range out
// of the members.
func dgWithdraw(start, size uintptr, function string) *member.Change {
	low, high := int(start), int(start+dgPagesOf(size))
	kept := dgMapped.live[:0]
	for _, mapping := range dgMapped.live {
		if n := mapping.Numbers; n[dgMapStart] < low || n[dgMapStart]+n[dgMapSize] > high {
			kept = append(kept, mapping)
		} else if n[dgMapFile] >= 0 {
			Close(n[dgMapFile])
		}
	}
	dgMapped.live = kept
	return &member.Change{Function: function, Numbers: []int{low, high - low}}
}

// dgWritesMapping reports whether a member is about to hand mapped memory to the kernel, which would answer
// with an error where the member has none.
//
//go:nosplit
func dgWritesMapping(trap, a2 uintptr) bool {
	return a2-runtime.DGMappingsStart < runtime.DGMappingsEnd-runtime.DGMappingsStart && runtime.DGProcess > 1 &&
		(trap == SYS_WRITE || trap == SYS_PWRITE64 || trap == SYS_SENDTO)
}

// dgUnmapsAtHome reports whether Munmap must run at home, whose list of mappings has b.
func dgUnmapsAtHome(b []byte) bool {
	return runtime.DGInMember() && runtime.DGInMappings(unsafe.Pointer(unsafe.SliceData(b)))
}

func dgUnmapAtHome(b []byte) (err error) {
	member.AtHome(func() { err = Munmap(b) })
	return err
}

// dgFollowMapping repeats in a member what home has done. It cannot fail: where the member has no mapping,
// an access faults and is refused. Home may even have closed the file by now.
func dgFollowMapping(c *member.Change) {
	n := c.Numbers
	start, size := uintptr(n[dgMapStart]), uintptr(n[dgMapSize])
	switch {
	case !runtime.DGHasMappings:
	case c.Function != "Mmap":
		member.SaveKeys(start, size)
		dgReserveAgain(start, size)
	case n[dgMapFile] < 0:
		dgMapAt(start, size, MAP_ANON|MAP_PRIVATE, -1, 0)
	case !member.Apart:
		if own, ok := dgOpenOwn(dgDecimal(n[dgMapProcess]), n[dgMapFile], dgFileID{uint64(n[dgMapDevice]), uint64(n[dgMapInode])}); ok {
			dgMapAt(start, size, MAP_SHARED, own.fd, uintptr(n[dgMapOffset]))
			own.close()
		}
	}
}
