package coordinator

// This file tells operators how far each copy has come, and which copies have or want a token. Only one replica asks, so
// nothing here may change the machine or its heap's cache.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// Standing says how far a copy has come.
type Standing struct {
	Phase protocol.Phase // 0 unless the copy serves only as the active one
	Label string         // likewise empty

	IsActive bool // it has been elected
	HasLeft  bool // it has retired, or was dismissed
}

// Standing returns the standing of a copy.
func (m *Machine) Standing(number uint32) Standing {
	p := m.find(number)
	if p == nil {
		return Standing{HasLeft: true}
	}
	return Standing{Phase: p.phase, Label: p.Label, IsActive: number == m.active, HasLeft: p.retired || p.dismissed}
}

// HasJoined reports whether a copy holds a root. It may read the disk.
func (m *Machine) HasJoined(number uint32) bool { return m.heap.ViewHoldsRoot(number) }

// TokenUsers returns the processes that wait for a token, and those that have it. While some wait, a reader counts only if
// it has been asked for the token.
func (m *Machine) TokenUsers(key protocol.Key) (keepers, askers []uint32) {
	packed := m.tokens.get(key)
	if packed == nil {
		return nil, nil
	}

	t := packed.unpack()
	for _, r := range t.requests {
		if !r.isGuess() && !slices.Contains(askers, r.process) {
			askers = append(askers, r.process)
		}
	}
	if t.writer != 0 {
		keepers = append(keepers, t.writer)
	}
	for _, r := range t.readers {
		if r.invalidated || len(askers) == 0 {
			keepers = append(keepers, r.process)
		}
	}
	return keepers, askers
}
