package syscall

// This file makes a path mean home's file in a member that does not share home's files.
//
// Such a member sends the system calls themselves to home. What it opens there has a descriptor
// from dgFirstOfHome on, which no kernel gives out, and the calls on that go to home too. So package
// os, golang.org/x/sys/unix and whatever is built on them need to know nothing of it.

import (
	"internal/abi"
	"internal/bytealg"
	"internal/distgear/member"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

const (
	// dgFirstOfHome stands for the descriptor 0 of home.
	dgFirstOfHome = 1 << 30

	// dgJudged, added to the number of a system call, lets it pass.
	dgJudged = 1 << 20
)

// DGIsOfHome reports whether a descriptor stands for one of home.
//
//go:nosplit
func DGIsOfHome(fd int) bool { return int32(fd) >= dgFirstOfHome }

// A dgSyscall is a system call that has been held up. It lies on the stack, as the memory that its
// pointers lead to may do, so neither must ever be stored on the heap.
type dgSyscall struct {
	rule     *dgRule
	numbers  [6]uintptr // 0 where pointers has the argument
	pointers [6]unsafe.Pointer

	onlyWaits bool // it was held up only for writes that travel behind
}

// dgDiverts reports whether dgDivert must make a system call. The stack must not move in either.
//
//go:nosplit
//go:noinline
func dgDiverts(trap, a1, a2, a3, a5 uintptr) bool {
	if member.FollowsEffects {
		runtime.DGTakeRawCall(dgLeavesNothingUnseen(trap, a2))
	}
	return dgConcernsOthers(trap, a1, a2, a3, a5) || dgNamesReserved(trap, a1, a2, a3, a5) && runtime.DGMayDivert() ||
		member.MayLackWrites.Load() && trap <= dgLastCall && dgRules[trap] != nil && runtime.DGMayDivert()
}

// dgConcernsOthers reports whether a system call is followed, or may have to be made in another process.
//
//go:nosplit
func dgConcernsOthers(trap, a1, a2, a3, a5 uintptr) bool {
	if trap > dgLastCall {
		return trap < dgJudged && member.Apart && runtime.DGMayDivert()
	}

	rule := dgRules[trap]
	takesLock := trap == SYS_FCNTL && (a2 == F_SETLK || a2 == F_SETLKW)
	if rule != nil && rule.traits&dgOfProcess != 0 || takesLock || dgWritesMapping(trap, a2) || dgUsesStream(trap, a1) || dgMayWriteCommon(trap, a3) {
		return runtime.DGMayDivert()
	}
	if member.FollowsEffects && rule != nil && dgIsFollowed(rule, a2) {
		return runtime.DGMayDivert()
	}
	if !member.Apart {
		return false
	}

	// A socket can bring word that a file has changed.
	if trap == SYS_READ && !DGIsOfHome(int(a1)) || trap == SYS_RECVFROM || trap == SYS_RECVMSG {
		member.AddNews()
	}
	if rule == nil {
		return false
	}

	mask := rule.descriptors
	ofHome := mask&1 != 0 && DGIsOfHome(int(a1)) || mask&2 != 0 && DGIsOfHome(int(a2)) ||
		mask&4 != 0 && DGIsOfHome(int(a3)) || mask&16 != 0 && DGIsOfHome(int(a5))
	return (ofHome || rule.hasPath) && runtime.DGMayDivert()
}

// dgDivert turns the addresses among the arguments into pointers, which follow a stack that moves.
//
//go:nosplit
//go:noinline
func dgDivert(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	const firstAddress = 4096

	if dgNamesReserved(trap, a1, a2, a3, a5) {
		dgRefuseReserved()
	}

	var c dgSyscall
	c.rule, c.onlyWaits = dgRuleOf(trap, a2), runtime.DGProcess > 1 && !dgConcernsOthers(trap, a1, a2, a3, a5)
	c.numbers[0], c.numbers[1], c.numbers[2], c.numbers[3], c.numbers[4], c.numbers[5] = a1, a2, a3, a4, a5, a6
	for i := range len(c.numbers) {
		if c.rule.pointers&(1<<uint(i)) != 0 && c.numbers[i] >= firstAddress {
			c.pointers[i], c.numbers[i] = *(*unsafe.Pointer)(unsafe.Pointer(&c.numbers[i])), 0
		}
	}

	if r1, err = (*dgSyscall)(abi.NoEscape(unsafe.Pointer(&c))).run(); err != 0 {
		r1 = ^uintptr(0)
	}
	return r1, 0, err
}

//go:nosplit
func dgRuleOf(trap, a2 uintptr) *dgRule {
	if trap > dgLastCall {
		return dgUnknownCall
	}
	if trap == SYS_FCNTL {
		switch a2 {
		case F_GETFD, F_SETFD, F_GETFL, F_SETFL:
			return dgFcntlFlags
		case F_GETLK, F_SETLK, F_SETLKW, dgGetOwnLock, dgSetOwnLock, dgAwaitOwnLock:
			return dgFcntlLock
		case F_DUPFD, F_DUPFD_CLOEXEC:
			return dgFcntlDup
		}
	}
	return dgRules[trap]
}

//go:noinline
func (c *dgSyscall) run() (uintptr, Errno) {
	member.AwaitWrites(c.onlyWaits || !member.Apart)
	if c.onlyWaits {
		return c.runHere()
	}
	if dgWritesMapping(c.rule.trap, uintptr(c.pointers[1])) {
		member.RequireMapping(c.bytes(1, c.numbers[2]))
	}
	if dgUsesStream(c.rule.trap, c.numbers[0]) {
		return c.useStream()
	}
	if dgMayWriteCommon(c.rule.trap, c.numbers[2]) {
		return c.openToWrite()
	}
	if member.FollowsEffects {
		return c.follow()
	}
	return c.dispatch()
}

func (c *dgSyscall) dispatch() (uintptr, Errno) {
	if c.rule.special != nil {
		return c.rule.special(c)
	}
	return c.route()
}

// route makes the call where its files are.
func (c *dgSyscall) route() (uintptr, Errno) {
	switch place := c.locate(); {
	case !place.home:
		if place.here && !member.FollowsEffects {
			member.Effect("used a file")
		}
		member.AwaitWrites(true)
		return c.runHere()
	case c.rule.traits&dgRefused != 0:
		return c.refuse()
	case place.here:
		return 0, EXDEV
	case c.rule.traits&dgOpens != 0:
		return c.openAtHome(place.name)
	}
	return c.runAtHome()
}

// runHere makes the call in this process.
//
//go:nosplit
//go:noinline
func (c *dgSyscall) runHere() (uintptr, Errno) {
	n, p := &c.numbers, &c.pointers
	result, _, err := Syscall6(c.rule.trap|dgJudged, n[0]+uintptr(p[0]), n[1]+uintptr(p[1]), n[2]+uintptr(p[2]),
		n[3]+uintptr(p[3]), n[4]+uintptr(p[4]), n[5]+uintptr(p[5]))
	runtime.KeepAlive(c)
	return result, err
}

// refuse starts the goroutine again at home, or ends the program.
func (c *dgSyscall) refuse() (uintptr, Errno) {
	member.RequireHome("the system call " + c.rule.name + " on the files")
	return 0, ENOSYS
}

// A dgPlace says where the files of a call are.
type dgPlace struct {
	home, here bool
	name       string // of the last
}

// locate finds the files of the call. It rewrites the paths that differ where they are going to be used.
func (c *dgSyscall) locate() (place dgPlace) {
	letters := c.rule.arguments
	for i := range len(letters) {
		fd := int(int32(c.numbers[i]))
		var ofHome bool

		switch {
		case letters[i] == 'f':
			ofHome, place.name = DGIsOfHome(fd), dgDescriptorOf(fd).nameOrNothing()
		case letters[i] == 'p' && i > 0 && letters[i-1] == 'd':
			ofHome, place.name = c.locatePath(i, &c.numbers[i-1])
		case letters[i] == 'p':
			ofHome, place.name = c.locatePath(i, nil)
		case letters[i] == 'u' && c.socketPath(i) != "":
			ofHome = member.MeansHomesFile(c.socketPath(i))
		default:
			continue
		}
		place.home, place.here = place.home || ofHome, place.here || !ofHome
	}
	return place
}

// locatePath finds the file of the ith argument. folder is the argument that it begins in, if any.
func (c *dgSyscall) locatePath(i int, folder *uintptr) (ofHome bool, name string) {
	workingDirectory := _AT_FDCWD
	path, fd := c.text(i), workingDirectory
	if folder != nil && !stringslite.HasPrefix(path, "/") {
		fd = int(int32(*folder))
	}

	if translated, ok := dgDescriptorPath(path); ok {
		c.setText(i, translated)
		return true, path
	}
	base := dgDescriptorOf(fd).nameOrNothing()
	if fd != workingDirectory && (path == "" || !DGIsOfHome(fd)) {
		return DGIsOfHome(fd), base
	}

	// A folder of home may hold a local one, which os.RemoveAll and os.Root reach from there.
	name, here := member.Locate(base, path)
	if here != "" && here != path && path != "" {
		c.setText(i, here)
	}
	return here == "", name
}

// dgDescriptorPath translates a path that names a descriptor of home, as Futimes makes it.
func dgDescriptorPath(path string) (atHome string, ok bool) {
	for _, folder := range [...]string{"/proc/self/fd/", "/dev/fd/"} {
		rest, found := stringslite.CutPrefix(path, folder)
		fd := 0
		for ; found && rest != "" && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
			fd = 10*fd + int(rest[0]-'0')
		}
		if !DGIsOfHome(fd) {
			continue
		}

		for fd -= dgFirstOfHome; fd >= 10; fd /= 10 {
			rest = string(rune('0'+fd%10)) + rest
		}
		return folder + string(rune('0'+fd)) + rest, true
	}
	return "", false
}

