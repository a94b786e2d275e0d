package syscall

// This file keeps the C of a member from using files and streams, which would be the member's and not home's.
//
// The program and its shared libraries call the C library through addresses that the loader has filled in. A member
// replaces those of the functions for files with the address of dgTrapOfC, which calls back into Go and never returns.
//
// To refuse each program that imports such a function would not do: most codecs can read a file or print a warning,
// and never do. A filter of system calls would miss buffered output, and child processes would inherit it.

import (
	"internal/abi"
	"internal/distgear/member"
	"internal/stringslite"
	"unsafe"
)

// dgFileFunctions has a space on both sides of each name. Each function takes a path, transfers bytes by a stream or
// a descriptor, or runs code that would escape the trap.
const dgFileFunctions = " open openat creat fopen freopen fdopen opendir fdopendir scandir glob ftw nftw fts_open" +
	" stat lstat fstat fstatat statx xstat lxstat fxstat fxstatat statfs statvfs access eaccess euidaccess faccessat" +
	" readlink readlinkat realpath canonicalize_file_name getcwd chdir getxattr setxattr isatty" +
	" mkdir mkdirat mkdtemp mkstemp mkstemps mkostemp mkfifo mknod rmdir remove unlink unlinkat rename renameat renameat2" +
	" link linkat symlink symlinkat truncate ftruncate chmod fchmodat chown lchown fchownat utime utimes utimensat" +
	" read pread readv preadv write pwrite writev pwritev lseek sendfile splice copy_file_range" +
	" printf vprintf fprintf vfprintf dprintf vdprintf puts fputs putc fputc putchar fwrite overflow" +
	" perror warn warnx err errx error wprintf vwprintf fwprintf vfwprintf putwc fputwc putwchar fputws" +
	" scanf vscanf fscanf vfscanf gets fgets getc fgetc getchar fread getline getdelim uflow" +
	" wscanf fwscanf getwc fgetwc getwchar fgetws" +
	" system popen fork vfork posix_spawn posix_spawnp dlopen "

// dgIsFileFunction also knows the variants that headers choose, such as __isoc99_scanf and __open64_2.
func dgIsFileFunction(name string) bool {
	for _, prefix := range [...]string{"__isoc99_", "__isoc23_", "_IO_", "__"} {
		name = stringslite.TrimPrefix(name, prefix)
	}
	for _, suffix := range [...]string{"_chk", "_2", "_unlocked", "64"} {
		name = stringslite.TrimSuffix(name, suffix)
	}
	return stringslite.Index(dgFileFunctions, " "+name+" ") >= 0
}

func init() { member.CanTrapFilesOfC, member.TrapFilesOfC = dgCanTrapFilesOfC, dgTrapFilesOfC }

// dgTrapOfC is called by C. It calls the function at DGTrapHandler as a callback.
func dgTrapOfC()

// DGTrapHandler is the address of dgHandleTrap. Only assembly reads it, which staticcheck allows of an exported name.
var DGTrapHandler uintptr

func dgHandleTrap(unsafe.Pointer) { member.UseFileInC() }

//go:linkname dgAuxiliaryVector runtime.getAuxv
func dgAuxiliaryVector() []uintptr

func dgCanTrapFilesOfC() bool {
	o := dgFirstLoaded()
	for o != nil && !o.isOfCLibrary() {
		o = o.next
	}
	return o != nil
}

func dgTrapFilesOfC() (ok bool) {
	DGTrapHandler, ok = abi.FuncPCABIInternal(dgHandleTrap), true
	for o := dgFirstLoaded(); o != nil && ok; o = o.next {
		ok = o.isOfCLibrary() || o.setTraps(dgTagCalls, dgTagCallsSize) && o.setTraps(dgTagRelocations, dgTagRelocationsSize)
	}
	return ok
}

// The tags in the dynamic section of an ELF object.
const (
	dgTagCallsSize       = 2  // DT_PLTRELSZ
	dgTagNames           = 5  // DT_STRTAB
	dgTagSymbols         = 6  // DT_SYMTAB
	dgTagRelocations     = 7  // DT_RELA
	dgTagRelocationsSize = 8  // DT_RELASZ
	dgTagLoader          = 21 // DT_DEBUG
	dgTagCalls           = 23 // DT_JMPREL
)

