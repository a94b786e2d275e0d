package tasks

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"runtime/debug"

	"github.com/distgear/distgear/internal/machine/taskqueue"
)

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

// withProgram returns the labels of a worker's offer with those that describe its program.
func (dw *durableWorker) withProgram(labels map[string]string) map[string]string {
	all := map[string]string{taskqueue.ProgramLabel: dw.program, taskqueue.MarksLabel: "1"}
	maps.Copy(all, labels)
	return all
}
