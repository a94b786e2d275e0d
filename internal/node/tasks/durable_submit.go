package tasks

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
)

// An operation takes no further tasks or reports once it has reached one of these limits.
const (
	maxOpTasks = 512
	maxOpBytes = 256 << 10
)

const (
	// maxSubmitsInFlight is how many operations with tasks may be unanswered: while one is written
	// to disk the next is on its way. More would make each smaller.
	maxSubmitsInFlight = 4
	// submitChunk is how many tasks of a call are encoded while earlier ones await acceptance.
	submitChunk = 4096
)

// The states of a durableEntry.
const (
	entryUnsent    uint8 = iota // in submitLane.unsent
	entrySent                   // not answered yet
	entryAccepted               // the ledger will report the task's end
	entryForgotten              // nobody waits for it any more
)

// durableEntry is a task that this node submits or watches. ledgerQueue.mu guards it.
type durableEntry struct {
	id        string
	job       *Job
	otherJobs []*Job              // other handles of the same task
	found     *taskqueue.Identity // of the task that Find has found; nil if the hub has not said
	input     []byte              // nil once the task is accepted
	sealedBy  sealed.KeyID        // the key of input, if any
	state     uint8
	submitted bool          // by this node
	generated bool          // the ID was not chosen by the caller
	wasSent   bool          // the ledger may have the task
	refuse    bool          // instead of waiting while the executor is full
	how       nesting       // with which it is submitted
	depth     uint8         // that its task is to have
	waiterKey string        // the task's key, if a task with that key waits for it
	cancelled bool          // Cancel was called
	abandoned error         // why the submitter has given up
	sub       *submission   // that waits for job to be accepted; nil once answered
	otherSubs []*submission // the same for otherJobs
}

func (e *durableEntry) eachJob(f func(*Job)) {
	f(e.job)
	for _, j := range e.otherJobs {
		f(j)
	}
}

// excludes reports whether a job is other work than the entry's task.
func (e *durableEntry) excludes(j *Job) bool {
	if e.submitted {
		return e.job.spec.Identity().Excludes(j.spec.Identity())
	}
	return e.found != nil && e.found.Excludes(j.spec.Identity())
}

// fitsOperationOf reports whether two entries agree in all that an operation says once for its tasks.
func (e *durableEntry) fitsOperationOf(first *durableEntry) bool {
	sameCaller := e.how == first.how && e.job.byWork == first.job.byWork
	return sameCaller && e.refuse == first.refuse && e.job.spec.FixedTimeout == first.job.spec.FixedTimeout
}

// submission is a caller's wait for tasks to be accepted or found.
type submission struct {
	finds      *durableEntry   // the entry that Find waits for
	shared     []*durableEntry // its entries that other submissions wait for too
	depth      uint8           // the nesting.depth of its tasks
	single     bool            // the refusal of its only task is its error
	unanswered int             // tasks without an answer
	accepted   int             // so many of the first tasks are accepted
	err        error           // why the others are not
	done       chan struct{}   // closed when unanswered is 0
	stream     *ledgerQueue    // set for a Stream: nobody waits, and refused tasks end with a *NotTaken
}

// recordAnswer counts one task as accepted, or as refused with err.
func (s *submission) recordAnswer(err error) {
	if err == nil {
		s.accepted++
	} else if s.err == nil || errors.Is(err, fault.ErrUnknown) {
		s.err = errors.Join(s.err, err)
	}

	if s.stream != nil {
		return
	}
	if s.unanswered--; s.unanswered == 0 {
		close(s.done)
	}
}

// addSubmission lets a further submission wait for the entry's answer.
func (e *durableEntry) addSubmission(s *submission) {
	e.otherSubs = append(e.otherSubs, s)
	for _, sub := range []*submission{e.sub, s} {
		if sub != nil && sub.stream == nil { // nobody waits for a stream
			sub.shared = append(sub.shared, e)
		}
	}
}

// answer notifies the entry's submissions that the task was accepted, or refused with err.
func (e *durableEntry) answer(err error) {
	if s := e.sub; s != nil {
		if s.stream != nil && err != nil {
			s.stream.failJob(e.job, &NotTaken{Err: err})
		}
		s.recordAnswer(err)
	}
	for _, s := range e.otherSubs {
		s.recordAnswer(err)
	}
	e.sub, e.otherSubs = nil, nil
}

