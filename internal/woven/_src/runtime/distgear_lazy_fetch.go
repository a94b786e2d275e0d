package runtime

// This file gets chunks from the hub, in the language of protocol/chunks.go, and puts them in place.
// It runs in a signal handler or on the system stack, and mostly under dgLazy.lock.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"internal/runtime/syscall/linux"
	"unsafe"
)

const (
	dgSysMmap     = 9*goarch.IsAmd64 + 222*goarch.IsArm64
	dgSysMprotect = 10*goarch.IsAmd64 + 226*goarch.IsArm64
	dgSysPread    = 17*goarch.IsAmd64 + 67*goarch.IsArm64
	dgSysPwrite   = 18*goarch.IsAmd64 + 68*goarch.IsArm64
	dgSysMremap   = 25*goarch.IsAmd64 + 216*goarch.IsArm64
	dgSysSendto   = 44*goarch.IsAmd64 + 206*goarch.IsArm64
)

var dgChunks struct {
	socket int32
	memory int32   // /proc/self/mem, or negative if that cannot write to protected pages
	buffer uintptr // has room for a chunk
	ended  bool    // the hub no longer answers

	received atomic.Int64 // the bytes of chunks since the last DGTakeChunkBytes
}

// DGTakeChunkBytes returns the bytes of the chunks that have arrived since its last call.
func DGTakeChunkBytes() int64 { return dgChunks.received.Swap(0) }

// DGUseChunks takes over the socket for chunks, and reports whether arrays can be lazy. It runs before
// the program, which may change its root folder or its user and so lose access to /proc.
func DGUseChunks(fd int32) bool {
	const setFlags, closeOnExec, setStatus = 2, 1, 4
	fcntl(fd, setFlags, closeOnExec)
	fcntl(fd, setStatus, 0) // reads wait

	// With larger pages than Go's, an array may have to share one with its neighbour.
	if physPageSize > pageSize {
		return false
	}

	dgChunks.socket = fd
	dgChunks.buffer = uintptr(DGMapBlock(DGChunkSize, false))
	dgLazy.mostGaps = dgMostMappings() / 4 // half of them are left to Go and the program

	trial := DGMapBlock(pageSize, false)
	dgChunks.memory = dgOpenMemory(trial)
	usable := dgChunks.memory >= 0 || dgReplacePages(uintptr(trial), pageSize, 0)
	DGUnmapBlock(trial, pageSize)
	return usable
}

// dgMostMappings returns the setting vm.max_map_count.
func dgMostMappings() (most int64) {
	const usual = 65530

	var text [12]byte
	if fd := open(unsafe.StringData("/proc/sys/vm/max_map_count\x00"), _O_RDONLY|_O_CLOEXEC, 0); fd >= 0 {
		read(fd, noescape(unsafe.Pointer(&text)), int32(len(text)-1))
		closefd(fd)
	}
	for i := 0; '0' <= text[i] && text[i] <= '9'; i++ {
		most = 10*most + int64(text[i]-'0')
	}
	if most == 0 {
		return usual
	}
	return most
}

// dgOpenMemory opens /proc/self/mem, and tries on a spare page whether it reaches protected memory.
// Under an emulator, its addresses may not even be those of the program.
func dgOpenMemory(trial unsafe.Pointer) int32 {
	const readAndWrite, mark = 2, 0x5a17_c3e9_640b_d28f

	fd := open(unsafe.StringData("/proc/self/mem\x00"), readAndWrite|_O_CLOEXEC, 0)
	if fd < 0 {
		return fd
	}

	*(*uint64)(trial) = mark
	dgProtect(uintptr(trial), pageSize, _PROT_NONE)
	linux.Syscall6(dgSysPread, uintptr(fd), dgChunks.buffer, 8, uintptr(trial), 0, 0)
	if *(*uint64)(add(nil, dgChunks.buffer)) != mark {
		closefd(fd)
		return -1
	}
	return fd
}

// dgRequestChunks fetches a row of absent chunks. It reports false if the hub no longer answers.
func (span *mspan) dgRequestChunks(first, count int) bool {
	ok := !dgChunks.ended
	for done := 0; ok && done < count; done += DGMostChunks {
		request := struct {
			id                        uint64
			first, countAndGeneration uint32
		}{span.dgArray().id, uint32(first + done), uint32(min(count-done, DGMostChunks)) | span.dgArray().generation<<8}
		ok = dgSendAll(uintptr(unsafe.Pointer(&request)), unsafe.Sizeof(request))
		KeepAlive(&request)
	}

	for chunk := first; ok && chunk < first+count; chunk++ {
		// protocol.NoChunk is longer than any chunk.
		var length uint32
		_, size := span.dgChunkExtent(chunk)
		ok = dgReceiveAll(noescape(unsafe.Pointer(&length)), unsafe.Sizeof(length)) && uintptr(length) <= size &&
			dgReceiveAll(add(nil, dgChunks.buffer), uintptr(length))
		if ok {
			dgChunks.received.Add(int64(length))
			span.dgInstallChunk(chunk, uintptr(length))
		}
	}
	dgChunks.ended = !ok
	return ok
}

