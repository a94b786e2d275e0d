package lockcache

import "slices"

// Info describes the use of a lock at one node.
type Info struct {
	Writer  Token   // 0 if there is none
	Readers []Token // the first of them
	Queue   []Mode  // what the first waiters want, in order
	Queued  int     // number of waiters for the lock
	Parked  int     // number of waiters on conditions
}

// Info describes the lock. Its lists have at most limit elements and belong to the caller. Info visits
// all waiters.
func (l *Lock) Info(limit int) Info {
	info := Info{
		Writer:  l.writer,
		Readers: slices.Clone(l.readers[:min(len(l.readers), limit)]),
		Parked:  l.parked.len(),
	}
	for w := l.queue.first; w != nil; w = w.next {
		info.Queued++
		if len(info.Queue) < limit {
			info.Queue = append(info.Queue, w.Mode)
		}
	}
	return info
}

// Counts returns how many goroutines of this node hold the lock, wait for it, and wait on its
// conditions. It visits all waiters.
func (l *Lock) Counts() (holding, queued, parked int) {
	holding = len(l.readers)
	if l.writer != 0 {
		holding = 1
	}
	return holding, l.queue.len(), l.parked.len()
}

// ModeOf returns how the lock is held under a token, or 0 if it is not.
func (l *Lock) ModeOf(t Token) Mode {
	switch {
	case t == 0:
	case t == l.writer:
		return Write
	case slices.Contains(l.readers, t):
		return Read
	}
	return 0
}

// Holds reports whether the lock is held under a token.
func (l *Lock) Holds(t Token) bool { return l.ModeOf(t) != 0 }

// LastToken returns the last token that was given. While it stays the same, nobody has acquired the
// lock.
func (l *Lock) LastToken() Token { return Token(l.lastToken) }

// Grant returns the number of the grant that the node has, or 0.
func (l *Lock) Grant() uint64 { return l.grant }

// Idle reports whether the lock can be forgotten: the node has no grant, the hub owes it no answer,
// nobody waits, and no lost token is left to be unlocked.
func (l *Lock) Idle() bool {
	return !l.alone && l.grant == 0 && !l.requested && l.queue.first == nil && l.parked.first == nil && len(l.lost) == 0
}
