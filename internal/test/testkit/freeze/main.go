//go:build linux

// Command freeze runs a test binary, and stops it and the processes that it starts at random, as an
// overloaded machine does. `make frozen` uses it:
//
//	go test -count=1 -timeout 0 -exec "freeze -runs 10" ./...
//
// A freeze holds either all of these processes or one of them. A process that the test itself has
// stopped stays stopped. The first run that fails ends the command with its exit code.
package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// A schedule says how often and for how long processes are frozen.
type schedule struct {
	every   time.Duration // mean time between two freezes
	longest time.Duration
}

func main() {
	var s schedule
	flag.DurationVar(&s.every, "every", 2*time.Second, "mean `time` between two freezes")
	flag.DurationVar(&s.longest, "longest", 400*time.Millisecond, "the longest `time` that a freeze lasts")
	runs := flag.Int("runs", 1, "`number` of runs, each in a new process")
	flag.Parse()
	if flag.NArg() == 0 || s.every <= 0 || s.longest <= 0 {
		flag.Usage()
		os.Exit(2)
	}

	// If this process ended during a freeze, the others would stay stopped. They get the terminal's
	// signals too, and this one ends with them.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGQUIT)

	for run := 1; run <= *runs; run++ {
		// The go command passes one timeout for all runs. A later flag replaces it.
		test := exec.Command(flag.Arg(0), append(flag.Args()[1:], "-test.timeout=10m")...) //nolint:gosec,noctx // runs what the user names, to its end
		test.Stdout, test.Stderr = os.Stdout, os.Stderr

		freezes, err := s.run(test)
		if err != nil {
			fmt.Fprintf(os.Stderr, "freeze: run %d of %d, after %d freezes: %v\n", run, *runs, freezes, err)
			os.Exit(max(test.ProcessState.ExitCode(), 1))
		}
	}
}

// run runs a command to its end, and returns the number of freezes.
func (s schedule) run(cmd *exec.Cmd) (freezes int, err error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error, 1) // for the one result
	go func() { ended <- cmd.Wait() }()

	// The first freeze comes early, so that short tests get one too. Later pauses have a lower limit,
	// or two freezes could act as one of twice the length.
	for pause := rand.N(s.every / 2); ; pause = s.every/4 + rand.N(s.every*3/2) {
		select {
		case err := <-ended:
			return freezes, err
		case <-time.After(pause):
		}

		victims := family(cmd.Process.Pid)
		if rand.N(2) == 0 {
			victims = []int{victims[rand.N(len(victims))]}
		}
		freeze(cmd.Process.Pid, victims, func() { time.Sleep(rand.N(s.longest)) })
		freezes++
	}
}
