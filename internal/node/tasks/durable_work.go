package tasks

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// lapsePause is the interval at which a held task checks whether the node's session is valid again.
	lapsePause = 100 * time.Millisecond

	// maxReportsInFlight is how many operations with reports may be unanswered.
	maxReportsInFlight = 2
	// reportLinger is how long a report waits for others while the workers have more to do. A round
	// trip to the ledger for each report would cost as much as a short task. It is well below
	// prefetchTime.
	reportLinger = 20 * time.Millisecond
)

// durableWorker is a worker of this node as a ledgerQueue sees it.
type durableWorker struct {
	q             *ledgerQueue
	w             *Worker
	kinds         []string // that it offers
	program       string   // see programOf
	slots         int
	part          uint32 // see taskqueue.Part
	emptied       bool   // it is closed, and its unstarted attempts were given back
	refusesNested bool   // it is closed, and a task has failed here only because the node leaves
}

// durableAttempt is an attempt that the ledger has leased to this node.
type durableAttempt struct {
	Attempt

	holder   *durableWorker
	lease    taskqueue.Lease
	id, key  string // of the task
	resumed  string // the task's checkpoint when it was leased
	fetching bool   // the worker does not have it yet: it is paused, or its input has not arrived or is not open

	// These are set with the input.
	sealer    *seal.Key // of what it reports; nil: that is plain
	bringsKey bool      // the task is plain, so the ledger does not know of sealer

	stopAsked atomic.Bool // by the ledger
}

// reportList holds encoded reports that travel as one operation.
type reportList struct {
	n        int
	val      []byte
	progress progressList // unsent progress of these attempts; sent first, since ended tasks take none
	keys     []byte       // see proto.VerbTaskReport
}

// AddWorker implements Queue.
func (d *DurableQueue) AddWorker(w *Worker) (leave func(ctx context.Context)) {
	q := d.q
	o := w.Offer()
	dw := &durableWorker{q: q, w: w, kinds: o.Kinds, program: programOf(w), slots: max(o.Slots, 1)}
	stop := w.OnOfferChange(q.offerChanged)

	q.mu.Lock()
	q.lastPart++
	dw.part = q.lastPart
	q.workers = append(q.workers, dw)
	leaving := q.leaving
	q.node.Ledger.AddWorkers(+1)
	q.offerSent, q.withdrawing = false, false
	q.flush()
	q.unlock()
	if leaving {
		w.Close()
	}

	return func(ctx context.Context) {
		stop()
		q.removeWorker(ctx, dw)
	}
}

// removeWorker gives back a worker's waiting attempts. Then it waits, until ctx ends, for the
// running ones and for the ledger to confirm all reports and the smaller offer.
func (q *ledgerQueue) removeWorker(ctx context.Context, dw *durableWorker) {
	q.mu.Lock()
	q.workers = slices.DeleteFunc(slices.Clone(q.workers), func(x *durableWorker) bool { return x == dw })
	q.returnUnstarted(dw)
	q.offerSent = false
	q.flush()
	q.unlock()

	_ = dw.w.Await(ctx)

	q.mu.Lock()
	q.withdrawing = len(q.workers) == 0
	q.flushWithdrawal()
	settled := q.settled
	if settled == nil && !q.isSettled() {
		settled = make(chan struct{})
		q.settled = settled
	}
	q.unlock()
	if settled != nil {
		select {
		case <-settled:
		case <-ctx.Done():
		}
	}

	q.node.Ledger.AddWorkers(-1)
}

// returnUnstarted gives back a worker's attempts that wait for their input or for a slot.
func (q *ledgerQueue) returnUnstarted(dw *durableWorker) {
	for number, a := range q.leases {
		if a.holder == dw && (a.fetching || dw.w.Withdraw(&a.Attempt)) {
			delete(q.leases, number)
			q.returnLease(a.lease)
		}
	}
}

// isSettled reports whether all results are stored and the ledger has answered all reports and offers.
func (q *ledgerQueue) isSettled() bool {
	return q.uploads+q.reportsInFlight+len(q.reports) == 0 && !q.offerInFlight
}

// flushWithdrawal tells the ledger that the last worker is gone. The ledger then counts the node's
// leases as lost, and leases may be on their way until it has answered the empty offer.
func (q *ledgerQueue) flushWithdrawal() {
	if q.withdrawing && q.offerSent && q.isSettled() {
		q.withdrawing = false
		q.exec.Send(proto.Op{Verb: proto.VerbWorkerWithdraw})
	}
}

