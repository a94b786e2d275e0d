package member

// This file is a process's side of ownership tokens. A token stays where it was last used until
// another process wants it, so a lock or a channel that one process uses costs no message. The
// hub's side is in internal/machine/program/coordinator.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"internal/distgear/typeinfo"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A right is what a process may do with a word or channel. Each includes the ones before it.
type right uint8

const (
	noRight right = iota
	mayRead       // or, if the word is summed, to add to it: see sums.go
	mayWrite
)

const (
	// cacheAfter is the number of undisturbed uses after which a word gets the fast path. Taking
	// that away again stops the world.
	cacheAfter = 32

	// reviewEvery is the number of uses after which service looks at a lingering token anyway.
	reviewEvery = 64

	// metByWords are the conditions that a word meets whatever its value is.
	metByWords = protocol.Always | protocol.Adding | protocol.Loading
)

// A token is this process's record of the right to use a channel, or a word of memory atomically.
// At the hub, a token has one writer or any number of readers. The state of the word or channel is
// no part of it: that travels in commits, and a Grant comes behind the last writer's commit.
//
// Everything happens under the lock. The steps, and their goroutines, are:
//
//  1. A goroutine of the program that lacks the right joins waiters, and parks (acquire). One that
//     waits at a buffered channel is in the channel's queue instead.
//  2. service, on whichever goroutine, sends a Want (tokens.request).
//  3. The link's goroutine gets the Grant, and wakes the waiters (granted).
//  4. Each of them performs its operation (noteUse). A word that no other process wants is cached
//     at last, and its operations then take the runtime's fast path, without the lock.
//  5. The link's goroutine gets a Recall or an Invalidate (recalled, invalidated).
//  6. service releases the token in a commit, once it meets what the other process needs and its
//     tenure is over (releaseIfDue). Until then, every use has it reviewed again.
//
// These invariants hold whenever the lock is free, and token.check tests them:
//
//   - waiters: each needs more than held.
//   - needs is not 0 exactly if a waiter wants to write, and wantsRead is set exactly if one wants
//     to read.
//   - askedNeeds is 0 in the writer, and askedRead implies wantsRead.
//   - No request is lost: the hub knows all that waiting goroutines need, or inWanted is set.
//   - recall is 0 without a right. recallWrite implies a recall, and is set if a reader has one.
//   - No recall is lost: if the token is cached or meets its recall, then inRecalled is set, or a
//     woken goroutine is going to set it.
//   - promised implies that woken is not 0.
//   - passing is set only for a buffered channel, and never in a reader.
//   - cached is set only for a word, and only with a right. The runtime's fast path knows the word
//     only while cached is set, and lets only the writer change it at will.
//   - The token of a word in a bundle is never cached, and gives no right: see bundles.go.
//   - inWanted and inRecalled imply that the token is in tokens.wanted or tokens.recalled.
//
// The obvious design, to release a token as soon as it is recalled, does not work. A token could
// leave before the goroutine that it came for has run, again and again, and a locked mutex would
// travel to a process that can only wait for it.
type token struct {
	object  *object
	word    unsafe.Pointer // of a channel, its address
	channel *channel       // nil for a word
	held    right
	woken   int32 // the goroutines that a grant has woken, and that have not run yet
	lookups int32 // the goroutines that rely on the word's value: see lookups.go

	// What this process wants, and how much of that the hub knows.
	waiters    []*tokenWaiter
	needs      protocol.Needs // of the waiters that want to write; any one of the conditions will do
	askedNeeds protocol.Needs
	wantsRead  bool
	askedRead  bool

	// What other processes want.
	recall      protocol.Needs // the token is to leave once it meets one of these conditions
	recallWrite bool           // this process may not stay a reader

	promised bool // no goroutine has run since a grant woke some, so the token must stay
	passing  bool // it came from another process, and is likely to be wanted there again
	cached   bool // operations on the fast path may be under way, so a fence must precede a release
	uses     int  // under the lock, since the last grant or release
	pace     tenure.Token
	sum      tenure.Sum

	inWanted, inRecalled bool

	// In a program run: see bursts.go, bundles.go and haste.go. The pointers are nil until they are needed.
	bundling bundling
	inBursts *tokenInBursts
	kin      *kinship

	// In a copy. The token of an own word is always held, and the hub never hears of it. For locks see locks.go.
	wordKind
	arrivedAt int64

	// In a copy: see guesses.go and spares.go.
	company        *company // nil until it has been missed or guessed, or has left for a guess
	servesRequests bool     // since its arrival, a goroutine has used it outside a sweep
	isGuessedWhole bool     // another copy is likely to want it for writing

	isMutex           bool // a goroutine of this process has locked it on the slow path
	guardsOtherWrites bool // a line under this mutex has gone to a writer that needs it: see lines.go

	served uint8 // the operations that this member has sent to home, as far as it counts: see warnRivals

	// See activity_traffic.go.
	usedAt  uintptr        // where the program has first waited for it in this process, or 0
	traffic *protocol.Lock // nil until it has moved
}

