package work

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// completeCounts adds the archived tasks to the counts of the queue in st, and counts the runs if the tasks are runs.
// now is in executor time.
func (x *Executor) completeCounts(st *proto.ExecutorState, now int64) {
	var archived [archive.Classes]int
	if x.archive != nil {
		archived, st.Uncounted = x.archive.Count(now)
	}
	for e := range taskqueue.Ending(taskqueue.Endings) {
		st.States[e.StateName()] += archived[e]
	}
	if x.role != roleRuns {
		return
	}

	st.RunStates = map[record.RunState]int{
		record.Running: st.States["leased"],
		record.Waiting: st.States["delayed"] + st.States["ready"] - x.stuck,
		record.Stuck:   x.stuck,
		record.Parked:  st.States["parked"],
	}
	for e, inQueue := range x.queue.CountEndings() {
		st.RunStates[record.RunState(taskqueue.Ending(e).RunState())] += inQueue + archived[e]
	}
}