// dropLeases ends all leases of this node. It drops waiting attempts and cancels running ones,
// since other nodes may get their tasks.
func (q *ledgerQueue) dropLeases() {
	for _, a := range q.leases {
		if !a.holder.w.Withdraw(&a.Attempt) {
			a.Cancel(context.Canceled)
		}
	}

	clear(q.leases)
	clear(q.progress)
	clear(q.changed)
	q.releaseNode()
	q.reports, q.reportsInFlight, q.returned, q.offerInFlight, q.lingering = nil, 0, nil, false, false
}

// handleLease passes a task that the ledger has leased to this node to a worker.
func (q *ledgerQueue) handleLease(number uint64, b, placement []byte) error {
	g, err := taskqueue.ParseGrant(number, b)
	if err != nil {
		return err
	}

	if old := q.leases[number]; old != nil { // the ledger has revoked the earlier lease
		q.afterUnlock(nil, func(*Job) { old.Cancel(context.Canceled) })
		delete(q.leases, number)
	}

	part, depth := taskqueue.ParsePlacement(placement)
	dw := q.findWorker(part)
	if dw == nil || dw.w.isClosed() && depth == 0 || dw.refusesNested {
		q.returnLease(g.Lease)
		q.flush()
		return nil
	}

	a := &durableAttempt{holder: dw, lease: g.Lease, id: g.ID, key: g.Key, resumed: taskqueue.PlacedCheckpoint(placement)}
	a.Context, a.Kind, a.Number, a.Timeout, a.Reporter = &runner.Context{CommandKey: g.ID + ids.Mark(g.Sum)}, g.Kind, g.Attempt, g.Timeout, a
	a.depth = depth
	a.setTrace(g.Trace)
	q.leases[number] = a

	if ref, ok := wire.ParseRef(string(g.Input)); ok {
		a.fetching = true
		q.startTransfer(&durableFetch{q: q, ref: ref, done: func(in []byte, err error) { a.inputFetched(in, err) }})
		return nil
	}

	in, key := append([]byte(nil), g.Input...), q.node.SealingKey()
	if err := a.open(in, key); err != nil {
		q.afterUnlock(nil, func(*Job) { a.inputFetched(nil, err) })
	} else {
		q.enqueueAttempt(a)
	}
	return nil
}

// enqueueAttempt hands an attempt to its worker, or gives it back if the worker is closed.
func (q *ledgerQueue) enqueueAttempt(a *durableAttempt) {
	// Until the next heartbeat the worker would give the attempt back, and the hub would send it again at once.
	if !q.node.LeaseValid() {
		a.fetching = true
		time.AfterFunc(lapsePause, a.enqueueIfLeased)
		return
	}

	if !a.holder.w.Enqueue(&a.Attempt) {
		delete(q.leases, a.lease.Number)
		q.returnLease(a.lease)
		q.flush()
	}
}

// inputFetched enqueues an attempt whose large input has arrived, or fails it.
func (a *durableAttempt) inputFetched(in []byte, err error) {
	if err == nil {
		err = a.open(in, a.holder.q.node.SealingKey())
	}
	if err != nil {
		rep := fault.NeverRan(err, 0)
		a.HandleReport(nil, &rep)
		return
	}
	a.enqueueIfLeased()
}

// enqueueIfLeased enqueues an attempt that has waited outside its worker, unless its lease has ended meanwhile.
func (a *durableAttempt) enqueueIfLeased() {
	q := a.holder.q
	q.mu.Lock()
	if q.leases[a.lease.Number] == a {
		a.fetching = false
		q.enqueueAttempt(a)
	}
	q.unlock()
}

// handleRecall handles RecallLease, which asks for attempts back that have not started, and
// StopTask, which also cancels running ones.
func (q *ledgerQueue) handleRecall(code taskqueue.Code, b []byte) error {
	ls, err := taskqueue.ParseLeases(b)
	var kept []byte
	for _, l := range ls {
		a := q.leases[l.Number]
		if a != nil && a.lease == l && code == taskqueue.StopTask {
			a.stopAsked.Store(true)
		}

		switch {
		case a == nil || a.lease != l: // its report is on its way
		case code == taskqueue.StopTask && a.holder.w.Withdraw(&a.Attempt): // it did not start
			q.afterUnlock(nil, func(*Job) {
				rep := fault.NeverRan(fault.ErrCancelled, fault.Cancelled)
				a.HandleReport(nil, &rep)
			})
		case code == taskqueue.StopTask:
			a.Cancel(context.Canceled)
		case a.holder.w.Withdraw(&a.Attempt):
			delete(q.leases, l.Number)
			q.returnLease(l)
		default:
			kept = taskqueue.AppendLease(kept, l)
		}
	}

	if len(kept) > 0 {
		q.exec.Send(proto.Op{Verb: proto.VerbLeaseReturn, A: 1, Val: kept})
	}
	q.flush()
	return err
}

