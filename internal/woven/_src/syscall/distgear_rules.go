package syscall

// This file lists the system calls that take a path, work on the descriptor of a file, or change
// the whole process. A call that is missing and is given a descriptor of home fails with EBADF.

import (
	"internal/goarch"
	"unsafe"
)

// A dgRule says how to make a system call in another process.
type dgRule struct {
	name         string
	amd64, arm64 int // its number, or dgNone

	// arguments has a letter for each argument:
	//
	//	-  a number
	//	f  the descriptor of a file
	//	d  the descriptor of the folder in which the next argument begins
	//	p  a path
	//	u  the address of a socket, which may hold a path; the next argument is its length
	//	s  another string
	//	i  bytes that the kernel reads; the next argument is their number
	//	o  room that the kernel fills as far as the result says; the next argument is its size
	//	I  a struct of size bytes that the kernel reads, or nil
	//	O  a struct of size bytes that the kernel may read and write, or nil
	//	x  another pointer, of a call that is never sent
	arguments string
	size      uintptr
	traits    dgTraits

	// special, unless nil, makes the call in place of dgSyscall.route.
	special func(*dgSyscall) (uintptr, Errno)

	// These follow from the above. The masks have a bit for each argument.
	trap                  uintptr
	pointers, descriptors uint8
	hasPath               bool
	takesPath             bool // one of its letters is p
}

type dgTraits uint8

const (
	dgHarmless   dgTraits = 1 << iota // making the call again does no harm
	dgOpens                           // the result is a descriptor
	dgPositioned                      // it uses the position in the file
	dgInPieces                        // a long one is the same as several short ones
	dgRefused                         // it cannot be made at home
	dgOfProcess                       // it concerns processes that share home's files too
)

const (
	dgNone = -1

	// dgLastCall is the highest number that has been judged. A member that is apart refuses later ones.
	dgLastCall = 471

	dgStatSize   = unsafe.Sizeof(Stat_t{})
	dgStatfsSize = unsafe.Sizeof(Statfs_t{})
	dgTimesSize  = 2 * unsafe.Sizeof(Timespec{})
)

var (
	dgRules [dgLastCall + 1]*dgRule

	// The third argument of fcntl depends on the second.
	dgFcntlFlags, dgFcntlLock, dgFcntlDup *dgRule

	dgUnknownCall *dgRule
)

func init() {
	rules := dgListRules()
	for i := range rules {
		if r := rules[i].complete(); int(r.trap) != dgNone {
			dgRules[r.trap] = r
		}
	}
	dgListOpenDescriptors()

	dgFcntlFlags = (&dgRule{name: "fcntl", amd64: 72, arm64: 25, arguments: "f--", traits: dgHarmless}).complete()
	dgFcntlLock = (&dgRule{name: "fcntl", amd64: 72, arm64: 25, arguments: "f-O", size: unsafe.Sizeof(Flock_t{}), traits: dgPositioned, special: (*dgSyscall).lock}).complete()
	dgFcntlDup = (&dgRule{name: "fcntl", amd64: 72, arm64: 25, arguments: "f--", traits: dgHarmless | dgOpens | dgPositioned}).complete()
	dgUnknownCall = &dgRule{name: "of a later Linux", hasPath: true, special: (*dgSyscall).refuse}
}

func (r *dgRule) complete() *dgRule {
	r.trap = uintptr(r.amd64*goarch.IsAmd64 + r.arm64*goarch.IsArm64)
	for i, letter := range r.arguments {
		switch letter {
		case '-':
		case 'f', 'd':
			r.descriptors |= 1 << i
		default:
			r.pointers |= 1 << i
			r.hasPath = r.hasPath || letter == 'p' || letter == 'u'
			r.takesPath = r.takesPath || letter == 'p'
		}
	}

	// A call that names no file at all concerns the working directory, or the view of all files.
	r.hasPath = r.hasPath || r.descriptors == 0
	return r
}

