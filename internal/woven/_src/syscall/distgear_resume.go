package syscall

// This file has the system calls with which an open file follows its goroutine into another process.

import (
	"internal/distgear/member"
	"internal/goarch"
	"runtime"
	"unsafe"
)

// A DGIdentity tells a file from all others, also from a later one that has got its inode.
type DGIdentity struct {
	Device, Inode uint64
	Birth         uint64 // 0 if the file system does not say
	IsFolder      bool
}

// DGIdentify reports false for a pipe or device. For a descriptor of home, the caller does not hold the lock of
// package member.
func DGIdentify(fd int) (identity DGIdentity, isOrdinary bool) {
	var status Stat_t
	if d := dgDescriptorOf(fd); d != nil {
		status, identity.Birth = d.latestView().status, d.birth
	} else if Fstat(fd, &status) != nil {
		return identity, false
	}

	identity.Device, identity.Inode, identity.IsFolder = status.Dev, status.Ino, status.Mode&S_IFMT == S_IFDIR
	return identity, identity.IsFolder || status.Mode&S_IFMT == S_IFREG
}

// AddBirth completes the identity of an open file. Most files are closed before that is needed.
func (identity *DGIdentity) AddBirth(fd int) {
	if identity.Birth == 0 && !DGIsOfHome(fd) {
		identity.Birth = dgBirthOf(fd)
	}
}

// dgBirthOf returns the generation of an ordinary file's inode, or else the time of the file's creation.
func dgBirthOf(fd int) uint64 {
	const (
		getVersion          = 0x80087601 // FS_IOC_GETVERSION
		statx               = 332*goarch.IsAmd64 + 291*goarch.IsArm64
		emptyPath, hasBirth = 0x1000, 0x800 // AT_EMPTY_PATH and STATX_BTIME
	)

	// The native call spares the announcement that an ioctl may write anywhere.
	var generation uint64
	if _, _, err := RawSyscall6Native(SYS_IOCTL, uintptr(fd), getVersion, uintptr(unsafe.Pointer(&generation)), 0, 0, 0); err == 0 {
		return generation
	}

	var noPath byte
	var status [32]uint64
	_, _, err := Syscall6(statx|dgJudged, uintptr(fd), uintptr(unsafe.Pointer(&noPath)), emptyPath, hasBirth, uintptr(unsafe.Pointer(&status)), 0)
	if err != 0 || status[0]&hasBirth == 0 {
		return 0
	}
	return status[10]*1e9 + uint64(uint32(status[11]))
}

// IsAt reports whether a path still leads to the file.
func (identity *DGIdentity) IsAt(path string) bool {
	var status Stat_t
	return Stat(path, &status) == nil && status.Dev == identity.Device && status.Ino == identity.Inode
}

// DGPositionFinder returns a function that finds the position of a file which no goroutine uses. That function takes
// no lock and asks no other process; it reports false if it would have to.
func DGPositionFinder(fd int) func() (int64, bool) {
	if d := dgDescriptorOf(fd); d != nil {
		return func() (int64, bool) { return d.position, !d.movedAtHome }
	}
	return func() (int64, bool) {
		position, err := Seek(fd, 0, 1)
		return position, err == nil
	}
}

// dgRetained has, at home, the descriptors of DGRetain by their tickets. The lock of package member guards it.
var dgRetained struct {
	descriptors map[uint64]int
	lastTicket  uint64
}

// A DGRetention keeps a file within reach after it has lost its name. Its zero value keeps none.
type DGRetention struct {
	Ticket              uint64
	Process, Descriptor int
}

// DGRetain runs at home. It opens only the path, whose closing releases no lock.
func DGRetain(path string) (retention DGRetention) {
	fd, err := Open(path, dgOnlyPath|O_CLOEXEC, 0)
	if err != nil {
		return retention
	}

	member.Exclusively(func() {
		if dgRetained.descriptors == nil {
			dgRetained.descriptors = map[uint64]int{}
		}
		dgRetained.lastTicket++
		dgRetained.descriptors[dgRetained.lastTicket] = fd
		retention = DGRetention{dgRetained.lastTicket, Getpid(), fd}
	})
	return retention
}

