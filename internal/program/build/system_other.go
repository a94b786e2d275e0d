//go:build !linux

package build

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
)

// makeWorkDir fails, so that there is no Builder on this system.
func makeWorkDir(string) (*os.File, error) {
	return nil, errors.New("programs are woven on Linux only, not on " + runtime.GOOS)
}

func endWithParent(*exec.Cmd) {}

func endSelfWithParent() {}
