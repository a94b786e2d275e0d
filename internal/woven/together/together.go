// Package together decides which ownership tokens a copy of a server asks for before a goroutine needs them.
//
// A token that is in another copy costs two ledger rounds, and so do a thousand that are requested at once. So a
// goroutine that misses a token also sends *guesses* for those that it is likely to need next. The package knows no
// container. It sees only the sequence of the tokens that one goroutine has lacked, which is its Trail:
//
//   - Each token has a Link to the token that was needed next. Links predict the locks that a request takes one after
//     the other, and a sweep that has been made before. They are in this file.
//   - A goroutine that has missed a fair share of the absent tokens of one kind is probably sweeping over them, and asks
//     for the rest. That is in sweep.go.
//
// # Guarantees
//
// Along links, a miss makes at most Trusted guesses, and beyond those four for each use that a link has predicted. A
// sweep asks for about 64 tokens at most for each use that it has had or expects. No miss makes more than AtOnce guesses
// in either way.
//
// The package imports nothing, because it is also compiled into woven programs, below package sync. Nothing here is
// safe for concurrent use.
package together

const (
	// AtOnce bounds a batch of guesses, so that it holds up neither the ledger nor the copy that has the tokens.
	AtOnce = 2048

	// Trusted is the greatest number of links that a miss follows on their own record.
	Trusted = 8

	// longest is the number of uses beyond which a trail is a sweep, and no ordinary request.
	longest = 8
)

// A link loses visitCost whenever its token is needed, and gains reward if it then turns out right. So it stays
// trusted while it is right more than two times in three, and two failures in a row end that.
const (
	visitCost   = 2
	reward      = 3
	enoughTrust = 4
	mostTrust   = 6
)

const (
	// growth is the number of guesses that a predicted use earns.
	growth = 4

	// leastCredit keeps a request with a few regular locks from following links that have no record.
	leastCredit = 4 * growth
)

// A Use is the need for one token, either to read or to write. The zero value is none.
type Use struct {
	Word   uintptr // names the token, and keeps nothing alive
	Writes bool
}

// A Link says which use has followed another. The zero value knows none.
type Link struct {
	next   uintptr
	writes bool
	trust  uint8
}

func (l *Link) target() Use { return Use{l.next, l.writes} }

// noteFollower records the use that has followed, and reports whether the link has predicted it.
func (l *Link) noteFollower(u Use) bool {
	if l.target() == u {
		l.trust = min(l.trust+reward, mostTrust)
		return true
	}
	if l.trust < enoughTrust {
		*l = Link{next: u.Word, writes: u.Writes}
	}
	return false
}

// Tokens is what a Trail needs of the copy.
type Tokens interface {
	// LinkOf returns the link of a use, or nil if the token no longer exists.
	LinkOf(u Use) *Link

	// Guess asks for a token, and reports false if the copy has it or has asked already.
	Guess(u Use) bool
}

// A Trail is the record of one goroutine during one request. It has the uses that have missed their tokens, and those
// that would have without a guess. The zero value has had none.
type Trail struct {
	last   Use
	uses   int
	credit int // the guesses that it may make along links that are not trusted
	sweeps []Sweep

	expected uint64
}

// Reset begins another trail.
func (t *Trail) Reset() { *t = Trail{sweeps: t.sweeps[:0]} }

// Expect records that the goroutine begins to visit so many things, each of which may have a token.
func (t *Trail) Expect(uses uint64) { t.expected = max(t.expected, uses) }

// IsLong reports whether the goroutine has needed or expects more tokens than an ordinary request.
func (t *Trail) IsLong() bool { return t.uses > longest || t.expected > longest }

// NoteUse records a use, and with guesses asks for the tokens that are likely to follow it.
func (t *Trail) NoteUse(u Use, guesses bool, tokens Tokens) {
	before := tokens.LinkOf(t.last)
	wasPredicted := before != nil && before.noteFollower(u)
	if wasPredicted {
		t.credit = min(t.credit+growth, AtOnce-Trusted)
	}
	t.last = u
	t.uses++

	if guesses {
		t.follow(u, wasPredicted && t.credit >= leastCredit, tokens)
	}

	// The link pays in advance, because nothing tells when a request has ended without a further use.
	if link := tokens.LinkOf(u); link != nil {
		link.trust -= min(link.trust, visitCost)
	}
}

// follow guesses along the links from a use. Unless it spends credit, it stops at the first that is not trusted.
func (t *Trail) follow(from Use, spends bool, tokens Tokens) {
	// Tokens that need no guess cost no credit, and links may form a circle.
	steps := Trusted + growth*t.credit

	for at, step, isTrusted := from, 0, true; step < steps; step++ {
		link := tokens.LinkOf(at)
		if link == nil || link.next == 0 || link.target() == from {
			return
		}

		isTrusted = isTrusted && link.trust >= enoughTrust && step < Trusted
		if !isTrusted && (!spends || t.credit == 0) {
			return
		}

		at = link.target()
		if tokens.Guess(at) && !isTrusted {
			t.credit--
		}
	}
}
