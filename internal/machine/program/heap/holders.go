package heap

// This file knows which processes hold an object.

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// holders is a row of holds, by ascending process. Objects with equal rows mostly share their bytes.
// It may list processes that are gone, until the next collection.
type holders string

// A hold says that a process has a copy of an object, and gets its changes. If era is that of the process,
// it only keeps the object: it does not reach it, and waits for the hub to free it.
type hold struct{ process, era uint32 }

const (
	holdSize = 8

	// mostInterned bounds the tables through which objects share their shapes and holders.
	mostInterned = 4096
)

func (s holders) count() int { return len(s) / holdSize }

func (s holders) at(i int) hold {
	both := binary.LittleEndian.Uint64([]byte(s[i*holdSize:][:holdSize]))
	return hold{uint32(both), uint32(both >> 32)}
}

// search returns the index that the hold of a process has, or would have.
func (s holders) search(process uint32) (i int, found bool) {
	for i < s.count() && s.at(i).process < process {
		i++
	}
	return i, i < s.count() && s.at(i).process == process
}

func (s holders) has(process uint32) bool {
	_, found := s.search(process)
	return found
}

func (s holders) isKeptBy(p *process) bool {
	i, found := s.search(p.number)
	return found && s.at(i).era == p.era
}

// with adds or replaces a hold.
func (h *Machine) with(s holders, added hold) holders {
	var both [holdSize]byte
	binary.LittleEndian.PutUint64(both[:], uint64(added.process)|uint64(added.era)<<32)
	return h.replaceHold(s, added.process, both[:])
}

func (h *Machine) without(s holders, process uint32) holders { return h.replaceHold(s, process, nil) }

func (h *Machine) replaceHold(s holders, process uint32, encoded []byte) holders {
	i, found := s.search(process)
	before, after := s[:i*holdSize], s[i*holdSize:]
	if found {
		after = after[holdSize:]
	}

	var room [16 * holdSize]byte
	return h.internHolders(append(append(append(room[:0], before...), encoded...), after...))
}

func (h *Machine) internHolders(encoded []byte) holders {
	s, known := h.holderSets[string(encoded)]
	if !known {
		if h.holderSets == nil || len(h.holderSets) == mostInterned {
			h.holderSets = map[string]holders{}
		}
		s = holders(encoded)
		h.holderSets[string(s)] = s
	}
	return s
}

// Holds reports whether a process holds an object.
func (h *Machine) Holds(process uint32, id uint64) bool {
	o := h.find(id)
	return o != nil && o.holders.has(process)
}

// HasLeftItsMaker reports whether the maker of an object has ever let go of it or has retired, and so lacks its tokens.
func (h *Machine) HasLeftItsMaker(id uint64) bool {
	o := h.find(id)
	maker := h.live(protocol.Maker(id))
	return o == nil || o.leftMaker || maker != nil && maker.retired
}
