package syscall

// This file has both ends of a member's request to home.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"unsafe"
)

// The kinds of requests.
const (
	dgCallRequest    byte = iota // a system call
	dgBlockRequest               // see dgDescriptor.fetch
	dgAbandonRequest             // see DGAbandon
	dgOfferRequest               // see dgDescriptor.renewView
	dgFolderRequest              // see DGSeesFolder
)

// dgIsPipe tells a member that the path is a named pipe, so it must expose its goroutine and ask again. The kernel
// has no such error.
const dgIsPipe Errno = 1 << 12

// dgLongestPiece is the number of bytes that one request reads or writes at most.
const dgLongestPiece = 4 << 20

func init() {
	member.ServeRequest, member.CloseFilesOf = dgServe, dgCloseFilesOf
}

// runAtHome makes the call at home.
func (c *dgSyscall) runAtHome() (uintptr, Errno) {
	if c.rule.traits&dgInPieces == 0 {
		result, err, _ := c.send(c.rule.traits&dgHarmless == 0)
		return result, err
	}

	var done uintptr
	for total := c.numbers[2]; ; {
		c.numbers[2] = min(total-done, dgLongestPiece)
		n, err, _ := c.send(c.rule.traits&dgHarmless == 0)
		if err != 0 && done == 0 {
			return 0, err
		} else if err != 0 {
			return done, 0 // the next call finds the error again
		}

		if done += n; done == total || n < dgLongestPiece {
			return done, 0
		}
		c.pointers[1] = unsafe.Add(c.pointers[1], n)
		c.numbers[3] += n // the offset, if the call has one
	}
}

// send makes one system call at home. If that opens a file, rest holds the file's status.
func (c *dgSyscall) send(hasEffect bool) (result uintptr, err Errno, rest protocol.Reader) {
	letters := c.rule.arguments
	w := protocol.Writer{dgCallRequest}
	w.Uint(uint64(c.rule.trap))
	w.Uint(uint64(c.numbers[1])) // for dgRuleOf
	w.Bool(hasEffect)

	for i := range len(letters) {
		if c.rule.pointers&(1<<i) != 0 {
			if w.Bool(c.pointers[i] != nil); c.pointers[i] == nil {
				continue
			}
		}

		switch fd := int(int32(c.numbers[i])); letters[i] {
		case 'f', 'd':
			w.Uint(uint64(dgPrepareDescriptor(fd, c.rule)))
		case 'p', 's':
			w.Text(c.text(i) + "\x00")
		case 'i':
			if c.numbers[i+1] > dgLongestPiece {
				return 0, E2BIG, rest
			}
			w.Bytes(c.bytes(i, c.numbers[i+1]))
		case 'o':
			c.numbers[i+1] = min(c.numbers[i+1], dgLongestPiece)
			w.Uint(uint64(c.numbers[i+1]))
		case 'I', 'O':
			w.Bytes(c.bytes(i, c.rule.size))
		default:
			w.Uint(uint64(c.numbers[i]))
		}
	}

	r := protocol.Reader{Rest: member.AskHome(w, hasEffect)}
	member.AddNews()
	if result, err = uintptr(r.Uint()), Errno(r.Uint()); err != 0 {
		return 0, err, r
	}
	for i := range len(letters) {
		if letters[i] == 'o' || letters[i] == 'O' {
			filled := r.Bytes()
			copy(c.bytes(i, uintptr(len(filled))), filled)
		}
	}
	return result, 0, r
}

// dgPrepareDescriptor returns what home must be given for a descriptor in a call.
func dgPrepareDescriptor(fd int, rule *dgRule) int {
	d := dgDescriptorOf(fd)
	switch {
	case fd == _AT_FDCWD:
		return fd
	case d == nil:
		return -1 // closed, or ignored beside an absolute path
	case rule.traits&dgPositioned != 0:
		d.handOverPosition()
		if rule.trap != SYS_READ && rule.trap != SYS_LSEEK { // see moveAtHome
			d.movedAtHome = true
		}
	}
	return d.atHome
}

func dgServe(from uint32, request []byte) []byte {
	r := protocol.Reader{Rest: request}
	switch r.Byte() {
	case dgAbandonRequest:
		dgNoteAbandoned(int(r.Uint()), from)
		return nil
	case dgOfferRequest:
		return dgServeOffer(&r)
	case dgFolderRequest:
		return dgServeFolder(&r)
	case dgBlockRequest:
		return dgServeBlocks(&r) // which changes nothing, even in a file that is no longer the member's
	}

	c := dgSyscall{rule: dgRuleOf(uintptr(r.Uint()), uintptr(r.Uint()))}
	letters, hasEffect := c.rule.arguments, r.Bool()
	var buffers [6][]byte
	for i := range len(letters) {
		switch {
		case c.rule.pointers&(1<<i) == 0:
			c.numbers[i] = uintptr(r.Uint())
			continue
		case !r.Bool():
			continue
		case letters[i] == 'o':
			buffers[i] = make([]byte, r.Uint())
		default:
			buffers[i] = append(make([]byte, 0, 8), r.Bytes()...) // aligned, and never nil
		}
		c.pointers[i] = unsafe.Pointer(unsafe.SliceData(buffers[i]))
	}

	used, isAlive := c.beginUse(from)
	if !isAlive {
		return nil // the member is gone, so the answer is dropped
	}
	defer dgEndUse(used)
	result, err := c.runForMember(hasEffect)

	var w protocol.Writer
	w.Uint(uint64(result))
	if w.Uint(uint64(err)); err != 0 {
		return w
	}
	for i := range len(letters) {
		switch letters[i] {
		case 'o':
			w.Bytes(buffers[i][:min(int(result), len(buffers[i]))])
		case 'O':
			w.Bytes(buffers[i])
		}
	}

	if c.rule.traits&dgOpens != 0 {
		flags, _ := fcntl(int(result), F_GETFL, 0)
		w.Uint(uint64(flags))
		dgEncodeStatus(&w, int(result))
		identity, isOrdinary := DGIdentify(int(result))
		if isOrdinary {
			identity.AddBirth(int(result))
		}
		w.Uint(identity.Birth)
		dgNoteIfWritable(int(result))
		dgEncodeOffer(&w, int(result))
		dgNoteOpened(int(result), from)
	}
	return w
}

func (c *dgSyscall) runForMember(hasEffect bool) (uintptr, Errno) {
	switch {
	case c.rule == dgFcntlLock:
		return c.lock()
	case c.rule.trap == SYS_OPENAT && !hasEffect && dgKindAt(int(int32(c.numbers[0])), c.text(1)) == S_IFIFO:
		return 0, dgIsPipe
	}
	return c.runHere()
}

func dgEncodeStatus(w *protocol.Writer, fd int) {
	var status Stat_t
	Fstat(fd, &status)
	w.Bytes(dgStatusBytes(&status))
}

func dgStatusBytes(status *Stat_t) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(status)), dgStatSize)
}
