package member

// This file lets one token stand for many mutexes of one kind, so that a sweep over them needs one hand-over.
//
// A token is only the right to use a word atomically, and the word's value travels like all memory. So the token of a
// bundle may leave while some of its mutexes are locked. It is the ordinary token of a word in a variable of this package,
// and the hub knows nothing of bundles.
//
// A fact of its object says whether a mutex is in a bundle. Only the process that has the right to change the mutex changes
// that fact: by the mutex's own token to put it in, and by the bundle's to take it out. A Grant comes behind the last
// writer's commit, so a process that has the ruling token also knows that it rules. While a mutex is in a bundle, its own
// token means nothing, and goes to any process that asks.
//
// A goroutine can wait for an Unlock in another process only by the mutex's own token. So a mutex that has sleepers when
// the bundle leaves is taken out.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// bundleCount is the number of bundles. Kinds may share one, which costs time at worst.
const bundleCount = 64

// bundleWords has the words of the bundles' tokens. They never change, and share their cards with no other variable.
var bundleWords struct {
	_     [runtime.DGCardSize]byte
	words [bundleCount]uint32
	_     [runtime.DGCardSize]byte
}

// A bundle is what this process knows of one. Only the process that has its token has watched mutexes.
type bundle struct {
	tenure.Bundle

	// watched has the addresses of the mutexes that may have sleepers, and says of each whether it has the fast path.
	watched map[uintptr]bool
}

// A bundleBook has the bundles of a program run.
type bundleBook struct {
	all [bundleCount]bundle

	// used is the mutex that the holder of the lock is locking or unlocking.
	used *token
}

var bundles bundleBook

// A bundling is a part of a mutex's token, and all processes have the same.
type bundling struct {
	number   uint8  // one more than the index of its bundle, or 0
	lockedBy uint32 // the process that has locked a witness last, or 0
}

// declareBundles precedes the sharing of the variables.
func declareBundles() {
	words := &bundleWords.words
	image.Add(&runtime.DGVariable{Address: unsafe.Pointer(words), Size: unsafe.Sizeof(*words), Type: abi.TypeOf(*words), Name: "distgear..bundles"})
}

func tokenOfBundle(number uint8) *token {
	return tokenOfWord(unsafe.Pointer(&bundleWords.words[number-1]))
}

// asBundle returns the bundle of which this is the token, or nil.
func (t *token) asBundle() *bundle {
	if index := (uintptr(t.word) - uintptr(unsafe.Pointer(&bundleWords.words))) / 4; index < bundleCount {
		return &bundles.all[index]
	}
	return nil
}

func (t *token) isBundled() bool { return t.bundling.number != 0 }

// ruling returns the token that gives the right to use the word.
func (t *token) ruling() *token {
	if t.isBundled() {
		return tokenOfBundle(t.bundling.number)
	}
	return t
}

// fitsBundle reports whether an access is one that the word's bundle is meant for. Any other takes the word out.
func (t *token) fitsBundle(access runtime.DGAccess) bool {
	return !bundles.all[t.bundling.number-1].IsDissolved() && (useOf(access) == locking || access == runtime.DGWrite)
}

// bundleNumber is the same in all processes, which have types and variables at the same addresses.
func (k *kinship) bundleNumber() uint8 {
	const scatter = 0x9e3779b97f4a7c15
	hash := (uint64(uintptr(unsafe.Pointer(k.layout.typ)))*scatter + uint64(k.place) + uint64(uintptr(k.variable))) * scatter
	return uint8(hash>>32%bundleCount) + 1
}

func (k *kinship) mayBeBundled() bool {
	return !runtime.DGIsCopy && !settings.race && table.hasVariables && runtime.DGInImage(unsafe.Pointer(k.layout.typ)) &&
		!bundles.all[k.bundleNumber()-1].IsDissolved()
}

