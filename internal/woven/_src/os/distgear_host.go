package os

// This file runs a command for home. Each request has a goroutine of its own, which belongs to no family: the command
// exposes none of the program's goroutines. Home serves itself in the same way when it has to repeat a command.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// The kinds of requests. The ID by which the program knows the command follows.
const (
	dgStartRequest byte = iota
	dgWriteRequest      // without bytes, it ends the input
	dgReadRequest
	dgSignalRequest
	dgWaitRequest
	dgReleaseRequest // the last
)

// The outcomes of a start. A reason follows the second and the third.
const (
	dgStarted     byte = iota
	dgNotThisKind      // the member can run no such command
	dgNotThisTime
	dgHostIsGone // it has not answered
)

// The first bytes of the answers to a read and a write.
const (
	dgOutputGoesOn byte = iota
	dgOutputHasEnded
	dgOutputIsLost
	dgInputIsOpen
	dgInputIsClosed
	dgCommandIsGone
)

// A dgHosted is a child that this process has for home. Only waitForChild changes it after its start.
type dgHosted struct {
	pid      int // also of its group
	repeats  bool
	needs    dgNeeds
	lifeline syscall.DGLifeline

	ways     [3]byte
	ends     [3]*File // this process's end of each stream, or nil
	signaled atomic.Bool

	dead   chan struct{} // closed before exited, which may wait for the cause
	exited chan struct{}
	status syscall.WaitStatus
	usage  syscall.Rusage
}

var dgHosting struct {
	sync.Mutex
	byID map[uint64]*dgHosted
}

func init() { member.ServeCommand = dgServeCommand }

func dgServeCommand(request []byte) []byte {
	r := &protocol.Reader{Rest: request}
	kind, id := r.Byte(), r.Uint()
	if kind == dgStartRequest {
		outcome, reason := dgHost(id, r)
		w := protocol.Writer{outcome}
		w.Text(reason)
		return w
	}

	dgHosting.Lock()
	h := dgHosting.byID[id]
	if kind == dgReleaseRequest {
		delete(dgHosting.byID, id)
	}
	dgHosting.Unlock()

	switch {
	case h == nil: // input and signals may come late
	case kind == dgWriteRequest:
		return []byte{h.write(r.Rest)}
	case kind == dgReadRequest:
		return h.read(r.Uint(), r.Bool())
	case kind == dgWaitRequest:
		return h.describeExit()
	case kind == dgSignalRequest:
		h.signal(syscall.Signal(r.Uint()), r.Bool())
	default:
		h.release()
	}
	return []byte{dgCommandIsGone}
}

// dgHost reads what dgCommand.startIn writes.
func dgHost(id uint64, r *protocol.Reader) (outcome byte, reason string) {
	h := &dgHosted{repeats: r.Bool(), dead: make(chan struct{}), exited: make(chan struct{})}
	path, attr := r.Text(), &syscall.ProcAttr{Dir: r.Text()}
	var argv []string
	for _, list := range [...]*[]string{&argv, &attr.Env} {
		for range r.Uint() {
			*list = append(*list, r.Text())
		}
	}
	var streams [3]dgStream
	for i := range streams {
		streams[i] = dgStream{way: r.Byte(), path: r.Text(), offset: int64(r.Uint())}
	}
	h.needs.decode(r)

	if outcome, reason = h.needs.check(attr); outcome != dgStarted {
		return outcome, reason
	}
	if !member.HostCommand(h.repeats) {
		return dgNotThisKind, ""
	}
	if err := h.start(path, argv, attr, &streams); err != nil {
		h.closeEnds()
		member.DismissCommand(h.repeats)
		return dgNotThisTime, "it cannot start: " + err.Error()
	}

	dgHosting.Lock()
	defer dgHosting.Unlock()
	if dgHosting.byID == nil {
		dgHosting.byID = map[uint64]*dgHosted{}
	}
	dgHosting.byID[id] = h
	return dgStarted, ""
}

func (n *dgNeeds) encode(w *protocol.Writer) {
	w.Uint(uint64(len(n.folders)))
	for _, index := range n.folders {
		w.Uint(uint64(index))
	}
	w.Uint(uint64(len(n.programs)))
	for _, p := range n.programs {
		w.Text(p.name)
		w.Uint(p.hash)
	}
	w.Uint(uint64(len(n.files)))
	for _, f := range n.files {
		w.Text(f.path)
		f.stamp.Encode(w)
		w.Byte(f.rights)
	}
}

func (n *dgNeeds) decode(r *protocol.Reader) {
	for range r.Uint() {
		n.folders = append(n.folders, int(r.Uint()))
	}
	for range r.Uint() {
		n.programs = append(n.programs, dgProgram{r.Text(), r.Uint()})
	}
	for range r.Uint() {
		n.files = append(n.files, dgNamedFile{r.Text(), syscall.DGDecodeStamp(r), r.Byte()})
	}
}

