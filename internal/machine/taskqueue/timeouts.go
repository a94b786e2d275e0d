package taskqueue

import "strconv"

// A task has the timeout that its action had at the submitter. If that was too short, a new release of the workers
// must reach the tasks that wait already. So a worker names the timeouts of its actions among the labels of its offer.

// timeoutLabelPrefix and a kind are the name of such a label. Its value is in ms, and 0 means no limit.
const timeoutLabelPrefix = "distgear:timeout:"

// TimeoutLabel returns the label by which a worker says how long it lets an attempt of a kind run, in ms. 0 means no
// limit.
func TimeoutLabel(kind string, timeout uint32) (name, value string) {
	return timeoutLabelPrefix + kind, strconv.FormatUint(uint64(timeout), 10)
}

// TimeoutAtWorker returns the timeout for the attempt of a leased task, in ms; 0: it has none. That is the longer of the
// task's and its worker's, unless the task's is fixed.
//
// The worker's alone would also let a release shorten the timeout. But an old worker would then cut off the tasks of a
// new release, and a submitter could not allow one task more time.
func (t *Task[V]) TimeoutAtWorker() uint32 {
	if t.FixedTimeout || t.Timeout == 0 || t.worker == nil {
		return t.Timeout
	}

	label, named := t.worker.offer.Labels[timeoutLabelPrefix+t.Kind()]
	if !named {
		return t.Timeout
	}

	timeout, err := strconv.ParseUint(label, 10, 32)
	switch {
	case err != nil:
		return t.Timeout
	case timeout == 0:
		return 0
	}
	return max(t.Timeout, uint32(timeout))
}
