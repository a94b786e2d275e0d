package runs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// SignalQuery describes a wait for a signal.
type SignalQuery struct {
	Names   []string // at least one; the wait's deadline and failure are journaled under the first
	Replies bool     // the handler can reply to the signal

	// If Limited is set, the wait ends with ErrNoMessage after Within.
	Limited bool
	Within  time.Duration

	isApproval bool // the wait is a request, whose signal may have a number after the name: see awaitedSignals
}

// ErrNoMessage ends a wait whose SignalQuery.Within has passed.
var ErrNoMessage = errors.New(journal.NoMessage)

// Message is a signal that a run has taken.
type Message struct {
	Name  string
	Value []byte

	Replayed bool // an earlier owner has taken it

	ref journal.MessageRef // zero unless SignalQuery.Replies was set
}

// AwaitSignal waits for a signal of that name and returns its value. Each signal is taken once.
// AwaitSignal returns errors as Sleep does.
func (r *Run) AwaitSignal(ctx context.Context, name string) ([]byte, error) {
	m, err := r.AwaitMessage(ctx, SignalQuery{Names: []string{name}})
	return m.Value, err
}

// AwaitMessage waits for the oldest signal that has one of several names. It returns errors as Sleep does.
func (r *Run) AwaitMessage(ctx context.Context, q SignalQuery) (Message, error) {
	ds := r.durable
	if ds == nil {
		return Message{}, fmt.Errorf("%w: run %s is not durable: only those have signals and approvals", fault.ErrInvalid, r.id)
	}

	isCancelled := errors.Is(ctx.Err(), context.Canceled) // Err may call a drive's hook, which locks the run
	if err := ds.enterCall(ctx); err != nil {
		return Message{}, err
	}

	ds.replay.noteCall(trailSignal)
	in := ds.beginCall(ctx)
	in.noteNamed(journal.SignalValue, q.Names[0])
	ds.noteWaiter(in, q.Names)
	recorded := ds.claimSignal(ctx, in, &q)
	if ds.stopErr != nil {
		r.mu.Unlock()
		return Message{}, ds.cancelIfStopped()
	}

	// A wait that is over has its deadlines too, because they are recorded in the order of the waits.
	ds.lastActive = time.Now() // the call may not block: see removeWaiter
	w := &waiter{replies: q.Replies, branch: in, isCancelled: isCancelled}
	w.deadline, w.givesUp = ds.callDeadline(ctx, journal.SignalValue+q.Names[0], recorded == nil), ds.giveUpTime(&q, recorded == nil)
	if recorded == nil {
		ds.noteCallAt(newCall)
	} else {
		ds.noteCallAt(recorded.Begin)
	}

	w.names = append(w.nameSpace[:0], ds.awaitedSignals(&q, recorded == nil)...)
	if recorded == nil {
		ds.setCutoff(ctx, w, &q)
	}
	if m, over, err := ds.pollMessage(&q, w, recorded); over {
		ds.flush(time.Now())
		r.mu.Unlock()
		return m, ds.WatchError(err)
	}

	w.ready = make(chan struct{})
	ds.addWaiter(w)
	ds.flush(time.Now())
	r.mu.Unlock()
	err := ds.await(ctx, w, journal.NoSignal+q.Names[0])
	return w.message, ds.WatchError(err)
}

// claimSignal returns the recorded result of a wait, or nil if it has none. It may unlock the run temporarily.
//
// The records are filed by single names, so a later version of the handler may wait for further ones.
func (ds *durableState) claimSignal(ctx context.Context, in *branch, q *SignalQuery) *journal.SignalWait {
	if len(ds.past.Calls) == 0 {
		return nil
	}

	call := &blockedCall{kind: journal.SignalCall, accepts: func(c *journal.Call) bool {
		w := c.Signal
		if !ds.replay.lenient && !in.mayHave(c) {
			return false
		}
		if w.IsEmpty() {
			return q.Limited
		}
		return w.Err == nil || ds.couldHaveFailed(ctx, w.Err)
	}}
	for _, name := range q.Names {
		call.keys = append(call.keys, journal.SignalKey(name))
	}

	ds.notifyProgress()
	ds.replay.checkDisplaced(call.keys)
	if c := ds.replay.seek(call); c != nil && !c.IsOpenWait() {
		return c.Signal
	}
	return nil
}

