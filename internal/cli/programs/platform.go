package programs

// This file has what the commands say on a machine that differs from the one that they build for.

import (
	"runtime"

	"github.com/distgear/distgear/internal/cli/command"
)

// refuseLocalRun returns an error with advice if programs cannot run on this machine.
func refuseLocalRun() error { return refuseRunOn(runtime.GOOS) }

func refuseRunOn(system string) error {
	if system == "linux" {
		return nil
	}
	return command.Errorf(command.NeverRan, "programs run on Linux only, and this is %s: start the program on a Linux machine with "+
		"`distgear run -at HOST PACKAGE`, or use distgear in a Linux container; `go run` and `go test` run it here as one process", system)
}
