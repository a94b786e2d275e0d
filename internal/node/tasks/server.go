package tasks

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// workerServer offers this node's workers of one executor to the FastQueues of other nodes.
//
// A queue polls for the offers and sends each attempt as a command, whose reply is the report. An
// attempt that cannot be parsed is refused; one for a worker that is gone is given back. Attempts
// end with the node that sent them: when its session is over, waiting ones are dropped and running
// ones cancelled.
//
// The handlers must not block. They run concurrently, so a recall may be handled before the attempt
// that was sent ahead of it. mu comes before Worker.mu.
type workerServer struct {
	node *nodeapi.Node
	name string

	mu         sync.Mutex
	workers    map[uint64]*Worker   // by number
	live       map[uint64]bool      // the lives of the members at the last change
	lastNumber uint64               // of a worker
	version    uint64               // of the offers
	polls      []*transport.Inbound // to be answered when the offers change

	fetching      map[*inboundAttempt]bool // attempts whose inputs are being fetched
	missedRecalls map[attemptID]bool       // recalls that found no waiting attempt; see enqueue
}

// attemptID identifies an attempt among those of all nodes.
type attemptID struct {
	origin uint64
	lease  taskqueue.Lease
}

// maxMissedRecalls bounds workerServer.missedRecalls. Most of its entries are never needed, because
// their attempts had started. The others are needed soon.
const maxMissedRecalls = 1024

type workerServerKey string

func workerServerOf(node *nodeapi.Node, name string) *workerServer {
	return node.Value(workerServerKey(name), func() any {
		s := &workerServer{node: node, name: name, workers: map[uint64]*Worker{}, version: 1, fetching: map[*inboundAttempt]bool{}}
		s.live, s.missedRecalls = s.liveNodes(), map[attemptID]bool{}
		node.SetRawHandler(KindOffer+name, s.handlePoll)
		node.SetRawHandler(KindRecall+name, s.handleRecall)
		node.SetRawHandler("_task", refuseAttempt) // the fallback, for workers that are gone
		node.AddListener(s)
		return s
	}).(*workerServer) //nolint:forcetypeassert // it is ours
}

// refuseAttempt gives an attempt back because its worker is gone.
func refuseAttempt(in *transport.Inbound) {
	in.Reply(givenBackReport())
	in.Free()
}

// OfferWorker offers a worker of an executor to the queues of other nodes, until leave is called.
// It does nothing on a node that is alone.
func OfferWorker(node *nodeapi.Node, executor string, w *Worker) (leave func()) {
	if node.Links == nil {
		return func() {}
	}
	return workerServerOf(node, executor).addWorker(w)
}

func (s *workerServer) addWorker(w *Worker) (leave func()) {
	kinds := w.Offer().Kinds
	s.mu.Lock()
	s.lastNumber++
	number := s.lastNumber
	s.workers[number] = w
	s.mu.Unlock()

	for _, kind := range kinds {
		s.node.SetRawHandler(TaskPrefix(s.name, number)+kind, s.attemptHandler(w, kind))
	}
	stop := w.OnOfferChange(s.offersChanged)
	s.offersChanged()
	if s.node.AddOffer(MemberKind(s.name)) {
		s.node.AnnounceKinds()
	}

	return func() {
		stop()
		s.mu.Lock()
		delete(s.workers, number)
		s.mu.Unlock()
		s.offersChanged()

		for _, kind := range kinds {
			s.node.SetRawHandler(TaskPrefix(s.name, number)+kind, nil)
		}
		if s.node.RemoveOffer(MemberKind(s.name)) {
			s.node.AnnounceKinds()
		}
	}
}

// attemptHandler returns the handler that enqueues the attempts of one action at a worker.
func (s *workerServer) attemptHandler(w *Worker, kind string) func(*transport.Inbound) {
	return func(in *transport.Inbound) {
		l, depth, input, err := parseAttemptHeader(in.Input)
		if err != nil {
			in.Reply(fault.NeverRan(fault.CleanPermanent(fmt.Errorf("%w: lease of a task: %w", fault.ErrInvalid, err)), 0))
			in.Free()
			return
		}

		x := &inboundAttempt{in: in, server: s}
		x.Attempt = Attempt{
			Context: in.Context, Kind: kind, Number: max(in.Attempt, 1), Timeout: in.Command.Run, From: in.FromName(), Input: input, Reporter: x,
		}
		x.SetLease(uint64(in.From()), l)
		x.CommandKey, x.depth = in.Key, depth
		x.setTrace(in.Trace)

		if ref, ok := parseRef(input); ok {
			s.fetchAndEnqueue(w, x, ref)
		} else {
			s.enqueue(w, x)
		}
	}
}

// enqueue queues an attempt at a worker. It gives the attempt back if the worker is closed, or if
// the attempt's recall has come first: a cancelled task would otherwise wait for a free slot.
func (s *workerServer) enqueue(w *Worker, x *inboundAttempt) {
	id := attemptID{x.Origin(), x.Lease()}
	if !w.Enqueue(&x.Attempt) {
		x.giveBack()
		return
	}

	// A recall after this check finds the attempt in the queue.
	s.mu.Lock()
	recalled := s.missedRecalls[id]
	delete(s.missedRecalls, id)
	s.mu.Unlock()

	if recalled && w.Withdraw(&x.Attempt) {
		x.giveBack()
	}
}

