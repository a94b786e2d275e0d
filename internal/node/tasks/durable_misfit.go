package tasks

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// misfitPause is how long a task that did not fit its worker waits at a hub that cannot choose another worker for it.
const misfitPause = time.Second

// markMisfit changes the report of a task whose values do not fit this node's types, so that it costs no attempt. The
// ledger gives the task to another worker, or parks it.
func markMisfit(r *taskqueue.Report[[]byte], node *nodeapi.Node) {
	switch {
	case node.HasLevel(proto.LevelChecks):
		r.Misfit = true
	case node.HasLevel(proto.LevelWorkflows):
		r.Outcome, r.Snoozed, r.RetryAfter = taskqueue.Clean, true, misfitPause.Milliseconds()
	default: // these hubs count every attempt
		r.RetryAfter = misfitPause.Milliseconds()
	}
}

// programOf returns the value of taskqueue.ProgramLabel for a worker: a hash of the executable's size and origin, and of
// the input types of the worker's actions. The types alone would not show a corrected UnmarshalJSON, or another type of
// progress. If two programs have the same value, a task that fits one of them may be parked, and an operator retries it.
func programOf(w *Worker) string {
	h := sha256.New()
	if info, ok := debug.ReadBuildInfo(); ok {
		_, _ = fmt.Fprint(h, info) // a hash never fails
	}
	if path, err := os.Executable(); err == nil {
		if file, err := os.Stat(path); err == nil {
			_, _ = fmt.Fprint(h, file.Size())
		}
	}

	for _, kind := range w.kinds {
		_, _ = fmt.Fprintln(h, kind, w.node.DescribeInput(w.actions[kind]))
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8])
}

// withProgram returns the labels of a worker's offer with taskqueue.ProgramLabel.
func (dw *durableWorker) withProgram(labels map[string]string) map[string]string {
	all := map[string]string{taskqueue.ProgramLabel: dw.program}
	maps.Copy(all, labels)
	return all
}