func dgListRules() []dgRule {
	const (
		no       = dgNone
		harmless = dgHarmless
		refused  = dgRefused
	)
	var rules []dgRule
	add := func(name string, amd64, arm64 int, arguments string, size uintptr, traits dgTraits) {
		rules = append(rules, dgRule{name: name, amd64: amd64, arm64: arm64, arguments: arguments, size: size, traits: traits})
	}
	addSpecial := func(name string, amd64, arm64 int, arguments string, size uintptr, traits dgTraits, special func(*dgSyscall) (uintptr, Errno)) {
		add(name, amd64, arm64, arguments, size, traits)
		rules[len(rules)-1].special = special
	}

	// Opening. The flags decide whether it is harmless.
	add("open", 2, no, "p--", 0, dgOpens)
	add("openat", 257, 56, "dp--", 0, dgOpens)
	add("openat2", 437, 437, "dpi-", 0, dgOpens)
	add("creat", 85, no, "p-", 0, dgOpens)
	add("dup", 32, 23, "f", 0, harmless|dgOpens|dgPositioned)
	addSpecial("close", 3, 57, "f", 0, harmless, (*dgSyscall).close)

	// Asking about a path.
	add("stat", 4, no, "pO", dgStatSize, harmless)
	add("lstat", 6, no, "pO", dgStatSize, harmless)
	add("newfstatat", 262, 79, "dpO-", dgStatSize, harmless)
	add("statx", 332, 291, "dp--O", 256, harmless)
	add("statfs", 137, 43, "pO", dgStatfsSize, harmless)
	add("access", 21, no, "p-", 0, harmless)
	add("faccessat", 269, 48, "dp-", 0, harmless)
	add("faccessat2", 439, 439, "dp--", 0, harmless)
	add("readlink", 89, no, "po-", 0, harmless)
	add("readlinkat", 267, 78, "dpo-", 0, harmless)
	add("getxattr", 191, 8, "pso-", 0, harmless)
	add("lgetxattr", 192, 9, "pso-", 0, harmless)
	add("listxattr", 194, 11, "po-", 0, harmless)
	add("llistxattr", 195, 12, "po-", 0, harmless)
	add("file_getattr", 468, 468, "dpx--", 0, refused)
	addSpecial("getcwd", 79, 17, "o-", 0, harmless, (*dgSyscall).getDirectory)

	// Changing what a path names.
	add("truncate", 76, 45, "p-", 0, 0)
	add("rename", 82, no, "pp", 0, 0)
	add("renameat", 264, 38, "dpdp", 0, 0)
	add("renameat2", 316, 276, "dpdp-", 0, 0)
	add("mkdir", 83, no, "p-", 0, 0)
	add("mkdirat", 258, 34, "dp-", 0, 0)
	add("mknod", 133, no, "p--", 0, 0)
	add("mknodat", 259, 33, "dp--", 0, 0)
	add("rmdir", 84, no, "p", 0, 0)
	add("unlink", 87, no, "p", 0, 0)
	add("unlinkat", 263, 35, "dp-", 0, 0)
	add("link", 86, no, "pp", 0, 0)
	add("linkat", 265, 37, "dpdp-", 0, 0)
	add("symlink", 88, no, "sp", 0, 0)
	add("symlinkat", 266, 36, "sdp", 0, 0)
	add("chmod", 90, no, "p-", 0, 0)
	add("fchmodat", 268, 53, "dp-", 0, 0)
	add("fchmodat2", 452, 452, "dp--", 0, 0)
	add("chown", 92, no, "p--", 0, 0)
	add("lchown", 94, no, "p--", 0, 0)
	add("fchownat", 260, 54, "dp---", 0, 0)
	add("utime", 132, no, "pI", 16, 0)
	add("utimes", 235, no, "pI", dgTimesSize, 0)
	add("futimesat", 261, no, "dpI", dgTimesSize, 0)
	add("utimensat", 280, 88, "dpI-", dgTimesSize, 0)
	add("setxattr", 188, 5, "psi--", 0, 0)
	add("lsetxattr", 189, 6, "psi--", 0, 0)
	add("removexattr", 197, 14, "ps", 0, 0)
	add("lremovexattr", 198, 15, "ps", 0, 0)
	add("removexattrat", 466, 466, "dp-s", 0, 0)
	add("file_setattr", 469, 469, "dpi--", 0, 0)

	// Open files.
	addSpecial("read", 0, 63, "fo-", 0, harmless|dgPositioned|dgInPieces, (*dgSyscall).read)
	addSpecial("pread64", 17, 67, "fo--", 0, harmless|dgInPieces, (*dgSyscall).readAt)
	addSpecial("lseek", 8, 62, "f--", 0, harmless|dgPositioned, (*dgSyscall).seek)
	addSpecial("fstat", 5, 80, "fO", dgStatSize, harmless, (*dgSyscall).stat)
	add("write", 1, 64, "fi-", 0, dgInPieces)
	add("pwrite64", 18, 68, "fi--", 0, dgInPieces)
	add("getdents", 78, no, "fo-", 0, harmless)
	add("getdents64", 217, 61, "fo-", 0, harmless)
	add("fstatfs", 138, 44, "fO", dgStatfsSize, harmless)
	add("fgetxattr", 193, 10, "fso-", 0, harmless)
	add("flistxattr", 196, 13, "fo-", 0, harmless)
	add("fadvise64", 221, 223, "f---", 0, harmless)
	add("readahead", 187, 213, "f--", 0, harmless)
	add("flock", 73, 32, "f-", 0, 0)
	add("fsync", 74, 82, "f", 0, harmless)
	add("fdatasync", 75, 83, "f", 0, harmless)
	add("syncfs", 306, 267, "f", 0, 0)
	add("sync_file_range", 277, 84, "f---", 0, 0)
	add("ftruncate", 77, 46, "f-", 0, 0)
	add("fallocate", 285, 47, "f---", 0, 0)
	add("fchmod", 91, 52, "f-", 0, 0)
	add("fchown", 93, 55, "f--", 0, 0)
	add("fsetxattr", 190, 7, "fsi--", 0, 0)
	add("fremovexattr", 199, 16, "fs", 0, 0)
	add("copy_file_range", 326, 285, "fOfO--", 8, dgPositioned)
	add("fcntl", 72, 25, "f", 0, refused) // but see dgRuleOf

	// Callers expect these errors of files, and then take another way.
	addSpecial("sendfile", 40, 71, "ff", 0, 0, func(*dgSyscall) (uintptr, Errno) { return 0, EINVAL })
	addSpecial("epoll_ctl", 233, 21, "--f", 0, 0, func(*dgSyscall) (uintptr, Errno) { return 0, EPERM })
	addSpecial("ioctl", 16, 29, "f", 0, 0, (*dgSyscall).control)

	// These tie a file to this process or its machine, or have arguments that lead further.
	add("readv", 19, 65, "f", 0, refused)
	add("writev", 20, 66, "f", 0, refused)
	add("preadv", 295, 69, "f", 0, refused)
	add("pwritev", 296, 70, "f", 0, refused)
	add("preadv2", 327, 286, "f", 0, refused)
	add("pwritev2", 328, 287, "f", 0, refused)
	add("splice", 275, 76, "f-f", 0, refused)
	add("tee", 276, 77, "ff", 0, refused)
	add("bind", 49, 200, "-u-", 0, refused)
	add("connect", 42, 203, "-u-", 0, refused)
	add("sendto", 44, 206, "-x--u-", 0, refused)
	add("inotify_add_watch", 254, 27, "-p-", 0, refused)
	add("fanotify_mark", 301, 263, "---dp", 0, refused)
	add("name_to_handle_at", 303, 264, "dpxx-", 0, refused)
	add("open_by_handle_at", 304, 265, "f", 0, refused)
	add("setxattrat", 463, 463, "dp-sx-", 0, refused)
	add("getxattrat", 464, 464, "dp-sx-", 0, refused)
	add("listxattrat", 465, 465, "dp-x-", 0, refused)
	add("acct", 163, 89, "p", 0, refused)
	add("uselib", 134, no, "p", 0, refused)
	add("swapon", 167, 224, "p-", 0, refused)
	add("swapoff", 168, 225, "p", 0, refused)
	add("quotactl", 179, 60, "-p-x", 0, refused)
	add("mount", 165, 40, "xpx-x", 0, refused)
	add("umount2", 166, 39, "p-", 0, refused)
	add("open_tree", 428, 428, "dp-", 0, refused)
	add("open_tree_attr", 467, 467, "dp-x-", 0, refused)
	add("move_mount", 429, 429, "dpdp-", 0, refused)
	add("fspick", 433, 433, "dp-", 0, refused)
	add("mount_setattr", 442, 442, "dp-x-", 0, refused)

	// After these, a thread would see other files than home does, or use paths unseen.
	addSpecial("pivot_root", 155, 41, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("unshare", 272, 97, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("setns", 308, 268, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("setfsuid", 122, 151, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("setfsgid", 123, 152, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("landlock_restrict_self", 446, 446, "", 0, 0, (*dgSyscall).refuse)
	addSpecial("io_uring_setup", 425, 425, "", 0, 0, (*dgSyscall).refuse)

	// Mapped memory. A member that is apart cannot map a file of home's.
	addSpecial("mmap", 9, 222, "----f", 0, dgOfProcess, (*dgSyscall).mapMemory)
	addSpecial("munmap", 11, 215, "--", 0, dgOfProcess, (*dgSyscall).unmapMemory)
	addSpecial("mprotect", 10, 226, "---", 0, dgOfProcess, (*dgSyscall).changeMemory)
	addSpecial("pkey_mprotect", 329, 288, "----", 0, dgOfProcess, (*dgSyscall).changeMemory)
	addSpecial("mremap", 25, 216, "-----", 0, dgOfProcess, (*dgSyscall).remapMemory)
	addSpecial("remap_file_pages", 216, 234, "-----", 0, dgOfProcess, (*dgSyscall).changeMemory)

	// The process.
	addSpecial("chdir", 80, 49, "p", 0, dgOfProcess, (*dgSyscall).changeDirectory)
	addSpecial("fchdir", 81, 50, "f", 0, dgOfProcess, (*dgSyscall).changeDirectory)
	addSpecial("chroot", 161, 51, "p", 0, dgOfProcess, (*dgSyscall).changeRoot)
	addSpecial("umask", 95, 166, "-", 0, dgOfProcess, (*dgSyscall).setUmask)
	addSpecial("setrlimit", 160, 164, "-x", 0, dgOfProcess, (*dgSyscall).setLimit)
	addSpecial("prlimit64", 302, 261, "--xx", 0, dgOfProcess, (*dgSyscall).exchangeLimit)
	addSpecial("dup2", 33, no, "ff", 0, dgOfProcess, (*dgSyscall).replaceDescriptor)
	addSpecial("dup3", 292, 24, "ff-", 0, dgOfProcess, (*dgSyscall).replaceDescriptor)
	addSpecial("execve", 59, 221, "xxx", 0, dgOfProcess, (*dgSyscall).execute)
	addSpecial("execveat", 322, 281, "-xxx-", 0, dgOfProcess, (*dgSyscall).execute)
	return rules
}
