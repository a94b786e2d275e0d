package member

// This file adds what members count for "go test -cover" to the counters of home.
//
// Each process has its own counters. As shared variables they would lose concurrent increments, move a
// token at every call in atomic mode, and make each statement an effect. Every commit of a member says
// how its counters have grown, so home has the counts of all that is ordered before its report.
//
// The counters of a function follow a header, which the function writes whenever it is called. A header
// is the same in all processes, and must not be added up.

import (
	"internal/distgear/diff"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

const (
	// coverHeader is the number of words in a header. The first is the number of counters that follow.
	coverHeader = 3

	// coverChunk is the number of words that are compared at once.
	coverChunk = 128
)

// A coverageCounts has copies of all words of runtime.DGCoverCounters, or none before their first use.
type coverageCounts struct {
	sent []uint32 // in a member: the words as of its last commit

	// At home.
	latest []uint32 // what some member has sent last
	growth []uint32 // the sum over all members since the last MergeCoverage
}

var coverage coverageCounts

// encode adds a member's new counts to the draft. It follows the comparison of memory, which may
// find that a goroutine has released others.
func (c *coverageCounts) encode() {
	words := runtime.DGCoverCounters()
	if len(words) == 0 || !inMember {
		return
	}
	if c.sent == nil {
		c.sent = make([]uint32, len(words))
	}

	// Goroutines go on counting. Read backwards, no counter is seen without its header.
	var changes protocol.Writer
	for high := len(words); high > 0; high -= coverChunk {
		low := max(high-coverChunk, 0)
		if diff.Equal(unsafe.Pointer(&words[low]), unsafe.Pointer(&c.sent[low]), 4*uintptr(high-low)) {
			continue
		}
		for i := high - 1; i >= low; i-- {
			if now := atomic.Load(&words[i]); now != c.sent[i] {
				changes.Uint(uint64(i))
				changes.Uint(uint64(now))
				changes.Uint(uint64(now - c.sent[i]))
				c.sent[i] = now
			}
		}
	}

	if len(changes) > 0 {
		beginNote(ofCoverage).Bytes(changes)
		endNoteTo(&draft.memory, protocol.Home)
	}
}

// apply keeps the counts apart. Home's goroutines need not count atomically, so one of them
// could overwrite an addition to the counter itself.
func (c *coverageCounts) apply(changes []byte) {
	if c.latest == nil {
		size := len(runtime.DGCoverCounters())
		c.latest, c.growth = make([]uint32, size), make([]uint32, size)
	}

	for r := (protocol.Reader{Rest: changes}); len(r.Rest) > 0 && !r.Failed; {
		i := r.Uint()
		c.latest[i] = uint32(r.Uint())
		c.growth[i] += uint32(r.Uint())
	}
}

// MergeCoverage precedes each use that Go makes of the counters. In the mode set a counter may then
// exceed 1, which Go's tools take for 1.
func (upperHalf) MergeCoverage() {
	lock()
	defer unlock()

	words := runtime.DGCoverCounters()
	for i := 0; i < len(coverage.latest); {
		if coverage.latest[i] == 0 {
			i++ // padding, or a function that no member has called
			continue
		}

		first := i + coverHeader
		end := min(first+int(coverage.latest[i]), len(words))
		for ; i < end; i++ {
			if i >= first {
				atomic.Xadd(&words[i], int32(coverage.growth[i]))
			} else if coverage.latest[i] != 0 {
				atomic.Store(&words[i], coverage.latest[i])
			}
		}
	}
	clear(coverage.growth)
}