// inboundAttempt is an attempt that the queue of another node has sent.
type inboundAttempt struct {
	Attempt

	in     *transport.Inbound
	server *workerServer
}

// HandleReport implements Reporter.
func (x *inboundAttempt) HandleReport(_ *Attempt, rep *wire.Report) {
	if rep.Outcome == wire.OK && len(rep.Payload) > wire.MaxPayload {
		x.server.node.Pool.Go(&inboundStore{x: x, payload: rep.Payload, held: x.server.node.Hold()})
		return
	}

	x.in.Reply(wire.WithProgress(*rep, x.Progress.Finish()))
	x.in.Free()
}

// HandleCondition implements Reporter. The worker's watchers are notified next, and the polls get the condition.
func (x *inboundAttempt) HandleCondition(*Attempt) {}

func (x *inboundAttempt) ownQueue() nestingQueue { return nil }

// giveBack reports that the attempt did not start and may be leased again.
func (x *inboundAttempt) giveBack() {
	rep := givenBackReport()
	x.HandleReport(&x.Attempt, &rep)
}

// handleRecall gives an attempt back unless it has started.
func (s *workerServer) handleRecall(in *transport.Inbound) {
	l, _, err := ParseLease(in.Input)
	if err != nil {
		return
	}

	s.mu.Lock()
	var a *Attempt
	for _, w := range s.workers {
		if a = w.WithdrawLease(uint64(in.From()), l); a != nil {
			break
		}
	}
	if a == nil {
		if len(s.missedRecalls) == maxMissedRecalls {
			clear(s.missedRecalls)
		}
		s.missedRecalls[attemptID{uint64(in.From()), l}] = true
	}
	s.mu.Unlock()

	if a != nil {
		rep := givenBackReport()
		a.Reporter.HandleReport(a, &rep)
	}
}

// handlePoll answers with the offers, or keeps the poll if its sender has their current version.
func (s *workerServer) handlePoll(in *transport.Inbound) {
	known := parsePoll(in.Input)
	s.mu.Lock()
	if known == s.version {
		s.polls = append(s.polls, in)
		s.mu.Unlock()
		return
	}

	b := s.answerLocked(in)
	s.mu.Unlock()
	in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: b})
}

// offersChanged begins a new version of the offers and answers the waiting polls.
func (s *workerServer) offersChanged() {
	s.mu.Lock()
	s.version++
	polls := s.polls
	s.polls = nil
	var bs [][]byte
	for _, in := range polls {
		bs = append(bs, s.answerLocked(in))
	}
	s.mu.Unlock()

	for i, in := range polls {
		in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: bs[i]})
	}
}

// answerLocked returns the answer to a poll.
func (s *workerServer) answerLocked(poll *transport.Inbound) []byte {
	answer := pollAnswer{version: s.version, offers: make(map[uint64]taskqueue.Offer, len(s.workers))}
	answer.conditions = map[uint64][]taskqueue.LeaseCondition{}

	for number, w := range s.workers {
		answer.offers[number], answer.conditions[number] = w.offerToOthers(), w.conditionsFor(uint64(poll.From()))
	}
	return answer.append()
}

// liveNodes returns the lives of all live members, including this node.
func (s *workerServer) liveNodes() map[uint64]bool {
	ms := s.node.LiveMembers()
	live := make(map[uint64]bool, len(ms))
	for _, m := range ms {
		live[m.Life] = true
	}
	return live
}

// Changed implements nodeapi.Listener. It drops the attempts of nodes that are gone.
func (s *workerServer) Changed() {
	s.mu.Lock()
	was := s.live
	s.live = s.liveNodes()
	var ws []*Worker
	for life := range was {
		if !s.live[life] {
			ws = slices.Collect(maps.Values(s.workers))
			break
		}
	}

	live := s.live
	orphaned := func(a *Attempt) bool { return was[a.Origin()] && !live[a.Origin()] }
	for x := range s.fetching {
		if orphaned(&x.Attempt) {
			x.Cancel(context.Canceled)
		}
	}
	s.mu.Unlock()

	for _, w := range ws {
		w.Drop(orphaned)
	}
}

// Leaving implements nodeapi.Listener. It closes the workers.
func (s *workerServer) Leaving() {
	s.mu.Lock()
	ws := make([]*Worker, 0, len(s.workers))
	for _, w := range s.workers {
		ws = append(ws, w)
	}
	s.mu.Unlock()

	for _, w := range ws {
		w.Close()
	}
}

// Left implements nodeapi.Listener. It refuses the waiting polls.
func (s *workerServer) Left() {
	s.mu.Lock()
	polls := s.polls
	s.polls = nil
	s.mu.Unlock()

	rep := givenBackReport()
	for _, in := range polls {
		in.Reply(rep)
	}
}

var _ nodeapi.Listener = (*workerServer)(nil)
