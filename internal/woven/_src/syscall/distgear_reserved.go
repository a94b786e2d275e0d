package syscall

// This file notices when a member uses the number of another process's descriptor.
//
// Such a number is an ordinary int, so no search finds it. In a member it would name nothing, or another file. The kernel
// gives out the lowest free numbers, so a member keeps those occupied that home may have: whichever of them the program
// passes to the kernel there, it must have from home. In turn the member's own numbers name nothing at home.
// member/descriptors.go says how many those are.

import (
	"internal/distgear/member"
	"internal/runtime/atomic"
	"internal/stringslite"
	"runtime"
)

// dgMostReserved bounds the numbers that a member occupies.
const dgMostReserved = 1 << 16

// dgFirstTable is the size of Linux's first table of descriptors.
const dgFirstTable = 64

// A dgNumbers is a set of descriptors. It is used atomically.
type dgNumbers [dgMostReserved / 32]uint32

//go:nosplit
func (s *dgNumbers) bit(fd uintptr) uint32 {
	if fd >= dgMostReserved {
		return 0
	}
	return atomic.Load(&s[fd/32]) >> (fd % 32) & 1
}

func (s *dgNumbers) add(fd int)    { atomic.Or(&s[fd/32], 1<<(fd%32)) }
func (s *dgNumbers) remove(fd int) { atomic.And(&s[fd/32], ^(1 << (fd % 32))) }

var (
	// dgReserved has each number that the program cannot have got in this process. dgPlaceholders has those among them
	// that are open only to keep them so. All are below dgReservedEnd, which is 0 outside members.
	dgReserved, dgPlaceholders dgNumbers
	dgReservedEnd              atomic.Int32
)

func init() {
	member.ReserveDescriptors, member.SizeOfDescriptorTable = dgReserveDescriptors, dgSizeOfTable
}

// dgStatus is the descriptor of /proc/self/status, or 0 before the first call of dgSizeOfTable. It stays open: opened
// later, it could take a number that the program has just closed in order to get it again.
var dgStatus int

// dgSizeOfTable implements member.SizeOfDescriptorTable.
func dgSizeOfTable() (size int) {
	if dgStatus == 0 {
		dgStatus, _ = Open("/proc/self/status", O_RDONLY|O_CLOEXEC, 0)
	}

	var status [512]byte
	n, _ := Pread(dgStatus, status[:], 0)
	_, rest, _ := stringslite.Cut(string(status[:max(n, 0)]), "\nFDSize:\t")
	for ; rest != "" && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
		size = 10*size + int(rest[0]-'0')
	}
	return size
}

