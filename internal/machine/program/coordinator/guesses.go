package coordinator

// This file has the requests for which no goroutine waits: see protocol.Guess. A token never has a guess of one process
// beside an ordinary request of another.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// isGuess reports whether no goroutine waits for the request. An ordinary Want adds its needs, and so ends that.
func (r request) isGuess() bool { return r.needs == 0 }

// guess handles a Want with protocol.Guess, of a process that lacks the right.
func (m *Machine) guess(from uint32, key protocol.Key, t *token, write bool) {
	if slices.ContainsFunc(t.requests, func(r request) bool { return !r.isGuess() && (r.process != from || r.write == write) }) {
		return
	}

	// One test is enough. Such a copy gets the token only by an ordinary request, which ends the guesses of all others.
	if m.mistakesGuesses(t.writer) || write && slices.ContainsFunc(t.readers, func(r reader) bool { return m.mistakesGuesses(r.process) }) {
		return
	}

	// A guess that is repeated asks the writer again, which may have ignored the first.
	if guess := (request{process: from, write: write}); !slices.Contains(t.requests, guess) {
		t.requests = append(t.requests, guess)
	}
	if t.writer == 0 {
		m.serve(key, t)
	} else {
		m.recallForGuesses(key, t)
	}
}

// mistakesGuesses reports whether a number is that of a copy which may take a guess for a waiter.
func (m *Machine) mistakesGuesses(number uint32) bool {
	p := m.find(number)
	return m.ofCopies && p != nil && !p.knowsGuesses
}

// recallForGuesses sends the writer a Recall if the token has guesses.
func (m *Machine) recallForGuesses(key protocol.Key, t *token) {
	if slices.ContainsFunc(t.requests, request.isGuess) {
		write := slices.ContainsFunc(t.requests, request.isGuessToWrite)
		m.send(m.find(t.writer), &protocol.Message{Kind: protocol.Recall, Key: key, Count: protocol.Guess, Needs: protocol.Always, Write: write})
	}
}

func (r request) isGuessToWrite() bool { return r.isGuess() && r.write }

// forgetGuessesAgainst makes way for an ordinary request of a process.
func (t *token) forgetGuessesAgainst(process uint32) {
	t.requests = slices.DeleteFunc(t.requests, func(r request) bool { return r.isGuess() && r.process != process })
}

// keepReader follows a Release with KeepRead: of the former writer, or of a reader that refuses to make way for a guess.
func (t *token) keepReader(process uint32) {
	t.requests = slices.DeleteFunc(t.requests, request.isGuessToWrite)
	for i := range t.readers {
		if t.readers[i].process == process {
			t.readers[i].invalidated = false
		}
	}
}
