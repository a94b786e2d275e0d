package os

// This file follows, at home, a command that runs on another machine: its attempts, its signals and its end.

import (
	"internal/distgear/commands"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

const (
	// dgLongestLag is how long home waits for its mount to show a command's files. NFS caches for up to a minute.
	dgLongestLag = 90 * time.Second
)

// A dgCommand is a child process that the program knows by an ID of no kernel. It has one attempt at a time, and
// several only if it repeats. It has ended once an attempt has exited, and home has all the output of that.
//
// The goroutine that starts it has it alone until supervise runs. From then on, other goroutines use only the constant
// fields, the fields behind mu, and state once ended is closed.
type dgCommand struct {
	pid       int
	line      commands.Line
	kind      string // commands of one kind need the same of a machine
	path, dir string
	argv, env []string
	streams   [3]dgStream
	hasGroup  bool // the program has asked for a group of processes
	starter   member.Starter

	input   *dgInput // nil unless home relays one
	outputs []*dgOutput

	needs    dgNeeds // of the present attempt
	obstacle string  // why a member has not got it
	refusal  string  // why a member runs no command of its kind, of which the user has been warned
	losses   int

	signaled chan struct{} // closed at the program's first signal
	ended    chan struct{}
	state    *ProcessState

	mu         sync.Mutex
	process    uint32 // of the present attempt; only supervise changes it
	lastSignal dgSignal
}

type dgSignal struct {
	number  syscall.Signal
	toGroup bool
}

func (c *dgCommand) register() {
	dgChildren.Lock()
	defer dgChildren.Unlock()

	if dgChildren.remote == nil {
		dgChildren.remote = map[int]*dgCommand{}
	}
	c.pid, c.signaled, c.ended = syscall.DGFirstRemotePid+dgChildren.remotePids, make(chan struct{}), make(chan struct{})
	dgChildren.remotePids++
	dgChildren.remote[c.pid] = c
}

func (c *dgCommand) forget() {
	dgChildren.Lock()
	defer dgChildren.Unlock()
	delete(dgChildren.remote, c.pid)
}

func (c *dgCommand) request(kind byte) protocol.Writer {
	w := protocol.Writer{kind}
	w.Uint(uint64(c.pid))
	return w
}

// startInMember tries the process that TakeMachine has returned, and then others. It reports false if the command is
// to run at home.
func (c *dgCommand) startInMember(process uint32) bool {
	for ; process != protocol.Home; process = member.TakeMachine(c.kind) {
		if c.needs, c.obstacle = c.findNeeds(); c.obstacle != "" {
			member.CountCommand(process, -1)
			return false
		}

		outcome, reason := c.startIn(process)
		if outcome == dgStarted {
			return true
		}
		member.CountCommand(process, -1)

		switch outcome {
		case dgHostIsGone:
			if !member.HasRetired(process) {
				c.noteLoss(process) // the command may have begun
			}
		case dgNotThisKind:
			member.RefuseMachine(process, c.kind)
			c.refusal = member.DescribeProcess(process) + " does not have home's directory, or is leaving"
			if reason != "" {
				c.refusal = member.DescribeProcess(process) + " does not run the command " + c.line.Name + ": " + reason
				member.Warn(c.refusal)
			}
		default:
			c.obstacle = "in " + member.DescribeProcess(process) + ", " + reason
			return false
		}
	}
	return false
}

// startIn writes what dgHost reads.
func (c *dgCommand) startIn(process uint32) (outcome byte, reason string) {
	w := c.request(dgStartRequest)
	w.Bool(c.starter.Repeats)
	w.Text(c.path)
	w.Text(c.dir)
	for _, list := range [...][]string{c.argv, c.env} {
		w.Uint(uint64(len(list)))
		for _, text := range list {
			w.Text(text)
		}
	}
	for _, s := range &c.streams {
		w.Byte(s.way)
		w.Text(s.path)
		w.Uint(uint64(s.offset))
	}
	c.needs.encode(&w)

	r := protocol.Reader{Rest: member.AskHost(process, w)}
	if r.Rest == nil {
		return dgHostIsGone, ""
	}
	if outcome = r.Byte(); outcome != dgStarted {
		return outcome, r.Text()
	}

	c.mu.Lock()
	c.process = process
	signal := c.lastSignal
	c.mu.Unlock()
	if signal.number != 0 {
		c.sendSignal(process, signal) // it was meant for the attempt that was lost
	}
	return dgStarted, ""
}

// noteLoss returns only if the command may start again.
func (c *dgCommand) noteLoss(process uint32) {
	c.losses++
	lost := member.DescribeProcess(process) + " was lost, and with it the command " + c.line.Name
	if !c.starter.Repeats {
		member.FailForCommand(lost + ", which cannot start again; if it may run twice, " + c.starter.AdviceOnRepeating())
	}
	if c.input != nil && !c.input.isKept() {
		member.FailForCommand(lost + ", whose input is too long to give it again; pass the path of a file instead")
	}
}

func (c *dgCommand) supervise() {
	for !c.followAttempt() {
		member.CountCommand(c.process, -1)
		if c.wasKilled() {
			c.state = &ProcessState{pid: c.pid, status: syscall.WaitStatus(syscall.SIGKILL), rusage: new(syscall.Rusage)}
			c.end()
			return
		}

		c.noteLoss(c.process)
		for _, o := range c.outputs {
			o.restart()
		}
		c.startAgain()
	}

	member.CountCommand(c.process, -1)
	member.ReportCommand(member.CommandReport{
		Name: c.line.Name, IsListed: true, IsAway: c.process != protocol.Home, Work: int64(c.state.userTime() + c.state.systemTime()),
	})
	c.end()
}

func (c *dgCommand) startAgain() {
	// The command may be the cause of its losses, and on one machine it would harm the program as much.
	if c.losses < member.LossLimit() && c.startInMember(member.TakeMachine(c.kind)) {
		return
	}

	member.CountCommand(protocol.Home, 1)
	c.needs = dgNeeds{}
	if outcome, reason := c.startIn(protocol.Home); outcome != dgStarted {
		member.FailForCommand("the command " + c.line.Name + " was lost with its process, and cannot start again: " + reason)
	}
}

// followAttempt returns when the attempt has exited and its output has ended, or reports false when it is lost.
func (c *dgCommand) followAttempt() (isWhole bool) {
	process := c.process
	if c.input != nil {
		member.GoUntracked(func() { c.feed(process) })
	}
	fetched := make(chan bool, len(c.outputs))
	for _, o := range c.outputs {
		member.GoUntracked(func() { fetched <- o.fetch(process) })
	}

	r := protocol.Reader{Rest: member.AskHost(process, c.request(dgWaitRequest))}
	isWhole = r.Rest != nil && r.Bool()
	for _, o := range c.outputs {
		o.noteExit()
	}
	for range c.outputs {
		isWhole = <-fetched && isWhole
	}
	member.GoUntracked(func() { member.AskHost(process, c.request(dgReleaseRequest)) })
	if !isWhole {
		return false
	}

	c.state = &ProcessState{pid: c.pid, status: syscall.WaitStatus(r.Uint()), rusage: new(syscall.Rusage)}
	copy(dgUsageBytes(c.state.rusage), r.Bytes())
	if position, input := int64(r.Uint()), &c.streams[0]; input.way == dgFileStream {
		syscall.Seek(input.duplicate, position, 0)
	}
	c.awaitFiles(process, &r)
	return true
}

func dgUsageBytes(usage *syscall.Rusage) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(usage)), unsafe.Sizeof(*usage))
}

