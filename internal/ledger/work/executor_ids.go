package work

import "github.com/distgear/distgear/internal/machine/taskqueue"

// From proto.LevelStrict on, the ID of a user's task stands for its input and key too. The checksums are in Op.Key of the
// submission, which hubs and outboxes of release 0.5.0 pass over. They would refuse a further field of a spec.

// idRules returns the rules for the IDs of an executor's tasks. Runs have rules of their own.
func idRules(c *Call, r role) taskqueue.IDRules {
	if !c.Strict || r != roleTasks {
		return taskqueue.IDRules{}
	}
	return taskqueue.IDRules{Strict: true, Executor: c.Executor, Retain: taskqueue.DurableRetain}
}

// comparesInputs reports whether the tasks that a call submits have taskqueue.Sums.
func (x *Executor) comparesInputs(c *Call) bool { return c.Strict && x.role == roleTasks }

// readSums gives the submitted tasks their checksums.
func (x *Executor) readSums(c *Call) {
	if !x.comparesInputs(c) {
		return
	}
	for i, list := 0, c.Op.Key; i < len(x.items) && len(list) > 0; i++ {
		x.items[i].Spec.Sums, list = taskqueue.CutSums(list)
	}
}
