package member

// This file lets a goroutine of a member make many small operations with one checkpoint at their end.
//
// Such a burst is a part of the goroutine's step: additions without a result, Locks and Unlocks, atomic loads, and writes
// to home's files. No other goroutine sees any of it before the step ends. Then all of it takes effect at once, as if
// the goroutine had been slow and had only now made the operations. So a loss takes back the whole burst.
//
//   - A Lock, an Unlock or a load depends on the value of its word. The burst keeps that token here, and other goroutines
//     wait for its end.
//   - An addition depends on nothing. It changes the process's copy, and commits leave the word out. Its token is needed
//     only at the end, so a load in another process does not wait for the burst.
//
// A burst never waits for a token while it keeps one, but for those of its counters, which it takes in one order. It
// takes them before its first operation of the first kind, and ends before any later operation that would wait.
//
// Only the goroutine itself can take the checkpoint. If it makes no further operation, a pause of checkpoints breaks the
// burst off. haste.go begins bursts only where that is unlikely.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/tenure"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A burst ends when it has used so many tokens, or has made so many operations under the lock.
const mostWordsOfBurst, mostOperationsOfBurst = 4096, 1 << 15

// A wordUse is how an operation uses a word. Several bursts may load a word, or add to it.
type wordUse uint8

const (
	otherUse wordUse = iota // no burst has such an operation
	loading
	adding
	locking
)

func useOf(access runtime.DGAccess) wordUse {
	switch access {
	case runtime.DGRead:
		return loading
	case runtime.DGAddTo32, runtime.DGAddTo64:
		return adding
	case runtime.DGTake, runtime.DGGive:
		return locking
	}
	return otherUse
}

// A burst is never used again. Whenever the lock is free, checkBursts finds that:
//
//   - It is in bursts.open exactly while isOpen is set. One that a pause has closed stays its goroutine's until the next
//     operation of that.
//   - Each of its uses is in the list of its token, and the process has the right for each that is kept.
//   - Only additions are not kept, and with keepsAll they are too.
type burst struct {
	runtime.DGBurst // first: the runtime passes a pointer to it

	task     *task
	isOpen   bool
	keepsAll bool

	uses       []*burstUse
	fast       [len(runtime.DGBurst{}.Words)]*burstUse // by the runtime's entries
	operations int
	locked     int // the mutexes that it has locked, less those that it has unlocked
	writes     unsentWrites

	beganAt, endsAt int64
	cost            int64 // of a checkpoint

	// These are for the link's goroutine, which sees to it that the burst ends.
	dueAt       int64 // 0: it has nothing that others need
	isAwaited   bool
	askedAt     int64 // when IsDue was set, or 0
	workedThen  int64
	isBrokenOff bool
}

// A burstUse is what one burst does with one token.
type burstUse struct {
	burst  *burst
	token  *token
	isKept bool
	added  uint64 // without what the runtime's entry has
}

// A tokenInBursts is a part of a token that a burst has used.
type tokenInBursts struct {
	uses   []*burstUse
	use    wordUse   // of all these
	kept   int       // how many of them are
	rivals []*uint32 // the semaphores of the goroutines here that wait for them
	woken  int       // the rivals that were woken, and have not run yet

	// contenders counts the goroutines that have been rivals, until they make their operations. One may have to fetch the
	// token next, and must not find new bursts then.
	contenders int
}

// A burstBook has the bursts of a member.
type burstBook struct {
	open []*burst

	// addingTo is set while the holder of the lock adds to a word that a burst adds to.
	addingTo *token
}

var bursts burstBook

func currentBurst() *burst { return (*burst)(unsafe.Pointer(runtime.DGCurrentBurst())) }

// ownBurst returns the calling goroutine's burst, and begins one if it has none.
func ownBurst() *burst {
	if b := currentBurst(); b != nil {
		return b
	}

	t := currentTask()
	b := &burst{task: t, isOpen: true, beganAt: runtime.DGNow(), cost: t.costOfCheckpoint()}
	b.endsAt = b.beganAt + tenure.LengthOfBurst(b.cost)
	bursts.open = append(bursts.open, b)
	runtime.DGSetBurst(&b.DGBurst)
	return b
}

// isOver reports whether the burst is to end with the operation that begins now.
func (b *burst) isOver(now int64) bool {
	isFull := len(b.uses) >= mostWordsOfBurst || b.operations >= mostOperationsOfBurst
	return isFull || b.IsDue.Load() || now >= b.endsAt || b.dueAt != 0 && now >= b.dueAt
}