// check compares this machine with home's.
func (n *dgNeeds) check(attr *syscall.ProcAttr) (outcome byte, reason string) {
	for _, index := range n.folders {
		if !syscall.DGSeesFolder(index) {
			return dgNotThisKind, "" // that has printed the reason
		}
	}

	for _, p := range n.programs {
		if hash := dgHashOfProgram(p.name, attr.Dir, attr.Env); hash == 0 {
			return dgNotThisKind, "its machine has no " + p.name + "; install the same version on all machines"
		} else if hash != p.hash {
			return dgNotThisKind, "its " + p.name + " differs from home's; install the same version on all machines"
		}
	}

	for _, f := range n.files {
		if !syscall.DGStampOf(f.path).Matches(f.stamp) {
			return dgNotThisTime, f.path + " is not as home sees it"
		}
		if syscall.DGRightsHere(f.path, f.rights) != f.rights {
			return dgNotThisKind, "it lacks home's rights on " + f.path + "; run all processes as one user"
		}
	}
	return dgStarted, ""
}

func (h *dgHosted) start(path string, argv []string, attr *syscall.ProcAttr, streams *[3]dgStream) (err error) {
	for i, s := range streams {
		h.ways[i] = s.way
		if s.way == dgJoinedStream {
			attr.Files = append(attr.Files, attr.Files[1])
			continue
		}

		fd, err := h.openStream(i, &s)
		if err != nil {
			return err
		}
		attr.Files = append(attr.Files, uintptr(fd))
		if i > 0 || s.way != dgFileStream {
			defer syscall.Close(fd)
		}
	}

	if h.lifeline, err = syscall.DGNewLifeline(); err != nil {
		return err
	}
	started := make(chan error)
	member.GoUntracked(func() {
		// Pdeathsig covers the moment before the lifeline does. It comes with the end of the thread that has forked.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		attr.Sys = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		pid, err := syscall.DGForkExecHere(path, argv, attr)
		if err != nil {
			h.lifeline.Close()
			started <- err
			return
		}
		h.pid = pid
		h.lifeline.Attach(pid)
		started <- nil
		h.waitForChild()
	})
	return <-started
}

// openStream returns the child's descriptor, and keeps this process's end. For an input file they are the same.
func (h *dgHosted) openStream(i int, s *dgStream) (fd int, err error) {
	const setPipeSize = 1031 // F_SETPIPE_SZ

	switch {
	case s.way == dgNullStream:
		return syscall.DGOpenHere(DevNull, syscall.O_RDWR)
	case s.way == dgPipedStream:
		var pipe [2]int
		if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
			return -1, err
		}
		if i == 0 {
			pipe[0], pipe[1] = pipe[1], pipe[0]
		}
		if i == 1 {
			syscall.Syscall(syscall.SYS_FCNTL, uintptr(pipe[0]), setPipeSize, dgLongestPiece) // each read costs a round trip
		}
		h.ends[i] = newFile(pipe[0], "|", kindPipe, false)
		return pipe[1], nil
	case i > 0:
		h.ends[i], fd, err = dgOpenNamelessFile()
		return fd, err
	}

	if fd, err = syscall.DGOpenHere(s.path, syscall.O_RDONLY); err == nil {
		h.ends[i] = newFile(fd, s.path, kindNoPoll, false)
		_, err = syscall.Seek(fd, s.offset, io.SeekStart)
	}
	return fd, err
}

// dgOpenNamelessFile does not ask for TMPDIR, which is home's.
func dgOpenNamelessFile() (reader *File, writer int, err error) {
	for _, folder := range [...]string{"/var/tmp", "/tmp"} {
		path := folder + "/distgear-output-" + lite.Decimal(Getpid()) + "-" + nextRandom()
		var fd int
		if fd, err = syscall.DGOpenHere(path, syscall.O_RDONLY|syscall.O_CREAT|syscall.O_EXCL); err != nil {
			continue
		}

		if err = dgTryLease(fd); err == nil { // some file systems have no leases
			writer, err = syscall.DGOpenHere(path, syscall.O_RDWR)
		}
		syscall.DGUnlinkHere(path)
		if err == nil {
			return newFile(fd, path, kindNoPoll, false), writer, nil
		}
		syscall.Close(fd)
	}
	return nil, -1, err
}

// dgTryLease returns EAGAIN while any process has the file open for writing.
func dgTryLease(fd int) error {
	if _, _, err := syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd), syscall.F_SETLEASE, syscall.F_RDLCK); err != 0 {
		return err
	}
	syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd), syscall.F_SETLEASE, syscall.F_UNLCK)
	return nil
}

