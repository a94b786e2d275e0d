package tasks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// MemberKind returns the kind by which a node announces that it works for an executor.
func MemberKind(name string) string { return "executor:" + name }

// remoteNode is one life of another node that works or has worked for the executor. FastQueue.mu
// guards it.
type remoteNode struct {
	f       *FastQueue
	id      transport.ID
	name    string
	version uint64                 // of its offers
	workers map[uint64]*fastWorker // by their number at that node
	polling bool                   // a poll is unanswered; the node answers when its offers change
	suspect bool                   // the node has been silent for a while, and gets no new tasks
}

// discoverRemotes polls the members that work for the executor, and notes which are suspect.
func (f *FastQueue) discoverRemotes() {
	if f.node.Links == nil {
		return
	}

	f.mu.Lock()
	for _, m := range f.node.MembersHandling(MemberKind(f.name)) {
		id := transport.ID(m.Life)
		if id == f.node.Links.ID() || !f.node.MaySendTo(m) {
			continue
		}
		n := f.remotes[id]
		if n == nil {
			n = &remoteNode{f: f, id: id, name: m.Name, workers: map[uint64]*fastWorker{}}
			f.remotes[id] = n
		}
		n.pollOffers()
	}

	for _, m := range f.node.LiveMembers() {
		if n := f.remotes[transport.ID(m.Life)]; n != nil && n.suspect != (m.State == members.Suspect) {
			n.suspect = !n.suspect
			stateOf(f).Advance(f.now())
			for _, w := range n.workers {
				w.updateOffer()
			}
		}
	}
	f.unlock()
}

// pollOffers asks the node for offers that are newer than the known version.
func (n *remoteNode) pollOffers() {
	if n.polling {
		return
	}

	c := wire.Command{Kind: KindOffer + n.f.name, Input: appendPoll(nil, n.version)}
	_, err := n.f.node.Links.Start(n.id, &c, 0, n)
	n.polling = err == nil // after an error, the next change of membership polls again
}

// Report implements transport.Receiver. It handles the answer to pollOffers.
func (n *remoteNode) Report(rep wire.Report) {
	f := n.f
	f.mu.Lock()
	defer f.unlock()
	if rep.Late || f.remotes[n.id] != n {
		return // the node was considered lost meanwhile
	}

	n.polling = false
	if rep.Outcome == wire.Unknown {
		f.loseRemote(n)
		return
	}

	answer, err := parsePollAnswer(rep.Payload)
	if rep.Outcome != wire.OK || err != nil {
		answer = pollAnswer{} // the node leaves and has no workers
	}
	offers := answer.offers

	stateOf(f).Advance(f.now())
	for number, w := range n.workers {
		if _, ok := offers[number]; !ok {
			// The worker gives back its waiting attempts and reports the running ones by itself.
			w.offer = emptyOffer()
			stateOf(f).SetOffer(&f.out, w.session, emptyOffer())
		}
	}

	for number, o := range offers {
		w := n.workers[number]
		if w == nil {
			f.lastSession++
			w = &fastWorker{f: f, session: f.lastSession, remote: n, prefix: TaskPrefix(f.name, number), kinds: map[string]string{}}
			n.workers[number], f.workers[w.session] = w, w
		}
		w.offer = o
		w.setConditions(answer.conditions[number])
		w.updateOffer()
	}

	if rep.Outcome == wire.OK && err == nil {
		n.version = answer.version
		n.pollOffers()
	}
}

// setConditions passes the conditions of a remote worker's attempts to the machine. Attempts that are not among
// them are Busy, unless they were set aside.
func (w *fastWorker) setConditions(now []taskqueue.LeaseCondition) {
	listed := make(map[taskqueue.Lease]bool, len(now))
	for _, c := range now {
		listed[c.Lease] = true
		stateOf(w.f).SetCondition(w.session, c)
	}
	for _, c := range w.conditions {
		if !listed[c.Lease] {
			stateOf(w.f).SetCondition(w.session, taskqueue.LeaseCondition{Lease: c.Lease})
		}
	}
	w.conditions = now
}