// returnLease queues a lease whose attempt did not start, for flush to give back.
func (q *ledgerQueue) returnLease(l taskqueue.Lease) {
	q.returned = taskqueue.AppendLease(q.returned, l)
}

// HandleReport implements Reporter.
func (a *durableAttempt) HandleReport(_ *Attempt, rep *wire.Report) {
	q := a.holder.q
	if rep.Outcome == wire.OK && len(rep.Payload) > maxInline {
		a.storeResult(slices.Clone(rep.Payload))
		return
	}

	r := a.ledgerReport(rep)
	switch {
	case isGivenBack(rep):
		a.queueReport(nil)
	case !a.wasCutByStop(rep):
		a.queueReport(&r)
	case rep.Outcome == wire.NeverRan || rep.Outcome == wire.Clean || q.node.IsIdempotent(a.holder.w.actions[a.Kind]):
		a.refuseNested()
		a.queueReport(nil) // that happens at each deploy, so it costs no attempt
	default:
		r.Outcome = taskqueue.Unknown // it is parked, as after a kill
		a.queueReport(&r)
	}
}

// refuseNested keeps a task that is given back from returning to its stopping worker at once, again and again.
func (a *durableAttempt) refuseNested() {
	q := a.holder.q
	q.mu.Lock()
	defer q.mu.Unlock()
	a.holder.refusesNested, q.offerSent = true, false
}

func (a *durableAttempt) ownQueue() nestingQueue { return a.holder.q }

// wasCutByStop reports whether an attempt has failed only because its worker stops or its node leaves.
func (a *durableAttempt) wasCutByStop(rep *wire.Report) bool {
	if rep.Error == nil || a.stopAsked.Load() {
		return false
	}
	return rep.Error.Flags&fault.Cancelled != 0 && a.holder.w.isClosed() || fault.TraceOf(rep.Error).Is(fault.ErrLeft) && a.holder.q.node.IsLeaving()
}

// storeResult stores a large result in the background and then queues its report. Until then the
// node must neither withdraw nor leave: the ledger would count the attempt as lost.
func (a *durableAttempt) storeResult(payload []byte) {
	q, l := a.holder.q, a.lease
	payload = a.sealer.Seal(payload, seal.Result(a.id))
	held := q.node.Hold()
	q.mu.Lock()
	q.uploads++
	q.mu.Unlock()

	q.startTransfer(&durableStore{q: q, id: a.id, epoch: l.Epoch, payload: payload, done: func(val []byte, err error) {
		r := taskqueue.Report[[]byte]{Lease: l, Outcome: taskqueue.OK, Val: val}
		if err != nil {
			failed := fault.Report(err) // the action has run, but its result is lost
			r = a.ledgerReport(&failed)
		}
		a.queueReport(&r)

		q.mu.Lock()
		q.uploads--
		q.flush()
		q.unlock()
		if held {
			q.node.Release()
		}
	}})
}

// ledgerReport converts a report to the ledger's form. It does not need mu.
func (a *durableAttempt) ledgerReport(rep *wire.Report) taskqueue.Report[[]byte] {
	at := seal.Result(a.id)
	r := taskqueue.Report[[]byte]{Lease: a.lease, Outcome: taskqueue.Outcome(rep.Outcome)}
	if len(rep.Payload) > 0 {
		r.Val = a.sealer.Seal(rep.Payload, at)
	}
	if e := rep.Error; e != nil {
		r.Permanent, r.RetryAfter, r.Message = e.Flags&fault.Permanent != 0, retryAfterMillis(e), a.sealer.SealText(e.Message)
		r.Snoozed = fault.IsSnooze(rep)
		r.Misfit = fault.IsMisfit(rep) // costs no attempt: the ledger gives the task to another worker, or parks it
		r.Val = appendFailure(a.holder.q.node.Name, a.sealer.SealError(clipStack(e), at))
	}
	return r
}