// endBy has the burst end at a time or earlier, even if its goroutine stays on the fast path.
func (b *burst) endBy(at int64) {
	if b.dueAt == 0 || at < b.dueAt {
		b.dueAt = at
		wakeAt(at)
	}
}

// hurry is endBy on behalf of a goroutine that waits.
func (b *burst) hurry(at int64) {
	b.isAwaited = true
	b.endBy(at)
}

// useBy returns what a burst, which may be nil, does with the token, or nil.
func (t *token) useBy(b *burst) *burstUse {
	for i := 0; t.inBursts != nil && i < len(t.inBursts.uses); i++ {
		if u := t.inBursts.uses[i]; u.burst == b {
			return u
		}
	}
	return nil
}

func (t *token) isInBursts() bool { return t.inBursts != nil && len(t.inBursts.uses) > 0 }
func (t *token) isKept() bool     { return t.inBursts != nil && t.inBursts.kept > 0 }
func (t *token) hasRivals() bool {
	return t.inBursts != nil && t.inBursts.contenders > 0
}

// hasOpenAdditions reports whether the word has additions that no commit may carry yet.
func (t *token) hasOpenAdditions() bool { return t.isInBursts() && t.inBursts.use == adding }

// admits reports whether the bursts that use the token let the calling goroutine access it.
func (t *token) admits(access runtime.DGAccess) bool {
	switch use := useOf(access); {
	case !t.isInBursts():
		return true
	case use != t.inBursts.use:
		return false
	case use == adding:
		return widthOfAddition(access) == t.sum.Width()
	case use == locking:
		return t.useBy(currentBurst()) != nil
	}
	return true
}

// awaitBursts releases the lock until no burst uses the token. The caller is in none.
func (t *token) awaitBursts(access runtime.DGAccess) {
	// A goroutine that wants a locked mutex would wait anyway, and the Unlock finds it.
	isHeldUp := access != runtime.DGTake || t.asBundle() != nil || atomic.Load((*uint32)(t.word)) == 0
	began, turn := runtime.DGNow(), int64(0)
	for i := 0; isHeldUp && i < len(t.inBursts.uses); i++ {
		b := t.inBursts.uses[i].burst
		turn = tenure.TurnOfBurst(b.cost)
		b.hurry(b.beganAt + turn)
	}

	semaphore := new(uint32)
	t.inBursts.rivals = append(t.inBursts.rivals, semaphore)
	park(semaphore)
	t.inBursts.woken--

	// Goroutines that could have run side by side take turns, which is a cost of checkpoints.
	if runtime.DGProcessors() > 1 {
		charge(min(runtime.DGNow()-began, turn))
	}
}

// countContender does nothing for nil.
func (in *tokenInBursts) countContender(delta int) {
	if in != nil {
		in.contenders += delta
	}
}

// yieldToWokenRivals precedes an operation that may begin a burst. With one burst right behind the other, the goroutines
// that wait for the token would never get it. It may release the lock.
func (t *token) yieldToWokenRivals() {
	const mostYields = 8
	for i := 0; i < mostYields && currentBurst() == nil && t.inBursts != nil && t.inBursts.woken > 0; i++ {
		release()
		runtime.Gosched()
		lock()
	}
}

// turnEnds returns the time from which a burst whose checkpoint has some cost must let the token go to another process.
func (t *token) turnEnds(cost int64) int64 {
	if bundle := t.asBundle(); bundle != nil {
		return bundle.TurnEnds()
	}
	return t.arrivedAt + tenure.TurnOfBurst(cost)
}

// hurryBursts is a part of service, for a token that is kept.
func (t *token) hurryBursts() {
	if t.recall == 0 || t.recall&t.meets() == 0 {
		return
	}
	for _, u := range t.inBursts.uses {
		if u.isKept {
			u.burst.hurry(t.turnEnds(u.burst.cost))
		}
	}
}

// prepareBurst precedes an operation on a word, and reports whether that may join a burst. If the goroutine's burst cannot
// have the operation, it ends here. The function may release the lock, and the goroutine may move.
func prepareBurst(word unsafe.Pointer, access runtime.DGAccess) (mayJoin bool) {
	if !runtime.DGCheckpoints && currentBurst() == nil {
		return false
	}

	mayJoin, mustEnd := planOperation(word, access)
	if mustEnd {
		catchUp()
	}
	return mayJoin && (currentBurst() != nil || access != runtime.DGRead)
}

