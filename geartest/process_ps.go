//go:build unix && !linux

package geartest

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// sysProcAttr gives the child its own process group. Only Linux can kill it if the parent dies.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// isStopped reports whether ps shows the process as stopped.
func isStopped(pid int) (bool, error) {
	out, err := exec.Command("ps", "-o", "state=", "-p", strconv.Itoa(pid)).Output() //nolint:noctx // ps answers at once
	return strings.HasPrefix(strings.TrimSpace(string(out)), "T"), err
}
