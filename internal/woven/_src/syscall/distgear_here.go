package syscall

// This file uses the files and processes of this machine, even in a member whose paths mean home's files.

import (
	"internal/distgear/protocol"
	"internal/goarch"
	"unsafe"
)

// A DGStamp is what two machines agree on if they have the same file, and both are up to date. A copy has another
// inode or another time of its last change, which no call can set. The zero value stands for no file.
type DGStamp struct {
	kind                    uint32
	inode                   uint64
	size, modified, changed int64
}

// DGStampOfStatus returns the stamp of a file with that status.
func DGStampOfStatus(s *Stat_t) DGStamp {
	return DGStamp{s.Mode & S_IFMT, s.Ino, s.Size, s.Mtim.Nano(), s.Ctim.Nano()}
}

// DGStampOf makes a file system on the network ask its server. For a folder, the system then also forgets which names
// it has found missing.
func DGStampOf(path string) DGStamp {
	const (
		statx                 = 332*goarch.IsAmd64 + 291*goarch.IsArm64
		forceSync, basicStats = 0x2000, 0x7ff
	)
	type time struct {
		seconds     int64
		nanoseconds uint32
		_           uint32
	}
	var s struct {
		_                 [14]uint16
		mode, _           uint16
		inode, size       uint64
		_                 [6]uint64
		changed, modified time
		_                 [16]uint64
	}

	name, folder := append([]byte(path), 0), _AT_FDCWD
	_, _, err := Syscall6(statx|dgJudged, uintptr(folder), uintptr(unsafe.Pointer(&name[0])), forceSync, basicStats, uintptr(unsafe.Pointer(&s)), 0)
	if err != 0 {
		return DGStamp{}
	}
	return DGStamp{
		uint32(s.mode) & S_IFMT, s.inode, int64(s.size),
		s.modified.seconds*1e9 + int64(s.modified.nanoseconds), s.changed.seconds*1e9 + int64(s.changed.nanoseconds),
	}
}

// Exists reports whether there is such a file.
func (s DGStamp) Exists() bool { return s.kind != 0 }

// IsFolder reports whether the file is one.
func (s DGStamp) IsFolder() bool { return s.kind == S_IFDIR }

// IsRegular reports whether the file is neither a folder nor a pipe, socket or device.
func (s DGStamp) IsRegular() bool { return s.kind == S_IFREG }

// Matches compares two stamps. It ignores the times of a folder, in which other commands create files all the time.
func (s DGStamp) Matches(other DGStamp) bool {
	return s == other || s.IsFolder() && other.IsFolder() && s.inode == other.inode
}

// IsLaterThan reports whether the file has changed after another.
func (s DGStamp) IsLaterThan(other DGStamp) bool { return s.changed > other.changed }

// Encode writes what DGDecodeStamp reads.
func (s DGStamp) Encode(w *protocol.Writer) {
	for _, n := range [...]uint64{uint64(s.kind), s.inode, uint64(s.size), uint64(s.modified), uint64(s.changed)} {
		w.Uint(n)
	}
}

// DGDecodeStamp reads what Encode has written.
func DGDecodeStamp(r *protocol.Reader) DGStamp {
	return DGStamp{uint32(r.Uint()), r.Uint(), int64(r.Uint()), int64(r.Uint()), int64(r.Uint())}
}

// The rights of DGRightsHere.
const (
	DGMayExecute = 1 << iota
	DGMayWrite
	DGMayRead
)

// DGRightsHere returns those of the wanted rights that this process has on a file.
func DGRightsHere(path string, wanted byte) (rights byte) {
	name, folder := append([]byte(path), 0), _AT_FDCWD
	for right := byte(DGMayExecute); right <= DGMayRead; right <<= 1 {
		if wanted&right == 0 {
			continue
		}
		if _, _, err := Syscall(SYS_FACCESSAT|dgJudged, uintptr(folder), uintptr(unsafe.Pointer(&name[0])), uintptr(right)); err == 0 {
			rights |= right
		}
	}
	return rights
}

// DGOpenHere is Open. A file that it creates is only its owner's.
func DGOpenHere(path string, flags int) (int, error) {
	name, folder := append([]byte(path), 0), _AT_FDCWD
	for {
		fd, _, err := Syscall6(SYS_OPENAT|dgJudged, uintptr(folder), uintptr(unsafe.Pointer(&name[0])), uintptr(flags|O_CLOEXEC), 0o600, 0, 0)
		if err == 0 {
			return int(fd), nil
		} else if err != EINTR {
			return -1, err
		}
	}
}

// DGUnlinkHere is Unlink, for a file of DistGear's own.
func DGUnlinkHere(path string) {
	name, folder := append([]byte(path), 0), _AT_FDCWD
	Syscall(SYS_UNLINKAT|dgJudged, uintptr(folder), uintptr(unsafe.Pointer(&name[0])), 0)
}

// DGForkExecHere is ForkExec.
func DGForkExecHere(path string, argv []string, attr *ProcAttr) (pid int, err error) {
	return forkExecNative(path, argv, attr)
}

// A DGLifeline kills a group of processes when this process ends, however it ends.
//
// It is a pipe whose two ends both ask for SIGKILL, to the group, as soon as the other end is closed. Pdeathsig reaches
// only a shell and not its children, and a process that stood guard could be killed together with this one.
type DGLifeline [2]int

// DGNewLifeline returns a lifeline that has no group yet.
func DGNewLifeline() (l DGLifeline, err error) {
	err = Pipe2Native(l[:], O_CLOEXEC)
	return l, err
}

// Attach gives the lifeline its group.
func (l DGLifeline) Attach(group int) {
	for _, fd := range l {
		fcntl(fd, F_SETOWN, -group)
		fcntl(fd, F_SETSIG, int(SIGKILL))
		fcntl(fd, F_SETFL, O_ASYNC)
	}
}

// Close kills what is left of the group.
func (l DGLifeline) Close() {
	Close(l[0])
	Close(l[1])
}

// DGFirstRemotePid is the first of the IDs that stand for commands on other machines. No kernel gives them out.
const DGFirstRemotePid = 1 << 30

// DGSignalCommand is set by package os. It is Kill for such an ID, or for its negative.
var DGSignalCommand func(pid int, signal Signal) error

func dgIsRemotePid(pid int) bool { return max(pid, -pid) >= DGFirstRemotePid && DGSignalCommand != nil }
