package work

import (
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The nodes that handle an event say with their offer how long its runs are kept. The ledger keeps that, so
// it also holds for a run that ends without an owner. The table has an entry for each event that has ever
// differed from the default: a byte for retention.wasShort, and the encoded runlog.Retention.

// retention is what an executor knows about keeping the runs of one event.
type retention struct {
	runlog.Retention

	wasShort bool // an ID may come again while workers still remember its earlier run
}

// shortRetention is well above the time for which workers remember a run (runs.OutcomeRetention), in ms.
const shortRetention = 2 * 3_600_000

// setRetentions records the list of retentions that came with an offer. It ignores a malformed one.
func (x *Executor) setRetentions(c *Call, list []byte) {
	all, ok := runlog.ParseRetentions(list)
	if !ok {
		return
	}

	for _, offered := range all {
		old := x.retentions[offered.Kind]
		if old.OK == offered.OK && old.Failed == offered.Failed || len(offered.Kind) > maxKind {
			continue
		}

		isShort := min(offered.For(taskqueue.OK), offered.For(taskqueue.Dirty)) < shortRetention
		r, flag := retention{offered, old.wasShort || isShort}, []byte{0}
		if r.wasShort {
			flag[0] = 1
		}
		x.ensureTable(c).Put(keyRetention+r.Kind, string(runlog.AppendRetention(flag, offered)))
		x.retentions[r.Kind] = r
	}
}

// maxKind is the length of the longest name of an event that a member may announce, in bytes.
const maxKind = 255

// loadRetentions reads what setRetentions has put into the table.
func (x *Executor) loadRetentions() {
	x.retentions = map[string]retention{}
	for key, value := range x.table.From(keyRetention) {
		if !strings.HasPrefix(key, keyRetention) {
			return
		}
		if all, ok := runlog.ParseRetentions([]byte(value[1:])); ok {
			x.retentions[all[0].Kind] = retention{all[0], value[0] == 1}
		}
	}
}