// dgAwaitWriters returns when the descendants of a command have closed its output file, just as a pipe ends only then.
// To watch the command's group would miss those that have left it, and wait for those that write elsewhere.
func dgAwaitWriters(f *File) {
	for !dgHappensWithin(10*time.Second, func() bool { return dgTryLease(f.pfd.Sysfd) != syscall.EAGAIN }) {
		member.Warn("a command has ended on another machine, but Wait blocks while processes that it has started have its output open; " +
			"if they are meant to stay, remove it from commands")
	}
}

func (h *dgHosted) waitForChild() {
	_, err := ignoringEINTR2(func() (int, error) { return syscall.Wait4(h.pid, &h.status, 0, &h.usage) })
	if err != nil {
		member.FailForCommand("the end of a command cannot be awaited: " + err.Error())
	}

	close(h.dead)

	// The children of a shell that was killed would keep its pipes open, and the command ends only with those.
	if h.status.Signaled() {
		syscall.Kill(-h.pid, syscall.SIGKILL)
	}

	// If the member has got the same signal, it is leaving only once the hub has answered.
	if h.status.Signal() == syscall.SIGTERM && !h.signaled.Load() {
		dgHappensWithin(5*time.Second, member.IsLeaving)
	}
	close(h.exited)
}

func dgHappensWithin(patience time.Duration, happens func() bool) bool {
	for deadline := time.Now().Add(patience); !happens(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// hasJustDied follows the end of a stream. A child's streams end a moment before its death can be seen, but it may
// also have closed one and live on.
func (h *dgHosted) hasJustDied() bool {
	select {
	case <-h.dead:
		return true
	case <-time.After(time.Second):
		return false
	}
}

// isCutShort follows the exit. A machine that shuts down signals all its processes, and that is no result.
func (h *dgHosted) isCutShort() bool {
	return h.status.Signaled() && !h.signaled.Load() && member.IsLeaving()
}

func (h *dgHosted) describeExit() []byte {
	<-h.exited
	var w protocol.Writer
	w.Bool(!h.isCutShort())
	w.Uint(uint64(h.status))
	w.Bytes(dgUsageBytes(&h.usage))

	var position int64
	if h.ways[0] == dgFileStream {
		position, _ = h.ends[0].Seek(0, io.SeekCurrent)
	}
	w.Uint(uint64(position))

	for _, f := range h.needs.files {
		syscall.DGStampOf(f.path).Encode(&w)
	}
	return w
}

func (h *dgHosted) write(data []byte) (answer byte) {
	_, err := h.ends[0].Write(data)

	// A command that has died may start again, and then needs the rest of its input.
	if err != nil && h.repeats && h.hasJustDied() {
		return dgCommandIsGone
	}
	if err != nil || len(data) == 0 {
		h.ends[0].Close()
		return dgInputIsClosed
	}
	return dgInputIsOpen
}

var dgReadBuffers = sync.Pool{New: func() any { return new([dgLongestPiece]byte) }}

func (h *dgHosted) read(stream uint64, isRead bool) []byte {
	f := h.ends[stream]
	if !isRead {
		f.Close() // the command gets SIGPIPE, as it would at home
		return []byte{dgOutputHasEnded}
	}
	if h.ways[stream] == dgFileStream {
		<-h.exited
		dgAwaitWriters(f)
	}

	buffer := dgReadBuffers.Get().(*[dgLongestPiece]byte)
	defer dgReadBuffers.Put(buffer)
	n, err := f.Read(buffer[:])
	if err == nil {
		return append([]byte{dgOutputGoesOn}, buffer[:n]...)
	}

	// The program must not take the output of a command that was cut short for the whole. The child may die of
	// a signal before its member knows that it is leaving.
	if member.IsLeaving() || h.repeats && h.hasJustDied() {
		<-h.exited
	}
	if err != io.EOF || member.IsLeaving() && h.isCutShort() {
		return []byte{dgOutputIsLost}
	}
	return []byte{dgOutputHasEnded}
}

func (h *dgHosted) signal(number syscall.Signal, toGroup bool) {
	h.signaled.Store(true)
	select {
	case <-h.exited:
		toGroup = true // its ID stays reserved only for what is left of its group
	default:
	}

	if toGroup {
		syscall.Kill(-h.pid, number)
	} else {
		syscall.Kill(h.pid, number)
	}
}

// release lets processes that the command has left behind run until this process ends.
func (h *dgHosted) release() {
	<-h.exited
	h.closeEnds()
	if h.status.Signaled() || syscall.Kill(-h.pid, 0) != nil { // a group that was killed may still have zombies
		h.lifeline.Close()
	} else {
		member.Warn("a command has left processes running on another machine, where they are killed when the program ends; " +
			"let it wait for them, or remove it from commands")
	}
	member.DismissCommand(h.repeats)
}

func (h *dgHosted) closeEnds() {
	for _, f := range h.ends {
		if f != nil {
			f.Close()
		}
	}
}
