package member

// This file gives all processes one standard output and one standard error, which are home's.
//
// A member's write travels with its next commit, and returns at once: a round trip for each line would cost too
// much. That is right only while the write is going to succeed. So once a stream has failed, and before the program
// closes it, home makes the stream *direct*: members then write by a call to home, and get the true result.
// What has failed before that was reported as written, so the program must not exit with 0.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
)

// mostOutput is the number of bytes of output from which a member commits at once.
const mostOutput = 32 << 10

// The streams of a note. The last two are descriptors.
const (
	printStream  = iota // print and println, which write to descriptor 2 and ignore errors
	outputStream        // standard output
	errorStream         // standard error
)

// The numbers of errors.
const (
	badDescriptor = 9
	brokenPipe    = 32
)

type stream struct {
	isDirect bool // never cleared

	// These are for home.
	hasFailed bool
	isClosed  bool      // its descriptor may be another file by now
	awaited   []uint32  // the members whose commits may still have output
	closers   []*uint32 // semaphores of the goroutines that wait for those members
}

var streams [errorStream + 1]stream

// DescribeError is set by package syscall, without which no program writes to a stream that can fail.
var DescribeError func(errno int) string

// Output has home write to its standard output or error, before anything that follows in the order of the
// program's synchronisation. It does nothing and reports false if the stream is direct.
func Output(fd int, text []byte) (isSent bool) {
	RequireMapping(text)

	lock()
	awaitRelatives()
	rehearseCheckpoint()
	if streams[fd].isDirect {
		unlock()
		return false
	}

	endBurst() // the stream may be the file that it has written
	sendOutput(fd, text)
	if runtime.DGCheckpoints {
		checkpoint()
	}
	unlock()
	return true
}

// sendOutput puts the calling goroutine's text into the draft.
func sendOutput(fd int, text []byte) {
	noteEffect("")
	for ; len(text) > pieceSize; text = text[pieceSize:] {
		encodeOutput(fd, text[:pieceSize])
		sendFullSections()
	}
	encodeOutput(fd, text)

	if len(draft.output) >= mostOutput {
		commitNow()
	} else {
		commitWhenIdle(soon)
	}
}

func (upperHalf) Print(text []byte) { Output(printStream, text) }

func encodeOutput(fd int, text []byte) {
	beginNote(ofOutput, byte(fd)).Bytes(text)
	endNoteTo(&draft.output, protocol.Home)
	wake(protocol.Home)
}

// applyOutput writes a member's output at home.
func applyOutput(from uint32, fd int, text []byte) {
	if fd == printStream {
		runtime.DGWriteAll(errorStream, text)
		return
	}

	s, errno := &streams[fd], badDescriptor
	if !s.isClosed {
		errno = runtime.DGWriteAll(fd, text)
	}
	if errno == brokenPipe {
		runtime.DGRaiseBrokenPipe()
	}
	if errno == 0 || s.hasFailed {
		return
	}

	s.hasFailed = true
	makeDirect(fd)

	name := "standard output"
	if fd == errorStream {
		name = "standard error"
	}
	reportLostWrite(name, from, errno)
}

// reportLostWrite follows the failure of a write that a member has reported as done. The program goes on, as it would if
// it had ignored the error. The file may be only its log.
func reportLostWrite(name string, from uint32, errno int) {
	runtime.DGFailureCode.Store(protocol.ExitFatal)
	runtime.DGWriteMessage([]byte("distgear: " + name + " lacks what " + describeProcess(from) + " has written: " + DescribeError(errno) +
		". The program will not exit with 0; remove the cause and run it again\n"))
}

// BeforeClosingStream runs at home, and returns when all that members have written to the stream has arrived. The
// caller does not hold the lock.
func BeforeClosingStream(fd int) {
	lock()
	defer unlock()

	s := &streams[fd]
	makeDirect(fd)
	if len(s.awaited) > 0 {
		arrived := new(uint32)
		s.closers = append(s.closers, arrived)
		park(arrived)
	}
	s.isClosed = true
}

// makeDirect asks the members to send no further output of a stream with their commits.
func makeDirect(fd int) {
	if s := &streams[fd]; !s.isDirect {
		s.isDirect, s.awaited = true, append([]uint32(nil), peers.ready...)
		encodeDirect(fd, true)
		commitNow()
	}
}

func encodeDirect(fd int, wantsAnswer bool) {
	beginNote(ofDirectStream, byte(fd)).Bool(wantsAnswer)
	endNoteToAll(&draft.output)
}

// encodeDirectStreams is a part of a greeting.
func encodeDirectStreams() {
	for fd := range streams {
		if streams[fd].isDirect {
			encodeDirect(fd, false)
		}
	}
}

// applyDirect runs in a member. Its answer follows all its output.
func applyDirect(fd int, wantsAnswer bool) {
	streams[fd].isDirect = true
	if wantsAnswer {
		beginNote(ofLastOutput, byte(fd))
		endNoteTo(&draft.output, protocol.Home)
		wake(protocol.Home)
		commitNow()
	}
}

// noteLastOutput notes that a member has answered, or is gone.
func (s *stream) noteLastOutput(process uint32) {
	s.awaited = lite.Without(s.awaited, process)
	if len(s.awaited) > 0 {
		return
	}
	for _, arrived := range s.closers {
		runtime.DGUnpark(arrived)
	}
	s.closers = nil
}

func forgetOutputOf(process uint32) {
	for fd := range streams {
		streams[fd].noteLastOutput(process)
	}
	lentFiles.forgetWriter(process)
}

// writeCauseOfEnd writes the text with which the program ends. Go's own words, such as the trace of a member's
// panic, go where Go would write them: a program may have put its log there for just that.
func writeCauseOfEnd(text []byte) {
	if isGos := stringslite.Index(string(text), "distgear: ") < 0; isGos && !streams[errorStream].isClosed {
		runtime.DGWriteAll(errorStream, text)
	} else {
		runtime.DGWriteMessage(text)
	}
}
