package programs

// This file has what the commands say on a machine that differs from the one that they build for.

import (
	"context"
	"os"
	"runtime"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/toolchain"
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

// findToolsToRead returns the toolchain for the commands that only read packages, and says what they will not see.
func (a *app) findToolsToRead(ctx context.Context, args goArgs) (*toolchain.Toolchain, error) {
	tools, err := toolchain.Find(ctx, args.dir)
	if err != nil {
		return nil, err
	}
	a.announceTarget("reading the files", tools)
	a.warnOfOldParser(tools)
	tools.WarnOfCgo(ctx, a.Errs, args.flags, args.rest)
	return tools, nil
}

// warnOfOldParser precedes the reading of source. It does not refuse, because source without the new features is read
// correctly, and any other fails.
func (a *app) warnOfOldParser(tools *toolchain.Toolchain) {
	if reason := tools.WhyParserIsOld(); reason != "" {
		a.warnf("%s", reason)
	}
}

// announceTarget names a target that is not this machine. Most Macs have arm64 and most servers
// amd64, so Go's default is often not what the user needs.
func (a *app) announceTarget(doing string, tools *toolchain.Toolchain) {
	switch {
	case !tools.IsCross():
	case tools.Arch == "arm64" && os.Getenv("GOARCH") == "":
		a.warnf("%s for %s; for machines with Intel or AMD processors, set GOARCH=amd64", doing, tools.Platform())
	default:
		a.warnf("%s for %s", doing, tools.Platform())
	}
}
