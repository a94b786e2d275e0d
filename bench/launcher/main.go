//go:build linux

// Command launcher does the two halves of "distgear run" separately, so that the rows about real
// programs time no build. It also gives each process processors of its own.
//
//	launcher weave OUTPUT PACKAGE                       build a woven program
//	launcher run PROCESSES PROCESSORS BINARY [ARGS]     run it, or a plain one as one process
//	launcher observe PROCESSES SPREAD BINARY [ARGS]     run it on any processors, and report on its hub
//	launcher strike DURATION BINARY [ARGS]              run it, and take two members away, each within that time
//
// The flags -survive-off and -explain may stand before run and strike.
// PROCESSORS is the number for each process. The hub runs in the launcher, on any processor.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func main() {
	log.SetFlags(0)

	off, explain := flag.Bool("survive-off", false, "take no checkpoints"), flag.Bool("explain", false, "as for distgear run")
	flag.Parse()
	options := launch.Options{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if *off {
		options.Survive = launch.SurviveOff
	}
	if *explain {
		options.Modes = []string{protocol.ModeExplain}
	}

	var exit int
	var err error
	switch args := flag.Args(); {
	case len(args) == 3 && args[0] == "weave":
		err = weave(args[1], args[2])
	case len(args) >= 4 && args[0] == "run":
		processes, _ := strconv.Atoi(args[1]) // run refuses 0
		processors, _ := strconv.Atoi(args[2])
		options.Binary, options.Args = args[3], args[4:]
		exit, err = run(processes, processors, options)
	case len(args) >= 3 && args[0] == "strike":
		var length time.Duration
		if length, err = time.ParseDuration(args[1]); err == nil {
			options.Binary, options.Args = args[2], args[3:]
			exit, err = strike(length, options)
		}
	case len(args) >= 4 && args[0] == "observe":
		var processes int
		if processes, err = strconv.Atoi(args[1]); err == nil {
			exit, err = observe(processes, args[2], args[3], args[4:])
		}
	default:
		err = errors.New("usage: launcher weave OUTPUT PACKAGE | run PROCESSES PROCESSORS BINARY [ARGS] | observe PROCESSES SPREAD BINARY [ARGS] | strike DURATION BINARY [ARGS]")
	}
	if err != nil {
		log.Fatal(err)
	}
	os.Exit(exit)
}

func weave(output, pkg string) error {
	ctx := context.Background()
	builder, err := build.New(ctx, build.Config{Stdout: os.Stdout, Stderr: os.Stderr})
	if err != nil {
		return err
	}
	defer builder.Close()

	temporary, err := builder.Executable(ctx, build.Woven, []string{pkg})
	if err != nil {
		return err
	}
	binary, err := os.ReadFile(temporary)
	if err != nil {
		return err
	}
	return os.WriteFile(output, binary, 0o755)
}

// run runs a program to its end. GOMAXPROCS alone would not confine its processes: a program can
// raise it, and system calls run beside it.
func run(processes, processors int, options launch.Options) (exit int, err error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return 0, err
	}
	if processes < 1 || processors < 1 || processes*processors > allowed.Count() {
		return 0, fmt.Errorf("cannot give %d processors each to %d processes: there are %d", processors, processes, allowed.Count())
	}

	// A process inherits the processors of the thread that starts it, and launch.Run starts all
	// on this one. After the last process, the thread gets all processors back.
	runtime.LockOSThread()
	sets := append(divide(allowed, processes, processors), allowed)
	errs := []error{unix.SchedSetaffinity(0, &sets[0])}

	options.Processes, options.Env = processes, append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(processors))
	options.Started = func(int, *os.Process) {
		sets = sets[1:]
		errs = append(errs, unix.SchedSetaffinity(0, &sets[0]))
	}
	exit, err = launch.Run(context.Background(), options)
	return exit, errors.Join(append(errs, err)...)
}

// divide returns count disjoint sets of size processors each.
func divide(allowed unix.CPUSet, count, size int) []unix.CPUSet {
	sets := make([]unix.CPUSet, count)
	for cpu, given := 0, 0; given < count*size; cpu++ {
		if allowed.IsSet(cpu) {
			sets[given/size].Set(cpu)
			given++
		}
	}
	return sets
}