// Path returns the path by which this process opens the file.
func (r DGRetention) Path() string {
	if member.Apart {
		return "/dev/fd/" + dgDecimal(r.Descriptor)
	}
	return "/proc/" + dgDecimal(r.Process) + "/fd/" + dgDecimal(r.Descriptor)
}

// End runs at home, any number of times.
func (r DGRetention) End() {
	member.Exclusively(func() {
		if fd, ok := dgRetained.descriptors[r.Ticket]; ok {
			delete(dgRetained.descriptors, r.Ticket)
			Close(fd)
		}
	})
}

// DGDuplicateFromHome gives this member a descriptor for a file that is open at home, with the same position, flags
// and flock. To open the file anew would give none of these, and the file's mode may forbid it.
//
// control runs at home, and calls its argument with home's descriptor. The caller must not move meanwhile.
func DGDuplicateFromHome(control func(func(uintptr)) error) (int, error) {
	if member.Apart {
		return dgDuplicateAtHome(control)
	}

	// The kernel chooses an abstract address.
	inbox, err := SocketNative(AF_UNIX, SOCK_DGRAM|SOCK_CLOEXEC|SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}
	defer Close(inbox)
	if err := Bind(inbox, &SockaddrUnix{}); err != nil {
		return -1, err
	}
	address, err := Getsockname(inbox)
	if err != nil {
		return -1, err
	}

	// Any process can send to that address, so home's datagram proves itself by a secret.
	var secret [16]byte
	for i := range secret {
		secret[i] = byte(runtime.DGRandom(256))
	}
	member.AtHome(func() {
		err = EBADF
		control(func(fd uintptr) { err = dgSendDescriptor(int(fd), secret[:], address) })
	})
	if err != nil {
		return -1, err
	}
	return dgReceiveDescriptor(inbox, secret)
}

func dgSendDescriptor(fd int, secret []byte, to Sockaddr) error {
	outbox, err := SocketNative(AF_UNIX, SOCK_DGRAM|SOCK_CLOEXEC|SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer Close(outbox)
	return Sendmsg(outbox, secret, UnixRights(fd), to, 0)
}

func dgReceiveDescriptor(inbox int, secret [16]byte) (int, error) {
	for {
		var text [len(secret)]byte
		rights := make([]byte, CmsgSpace(4))
		_, n, _, _, err := Recvmsg(inbox, text[:], rights, MSG_CMSG_CLOEXEC)
		if err != nil {
			return -1, err
		}

		var descriptors []int
		if messages, _ := ParseSocketControlMessage(rights[:n]); len(messages) > 0 {
			descriptors, _ = ParseUnixRightsNative(&messages[0])
		}
		if text == secret && len(descriptors) == 0 {
			return -1, EMFILE
		} else if text == secret {
			return descriptors[0], nil
		}
		for _, fd := range descriptors {
			Close(fd)
		}
	}
}

// dgDuplicateAtHome is DGDuplicateFromHome for a member that is apart.
func dgDuplicateAtHome(control func(func(uintptr)) error) (int, error) {
	process, duplicate, isOrdinary, err := runtime.DGProcess, -1, false, error(EBADF)
	member.AtHome(func() {
		control(func(fd uintptr) { duplicate, err = fcntl(int(fd), F_DUPFD_CLOEXEC, 0) })
		if err == nil {
			_, isOrdinary = DGIdentify(duplicate)
			dgNoteOpened(duplicate, process)
		}
	})
	if err != nil {
		return -1, err
	}
	return (&dgDescriptor{atHome: duplicate, ordinary: isOrdinary, view: new(dgView)}).register(), nil
}
