package shared

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// lacking says what a cluster misses below proto.MaxLevel.
const lacking = "the newest rules against wrong results and losses are off"

// checkLevels adds findings about hubs that hold the cluster's feature level back.
func (h *Health) checkLevels() {
	l := &h.Ledger
	if len(l.HubLevels) == 0 { // the hub has no ledger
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
		h.addFinding("level", what, fmt.Sprintf("upgrade hub %s, or start it without --max-level", name))
	}

	switch {
	case !agree || l.Level >= int(proto.MaxLevel):
	case highest < int(proto.MaxLevel):
		h.addNote("level", fmt.Sprintf("the hubs keep to feature level %d: %s", highest, lacking),
			"upgrade them, or start them without --max-level when the earlier release need not return")
	case len(l.HubLevels) < h.Hub.Hubs:
		h.addNote("level", "a hub has not stated its feature level yet, so the cluster's does not rise: "+lacking, "start the hub that is down")
	}
}

// checkRestore adds a note about nodes that were not stopped for a restore.
func (h *Health) checkRestore() {
	if nodes := h.Ledger.Outlived; len(nodes) > 0 {
		h.addNote("restored", "the hub was restored while these nodes ran, which ended their sessions: "+strings.Join(nodes, ", "),
			"look at what they did after the backup: the hub has forgotten it")
	}
}