// acquireRuling waits until the calling goroutine may access the word, and returns the token by which it may. It may
// release the lock.
func (t *token) acquireRuling(access runtime.DGAccess) *token {
	// A loop around one lock must not pay for the clock.
	maySweep := useOf(access) == locking && !runtime.DGIsCopy && t.ownKinship().used > 1
	sweeps := maySweep && access == runtime.DGTake && t.noteLock()

	var contested *tokenInBursts
	for {
		ruling := t.ruling()
		if !ruling.admits(access) {
			contested.countContender(-1)
			contested = ruling.inBursts
			contested.countContender(1)
			ruling.awaitBursts(access)
			continue
		}

		ruling.beforeSlowPath()
		ruling.noteAttempt()
		if ruling == t {
			t.acquireFor(access)
			t.awaitLookups(access)
		} else {
			ruling.acquireFor(runtime.DGWrite)
		}

		switch {
		case ruling != t.ruling() || !ruling.admits(access):
		case ruling != t && !t.fitsBundle(access):
			t.leaveBundle()
		case sweeps && t.mayRejoin():
			t.kin.bundleUp([]*token{t})
		default:
			if maySweep {
				bundles.used = t
			}
			contested.countContender(-1)
			return ruling
		}
	}
}

// noteLock precedes a Lock, and reports whether that is a part of a sweep. It may call for a bundle.
func (t *token) noteLock() (sweeps bool) {
	k := t.ownKinship()
	sweeps = k.sweep.GoesOn(uintptr(t.word), runtime.DGNow())
	if t.isBundled() || t.held == mayWrite {
		return sweeps
	}

	if mutexes := k.sweep.NoteMiss(sweeps); mutexes > 0 && k.mayBeBundled() {
		w := beginNote(ofBundle)
		for _, n := range [...]uintptr{uintptr(unsafe.Pointer(k.layout.typ)), k.place, uintptr(k.variable), k.count, k.stride, uintptr(mutexes)} {
			w.Uint(uint64(n))
		}
		endNoteToAll(&draft.channels)
		commitNow()
		k.answerCall(mutexes)
	}
	return sweeps
}

// applyCallForBundle reads what noteLock writes.
func applyCallForBundle(r *protocol.Reader) {
	key := kinshipKey{layout: layoutOf((*abi.Type)(image.Pointer(r.Uint()))), place: uintptr(r.Uint()), variable: image.Pointer(r.Uint())}
	k := kinshipOf(key, uintptr(r.Uint()), uintptr(r.Uint()))
	if mutexes := int(r.Uint()); k.mayBeBundled() {
		k.answerCall(mutexes)
	}
}

// answerCall bundles up to so many of the mutexes whose tokens are here. The program may no longer reach them, so that
// must not coincide with a collection.
func (k *kinship) answerCall(most int) {
	// Bare numbers may be mutexes in one object, and anything else in the next.
	if kind := k.layout.typ.Kind(); kind != abi.Struct && kind != abi.Array || collection.stage != notCollecting {
		return
	}

	var found []*token
	for _, r := range kindred.listOf(k.layout).objects {
		o := table.find(r.id)
		if k.variable != nil && o.address != k.variable || k.variable == nil && o.kind != memoryObject {
			continue
		}

		for i := uintptr(0); i < uintptr(r.end-r.first)*k.count && len(found) < most; i++ {
			word := unsafe.Add(o.address, i/k.count*k.layout.size+i%k.count*k.stride+k.place)
			if uintptr(word)%4 != 0 || table.wordTokens[uintptr(word)] == 0 && !o.isOriginal() {
				continue
			}
			if t := tokenOfWord(word); t.mayJoinBundle() {
				found = append(found, t)
			}
		}
	}

	if len(found) > 0 {
		k.bundleUp(found)
		wakeAll() // the sweep would ask for each of their own tokens until it knows
		commitNow()
	}
}

// mayJoinBundle reports whether this process has the mutex's own token, and no goroutine is known to wait for that.
func (t *token) mayJoinBundle() bool {
	return !t.isBundled() && t.held == mayWrite && t.recall == 0 && t.woken == 0 && t.lookups == 0 && !t.isSummed() && !t.isInBursts()
}

