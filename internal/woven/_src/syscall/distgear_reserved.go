package syscall

// This file notices when a member uses the number of one of home's descriptors.
//
// Such a number is an ordinary int, so no search finds it. In a member it would name nothing, or another file. The kernel
// gives out the lowest free numbers, so a member keeps those occupied: whichever of them the program passes to the kernel
// there, it must have from home.

import (
	"internal/distgear/member"
	"internal/runtime/atomic"
	"runtime"
)

const (
	// dgFirstUnreserved is the size of Linux's first table of descriptors. To enlarge that would delay the start by milliseconds.
	dgFirstUnreserved = 64

	// dgLeastLimit is the limit on open files below which a member needs all its numbers.
	dgLeastLimit = 4 * dgFirstUnreserved
)

// dgReserved has a bit for each number that the program cannot have got in this process. dgPlaceholders has those among them
// that are open only to keep them so. Both are 0 outside members.
var dgReserved, dgPlaceholders atomic.Uint64

func init() { member.ReserveDescriptors = dgReserveDescriptors }

// dgReserveDescriptors runs in a member, before any goroutine of the program.
func dgReserveDescriptors() {
	// A link itself can be neither read nor written, nor opened through /dev/fd. So C gets an error at least.
	const onlyPath = 0x200000
	placeholder, err := Open("/proc/self", onlyPath|O_NOFOLLOW|O_CLOEXEC, 0)
	if err != nil {
		return
	}

	placeholders, reserved := uint64(1)<<placeholder, uint64(0)
	for fd := 3; fd < dgFirstUnreserved; fd++ {
		flags, err := fcntl(fd, F_GETFD, 0)
		if err == nil && flags&FD_CLOEXEC == 0 {
			continue // it is inherited, as home's is if the two have started together
		}
		if err != nil {
			if duplicate, err := fcntl(placeholder, F_DUPFD_CLOEXEC, fd); err == nil {
				placeholders |= 1 << duplicate
			}
		}
		reserved |= 1 << fd
	}

	dgPlaceholders.Store(placeholders)
	dgReserved.Store(reserved)
	runtime.DGCheckDescriptor = dgCheckDescriptor
	dgFreeDescriptorsIfScarce()
}

// dgFreeDescriptorsIfScarce follows the start of a member, and each change of a limit.
func dgFreeDescriptorsIfScarce() {
	var limit Rlimit
	if dgPlaceholders.Load() == 0 || prlimit1(0, RLIMIT_NOFILE, nil, &limit) != nil || limit.Cur >= dgLeastLimit {
		return
	}

	dgReserved.Store(0)
	for fd, placeholders := 0, dgPlaceholders.Swap(0); placeholders != 0; fd, placeholders = fd+1, placeholders>>1 {
		if placeholders&1 != 0 {
			dgCloseUnasked(fd)
		}
	}
}

// dgUnreserve precedes a call of dup2, by which the program chooses a number for a descriptor of this process.
func dgUnreserve(fd uintptr) {
	if bit := uint64(1) << fd; dgPlaceholders.Load()&bit != 0 {
		for _, set := range [...]*atomic.Uint64{&dgReserved, &dgPlaceholders} {
			for old := set.Load(); !set.CompareAndSwap(old, old&^bit); {
				old = set.Load()
			}
		}
	}
}

// dgNamesReserved reports whether a system call has a reserved number where it takes a descriptor.
//
//go:nosplit
func dgNamesReserved(trap, a1, a2, a3, a5 uintptr) bool {
	reserved := dgReserved.Load()
	if reserved == 0 || trap > dgLastCall {
		return false
	}
	if trap == SYS_FCNTL && a2 == F_SETFD && a3 == FD_CLOEXEC {
		return false // programs do this to all numbers before they start a child
	}

	suspects := reserved>>a1&1 | reserved>>a2&1<<1 | reserved>>a3&1<<2 | reserved>>a5&1<<4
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
