package work

import "github.com/distgear/distgear/internal/machine/runlog"

// raisedSignal returns the signal of the submission that is being applied.
func (x *Executor) raisedSignal(c *Call) (m runlog.Message, ok bool) {
	m, ok = runlog.ParseMessage([]byte(x.raising.Signal))
	if c.Strict {
		m.Sums = x.raising.SignalSums
	}
	return m, ok
}

// appendKeySum appends the checksum for a run's idempotency keys to the extension of its lease, if it has one.
//
// A child has that of its root. Its ID comes again with the root's, and its own input may then be the same.
func (x *Executor) appendKeySum(extension []byte, t *task, r *runlog.Run) []byte {
	if !r.MarksKeys() {
		return extension
	}

	if id, isChild := rootOf(t.ID); isChild {
		root := x.queue.Find(id)
		if root == nil || x.runs[root.Number] == nil { // the root is not durable, and has marked the child's ID
			return extension
		}
		r = x.runs[root.Number]
	}
	if !r.MarksKeys() { // the root is from before the feature level
		return extension
	}
	return runlog.AppendKeySum(extension, r.Sum())
}
