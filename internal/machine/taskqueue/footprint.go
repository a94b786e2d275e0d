package taskqueue

import (
	"iter"
	"maps"
)

// InAnyOrder returns the tasks that are in memory, in an order that differs between calls. It is for estimates,
// on which the machine's state must not depend.
func (m *Machine[V]) InAnyOrder() iter.Seq[*Task[V]] { return maps.Values(m.byID) }

// HasSchedule reports whether there is a schedule with that name.
func (m *Machine[V]) HasSchedule(name string) bool { return m.schedules[name] != nil }
