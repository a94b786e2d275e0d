// This file becomes part of package runtime in the plain part of a bundle. Package bundle describes
// the layout that it reads.

package runtime

import (
	"internal/goarch"
	linux "internal/runtime/syscall/linux"
	"unsafe"
)

// The numbers of system calls.
const (
	distgearLseek       = 8*goarch.IsAmd64 + 62*goarch.IsArm64
	distgearSendfile    = 40*goarch.IsAmd64 + 71*goarch.IsArm64
	distgearMemfdCreate = 319*goarch.IsAmd64 + 279*goarch.IsArm64
	distgearExecveat    = 322*goarch.IsAmd64 + 281*goarch.IsArm64
)

var distgearTrailer struct {
	woven, agent, config uintptr
	magic                [8]byte
}

// init replaces the process with the agent if it is to take part in a run. The garbage collector
// has not been started yet, so pointers to the heap may be kept as numbers.
func init() {
	if isSecureMode() {
		return
	}

	if gogetenv("DISTGEAR_HUB") == "" && distgearIsMember(gogetenv("DISTGEAR_ROLE")) {
		print("distgear: DISTGEAR_ROLE is member, but DISTGEAR_HUB is not set: set it to the hub of the run, or unset the role to run the whole program here\n")
		exit(2)
	}

	self := open(distgearText("/proc/self/exe"), _O_RDONLY, 0) // the agent inherits it
	const size, fromEnd = unsafe.Sizeof(distgearTrailer), 2
	linux.Syscall6(distgearLseek, uintptr(self), ^(size - 1), fromEnd, 0, 0, 0)
	read(self, unsafe.Pointer(&distgearTrailer), int32(size))

	asked := gogetenv("DISTGEAR_HUB") != "" || gogetenv("DISTGEAR_PAGED") != "" || gogetenv("DISTGEAR_MEMORY") != ""
	switch magic := string(distgearTrailer.magic[:]); {
	case magic == "distpage":
	case magic == "distcopy" && (asked || gogetenv("DISTGEAR_STATE") != "" || gogetenv("DISTGEAR_DURABLE") != ""):
	case !asked:
		closefd(self)
		return
	case self < 0:
		distgearFail("cannot read /proc/self/exe")
	case magic != "distgear":
		distgearFail("the file is not as `distgear build` wrote it: do not strip or compress it")
	}

	var digits [20]byte
	args := append([]string{"distgear", "program-agent", string(itoa(digits[:], uint64(self)))}, argslice...)
	if agent, ok := distgearCopyAgent(self); ok {
		distgearExec(agent, "", args)
	}

	// The file has no agent that runs on this machine.
	path := gogetenv("PATH") + ":"
	for start, i := 0, 0; i < len(path); i++ {
		if path[i] == ':' {
			if path[start] == '/' {
				distgearExec(0, path[start:i]+"/distgear", args)
			}
			start = i + 1
		}
	}
	distgearFail("on this machine the program needs the command distgear on PATH to take part in a run")
}

// distgearIsMember reports whether a role is member, in any case and between any spaces.
func distgearIsMember(role string) bool {
	var letters []byte
	for i := 0; i < len(role); i++ {
		if role[i] > ' ' {
			letters = append(letters, role[i]|('a'-'A'))
		}
	}
	return string(letters) == "member"
}

// distgearCopyAgent copies the agent to a file in memory.
func distgearCopyAgent(self int32) (fd uintptr, ok bool) {
	const closeOnExec = 1
	fd, _, errno := linux.Syscall6(distgearMemfdCreate, uintptr(unsafe.Pointer(distgearText("distgear"))), closeOnExec, 0, 0, 0, 0)
	if errno != 0 {
		return 0, false
	}

	// The kernel advances t.agent.
	for t := &distgearTrailer; t.agent < t.config; {
		n, _, errno := linux.Syscall6(distgearSendfile, fd, uintptr(self), uintptr(unsafe.Pointer(&t.agent)), t.config-t.agent, 0, 0)
		if n == 0 || errno != 0 && errno != _EINTR {
			return 0, false
		}
	}
	return fd, true
}

// distgearExec executes an absolute path, or fd if path is empty. It returns if that fails.
func distgearExec(fd uintptr, path string, args []string) {
	const emptyPath = 0x1000
	linux.Syscall6(distgearExecveat, fd, uintptr(unsafe.Pointer(distgearText(path))),
		uintptr(unsafe.Pointer(distgearTexts(args))), uintptr(unsafe.Pointer(distgearTexts(envs))), emptyPath, 0)
}

// distgearText returns a C string. It is not inlined, so that the result is on the heap.
//
//go:noinline
func distgearText(s string) *byte {
	b := make([]byte, len(s)+1)
	copy(b, s)
	return &b[0]
}

// distgearTexts returns a list of C strings on the heap, which ends with nil.
//
//go:noinline
func distgearTexts(list []string) **byte {
	texts := make([]*byte, len(list)+1)
	for i, s := range list {
		texts[i] = distgearText(s)
	}
	return &texts[0]
}

// distgearFail exits with the command's code for "never ran".
func distgearFail(why string) {
	cause := "paged or memory"
	if gogetenv("DISTGEAR_HUB") != "" {
		cause = "DISTGEAR_HUB"
	} else if string(distgearTrailer.magic[:]) == "distcopy" {
		cause = "a variable for copies"
	}
	print("distgear: ", cause, " is set, but ", why, "\n")
	exit(3)
}
