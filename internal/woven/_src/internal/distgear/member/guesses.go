package member

// This file asks for the tokens that a goroutine of a copy is likely to need next. Package together says which, kin.go
// lists the tokens of a kind, and spares.go has the side of the copy that holds them. None of this releases the lock.
//
// No goroutine waits for a guess, and it may never be granted. So it leaves no trace in a token's waiters or needs, and
// a goroutine that does need the token sends its Want as ever. Tokens are named by the addresses of their words here,
// which keep no object alive. An address that is used again only makes a guess wrong.

import (
	"internal/distgear/protocol"
	"internal/distgear/together"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// longestPause is the time between two uses after which a goroutine that reads from no client begins a new trail.
const longestPause = 1000 * millisecond

// mostRenewals bounds how often a lock's turn begins again, so that other copies get theirs.
const mostRenewals = 3

// A company is what a copy knows about the tokens that one token moves with. The arrays are by right.index.
type company struct {
	links [2]together.Link

	// guessedBy has the numbers of the trails that have guessed the token, until its first use or its release.
	guessedBy [2]uint32
	byPass    bool // the latest guess was part of a pass over its kind

	renewals uint8 // of a lock's turn, since its arrival

	leader   uintptr    // the word whose miss began the trail that has last guessed or used the token
	leftWith *departure // see spares.go
}

func (r right) index() int { return int(r - mayRead) }

func (t *token) ownCompany() *company {
	if t.company == nil {
		t.company = new(company)
	}
	return t.company
}

// isGuessed reports whether the token was guessed with a right, and has not been used so since.
func (t *token) isGuessed(r right) bool {
	return t.company != nil && t.company.guessedBy[r.index()] != 0
}

func (t *token) useWith(r right) together.Use {
	return together.Use{Word: uintptr(t.word), Writes: r == mayWrite}
}

func rightOf(u together.Use) right {
	if u.Writes {
		return mayWrite
	}
	return mayRead
}

// A trail belongs to one goroutine, and is used again for its next request. It implements together.Tokens.
type trail struct {
	together.Trail
	request   uint64  // see runtime.DGTrail
	number    uint32  // not 0
	leader    uintptr // the word of its first use, or 0
	usedAt    int64
	hasMissed bool // in its latest use
	kin       kinOfMiss
}

// A guessBook has what a copy keeps for guesses beside its tokens.
type guessBook struct {
	trails uint32         // the number of the latest
	unsent []together.Use // until service sends them
}

var guesses guessBook

// currentTrail returns the trail of the calling goroutine, or nil.
func currentTrail() *trail {
	place, request := runtime.DGTrail()
	if tr := (*trail)(*place); tr != nil && tr.request == request && runtime.DGNow() < tr.usedAt+longestPause {
		return tr
	}
	return nil
}

// ownTrail is currentTrail, and begins one if there is none.
func ownTrail() *trail {
	if tr := currentTrail(); tr != nil {
		return tr
	}

	place, request := runtime.DGTrail()
	if *place == nil {
		*place = unsafe.Pointer(new(trail))
	}
	tr := (*trail)(*place)
	guesses.trails = max(guesses.trails+1, 1)
	tr.Reset()
	tr.request, tr.number, tr.leader = request, guesses.trails, 0
	return tr
}

// NoteRange precedes the calling goroutine's range over a large map. The caller holds the lock.
func NoteRange(entries uint64) {
	if runtime.DGIsCopy && !runtime.DGHasOneActive {
		tr := ownTrail()
		tr.Expect(entries)
		tr.usedAt = runtime.DGNow()
	}
}

// noteNeed precedes a use of a lock or word that takes the slow path, and the wait for its token. It returns the
// goroutine's trail if the use is a part of that, and then noteArrival must follow the wait.
func (t *token) noteNeed(needed right, access runtime.DGAccess) *trail {
	if !runtime.DGIsCopy || t.own {
		return nil
	}

	isMiss, isGuessed := t.held < needed, t.isGuessed(needed)
	if !isMiss && !isGuessed {
		t.servesRequests = t.servesRequests || !currentTrail().isSweep()
		return nil
	}

	tr, c := ownTrail(), t.ownCompany()
	if tr.leader == 0 {
		tr.leader = uintptr(t.word)
	}
	tr.hasMissed = isMiss
	isOwnGuess := c.guessedBy[needed.index()] == tr.number
	c.guessedBy[needed.index()], c.leader = 0, tr.leader

	// Of the goroutines that wait together, the first one guesses for all.
	leads := isMiss && len(t.waiters) == 0 && !runtime.DGAwaitsJoin.Load()
	tr.NoteUse(t.useWith(needed), leads, tr)

	tr.kin.describe(t, needed, access)
	switch sweep := tr.SweepOf(tr.kin.kind); {
	case isOwnGuess && c.byPass:
		sweep.NoteHit()
	case leads && !isOwnGuess:
		sweep.NoteMiss(uintptr(t.word), (*passOfTrail)(tr))
	}

	if leads && !tr.isSweep() {
		c.leftWith.askBack(t.useWith(needed), tr)
	}
	return tr
}

// noteArrival follows noteNeed when the token is here. The trail may be nil.
func (tr *trail) noteArrival(t *token) {
	if tr == nil {
		return
	}
	tr.usedAt = runtime.DGNow()
	t.servesRequests = t.servesRequests || !tr.isSweep()

	if leader := table.wordTokens[tr.leader].get(); tr.hasMissed && leader != nil && leader != t {
		leader.renewTurn(tr.usedAt)
	}
}

// renewTurn follows a wait for another token. If the goroutine holds this lock, that wait has used up the lock's turn. The
// lock would leave at its Unlock, with its followers, and the rest of the request would have to fetch them all again.
func (t *token) renewTurn(now int64) {
	if t.lock == typeinfo.NoLock || t.held == noRight || t.ownCompany().renewals == mostRenewals {
		return
	}
	if writers, readers := t.admittedHolders(); writers+readers > 0 {
		t.arrivedAt = now
		t.company.renewals++
	}
}

func (t *token) hasRenewedTurn() bool { return t.company != nil && t.company.renewals > 0 }

// isSweep reports whether there is a trail, and it is longer than that of an ordinary request.
func (tr *trail) isSweep() bool { return tr != nil && tr.IsLong() }

// LinkOf implements together.Tokens.
func (*trail) LinkOf(u together.Use) *together.Link {
	if t := table.wordTokens[u.Word].get(); t != nil && t.company != nil {
		return &t.company.links[rightOf(u).index()]
	}
	return nil
}

// Guess implements together.Tokens.
func (tr *trail) Guess(u together.Use) bool {
	t := table.wordTokens[u.Word].get()
	return t != nil && tr.guess(t, rightOf(u), false)
}

// guess has service ask for a token, and reports whether that is needed. The Want of the miss calls for service.
func (tr *trail) guess(t *token, r right, byPass bool) bool {
	if t.held >= r || t.company != nil && t.company.guessedBy[r.index()] == tr.number {
		return false
	}

	c := t.ownCompany()
	c.guessedBy[r.index()], c.byPass, c.leader = tr.number, byPass, tr.leader
	guesses.unsent = append(guesses.unsent, t.useWith(r))
	return true
}

// send precedes the Wants of the goroutines that wait, so these wake when the guessed tokens have arrived too. Like
// those Wants, it must follow the commit that may have released the same tokens.
func (b *guessBook) send() {
	for _, u := range b.unsent {
		t := table.wordTokens[u.Word].get()
		if t == nil || t.held >= rightOf(u) || t.needs != 0 || t.wantsRead && !u.Writes {
			continue
		}
		send(&protocol.Message{Kind: protocol.Want, Key: t.key(), Count: protocol.Guess, Write: u.Writes, Needs: protocol.Always})
	}
	b.unsent = b.unsent[:0]
}

// forgetUses accompanies the release of a token.
func (t *token) forgetUses() {
	t.servesRequests, t.isGuessedWhole = false, false
	if c := t.company; c != nil {
		c.guessedBy, c.leftWith, c.renewals = [2]uint32{}, nil, 0
	}
}
