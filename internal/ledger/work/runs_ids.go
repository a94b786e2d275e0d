package work

import (
	"crypto/sha256"
	"strings"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// repeatsRun reports whether a submitted run is the known run with its ID.
func (x *Executor) repeatsRun(c *Call, t *task, it *taskqueue.Item[string]) bool {
	// The key of a child comes from its parent's code, which a deploy may change.
	r := x.runOf(t)
	if r == nil || t.Kind() != it.Spec.Kind || c.Strict && t.Key() != it.Spec.Key && !x.isChild(t.ID) {
		return false
	}
	return x.raising.Repeats(r.Sum(), it.Val, c.Op.Key) || x.raising.ValueSums.Overlap(r.ValueSums()) || x.repeatsFirstRaise(it)
}

// isOtherTenants reports whether a raise with a signal and a key must not go to a run.
//
// No key is a key of its own, with two exceptions. Two tenants cannot hit on one generated ID. And the program that has
// begun a run before proto.LevelStrict did not have to repeat the key.
func (x *Executor) isOtherTenants(t *task, key string) bool {
	if t.Key() == key {
		return false
	}
	r := x.runOf(t)
	return r != nil && r.MarksKeys() || t.Key() != "" && key != ""
}

// findRaisedSignal is findSignal for the signal of a raise. It also returns ErrConflict if the run is of another event,
// or if the raise would get the result of another tenant's run.
func (x *Executor) findRaisedSignal(c *Call, t *task, kind, key string, m *runlog.Message) (number uint64, err error) {
	number, err = x.findSignal(c, t, m)
	beginsRun := t.State == taskqueue.Ended && number == 0
	if t.Kind() != kind || c.Strict && !beginsRun && x.isOtherTenants(t, key) {
		return 0, taskqueue.ErrConflict
	}
	return number, err
}

// raisedSignal returns the signal of the submission that is being applied.
func (x *Executor) raisedSignal(c *Call) (m runlog.Message, ok bool) {
	m, ok = runlog.ParseMessage([]byte(x.raising.Signal))
	if c.Strict {
		m.Sums = x.raising.SignalSums
	}
	return m, ok
}

// keySum returns the checksum for a run's idempotency keys, or 0 if they have none.
//
// A child has that of its root. Its ID comes again with the root's, and its own input may then be the same.
func (x *Executor) keySum(t *task, r *runlog.Run) uint64 {
	if !r.MarksKeys() {
		return 0
	}

	if id, isChild := rootOf(t.ID); isChild {
		root := x.queue.Find(id)
		if root == nil || x.runs[root.Number] == nil { // the root is not durable, and has marked the child's ID
			return 0
		}
		t, r = root, x.runs[root.Number]
	}
	if !r.MarksKeys() { // the root is from before the feature level
		return 0
	}

	input := r.Sum()
	if r.ValueSums() != "" {
		input = r.ValueSums().First()
	}
	return ids.WorkSum(proto.RunsExecutor, t.Kind(), t.Key(), input)
}

// leaseExtension returns the runlog.LeaseFields of a run that is being leased, or nil if it needs none.
//
// The first lease fixes the key of the handler. That stays the ID alone if the run may pass to an owner of release
// 0.5.0, which knows no other.
func (x *Executor) leaseExtension(t *task, r *runlog.Run) []byte {
	sum := x.keySum(t, r)
	switch {
	case !r.NeedsHandlerSum():
	case sum != 0 && x.queue.AllWorkersMark(t.Kind()):
		r.SetHandlerSum(sum + r.FirstRound()) // a signal may raise another run with the same input
	default:
		r.SetHandlerSum(0)
	}

	if sum == 0 {
		return r.LeaseExtension()
	}
	return runlog.AppendKeySum(r.LeaseExtension(), sum)
}

// keyRequests is followed by the hash of an ID whose run has asked for approvals. The value is the runlog.Requests. The
// next run with that ID counts on from them, so it takes no decision that was meant for the earlier run. An entry never
// expires, since a link that decides a request may be clicked at any time.
const keyRequests = "Za"

func requestsKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return keyRequests + string(sum[:16])
}

// rememberRequests is called when a run has ended.
func (x *Executor) rememberRequests(c *Call, t *task, r *runlog.Run) {
	if t.Generated || r.Requests() == "" {
		return
	}
	x.ensureTable(c).Put(requestsKey(t.ID), string(r.Requests()))
	x.mayHaveRequests = true
}

// inheritRequests is called for a new run whose ID was chosen.
func (x *Executor) inheritRequests(t *task, r *runlog.Run) {
	if !x.mayHaveRequests {
		return
	}
	if all, ok := x.table.Get(requestsKey(t.ID)); ok {
		r.InheritRequests(runlog.Requests(all))
	}
}

// hasKeyWith reports whether the table has a key with a prefix.
func (x *Executor) hasKeyWith(prefix string) bool {
	for key := range x.table.From(prefix) {
		return strings.HasPrefix(key, prefix)
	}
	return false
}
