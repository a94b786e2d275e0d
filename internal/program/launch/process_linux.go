package launch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/program/rawsocket"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// outputDelay limits the wait for the output of a process that has exited. A child of the process
// may keep the pipe open for ever.
const outputDelay = 2 * time.Second

// outputDelayOfKilled is outputDelay for a member that was killed, whose goroutines wait to go on elsewhere.
const outputDelayOfKilled = 50 * time.Millisecond

// firstExtraFile is the descriptor after the standard streams.
const firstExtraFile = 3

// exitBySignal plus the number of a signal is the exit code of a process that it has killed.
const exitBySignal = 128

// A process is one running copy of the program.
type process struct {
	number int
	label  string // see protocol.Label
	cmd    *exec.Cmd
	conn   *net.UnixConn // the hub's end of the socket
	stream *memberStream // what the hub reads of conn
	link   Link          // nil if the process runs alone
	stderr *heldOutput   // nil for home
	warden *leaseWarden  // nil before the start, and unless the link is patient

	failedChecks int // in a row; belongs to the supervisor

	isKilledForRoom atomic.Bool // set by the supervisor ahead of its SIGKILL; see roomWatch

	// Set by wait.
	status syscall.WaitStatus
	trace  string // the last words of a member that has ended the program
	fenced bool   // the warden has killed the process

	shortage  protocol.Shortage
	capacity  int64 // bytes, at its end
	hasRlimit bool  // on memory
}

// prepareProcess returns a process that is attached to the hub, if there is one, but not started.
func prepareProcess(ctx context.Context, o *Options, env []string) (*process, error) {
	p, err := prepareWithStreams(ctx, o, env)
	if err != nil || p.link == nil {
		return p, err
	}

	if p.number != protocol.Home {
		p.stderr = &heldOutput{to: o.membersStderr}
		p.cmd.Stdin, p.cmd.Stderr = nil, p.stderr
		p.cmd.SysProcAttr.Setpgid = true
		if o.Attended {
			p.cmd.Args = append(p.cmd.Args, MemberTag+strconv.Itoa(p.number))
		}
		return p, nil
	}

	p.stream.endWith(nil)
	modes, err := o.modesOfHome()
	if err != nil {
		p.link.End(protocol.ExitRefused, "distgear: "+err.Error()+"\n") // for the members that have waited
		p.abandon()
		return nil, err
	}
	p.cmd.Env = append(p.cmd.Env, protocol.EnvModes+"="+strings.Join(modes, ",")) // package exec keeps the last value
	return p, nil
}

// prepareCopyProcess is prepareProcess for a copy, which gets no obituary.
func prepareCopyProcess(ctx context.Context, o *Options, env []string) (*process, error) {
	p, err := prepareWithStreams(ctx, o, env)
	if err == nil && p.link != nil {
		p.stream.endWith(nil)
	}
	return p, err
}

// prepareWithStreams returns a process with the caller's streams and process group, as home and copies have them.
func prepareWithStreams(ctx context.Context, o *Options, env []string) (*process, error) {
	cmd := &exec.Cmd{
		Path: o.Binary, Args: append([]string{cmp.Or(o.Name, o.Binary)}, o.Args...), Env: env, Dir: o.Dir,
		Stdin: o.Stdin, Stdout: o.Stdout, Stderr: o.Stderr,
		SysProcAttr: &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL},
		WaitDelay:   outputDelay,
	}

	p := &process{number: protocol.Home, label: o.label(), cmd: cmd}
	if o.Hub != nil {
		if err := p.attach(ctx, o.Hub); err != nil {
			p.closeFiles()
			return nil, err
		}
	}
	return p, nil
}

// label returns what messages call the processes, beside their numbers.
func (o *Options) label() string {
	host, _ := os.Hostname() // without one, the name has to do
	return protocol.Label(o.ProcessName, host)
}

// String describes the process for messages.
func (p *process) String() string { return protocol.DescribeProcess(uint32(p.number), p.label) }

