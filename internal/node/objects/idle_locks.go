package objects

import (
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// openLocks are the locks of a node that are open in the ledger, because they were used lately. A timer
// closes those that have not been used since it fired last: their grants go back to the hub. The hub then
// forgets a closed lock, and the node forgets it when no variable refers to it any more. If a variable does,
// its next use opens the lock again.
type openLocks struct {
	mu    sync.Mutex
	locks map[*Lock]struct{}
	timer *time.Timer // runs while there are locks
}

// idleTime is the time between two calls of closeIdle. A lock is closed after one to two of these periods
// without use.
const idleTime = time.Minute

type openLocksKey struct{}

func openLocksOf(r *nodeapi.Node) *openLocks {
	return r.Value(openLocksKey{}, func() any { return &openLocks{locks: map[*Lock]struct{}{}} }).(*openLocks)
}

func (o *openLocks) add(l *Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.locks[l] = struct{}{}
	switch {
	case len(o.locks) > 1:
	case o.timer == nil:
		o.timer = time.AfterFunc(idleTime, o.closeIdle)
	default:
		o.timer.Reset(idleTime)
	}
}

func (o *openLocks) remove(l *Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.locks, l)
}

func (o *openLocks) list() []*Lock {
	o.mu.Lock()
	defer o.mu.Unlock()

	locks := make([]*Lock, 0, len(o.locks))
	for l := range o.locks {
		locks = append(locks, l)
	}
	return locks
}

// CloseIdleLocks closes the locks of a node that were not used since the last call. Only tests call it;
// otherwise a timer does the same.
func CloseIdleLocks(r *nodeapi.Node) { openLocksOf(r).closeIdle() }

func (o *openLocks) closeIdle() {
	for _, l := range o.list() {
		l.closeIfIdle(o)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.locks) > 0 {
		o.timer.Reset(idleTime)
	}
}

// markOpen adds the lock to the open ones. In a process that is alone, it also takes the grant, since there
// is no hub that gives one. The caller holds mu.
func (l *Lock) markOpen() {
	if !l.isOpen {
		l.isOpen = true
		openLocksOf(l.Node).add(l)
	}

	if l.Node.Ledger.Alone() && l.state.Grant() == 0 {
		l.state.SkipTokens(lockcache.Token(getAloneNumbers(l.Host).tokens.Load()))
		l.state.BeginAlone(uint64(l.Node.Ledger.NowMillis()) << proto.TokenBits)
	}
}

// markClosed removes a lock that was destroyed from the open ones, so that the node can forget it. The caller
// holds mu.
func (l *Lock) markClosed() {
	l.isOpen = false
	openLocksOf(l.Node).remove(l)

	if l.Node.Ledger.Alone() { // the clock may not advance before the name is used again
		getAloneNumbers(l.Host).tokens.raise(uint64(l.state.LastToken()))
	}
}

// closeIfIdle closes the lock if it was not used since the last call.
func (l *Lock) closeIfIdle(open *openLocks) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if last := l.state.LastToken(); l.lastToken != last {
		l.lastToken = last
		return
	}
	if holding, queued, parked := l.state.Counts(); holding+queued+parked > 0 {
		return
	}

	if l.Node.Ledger.Alone() {
		l.state.EndAlone()
	} else if l.state.ReturnIdleGrant(&l.out) {
		_ = l.flush() // if the session is lost, the lock is free already
	}
	if !l.state.Idle() {
		return
	}

	l.isOpen = false
	open.remove(l)
	l.closeObject(l.object()) // mu is held, so the lock is not opened again before it is closed
}