func dgSendAll(address, size uintptr) bool {
	const noSignal = 0x4000
	for size > 0 {
		n, _, errno := linux.Syscall6(dgSysSendto, uintptr(dgChunks.socket), address, size, noSignal, 0, 0)
		if errno == 0 {
			address, size = address+n, size-n
		} else if errno != _EINTR {
			return false
		}
	}
	return true
}

func dgReceiveAll(p unsafe.Pointer, size uintptr) bool {
	for done := uintptr(0); done < size; {
		n, ok := dgTransferred(read(dgChunks.socket, add(p, done), int32(size-done)))
		if !ok {
			return false
		}
		done += uintptr(n)
	}
	return true
}

// dgInstallChunk makes an absent chunk present. Its first length bytes are in the buffer.
func (span *mspan) dgInstallChunk(chunk int, length uintptr) {
	start, size := span.dgChunkExtent(chunk)
	memclrNoHeapPointers(add(nil, dgChunks.buffer+length), -length%DGCardSize)

	// Another thread may write and commit as soon as the protection ends. By then the chunk must have
	// its twins, and must no longer pass for absent.
	dgLazy.twinLock.lock()
	dgFillTwins(start, size, length)
	dgSetPages(start, size, dgArriving)
	dgLazy.twinLock.unlock()

	if length == 0 || dgWriteProtected(start, size, length) {
		dgProtect(start, size, _PROT_READ|_PROT_WRITE)
	} else if !dgReplacePages(start, size, length) {
		dgExitSaying(dgNoMappings)
	}

	span.dgSetPresent(chunk)
	dgLazy.arrivals++
	dgVacant.bytes.Add(-int64(size))
}

// dgFillTwins gives their content to the twins that were made while a chunk was absent.
func dgFillTwins(start, size, length uintptr) {
	for offset := uintptr(0); offset < size; offset += DGCardSize {
		if dgWindows[(start+offset)>>32] == nil {
			continue
		}

		from := uintptr(unsafe.Pointer(&zeroVal))
		if offset < length {
			from = dgChunks.buffer + offset
		}
		if twin := atomic.Load(dgTwinNumber(start + offset)); twin != 0 {
			dgCopyCard(dgInTwin(twin, 0), from)
		}
	}
}

// dgWriteProtected copies from the buffer into a chunk that stays protected, if the kernel allows that.
func dgWriteProtected(start, size, length uintptr) bool {
	const dontDump, doDump = 16, 17
	if dgChunks.memory < 0 {
		return false
	}

	// The advice makes the chunk a mapping of its own for the moment, so that it gets no huge page.
	// MADV_NOHUGEPAGE could not be taken back, and would outlast the array.
	madvise(add(nil, start), size, dontDump)
	n, _, _ := linux.Syscall6(dgSysPwrite, uintptr(dgChunks.memory), dgChunks.buffer, length, start, 0, 0)
	madvise(add(nil, start), size, doDump)

	if n != length {
		dgChunks.memory = -1
	}
	return n == length
}

// dgReplacePages moves writable pages with a copy of the buffer over a chunk. It is the second choice,
// because each such chunk remains a mapping of its own.
func dgReplacePages(start, size, length uintptr) bool {
	const mayMove, fixed = 1, 2

	pages, _, errno := linux.Syscall6(dgSysMmap, 0, size, _PROT_READ|_PROT_WRITE, _MAP_ANON|_MAP_PRIVATE, ^uintptr(0), 0)
	if errno == 0 {
		memmove(add(nil, pages), add(nil, dgChunks.buffer), length)
		_, _, errno = linux.Syscall6(dgSysMremap, pages, size, size, mayMove|fixed, start, 0)
	}
	return errno == 0
}

func dgProtect(start, size, protection uintptr) {
	if _, _, errno := linux.Syscall6(dgSysMprotect, start, size, protection, 0, 0, 0); errno != 0 {
		dgExitSaying(dgNoMappings)
	}
}

const dgNoMappings = "distgear: the system has no memory or no mapping left for a part of a large array; if there is memory, raise vm.max_map_count\n"

// dgAwaitEnd stops a goroutine that cannot get a chunk. Usually the program has ended, and the link's
// goroutine is about to print the last output and to exit with the right code. It may need this processor.
func dgAwaitEnd() {
	const patience = 10e9 // nanoseconds
	if DGMayDivert() {
		timeSleep(patience)
	}
	dgExitWithoutChunks()
}

// dgExitWithoutChunks is dgAwaitEnd for a thread that cannot give up its processor.
func dgExitWithoutChunks() {
	const patience = 1e9 // nanoseconds
	for deadline := nanotime() + patience; nanotime() < deadline; {
		usleep(10_000)
	}
	dgExitSaying("distgear: cannot fetch a part of a large array: the program has ended, or the connection to the hub is lost\n")
}

var dgExiting atomic.Uint32

// dgExitSaying ends the process as after a panic. Of several callers, only the first writes its line.
func dgExitSaying(line string) {
	for !dgExiting.CompareAndSwap(0, 1) {
		usleep(10_000)
	}
	DGSayLastWords()
	dgWriteLine(line)
	exit(2)
}
