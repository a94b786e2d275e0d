package jobs

import (
	"context"
	"os"

	"github.com/distgear/distgear/internal/program/progress"
)

// A RunFunc runs the program of a job within its keeper, and returns the exit code. It writes its own errors to
// w.Stderr. ctx ends if the job is stopped before the program has started.
type RunFunc func(ctx context.Context, w *Work) (exit int)

// Work is what a keeper gives its RunFunc. The environment of the process is already the job's.
type Work struct {
	Spec // its Name and Dir are set

	Program               string // the path of the executable
	Stdin, Stdout, Stderr *os.File

	// Ready reports that the hosts have the program. It returns nil when the inputs have arrived.
	Ready func(Members) error

	Started  func(home *os.Process)
	Progress func(progress.Snapshot)
}

// Members are the hosts of a job, as in package sshhosts.
type Members interface {
	AwaitStart() bool
	Add(hosts []string) error
	Absent() map[string]error
}
