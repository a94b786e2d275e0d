package tasks

import (
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// ledgerProgressInterval is the least time between two rounds of operations with progress. All attempts of a
// queue share them.
const ledgerProgressInterval = 200 * time.Millisecond

// leaseProgress is the progress of an attempt.
type leaseProgress struct {
	wire.Progress
	lease taskqueue.Lease
}

// progressList holds encoded progress that travels as one operation.
type progressList struct{ counts, checkpoints []byte }

// with returns the list with one more element.
func (l progressList) with(p leaseProgress) progressList {
	if p.Counted {
		l.counts = taskqueue.AppendProgress(l.counts, p.lease, p.Done, p.Total)
	}
	if p.Value != "" {
		l.checkpoints = taskqueue.AppendCheckpoint(l.checkpoints, p.lease, p.Value)
	}
	return l
}

func (l progressList) size() int { return len(l.counts) + len(l.checkpoints) }

func (l progressList) op() proto.Op {
	return proto.Op{Verb: proto.VerbTaskProgress, Key: l.checkpoints, Val: l.counts}
}

// progressRoute implements Reporter.
func (a *durableAttempt) progressRoute(*Attempt) runner.ProgressRoute {
	return runner.ProgressRoute{Resumed: a.resumed, Sink: a}
}

// SendProgress implements runner.ProgressSink.
func (a *durableAttempt) SendProgress(p wire.Progress) {
	if a.sealer != nil && p.Value != "" {
		p.Value = string(a.sealer.Seal([]byte(p.Value), seal.Status(a.id)))
	}

	q := a.holder.q
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.leases[a.lease.Number] != a {
		return
	}

	q.progress[a.lease.Number] = leaseProgress{p, a.lease}
	if q.progressArmed {
		return
	}
	q.progressArmed = true
	if q.progressTimer == nil {
		q.progressTimer = time.AfterFunc(0, q.sendProgress)
	} else {
		q.progressTimer.Reset(0)
	}
}

// sendProgress sends the unsent progress, if there is any, and then sets its timer again.
func (q *ledgerQueue) sendProgress() {
	q.mu.Lock()
	defer q.unlock()
	if len(q.progress) == 0 || q.exec.Session() == 0 || q.exec.Context().Err() != nil {
		q.progressArmed = false
		return
	}

	var list progressList
	for i, number := range slices.Sorted(maps.Keys(q.progress)) {
		if list = list.with(q.progress[number]); list.size() >= maxOpBytes || i == len(q.progress)-1 {
			q.exec.Send(list.op())
			list = progressList{}
		}
	}
	clear(q.progress)
	q.progressTimer.Reset(ledgerProgressInterval)
}
