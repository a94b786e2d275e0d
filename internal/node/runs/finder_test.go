package runs

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// TestState: lists and single records agree on a run that ended without doing anything: it failed if its
// handler said so, and was cancelled if no handler was called.
func TestState(t *testing.T) {
	for _, c := range []struct {
		cause taskqueue.Cause
		want  record.RunState
	}{
		{taskqueue.CauseReported, record.Failed},
		{taskqueue.CauseCancelled, record.Cancelled},
	} {
		listed := recordFromTask(&proto.TaskState{State: "never ran", Outcome: taskqueue.NeverRan, Cause: c.cause})
		shown := stateFromLedger(taskqueue.Ended, taskqueue.NeverRan, c.cause == taskqueue.CauseReported, "")
		if listed.State != c.want || shown != c.want {
			t.Errorf("cause %v: listed as %s, shown as %s, want %s", c.cause, listed.State, shown, c.want)
		}
	}
}