// dgReserveDescriptors implements member.ReserveDescriptors.
func dgReserveDescriptors(end int, hasProgramBegun bool) (isComplete bool) {
	if end > dgMostReserved || dgAreScarce(end) {
		return false
	}

	// A link itself can be neither read nor written, nor opened through /dev/fd. So C gets an error at least.
	const onlyPath = 0x200000
	placeholder, err := Open("/proc/self", onlyPath|O_NOFOLLOW|O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer dgOccupy(placeholder, end)

	// The highest number comes first, since each enlargement of the kernel's table takes milliseconds.
	isComplete = true
	for fd := end - 1; fd >= 3; fd-- {
		if fd == placeholder || dgReserved.bit(uintptr(fd)) != 0 {
			continue
		}

		switch flags, err := fcntl(fd, F_GETFD, 0); {
		case err != nil:
			duplicate, err := fcntl(placeholder, F_DUPFD_CLOEXEC, fd)
			if err == nil {
				dgOccupy(duplicate, end)
			}
			isComplete = isComplete && err == nil && duplicate == fd
		case fd >= dgFirstTable:
			isComplete = isComplete && !hasProgramBegun // a goroutine may be using it
		case flags&FD_CLOEXEC == 0:
			// It is inherited, as home's is if the two have started together.
		case !hasProgramBegun:
			dgReserved.add(fd)
		}
	}

	dgReservedEnd.Store(max(int32(end), dgReservedEnd.Load()))
	runtime.DGCheckDescriptor = dgCheckDescriptor
	return isComplete
}

// dgOccupy keeps a placeholder open if it is below end, and is no standard stream.
func dgOccupy(placeholder, end int) {
	if placeholder >= end || placeholder < 3 {
		dgCloseOwn(placeholder)
		return
	}
	dgPlaceholders.add(placeholder)
	dgReserved.add(placeholder)
}

// dgCloseOwn closes a descriptor that the program has never had. The caller may hold the upper half's lock.
func dgCloseOwn(fd int) { Syscall6(SYS_CLOSE|dgJudged, uintptr(fd), 0, 0, 0, 0, 0) }

// dgAreScarce reports whether the limit on open files is too low for a member to do without the numbers below end.
func dgAreScarce(end int) bool {
	var limit Rlimit
	return prlimit1(0, RLIMIT_NOFILE, nil, &limit) == nil && limit.Cur < 4*uint64(end)
}

// dgFreeDescriptorsIfScarce follows each change of a limit.
func dgFreeDescriptorsIfScarce() {
	end := int(dgReservedEnd.Load())
	if end == 0 || !dgAreScarce(end) {
		return
	}

	kept := dgFirstTable
	if dgAreScarce(kept) {
		kept = 0
	}
	dgReservedEnd.Store(int32(kept))
	for fd := kept; fd < end; fd++ {
		dgReserved.remove(fd)
		if dgPlaceholders.bit(uintptr(fd)) != 0 {
			dgPlaceholders.remove(fd)
			dgCloseOwn(fd)
		}
	}
	member.NoteUnreservedDescriptors()
}

// dgUnreserve precedes a call of dup2, by which the program chooses a number for a descriptor of this process.
func dgUnreserve(fd uintptr) {
	if dgPlaceholders.bit(fd) != 0 {
		dgReserved.remove(int(fd))
		dgPlaceholders.remove(int(fd))
	}
}

// dgNamesReserved reports whether a system call has a reserved number where it takes a descriptor.
//
//go:nosplit
func dgNamesReserved(trap, a1, a2, a3, a5 uintptr) bool {
	if dgReservedEnd.Load() == 0 || trap > dgLastCall {
		return false
	}
	if trap == SYS_FCNTL && a2 == F_SETFD && a3 == FD_CLOEXEC {
		return false // programs do this to all numbers before they start a child
	}

	suspects := dgReserved.bit(a1) | dgReserved.bit(a2)<<1 | dgReserved.bit(a3)<<2 | dgReserved.bit(a5)<<4
	return uint8(suspects)&dgOpenDescriptors[trap] != 0
}

// dgOpenDescriptors has a bit for each argument of a system call that must be an open descriptor.
var dgOpenDescriptors [dgLastCall + 1]uint8

// dgListOpenDescriptors follows the making of dgRules, which leave out the calls that no file supports.
func dgListOpenDescriptors() {
	for trap, rule := range dgRules {
		switch {
		case rule == nil:
		case rule.name == "dup2" || rule.name == "dup3":
			dgOpenDescriptors[trap] = 1
		default:
			dgOpenDescriptors[trap] = rule.descriptors
		}
	}

	for _, trap := range [...]int{
		SYS_ACCEPT, SYS_ACCEPT4, SYS_BIND, SYS_CONNECT, SYS_LISTEN, SYS_SHUTDOWN, SYS_SENDTO, SYS_SENDMSG, SYS_RECVFROM, SYS_RECVMSG,
		SYS_GETSOCKOPT, SYS_SETSOCKOPT, SYS_GETSOCKNAME, SYS_GETPEERNAME, SYS_EPOLL_CTL, SYS_EPOLL_PWAIT, SYS_INOTIFY_ADD_WATCH,
	} {
		dgOpenDescriptors[trap] = 1
	}
}

// dgCheckDescriptor precedes a raw system call of the program. That counts as an effect, after which the goroutine could
// not start again.
func dgCheckDescriptor(trap, a1, a2 uintptr) {
	if dgNamesReserved(trap, a1, a2, 0, 0) {
		dgRefuseReserved()
	}
}

// dgRefuseReserved does not return: the goroutine starts again at home, or the program ends.
func dgRefuseReserved() { member.RequireHome("the number of a descriptor") }
