// Workbench gives the source in internal/woven/_src the tools that other Go code has. That source
// compiles only within a woven GOROOT, so editors, linters and go test -cover do not see it by
// themselves. Run it from the root of the repository:
//
//	go run ./internal/test/programs/workbench goroot                   # make goroot
//	go run ./internal/test/programs/workbench lint GOLANGCI-LINT       # make runtime-lint
//	go run ./internal/test/programs/workbench coverage [-add] [FLAGS]  # make runtime-coverage
//
// goroot makes .bin/goroot for an editor. lint runs go vet and the given golangci-lint, and fails
// on a finding in one of our files. coverage runs the corpus, with the given flags of go test, and
// reports which statements any process has reached; with -add it adds to the last measurement.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"

	"github.com/distgear/distgear/internal/program/toolchain"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Args[1:])
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "workbench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if _, err := os.Stat(wovenDir); err != nil {
		return fmt.Errorf("run this from the root of the repository: %w", err)
	}
	repository, err := os.Getwd()
	if err != nil {
		return err
	}
	tools, err := toolchain.Find(ctx, repository)
	if err != nil {
		return err
	}

	switch {
	case len(args) == 1 && args[0] == "goroot":
		return prepareForEditor(tools, repository)
	case len(args) == 2 && args[0] == "lint":
		return lint(ctx, tools, repository, args[1])
	case len(args) > 1 && args[0] == "coverage" && args[1] == "-add":
		return measureCoverage(ctx, tools, repository, true, args[2:])
	case len(args) > 0 && args[0] == "coverage":
		return measureCoverage(ctx, tools, repository, false, args[1:])
	}
	return errors.New("usage: workbench goroot | lint GOLANGCI-LINT | coverage [-add] [flags of go test]")
}