// loseRemote removes a lost node. Its leases are lost with it.
func (f *FastQueue) loseRemote(n *remoteNode) {
	if f.remotes[n.id] != n {
		return
	}

	delete(f.remotes, n.id)
	stateOf(f).Advance(f.now())
	for _, w := range n.workers {
		// The machine takes a worker without slots for one that has stopped in order, and blames no task. But it is this
		// queue that has withdrawn the slots of a suspect node.
		o := emptyOffer()
		o.Slots = w.offer.Slots
		stateOf(f).SetOffer(&f.out, w.session, o)
	}
	for _, w := range n.workers {
		delete(f.workers, w.session)
		stateOf(f).ExpireSession(&f.out, w.session, n.name)
	}

	if f.dropped { // its tasks will not be run again
		f.dropUnstarted(fmt.Errorf("%w: a worker was lost while this node ended: %w", fault.ErrUnknown, f.closedErr))
	}
}

// remoteAttempt is an attempt at a worker of another node. FastQueue.mu guards it.
type remoteAttempt struct {
	worker   *fastWorker
	job      *Job
	lease    taskqueue.Lease
	ref      transport.Ref
	sent     bool
	recalled bool
	input    wire.Ref // its input in the object store; zero: none

	recallTimer *time.Timer // repeats the recall; nil before the recall and after the report
}

// sendAttempt sends a leased task to a remote worker.
func (w *fastWorker) sendAttempt(j *Job, l taskqueue.Lease) {
	f := w.f
	a := &remoteAttempt{worker: w, job: j, lease: l}
	if j.spec.Size > wire.MaxPayload { // too large to encode with mu held
		a.storeInput()
		return
	}

	header := a.appendHeader(f.scratch[:0])
	begin := len(header)
	input, err := j.body.AppendInput(header)
	if err != nil {
		a.fail(fmt.Errorf("%w: input of %s: %w", fault.ErrInvalid, j.spec.Kind, err))
		return
	}
	if len(input)-begin > wire.MaxPayload {
		a.storeInput()
		return
	}

	if cap(input) <= 64<<10 {
		f.scratch = input[:0]
	}
	a.start(input)
}

// appendHeader appends what precedes the input in the attempt's command.
func (a *remoteAttempt) appendHeader(b []byte) []byte {
	return appendAttemptHeader(b, a.lease, a.job.task.Depth())
}

// fail reports that an attempt could not be sent.
func (a *remoteAttempt) fail(err error) {
	rep := fault.NeverRan(fault.CleanPermanent(err), 0)
	a.worker.f.applyReport(a.worker, a.job, a.lease, &rep, a.worker.f.node.Name, false)
}

// start sends the attempt as a command. input begins with its header.
func (a *remoteAttempt) start(input []byte) {
	w, j, l := a.worker, a.job, a.lease
	f := w.f
	kind := w.kinds[j.spec.Kind]
	if kind == "" {
		kind = w.prefix + j.spec.Kind
		w.kinds[j.spec.Kind] = kind
	}

	c := wire.Command{Kind: kind, Key: j.idempotencyKey(), Attempt: uint32(j.task.Attempts) + 1, Run: j.spec.Timeout, Input: input, Trace: j.traceContext(), Resumed: j.lastValue()}
	c.Ticket = wire.NewTicket("", j.spec.Key)
	var err error
	if a.ref, err = f.node.Links.Start(w.remote.id, &c, 0, a); err == nil {
		a.sent, j.remote = true, a
		return
	}

	j.remote = nil
	a.deleteInput()
	switch {
	case errors.Is(err, transport.ErrOverloaded):
		w.stall()
		stateOf(f).ReturnLeases(&f.out, w.session, []taskqueue.Lease{l})
	case errors.Is(err, transport.ErrOver), errors.Is(err, transport.ErrClosed): // the poll reports the loss
		stateOf(f).SetOffer(&f.out, w.session, emptyOffer())
		stateOf(f).ReturnLeases(&f.out, w.session, []taskqueue.Lease{l})
	default:
		a.fail(err)
	}
}

