package tasks

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// offerChanged sends the workers' new offer to the ledger.
func (q *ledgerQueue) offerChanged() {
	q.mu.Lock()
	for _, dw := range q.workers {
		if !dw.emptied && dw.w.isClosed() { // a node that leaves does not wait for removeWorker
			dw.emptied = true
			q.returnUnstarted(dw)
		}
	}
	q.offerSent = false
	q.flush()
	q.unlock()
}

// HandleCondition implements Reporter. The worker's watchers are notified next, and offerChanged sends the condition.
func (a *durableAttempt) HandleCondition(*Attempt) {
	q := a.holder.q
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.leases[a.lease.Number] == a {
		q.changed[a] = struct{}{}
	}
}

// flushOffer sends a changed offer, unless the previous one is unanswered.
func (q *ledgerQueue) flushOffer() {
	if q.offerSent || q.offerInFlight {
		return
	}

	keyLabels := q.node.Keys.Labels() // first, so that a change meanwhile leads to another offer
	changed := slices.SortedFunc(maps.Keys(q.changed), func(a, b *durableAttempt) int { return cmp.Compare(a.lease.Number, b.lease.Number) })
	news := taskqueue.WorkerNews{Parts: q.offers()}
	for _, a := range changed {
		news.Conditions = append(news.Conditions, taskqueue.LeaseCondition{Lease: a.lease, Condition: a.condition()})
	}

	op := proto.Op{Verb: proto.VerbWorkerOffer, Key: taskqueue.AppendWorkerNews(nil, &news)}
	if err := q.exec.Request(op, q.handleOfferAnswer); err != nil {
		q.retryIfOverloaded(err)
		return
	}
	q.offerSent, q.offerInFlight, q.keyLabels = true, true, keyLabels
	clear(q.changed)
}

// offers returns the offer of each worker.
func (q *ledgerQueue) offers() (parts []taskqueue.Part) {
	for _, dw := range q.workers {
		o := dw.w.offerToOthers()
		o.Labels = dw.withProgram(dw.withTimeoutLabels(q.node.WithKeyLabels(o.Labels)))
		if dw.refusesNested {
			o.NestedSlots = 0
		}
		parts = append(parts, taskqueue.Part{Number: dw.part, Offer: o})
	}
	return parts
}

// handleOfferAnswer sends the next offer, if it has changed meanwhile.
func (q *ledgerQueue) handleOfferAnswer(*proto.Output) {
	q.offerInFlight = false
	q.flush()
}

// findWorker returns the worker that the ledger has leased a task to, or nil if it is gone.
func (q *ledgerQueue) findWorker(part uint32) *durableWorker {
	for _, dw := range q.workers {
		if dw.part == part {
			return dw
		}
	}
	return nil
}

// deepen implements nestingQueue.
func (q *ledgerQueue) deepen(js []*Job, depth uint8, key string) {
	q.mu.Lock()
	defer q.unlock()
	q.deepenLocked(js, depth, key)
}

func (q *ledgerQueue) deepenLocked(js []*Job, depth uint8, key string) {
	var sent []*durableEntry
	for _, j := range js {
		if e := q.entries[j.ID()]; e != nil && e.deepen(depth, key) && e.state != entryUnsent {
			sent = append(sent, e)
		}
	}
	q.sendDepths(sent)
}

// deepen records that a task with a key waits for the entry's task, and reports whether the ledger must know.
func (e *durableEntry) deepen(depth uint8, key string) (isNews bool) {
	if known := e.job.spec.Kind != ""; known && e.job.spec.Key != key { // a job of Find has no spec
		key = ""
	}

	isNews = e.depth < depth || key != "" && key != e.waiterKey
	e.depth, e.waiterKey = max(e.depth, depth), cmp.Or(key, e.waiterKey)
	return isNews
}

// sendDepths tells the ledger the depths of tasks. It cannot find one that still waits for room, so the answer to
// a submission is followed by another call.
func (q *ledgerQueue) sendDepths(es []*durableEntry) {
	for len(es) > 0 {
		var ids []byte
		n := 0
		for ; n < len(es) && n < maxOpTasks && es[n].depth == es[0].depth && es[n].waiterKey == es[0].waiterKey; n++ {
			ids = taskqueue.AppendID(ids, es[n].id)
		}
		q.exec.Send(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TasksAwaited, B: uint64(es[0].depth), Key: []byte(es[0].waiterKey), Val: ids})
		es = es[n:]
	}
}

// withTimeoutLabels returns labels with the timeouts that the worker's actions set. It does not change its argument.
func (dw *durableWorker) withTimeoutLabels(labels map[string]string) map[string]string {
	all := make(map[string]string, len(labels)+len(dw.kinds))
	maps.Copy(all, labels)
	for kind, action := range dw.w.actions {
		if timeout, set := dw.q.node.TimeoutOf(action); set {
			name, value := taskqueue.TimeoutLabel(kind, durations.Millis32(timeout))
			all[name] = value
		}
	}
	return all
}
