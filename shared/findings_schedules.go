package shared

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/tasks"
)

// checkBlockedSchedules reports the schedules that hold back their times for an earlier run or task. That is a
// finding if the run is parked, and otherwise a note: it may just take long.
func (h *Health) checkBlockedSchedules(e *tasks.ExecutorInfo) {
	for _, b := range e.Blocked {
		name, noun, show := b.Name, "run", "`distgear runs show ID`"
		if e.Name != durableEvents {
			name, noun, show = e.Name+"/"+b.Name, "task", "`distgear tasks show "+e.Name+" ID`"
		}

		what := fmt.Sprintf("schedule %q starts nothing until %s %s has ended", name, noun, b.Task)
		if b.Parked {
			h.addFinding("parked", what+", which is parked", show+" shows why; resume it, or cancel it")
		} else {
			h.addNote("backlog", what, "nothing, if it may take this long; otherwise "+show+" shows what it waits for")
		}
	}
}

// checkUndeclaredSchedules reports the schedules that a release has left behind.
func (h *Health) checkUndeclaredSchedules(e *tasks.ExecutorInfo) {
	for _, name := range e.Undeclared {
		if e.Name != durableEvents {
			name = e.Name + "/" + name
		}
		state := "starts nothing, because"
		if h.Ledger.Level != 0 && h.Ledger.Level < int(proto.LevelStrict) {
			state = "still runs, although"
		}
		h.addFinding("undeclared", fmt.Sprintf("schedule %q %s no running program declares it any more", name, state),
			"if a release has renamed or dropped it: `distgear schedules remove "+name+"`; else declare it at each start, or keep it with `distgear schedules resume "+name+"`")
	}
}