// mayRejoin reports whether a sweep is to bundle the mutex that it is about to lock. A burst must not wait for the bundle.
func (t *token) mayRejoin() bool {
	k := t.kin
	if !k.sweep.HasCalled() || !t.mayJoinBundle() || !k.mayBeBundled() || collection.stage == dropping || !t.isFree() {
		return false
	}
	ruling := tokenOfBundle(k.bundleNumber())
	return currentBurst() == nil || ruling.held == mayWrite && ruling.admits(runtime.DGTake)
}

func (t *token) isFree() bool {
	return atomic.Load((*uint32)(t.word)) == 0 && !runtime.DGHasSleepers(t.word)
}

// bundleUp puts those of some mutexes into the kind's bundle that are free.
func (k *kinship) bundleUp(mutexes []*token) {
	needsFence := false
	for _, t := range mutexes {
		needsFence = needsFence || t.cached || t.object.sharedSinceFence()
		t.cached = false
		runtime.DGUncacheToken(t.word)
	}
	if needsFence {
		fence()
	}

	// A goroutine that has found a mutex locked, and does not sleep yet, is to try again.
	number := k.bundleNumber()
	runtime.DGTokenLeft(tokenOfBundle(number).word)
	for _, t := range mutexes {
		if t.isFree() {
			t.bundling, t.uses = bundling{number: number}, 0
			t.encodeFact()
		}
	}
}

// leaveBundle gives a mutex its own token again. The process has that of the bundle.
func (t *token) leaveBundle() {
	b := &bundles.all[t.bundling.number-1]
	if b.watched[uintptr(t.word)] {
		runtime.DGUncacheToken(t.word)
		fence()
	}
	delete(b.watched, uintptr(t.word))

	t.bundling, t.uses = bundling{}, 0
	t.encodeFact()
	runtime.DGTokenLeft(t.word)
}

// noteUseInBundle precedes an operation on a mutex, by the token of its bundle.
func (t *token) noteUseInBundle(ruling *token, access runtime.DGAccess) {
	b, word := ruling.asBundle(), uintptr(t.word)
	if b.watched == nil {
		b.watched = map[uintptr]bool{}
	}
	b.NoteUse(runtime.DGNow())

	if access == runtime.DGTake && tenure.IsWitness(t.object.id, t.object.offsetOf(t.word)) {
		if last := t.bundling.lockedBy; last != 0 {
			b.NoteWitness(last == self)
		}
		if t.bundling.lockedBy != self {
			t.bundling.lockedBy = self
			t.encodeFact()
		}
	}

	t.uses++
	maySleep := access == runtime.DGTake && atomic.Load((*uint32)(t.word)) != 0 || runtime.DGHasSleepers(t.word)
	if t.uses >= cacheAfter && ruling.recall == 0 && !runtime.DGSteps {
		b.watched[word] = true
		runtime.DGCacheToken(t.word, true)
	} else if maySleep && !b.watched[word] {
		b.watched[word] = false
	}
}

// noteEndOfUse follows an operation on a mutex, and its checkpoint.
func (book *bundleBook) noteEndOfUse() {
	if t := book.used; t != nil {
		book.used = nil
		t.ownKinship().sweep.NoteEndOfUse(uintptr(t.word), runtime.DGNow())
	}
}

// beforeRelease precedes the release of the bundle's token, which has that word.
func (b *bundle) beforeRelease(word unsafe.Pointer) {
	var watched []*token
	needsFence := false
	for address, isCached := range b.watched {
		// The object may have been freed, and its address used again.
		if t := table.wordTokens[address].get(); t != nil && t.isBundled() && t.ruling().word == word {
			runtime.DGUncacheToken(t.word)
			watched, needsFence = append(watched, t), needsFence || isCached
		}
	}
	b.watched = nil
	if needsFence {
		fence()
	}

	runtime.DGTokenLeft(word) // as in bundleUp
	for _, t := range watched {
		t.uses = 0
		if runtime.DGHasSleepers(t.word) && collection.stage == notCollecting {
			t.leaveBundle()
		} else {
			runtime.DGTokenLeft(t.word)
		}
	}
}
