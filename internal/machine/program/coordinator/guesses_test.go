package coordinator

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A guessFixture has four processes, and a token whose writer is the first.
type guessFixture struct {
	*fixture
	key protocol.Key
}

func newGuessFixture(t *testing.T) guessFixture {
	return guessFixture{newFixture(t, 4), protocol.Key{Object: protocol.ID(1, 1)}}
}

// The Counts of the messages below.
const ordinary, guessed = 0, protocol.Guess

func (f guessFixture) wants(process uint32, write bool, count uint64) {
	f.from(process, protocol.Message{Kind: protocol.Want, Key: f.key, Write: write, Needs: protocol.Always, Count: count})
}

func (f guessFixture) releases(process uint32, keepRead bool) {
	f.from(process, protocol.Message{Kind: protocol.Commit, Releases: []protocol.Release{{Key: f.key, KeepRead: keepRead}}})
}

func (f guessFixture) recallOf(write bool, count uint64) protocol.Message {
	return protocol.Message{Kind: protocol.Recall, Key: f.key, Write: write, Needs: protocol.Always, Count: count}
}

func (f guessFixture) invalidateOf(count uint64) protocol.Message {
	return protocol.Message{Kind: protocol.Invalidate, Key: f.key, Count: count}
}

func (f guessFixture) grantOf(write bool, lastWriter uint32) protocol.Message {
	return protocol.Message{Kind: protocol.Grant, Key: f.key, Write: write, Process: lastWriter}
}

func TestGuesses_AreGrantedInTheirOrder(t *testing.T) {
	f := newGuessFixture(t)
	f.wants(2, true, guessed)
	f.wants(3, false, guessed)
	f.expect(outputs{1: {f.recallOf(true, guessed), f.recallOf(true, guessed)}})

	f.releases(1, false)
	f.expect(outputs{2: {f.grantOf(true, 1), f.recallOf(false, guessed)}})
	f.releases(2, true)
	f.expect(outputs{3: {f.grantOf(false, 2)}})
}

func TestGuesses_MakeWayForWaiters(t *testing.T) {
	f := newGuessFixture(t)
	f.wants(2, true, guessed)
	f.wants(3, false, ordinary)
	f.wants(4, true, guessed)
	f.expect(outputs{1: {f.recallOf(true, guessed), f.recallOf(false, ordinary)}})

	f.releases(1, false)
	f.expect(outputs{3: {f.grantOf(false, 1)}})
}

func TestGuesses_BecomeOrdinaryRequests(t *testing.T) {
	f := newGuessFixture(t)
	f.wants(2, true, guessed)
	f.wants(2, true, ordinary)
	f.wants(3, true, ordinary)
	f.expect(outputs{1: {f.recallOf(true, guessed), f.recallOf(true, ordinary)}})

	f.releases(1, false)
	f.expect(outputs{2: {f.grantOf(true, 1), f.recallOf(true, ordinary)}})
}

func TestGuesses_ToWriteBehindARead(t *testing.T) {
	for _, writerIsReading := range []bool{false, true} {
		f := newGuessFixture(t)
		f.wants(2, true, guessed)
		f.wants(2, false, ordinary)
		f.expect(outputs{1: {f.recallOf(true, guessed), f.recallOf(false, ordinary)}})

		if f.releases(1, writerIsReading); writerIsReading {
			f.expect(outputs{2: {f.grantOf(false, 1)}})
		} else {
			f.expect(outputs{2: {f.grantOf(false, 1), f.grantOf(true, 1)}})
		}
	}
}

func TestGuesses_SnapshotsKeepWhoKnowsThem(t *testing.T) {
	f := newCountingFixture(t)
	f.from(2, protocol.Message{Kind: protocol.Enter, Needs: protocol.CanPause | protocol.KnowsGuesses})
	f.from(3, protocol.Message{Kind: protocol.Enter, Needs: protocol.CanPause})
	f.from(2, protocol.Message{Kind: protocol.Enter, Write: true})
	if f.mistakesGuesses(2) || !f.mistakesGuesses(3) {
		t.Errorf("the copies mistake guesses: %t and %t, want only the second", f.mistakesGuesses(2), f.mistakesGuesses(3))
	}
}

func TestGuesses_AReaderMayRefuse(t *testing.T) {
	f := newGuessFixture(t)
	f.releases(1, true)
	f.wants(2, true, guessed)
	f.expect(outputs{1: {f.invalidateOf(guessed)}})
	f.releases(1, true)
	f.expect(outputs{})

	// A further reader does not wait for the answer.
	f.wants(2, true, guessed)
	f.wants(3, false, ordinary)
	f.expect(outputs{1: {f.invalidateOf(guessed)}, 3: {f.grantOf(false, 1)}})

	// A writer that has come meanwhile is not refused.
	f.wants(3, true, ordinary)
	f.releases(1, true)
	f.expect(outputs{1: {f.invalidateOf(ordinary)}})
	f.releases(1, false)
	f.expect(outputs{3: {f.grantOf(true, 1)}})
}