// submitOp is an unanswered operation that submits tasks.
type submitOp struct {
	q         *ledgerQueue
	lane      *submitLane
	req       uint64
	waits     bool // for room
	abandoned bool
	entries   []*durableEntry
}

// Submit implements Queue.
func (d *DurableQueue) Submit(ctx context.Context, j *Job) error {
	_, err := d.submit(ctx, []*Job{j}, true)
	j.refused.Store(err != nil)
	return err
}

// SubmitAll implements Queue.
func (d *DurableQueue) SubmitAll(ctx context.Context, js []*Job) (int, error) {
	n, err := d.submit(ctx, js, false)
	markRefused(js[n:])
	return n, err
}

// submit submits jobs in chunks, and returns how many were accepted. It encodes each chunk while
// the previous one is on its way. For single see submission.
func (d *DurableQueue) submit(ctx context.Context, js []*Job, single bool) (accepted int, err error) {
	q := d.q
	if err := q.exec.Object().CheckWritable(ctx); err != nil {
		return 0, q.userError("submit", err)
	}

	var previous *submission
	for c := callerOf(ctx); len(js) > 0 && err == nil; {
		how := c.nestingIn(q, js[0])
		n := min(len(js), submitChunk)
		entries := make([]*durableEntry, 0, n)
		for _, j := range js[:n] {
			var e *durableEntry
			j.byWork = c.isWork
			if e, err = d.newEntry(ctx, j, how); err != nil {
				break
			}
			entries = append(entries, e)
		}

		s := &submission{depth: how.depth, single: single, unanswered: len(entries), done: make(chan struct{})}
		if len(entries) > 0 {
			if closedErr := d.enqueue(s, entries); closedErr != nil {
				err = closedErr
				break
			}
			c.addChildren(q, how, js[:len(entries)]...)
		}
		js = js[n:]

		if previous != nil {
			more, refusal := q.awaitSubmission(ctx, previous)
			accepted += more
			if refusal != nil && err == nil {
				err = refusal
			}
		}

		previous = nil
		switch {
		case len(entries) == 0:
		case err != nil:
			q.abandon(s, err)
			<-s.done
			accepted += s.accepted
		case d.refuseWhenFull || len(js) == 0:
			more, refusal := q.awaitSubmission(ctx, s)
			accepted, err = accepted+more, refusal
		default:
			previous = s
		}
	}
	return accepted, err
}

// Stream submits tasks one by one without waiting for the ledger to record each. Tasks that come
// while operations are in flight travel together in the next one.
type Stream struct {
	d   *DurableQueue
	sub submission
}

// Stream returns a new Stream. Its user calls Stop at the end.
func (d *DurableQueue) Stream() *Stream { return &Stream{d: d, sub: submission{stream: d.q}} }

// Submit queues j to be sent. If the ledger refuses it later, j and the tasks behind it end with a
// *NotTaken.
func (s *Stream) Submit(ctx context.Context, j *Job) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	e, err := s.d.newEntry(ctx, j, callerOf(ctx).nestingIn(s.d.q, j))
	if err != nil {
		return err
	}
	return s.d.enqueue(&s.sub, []*durableEntry{e})
}

// Stop takes back the tasks that the ledger has not accepted yet. It does not wait.
func (s *Stream) Stop() { s.d.q.abandon(&s.sub, context.Canceled) }

// newEntry encodes a job's input, stores it if it is large, and returns the job's entry.
func (d *DurableQueue) newEntry(ctx context.Context, j *Job, how nesting) (*durableEntry, error) {
	generated := j.ID() == ""
	if generated {
		j.SetID(d.q.newTaskID())
	}

	in, err := j.AppendInput(nil)
	if err != nil {
		return nil, err
	}
	in, key, err := sealInput(d.q.node, d.q.name, j.Kind(), in)
	if err != nil {
		return nil, err
	}
	if len(in) > maxInline {
		if err := d.q.node.Ledger.CheckUpload(ctx, d.q.name, j.ID(), len(in)); err != nil {
			return nil, &noRoomError{executor: d.q.name, reason: proto.NoMemoryReason}
		}
	}
	if in, err = storeIfLarge(ctx, d.q.node, d.q.name, j.ID(), "in", in); err != nil {
		return nil, err
	}

	e := &durableEntry{id: j.ID(), job: j, input: in, sealedBy: key, submitted: true, generated: generated, refuse: d.refuseWhenFull, how: how}
	if how.awaited {
		e.depth = how.depth
	}
	if how.sharesKey {
		e.waiterKey = j.spec.Key
	}
	return e, nil
}

