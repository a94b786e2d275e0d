package taskqueue

// taskList is a list of tasks, linked through the tasks themselves: a task is in one list at most.
// The zero value is empty.
type taskList[V any] struct{ first, last *Task[V] }

// push adds a task at the end.
func (l *taskList[V]) push(t *Task[V]) {
	t.prev = l.last
	if l.last != nil {
		l.last.next, t.position = t, l.last.position+1
	} else {
		l.first = t
	}
	l.last = t
}

// pushFront adds a task in front.
func (l *taskList[V]) pushFront(t *Task[V]) {
	t.next = l.first
	if l.first != nil {
		l.first.prev, t.position = t, l.first.position-1
	} else {
		l.last = t
	}
	l.first = t
}

// remove removes a task of the list.
func (l *taskList[V]) remove(t *Task[V]) {
	if t.prev != nil {
		t.prev.next = t.next
	} else {
		l.first = t.next
	}
	if t.next != nil {
		t.next.prev = t.prev
	} else {
		l.last = t.prev
	}
	t.prev, t.next = nil, nil
}

// contains reports whether a task is in the list. The task may be in no other list.
func (l *taskList[V]) contains(t *Task[V]) bool {
	return t.prev != nil || t.next != nil || t == l.first
}
