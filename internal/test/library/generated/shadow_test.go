package generated

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
)

// A shadow is a second replica of a hub's ledger. It gets the hub's entries, and must have the same digest, which
// covers the state and all outputs.
//
// After each comparison the replica writes a snapshot, in parts between entries. It is then replaced by a replica that
// is restored from the snapshot and catches up. So whatever a snapshot loses or distorts shows as a difference.
//
// Only the hub's state goroutine uses a shadow, until the hub has stopped.
type shadow struct {
	rng     *rand.Rand
	source  *fsm.State
	replica *fsm.State // nil until the first entry

	// Of the snapshot that the replica is writing.
	next  func(size int) (part []byte, last bool) // nil if there is none
	stop  func()
	parts [][]byte
	since []logEntry

	pause int // entries until the next comparison

	compared   int
	difference error // the first

	loses func(entry []byte) bool // plants a difference; may be nil
}

type logEntry struct {
	now   int64
	entry []byte
}

// follow begins anew with the state of a hub that starts.
func (s *shadow) follow(source *fsm.State) {
	s.close()
	s.source, s.replica = source, nil
	source.Observe(s.apply)
}

func (s *shadow) close() {
	if s.next != nil {
		s.stop()
	}
	s.next, s.parts, s.since = nil, nil, nil
}

func (s *shadow) apply(now int64, entry []byte) {
	switch {
	case s.difference != nil:
		return
	case s.replica == nil:
		s.copySource()
		return
	case s.loses != nil && s.loses(entry):
		return
	}

	e := logEntry{now, bytes.Clone(entry)}
	s.replica.Apply(e.now, e.entry)
	if s.next != nil {
		s.since = append(s.since, e)
		s.writePart()
	} else if s.pause--; s.pause < 0 && s.compare() {
		s.next, s.stop = s.replica.Snapshot()
	}
}

// copySource makes the first replica. The source may have been restored from a snapshot of the log.
func (s *shadow) copySource() {
	if s.source.Digest() == nil { // it also begins the sum of the outputs anew
		return
	}
	for s.next, s.stop = s.source.Snapshot(); s.next != nil; {
		s.writePart()
	}
}

// writePart continues the snapshot, and at its end replaces the replica.
func (s *shadow) writePart() {
	part, last := s.next(1 + s.rng.IntN(1024<<min(len(s.parts)/4, 10)))
	if s.parts = append(s.parts, bytes.Clone(part)); !last {
		return
	}

	defer s.close()
	s.replica = fsm.New(fsm.Config{Compared: true, Engine: &tabletest.Engine{}, Memory: 1}) // all waiting work is on disk
	if err := s.replica.Restore(slices.Values(s.parts)); err != nil {
		s.difference = fmt.Errorf("the snapshot cannot be restored: %w", err)
		return
	}
	for _, e := range s.since {
		s.replica.Apply(e.now, e.entry)
	}

	// A larger state is compared less often, so that the shadow takes a bounded share of the time.
	size := 0
	for _, part := range s.parts {
		size += len(part)
	}
	s.pause = s.rng.IntN(20 + size/2000)
}

// compare compares the digests, and reports whether the source had one.
func (s *shadow) compare() bool {
	want := s.source.Digest()
	if want == nil {
		return false
	}

	s.compared++
	for section, sum := range s.replica.Digest() {
		if sum != want[section] {
			s.difference = fmt.Errorf("at comparison %d, the shadow differs from the hub in %s", s.compared, section)
			return false
		}
	}
	return true
}
