package shared

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
)

const staleNumbers = "after a restore, IDs and revisions may be given a second time"

// checkLevels adds findings about hubs that hold the cluster's feature level back.
func (h *Health) checkLevels() {
	l := &h.Ledger
	if len(l.HubLevels) == 0 {
		what := fmt.Sprintf("hub %s runs a release without feature levels: %s", h.Hub.Name, staleNumbers)
		if l.Standbys == 0 {
			h.addNote("level", what, "upgrade it")
			return
		}
		h.addFinding("level", what+", and nothing keeps a still older hub from taking over and losing transactions", "upgrade all hubs, one after the other")
		return
	}

	highest := slices.Max(slices.Collect(maps.Values(l.HubLevels)))
	agree := true
	for _, name := range slices.Sorted(maps.Keys(l.HubLevels)) {
		level := l.HubLevels[name]
		if level == highest {
			continue
		}

		agree = false
		what := fmt.Sprintf("hub %s states a lower feature level than %d, which other hubs understand", name, highest)
		if level == int(proto.LevelFirst) {
			what += ": it would lose transactions, tuple spaces, blackboards and durable program runs, so these are refused"
		}
		h.addFinding("level", what, fmt.Sprintf("upgrade hub %s, or start it without --max-level", name))
	}

	lacking := lackingAt(l.Level)
	switch {
	case !agree || l.Level >= int(proto.MaxLevel):
	case highest < int(proto.MaxLevel):
		h.addNote("level", fmt.Sprintf("the hubs keep to feature level %d: %s", highest, lacking),
			"upgrade them, or start them without --max-level when the earlier release need not return")
	case len(l.HubLevels) < h.Hub.Hubs:
		h.addNote("level", "a hub has not stated its feature level yet, so the cluster's does not rise: "+lacking, "start the hub that is down")
	}
}

// lackingAt says what a cluster cannot do at a feature level below proto.MaxLevel.
func lackingAt(level int) string {
	const stateTools = "operators cannot change or import the state of copies"
	if level >= int(proto.LevelWorkflows) {
		return stateTools
	}

	const workflows = "labels, limits, statuses and the other newer features of durable events are refused; " + stateTools
	if level >= int(proto.LevelDeploys) {
		return workflows
	}

	const deploys = "durable tasks that wait for tasks may time out in a backlog, and the sizes of queues and semaphores cannot change; " + workflows
	if level >= int(proto.LevelRetention) {
		return deploys
	}

	const retention = "the ID of a durable run or task is forgotten early after many others, and a run that waits for a child or a worker occupies its node; " + deploys
	if level >= int(proto.LevelCheckpoints) {
		return retention
	}

	lacking := "durable runs of unchanged programs have survival switched off"
	if level < int(proto.LevelCopies) {
		lacking = "copies of a server are refused, and " + lacking
	}
	if level < int(proto.LevelHeap) {
		lacking = "new builds of unchanged programs cannot run durably or as copies"
	}
	if level < int(proto.LevelHistory) {
		lacking = staleNumbers + ", and " + lacking
	}
	return lacking + "; " + retention
}

// checkRestore adds a note about nodes that were not stopped for a restore.
func (h *Health) checkRestore() {
	if nodes := h.Ledger.Outlived; len(nodes) > 0 {
		h.addNote("restored", "the hub was restored while these nodes ran, which ended their sessions: "+strings.Join(nodes, ", "),
			"look at what they did after the backup: the hub has forgotten it")
	}
}
