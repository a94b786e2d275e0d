package journal

import (
	"crypto/sha256"
	"iter"
)

// sentinelValue names the Value record of a call of errors.Is. It holds a Sentinel, and then 1 for a match.
const sentinelValue = "tested for error"

// A Sentinel is the digest of an error's type and text.
type Sentinel [8]byte

// SentinelOf returns the Sentinel of an entry of fault.Trace.Chain.
func SentinelOf(identity string) Sentinel {
	sum := sha256.Sum256([]byte(identity))
	return Sentinel(sum[:])
}

// Record returns the record of a test for the sentinel. It replaces the earlier ones.
func (s Sentinel) Record(matched bool) *Record {
	return &Record{Kind: Value, Name: sentinelValue, Input: append(s[:], flagIf(1, matched))}
}

// SentinelTests returns the recorded tests in their order, each with whether it has matched.
func (h *History) SentinelTests() iter.Seq2[Sentinel, bool] {
	return func(yield func(Sentinel, bool) bool) {
		const size = len(Sentinel{})
		for _, v := range h.values[sentinelValue] {
			if len(v) > size && !yield(Sentinel(v), v[size] == 1) {
				return
			}
		}
	}
}
