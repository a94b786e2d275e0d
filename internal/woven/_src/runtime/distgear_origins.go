package runtime

// This file tells the goroutines of a copy that wait for work by their nature from those that serve a request. Only the
// latter can hang at a receive: see member/abandoned_channels.go.

// A dgOrigin is a part of g.
type dgOrigin uint8

const (
	dgOfStartUp  dgOrigin = iota + 1 // the copy has started it before its join
	dgOfPastLoop                     // it takes the place of a dead copy's goroutine, or such a one has started it
)

// dgOriginOfChild does not pass dgOfStartUp on, since an accept loop has that.
func (gp *g) dgOriginOfChild() dgOrigin {
	switch {
	case gp.dg.origin == dgOfPastLoop:
		return dgOfPastLoop
	case DGAwaitsJoin.Load():
		return dgOfStartUp
	}
	return 0
}

// DGNoteRestart precedes the function of a dead copy's goroutine, which the calling goroutine runs again.
func DGNoteRestart() { getg().dg.origin = dgOfPastLoop }

// DGMayIdle reports whether the goroutine is one of start-up, or goes on for one of a dead copy.
func DGMayIdle() bool { return getg().dg.origin != 0 }