// Report implements transport.Receiver. It handles the outcome of the attempt.
func (a *remoteAttempt) Report(rep wire.Report) {
	f, j := a.worker.f, a.job
	f.mu.Lock()
	defer f.unlock()

	inputStored := a.input.Name != ""
	a.deleteInput()
	if j.remote == a {
		j.remote = nil
	}
	if a.recallTimer != nil {
		a.recallTimer.Stop()
		a.recallTimer = nil
	}

	switch {
	case rep.Outcome == wire.Unknown:
		f.loseRemote(a.worker.remote)
		return
	case rep.Late:
		f.deleteResult(&rep)
		return
	}

	if p := wire.TakeProgress(&rep); j.task.Epoch == a.lease.Epoch && j.task.State == taskqueue.Leased {
		j.takeRemoteProgress(p)
	}

	stateOf(f).Advance(f.now())
	if inputStored && rep.Outcome == wire.NeverRan && fault.TraceOf(rep.Error).Is(errValueGone) {
		rep = givenBackReport() // a hub that keeps its data in memory has restarted: store the input again
	}

	switch {
	case isGivenBack(&rep) && !a.recalled && !isGivenBackWithLeave(&rep): // the worker is closing, or its session has lapsed
		a.worker.stall()
	case a.worker.stalled:
		a.worker.resume()
	}

	if !f.applyReport(a.worker, j, a.lease, &rep, a.worker.remote.name, false) {
		f.deleteResult(&rep)
	}
}

// stallTime is how long a worker gets no tasks after it has refused one.
const stallTime = 50 * time.Millisecond

// stall leases nothing to a worker for a while.
func (w *fastWorker) stall() {
	if w.stalled {
		return
	}

	w.stalled = true
	w.updateOffer()
	time.AfterFunc(stallTime, func() {
		w.f.mu.Lock()
		defer w.f.unlock()
		if w.stalled && w.f.workers[w.session] == w {
			stateOf(w.f).Advance(w.f.now())
			w.resume()
		}
	})
}

func (w *fastWorker) resume() {
	w.stalled = false
	w.updateOffer()
}

// updateOffer passes a remote worker's offer to the machine. The offer is empty while the worker is
// stalled or its node is suspect.
func (w *fastWorker) updateOffer() {
	o := w.offer
	if w.stalled || w.remote.suspect {
		o = emptyOffer()
	}
	w.f.setOffer(w.session, o)
}

// recall is FastQueue.recall for a remote attempt.
func (a *remoteAttempt) recall() int {
	again := a.recalled
	a.recalled = true
	if !a.sent { // fastInputStore will notice
		a.job.remote = nil
		return a.worker.f.returnLease(a.worker, a.job, a.lease)
	}

	if !again {
		a.sendRecall(firstRecallPause)
	}
	return 0
}

// A recall has no answer, and may be lost with a connection. So it is repeated until the attempt is
// reported, after pauses that double from firstRecallPause to maxRecallPause.
const (
	firstRecallPause = time.Second
	maxRecallPause   = 8 * time.Second
)

// sendRecall sends the recall now, and again after pause. The worker ignores the recall of an attempt
// that has started.
func (a *remoteAttempt) sendRecall(pause time.Duration) {
	f := a.worker.f
	sendOneWay(f.node, a.worker.remote.id, KindRecall+f.name, AppendLease(nil, a.lease))

	a.recallTimer = time.AfterFunc(pause, func() {
		f.mu.Lock()
		defer f.unlock()
		if a.recallTimer != nil {
			a.sendRecall(min(2*pause, maxRecallPause))
		}
	})
}

func (a *remoteAttempt) cancel() {
	if a.sent {
		a.worker.f.node.Links.Cancel(a.worker.remote.id, a.ref)
	}
}

// sendOneWay sends a command that has no answer. It drops the command if the link is full.
func sendOneWay(node *nodeapi.Node, to transport.ID, kind string, input []byte) {
	now, cancel := context.WithCancel(context.Background())
	cancel() // so that Send does not wait
	_ = node.Links.Send(now, to, &wire.Command{Kind: kind, Input: input})
}

// handleProgress records the progress of a remote attempt.
func (f *FastQueue) handleProgress(in *transport.Inbound) {
	l, rest, err := ParseLease(in.Input)
	p, err2 := ParseProgress(rest)
	if err != nil || err2 != nil {
		return
	}

	f.mu.Lock()
	t := stateOf(f).FindNumber(l.Number)
	if t != nil && t.Epoch == l.Epoch && t.State == taskqueue.Leased { // else the report had the final progress
		t.Value().takeRemoteProgress(p)
	}
	f.mu.Unlock()
}

// takeRemoteProgress records the progress of the job's present attempt. It is called with FastQueue.mu held.
func (j *Job) takeRemoteProgress(p wire.Progress) {
	j.SendProgress(p)
	if p.Value != "" {
		j.task.ResetLosses()
	}
}

var (
	_ transport.Receiver = (*remoteNode)(nil)
	_ transport.Receiver = (*remoteAttempt)(nil)
)
