package runner

// A Command is a Task that calls a function of the user with a Context. A Pool knows the Commands that run.
type Command interface {
	Task
	CommandContext() *Context
}

// A thread is a goroutine of a Pool, as an element of Pool.threads. Pool.mu guards it.
//
// A registry of commands would need a lock of its own twice for each command. A thread is updated while its
// goroutine holds Pool.mu anyway.
type thread struct {
	prev, next *thread
	running    *Context // nil unless it runs a Command
}

// Running returns the contexts of the Commands that run now.
func (p *Pool) Running() (all []*Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for t := p.threads; t != nil; t = t.next {
		if t.running != nil {
			all = append(all, t.running)
		}
	}
	return all
}

func (p *Pool) addThreadLocked() *thread {
	t := &thread{next: p.threads}
	if t.next != nil {
		t.next.prev = t
	}
	p.threads = t
	return t
}

func (p *Pool) removeThread(t *thread) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if t.next != nil {
		t.next.prev = t.prev
	}
	if t.prev != nil {
		t.prev.next = t.next
	} else {
		p.threads = t.next
	}
}
