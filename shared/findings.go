package shared

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/tasks"
)

const giveDirectory = "give the hub a directory: `distgear hub --dir DIR`"

// checkCluster adds findings about the ledger, deadlocks, the hubs and the nodes, the worst first.
func (h *Health) checkCluster() {
	h.checkLedger()
	for _, c := range h.Cycles {
		h.addFinding("cycle", "goroutines wait for each other's locks: "+describe(c), "take the locks in one order everywhere; end one of the contexts")
	}
	if h.Ledger.Open && !h.Alone {
		h.checkHubs()
		h.checkLevels()
		h.checkRestore()
	}
	for i := range h.Nodes {
		h.checkNode(&h.Nodes[i])
	}
}

func (h *Health) checkLedger() {
	l := &h.Ledger
	switch {
	case h.Alone:
		h.addFinding("alone", "the node is alone: what it shares ends with its process", "join a hub: Config.Hub, or DISTGEAR_HUB")
	case !l.Open:
		h.addFinding("no-ledger", "the ledger is not open: shared objects do not work", "see that the NATS has JetStream; the hub's log says why")
	case l.Trouble != "":
		do := "start the hubs that are down, so that most of them run; look for a full disk"
		if strings.Contains(l.Trouble, "cannot store") { // the text of broker.ErrStorage
			do = "the hub or its NATS server has a full disk, or has reached the limit that is named: free disk space, or raise the limit"
		}
		h.addFinding("trouble", "the ledger stores nothing now: "+l.Trouble, do)
	}
}

func describe(c Cycle) string {
	waits := convert(c.Waits, func(w *CycleWait) string {
		return fmt.Sprintf("%s on %s holds %v and waits for %s", w.Func, w.Node, w.Holds, w.Lock)
	})
	return strings.Join(waits, "; ")
}

// checkHubs adds findings about what happens when a hub ends.
func (h *Health) checkHubs() {
	l, hubs := &h.Ledger, h.Hub.Hubs

	switch {
	case hubs == 1:
		h.addNote("one-hub", "there is one hub: while it is down, shared objects and durable work are unavailable",
			"nothing, if that is intended; otherwise run three: stop the programs and this hub, move its data with `distgear restore DIR NEW --hubs h1,h2,h3` "+
				"(for a hub in memory, DIR is a `distgear backup`), and start each with `distgear hub --name h1 --dir NEW/h1 --route HOST:PORT --peers ROUTE,ROUTE,ROUTE`")
	case l.Standbys == 0:
		h.addFinding("no-standby", fmt.Sprintf("no other of the %d hubs is up: if this one stops, the cluster is unavailable", hubs), "start the other hubs")
	case l.Standbys < hubs-1:
		h.addFinding("no-standby", fmt.Sprintf("%d of %d hubs are up: if one more stops, the cluster is unavailable", l.Standbys+1, hubs), "start the hub that is down")
	}

	if len(l.Behind) > 0 {
		h.addFinding("behind", fmt.Sprintf("the copy of the ledger at %s is not up to date: if another hub stops, the cluster is unavailable", strings.Join(l.Behind, " and at ")),
			"start that hub if it is down, and wait a moment; otherwise check its log: its disk may be full")
	}

	if l.Tier == "memory" {
		what := "the ledger is in memory: what is shared is lost when the hub ends"
		if l.Replicas > 1 {
			what = "the ledger is in the memory of the hubs: what is shared is lost when most of them end"
		}
		h.addNote("memory", what, "nothing, if that is intended; otherwise "+giveDirectory)
	}
}

func (h *Health) checkNode(n *NodeInfo) {
	member := n.State == cluster.Alive.String() || n.State == cluster.Suspect.String() || n.State == cluster.Joining.String()
	if !member {
		return
	}

	if n.State == cluster.Suspect.String() {
		h.addFinding("suspect", fmt.Sprintf("node %s is silent", n.Name), "see that it runs and reaches the hub")
	}
	if n.Skew != nil && n.Skew.Abs() > MaxSkew {
		h.addFinding("skew", fmt.Sprintf("the clock of node %s is %v off the hub's", n.Name, n.Skew.Round(time.Millisecond)), "synchronise the clocks (NTP)")
	}
	if n.Version != h.Hub.Version {
		h.addFinding("version", fmt.Sprintf("node %s runs version %s, the hub %s", n.Name, n.Version, h.Hub.Version), "run one version everywhere")
	}
}

// durableEvents is the executor whose tasks are the runs of durable events. Operators must treat
// them as runs: to cancel such a task as a task would leave what the run has done.
const durableEvents = proto.RunsExecutor

