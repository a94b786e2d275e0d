package syscall

// This file tells package member which system calls have an effect outside the program, and which make or end a
// descriptor, a child process or a mapping. Reads and writes are left to package internal/poll: a goroutine that
// has a raw descriptor takes no checkpoint, and so stays exposed from the opening on.

import (
	"internal/distgear/member"
	"internal/stringslite"
	"runtime"
)

// dgOpensToChange has the flags with which opening a file is an effect.
const dgOpensToChange = O_ACCMODE | O_CREAT | O_TRUNC

// dgIsFollowed reports whether a member that follows effects must see a call.
//
//go:nosplit
func dgIsFollowed(rule *dgRule, a2 uintptr) bool {
	switch rule.trap {
	case SYS_CLOSE, SYS_DUP, SYS_FLOCK, SYS_FCHMOD, SYS_FCHOWN, SYS_FSETXATTR, SYS_FREMOVEXATTR:
		return true
	case SYS_FCNTL:
		return a2 == F_DUPFD || a2 == F_DUPFD_CLOEXEC || a2 == dgSetOwnLock || a2 == dgAwaitOwnLock
	}
	return rule.takesPath && (rule.traits&dgHarmless == 0 || member.HasLocalFolders)
}

// dgLeavesNothingUnseen reports whether a goroutine that makes a raw call can go on in another process later. It
// cannot with the number of a descriptor that the member has not noted, for example.
//
//go:nosplit
func dgLeavesNothingUnseen(trap, a2 uintptr) bool {
	switch trap {
	case SYS_NANOSLEEP, SYS_CLOCK_NANOSLEEP, SYS_SCHED_YIELD, SYS_CLOCK_GETTIME, SYS_GETTIMEOFDAY, SYS_GETRUSAGE, SYS_SYSINFO,
		SYS_UNAME, SYS_GETPID, SYS_GETTID, SYS_SCHED_GETAFFINITY, dgSysGetrandom, SYS_KILL, SYS_TGKILL, SYS_MADVISE:
		return true
	case SYS_IOCTL:
		return a2 == TCGETS || a2 == TIOCGWINSZ
	}
	rule := dgRuleOf(trap, a2)
	return rule != nil && rule.traits&(dgRefused|dgOfProcess) == 0 && (rule.takesPath || rule.descriptors != 0)
}

// follow makes a call in a member that follows effects.
func (c *dgSyscall) follow() (result uintptr, err Errno) {
	trap, fd := c.rule.trap, int(int32(c.numbers[0]))
	path := ""
	switch {
	case trap == SYS_CLOSE:
		member.Released(fd)
	case trap == SYS_MUNMAP:
		member.Released(int(c.numbers[0]))
	case trap == SYS_FLOCK || c.rule == dgFcntlLock:
		member.Pin(fd)
		member.Effect("locked a file")
	case trap == SYS_FCHMOD || trap == SYS_FCHOWN || trap == SYS_FSETXATTR || trap == SYS_FREMOVEXATTR:
		member.FileEffect("changed a file")
	case c.rule.takesPath:
		path = c.announcePaths()
	}

	if c.rule.traits&dgOfProcess != 0 || c.rule == dgFcntlLock || member.Apart && (c.rule.hasPath || c.hasDescriptorOfHome()) {
		result, err = c.dispatch()
	} else {
		result, err = c.runHere()
	}

	switch {
	case err != 0:
	case c.rule.traits&dgOpens != 0 && c.rule.takesPath:
		member.Acquired(int(result), "the file "+path)
	case c.rule.traits&dgOpens != 0 || stringslite.HasPrefix(c.rule.name, "dup"):
		member.Acquired(int(result), "a duplicated descriptor")
	case trap == SYS_MMAP && c.numbers[3]&MAP_ANON == 0:
		member.Acquired(int(result), "a mapped file")
	}
	return result, err
}

func (c *dgSyscall) hasDescriptorOfHome() bool {
	for i, number := range &c.numbers {
		if c.rule.descriptors&(1<<i) != 0 && DGIsOfHome(int(number)) {
			return true
		}
	}
	return false
}

