// Judge runs the tests of Go's standard library, or of any module, with objects that one process
// makes and another uses.
//
//	go run ./internal/test/programs/judge compress/... hash/crc32   # packages, as for the go command
//	go run ./internal/test/programs/judge example.com/module@v1.2.3 # all packages of a module
//	go run ./internal/test/programs/judge -run TestRead example.com/module@v1.2.3/sub/...
//
// Most tests start no goroutine, so under `distgear test` they never leave home. The judge builds
// them from changed copies of their files, in which calls hop to other processes: constructors and
// plain functions to one member, methods and functions that are given an object to another. Home
// checks the results. The code under test is unchanged, and all of its goroutines are spread.
//
// Each test, example and fuzz target has three fresh processes, so that no earlier test has warmed
// up a member. It runs with -short, once as it is and once with -verify. If it fails, it runs again
// unchanged in plain Go, to tell a fault of DistGear from one of the test or the machine.
//
// The exit code is 1 if a package cannot be built, or if a test that passes in plain Go fails and is
// not among the exceptions. Those of the standard library are in exceptions.txt, each with its reason.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"time"

	"github.com/distgear/distgear/internal/program/toolchain"
)

// A judge holds what is the same for all packages.
type judge struct {
	selected   *regexp.Regexp // the tests to run
	timeout    time.Duration  // of one run of one test
	exceptions exceptions
	keep       string // the folder that keeps the test binaries, or ""
	out        io.Writer
}

func main() {
	j := &judge{out: os.Stdout}
	run := flag.String("run", "", "run only the tests that match this `expression`")
	except := flag.String("except", "", "a `file` of further exceptions, in the form of exceptions.txt")
	flag.DurationVar(&j.timeout, "timeout", 2*time.Minute, "limit for one run of one test")
	flag.StringVar(&j.keep, "keep", "", "keep the changed files and the test binaries in this `folder`")
	flag.Parse()

	var runErr, exceptErr error
	j.selected, runErr = regexp.Compile(*run)
	j.exceptions, exceptErr = loadExceptions(*except)
	if err := errors.Join(runErr, exceptErr); err != nil || flag.NArg() == 0 {
		if err != nil {
			fmt.Fprintln(os.Stderr, "judge:", err)
		}
		fmt.Fprintln(os.Stderr, "usage: judge [flags] PACKAGES|MODULE@VERSION[/PACKAGES]...")
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	total, err := j.judgeTargets(ctx, flag.Args())
	stop()
	fmt.Printf("in all: %v\n", total)
	if err != nil {
		fmt.Fprintln(os.Stderr, "judge:", err)
	}
	if err != nil || total.verdicts[failed] > 0 {
		os.Exit(1)
	}
}

// judgeTargets prints a line for each package, and goes on after one that cannot be built.
func (j *judge) judgeTargets(ctx context.Context, targets []string) (total tally, err error) {
	tools, err := toolchain.Find(ctx, "")
	if err != nil {
		return total, err
	}
	if err := tools.Prepare(ctx, j.out); err != nil {
		return total, err
	}

	var faults []error
	for _, target := range targets {
		packages, err := listTarget(ctx, tools, target)
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", target, err))
		}
		for _, p := range packages {
			sum, err := j.judgePackage(ctx, p)
			total.add(sum)
			if ctx.Err() != nil {
				return total, ctx.Err()
			}
			if err != nil {
				faults = append(faults, fmt.Errorf("%s: %w", p.ImportPath, err))
				j.printf("%s: not judged\n", p.ImportPath)
				continue
			}
			j.printf("%s: %v\n", p.ImportPath, sum)
		}
	}
	return total, errors.Join(faults...)
}

func (j *judge) printf(format string, args ...any) { _, _ = fmt.Fprintf(j.out, format, args...) }