// planOperation may release the lock. Unless it reports mustEnd, an operation in a burst is not going to wait.
//
//go:noinline
func planOperation(word unsafe.Pointer, access runtime.DGAccess) (mayJoin, mustEnd bool) {
	b, use := currentBurst(), useOf(access)
	if use == otherUse || b == nil && use == loading {
		return false, b != nil
	}

	t, now := tokenOfWord(word), runtime.DGNow()
	mayJoin = expectsMoreAfter(t, access, now)
	if b == nil {
		return mayJoin, false
	}
	if b.isOpen && mayJoin && !b.keepsAll && !b.isOver(now) && t.takesBlindAddition(access) {
		return true, false
	}

	// The token may leave while the burst gathers the others.
	if !b.isOpen || !t.isReadyFor(access) || b.wouldKeepOverdue(now) {
		return mayJoin, true
	}
	b.gatherRights()
	if !b.isOpen || !t.isReadyFor(access) {
		return mayJoin, true
	}

	if ruling := t.ruling(); access != runtime.DGTake || ruling != t {
		if ruling.recall != 0 {
			b.hurry(ruling.turnEnds(b.cost))
		}
		if ruling.hasRivals() {
			b.hurry(b.beganAt + tenure.TurnOfBurst(b.cost))
		}
		if ruling.hasRivals() && ruling.useBy(b) == nil {
			mayJoin = false // see wouldKeepOverdue
		}
	}

	// A change ends the step by itself, and so needs only one checkpoint. During a pause it ends none.
	mayJoin = mayJoin && !b.isOver(now)
	return mayJoin, !mayJoin && (use == loading || !runtime.DGSteps)
}

// wouldKeepOverdue reports whether another process has waited long enough for a counter that the burst does not keep yet.
// The bursts of several goroutines could otherwise overlap, and keep it for ever.
func (b *burst) wouldKeepOverdue(now int64) bool {
	for i := 0; !b.keepsAll && i < len(b.uses); i++ {
		if t := b.uses[i].token; t.recall != 0 && now >= t.turnEnds(b.cost) {
			return true
		}
	}
	return false
}

// isReadyFor reports whether an operation would neither wait nor find its mutex locked.
func (t *token) isReadyFor(access runtime.DGAccess) bool {
	ruling := t.ruling()
	if ruling == t && !t.allows(access) || ruling != t && (ruling.held != mayWrite || !t.fitsBundle(access)) {
		return false
	}
	isLocked := access == runtime.DGTake && atomic.Load((*uint32)(t.word)) != 0
	return ruling.admits(access) && t.lookups == 0 && !isLocked
}

// takesBlindAddition reports whether a burst may add to the word without its token.
func (t *token) takesBlindAddition(access runtime.DGAccess) bool {
	if useOf(access) != adding || !t.sum.IsLasting() || t.sum.Width() != widthOfAddition(access) || !t.admits(access) || t.hasRivals() {
		return false
	}

	// Commits are going to leave the word out, so it must have no change that is in no step.
	return t.isInBursts() || !t.object.sharedSinceFence() && !runtime.DGUnsettled.Load()
}

// joinBlindly makes an addition a part of the goroutine's burst if it needs no token for that, and reports whether it has.
func (t *token) joinBlindly(access runtime.DGAccess) bool {
	if b := currentBurst(); b != nil && b.keepsAll || !mayBurst() || !t.takesBlindAddition(access) {
		return false
	}
	ownBurst().add(t, t, access)
	return true
}

// join makes an operation a part of the goroutine's burst, and reports whether it has. The process has the right for it,
// by the token that rules the word.
func (t *token) join(ruling *token, access runtime.DGAccess) bool {
	b, use := currentBurst(), useOf(access)
	if b == nil && !t.mayBeginBurst(ruling, access) || use == adding && !t.takesBlindAddition(access) {
		return false
	}

	b = ownBurst()
	b.keepsAll = b.keepsAll || use != adding // an earlier burst has gathered its rights, and a new one needs none
	b.add(t, ruling, access)
	return true
}

func (t *token) mayBeginBurst(ruling *token, access runtime.DGAccess) bool {
	switch {
	case !mayBurst() || ruling != t && !t.fitsBundle(access):
		return false
	case useOf(access) == adding:
		return true
	case access == runtime.DGTake && atomic.Load((*uint32)(t.word)) != 0:
		return false
	case access == runtime.DGTake && ruling == t:
		return true // no other goroutine could use the mutex before its Unlock
	}
	return ruling.recall == 0 || runtime.DGNow() < ruling.turnEnds(currentTask().costOfCheckpoint())
}

