//go:build !linux

package build

import "os/exec"

// endWithParent does nothing. If this process is killed, its go command finishes the build, and a
// later Builder removes the files.
func endWithParent(*exec.Cmd) {}

func endSelfWithParent() {}
