package trial

// This file has the copies compare their private memory: after they have begun to serve, and before they end.

import (
	"errors"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/program/witness"
)

// restAfterWork is how long a look waits after the last request, for the goroutines that finish its work.
const restAfterWork = 50 * time.Millisecond

// observed is what the looks have found. trial.mu guards it.
type observed struct {
	changes   []witness.Change
	lookError error // the first, unless the copy was told to end or has crashed
	hasLooked bool  // a copy has taken notes, and so had joined
}

// beginLooks has the copies take notes that have none yet, or with anew all. A standby refuses until it takes over.
func (t *trial) beginLooks(anew bool) {
	for _, l := range t.livesThatServe() {
		t.mu.Lock()
		eye, hasNotes := l.witness, l.hasNotes
		t.mu.Unlock()
		if hasNotes && !anew {
			continue
		}

		_, err := eye.Begin()
		t.update(func() { l.hasNotes, t.hasLooked = err == nil, t.hasLooked || err == nil })
		t.noteLook(l, nil, err)
	}
}

// whyBlind returns why the changes of the trial say nothing, or nil. All goroutines have ended.
func (t *trial) whyBlind() error {
	if t.lookError == nil && !t.hasLooked {
		return errors.New("no copy had joined the others; join: in distgear.yaml names the moment for that")
	}
	return t.lookError
}

// look returns what has changed in the copies since their notes, and adds that to the trial's changes.
func (t *trial) look() (changes []witness.Change) {
	for _, l := range t.livesThatServe() {
		t.mu.Lock()
		eye, hasNotes := l.witness, l.hasNotes
		t.mu.Unlock()
		if !hasNotes {
			continue
		}

		seen, err := eye.Compare()
		t.noteLook(l, seen.Changes, err)
		changes = witness.Merge(changes, seen.Changes)
	}
	return changes
}

// lookAtRest is look for the time after the command. It waits briefly for the clients of that to be gone.
func (t *trial) lookAtRest() []witness.Change {
	t.await(t.ctx, t.Brief, func() bool {
		return !slices.ContainsFunc(t.copies, func(l *life) bool { return len(l.work) > 0 })
	})
	t.await(t.ctx, restAfterWork, func() bool { return false })
	return t.look()
}

func (t *trial) noteLook(l *life, changes []witness.Change, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes = witness.Merge(t.changes, changes)

	isExpected := errors.Is(err, witness.ErrNotJoined) || t.ctx.Err() != nil || !l.takesClients() || isExiting(l.process.Pid)
	if t.lookError == nil && !isExpected {
		t.lookError = err
	}
}

func (t *trial) livesThatServe() []*life {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(t.copies), func(l *life) bool { return !l.takesClients() || l.witness == nil || l.process == nil })
}
