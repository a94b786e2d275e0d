package membership

import "sync"

// mailbox is an unbounded queue for one reader.
type mailbox[T any] struct {
	mu    sync.Mutex
	items []T
	ready chan struct{} // buffer of 1: one signal covers all items
}

func newMailbox[T any]() *mailbox[T] { return &mailbox[T]{ready: make(chan struct{}, 1)} }

func (b *mailbox[T]) put(items ...T) {
	if len(items) == 0 {
		return
	}

	b.mu.Lock()
	b.items = append(b.items, items...)
	b.mu.Unlock()
	signal(b.ready)
}

// drain removes and returns all items, oldest first.
func (b *mailbox[T]) drain() []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	b.items = nil
	return items
}

// signal wakes the reader of c, which has a buffer of 1. It never blocks.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