// queueReport ends the lease and queues its report to be sent. A nil r gives the lease back.
func (a *durableAttempt) queueReport(r *taskqueue.Report[[]byte]) {
	q := a.holder.q
	q.mu.Lock()
	defer q.unlock()
	if q.leases[a.lease.Number] != a {
		return // its session is over, or it was leased again
	}

	delete(q.leases, a.lease.Number)
	unsent, advanced := q.progress[a.lease.Number]
	delete(q.progress, a.lease.Number)
	delete(q.changed, a)

	if r == nil {
		if advanced { // the next attempt goes on from there
			q.exec.Send(progressList{}.with(unsent).op())
		}
		q.returnLease(a.lease)
		q.flush()
		return
	}

	if q.reportsInFlight+len(q.reports) == 0 {
		q.holdsNode = q.node.Hold()
	}

	n := len(q.reports)
	if n == 0 || q.reports[n-1].n == maxOpTasks || len(q.reports[n-1].val)+q.reports[n-1].progress.size() >= maxOpBytes {
		q.reports = append(q.reports, reportList{})
		n++
	}
	last := &q.reports[n-1]
	last.val = taskqueue.AppendReport(last.val, r)
	last.n++
	if a.bringsKey {
		last.keys = taskqueue.AppendCheckpoint(last.keys, a.lease, string(a.sealer.ID()))
	}
	if advanced {
		last.progress = last.progress.with(unsent)
	}

	// While attempts wait for a slot, more reports will follow soon.
	if len(q.leases) > q.totalSlots() && a.holder.w.hasQueued() && last.n < maxOpTasks && len(q.reports) == 1 {
		if !q.lingering {
			q.lingering = true
			if q.lingerTimer == nil {
				q.lingerTimer = time.AfterFunc(reportLinger, q.endLinger)
			} else {
				q.lingerTimer.Reset(reportLinger)
			}
		}
		return
	}
	q.lingering = false
	q.flush()
}

// totalSlots returns how many attempts the workers can run at once.
func (q *ledgerQueue) totalSlots() (n int) {
	for _, dw := range q.workers {
		n += dw.slots
	}
	return n
}

// endLinger sends the reports that were held back.
func (q *ledgerQueue) endLinger() {
	q.mu.Lock()
	q.lingering = false
	q.flush()
	q.unlock()
}

// flushReports sends returned leases and reports.
func (q *ledgerQueue) flushReports() {
	if len(q.returned) > 0 {
		q.exec.Send(proto.Op{Verb: proto.VerbLeaseReturn, Val: q.returned})
		q.returned = nil
	}

	for q.reportsInFlight < maxReportsInFlight && len(q.reports) > 0 && !q.lingering {
		if next := &q.reports[0]; next.progress.size() > 0 {
			if _, err := q.exec.Start(nil, next.progress.op()); err != nil {
				q.retryIfOverloaded(err)
				return
			}
			next.progress = progressList{}
		}

		op := proto.Op{Verb: proto.VerbTaskReport, Key: q.reports[0].keys, Val: q.reports[0].val}
		if err := q.exec.Request(op, q.handleReportAnswer); err != nil {
			q.retryIfOverloaded(err)
			return
		}
		q.reportsInFlight++
		q.reports = slices.Delete(q.reports, 0, 1)
	}
}

// handleReportAnswer records that the ledger has a list of reports. If the session is lost
// instead, the ledger either has the reports or treats their attempts as lost.
func (q *ledgerQueue) handleReportAnswer(*proto.Output) {
	if q.reportsInFlight--; q.reportsInFlight+len(q.reports) == 0 {
		q.releaseNode()
	}
	q.flush()
}

// releaseNode makes Leave stop waiting for the reports.
func (q *ledgerQueue) releaseNode() {
	if q.holdsNode {
		q.holdsNode = false
		q.node.Release()
	}
}

// maxFailure is how many bytes of a failure are kept in the ledger.
const maxFailure = 64 << 10

// clipStack returns an error whose stack fits into the ledger.
func clipStack(e *wire.Error) *wire.Error {
	if len(e.Stack) <= maxFailure {
		return e
	}
	clipped := *e
	clipped.Stack = fault.Clip(e.Stack)
	return &clipped
}

// appendFailure encodes a failure as a task's value: the node's name, then the error.
func appendFailure(node string, e *wire.Error) []byte {
	b := binary.AppendUvarint(nil, uint64(len(node)))
	return wire.AppendError(append(b, node...), e)
}

// FailureStack returns the stack of the panic that was a durable task's last failure, or "".
func FailureStack(t *TaskState) string {
	if _, e := parseFailure(t.Failure); e != nil {
		return e.Stack
	}
	return ""
}

// FailedPermanently reports whether the last failure of a task is marked as permanent, or cannot be read.
func FailedPermanently(t *TaskState) bool {
	node, e := parseFailure(t.Failure)
	return node == "" || e.Flags&fault.Permanent != 0
}

// parseFailure parses what appendFailure wrote.
func parseFailure(b []byte) (node string, e *wire.Error) {
	if n, k := binary.Uvarint(b); k > 0 && n <= uint64(len(b)-k) {
		node, b = string(b[k:k+int(n)]), b[k+int(n):]
		if e, err := wire.ParseError(b); err == nil {
			return node, e
		}
	}
	return "", &wire.Error{Message: "it failed, and what it said cannot be read"}
}
