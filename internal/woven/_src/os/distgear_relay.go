package os

// This file carries, at home, the streams of a command that runs on another machine. Home holds the descriptors that
// the child would have, so the program's pipes and files behave as they do with any child.

import (
	"internal/distgear/commands"
	"internal/distgear/member"
	"sync"
	"syscall"
	"time"
)

const (
	// dgLongestPiece is the number of bytes that one request carries at most, and that wait for a slow reader.
	dgLongestPiece = 1 << 20

	// dgMostKept bounds the input that home keeps for a repetition.
	dgMostKept = 64 << 20

	// The output of a command that may repeat is held back within these bounds. What the program has not read, a
	// repetition need not print again.
	dgMostHeld    = 8 << 20
	dgLongestHold = 2 * time.Second
)

// takeStreams follows the start of the first attempt.
func (c *dgCommand) takeStreams() {
	if s := &c.streams[0]; s.way == dgPipedStream {
		c.input = &dgInput{fd: s.duplicate, keeps: c.starter.Repeats}
	}

	for i := 1; i < len(c.streams); i++ {
		s := &c.streams[i]
		if s.duplicate == 0 {
			continue
		}

		o := &dgOutput{command: c, stream: i, mayHold: c.starter.Repeats, written: make(chan struct{})}
		o.changed.L = &o.mu
		o.isReadByProgram = s.status.Mode&syscall.S_IFMT == syscall.S_IFIFO && !dgIsStandardStream(&s.status)
		c.outputs = append(c.outputs, o)
		member.GoUntracked(func() { o.write(s.duplicate) })
	}
}

func dgIsStandardStream(status *syscall.Stat_t) bool {
	for fd := 1; fd <= 2; fd++ {
		var own syscall.Stat_t
		if syscall.Fstat(fd, &own) == nil && dgIsSameFile(status, &own) {
			return true
		}
	}
	return false
}

// dgTransfer reads or writes once. Another process may have made the descriptor non-blocking.
func dgTransfer(transfer func(int, []byte) (int, error), fd int, p []byte) (int, error) {
	for {
		n, err := transfer(fd, p)
		if err == syscall.EAGAIN {
			time.Sleep(time.Millisecond)
		} else if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// A dgInput is a pipe that the command reads. The feeder of a lost attempt may still wait at it while the next begins.
type dgInput struct {
	reading sync.Mutex // held throughout a read, and taken before mu
	fd      int        // -1 once it is closed
	isCut   bool       // it was closed because an attempt had closed its end
	buffer  []byte

	mu      sync.Mutex
	keeps   bool     // pieces has all that was read
	pieces  [][]byte // but for the last, they are nil unless it keeps them
	size    int
	isAtEnd bool
}

// feed gives an attempt the input from its beginning.
func (c *dgCommand) feed(process uint32) {
	for i := 0; ; i++ {
		piece := c.input.piece(i)
		answer := member.AskHost(process, append(c.request(dgWriteRequest), piece...))
		if answer == nil || len(piece) == 0 {
			return
		}
		if answer[0] == dgInputIsClosed {
			c.input.close(true) // the program's next write fails
		}
		if answer[0] != dgInputIsOpen {
			return
		}
	}
}

// piece returns the ith piece of the input, or none at its end.
func (in *dgInput) piece(i int) []byte {
	if piece, isKnown := in.knownPiece(i); isKnown {
		return piece
	}
	in.reading.Lock()
	defer in.reading.Unlock()
	if piece, isKnown := in.knownPiece(i); isKnown {
		return piece
	}

	if in.isCut {
		member.FailForCommand("a command has started again, and the rest of its input is gone; pass the path of a file instead")
	}
	if in.buffer == nil {
		in.buffer = make([]byte, 64<<10) // a pipe holds no more
	}
	n, _ := dgTransfer(syscall.Read, in.fd, in.buffer)
	piece := append([]byte(nil), in.buffer[:n]...)

	in.mu.Lock()
	defer in.mu.Unlock()
	if in.size += n; in.keeps && in.size > dgMostKept {
		in.keeps = false
		clear(in.pieces)
	} else if !in.keeps && i > 0 {
		in.pieces[i-1] = nil
	}
	in.pieces, in.isAtEnd = append(in.pieces, piece), n == 0
	return piece
}

func (in *dgInput) knownPiece(i int) (piece []byte, isKnown bool) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if i >= len(in.pieces) {
		return nil, false
	}
	if in.pieces[i] == nil && in.size > 0 && !in.keeps {
		member.FailForCommand("a command has started again, and its input is too long to give it again; pass the path of a file instead")
	}
	return in.pieces[i], true
}

func (in *dgInput) isKept() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.keeps
}