type tokenWaiter struct {
	right     right
	semaphore uint32
}

// A tokenBacklog has the tokens that service has to look at. A token is in wanted or recalled exactly if its inWanted or
// inRecalled is set.
type tokenBacklog struct {
	wanted, recalled []*token

	timed *token // the contended token that the holder of the lock has used; nil when the lock is free
	pace  tenure.Process
}

var tokens tokenBacklog

func newToken(o *object, word unsafe.Pointer) *token {
	t := &token{object: o, word: word}

	// The hub assumes the same of a token that it has not heard of.
	if o.isOriginal() || retirement.isComplete {
		t.held = mayWrite
	}
	if settings.verify {
		table.checkedTokens = append(table.checkedTokens, untrace(t))
	}
	return t
}

// tokenOfWord returns the token of a word in a shared object, and makes it at its first use.
func tokenOfWord(word unsafe.Pointer) *token {
	t := table.wordTokens[uintptr(word)].get()
	if t == nil {
		t = newToken(objectAt(word), word)
		if runtime.DGIsCopy {
			t.wordKind = t.object.kindOfWord(word)
		}
		steps.hasSynchronised = steps.hasSynchronised || !t.own

		// No other copy can want a token while one is active, and the hub frees all when that is gone. So it need not hear
		// of this one, and a successor pays no round trip for each lock.
		if t.own || runtime.DGHasOneActive {
			t.held = mayWrite
		}
		table.holdings.tokens = append(table.holdings.tokens, t)
		table.wordTokens[uintptr(word)] = untrace(t)
	}
	return t
}

// tokenAt returns nil only in a copy whose build lacks the field.
func (o *object) tokenAt(address uint64) *token {
	if c, ok := o.detail.(*channel); ok {
		return c.token
	}
	offset, exists := form.OffsetAt(o, address)
	if exists {
		return tokenOfWord(unsafe.Add(o.address, offset))
	}
	return nil
}

