package work

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func TestTasks_FailedOnesStayUnlessRetainFailedIsSet(t *testing.T) {
	for retainFailed, want := range map[uint64]int{0: 2, day: 0} {
		l := newTasksLedger(t, proto.LevelStrict, taskqueue.Limits{}, retainFailed)
		for _, id := range []string{"archived", "retried", "latest"} {
			l.archiveTasks()
			l.submit(taskqueue.Spec{ID: id}, proto.SubmitGenerated)
			l.report(id, taskqueue.Dirty)
		}
		l.operate("retried", proto.TaskRetry)
		l.report("retried", taskqueue.OK)

		l.pass(1000 * day)
		if stays := want > 0; l.knows("archived") != stays || l.knows("latest") != stays || l.knows("retried") {
			t.Errorf("with RetainFailed %d, the tasks that are known are wrong", retainFailed)
		}
		if got := l.x.State("tasks", l.now, nil).States["failed"]; got != want {
			t.Errorf("with RetainFailed %d, %d tasks count as failed, want %d", retainFailed, got, want)
		}
	}
}
