package work

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The ledger has no keys, but it leases a run only to nodes that can open all its values (docs/adr/encryption.md).
// A raise names the key of the input, with which the owners seal the journal too. Deposited outcomes, children and
// some signals may bring further keys. Only a resealing or a new run under the ID takes keys away.

// relabel changes the labels of a task. The owner of a run must read what others add to it, so it loses the run if
// it lacks a key. The worker of a task has all that it needs, and its attempt must not be repeated.
func (x *Executor) relabel(t *task, labels string) {
	if x.queue.Relabel(&x.out, t, labels) && x.keepsRuns() {
		x.queue.RevokeIfUnfit(&x.out, t)
	}
}

// needKey records that the workers of a task must have a key. The empty ID changes nothing.
func (x *Executor) needKey(c *Call, t *task, id sealed.KeyID) {
	if id != "" && c.Workflows {
		x.relabel(t, sealed.WithFurtherKey(t.Labels(), id))
	}
}

// setCheckpoint records the progress of a task. A worker with keys seals that of a plain task too.
func (x *Executor) setCheckpoint(c *Call, l taskqueue.Lease, value string) {
	x.queue.SetCheckpoint(c.By, l, value)
	if t := x.queue.FindLeased(c.By, l); t != nil {
		x.needKey(c, t, sealed.KeyOf(value))
	}
}

// needKeysOfReports records the keys with which a worker has sealed the reports of plain tasks. The reports
// themselves may not show them, because a large result is a reference.
func (x *Executor) needKeysOfReports(c *Call) error {
	return taskqueue.ParseCheckpoints(c.Op.Key, func(l taskqueue.Lease, id string) {
		if t := x.queue.FindLeased(c.By, l); t != nil && runlog.IsKeyID(sealed.KeyID(id)) {
			x.needKey(c, t, sealed.KeyID(id))
		}
	})
}

// countReply changes the number of the stored replies that need a key. They outlast a resealing of their run, so its
// labels do not show them. The empty ID changes nothing.
func (x *Executor) countReply(id sealed.KeyID, change int) {
	if id == "" {
		return
	}

	key := keyReplyCount + string(id)
	value, _ := x.table.Get(key)
	if count, _ := strconv.Atoi(value); count+change > 0 {
		x.table.Put(key, strconv.Itoa(count+change))
	} else {
		x.table.Delete(key)
	}
}

// sealedReplies returns the counts of countReply, or nil.
func (x *Executor) sealedReplies() (counts map[string]int) {
	if x.table == nil {
		return nil
	}

	for key, value := range x.table.From(keyReplyCount) {
		id, ok := strings.CutPrefix(key, keyReplyCount)
		if !ok {
			break
		}
		if counts == nil {
			counts = map[string]int{}
		}
		counts[id], _ = strconv.Atoi(value)
	}
	return counts
}

// needKeyAbove is needKey for the ancestors of a run, whose owners read its result.
func (x *Executor) needKeyAbove(c *Call, child string, id sealed.KeyID) {
	for ancestor := range ancestorIDs(child) {
		if t := x.queue.Find(ancestor); t != nil {
			x.needKey(c, t, id)
		}
	}
}

// setKeys makes a run need the key of its input, those of its pending signals, and no others.
func (x *Executor) setKeys(t *task, r *runlog.Run, own ...sealed.KeyID) {
	ids := r.SignalKeys()
	if len(own) == 0 {
		own = []sealed.KeyID{sealed.None}
	}
	if ids = append(ids, own...); !slices.ContainsFunc(ids, func(id sealed.KeyID) bool { return id != sealed.None }) {
		ids = nil
	}
	x.relabel(t, sealed.WithKeys(t.Labels(), ids...))
}

// setKeysOfRaise is setKeys for a run that the Raise of a pending signal has begun. Its input has the signal's key.
func (x *Executor) setKeysOfRaise(t *task, r *runlog.Run, signal uint64) {
	var own []sealed.KeyID
	for _, s := range r.Signals() {
		if s.Number == signal && sealed.Is(s.Value) {
			own = append(own, sealed.KeyOf(s.Value))
		}
	}
	x.setKeys(t, r, own...)
}

// hasOtherKey reports whether a signal to a sealed run is refused because it is plain, or has none of the run's keys.
// Otherwise a sender with a wrong key would take the run from all its handlers. A sender with the run's key tries
// again. A transaction cannot, so its signal is accepted.
func hasOtherKey(c *Call, t *task, s *runlog.Signal) bool {
	canRepeat := c.Op.Verb == proto.VerbRunSignal || c.Op.A&proto.SubmitWatches != 0
	if t.Labels() == "" || !c.Workflows || !canRepeat || len(s.Value) == 0 || !runlog.IsUserSignal(s.Name) {
		return false
	}

	ids := sealed.KeysIn(t.Labels())
	return len(ids) > 0 && !slices.Contains(ids, cmp.Or(sealed.KeyOf(s.Value), sealed.None))
}

// handleNeedKey handles proto.RunsNeedKey.
func (x *Executor) handleNeedKey(c *Call) {
	id := sealed.KeyID(c.Op.Val)
	if !c.Workflows || !runlog.IsKeyID(id) {
		x.invalid(c)
		return
	}

	if t := x.queue.Find(string(c.Op.Key)); t != nil {
		x.needKey(c, t, id)
	}
	x.needKeyAbove(c, string(c.Op.Key), id)
	x.answer(c, nil)
}

// reseal handles proto.RunsReseal.
func (x *Executor) reseal(c *Call) {
	s, ok := runlog.ParseResealing(c.Op.Val)
	if !ok || !c.Workflows {
		x.invalid(c)
		return
	}

	t := x.queue.Find(string(c.Op.Key))
	if t == nil || t.State == taskqueue.Ended {
		x.answer(c, taskqueue.ErrEnded)
		return
	}

	x.queue.Unshelve(t)
	r := x.ensureRun(t)
	input := r.Input()
	if !r.Ended() {
		input = []byte(t.Value())
	}
	mayChange := s.Epoch == 0 && t.State != taskqueue.Leased || s.Epoch == t.Epoch && t.Worker() == c.By
	if !mayChange || s.Before != runlog.Fingerprint(input, r.Units(), r.Status(), r.Sum()) {
		x.answer(c, taskqueue.ErrNotRetried)
		return
	}

	if r.Reseal(&s); !r.Ended() {
		x.queue.ReplaceInput(t, string(s.Input))
	}
	for _, text := range s.Texts {
		x.queue.ReplaceText(t, text.Old, text.New)
	}

	// An owner may still claim a deposited outcome, unless the run has come to a wait since.
	keys := []sealed.KeyID{s.Key}
	if r.HasDeposits() && t.State != taskqueue.Delayed {
		keys = append(keys, sealed.KeysIn(t.Labels())...)
	}
	x.setKeys(t, r, keys...)
	x.needKeyAbove(c, t.ID, s.Key)
	x.answer(c, nil)
}

// appendViewKeys appends the runlog.ViewKeys of a run to an extension. r may be nil. strict says that
// proto.LevelStrict applies.
func appendViewKeys(extension []byte, t *task, r *runlog.Run, strict bool) []byte {
	var sum uint64
	if r != nil {
		sum = r.Sum()
	}

	state := ""
	if h := t.History(); len(h) > 0 && t.State == taskqueue.Ended && t.Cause == taskqueue.CauseReported && (strict || t.Labels() != "") {
		if last := h[len(h)-1]; last.Outcome == t.Outcome && !last.Lost {
			state = last.Message
		}
	}
	return runlog.AppendViewKeys(extension, t.Labels(), sum, state)
}
