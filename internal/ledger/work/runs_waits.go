package work

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A suspended run waits for a time, a signal, a child, a worker, a ticket or the end of a pause. The queue has the timer. A child knows
// the number of the run that waits for it. The runs that wait for a worker are in an index by what they
// wait for, which follows from the waits of the runs, and so is in no snapshot.

// waitState is the part of an Executor that finds waiting runs.
type waitState struct {
	needs   map[string]*need // by the name of the wait
	stuck   int              // runs that wait for an operator's decision
	toWake  []uint64         // runs whose children have ended in this call
	untaken []string         // names of the signals that runs have ended without in this call
}

// need is the runs that wait for one kind of worker. A run that waits for a ticket also waits for workers without limits.
type need struct {
	served  bool     // there is such a worker now, so ticks wake the runs
	waiting int      // runs
	numbers []uint64 // of those runs, and of others that wait no more
	sorted  bool     // numbers is ascending
	since   int64    // when the first began to wait, or this replica was loaded, in ms; for people

	unhandled bool // of a wait for tickets: no member handles the action; only shown to operators
}

// addWaits enters a run into the index.
func (x *Executor) addWaits(t *task, waits []string) {
	if !x.keepsRuns() {
		return
	}

	for _, name := range waits {
		if name == runlog.WaitDecision {
			x.stuck++
		}
		_, forLimit := runlog.ParseWaitLimit(name)
		_, forPause := runlog.ParseWaitResume(name)
		if _, _, forWorker := runlog.ParseWaitWorker(name); !forWorker && !forLimit && !forPause {
			continue
		}

		n := x.needs[name]
		if n == nil {
			if x.needs == nil {
				x.needs = map[string]*need{}
			}
			n = &need{since: x.queue.Now()}
			x.needs[name] = n
		}
		n.waiting, n.numbers, n.sorted = n.waiting+1, append(n.numbers, t.Number), false

		// A run that also waits for a time comes back again and again.
		if len(n.numbers) > 2*n.waiting+1024 {
			x.tidy(name, n)
		}
	}
}

// removeWaits takes a run that had these waits out of the index.
func (x *Executor) removeWaits(waits []string) {
	if !x.keepsRuns() {
		return
	}

	for _, name := range waits {
		if name == runlog.WaitDecision {
			x.stuck--
		}
		if n := x.needs[name]; n != nil {
			if n.waiting--; n.waiting == 0 {
				delete(x.needs, name)
			}
		}
	}
}

// endWaits records that a run no longer waits.
func (x *Executor) endWaits(r *runlog.Run) {
	x.removeWaits(r.Waits())
	r.Wake()
}

// waitsFor reports whether the run with a number has a wait.
func (x *Executor) waitsFor(number uint64, name string) bool {
	r := x.runs[number]
	return r != nil && slices.Contains(r.Waits(), name)
}

// tidy leaves just the runs that wait in n.numbers, in ascending order.
func (x *Executor) tidy(name string, n *need) {
	slices.Sort(n.numbers)
	n.numbers = slices.DeleteFunc(slices.Compact(n.numbers), func(number uint64) bool { return !x.waitsFor(number, name) })
	n.sorted = true
}

// UpdateNeeds is called when the members have changed. serves reports whether one of them handles a kind
// and has labels.
func (x *Executor) UpdateNeeds(serves func(kind string, labels []string) bool) {
	for name, n := range x.needs {
		if kind, forLimit := runlog.ParseWaitLimit(name); forLimit {
			n.served, n.unhandled = isLifted(kind, serves), !serves(kind, nil)
		} else {
			kind, labels, forWorker := runlog.ParseWaitWorker(name)
			n.served = forWorker && serves(kind, labels) || x.isResumed(name)
		}
	}
}

// hasServedNeed reports whether wakeServed has something to do.
func (x *Executor) hasServedNeed() bool {
	for _, n := range x.needs {
		if n.served {
			return true
		}
	}
	return false
}

// wakeServed wakes at most so many of the runs whose worker has come, the oldest first.
func (x *Executor) wakeServed(most int) {
	for _, name := range slices.Sorted(maps.Keys(x.needs)) {
		n := x.needs[name]
		if n == nil || !n.served {
			continue
		}
		if !n.sorted {
			x.tidy(name, n)
		}

		for ; most > 0 && n.waiting > 0; n.numbers = n.numbers[1:] {
			if number := n.numbers[0]; x.waitsFor(number, name) {
				t := x.queue.FindNumber(number)
				x.endWaits(x.runs[number])
				x.queue.WakeInTurn(&x.out, t)
				most--
			}
		}
	}
}

// isOver reports whether something has happened already that a run is about to wait for, other than a
// signal. Otherwise it asks the run's children to wake it.
func (x *Executor) isOver(c *Call, t *task, waits []string, children []uint64) bool {
	for _, name := range waits {
		if kind, labels, ok := runlog.ParseWaitWorker(name); ok && c.Ledger.Serves(kind, labels) {
			return true
		}
		if kind, ok := runlog.ParseWaitLimit(name); ok && isLimitOver(c, t, kind) || x.isResumed(name) {
			return true
		}
	}

	for _, number := range children {
		child := x.queue.FindNumber(number)
		if child == nil || child.State == taskqueue.Ended {
			return true
		}
		x.ensureRun(child).AddWaiter(t.Number)
	}
	return false
}

// finishRun is called in the middle of an operation of the queue when a run has ended, in whatever way.
func (x *Executor) finishRun(t *task) {
	x.removeChild(t)
	if x.queue.UsesGates() {
		x.releasedRuns = append(x.releasedRuns, releasedRun{number: t.Number, ended: true})
	}
	r := x.runs[t.Number]
	if r == nil {
		return
	}

	x.endWaits(r)
	x.dropDeposits(t, r)
	x.toWake = r.TakeWaiters(x.toWake)

	untaken := r.Untaken()
	if r.HasTalk() {
		untaken = x.noteEnd(t, r)
	}
	if !r.Unwound() { // otherwise they were reported at its first end
		for _, s := range untaken {
			x.untaken = append(x.untaken, s.Name)
		}
		if len(untaken) > 0 && x.strict {
			x.toMark = append(x.toMark, t)
		}
	}
}

// wakeParents wakes the runs whose children have ended in this call.
func (x *Executor) wakeParents() {
	for i := 0; i < len(x.toWake); i++ {
		if number := x.toWake[i]; x.waitsFor(number, runlog.WaitChild) {
			t := x.queue.FindNumber(number)
			x.endWaits(x.runs[number])
			x.queue.Wake(&x.out, t)
		}
	}
	x.toWake = x.toWake[:0]
}

// maxMissing is how many missing workers the state of an executor names.
const maxMissing = 16

// missingWorkers returns what runs wait for in vain, the longest wait first.
func (x *Executor) missingWorkers() (all []proto.MissingWorker) {
	for name, n := range x.needs {
		kind, labels, forWorker := runlog.ParseWaitWorker(name)
		if action, forLimit := runlog.ParseWaitLimit(name); forLimit && n.unhandled {
			kind, labels, forWorker = action, nil, true
		}
		if forWorker && !n.served {
			all = append(all, proto.MissingWorker{Kind: kind, Labels: strings.Join(labels, ","), Runs: n.waiting, Since: n.since})
		}
	}

	slices.SortFunc(all, func(a, b proto.MissingWorker) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), strings.Compare(a.Kind, b.Kind), strings.Compare(a.Labels, b.Labels))
	})
	return all[:min(len(all), maxMissing)]
}