// announcePaths reports the effect of a call on its paths, and returns the last of them.
func (c *dgSyscall) announcePaths() (path string) {
	opensToRead := c.rule.trap == SYS_OPENAT && c.numbers[2]&dgOpensToChange == 0
	changes := c.rule.traits&(dgHarmless|dgOfProcess) == 0 && !opensToRead

	letters := c.rule.arguments
	for i := range len(letters) {
		if letters[i] != 'p' {
			continue
		}
		folder := _AT_FDCWD
		if i > 0 && letters[i-1] == 'd' {
			folder = int(int32(c.numbers[i-1]))
		}
		path = c.text(i)
		name, here := member.Locate(dgDescriptorOf(folder).nameOrNothing(), path)

		switch {
		case member.IsInLocalFolder(name):
			member.LastingEffect("used the local file " + path) // on another machine it would find other files
		case name == "/dev/null", member.Apart && here == "":
			// A request to home reports its own effect.
		case changes:
			member.FileEffect("changed the file " + path + " directly")
		case opensToRead:
			if kind := dgKindAt(folder, path); kind == S_IFIFO {
				dgBeforePipe(path)
			} else if kind != 0 && kind != S_IFREG && kind != S_IFDIR {
				member.Effect("opened the pipe or device " + path)
			}
		}
	}
	return path
}

// dgKindAt returns the kind of a file, such as S_IFREG, or 0.
func dgKindAt(folder int, path string) uint32 {
	var status Stat_t
	if fstatat(folder, path, &status, 0) != nil {
		return 0
	}
	return status.Mode & S_IFMT
}

// dgBeforePipe precedes the opening of a named pipe. That cannot be repeated: the writer sends its data only once.
func dgBeforePipe(path string) { member.FileEffect("opened the pipe " + path) }

// dgNoteDescriptors follows a call that has made descriptors, unless it has failed.
func dgNoteDescriptors(what string, err error, descriptors ...int) {
	if err == nil {
		for _, fd := range descriptors {
			member.Acquired(fd, what)
		}
	}
}

func Socket(domain, typ, proto int) (fd int, err error) {
	member.Effect("used a socket")
	fd, err = SocketNative(domain, typ, proto)
	dgNoteDescriptors("a socket", err, fd)
	return fd, err
}

func Socketpair(domain, typ, proto int) (fd [2]int, err error) {
	fd, err = SocketpairNative(domain, typ, proto)
	dgNoteDescriptors("a socket", err, fd[:]...)
	return fd, err
}

func Accept4(fd int, flags int) (nfd int, sa Sockaddr, err error) {
	nfd, sa, err = Accept4Native(fd, flags)
	dgNoteDescriptors("a socket", err, nfd)
	return nfd, sa, err
}

func ParseUnixRights(m *SocketControlMessage) ([]int, error) {
	descriptors, err := ParseUnixRightsNative(m)
	dgNoteDescriptors("a received descriptor", err, descriptors...)
	return descriptors, err
}

func Pipe2(p []int, flags int) error {
	err := Pipe2Native(p, flags)
	dgNoteDescriptors("a pipe", err, p...)
	return err
}

func EpollCreate1(flag int) (fd int, err error) {
	fd, err = EpollCreate1Native(flag)
	dgNoteDescriptors("an epoll descriptor", err, fd)
	return fd, err
}

func InotifyInit1(flags int) (fd int, err error) {
	fd, err = InotifyInit1Native(flags)
	dgNoteDescriptors("an inotify descriptor", err, fd)
	return fd, err
}

func forkExec(argv0 string, argv []string, attr *ProcAttr) (pid int, err error) {
	runtime.DGNoteDescriptor() // only this process can wait for the child
	attr = dgBeforeChild(attr)
	member.Effect("started a child process")
	if pid, err = forkExecNative(argv0, argv, attr); err == nil {
		member.Acquired(-pid, "a child process")
	}
	return pid, err
}

// dgBeforeSignal precedes Kill. A signal to the member itself reaches nothing that outlives the member.
func dgBeforeSignal(pid int) {
	if !member.FollowsEffects || pid != Getpid() {
		member.Effect("sent a signal")
	}
}
