package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"
)

// testDuration is the time after which testRunning begins no further step.
const testDuration = 3 * time.Second

// testRunning runs the clients of a kind against a server that somebody else has started, as the server's own
// end-to-end tests would. The arguments are the kind, and optionally the address.
func testRunning(args []string, patience time.Duration, report io.Writer) error {
	if len(args) == 1 {
		args = append(args, os.Getenv("DISTGEAR_FRONT"))
	}
	if len(args) != 2 || args[1] == "" || kinds()[args[0]].newModel == nil {
		return errors.New("give -test a kind of server, and its address as a further argument or in DISTGEAR_FRONT")
	}
	k := kinds()[args[0]]
	if err := k.findClients(); err != nil {
		return err
	}

	// Some clients use a file that is prepared for the server.
	dir, err := os.MkdirTemp("", "distgear-servers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if k.prepare != nil {
		if err := k.prepare(dir); err != nil {
			return err
		}
	}

	j := &judge{
		deployment: runningServer{k.launch, args[1], patience},
		newModel:   k.newModel, patience: patience, dir: dir, salt: strings.ToLower(rand.Text()[:5]),
	}
	for began := time.Now(); ; {
		if _, err := j.runPhase(phase{steps: make([]step, 1)}); err != nil {
			fmt.Fprintf(report, "%s: WRONG: %v\n", args[0], err)
			return errWrong
		}
		if time.Since(began) > testDuration {
			fmt.Fprintf(report, "%s: right\n", args[0])
			return nil
		}
		time.Sleep(100 * time.Millisecond) // bounds the state that a fast server accumulates
	}
}

// A runningServer is a deployment that the judge does not control. One address leads to all its copies.
type runningServer struct {
	launch
	front    string
	patience time.Duration
}

func (s runningServer) start(int, ...int) error {
	return eventually(s.patience, func() error { return s.greet(s.front, s.patience) })
}

func (s runningServer) address(int) string              { return s.front }
func (runningServer) stop(syscall.Signal, ...int) error { return errors.ErrUnsupported }
func (runningServer) serving(from int) (int, error)     { return from, nil }
func (runningServer) crashed() error                    { return nil }
func (runningServer) reset() error                      { return nil }
func (runningServer) note(string)                       {}
func (runningServer) servedBy() string                  { return "a running server" }
