package work

import (
	"crypto/sha256"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A deletion removes an ended task from the state before its time. The archive cannot list the descendants of a run
// without reading many blocks, so the operator's node searches for them and names them.

// keyDeleted is followed by the hash of an ID that was deleted. The value is when the entry expires, in ms.
const keyDeleted = "Zd"

// deletedRetention is how long the ledger remembers that an ID was deleted, in ms. By then no worker remembers the
// outcomes of that run, and the hub has removed every large value whose task it does not know.
const deletedRetention = 25 * 3_600_000

func deletedKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return keyDeleted + string(sum[:16])
}

// wasDeleted reports whether a task with an ID was deleted lately.
func (x *Executor) wasDeleted(id string) bool {
	if !x.mayHaveDeleted {
		return false
	}
	_, ok := x.table.Get(deletedKey(id))
	return ok
}

// DeletedAt returns when a task with an ID was last deleted, or the run that a raise with that ID has joined, in ms
// since 1970. It returns 0 unless that was lately.
func (x *Executor) DeletedAt(id string) int64 {
	if !x.mayHaveDeleted {
		return 0
	}
	if x.mayHaveJoined {
		if value, joined := x.table.Get(joinedKey(id)); joined {
			r := binenc.NewReader([]byte(value))
			_, _ = r.Uvarint(), r.Fixed64()
			id = string(r.Rest())
		}
	}

	value, ok := x.table.Get(deletedKey(id))
	if !ok {
		return 0
	}
	until, _ := strconv.ParseInt(value, 10, 64)
	return until - deletedRetention
}

// loadOperatorState is called when the executor gets its table.
func (x *Executor) loadOperatorState() {
	x.loadPauses()
	x.mayHaveDeleted, x.mayHaveRequests = x.hasKeyWith(keyDeleted), x.hasKeyWith(keyRequests)
}

// deleteEnded handles proto.OperatorDelete.
func (x *Executor) deleteEnded(c *Call) {
	root := string(c.Op.Key)
	ids := []string{root}
	for r := binenc.NewReader(c.Op.Val); len(r.Rest()) > 0; {
		id := r.Text()
		if r.Bad() || x.role != roleRuns || !runlog.IsPartOf(id, root) {
			x.invalid(c)
			return
		}
		ids = append(ids, id)
	}

	if why, forks := x.whyUndeletable(ids, c.Op.B&proto.DeleteDespiteFork != 0); why != "" {
		x.replyWith(c, &proto.Output{Code: machine.Refused, Key: forks, Val: []byte(why)})
		return
	}
	if x.anyEndedAfter(ids, int64(c.Op.B>>proto.DeleteFlagBits), c.Now) {
		x.reply(c, machine.Refused, 1, 0)
		return
	}
	if c.Op.B&proto.DeleteKeepsRoot != 0 {
		ids = ids[1:]
	}

	found := uint64(0)
	for _, id := range ids {
		t := x.findStored(id)
		if t != nil {
			found++
		}
		for ; t != nil && c.Op.B&proto.DeleteDryRun == 0; t = x.findStored(id) { // the archive may have earlier tasks with the ID
			x.deleteTask(c, t)
		}
	}
	x.reply(c, machine.OK, found, 0)
}

// anyEndedAfter reports whether one of the runs has ended after a search for descendants began. The search may have
// missed that run's children.
func (x *Executor) anyEndedAfter(ids []string, searchedAt, now int64) bool {
	return searchedAt != 0 && slices.ContainsFunc(ids, func(id string) bool {
		// An end in the future was dated by a clock that has been set back since. No search could be later.
		// The queue's own time never falls, so it cannot tell.
		t := x.findStored(id)
		return t != nil && t.Since > searchedAt && t.Since <= now
	})
}

// findStored is find, but also returns a task whose time is over while the archive still has it.
func (x *Executor) findStored(id string) *task {
	if t := x.queue.Find(id); t != nil {
		return t
	}
	return x.readArchived(id)
}