// text returns a copy of the string that is the ith argument.
func (c *dgSyscall) text(i int) string {
	p, n := c.pointers[i], 0
	for p != nil && *(*byte)(unsafe.Add(p, n)) != 0 {
		n++
	}
	return string(unsafe.Slice((*byte)(p), n))
}

func (c *dgSyscall) setText(i int, text string) {
	c.pointers[i] = unsafe.Pointer(&append([]byte(text), 0)[0])
}

// bytes returns the memory that the ith argument points to.
func (c *dgSyscall) bytes(i int, size uintptr) []byte {
	if c.pointers[i] == nil {
		return nil
	}
	return unsafe.Slice((*byte)(c.pointers[i]), size)
}

// socketPath returns the path in the address that is the ith argument, or "" if it has none.
func (c *dgSyscall) socketPath(i int) string {
	address := c.bytes(i, uintptr(uint32(c.numbers[i+1])))
	if len(address) < 2 || address[0] != AF_UNIX || address[1] != 0 {
		return ""
	}
	path := address[2:]
	if end := bytealg.IndexByte(path, 0); end >= 0 {
		path = path[:end]
	}
	return string(path)
}

// getDirectory is getcwd. The name at home is the one that other processes can use.
func (c *dgSyscall) getDirectory() (uintptr, Errno) {
	name, here := member.Locate("", ".")
	if here == "" {
		return c.runAtHome()
	}
	if _, here = member.Locate("", name); here == name {
		return c.runHere()
	}

	room := c.bytes(0, c.numbers[1])
	if len(room) <= len(name) {
		return 0, ERANGE
	}
	return uintptr(copy(room, name+"\x00")), 0
}

// dgBeforePath precedes the system calls of the standard library that take a path. A member that is
// apart, or that follows effects, decides later, since reading home's files has no effect.
func dgBeforePath() {
	member.CatchUpOnWrites()
	if !member.Apart && !member.FollowsEffects {
		member.Effect("used a file")
	}
}

// dgBeforeChild precedes the start of a child process, which would see this machine's files. It
// returns the attributes to start it with.
func dgBeforeChild(attr *ProcAttr) *ProcAttr {
	if !member.Apart {
		return attr
	}
	var moved ProcAttr
	if attr != nil {
		moved = *attr
	}

	needsHome := member.MeansHomesFile(moved.Dir)
	for _, fd := range moved.Files {
		needsHome = needsHome || DGIsOfHome(int(fd))
	}
	if needsHome {
		member.RequireHome("a child process that needs the files")
	}

	if moved.Dir != "" {
		_, moved.Dir = member.Locate("", moved.Dir)
	}
	return &moved
}