// mayDependOnOutput reports whether the program may wait for output before it writes more. in may be nil.
func (in *dgInput) mayDependOnOutput() bool {
	if in == nil {
		return false
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return !in.isAtEnd
}

// close waits for a read that is under way.
func (in *dgInput) close(cuts bool) {
	in.reading.Lock()
	defer in.reading.Unlock()

	in.isCut = cuts
	if in.fd >= 0 {
		syscall.DGAbandon(in.fd)
		in.fd = -1
	}
}

// A dgOutput is a stream that the command writes. Each attempt has a goroutine that fetches it, and one goroutine
// writes for all attempts. Bytes pass from held to queue, and count as the program's from then on.
type dgOutput struct {
	command *dgCommand
	stream  int

	// isReadByProgram is set for a pipe. The program may kill the command and wait for it without emptying that.
	isReadByProgram bool
	written         chan struct{} // closed when the writer has ended

	mu          sync.Mutex
	changed     sync.Cond
	held, queue []byte
	transcript  commands.Transcript // only of standard output, and only if the command repeats
	attempt     int

	mayHold    bool // never set again
	hasExited  bool // the present attempt has
	isComplete bool // the queue gets no more
	isBroken   bool // the reader has closed its end
}

// fetch takes in an attempt's output. It reports false if the process is lost before the end of that.
func (o *dgOutput) fetch(process uint32) bool {
	for {
		w := o.command.request(dgReadRequest)
		w.Uint(uint64(o.stream))
		w.Bool(o.awaitRoom())

		answer := member.AskHost(process, w)
		if answer == nil || answer[0] == dgOutputIsLost {
			return false
		}
		if o.receive(answer[1:]); answer[0] == dgOutputHasEnded {
			o.noteEnd()
			return true
		}
	}
}

// awaitRoom reports whether anybody still reads the output.
func (o *dgOutput) awaitRoom() (isRead bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for len(o.queue) >= dgLongestPiece && !(o.hasExited && o.isReadByProgram) {
		o.changed.Wait()
	}
	return !o.isBroken
}

func (o *dgOutput) receive(data []byte) {
	mayHold := !o.command.input.mayDependOnOutput()
	o.mu.Lock()
	defer o.mu.Unlock()

	data, isSame := o.transcript.Skip(data)
	if !isSame || o.stream == 1 && o.isComplete && len(data) > 0 {
		o.failForDifference()
	}
	if len(data) == 0 || o.isComplete {
		return
	}

	isFirst := len(o.held) == 0
	o.held = append(o.held, data...)
	if !o.mayHold || !mayHold || len(o.held) > dgMostHeld {
		o.release()
	} else if attempt := o.attempt; isFirst {
		member.GoUntracked(func() { o.releaseLater(attempt) })
	}
}

func (o *dgOutput) failForDifference() {
	if !o.isBroken {
		member.FailForCommand("the command " + o.command.line.Name + " was lost with its process and has started again, but its output differs " +
			"from what the program has read; let it write to a file, or print the same each time")
	}
}

// release runs under the lock. Standard error has no transcript, because progress and timings differ in each attempt.
func (o *dgOutput) release() {
	if o.stream == 1 && o.command.starter.Repeats && len(o.held) > 0 {
		o.transcript.Pass(o.held)
	}
	if !o.isBroken {
		o.queue = append(o.queue, o.held...)
	}
	o.held, o.mayHold = nil, false
	o.changed.Broadcast()
}

func (o *dgOutput) releaseLater(attempt int) {
	time.Sleep(dgLongestHold)
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.attempt == attempt {
		o.release()
	}
}

// noteEnd follows the last byte of an attempt.
func (o *dgOutput) noteEnd() {
	mayHold := !o.command.input.mayDependOnOutput()
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.transcript.IsBehind() && !o.command.wasKilled() {
		o.failForDifference()
	}
	if !o.mayHold || !mayHold {
		o.release()
		o.isComplete = true
	}
}

func (o *dgOutput) noteExit() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.hasExited = true
	o.changed.Broadcast()
}

// restart precedes a repetition. No fetcher runs.
func (o *dgOutput) restart() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.attempt++
	o.held, o.hasExited = nil, false
	o.transcript.Restart()
}

// finish follows the last attempt.
func (o *dgOutput) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.release()
	o.isComplete = true
}

// awaitWriter follows finish. A child of home can succeed only once its pipe has taken all its output, and the reader
// may be another program, which would miss the rest if this one ended.
func (o *dgOutput) awaitWriter() {
	switch {
	case !o.isReadByProgram:
		<-o.written
	case o.command.state.success():
		select {
		case <-o.written:
		case <-o.command.signaled:
		}
	}
}

func (o *dgOutput) write(fd int) {
	defer close(o.written)
	defer syscall.DGAbandon(fd)

	for data := o.next(); len(data) > 0; {
		n, err := dgTransfer(syscall.Write, fd, data)
		if err == syscall.EPIPE {
			o.noteBroken()
			return
		} else if err != nil {
			// The command has taken these bytes for written, and may exit with 0.
			member.FailForCommand("the output of the command " + o.command.line.Name + " cannot be written: " + err.Error())
		}
		if data = data[n:]; len(data) == 0 {
			data = o.next()
		}
	}
}

// next waits for bytes to write, and returns none at the end.
func (o *dgOutput) next() (data []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for len(o.queue) == 0 && !o.isComplete {
		o.changed.Wait()
	}
	data, o.queue = o.queue, nil
	o.changed.Broadcast()
	return data
}

func (o *dgOutput) noteBroken() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.queue, o.isBroken = nil, true
	o.changed.Broadcast()
}