// add enters an operation on the word of t, which the runtime makes next.
func (b *burst) add(t, ruling *token, access runtime.DGAccess) {
	use := useOf(access)
	if ruling.useBy(b) == nil {
		b.beginUse(ruling, access)
	}

	// A loop that does little but lock is much faster during a pause, on the fast path.
	b.operations++
	charge(placement.BurstOperationCost)
	b.task.Discount(placement.BurstOperationCost)

	if use != loading {
		runtime.DGMarkWord(t.word, access)
	}
	switch access {
	case runtime.DGTake:
		b.locked++
	case runtime.DGGive:
		b.locked--
	default:
		b.task.pace.forgetLatest() // the next operations take the fast path, where no gap is measured
	}
}

func (b *burst) beginUse(t *token, access runtime.DGAccess) {
	if t.inBursts == nil {
		t.inBursts = new(tokenInBursts)
	}
	u, use := &burstUse{burst: b, token: t}, useOf(access)
	b.uses = append(b.uses, u)
	t.inBursts.uses, t.inBursts.use = append(t.inBursts.uses, u), use
	if b.keepsAll {
		u.keep()
	}

	if use == adding {
		t.closeFastPath() // a load there would see the additions
		b.endBy(b.endsAt)
	}
	for i := 0; use != locking && i < len(b.fast); i++ {
		if b.fast[i] == nil {
			b.fast[i], b.Words[i] = u, runtime.DGBurstWord{Address: uintptr(t.word), Width: widthOfAddition(access)}
			break
		}
	}
}

func (u *burstUse) keep() {
	u.isKept = true
	u.token.inBursts.kept++
}

// noteAddition follows an addition under the lock. While bursts add to a word, no comparison looks at it.
func (book *burstBook) noteAddition(added uint64) {
	t := book.addingTo
	book.addingTo = nil
	if u := t.useBy(currentBurst()); u != nil {
		u.added += added
		return
	}

	t.object.encodeAddition(t.word, t.sum.Width(), added)
	noteEffect("")
	commitWithin(mostWorkAtRisk)
}

// gatherRights keeps the tokens of the burst's counters. It may release the lock.
func (b *burst) gatherRights() {
	if b.keepsAll || !b.isOpen {
		return
	}

	// All bursts take their tokens in one order, so none waits for another that waits for it.
	counters := append([]*burstUse(nil), b.uses...)
	lite.SortBy(counters, func(x, y *burstUse) bool {
		first, second := x.token.key(), y.token.key()
		return first.Object < second.Object || first.Object == second.Object && first.Offset < second.Offset
	})

	// Another goroutine may gather them at the same time, to break the burst off.
	for _, u := range counters {
		if b.isOpen && !u.isKept {
			u.token.acquireFor(accessOfAddition(u.token.sum.Width()))
		}
		if b.isOpen && !u.isKept {
			u.keep()
		}
	}
	b.keepsAll = true
}

// prepareEndOfBurst precedes an operation that ends the goroutine's step, so that this end needs no wait. It may release
// the lock.
func prepareEndOfBurst() {
	if b := currentBurst(); b != nil {
		b.gatherRights()
	}
}

// finishBurst is the first part of finishing a step. It may release the lock, unless prepareEndOfBurst has preceded it.
func finishBurst(b *burst) {
	if b.askedAt != 0 && b.isAwaited {
		b.task.haste().NoteAnswer(b.task.Worked() - b.workedThen)
	}

	b.gatherRights()
	b.close()
	runtime.DGSetBurst(nil)
}

// close moves the burst's additions and writes into the draft, and lets go of its tokens. The process has all its rights,
// and its goroutine is not on the fast path.
func (b *burst) close() {
	if !b.isOpen {
		return
	}
	b.leaveBook()
	b.publishWrites()

	for _, u := range b.uses {
		if t := u.token; t.inBursts.use == adding {
			t.object.encodeAddition(t.word, t.sum.Width(), u.added)
			runtime.DGHeat(runtime.DGCard(t.word)) // for a plain write that a pause has taken out of the step
			b.task.noteEffect("")
			commitWithin(mostWorkAtRisk)
		}
		u.end()
	}
	b.uses = nil
}

// leaveBook marks the burst as closed, and moves the additions of the fast path into its uses.
func (b *burst) leaveBook() {
	b.isOpen = false
	bursts.open = lite.Without(bursts.open, b)

	for i, u := range b.fast {
		if u != nil {
			u.added += b.Words[i].Added
			b.task.haste().Spend(0, b.Words[i].Uses*b.cost)
		}
	}
	clear(b.fast[:])
}

func (u *burstUse) end() {
	t, in := u.token, u.token.inBursts
	in.uses = lite.Without(in.uses, u)
	if u.isKept {
		in.kept--
	}
	if len(in.uses) == 0 {
		for _, semaphore := range in.rivals {
			runtime.DGUnpark(semaphore)
		}
		in.rivals, in.woken = nil, in.woken+len(in.rivals)
	}

	if bundle := t.asBundle(); bundle != nil {
		bundle.NoteEndOfSweep()
	}
	if t.recall != 0 {
		t.review()
		serviceNow()
	}
}

