package syscall

// This file has the system calls that copies of mapped files need; see member/mapping_copies.go.
//
// The kernel grants a read lease only while no process has the file open for writing, which includes every
// writable mapping. From then on, a process that opens the file for writing or truncates it waits until
// the holder has ended the lease.

import (
	"internal/distgear/member"
	"unsafe"
)

func init() { member.Kernel = dgKernel{} }

// dgKernel implements member.CopyKernel.
type dgKernel struct{}

// A dgLease implements member.Lease.
type dgLease struct {
	dgOwnFile
	offset, size int // of the part of the file that is mapped and exists
}

func (dgKernel) Lease(mapping *member.Change) (lease member.Lease, hindrance string) {
	n := mapping.Numbers
	own, ok := dgOpenOwn("self", n[dgMapFile], dgFileID{uint64(n[dgMapDevice]), uint64(n[dgMapInode])})
	if !ok {
		return nil, "that cannot be opened again"
	}
	if !dgLeasesSeeAllWriters(own.fd) {
		own.close()
		return nil, "whose file system does not report all writers"
	}

	// Home asks for the state of the lease, and wants no signal. Until that is arranged, it gets the one that
	// Go sends to every program anyway.
	fcntl(own.fd, F_SETSIG, int(SIGURG))
	if _, err := fcntl(own.fd, F_SETLEASE, F_RDLCK); err != nil {
		own.close()
		if err == EAGAIN {
			return nil, "that is open for writing"
		}
		return nil, "on which home gets no lease (" + err.Error() + ")"
	}
	fcntl(own.fd, F_SETOWN, 0)

	// Only now is the size settled.
	var status Stat_t
	l := &dgLease{dgOwnFile: own, offset: n[dgMapOffset]}
	if Fstat(own.fd, &status) != nil {
		l.End()
		return nil, "that cannot be read"
	}
	l.size = max(min(int(status.Size)-l.offset, n[dgMapSize]), 0)
	return l, ""
}

// dgLeasesSeeAllWriters reports whether the file can change only through a descriptor that a lease notices.
// That does not hold for network file systems, for a writable mapping on an overlay, or for the descriptor
// that memfd_create returns, whose file has no name.
func dgLeasesSeeAllWriters(fd int) bool {
	const ext4, xfs, btrfs, f2fs, tmpfs = 0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x01021994

	var system Statfs_t
	var status Stat_t
	if Fstatfs(fd, &system) != nil || Fstat(fd, &status) != nil {
		return false
	}
	switch system.Type {
	case ext4, xfs, btrfs, f2fs:
		return true
	case tmpfs:
		return status.Nlink > 0
	}
	return false
}

func (l *dgLease) Size() int { return l.size }

func (l *dgLease) ReadAt(p []byte, offset int) bool {
	for len(p) > 0 {
		n, err := pread(l.fd, p, int64(l.offset+offset))
		if err == EINTR {
			continue
		} else if err != nil || n == 0 {
			return false
		}
		p, offset = p[n:], offset+n
	}
	return true
}

func (l *dgLease) IsWanted() bool {
	state, err := fcntl(l.fd, F_GETLEASE, 0)
	return err != nil || state != F_RDLCK
}

func (l *dgLease) End() (wasHeld bool) {
	_, err := fcntl(l.fd, F_SETLEASE, F_UNLCK)
	l.close()
	return err == nil
}

// NewCopy asks for shared memory. Private memory would turn into zeroes when the program advises the kernel
// that it needs some pages no longer, which does no harm to a mapped file.
func (dgKernel) NewCopy(size int) []byte {
	address, _, err := Syscall6(SYS_MMAP|dgJudged, 0, uintptr(size), PROT_READ|PROT_WRITE, MAP_ANON|MAP_SHARED, ^uintptr(0), 0)
	if err != 0 {
		return nil
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), size)
}

func (dgKernel) PlaceCopy(content []byte, start int) bool {
	const toFixedAddress = 1 | 2 // MREMAP_MAYMOVE and MREMAP_FIXED

	address, size := uintptr(unsafe.Pointer(&content[0])), dgPagesOf(uintptr(len(content)))
	_, _, err := Syscall(SYS_MPROTECT|dgJudged, address, size, PROT_READ)
	if err == 0 {
		_, _, err = Syscall6(SYS_MREMAP|dgJudged, address, size, size, toFixedAddress, uintptr(start), 0)
	}
	return err == 0
}

func (dgKernel) DropCopy(start, size int) bool {
	return dgReserveAgain(uintptr(start), uintptr(size)) == 0
}
