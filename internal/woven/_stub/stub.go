// This file becomes part of package runtime in the plain part of a bundle. Package bundle describes
// the layout that it reads.

package runtime

import (
	"internal/goarch"
	linux "internal/runtime/syscall/linux"
	"internal/stringslite"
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
	if gogetenv("DISTGEAR_HUB") == "" && distgearFold(gogetenv("DISTGEAR_ROLE")) == "member" {
		print("distgear: DISTGEAR_ROLE is member, but DISTGEAR_HUB is not set: set it to the hub of the run, or unset the role to run the whole program here\n")
		exit(2)
	}

	self := open(distgearText("/proc/self/exe"), _O_RDONLY, 0) // the agent inherits it
	const size, fromEnd = unsafe.Sizeof(distgearTrailer), 2
	linux.Syscall6(distgearLseek, uintptr(self), ^(size - 1), fromEnd, 0, 0, 0)
	read(self, unsafe.Pointer(&distgearTrailer), int32(size))
	magic := string(distgearTrailer.magic[:])

	needsHub := distgearVariableForHub() != ""
	pages := magic == "distpage" || gogetenv("DISTGEAR_PAGED") != "" || gogetenv("DISTGEAR_MEMORY") != ""
	if !needsHub {
		distgearWarnOfTasks()
	}

	// The user who starts a file with privileges must not choose a hub for it, nor a folder that it writes to.
	const privileged = "the file has privileges of its own, as after setcap or with the setuid bit, and so trusts no variable: " +
		"remove them, and give the process ambient capabilities instead, as with AmbientCapabilities= in its systemd unit"
	switch {
	case !needsHub && (!pages || isSecureMode()):
		if pages {
			print("distgear: paged and memory have no effect, because ", privileged, "\n")
		}
		if magic == "distcopy" && !isSecureMode() {
			distgearWarnOfUnreadHub()
		}
		closefd(self)
		return
	case isSecureMode():
		distgearFail(privileged)
	case self < 0:
		distgearFail("cannot read /proc/self/exe")
	case magic != "distgear" && magic != "distpage" && magic != "distcopy":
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

// distgearVariableForHub returns the name of a variable that forbids the program to run alone, or "".
func distgearVariableForHub() string {
	magic := string(distgearTrailer.magic[:])
	durable := distgearFold(gogetenv("DISTGEAR_DURABLE"))

	switch {
	case gogetenv("DISTGEAR_HUB") != "":
		return "DISTGEAR_HUB"
	case gogetenv("DISTGEAR_STATE") != "":
		return "DISTGEAR_STATE"
	case magic == "distcopy" && gogetenv("DISTGEAR_RUN") != "": // it names the state too
		return "DISTGEAR_RUN"
	case magic != "distgear" && durable != "" && durable != "false" && durable != "f" && durable != "0": // the file may have roots
		return "DISTGEAR_DURABLE"
	}
	return ""
}

// distgearWarnOfTasks reports tasks of srun that lack a hub. Only the second task speaks for all.
func distgearWarnOfTasks() {
	if gogetenv("SLURM_PROCID") != "1" || gogetenv("SLURM_STEP_ID") == "" {
		return
	}
	for _, entry := range envs {
		if entry == "DISTGEAR_HUB=" {
			return
		}
	}
	print("distgear: DISTGEAR_HUB is not set, so each task runs the whole program on its own: pass the variable with srun --export=ALL, or set it empty if this is intended\n")
}

// distgearWarnOfUnreadHub reports what looks like a hub for a server that runs alone.
func distgearWarnOfUnreadHub() {
	const alone = "distgear: this server runs alone, and shares nothing: "
	for _, entry := range envs {
		switch name, _, _ := stringslite.Cut(entry, "="); {
		case name == "DISTGEAR_HUB":
			print(alone, "DISTGEAR_HUB is empty; set it to the hub's address, or unset it\n")
			return
		case stringslite.HasPrefix(distgearFold(name), "distgear_hub"):
			print(alone, "the variable ", name, " is not read; is DISTGEAR_HUB meant?\n")
			return
		}
	}

	file := open(distgearText("distgear.yaml"), _O_RDONLY|_O_NONBLOCK, 0)
	if file < 0 {
		return
	}
	buffer := make([]byte, 64<<10)
	size := read(file, unsafe.Pointer(&buffer[0]), int32(len(buffer)))
	closefd(file)

	for line, rest := "", stringslite.TrimPrefix(string(buffer[:max(size, 0)]), "\ufeff"); rest != ""; {
		if line, rest, _ = stringslite.Cut(rest, "\n"); stringslite.HasPrefix(distgearFold(line), "hub:") {
			print(alone, "a built file ignores hub in distgear.yaml; set DISTGEAR_HUB\n")
			return
		}
	}
}

// distgearFold returns a text in lower case, and without white space.
func distgearFold(text string) string {
	var folded []byte
	for i := 0; i < len(text); i++ {
		if c := text[i]; 'A' <= c && c <= 'Z' {
			folded = append(folded, c-'A'+'a')
		} else if c > ' ' {
			folded = append(folded, c)
		}
	}
	return string(folded)
}

// distgearCopyAgent copies the agent to a file in memory.
func distgearCopyAgent(self int32) (fd uintptr, ok bool) {
	// Linux knows the second flag since 6.3, and needs it if vm.memfd_noexec is 1.
	const closeOnExec, executable, invalid = 0x1, 0x10, 22
	name := uintptr(unsafe.Pointer(distgearText("distgear")))
	fd, _, errno := linux.Syscall6(distgearMemfdCreate, name, closeOnExec|executable, 0, 0, 0, 0)
	if errno == invalid {
		fd, _, errno = linux.Syscall6(distgearMemfdCreate, name, closeOnExec, 0, 0, 0, 0)
	}
	if errno == _EACCES {
		distgearFail("this system executes no file in memory: set vm.memfd_noexec to 0 or 1")
	}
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
	cause := distgearVariableForHub()
	if cause == "" {
		cause = "paged or memory"
	}
	print("distgear: ", cause, " is set, but ", why, "\n")
	exit(3)
}
