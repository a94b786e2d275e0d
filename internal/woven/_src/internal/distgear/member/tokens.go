package member

// This file is a process's side of tokens. A token stays where it was last used until another
// process wants it, so a lock or a channel that one process uses costs no message.

import (
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

type right uint8

const (
	noRight right = iota
	mayRead
	mayWrite
)

const (
	// A token that is used in quick succession stays for tenure although another process wants
	// it: moving it costs as much as a thousand uses.
	tenure    = 500 * microsecond
	quickGap  = 20 * microsecond
	quickUses = 3

	// A loop may need several tokens, as that around an RWMutex does, and then never uses one of
	// them twice without waiting for another. So all stay once the process does little else.
	quickUsesOfAny = 24
	longestTenure  = 8 * tenure

	// cacheAfter is the number of undisturbed uses after which a word gets the fast path. Taking
	// that away again stops the world.
	cacheAfter = 32
)

type token struct {
	object  *object
	word    unsafe.Pointer
	channel *channel // nil for a word
	held    right

	// What this process wants, and what of it the hub knows.
	waiters    []*tokenWaiter
	needs      protocol.Needs
	askedNeeds protocol.Needs
	wantsRead  bool
	askedRead  bool

	// What other processes want.
	recall      protocol.Needs
	recallWrite bool

	promised bool // to a goroutine that has been woken and has not used it yet
	passing  bool // it came from another process, and is likely to be wanted there again
	cached   bool
	uses     int // since the grant
	pace

	inWanted, inRecalled bool
}

// A pace tells how closely uses follow each other. The clock is read only under contention.
type pace struct {
	streak    int // uses in quick succession
	usedAt    int64
	grantedAt int64
}

func (p *pace) noteAttempt() {
	if p.usedAt != 0 {
		if p.streak++; runtime.DGNow()-p.usedAt > quickGap {
			p.streak = 0
		}
		p.usedAt = 0
	}
}

type tokenWaiter struct {
	right     right
	semaphore uint32
}

var (
	// The tokens that service has to look at.
	wantedTokens, recalledTokens []*token

	// timedToken is the contended token that the holder of the lock has used.
	timedToken *token

	anyToken pace // of all tokens together
)

func newToken(o *object, word unsafe.Pointer) *token {
	t := &token{object: o, word: word}
	if o.madeHere() {
		t.held = mayWrite
	}
	return t
}

func tokenOfWord(word unsafe.Pointer) *token {
	t := table.wordTokens[word]
	if t == nil {
		t = newToken(objectAt(word), word)
		table.wordTokens[word] = t
	}
	return t
}

func handleTokenMessage(m *protocol.Message) {
	o := table.find(m.Key.Object)
	if o == nil {
		return // a want has outlived its goroutine, and the object
	}
	var t *token
	if c, ok := o.detail.(*channel); ok {
		t = c.token
	} else {
		t = tokenOfWord(unsafe.Add(o.address, m.Key.Offset))
	}

	switch m.Kind {
	case protocol.Grant:
		t.granted(m.Write, m.Process)
	case protocol.Recall:
		t.recalled(m.Write, m.Needs)
	case protocol.Invalidate:
		t.invalidated()
	}
}

func (t *token) key() protocol.Key {
	return protocol.Key{Object: t.object.id, Offset: t.object.offsetOf(t.word)}
}

// meets returns the conditions that this process's copy meets.
func (t *token) meets() protocol.Needs {
	switch {
	case t.channel != nil:
		return protocol.Always | t.channel.meets()
	case atomic.Load((*uint32)(t.word)) == 0:
		return protocol.Always | protocol.Unlocked
	}
	return protocol.Always
}

func (upperHalf) AcquireWord(word unsafe.Pointer, access runtime.DGAccess) {
	lock()
	t := tokenOfWord(word)
	t.noteAttempt()
	switch access {
	case runtime.DGRead:
		t.acquire(mayRead, 0)
	case runtime.DGWrite:
		t.acquire(mayWrite, protocol.Always)
	case runtime.DGTake:
		t.acquire(mayWrite, protocol.Unlocked)
	}
	t.noteUse()
	advanceHorizon()

	// Even a load may lead to objects that this process has not shared yet, and no barrier would
	// see the goroutine change those.
	if t.held == mayWrite {
		runtime.DGMarkSeen()
	}
	if t.uses >= cacheAfter && t.recall == 0 && !settings.race {
		t.cached = true
		runtime.DGCacheToken(word, t.held == mayWrite)
	}
}

// acquire waits until the process has a right, and reports whether it had to release the lock.
// The caller must call noteUse.
func (t *token) acquire(r right, needs protocol.Needs) (waited bool) {
	for t.held < r {
		w := &tokenWaiter{right: r}
		t.waiters = append(t.waiters, w)
		t.needs, t.wantsRead = t.needs|needs, t.wantsRead || r == mayRead
		t.want()
		park(&w.semaphore)
		t.promised, waited, timedToken = false, true, t
	}
	return waited
}

// want has service tell the hub what the waiters need.
func (t *token) want() {
	if !t.inWanted {
		t.inWanted = true
		wantedTokens = append(wantedTokens, t)
	}
	serviceNow()
}

// requestTokens follows the commit that may have released the same tokens.
func requestTokens() {
	for _, t := range wantedTokens {
		t.inWanted = false
		needs := t.needs
		if t.channel != nil {
			needs |= t.channel.needs()
		}

		// What the hub knows of a free token is outdated if the program has overwritten the lock.
		if needs&t.meets() != 0 {
			needs |= protocol.Unowned
		}
		if t.held < mayWrite && needs&^t.askedNeeds != 0 {
			t.askedNeeds |= needs
			send(&protocol.Message{Kind: protocol.Want, Key: t.key(), Write: true, Needs: needs})
		}
		if t.held < mayRead && t.wantsRead && !t.askedRead {
			t.askedRead = true
			send(&protocol.Message{Kind: protocol.Want, Key: t.key(), Needs: protocol.Always})
		}
	}
	wantedTokens = wantedTokens[:0]
}

func (t *token) granted(write bool, lastWriter uint32) {
	t.held, t.wantsRead, t.askedRead = mayRead, false, false
	if write {
		t.held, t.needs, t.askedNeeds = mayWrite, 0, 0
	}
	if t.cached {
		runtime.DGUncacheToken(t.word) // it is cached for reading only
	}
	t.uses, t.grantedAt = 0, runtime.DGNow()
	anyToken.grantedAt = t.grantedAt
	t.passing = write && lastWriter != self && t.channel != nil && t.channel.capacity > 0

	t.streak = max(t.streak, len(t.waiters)-1)
	t.waiters = filter(t.waiters, func(w *tokenWaiter) bool {
		if w.right <= t.held {
			t.promised = true
			runtime.DGUnpark(&w.semaphore)
		}
		return w.right > t.held
	})
	if t.channel != nil {
		t.channel.serveWaiters()
	}
	t.review()
}

func (t *token) recalled(write bool, needs protocol.Needs) {
	if t.held == mayWrite {
		t.recall, t.recallWrite = t.recall|needs&^protocol.Unowned, t.recallWrite || write
		t.review()
	}
}

func (t *token) invalidated() {
	t.recall, t.recallWrite = protocol.Always, true
	t.review()
}

// review has service decide whether to release the token.
func (t *token) review() {
	if !t.inRecalled {
		t.inRecalled = true
		recalledTokens = append(recalledTokens, t)
	}
}

// noteAttempt begins an operation.
func (t *token) noteAttempt() {
	t.pace.noteAttempt()
	anyToken.noteAttempt()
}

func (t *token) busy() bool { return t.streak >= quickUses || anyToken.streak >= quickUsesOfAny }

// noteUse precedes the release of the lock after an operation.
func (t *token) noteUse() {
	if t.uses++; t.recall == 0 && !t.passing {
		return
	}

	// While the token lingers, service has a deadline and need not run for every use.
	if t.inRecalled && t.busy() && t.uses%64 != 0 {
		return
	}
	timedToken = t
	t.review()
	serviceNow()
}

// noteEndOfUse is called when all that an operation had to send is sent.
func noteEndOfUse() {
	if timedToken != nil {
		anyToken.usedAt = runtime.DGNow()
		timedToken.usedAt, timedToken = anyToken.usedAt, nil
	}
}

// yieldToRivals releases a channel before the waiters of this process take what those of another
// have been waiting for, which they might otherwise do for ever.
func (t *token) yieldToRivals() {
	if t.recall != 0 && t.recall&t.channel.needs()&t.meets() != 0 && !t.promised && runtime.DGNow() > t.grantedAt+tenure {
		t.release(false)
	}
}

// releaseTokens puts the tokens that are due into the next commit.
func releaseTokens(m moment) {
	recalledTokens = filter(recalledTokens, func(t *token) bool {
		t.inRecalled = t.releaseIfDue(m)
		return t.inRecalled
	})
}

// releaseIfDue reports whether the token lingers. Any other that stays is reviewed at its next use.
func (t *token) releaseIfDue(m moment) (lingers bool) {
	if t.promised || t.held == noRight || t.object.isFreed() {
		return false
	}

	// A channel that processes take turns with goes back unasked, which saves the next one the recall.
	busy := t.busy()
	unasked := t.passing && !busy && t.channel.needs() == 0
	if t.passing = false; t.recall == 0 && !unasked {
		return false
	}
	if end := min(anyToken.grantedAt+tenure, t.grantedAt+longestTenure); busy && m.now < end && !m.allIdle {
		wakeAt(end)
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		return true
	}

	if t.channel == nil && (t.cached || t.object.sharedSinceFence()) {
		t.cached = false
		runtime.DGUncacheToken(t.word)
		fence()
	}
	if t.recall&t.meets() != 0 || unasked {
		t.release(!t.recallWrite && !unasked)
	}
	return false
}

func (t *token) release(keepRead bool) {
	draft.message.Releases = append(draft.message.Releases, protocol.Release{Key: t.key(), KeepRead: keepRead, Meets: t.meets() | protocol.Unowned})
	commitNow()

	t.held, t.recall, t.recallWrite, t.uses = noRight, 0, false, 0
	if keepRead {
		t.held = mayRead
	}
	if t.channel != nil {
		t.want()
	} else {
		runtime.DGTokenLeft(t.word)
	}
}