// giveUpTime returns when SignalQuery.Within is over, by the hub's clock. That is the same instant for every
// owner. It is zero for a wait without a limit, or one that does not wait at all.
//
// A call that does not wait has a record too, without a time. A handler may compute Within from the clock, so that it is positive
// only in the first call. A replay that skipped the record would give it to the next wait.
//
// For mayMove, see callDeadline.
func (ds *durableState) giveUpTime(q *SignalQuery, mayMove bool) time.Time {
	if !q.Limited {
		return time.Time{}
	}

	call := journal.WithinPrefix + q.Names[0]
	v, recorded := ds.past.Value(journal.DeadlineValue + call)
	if !recorded || mayMove && ds.hasMoved(call) {
		if v = nil; q.Within > 0 {
			v = binary.AppendVarint(nil, durations.UnixNanos(ds.run.host.Clock().Add(q.Within)))
		}
		ds.journalDeadline(call, v, recorded)
	}

	if len(v) == 0 {
		return time.Time{}
	}
	ns, _ := binary.Varint(v)
	return time.Unix(0, ns)
}

// pollMessage returns the result of a wait that need not block, and reports whether there is one. recorded is the
// result that the journal has, or nil.
func (ds *durableState) pollMessage(q *SignalQuery, w *waiter, recorded *journal.SignalWait) (m Message, over bool, err error) {
	if recorded != nil {
		w.branch.endRecordedCall(recorded.End, string(recorded.Err) == lostWait)
		switch {
		case recorded.IsEmpty():
			return m, true, ErrNoMessage
		case recorded.Err != nil:
			return m, true, parseWaitError(recorded.Err)
		default:
			return Message{Name: recorded.Name, Value: recorded.Value, Replayed: true, ref: recorded.Ref}, true, nil
		}
	}

	if ds.rollbackBegun {
		w.branch.endCall(0)
		return m, true, errRollbackBegun
	}

	// The signal may have arrived before the call. In a race it waits for its turn, unless the call does not wait.
	polls := q.Limited && w.givesUp.IsZero()
	i := slices.IndexFunc(ds.Signals, func(s journal.Signal) bool { return slices.Contains(w.names, s.Name) })
	if i >= 0 && w.isInTime(&ds.Signals[i]) && w.branch.mayTakeSignal() && (w.branch == nil || polls) {
		s := ds.Signals[i]
		ds.Signals = slices.Delete(ds.Signals, i, i+1)
		return ds.takeSignal(&s, q.Replies, w.branch), true, nil
	}

	if !polls { // even if its time is over: see awaitRivals
		return m, false, nil
	}
	return m, true, ds.journalWaitError(w, journal.NoSignal+q.Names[0], ErrNoMessage)
}

// takeSignal journals that a signal was taken. The hub drops the signal when it stores the entry. The caller flushes.
func (ds *durableState) takeSignal(s *journal.Signal, replies bool, in *branch) Message {
	m := Message{Name: s.Name, Value: s.Value}
	if replies {
		m.ref = journal.MessageRef{Run: ds.RunNumber, Signal: s.Number}
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.MessageValue, Input: m.ref.Bytes()})
		talk := ds.ensureTalk()
		talk.Received = append(talk.Received, s.Number)
	}

	name := journaledName(s.Name)
	ds.past.EndWaits(name)
	ds.journalSignalResult(in, journal.SignalValue, name, s.Value)
	ds.takenSignals = append(ds.takenSignals, s.Number)
	return m
}

// Reply sends the answer to a message with the next entry, so that no caller sees a reply whose causes a later
// owner does not know. A message keeps its first reply. identity stands for value in all versions of the program.
func (r *Run) Reply(m *Message, value, identity []byte, failure error) error {
	report := wire.Report{Outcome: wire.OK, Over: true, Payload: value}
	if failure != nil {
		report, identity = fault.Report(failure), []byte(failure.Error())
	}
	digest := journal.DigestReply(identity)

	ds := r.durable
	r.mu.Lock()
	switch {
	case ds.stopErr != nil, ds.released, m.ref.Signal == 0, m.ref.Run != ds.RunNumber:
	case ds.past.HasReply(m.ref):
		ds.noteRepeatedReply(m, digest)
	default:
		ds.past.AddReply(m.ref)
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.ReplyValue + m.Name, Input: m.ref.Bytes()})
		ds.unit.Add(digest.Record(m.ref))
		talk := ds.ensureTalk()
		talk.Replies = append(talk.Replies, journal.Reply{Signal: m.ref.Signal, Report: report})
		ds.flush(time.Now())
	}
	r.mu.Unlock()
	return ds.cancelIfStopped()
}

// ensureTalk returns the Talk of the next entry.
func (ds *durableState) ensureTalk() *journal.Talk {
	if ds.talk == nil {
		ds.talk = &journal.Talk{}
	}
	return ds.talk
}

// Stopped returns why this node no longer works on a durable run, or nil.
func (r *Run) Stopped() error { return r.durable.cancelIfStopped() }
