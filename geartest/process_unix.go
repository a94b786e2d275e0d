//go:build unix

package geartest

import (
	"errors"
	"os"
	"syscall"
)

const (
	sigPause  = syscall.SIGSTOP
	sigResume = syscall.SIGCONT
)

// killGroup kills a child and the processes that it has started.
func killGroup(p *os.Process) error {
	if err := syscall.Kill(-p.Pid, syscall.SIGKILL); !errors.Is(err, syscall.ESRCH) { // ESRCH: all have exited
		return err
	}
	return nil
}