// endBurst ends the goroutine's burst where it could not go on in another process, and so without a checkpoint. It may
// release the lock.
func endBurst() {
	if currentBurst() != nil {
		finishStep()
	}
}

// catchUp ends the goroutine's burst with a checkpoint. It may release the lock, and the goroutine may move.
func catchUp() {
	if currentBurst() == nil {
		return
	}

	finishStep()
	if currentFamily().seen.Load() {
		checkpoint()
	}
}

// CatchUp precedes a wait that does not pass through this package.
func (upperHalf) CatchUp() {
	lock()
	catchUp()
	unlock()
}

// review is a part of a member's service on the link's goroutine. It asks for the end of the bursts that are due.
func (book *burstBook) review(now int64) {
	for _, b := range book.open {
		switch {
		case b.dueAt == 0 || b.isBrokenOff:
		case now < b.dueAt:
			wakeAt(b.dueAt)
		case b.askedAt == 0:
			b.IsDue.Store(true)
			b.askedAt, b.workedThen = now, b.task.Worked()
			wakeAt(now + eventually)
		case b.mustBeBrokenOff(now):
			b.isBrokenOff = true
			go b.breakOff()
		default:
			wakeAt(now + 4*eventually)
		}
	}
}

func (b *burst) mustBeBrokenOff(now int64) bool {
	overdue := tenure.Overdue{Waited: now - b.askedAt, Worked: b.task.Worked() - b.workedThen, Sleeps: b.task.Sleeps(), IsAwaited: b.isAwaited}
	return overdue.MustBeBrokenOff() || survival.flickers
}

// breakOff runs on a goroutine of its own. Only a pause can take a step from a goroutine that runs. Mere writes to files
// can leave without their step, which exposes no other family.
func (b *burst) breakOff() {
	lock()
	defer unlock()

	b.gatherRights()
	if !b.isOpen {
		return
	}

	b.task.haste().GiveUp()
	if runtime.DGCheckpoints && len(b.uses) > 0 {
		credit.PauseUntil(runtime.DGNow() + soon)
		pauseCheckpoints()
	} else {
		b.close()
	}
	wakeAt(runtime.DGNow() + soon)
}

// hasDeadline reports whether the process is going to end a burst, even if its goroutine is blocked for good.
func (book *burstBook) hasDeadline() bool {
	for _, b := range book.open {
		if b.dueAt != 0 {
			return true
		}
	}
	return false
}

// closeFastPaths precedes a pause, and the stop of the world with which that begins.
func (book *burstBook) closeFastPaths() {
	for _, b := range book.open {
		b.IsDue.Store(true)
	}
}

// closeForPause follows that stop. The next commit has all open steps, but for the additions that lack their rights.
func (book *burstBook) closeForPause() {
	for _, b := range append([]*burst(nil), book.open...) {
		if b.keepsAll || len(b.uses) == 0 {
			b.close()
		} else {
			b.publishWrites()
		}
	}
}

// hasOpenAdditionAt reports whether a byte belongs to a word that a burst adds to.
func hasOpenAdditionAt(p unsafe.Pointer) bool {
	for _, summed := range table.sums[cardOf(p)] {
		if t := summed.get(); uintptr(p)-uintptr(t.word) < uintptr(t.sum.Width()) {
			return t.hasOpenAdditions()
		}
	}
	return false
}

// checkBursts looks at the latest use of each burst, since a burst may have thousands.
func checkBursts() {
	require(bursts.addingTo == nil, "an addition is unfinished")
	for _, b := range bursts.open {
		require(b.isOpen && !b.task.done, "a burst is listed, and has ended")
		require(runtime.DGCheckpoints || b.IsDue.Load(), "a burst continues during a pause")
		if len(b.uses) == 0 {
			continue
		}

		u := b.uses[len(b.uses)-1]
		t := u.token
		t.require(t.useBy(b) == u, "a burst uses it, and is not in its list")
		t.require(!u.isKept || t.held != noRight, "a burst keeps its token, and that has left")
		t.require(u.isKept || !b.keepsAll && t.inBursts.use == adding, "a burst depends on it, and does not keep its token")
		t.require(t.inBursts.use != adding || t.sum.IsLasting() && !t.cached, "a burst adds to it, and others may see that")
		t.require(t.inBursts.use != locking || len(t.inBursts.uses) == 1, "two bursts lock it")
	}
}