// awaitFiles returns when home's mount shows what the command has made of the files that it names.
func (c *dgCommand) awaitFiles(process uint32, r *protocol.Reader) {
	deadline := time.Now().Add(dgLongestLag)
	for _, f := range c.needs.files {
		left := syscall.DGDecodeStamp(r)
		if left.IsFolder() {
			syscall.DGStampOf(f.path) // so that the program finds the files in it that no argument names
			continue
		}

		for pause := time.Millisecond; left != f.stamp && !dgShows(f, left); pause = min(2*pause, time.Second) {
			if time.Now().After(deadline) {
				member.FailForCommand("the command " + c.line.Name + " has changed " + f.path + " in " + member.DescribeProcess(process) +
					", and home does not see that; list only directories in common that all machines mount")
			}
			time.Sleep(pause)
		}
	}
}

// dgShows reports whether home sees a file as a command has left it, or as something else has changed it since.
func dgShows(before dgNamedFile, left syscall.DGStamp) bool {
	folder, now := syscall.DGStampOf(dgParentOf(before.path)), syscall.DGStampOf(before.path)
	switch {
	case !left.Exists():
		return now != before.stamp
	case !now.Exists():
		return !left.IsLaterThan(folder)
	}
	return now.IsLaterThan(left) || now != before.stamp && !left.IsLaterThan(now) // two changes may fall into one tick
}

// end lets Wait return.
func (c *dgCommand) end() {
	for _, o := range c.outputs {
		o.finish()
	}
	if c.input != nil {
		member.GoUntracked(func() { c.input.close(false) })
	} else if input := &c.streams[0]; input.duplicate != 0 {
		syscall.DGAbandon(input.duplicate)
	}

	for _, o := range c.outputs {
		o.awaitWriter()
	}
	close(c.ended)
}

func (c *dgCommand) wasKilled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastSignal.number == syscall.SIGKILL
}

func dgSignalCommand(pid int, number syscall.Signal) error {
	dgChildren.Lock()
	c := dgChildren.remote[max(pid, -pid)]
	dgChildren.Unlock()
	if c == nil || pid < 0 && !c.hasGroup {
		return syscall.ESRCH
	}
	if number == 0 {
		return nil
	}

	signal := dgSignal{number, pid < 0}
	c.mu.Lock()
	if c.lastSignal.number == 0 {
		close(c.signaled)
	}
	if c.lastSignal.number != syscall.SIGKILL {
		c.lastSignal = signal
	}
	process := c.process
	c.mu.Unlock()

	c.sendSignal(process, signal)
	return nil
}

func (c *dgCommand) sendSignal(process uint32, signal dgSignal) {
	w := c.request(dgSignalRequest)
	w.Uint(uint64(signal.number))
	w.Bool(signal.toGroup)
	member.AskHost(process, w)
}
