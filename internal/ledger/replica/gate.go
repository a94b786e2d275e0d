package replica

import "encoding/binary"

// A Gate lets the writer's State put off the end of an entry, so that it can prepare in slices what would
// otherwise hold up all entries. Its methods are called like those of the State, and only at the writer.
type Gate interface {
	// Admit is called instead of Apply, except for ticks. It applies a beginning of the entry and returns
	// its length. The log stores only that beginning, for which Apply must have the same result.
	Admit(now int64, entry []byte) (applied int)

	// Prepare is called between rounds. It does a slice of work, and reports whether it or Resume has more
	// to do at once.
	Prepare() (more bool)

	// Resume returns entries for a round, which begins at once. Together they must fit into one.
	Resume() (entries [][]byte)
}

// resumedRound returns a round of the entries that the Gate has put off, or nil. Such rounds take turns with
// those of submitted entries.
func (l *Ledger) resumedRound() *pendingRound {
	if l.cfg.Gate == nil || l.lastResumed && !l.nothingPending() {
		return nil
	}
	entries := l.cfg.Gate.Resume()
	if len(entries) == 0 {
		return nil
	}

	c := &pendingRound{buf: make([]byte, headLen+1), n: len(entries)}
	for _, e := range entries {
		c.buf = appendEntry(c.buf, e)
	}
	return c
}

// applyRound applies the entries of a round at the writer, and returns the round without what the Gate
// has put off.
func (l *Ledger) applyRound(now int64, round []byte) []byte {
	entries := round[headLen+1:]
	if l.cfg.Gate == nil {
		eachEntry(entries, func(e []byte) bool { l.cfg.State.Apply(now, e); return true })
		return round
	}

	// The State may retain entries, so a shorter round is a copy.
	var shorter []byte
	for rest := entries; len(rest) > 0; {
		size, width := binary.Uvarint(rest)
		end := width + int(size)
		e := rest[width:end:end]

		applied := l.cfg.Gate.Admit(now, e)
		if shorter == nil && applied < len(e) {
			shorter = append(shorter, round[:len(round)-len(rest)]...)
		}
		if shorter != nil {
			shorter = appendEntry(shorter, e[:applied])
		}
		rest = rest[end:]
	}

	if shorter != nil {
		return shorter
	}
	return round
}

// prepare gives the Gate its slice, and has the loop come back if there is more. While the window is full,
// the loop comes back with the next acknowledgement.
func (l *Ledger) prepare() {
	if l.cfg.Gate != nil && l.cfg.Gate.Prepare() && l.canSend() {
		l.wake()
	}
}
