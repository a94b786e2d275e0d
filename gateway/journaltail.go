package gateway

import (
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/record"
)

// entryKey identifies a journal entry by fields that stay the same when its run ends. Most
// timestamps do not: the journal that is kept of an ended run has the times of the owner's clock.
type entryKey struct {
	what    record.Happening
	plan    string
	step    string
	undo    bool
	attempt int
	name    string
	node    cluster.NodeName // only in entries about owners
	began   time.Time
}

// journalTail finds the new entries in successive versions of a run's journal. It cannot use
// positions, because fewer entries are kept once the run has ended. The zero value is ready to
// use. It is not safe for concurrent use.
type journalTail struct{ returned map[entryKey]int }

// newEntries returns the entries that no earlier call has returned. Entries with the same key
// are distinguished by counting them.
func (t *journalTail) newEntries(entries []record.Entry) (fresh []record.Entry) {
	if t.returned == nil {
		t.returned = map[entryKey]int{}
	}

	seen := map[entryKey]int{}
	for _, e := range entries {
		k := entryKey{what: e.What, plan: e.Plan, step: e.Step, undo: e.Undo, attempt: e.Attempt, name: e.Name}
		switch e.What {
		case record.Owned:
			k.began = e.At
		case record.OwnerGone, record.SetAside:
			k.node, k.began = e.Node, e.At
		}

		seen[k]++
		if seen[k] > t.returned[k] {
			t.returned[k] = seen[k]
			fresh = append(fresh, e)
		}
	}
	return fresh
}