// whyUndeletable returns why the first of the IDs cannot be deleted together with the others, or "". If only forks
// that have ended are in the way, it also returns their IDs.
func (x *Executor) whyUndeletable(ids []string, despiteForks bool) (why string, endedForks []byte) {
	if why := x.whyNeeded(ids[0]); why != "" {
		return why, nil
	}

	// Unless the first is a run that holds its children itself, they may be those of a run that stays.
	mayBeOfOthers := runlog.IsSuperseded(ids[0]) || x.findStored(ids[0]) == nil
	for _, id := range ids {
		t := x.findStored(id)
		if t == nil {
			continue
		}
		if mayBeOfOthers {
			parent := x.nearestAncestor(id)
			if parent != nil && !runlog.IsPartOf(parent.ID, ids[0]) && parent.Number < t.Number && x.isOfThisRound(t, parent) {
				return id + " is a part of run " + parent.ID + ": delete that", nil
			}
		}

		var open string
		x.anyFork(t, func(fork *task) bool {
			if fork.State != taskqueue.Ended {
				open = fork.ID
			} else if !despiteForks {
				why = "its fork " + fork.ID + " has copies of its values, and may need its children: delete both"
				endedForks = binenc.AppendBytes(endedForks, fork.ID)
			}
			return false
		})
		if open != "" {
			return "its fork " + open + " has not ended", nil
		}
	}
	return why, endedForks
}

// whyNeeded returns why the task with an ID must stay whatever its forks do, or "".
func (x *Executor) whyNeeded(id string) string {
	t := x.findStored(id)
	if t != nil && t.State != taskqueue.Ended {
		return "it has not ended"
	}

	root, _ := rootOf(id)
	for _, number := range slices.Sorted(maps.Keys(x.children[root])) {
		if child := x.queue.FindNumber(number); runlog.IsPartOf(child.ID, id) {
			return "its child " + child.ID + " has not ended"
		}
	}
	if t == nil || !x.keepsRuns() {
		return ""
	}

	// Without its child, a parent that is retried or undone would raise the child again.
	if parent := x.nearestAncestor(id); parent != nil && parent.Number < t.Number && x.anyHolder(t, func(h *task) bool { return h.Number < t.Number || runlog.IsSuperseded(h.ID) }) {
		return "it is a part of run " + parent.ID + ": delete that"
	}
	if runlog.IsSuperseded(id) {
		if original := x.queue.Find(runlog.OriginalID(id)); original != nil {
			if _, waits := x.table.Get(retrialKey(original, x.runOf(t).Round())); waits {
				return "it waits to be retried as " + original.ID
			}
		}
	}
	return ""
}

// deleteTask removes an ended task that findStored has returned, and what the table has for it.
func (x *Executor) deleteTask(c *Call, t *task) {
	x.unmark(t)
	if _, archived := x.copies[t]; archived {
		delete(x.copies, t)
		x.archive.Remove(t.ID)
	} else {
		x.queue.ForgetEnded(t)
		delete(x.runs, t.Number)
	}
	x.queue.ForgetFailure(t)

	tbl := x.ensureTable(c)
	var keyIDs []sealed.KeyID
	for _, report := range x.entriesOf(keyReply, t) {
		keyIDs = append(keyIDs, sealed.KeyWithin(report))
	}
	for _, id := range keyIDs {
		x.countReply(id, -1)
	}
	for _, prefix := range [...]string{keyReply, keySignalID, keySuperseded, keyRetrial} {
		tbl.DeletePrefix(prefix+table.NumberKey(t.Number), math.MaxInt)
	}

	x.markDeleted(t.ID)
	if x.role == roleRuns && runlog.IsSuperseded(t.ID) { // its large values are named after the ID that it had
		x.markDeleted(runlog.OriginalID(t.ID))
	}
	c.Ledger.NoteDeletion()
}

// markDeleted puts the entry with keyDeleted for an ID. Each entry has one expiry, which extendDeleted moves.
func (x *Executor) markDeleted(id string) {
	key, until := deletedKey(id), x.queue.Now()+deletedRetention
	if !x.wasDeleted(id) {
		x.expireAt(until, key)
	}
	x.table.Put(key, strconv.FormatInt(until, 10))
	x.mayHaveDeleted = true
}

// extendDeleted keeps an entry with keyDeleted if its ID was deleted again, and reports whether it has.
func (x *Executor) extendDeleted(key string) bool {
	value, _ := x.table.Get(key)
	until, _ := strconv.ParseInt(value, 10, 64)
	if until <= x.queue.Now() {
		return false
	}
	x.expireAt(until, key)
	return true
}
