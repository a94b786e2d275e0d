package work

import (
	"crypto/sha256"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
)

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
		r = x.runs[root.Number]
	}
	if !r.MarksKeys() { // the root is from before the feature level
		return 0
	}
	return r.Sum()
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
