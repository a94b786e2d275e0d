package proto

import "math"

// Resizes reports whether an object of this kind can change from one parameter to another, from LevelDeploys on.
//
// A queue cannot gain or lose its bound. A program that only takes might well pass 0, and would lift the
// bound for all others.
func (k Kind) Resizes(from, to uint64) bool {
	return (k == KindQueue || k == KindSemaphore) && min(from, to) > 0 && max(from, to) <= math.MaxInt64
}

// OwnSize is the Key of the answer to a VerbOpen that is refused because the same session has the object
// open with another size.
const OwnSize = "own size"