func handleTokenMessage(m *protocol.Message) {
	o := table.find(m.Key.Object)
	if o == nil {
		return // a want has outlived its goroutine, and the object
	}

	t := o.tokenAt(m.Key.Offset)
	if t == nil {
		releaseUnknownToken(m)
		return
	}

	if m.Count == protocol.Guess {
		t.handlePlea(m)
		return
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

// releaseUnknownToken answers a Recall for a field that this build lacks. The maker of an object is the first
// writer of all its tokens.
func releaseUnknownToken(m *protocol.Message) {
	if m.Kind == protocol.Recall {
		draft.message.Releases = append(draft.message.Releases, protocol.Release{Key: m.Key, Meets: protocol.Everything})
		commitNow()
	}
}

func (t *token) key() protocol.Key {
	return protocol.Key{Object: t.object.id, Offset: form.AddressOf(t.object, uintptr(t.object.offsetOf(t.word)))}
}

// meets returns the conditions that this process's copy meets.
func (t *token) meets() protocol.Needs {
	switch {
	case t.channel != nil:
		return protocol.Always | t.channel.meets()
	case t.isBundled(), atomic.Load((*uint32)(t.word)) == 0:
		return metByWords | protocol.Unlocked
	}
	return metByWords
}

// AcquireWord takes the lock, and releases it while it waits for the word's token. It returns with
// the lock held: the runtime performs the operation, and then calls Unlock.
func (upperHalf) AcquireWord(word unsafe.Pointer, access runtime.DGAccess) {
	lock()
	if statistics.find != nil && statistics.acquire(word, access) {
		return
	}
	if access != runtime.DGRead && currentBurst() == nil {
		awaitRelatives()
	}
	if access != runtime.DGRead {
		rehearseCheckpoint()
	}
	if inMember && changesAlone(access) && lacksRightToWrite(word) {
		beginTripIfBetter(word)
	}
	mayJoin := prepareBurst(word, access)

	t := tokenOfWord(word)
	t.isMutex = t.isMutex || access == runtime.DGTake
	if mayJoin {
		t.ruling().yieldToWokenRivals()
	}
	if mayJoin && useOf(access) == adding {
		t.makeSumLast(access)
		if t.joinBlindly(access) {
			bursts.addingTo = t
			return
		}
	}

	ruling := t.acquireRuling(access)
	advanceHorizon()

	// With checkpoints, the end of the step notes a change.
	if ruling.held == mayWrite || access != runtime.DGRead {
		noteAcquire()
	}

	hasJoined := mayJoin && t.join(ruling, access)
	if runtime.DGSteps && access != runtime.DGRead && !t.own && !hasJoined {
		beginChangeOfWord(word, access)
	}
	if t.hasOpenAdditions() {
		bursts.addingTo = t
	}

	// The race mode must see every synchronisation, and the fast path would hide them.
	switch {
	case ruling != t:
		t.noteUseInBundle(ruling, access)
	case t.hasOpenAdditions(), runtime.DGSteps && t.sum.IsLasting():
	case t.uses >= cacheAfter && t.recall == 0 && t.lookups == 0 && !settings.race:
		t.cached = true
		t.openFastPath()
	}
}

// changesAlone reports whether an access keeps the word from all other processes.
func changesAlone(access runtime.DGAccess) bool {
	return access != runtime.DGRead && widthOfAddition(access) == 0
}

//go:noinline
func lacksRightToWrite(word unsafe.Pointer) bool { return tokenOfWord(word).ruling().held != mayWrite }

// closeFastPath returns once no operation on the word is under way without the lock.
func (t *token) closeFastPath() {
	if t.cached || t.object.sharedSinceFence() {
		t.cached = false
		runtime.DGUncacheToken(t.word)
		fence()
	}
}

// acquire waits until the process has a right. It may release the lock, and reports whether it has.
// In that case the caller must call noteUse, or a recall that arrived meanwhile would be lost.
func (t *token) acquire(r right, needs protocol.Needs) (waited bool) {
	// A grant wakes all waiters, and the token may leave again after the first has used it.
	for t.held < r {
		isFirst := t.askedNeeds == 0 && !t.askedRead && !t.inWanted
		w := &tokenWaiter{right: r}
		t.waiters = append(t.waiters, w)
		t.needs |= needs
		if r == mayRead {
			t.wantsRead = true
		}
		t.want()

		t.noteUser()
		began := runtime.DGNow()
		holdUps.note(began)
		t.await(&w.semaphore, isFirst)
		holdUps.note(0)
		t.countWait(began)
		noteWait(runtime.DGNow()-began, isFirst)
		t.woken--
		t.promised = false
		tokens.timed = t
		waited = true
	}
	return waited
}

// want has service tell the hub what the waiting goroutines need.
func (t *token) want() {
	if !t.inWanted {
		t.inWanted = true
		tokens.wanted = append(tokens.wanted, t)
	}
	serviceNow()
}

// allNeeds returns the conditions under which some waiting goroutine could use the right to write.
func (t *token) allNeeds() protocol.Needs {
	if t.channel != nil {
		return t.needs | t.channel.needs()
	}
	return t.needs
}

// request sends the Wants that the hub does not have yet. It must follow the commit that may
// have released the same tokens: the hub ignores a Want of the token's writer.
func (b *tokenBacklog) request() {
	spares.refuseOverdue()
	guesses.send()
	for _, t := range b.wanted {
		t.inWanted = false
		needs := t.allNeeds()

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
	b.wanted = b.wanted[:0]
}

// granted handles a Grant.
func (t *token) granted(write bool, lastWriter uint32) {
	// Every Grant ends the Want to read, and one with write ends the other too.
	t.held = mayRead
	t.wantsRead, t.askedRead = false, false
	if write {
		t.held = mayWrite
		t.needs, t.askedNeeds = 0, 0
	}

	// The word is cached for a reader only. Its operations may be under way, so t.cached stays set.
	if t.cached {
		runtime.DGUncacheToken(t.word)
	}

	t.uses = 0
	t.countMove()
	t.arrivedAt = runtime.DGNow()
	tokens.pace.NoteGrant(&t.pace, t.arrivedAt, len(t.waiters))
	if bundle := t.asBundle(); bundle != nil {
		bundle.NoteArrival(t.arrivedAt)
	}
	t.passing = write && lastWriter != self && t.channel != nil && t.channel.capacity > 0

	t.wakeWaiters()
	if t.channel != nil {
		t.channel.serveWaiters()
	}
	t.review()
}

// wakeWaiters wakes the goroutines for which the right that is held suffices.
func (t *token) wakeWaiters() {
	t.waiters = lite.Filter(t.waiters, func(w *tokenWaiter) bool {
		if w.right > t.held {
			return true
		}
		t.promised = true
		t.woken++
		runtime.DGUnpark(&w.semaphore)
		return false
	})
}

// recalled handles a Recall.
func (t *token) recalled(write bool, needs protocol.Needs) {
	if t.held != mayWrite {
		return // the Recall has crossed the release
	}

	t.recall |= needs &^ protocol.Unowned // a token that has a writer never meets that
	t.recallWrite = t.recallWrite || write
	t.review()
}

// invalidated handles an Invalidate, which asks a reader to make way for a writer.
func (t *token) invalidated() {
	t.recall = protocol.Always
	t.recallWrite = true
	t.review()
}

// review has service decide whether to release the token.
func (t *token) review() {
	if !t.inRecalled {
		t.inRecalled = true
		tokens.recalled = append(tokens.recalled, t)
	}
}

// noteAttempt begins an operation. It reads the clock only under contention.
func (t *token) noteAttempt() {
	if tokens.pace.Measures(&t.pace) {
		tokens.pace.NoteAttempt(&t.pace, runtime.DGNow())
	}
}

// noteUse counts an operation, which may make the token due. service runs only when the lock is
// released, so the caller may perform the operation before or after the call.
func (t *token) noteUse() {
	t.uses++
	if t.recall == 0 && !t.passing {
		return
	}

	// While the token lingers, service has a deadline and need not run for every use.
	if t.inRecalled && tokens.pace.Busy(&t.pace) && t.uses%reviewEvery != 0 {
		return
	}

	tokens.timed = t
	t.review()
	serviceNow()
}

// noteEndOfUse is called when all that an operation had to send is sent. Sending may take longer
// than a quick gap, and must not count as time between uses.
func (b *tokenBacklog) noteEndOfUse() {
	if b.timed != nil {
		b.pace.NoteEndOfUse(&b.timed.pace, runtime.DGNow())
		b.timed = nil
	}
	bundles.noteEndOfUse()
}

// yieldToRivals releases a channel before the waiters of this process take what those of another
// have been waiting for, which they might otherwise do for ever.
func (t *token) yieldToRivals() {
	if t.recall == 0 || t.promised || !MayCommit() {
		return
	}

	contested := t.recall & t.channel.needs() & t.meets()
	if contested != 0 && t.pace.HadItsTurn(runtime.DGNow()) {
		t.release(false)
	}
}

// releaseDue puts the tokens that are due into the next commit.
func (b *tokenBacklog) releaseDue(m moment) {
	b.recalled = lite.Filter(b.recalled, func(t *token) bool {
		t.inRecalled = t.releaseIfDue(m)
		return t.inRecalled
	})
	spares.decide(m, true)
}

// releaseIfDue reports whether the token lingers, which is to stay only for its tenure, for lookups or for a burst.
// Any other token that stays is reviewed at its next use.
func (t *token) releaseIfDue(m moment) (lingers bool) {
	if t.lock != typeinfo.NoLock {
		return t.releaseLockIfDue(m)
	}
	if t.promised {
		return false // the goroutine that it came for must get one use, or it might starve
	}
	if t.held == noRight || t.object.isFreed() {
		return false
	}
	if t.lookups > 0 {
		return t.recall != 0 // EndLookup has service run
	}
	if t.isKept() {
		t.hurryBursts()
		if t.recall != 0 && t.cached && t.recall&t.meets() == 0 {
			t.closeFastPath() // as for any token that is recalled and does not linger
		}

		// The end of the burst has the token reviewed. A locked mutex must not linger: that would hide a deadlock.
		return t.recall&t.meets() != 0
	}

	// A channel that processes take turns with goes back unasked, which saves the next one the recall.
	unasked := t.passing && !tokens.pace.Busy(&t.pace) && t.channel.needs() == 0
	t.passing = false
	if t.recall == 0 && !unasked {
		return false
	}

	end, stays := tokens.pace.Stays(&t.pace, m.now, m.allIdle)
	if bundle := t.asBundle(); bundle != nil {
		end, stays = bundle.Stays(m.now, m.allIdle)
	} else if !stays {
		end, stays = t.pace.StaysForWaiters(m.now, t.woken > 0 || t.isMutex && runtime.DGHasSleepers(t.word), m.allIdle)
	}
	if stays {
		wakeAt(end)
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		return true
	}

	// Operations without the lock must have ended before meets reads the word. They are those on
	// the fast path, and those that began while the object was private. If the token stays after
	// all, because the mutex is locked, its Unlock now takes the slow path and has it reviewed.
	if t.channel == nil {
		t.closeFastPath()
	}

	switch {
	case unasked:
		t.release(false)
	case t.recall&t.meets() != 0:
		t.release(!t.recallWrite && !t.isGuessedWhole)
	}
	return false
}

// release gives the token back in the next commit, behind all changes that were made with it.
func (t *token) release(keepRead bool) {
	if bundle := t.asBundle(); bundle != nil {
		bundle.beforeRelease(t.word)
	} else if t.channel == nil && t.lock == typeinfo.NoLock && !t.isBundled() {
		t.decideOnSum()
	}

	released := protocol.Release{Key: t.key(), KeepRead: keepRead, Meets: t.meets() | protocol.Unowned}
	draft.message.Releases = append(draft.message.Releases, released)
	commitNow()

	t.held = noRight
	if keepRead {
		t.held = mayRead
	}
	t.recall, t.recallWrite = 0, false
	t.uses = 0
	t.forgetUses()

	// Goroutines may be waiting here for a change that only the next writer can make.
	if t.channel != nil || t.lock != typeinfo.NoLock {
		t.want()
	} else {
		runtime.DGTokenLeft(t.word)
	}
}