// enqueue queues entries to be sent. A job whose ID has an entry already joins that entry.
func (d *DurableQueue) enqueue(s *submission, es []*durableEntry) error {
	q := d.q
	q.mu.Lock()
	defer q.unlock()
	if err := q.leftErr; err != nil {
		return err
	}
	if d.closed.Load() {
		return ErrShutdown
	}

	for _, e := range es {
		switch existing := q.entries[e.id]; {
		case existing == nil:
			e.sub = s
			q.entries[e.id] = e
			q.pending++
			q.lane(e.how.depth).unsent.push(e)
		case existing.excludes(e.job):
			q.rejectJob(s, e.job, fault.TaskConflict(e.id))
		default:
			e.job.SetProgress(existing.job.Progress())
			existing.otherJobs = append(existing.otherJobs, e.job)
			if existing.state == entryAccepted && existing.sub == nil {
				s.recordAnswer(nil)
			} else {
				existing.addSubmission(s)
			}
			if existing.deepen(e.depth, e.waiterKey) {
				q.sendDepths([]*durableEntry{existing})
			}
		}
	}

	q.flush()
	return nil
}

// rejectJob refuses one task without affecting the rest of its submission: the task counts as
// accepted, and its job fails. A single submission fails itself.
func (q *ledgerQueue) rejectJob(s *submission, j *Job, err error) {
	if s.stream != nil {
		err = &NotTaken{Err: err}
	}
	if s.single {
		s.recordAnswer(err)
		return
	}
	q.failJob(j, err)
	s.recordAnswer(nil)
}