// A dgLoaded is the loader's link_map, which describes the program or a shared library.
type dgLoaded struct {
	bias, path, dynamic uintptr
	next                *dgLoaded
}

// dgFirstLoaded returns nil if the program is linked statically.
func dgFirstLoaded() *dgLoaded {
	const (
		keyOfHeaders, keyOfCount   = 3, 5 // AT_PHDR, AT_PHNUM
		kindDynamic, kindOfHeaders = 2, 6 // PT_DYNAMIC, PT_PHDR
	)
	type header struct {
		kind, _    uint32
		_, address uintptr
		_          [4]uintptr
	}

	var headers, count uintptr
	for pairs := dgAuxiliaryVector(); len(pairs) >= 2; pairs = pairs[2:] {
		switch pairs[0] {
		case keyOfHeaders:
			headers = pairs[1]
		case keyOfCount:
			count = pairs[1]
		}
	}

	var program dgLoaded
	hasBias := false
	for _, h := range unsafe.Slice((*header)(unsafe.Add(nil, headers)), count) {
		if h.kind == kindOfHeaders {
			program.bias, hasBias = headers-h.address, true
		} else if h.kind == kindDynamic && hasBias {
			program.dynamic = program.bias + h.address
		}
	}

	if program.dynamic == 0 {
		return nil
	}
	if loader := program.value(dgTagLoader); loader != 0 {
		return *(**dgLoaded)(unsafe.Add(nil, loader+8)) // r_debug.r_map
	}
	return nil
}

// value returns 0 if the dynamic section lacks the tag.
func (o *dgLoaded) value(tag uintptr) uintptr {
	type entry struct{ tag, value uintptr }
	for e := (*entry)(unsafe.Add(nil, o.dynamic)); e.tag != 0; e = (*entry)(unsafe.Add(unsafe.Pointer(e), unsafe.Sizeof(*e))) {
		if e.tag == tag {
			return e.value
		}
	}
	return 0
}

// address is value for the tag of a table. glibc has added the bias to that, and musl has not.
func (o *dgLoaded) address(tag uintptr) uintptr {
	address := o.value(tag)
	if address < o.bias {
		address += o.bias
	}
	return address
}

// isOfCLibrary reports whether the object's own use of files is to be left alone. Packages net and os/user depend on that.
func (o *dgLoaded) isOfCLibrary() bool {
	for _, name := range [...]string{"/libc.so", "/libc.musl", "/ld-", "/libpthread.so", "/libresolv.so", "/libdl.so"} {
		if stringslite.Index(dgTextAt(o.path), name) >= 0 {
			return true
		}
	}
	return false
}

// setTraps goes through one table of relocations, and reports whether it has succeeded.
func (o *dgLoaded) setTraps(tableTag, sizeTag uintptr) bool {
	type relocation struct {
		offset    uintptr
		_, symbol uint32
		_         uintptr
	}
	type symbol struct {
		name       uint32
		_, section uint16 // 0 for an import
		_          [2]uintptr
	}

	names, symbols, page := o.address(dgTagNames), o.address(dgTagSymbols), uintptr(Getpagesize())
	for _, r := range unsafe.Slice((*relocation)(unsafe.Add(nil, o.address(tableTag))), o.value(sizeTag)/unsafe.Sizeof(relocation{})) {
		s := (*symbol)(unsafe.Add(nil, symbols+uintptr(r.symbol)*unsafe.Sizeof(symbol{})))
		if r.symbol == 0 || s.section != 0 || !dgIsFileFunction(dgTextAt(names+uintptr(s.name))) {
			continue
		}

		// The page stays writable, since it may also have variables.
		slot := o.bias + r.offset
		if _, _, err := Syscall(SYS_MPROTECT|dgJudged, slot&^(page-1), page, PROT_READ|PROT_WRITE); err != 0 {
			return false
		}
		*(*uintptr)(unsafe.Add(nil, slot)) = abi.FuncPCABI0(dgTrapOfC)
	}
	return true
}

// dgTextAt returns a constant string of C, without copying it.
func dgTextAt(address uintptr) string {
	p, n := unsafe.Add(nil, address), 0
	for address != 0 && *(*byte)(unsafe.Add(p, n)) != 0 {
		n++
	}
	return unsafe.String((*byte)(p), n)
}
