package member

// This file gives away the tokens that another copy has guessed, if this copy can spare them: see protocol.Guess.
//
// Such a token is not recalled. No goroutine queues behind the guess, no hold is given up for it, and a token that is in
// use simply stays. To treat a guess like a recall would let a writer that does not exist block new readers.
//
// A sweep takes every session's token from the copy that serves that session. So the copy remembers which tokens have left
// together, and asks for all of them back when a request misses one.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/together"
	"internal/distgear/typeinfo"
	"runtime"
)

const (
	// sparePatience is how long a guess waits for a token that is about to be free, or for a commit that is held back.
	sparePatience = 20 * millisecond

	// leastDeparture is the number of tokens that must leave together to come back together. Links cover fewer.
	leastDeparture = together.Trusted + 1
)

// A plea is a Recall or an Invalidate for a guess.
type plea struct {
	token    *token
	held     right // what the hub takes this copy to have; a reader owes an answer
	keepRead bool
	until    int64
}

// A spareBook has the pleas that service has yet to decide on.
type spareBook struct{ pleas []plea }

var spares spareBook

// A departure has the tokens that have left together for guesses, of those that requests had used here. A token that
// comes back and is not used again is in no further departure, so each use causes at most one move in vain.
type departure struct{ uses []together.Use }

// askBack guesses the tokens of a departure, which may be nil, but for the one that is missed.
func (d *departure) askBack(missed together.Use, tr *trail) {
	if d == nil {
		return
	}
	for _, u := range d.uses {
		if u != missed {
			tr.Guess(u)
		}
	}
	d.uses = nil
}

// handlePlea handles a Recall or an Invalidate with protocol.Guess.
func (t *token) handlePlea(m *protocol.Message) {
	p := plea{token: t, held: mayRead, until: runtime.DGNow() + sparePatience}
	if m.Kind == protocol.Recall {
		if t.held != mayWrite {
			return // the Recall has crossed the release
		}
		p.held, p.keepRead, t.isGuessedWhole = mayWrite, !m.Write, m.Write
	}
	spares.pleas = append(spares.pleas, p)
}

// decide is a part of service, behind the release of the recalled tokens. mayRelease is false while a commit is held back.
func (b *spareBook) decide(m moment, mayRelease bool) {
	if len(b.pleas) == 0 {
		return
	}

	var leaving []plea
	var refusals []protocol.Release
	b.pleas = lite.Filter(b.pleas, func(p plea) bool {
		t := p.token
		if t.held != p.held || t.object.isFreed() {
			return false
		}

		switch isEarly := !mayRelease || p.held == mayWrite && t.isAboutToBeFree(m); {
		case isEarly && m.now < p.until:
			wakeAt(min(p.until, m.now+lockTurn))
			return true
		case !isEarly && t.canBeSpared(p.keepRead, m):
			leaving = append(leaving, p)
		case p.held == mayRead:
			refusals = append(refusals, protocol.Release{Key: t.key(), KeepRead: true})
		default:
			t.isGuessedWhole = false
		}
		return false
	})

	// A refusal needs no commit. A goroutine of another copy may have come to wait behind the guess.
	if len(refusals) > 0 {
		answer := protocol.Message{Kind: protocol.Commit, Releases: refusals}
		answer.SetWakes(nil)
		send(&answer)
	}
	releaseSpares(leaving)
}

// refuseOverdue is a part of service. It stands in for decide while a commit is held back, and no token can leave.
func (b *spareBook) refuseOverdue() {
	if len(b.pleas) > 0 && !MayCommit() {
		b.decide(moment{now: runtime.DGNow()}, false)
	}
}

// isAboutToBeFree reports whether a token is to leave a little later, together with the token that it follows.
func (t *token) isAboutToBeFree(m moment) bool {
	if t.company == nil {
		return false
	}

	// This copy's own guess gets its chance first.
	leader := table.wordTokens[t.company.leader].get()
	if t.isGuessed(mayRead) || t.isGuessed(mayWrite) {
		if m.now < t.arrivedAt+lockTurn || leader != nil && len(leader.waiters) > 0 {
			return true
		}
	}
	return leader != nil && leader != t && leader.recall != 0
}

// canBeSpared reports whether no goroutine of this copy needs the token now. It closes the fast path of a lock.
func (t *token) canBeSpared(keepRead bool, m moment) bool {
	if t.recall != 0 || len(t.waiters) > 0 || t.woken > 0 || t.lookups > 0 || t.channel != nil {
		return false
	}
	if _, isBusy := tokens.pace.Stays(&t.pace, m.now, m.allIdle); isBusy {
		return false
	}
	if t.lock == typeinfo.NoLock {
		return true
	}

	runtime.DGUncacheToken(t.word)
	writers, readers := t.admittedHolders()
	return writers == 0 && (readers == 0 || keepRead) && !runtime.DGHasSleepers(t.word)
}

// releaseSpares puts tokens into the next commit. It stops the world at most once for all of them.
func releaseSpares(leaving []plea) {
	needsFence := false
	for _, p := range leaving {
		if t := p.token; t.lock == typeinfo.NoLock && (t.cached || t.object.sharedSinceFence()) {
			t.cached, needsFence = false, true
			runtime.DGUncacheToken(t.word)
		}
	}
	if needsFence {
		fence()
	}

	var group *departure
	if runtime.DGIsCopy && len(leaving) >= leastDeparture {
		group = new(departure)
	}
	for _, p := range leaving {
		t := p.token
		if t.held != p.held {
			continue // it had two pleas
		}

		comesBack := t.servesRequests && group != nil
		t.release(p.keepRead)
		if comesBack {
			if len(group.uses) == together.AtOnce {
				group = new(departure)
			}
			group.uses = append(group.uses, t.useWith(p.held))
			t.ownCompany().leftWith = group
		}
	}
}