// awaitSubmission waits until a submission is answered, and returns how many tasks were accepted.
// It abandons the submission when ctx ends. It is called without mu.
func (q *ledgerQueue) awaitSubmission(ctx context.Context, s *submission) (in int, err error) {
	if cause := q.awaitAnswers(ctx, s); cause != nil {
		q.abandon(s, cause)
		<-s.done
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return s.accepted, s.err
}

// awaitAnswers waits for s.done, or returns the cause of ctx. A task lends its slot only if it has to wait for room:
// a new parent would otherwise start during each round trip.
func (q *ledgerQueue) awaitAnswers(ctx context.Context, s *submission) error {
	a := callerOf(ctx).attempt
	if a == nil {
		return awaitPlainly(ctx, s.done)
	}

	q.mu.Lock()
	full, told := q.lane(s.depth).full, s.depth > 0
	q.mu.Unlock()
	if !told && s.finds == nil { // the ledger may not say when the submission waits
		defer a.beginWait(q)()
	}

	select {
	case <-s.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-full:
		a.awaitRoom(q)
		return await(ctx, q, s.done)
	}
}

// abandon takes back the tasks of a submission that are not accepted yet.
func (q *ledgerQueue) abandon(s *submission, why error) {
	q.mu.Lock()
	defer q.unlock()

	own := func(e *durableEntry) bool { return e.sub == s && len(e.otherSubs) == 0 }
	for _, lane := range q.lanes {
		for _, e := range lane.unsent.entries[lane.unsent.head:] {
			if e.state == entryUnsent && own(e) {
				q.drop(e, fmt.Errorf("task %s was not submitted: %w", e.id, why))
			}
		}
		for _, b := range slices.Backward(lane.inFlight) { // newest first, so that the accepted tasks stay a prefix
			q.abandonOp(b, own, why)
		}
	}

	if e := s.finds; e != nil && e.state == entryAccepted && own(e) {
		q.drop(e, why)
	}
	q.detachShared(s, why)
}

// abandonOp takes back the tasks of an unanswered operation that pick selects, if they wait for room.
func (q *ledgerQueue) abandonOp(b *submitOp, pick func(*durableEntry) bool, why error) {
	picked := false
	for _, e := range b.entries {
		if e.state == entrySent && pick(e) {
			e.abandoned, picked = fmt.Errorf("task %s was not submitted: gave up waiting for capacity: %w", e.id, why), true
		}
	}
	if picked && !b.abandoned {
		b.abandoned = true
		q.exec.Send(proto.Op{Verb: proto.VerbAbandon, A: b.req})
	}
}

// detachShared ends a submission's wait for the entries that it shares with other submissions.
// Their tasks cannot be taken back, so whether they will be accepted is unknown.
func (q *ledgerQueue) detachShared(s *submission, why error) {
	// A stand-in that nobody waits for takes the place of s, and gets the ledger's answer.
	detach := func(e *durableEntry) *submission {
		if s.finds != nil {
			s.recordAnswer(why)
		} else {
			s.recordAnswer(fmt.Errorf("%w: task %s may still be accepted, since another call has waited for it too: %w", fault.ErrUnknown, e.id, why))
		}
		return &submission{single: true, unanswered: 1, done: make(chan struct{})}
	}

	for _, e := range s.shared {
		if e.sub == s {
			e.sub = detach(e)
		}
		for i, other := range e.otherSubs {
			if other == s {
				e.otherSubs[i] = detach(e)
			}
		}
	}
}

// forget removes an entry without notifying anybody.
func (q *ledgerQueue) forget(e *durableEntry) {
	if e.state == entryForgotten {
		return
	}

	e.state, e.input = entryForgotten, nil
	if q.entries[e.id] == e {
		delete(q.entries, e.id)
	}
	if e.submitted {
		q.pending--
	}
}

// drop forgets an entry with an error. If the task was accepted its jobs fail; otherwise its
// submissions fail, and the jobs do not end.
func (q *ledgerQueue) drop(e *durableEntry, err error) {
	accepted := e.state == entryAccepted && e.sub == nil
	q.forget(e)
	if accepted {
		e.eachJob(func(j *Job) { q.failJob(j, err) })
	}
	e.answer(err)
}

// accept records that a task is in the ledger.
func (q *ledgerQueue) accept(e *durableEntry) {
	e.state, e.input = entryAccepted, nil
	e.answer(nil)
	if e.cancelled {
		q.sendCancel(e)
	}
}

// flushSubmissions sends unsent tasks, many in each operation.
func (q *ledgerQueue) flushSubmissions() {
	for _, lane := range slices.Backward(q.lanes) {
		q.flushLane(lane)
	}
}

func (q *ledgerQueue) flushLane(lane *submitLane) {
	for len(lane.inFlight) < maxSubmitsInFlight && lane.unsent.head < len(lane.unsent.entries) {
		b := &submitOp{q: q, lane: lane}
		var specs [2]Spec // the current and the previous one: a spec is encoded as their difference
		buf, refuse := q.buf[:0], false
		for len(b.entries) < maxOpTasks && len(buf) < maxOpBytes {
			e := lane.unsent.pop()
			if e == nil {
				break
			}
			if e.sub != nil && e.sub.err != nil { // an earlier task of its submission was refused
				q.drop(e, e.sub.err)
				continue
			}

			n := len(b.entries)
			alone := e.refuse && (e.sub == nil || e.sub.stream == nil) // keeps the accepted tasks a prefix
			if n > 0 && !e.fitsOperationOf(b.entries[0]) || alone && len(lane.inFlight) > 0 {
				lane.unsent.pushFront(e)
				break
			}
			refuse = e.refuse

			s := &specs[n%2]
			*s = e.job.Spec()
			s.ID = e.id
			requireKey(s, e.sealedBy)
			s.SetTrace(e.job.traceContext())
			if s.NotBefore != 0 {
				s.NotBefore++ // the ledger's time is rounded down
			}
			before := &specs[(n+1)%2]
			if n == 0 {
				before = nil
			}
			buf = taskqueue.AppendSpec(buf, s, before, e.input)
			b.entries = append(b.entries, e)
		}

		q.buf = buf[:0]
		if cap(buf) > 2*maxOpBytes {
			q.buf = nil
		}
		if len(b.entries) == 0 {
			return
		}

		op := proto.Op{Verb: proto.VerbTaskSubmit, Val: buf, A: proto.SubmitWatches, B: uint64(lane.depth)}
		op.Key = b.sums()
		if b.entries[0].how.awaited {
			op.A |= proto.SubmitAwaited
		}
		if b.entries[0].how.sharesKey {
			op.A |= proto.SubmitSharesKey
		}
		if b.entries[0].job.byWork {
			op.A |= proto.SubmitByWork
		}
		if b.entries[0].job.spec.FixedTimeout {
			op.A |= proto.SubmitFixesTimeout
		}
		if !refuse {
			op.A |= proto.SubmitWaits
		}
		if !slices.ContainsFunc(b.entries, func(e *durableEntry) bool { return !e.generated }) {
			op.A |= proto.SubmitGenerated
		}
		if !slices.ContainsFunc(b.entries, func(e *durableEntry) bool { return !e.generated || e.wasSent }) {
			op.A |= proto.SubmitFresh
		}
		req, err := q.exec.Start(b, op)
		if err != nil {
			lane.unsent.pushFront(b.entries...)
			q.retryIfOverloaded(err)
			return
		}

		b.req = req
		for _, e := range b.entries {
			e.state, e.wasSent = entrySent, true
		}
		lane.inFlight = append(lane.inFlight, b)
		q.sendDepths(b.deepened())
	}
}

// sums returns the list of the tasks' checksums, or nil if none has any.
func (b *submitOp) sums() (list []byte) {
	if !slices.ContainsFunc(b.entries, func(e *durableEntry) bool { return e.job.spec.Sums != "" }) {
		return nil
	}
	for _, e := range b.entries {
		list = taskqueue.AppendSums(list, e.job.spec.Sums)
	}
	return list
}

// deepened returns the tasks that have become awaited since they were submitted.
func (b *submitOp) deepened() (es []*durableEntry) {
	for _, e := range b.entries {
		if e.state != entryForgotten && e.depth > 0 && (!e.how.awaited || e.depth > e.how.depth || e.waiterKey != "" && !e.how.sharesKey) {
			es = append(es, e)
		}
	}
	return es
}

// Output implements ledger.Receiver.
func (b *submitOp) Output(o *proto.Output) bool {
	q := b.q
	q.mu.Lock()
	defer q.unlock()

	at := slices.Index(b.lane.inFlight, b)
	if at < 0 {
		return true
	}
	b.lane.setInFlight(slices.Delete(b.lane.inFlight, at, at+1))

	accepted := 0
	var why error
	switch o.Code {
	case machine.OK:
		accepted = len(b.entries)
	case machine.Refused:
		accepted, why = int(min(o.Num, uint64(len(b.entries)))), fmt.Errorf("%w: executor %q", ErrFull, q.name)
		if len(o.Val) > 0 {
			why = &noRoomError{executor: q.name, reason: string(o.Val)}
		}
	default:
		why = fmt.Errorf("%w: submitting to executor %q: the hub does not understand it; has it another version?", fault.ErrInvalid, q.name)
	}

	var again []*durableEntry
	for i, e := range b.entries {
		switch {
		case e.state != entrySent: // it has ended, or was refused by itself
		case i < accepted:
			q.accept(e)
		case o.Code == machine.Refused && e.abandoned != nil:
			q.drop(e, e.abandoned)
		case o.Code == machine.Refused && b.abandoned:
			e.state = entryUnsent
			again = append(again, e)
		default:
			q.drop(e, why)
		}
	}

	b.lane.unsent.pushFront(again...)
	q.sendDepths(b.deepened())
	q.flush()
	return true
}

// noRoomError is the ErrFull of a hub that cannot keep further ended tasks. Waiting for the executor's
// workers would not help, so the message does not advise it.
type noRoomError struct{ executor, reason string }

func (e *noRoomError) Error() string {
	return fmt.Sprintf("executor %q accepts no new task: %s", e.executor, e.reason)
}

func (e *noRoomError) Unwrap() []error { return []error{ErrFull, fault.ErrOverloaded} }

// Lost implements ledger.Receiver. ledgerQueue.handleLost queues the tasks again.
func (b *submitOp) Lost() {}

// handleRefusal fails a single task that the ledger has refused, for example for its ID.
func (q *ledgerQueue) handleRefusal(b []byte) error {
	id, why, err := taskqueue.ParseRefusal(b)
	e := q.entries[id]
	if err != nil || e == nil || e.state == entryForgotten {
		return err
	}

	if errors.Is(why, taskqueue.ErrConflict) {
		why = fault.TaskConflict(id)
	} else {
		why = fmt.Errorf("%w: task %q of executor %q", taskError(why), id, q.name)
	}
	accepted := e.state == entryAccepted
	subs, jobs := append([]*submission{e.sub}, e.otherSubs...), append([]*Job{e.job}, e.otherJobs...)
	e.sub, e.otherSubs = nil, nil
	q.forget(e)

	if accepted {
		for _, j := range jobs {
			q.failJob(j, why)
		}
		return nil
	}
	for i, s := range subs {
		if s != nil {
			q.rejectJob(s, jobs[i], why)
		}
	}
	return nil
}
