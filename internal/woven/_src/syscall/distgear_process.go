package syscall

// This file has the calls that change a process as a whole. In a woven program they change all
// processes, or are refused. What changes only the calling thread in Go does so here too.

import (
	errorspkg "errors"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

func init() { member.ApplyChange = dgApplyChange }

func Umask(mask int) (oldmask int) {
	oldmask, _ = dgChange(&member.Change{Function: "Umask", Numbers: []int{mask}})
	return oldmask
}

func Setuid(uid int) error                 { return dgChangeIDs("Setuid", uid) }
func Setgid(gid int) error                 { return dgChangeIDs("Setgid", gid) }
func Seteuid(euid int) error               { return dgChangeIDs("Seteuid", euid) }
func Setegid(egid int) error               { return dgChangeIDs("Setegid", egid) }
func Setreuid(ruid, euid int) error        { return dgChangeIDs("Setreuid", ruid, euid) }
func Setregid(rgid, egid int) error        { return dgChangeIDs("Setregid", rgid, egid) }
func Setresuid(ruid, euid, suid int) error { return dgChangeIDs("Setresuid", ruid, euid, suid) }
func Setresgid(rgid, egid, sgid int) error { return dgChangeIDs("Setresgid", rgid, egid, sgid) }
func Setgroups(gids []int) error           { return dgChangeIDs("Setgroups", gids...) }

func dgChangeIDs(function string, ids ...int) error {
	_, err := dgChange(&member.Change{Function: function, Numbers: append([]int(nil), ids...)})
	return err
}

// dgChange makes a change in all processes.
func dgChange(c *member.Change) (result int, err error) {
	if !runtime.DGMayDivert() {
		return dgApplyChange(c)
	}
	member.AtHome(func() { result, err = member.ChangeProcesses(c) })
	return result, err
}

// dgApplyChange makes a change in this process. No system call of it is diverted.
func dgApplyChange(c *member.Change) (int, error) {
	switch n := c.Numbers; c.Function {
	case "Umask":
		return UmaskNative(n[0]), nil
	case "Setuid":
		return 0, SetuidNative(n[0])
	case "Setgid":
		return 0, SetgidNative(n[0])
	case "Seteuid":
		return 0, SeteuidNative(n[0])
	case "Setegid":
		return 0, SetegidNative(n[0])
	case "Setreuid":
		return 0, SetreuidNative(n[0], n[1])
	case "Setregid":
		return 0, SetregidNative(n[0], n[1])
	case "Setresuid":
		return 0, SetresuidNative(n[0], n[1], n[2])
	case "Setresgid":
		return 0, SetresgidNative(n[0], n[1], n[2])
	case "Setgroups":
		return 0, SetgroupsNative(n)
	case "Setrlimit":
		defer dgFreeDescriptorsIfScarce()
		return 0, dgApplyLimit(n[0], Rlimit{Cur: uint64(n[1]), Max: uint64(n[2])})
	case "Mmap", "Munmap", "Mprotect":
		dgFollowMapping(c)
		return 0, nil
	case "Chroot":
		if member.Apart {
			return 0, errorspkg.New("it does not share home's files")
		}
		return 0, Chroot(c.Path)
	}
	return 0, errorspkg.New("only one process can make that call")
}

func dgApplyLimit(resource int, limit Rlimit) error {
	err := prlimit1(0, resource, &limit, nil)

	// Programs raise a limit as far as home allows. Another machine may allow less.
	var own Rlimit
	if err == EPERM && member.Apart && prlimit1(0, resource, nil, &own) == nil {
		return prlimit1(0, resource, &Rlimit{Cur: min(limit.Cur, own.Max), Max: min(limit.Max, own.Max)}, nil)
	}
	return err
}

// dgBeforeAllThreads precedes a call of AllThreadsSyscall, whose arguments may mean anything.
func dgBeforeAllThreads() {
	if runtime.DGMayDivert() {
		member.ForbidMembers("AllThreadsSyscall")
	}
}

// dgAsResult turns the result of dgChange into that of a system call.
func dgAsResult(result int, err error) (uintptr, Errno) {
	errno, _ := err.(Errno)
	return uintptr(result), errno
}

func (c *dgSyscall) setUmask() (uintptr, Errno) { return uintptr(Umask(int(c.numbers[0]))), 0 }

func (c *dgSyscall) changeRoot() (uintptr, Errno) {
	return dgAsResult(dgChange(&member.Change{Function: "Chroot", Path: c.text(0)}))
}

func (c *dgSyscall) setLimit() (uintptr, Errno) { return dgChangeLimit(c.numbers[0], c.pointers[1]) }

// exchangeLimit is prlimit, which may also concern another process, or only ask.
func (c *dgSyscall) exchangeLimit() (uintptr, Errno) {
	pid, limit := int(int32(c.numbers[0])), (*Rlimit)(c.pointers[2])
	if limit == nil || pid != 0 && pid != Getpid() {
		return c.runHere()
	}

	wanted := *limit // the old limit may be written to the same place
	c.pointers[2] = nil
	if _, err := c.runHere(); err != 0 {
		return 0, err
	}
	return dgChangeLimit(c.numbers[1], unsafe.Pointer(&wanted))
}

func dgChangeLimit(resource uintptr, p unsafe.Pointer) (uintptr, Errno) {
	limit := (*Rlimit)(p)
	if limit == nil {
		return 0, EFAULT
	}
	return dgAsResult(dgChange(&member.Change{Function: "Setrlimit", Numbers: []int{int(resource), int(limit.Cur), int(limit.Max)}}))
}

// changeDirectory is chdir and fchdir.
func (c *dgSyscall) changeDirectory() (uintptr, Errno) {
	if !member.Apart || !c.locate().home {
		member.FileEffect("changed the working directory")
		result, err := c.runHere()
		if err == 0 {
			member.DirectoryChanged()
		}
		return result, err
	}

	// A request would not do: the other members must hear of the change before the caller goes on.
	var err error
	if c.rule.trap == SYS_FCHDIR {
		fd := dgPrepareDescriptor(int(int32(c.numbers[0])), c.rule)
		member.AtHome(func() { err = Fchdir(fd) })
	} else {
		path := c.text(0)
		member.AtHome(func() { err = Chdir(path) })
	}
	return dgAsResult(0, err)
}

// replaceDescriptor is dup2 and dup3.
func (c *dgSyscall) replaceDescriptor() (uintptr, Errno) {
	if uint32(c.numbers[1]) <= 2 {
		member.RequireHome("the system call " + c.rule.name + " on the standard streams")
	}
	if DGIsOfHome(int(c.numbers[0])) || DGIsOfHome(int(c.numbers[1])) {
		return c.refuse()
	}
	dgUnreserve(c.numbers[1])
	return c.runHere()
}

// execute is execve, which in a member would replace a part of the program only.
func (c *dgSyscall) execute() (uintptr, Errno) {
	dgBeforeExec()
	return c.runHere()
}

func dgBeforeExec() { member.RequireHome("syscall.Exec in place") }