// checkExecutors adds findings about tasks that wait although nobody works on them, or that wait
// for an operator.
func (h *Health) checkExecutors(executors []tasks.ExecutorInfo) {
	for i := range executors {
		e := &executors[i]
		h.checkRestorePause(e)
		h.checkBlockedSchedules(e)
		h.checkUndeclaredSchedules(e)
		if e.Name == durableEvents {
			h.checkDurableRuns(e)
			continue
		}
		if e.Name == proto.LimitsExecutor { // to wait for a limit is no fault, and a missing worker shows among the runs
			continue
		}

		name := fmt.Sprintf("executor %q", e.Name)
		if e.Node != "" && !h.Alone {
			name += " at node " + e.Node
		}

		waiting, do := waitingTasks(e), "have a program call its Work with their actions"
		switch {
		case waiting > 0 && e.Workers == 0:
			h.addFinding("no-worker", fmt.Sprintf("%s has %d tasks that wait, and it has no workers", name, waiting), do)
		case len(e.Unserved) > 0:
			h.addFinding("no-worker", fmt.Sprintf("%s has tasks%s that wait, and no worker offers their actions: %s", name, orSchedules(e), strings.Join(e.Unserved, ", ")), do)
		}
		h.checkTaskBacklogs(e)
		h.checkHungTasks(e, name)
		h.checkFailedTasks(e)

		if e.Parked > 0 {
			h.addFinding("parked", fmt.Sprintf("%s has %d parked tasks: they wait for an operator", name, e.Parked),
				fmt.Sprintf("`distgear tasks %s --state parked` lists them, `distgear tasks show %s ID` shows why; then `distgear tasks retry %s ID`, or `cancel`", e.Name, e.Name, e.Name))
		}
	}
}

// checkRestorePause adds a note if a restore has paused an executor. No other check reports its work as waiting.
func (h *Health) checkRestorePause(e *tasks.ExecutorInfo) {
	if e.Paused != proto.RestoredReason {
		return
	}

	what := fmt.Sprintf("the tasks of executor %q", e.Name)
	if e.Name == durableEvents {
		what = "all durable runs"
	}
	h.addNote("paused", "a restore has paused "+what, "review the work, start your programs, and run `distgear executors resume --restored`")
}

// checkDurableRuns adds findings about durable runs that wait although no node handles their
// events, or that wait for an operator.
func (h *Health) checkDurableRuns(e *tasks.ExecutorInfo) {
	waiting := waitingTasks(e)
	switch {
	case len(e.Unserved) > 0:
		events := strings.Join(e.Unserved, ", ")
		h.addFinding("no-worker", "durable runs"+orSchedules(e)+" wait, and no node handles their events: "+events, "start a program that handles "+events)
	case waiting > 0 && e.Workers == 0:
		h.addFinding("no-worker", fmt.Sprintf("durable runs wait, and no node handles their events: %d", waiting),
			"start a program that handles them: `distgear runs list --state waiting` shows their events")
	}
	h.checkMissingWorkers(e)
	h.checkRunBacklogs(e)
	h.checkEndedRuns(e)

	if e.Parked > 0 {
		h.addFinding("parked", fmt.Sprintf("durable runs wait for an operator: %d are parked", e.Parked),
			"`distgear runs list --state parked` lists them, `distgear runs show ID` shows why; then `distgear runs adopt ID` resumes one, "+
				"or `distgear runs cancel ID` ends it; one that has failed ends with `distgear runs rollback ID` or `distgear runs keep ID`")
	}
}

// orSchedules returns the words to add where an unserved kind may be that of a schedule.
func orSchedules(e *tasks.ExecutorInfo) string {
	if e.Schedules == 0 {
		return ""
	}
	return " or schedules"
}

func waitingTasks(e *tasks.ExecutorInfo) int { return e.Ready + e.Line + e.Delayed }

// checkDurableInMemory turns the note that the ledger is in memory into a finding if the ledger
// has durable tasks, runs or schedules: these should survive the hubs.
func (h *Health) checkDurableInMemory(executors []tasks.ExecutorInfo) {
	i := slices.IndexFunc(h.Notes, func(f Finding) bool { return f.Code == "memory" })
	hasWork := slices.ContainsFunc(executors, func(e tasks.ExecutorInfo) bool {
		inLedger := e.Node == ""
		return inLedger && waitingTasks(&e)+e.Leased+e.Parked+e.Schedules > 0
	})
	if i < 0 || !hasWork {
		return
	}

	note := h.Notes[i]
	h.Notes = slices.Delete(h.Notes, i, i+1)
	h.addFinding(note.Code, note.What+", and with it durable tasks and runs", giveDirectory)
}
