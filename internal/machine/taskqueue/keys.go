package taskqueue

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/sealed"
)

// The keys that the values of a task need are among its labels (package sealed), so only workers with those keys
// get it. Nodes of earlier releases have no such labels.

// Relabel changes the labels that a worker must have for a task that has not ended, and reports whether they
// were others. A leased task stays with its worker.
func (m *Machine[V]) Relabel(out *Out[V], t *Task[V], labels string) (changed bool) {
	if t.State == Ended || t.Labels() == labels {
		return false
	}

	m.frozen.keep(t)
	d, id := m.dispatch, t.lane.class.classID
	id.Labels = labels

	if t.State == Ready {
		d.dequeue(t)
	}
	d.changeLane(t, id, t.lane.flow.rank)

	if t.State == Ready {
		d.enqueue(t, false)
	}
	m.settle(out)
	return true
}

// RevokeIfUnfit takes the lease of a task from a worker that lacks one of the task's labels. No attempt is counted.
// The worker learns of it when its next report is stale.
func (m *Machine[V]) RevokeIfUnfit(out *Out[V], t *Task[V]) {
	if t.State != Leased || t.request != 0 || t.worker.hasLabels(t.lane.class) {
		return
	}

	m.frozen.keep(t)
	m.reportMove(out, t, t.Worker(), MoveSuspended)
	m.endLease(t)
	m.makeReadyAgain(out, t)
	m.settle(out)
}

// ReplaceInput gives a task that has not ended another form of its input.
func (m *Machine[V]) ReplaceInput(t *Task[V], input V) {
	m.frozen.keep(t)
	m.Unshelve(t)
	t.val = input
}

// ReplaceText gives a task another form of a text, wherever that is its reason or a message of its history.
func (m *Machine[V]) ReplaceText(t *Task[V], old, replacement string) {
	if t.rare == nil {
		return
	}

	m.frozen.keep(t)
	if t.rare.reason == old {
		t.rare.reason = ShortenMessage(replacement)
	}
	for i := range t.rare.history {
		if attempt := &t.rare.history[i]; attempt.Message == old {
			attempt.Message = ShortenMessage(replacement)
		}
	}
}

// SealedBacklog is the ready tasks of one kind that need keys, and that no worker can run.
type SealedBacklog struct {
	Kind  string         `json:"kind"`
	Keys  []sealed.KeyID `json:"keys"`
	Ready int            `json:"ready"`
}

// SealedBacklogs returns at most maxUnserved backlogs, sorted by kind. The tasks of a held schedule count as one.
func (m *Machine[V]) SealedBacklogs() (all []SealedBacklog) {
	ready := map[classID]int{}
	for _, c := range m.dispatch.classes {
		if c.ready > 0 && len(c.groups) == 0 {
			ready[classID{Kind: c.Kind, Labels: c.Labels}] += c.ready
		}
	}
	for _, s := range m.schedules {
		if s.Held {
			ready[classID{Kind: s.Spec.Kind, Labels: s.Spec.Labels}]++
		}
	}

	byKind := func(a, b classID) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Labels, b.Labels)) }
	for _, id := range slices.SortedFunc(maps.Keys(ready), byKind) {
		if keys := sealed.KeysIn(id.Labels); keys != nil && len(all) < maxUnserved {
			all = append(all, SealedBacklog{Kind: id.Kind, Keys: keys, Ready: ready[id]})
		}
	}
	return all
}
