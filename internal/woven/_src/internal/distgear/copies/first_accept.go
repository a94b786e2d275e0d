package copies

// This file chooses the moment at which a server joins, unless the user has named one.
//
// To join at the first Accept would be simpler. But after `go srv.ListenAndServe()` the main goroutine often loads defaults,
// and each copy would load them into the state of all. So that Accept waits until the rest of the start-up has come to rest:
// see runtime/distgear_startup.go. Nothing tells a slow start-up from an endless one, so the wait is bounded, and
// late_start.go reports what comes later.

import (
	"internal/distgear/member"
	"runtime"
)

const (
	// startUpPatience bounds the wait for start-up code that runs, and for a root.
	startUpPatience = 10_000 * millisecond

	// Start-up code that waits for a socket or the kernel may wait for ever. It gets replyPatience, and more as long as it
	// runs at least once in each longestGap.
	replyPatience = 1000 * millisecond
	longestGap    = 100 * millisecond

	startUpPoll = 2 * millisecond
)

// joinAfterStartUp waits for the start-up, and joins unless a root is missing then. If the caller is about to serve, a root
// that start-up has left nil is not missing: a request makes it. The function releases the lock while it waits.
func (c *copyState) joinAfterStartUp(serves bool) {
	if c.joining || c.joinPoint != "" || !c.listens {
		c.joinIfReady()
		return
	}

	lackedRoot := c.missingRoot() != nil
	isOver := c.awaitStartUp()
	switch {
	case c.joining:
		c.joinOnce()
	case c.missingRoot() == nil:
		// Start-up that has made a root meanwhile, and is still busy, will come to an Accept of its own.
		if isOver || !lackedRoot || c.dialsItself.Load() {
			c.joinOnce()
		}
	case isOver && serves && c.undeclaredRoot() == nil:
		for _, r := range c.roots {
			r.wasNil = !r.exists()
		}
		c.joinOnce()
	}
}

// awaitStartUp releases the lock while it waits, and reports whether the main goroutine has come to rest.
func (c *copyState) awaitStartUp() (isOver bool) {
	lackedRoot := c.missingRoot() != nil
	if !lackedRoot && acceptsAny(findingOfLateStart) {
		return false // the user wants what follows the first Accept to reach the state
	}

	began := runtime.DGNow()
	for ranAt := began; !c.joining; member.Sleep(startUpPoll) {
		// Start-up that waits for this very server cannot continue before the Accept.
		if c.dialsItself.Load() {
			return false
		}

		all, ofMain := runtime.DGSurveyStartUp()
		now := runtime.DGNow()
		if all == runtime.DGRuns {
			ranAt = now
		}

		isQuiet := all <= runtime.DGDozes || now > began+replyPatience && now > ranAt+longestGap
		switch {
		case all == runtime.DGRests, now > began+startUpPatience:
			return ofMain == runtime.DGRests
		case isQuiet && !lackedRoot, isQuiet && c.missingRoot() == nil && ofMain == runtime.DGRests:
			return ofMain == runtime.DGRests
		}
	}
	return false
}

// undeclaredRoot returns a root whose declaration the program has not reached, or nil.
func (c *copyState) undeclaredRoot() *root {
	for _, r := range c.roots {
		if r.address == nil {
			return r
		}
	}
	return nil
}

// NoteDialToItself follows a connection to one of the copy's own listeners before the join. It takes no lock.
func NoteDialToItself() { thisCopy.dialsItself.Store(true) }
