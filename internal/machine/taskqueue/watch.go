package taskqueue

import (
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Watch sends a session TaskProgressed and TaskFinished effects of a task. If the task has ended or
// is parked, TaskFinished comes at once. A parked task is still watched: TaskFinished comes again
// when it ends.
func (m *Machine[V]) Watch(out *Out[V], s machine.Session, t *Task[V]) {
	m.frozen.keep(t)
	if t.State >= Parked {
		out.add(TaskFinished, s, t)
	}

	switch {
	case t.State == Ended, t.isWatchedBy(s):
	case t.watcher == 0:
		t.watcher = s
	default:
		rare := t.needRare()
		rare.watchers = append(rare.watchers, s)
	}
}

func (t *Task[V]) isWatchedBy(s machine.Session) bool {
	return t.watcher == s || t.rare != nil && slices.Contains(t.rare.watchers, s)
}

// Unwatch ends a Watch.
func (m *Machine[V]) Unwatch(s machine.Session, t *Task[V]) {
	m.frozen.keep(t)
	if t.watcher == s {
		t.watcher = 0
	} else if t.rare != nil {
		t.rare.watchers = slices.DeleteFunc(t.rare.watchers, func(o machine.Session) bool { return o == s })
	}
}

// notifyWatchers appends an effect for each session that watches a task.
func (m *Machine[V]) notifyWatchers(out *Out[V], t *Task[V], code Code) {
	if t.watcher != 0 {
		out.add(code, t.watcher, t)
	}
	if t.rare != nil {
		for _, s := range t.rare.watchers {
			out.add(code, s, t)
		}
	}
}