// closeFiles closes our copies of the files that the process inherits.
func (p *process) closeFiles() {
	for _, f := range p.cmd.ExtraFiles {
		_ = f.Close()
	}
}

// abandon gives up a process that has not started.
func (p *process) abandon() {
	p.closeFiles()
	if p.link != nil {
		p.link.Lost()
	}
}

// linkBuffer is the number of bytes that each direction of a link is to hold.
const linkBuffer = 2 << 20

// attach makes the sockets for the link and for chunks, and gives one end of each to the hub.
func (p *process) attach(ctx context.Context, hub Hub) error {
	conn, err := p.addSocket(protocol.EnvLink, syscall.SOCK_STREAM)
	if err != nil {
		return err
	}
	chunks, err := p.addSocket(protocol.EnvChunks, syscall.SOCK_STREAM)
	if err != nil {
		conn.Close()
		return err
	}

	p.stream = newMemberStream(rawsocket.Wrap(conn))
	if p.link, err = hub.Attach(ctx, rawsocket.Filter(conn, p.stream)); err != nil {
		conn.Close()
		chunks.Close()
		return err
	}
	p.link.ServeChunks(chunks)
	p.conn, p.number = conn.(*net.UnixConn), int(p.link.Number())
	return nil
}

// addSocket gives the command one end of a new socket, with its number in a variable, and returns the other.
func (p *process) addSocket(variable string, kind int) (net.Conn, error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, kind|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}

	// While the processors compute, each refill of a full socket waits for the kernel's scheduler. The
	// system may grant less, which is only slower.
	for _, end := range pair {
		_ = syscall.SetsockoptInt(end, syscall.SOL_SOCKET, syscall.SO_SNDBUF, linkBuffer)
	}

	p.cmd.ExtraFiles = append(p.cmd.ExtraFiles, inheritedFiles(firstExtraFile+len(p.cmd.ExtraFiles))...)
	p.cmd.Env = append(p.cmd.Env, variable+"="+strconv.Itoa(firstExtraFile+len(p.cmd.ExtraFiles)))
	p.cmd.ExtraFiles = append(p.cmd.ExtraFiles, os.NewFile(uintptr(pair[0]), "link"))

	ours := os.NewFile(uintptr(pair[1]), "link")
	conn, err := net.FileConn(ours)
	_ = ours.Close() // the connection has a copy
	return conn, err
}

// inheritedFiles returns copies of the descriptors from first on, as far as this process has
// inherited them. They are meant for the program ("3<file"), so no socket of ours may replace them.
func inheritedFiles(first int) (files []*os.File) {
	for fd := uintptr(first); ; fd++ {
		flags, _, errno := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_GETFD, 0)
		if errno != 0 || flags&syscall.FD_CLOEXEC != 0 {
			return files
		}
		copied, _, errno := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0)
		if errno != 0 {
			return files
		}
		files = append(files, os.NewFile(copied, "inherited"))
	}
}

