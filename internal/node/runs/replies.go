package runs

import (
	"fmt"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// Goroutines that wait for one signal may get each other's messages in a replay. Either way could have happened, until a
// caller has got a reply that shows which one did. So the journal keeps a digest of each reply, and the handler is stopped
// if it replies otherwise to a signal for which several goroutines wait. With one goroutine, a release may change its
// replies freely.

// sharedWaits has the waits for signals in a run that is resumed. Run.mu guards it.
type sharedWaits struct {
	byName map[string]*sharedWait
	any    bool // one of them isShared
}

type sharedWait struct {
	goroutine string            // the first that has waited
	isShared  bool              // another one has too
	changed   []*journal.Record // for the replies that differ from the recorded ones
}

func (s *sharedWaits) of(name string) *sharedWait {
	if s.byName == nil {
		s.byName = map[string]*sharedWait{}
	}
	if s.byName[name] == nil {
		s.byName[name] = &sharedWait{}
	}
	return s.byName[name]
}

// callerOf returns the goroutine that makes a call in a resumed run, and otherwise "". A branch of First stands for the
// goroutine that has begun the race. ds and in may be nil.
func (ds *durableState) callerOf(in *branch) string {
	switch {
	case ds == nil, !ds.resumed:
		return ""
	case in != nil:
		return in.caller
	}
	return goroutineID()
}

// noteWaiter notes that a goroutine waits for some signals.
func (ds *durableState) noteWaiter(in *branch, names []string) {
	goroutine := ds.callerOf(in)
	if goroutine == "" {
		return
	}

	for _, name := range names {
		w := ds.sharedWaits.of(name)
		if w.goroutine == "" {
			w.goroutine = goroutine
		} else if w.goroutine != goroutine {
			w.isShared, ds.sharedWaits.any = true, true
			ds.checkReplies(name)
		}
	}
}

// noteRepeatedReply compares a reply with the recorded one.
func (ds *durableState) noteRepeatedReply(m *Message, digest journal.ReplyDigest) {
	if m.Replayed && ds.past.RepeatReply(m.ref, digest) {
		w := ds.sharedWaits.of(m.Name)
		w.changed = append(w.changed, digest.Record(m.ref))
		ds.checkReplies(m.Name)
	}
}

// otherReply is part of the reason why checkReplies parks a run.
const otherReply = "several goroutines wait for one signal, and a message gets another reply than its caller has: "

// checkReplies stops the handler if goroutines seem to have swapped the messages of a name.
func (ds *durableState) checkReplies(name string) {
	w := ds.sharedWaits.of(name)
	switch {
	case !w.isShared, w.changed == nil, ds.stopErr != nil, ds.onlyEnds():
	case ds.isAdoptedFor(otherReply):
		for _, record := range w.changed {
			ds.unit.Add(record)
		}
		w.changed = nil
	case !ds.replay.surveyAgain(nil):
		text := fmt.Sprintf("the handler has another shape than the journal of run %s says: %s%s: receive it in one goroutine, "+
			"and pass the messages on; if only the reply has changed, adopt the run", ds.run.id, otherReply, name)
		_ = ds.parkForOtherVersion(journal.WithDoubt(text, "a goroutine may continue with the message of another"))
	}
}
