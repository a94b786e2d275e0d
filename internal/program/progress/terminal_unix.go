//go:build linux || darwin

package progress

import (
	"os"
	"os/exec"
	"syscall"

	"github.com/charmbracelet/x/term"
	"golang.org/x/sys/unix"
)

// guardScript prints its argument when its input ends or its job is suspended. Its first line of output says that
// the traps are set.
const guardScript = `trap '' INT QUIT TERM TTOU; trap 'printf %s "$1" >&2; exit' TSTP; echo; read -r line; printf %s "$1" >&2`

// A device is a real terminal.
type device struct {
	*os.File

	fd uintptr
}

// openTerminal returns nil if the file is no terminal.
func openTerminal(file *os.File) terminal {
	if fd := file.Fd(); term.IsTerminal(fd) {
		return device{file, fd}
	}
	return nil
}

func (d device) look() (window size, isFree bool) {
	window.columns, window.rows, _ = term.GetSize(d.fd) // zero is too small to draw on
	foreground, err := unix.IoctlGetInt(int(d.fd), unix.TIOCGPGRP)
	if err != nil || foreground != syscall.Getpgrp() {
		return window, false
	}

	// Pagers, line editors and full-screen programs all read single keys.
	state, err := term.GetState(d.fd)
	return window, err == nil && state.Lflag&unix.ICANON != 0
}

// guard starts two shells. The one within this job gets Ctrl-Z, and the one outside survives "kill -9 %1". A handler
// in this process would not do even for Ctrl-Z: it would race with the launcher's, which stops the process.
func (d device) guard() (wasReleased func() bool, dismiss func(), err error) {
	wasReleased, dismissInner, err := d.startGuard(false)
	if err != nil {
		return nil, nil, err
	}
	_, dismissOuter, err := d.startGuard(true)
	if err != nil {
		dismissInner()
		return nil, nil, err
	}
	return wasReleased, func() { dismissInner(); dismissOuter() }, nil
}

func (d device) startGuard(inOwnGroup bool) (hasExited func() bool, dismiss func(), err error) {
	cmd := &exec.Cmd{
		Path: "/bin/sh", Args: []string{"sh", "-c", guardScript, "restore-terminal", releaseAnywhere}, Env: []string{},
		Stderr: d.File, SysProcAttr: &syscall.SysProcAttr{Setpgid: inOwnGroup},
	}
	if _, err := cmd.StdinPipe(); err != nil { // cmd keeps it open until Wait returns
		return nil, nil, err
	}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	_, _ = ready.Read(make([]byte, 1)) // after an error the shell has exited, which the caller learns

	// A goroutine in Wait would learn of the exit too late, since it is suspended together with the caller.
	hasExited = func() bool {
		output := []unix.PollFd{{Fd: int32(ready.(*os.File).Fd()), Events: unix.POLLIN}}
		n, _ := unix.Poll(output, 0)
		return n > 0
	}
	return hasExited, func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }, nil
}