// wait waits for the process to exit and reports its end to the hub, behind its last message.
// killed is closed when all processes have been killed.
func (p *process) wait(killed <-chan struct{}, kernel *killWatch) {
	if p.number != protocol.Home && endsBySignal(p.cmd.Process.Pid) {
		p.cmd.WaitDelay = outputDelayOfKilled
	}

	// A member has exited by now, and keeps its limits until it is reaped.
	root, pid := os.DirFS("/"), p.cmd.Process.Pid
	p.capacity, p.hasRlimit = memlimit.Capacity(root, pid), memlimit.Rlimit(root, pid) > 0
	p.awaitExit()
	p.shortage = p.findShortage(kernel)
	if p.link == nil {
		return
	}

	var obituary []byte
	if p.shortage != protocol.NoShortage && p.number != protocol.Home {
		obituary = protocol.Obituary(p.label, p.capacity, p.shortage)
	}
	p.stream.endWith(obituary)
	if p.fenced { // the process could not say so itself
		_, _ = fmt.Fprintln(p.cmd.Stderr, "distgear: the connection to the hub is lost")
	}

	// Only a success is worth a long wait. Without that report, the hub and all members take the run for failed.
	if p.number != protocol.Home || p.exitCode() != 0 {
		p.warden.endPatience()
	}

	// A child of the process may have inherited the socket. What has been sent stays readable.
	_ = p.conn.CloseRead()
	p.awaitDrained(killed)

	switch code := p.exitCode(); {
	case p.number == protocol.Home:
		p.link.End(code, "")
	case code == 0:
		p.stderr.passAll()
		p.link.Left()
	case p.shortage == protocol.MemoryRefused && !p.isKilledForRoom.Load():
		p.stderr.passAllButTrace() // which would read as the end of the program
		p.link.Lost()
	case code == protocol.ExitRefused || p.status.Signaled():
		p.stderr.passAll()
		p.link.Lost()
	default:
		p.trace = cmp.Or(p.stderr.take(), fmt.Sprintf("distgear: %v exited with code %d\n", p, code))
		p.link.End(code, p.trace)
	}
}

// findShortage returns how a process that has exited ran out of memory. At home, Go's fatal error speaks for itself.
func (p *process) findShortage(kernel *killWatch) protocol.Shortage {
	isFatal := p.exitCode() == protocol.ExitFatal || p.status.Signal() == syscall.SIGABRT // as with GOTRACEBACK=crash
	switch {
	case p.status.Signal() == syscall.SIGKILL && p.isKilledForRoom.Load():
		return protocol.MemoryRefused // whose message does not blame the kernel
	case p.status.Signal() == syscall.SIGKILL && kernel.claim(time.Now()):
		return protocol.KilledByKernel
	case isFatal && !p.fenced && p.stderr != nil:
		if reason := p.stderr.reasonOfEnd(); reason == noMemory || reason == noResource && p.hasRlimit {
			return protocol.MemoryRefused
		}
	}
	return protocol.NoShortage
}

func (p *process) awaitExit() {
	p.status = syscall.WaitStatus(syscall.SIGKILL) // in case the system does not tell
	if _ = p.cmd.Wait(); p.cmd.ProcessState != nil {
		p.status = p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	}

	// A process that finds its link closed exits with this code, which a wait status has in its second byte.
	if p.fenced = p.warden.finish(); p.fenced {
		p.status = protocol.ExitFatal << 8
	}
}

// awaitDrained waits until the hub has read the last messages of a process that has exited. A hub that
// waits for room reads nothing, so the wait is limited once the program is over or the user has given up.
func (p *process) awaitDrained(killed <-chan struct{}) {
	if p.number != protocol.Home {
		select {
		case <-p.link.Drained():
		case <-killed:
		}
	}

	select {
	case <-p.link.Drained():
	case <-time.After(outputDelay):
	}
}

// exitCode returns the exit code as a shell reports it.
func (p *process) exitCode() int {
	if p.status.Signaled() {
		return exitBySignal + int(p.status.Signal())
	}
	return p.status.ExitStatus()
}

// signal sends a signal, unless the process has exited.
func (p *process) signal(s os.Signal) { _ = p.cmd.Process.Signal(s) }

// drained reports whether the link has ended.
func (p *process) drained() bool {
	select {
	case <-p.link.Drained():
		return true
	default:
		return false
	}
}

// stopped reports whether a signal has stopped the process. A debugger's stop does not count, nor the warden's.
func (p *process) stopped() bool {
	return readStat(p.cmd.Process.Pid).state == "T" && !p.warden.isHolding()
}

// stat holds the first fields of /proc/PID/stat.
type stat struct{ state, group, session, foregroundGroup string }

// readStat returns the zero value for a process that is gone.
func readStat(pid int) stat {
	line, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:]))
	if len(fields) < 6 {
		return stat{}
	}
	return stat{state: fields[0], group: fields[2], session: fields[3], foregroundGroup: fields[5]}
}
