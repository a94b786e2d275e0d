//go:build !linux && !darwin

package build

import (
	"errors"
	"os"
	"runtime"
)

// makeWorkDir fails, so that there is no Builder on this system.
func makeWorkDir(string) (*os.File, error) {
	return nil, errors.New("programs are built on Linux or macOS, not on " + runtime.GOOS)
}
