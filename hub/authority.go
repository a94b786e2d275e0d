package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/programhub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// maxBatch is how many requests the loop handles before it publishes their changes and sends
	// their replies. It also limits the changes in one ledger entry.
	maxBatch = 256
	// maxBroadcast is the size in bytes at which a broadcast is split.
	maxBroadcast = 256 << 10
	// maxWitnesses is how many nodes at a time are asked for their views after the ledger was lost.
	maxWitnesses = 8
	// eventTimeout is how long the init event or the loss event may run.
	eventTimeout = 30 * time.Second
	// flushTimeout is how long an external NATS server may take to register a subscription.
	flushTimeout = 5 * time.Second
)

// authority decides who is a member, during one term of this hub. It starts from the roster in
// the ledger, so nodes do not notice a new term; they join again only if the ledger is another one.
//
// A decision takes these steps (decisions.go):
//
//  1. A request or a tick changes machine, and the changes are added to decided.
//  2. submitDecisions hands them to the ledger and moves them to inFlight.
//  3. The ledger calls confirm when the log has stored them.
//  4. publishChanges applies them to roster and broadcasts them.
//  5. The replies and events that waited for them in deferred are sent.
//
// So machine is ahead of the log, and roster never is. Replying straight from machine would show
// nodes a change that the next hub may not know.
//
// The goroutine of loop owns the membership state. Other goroutines reach it through inbox, post
// and the atomic fields. postMu and mu are leaf locks.
type authority struct {
	cfg        *Config
	term       *term
	prefix     string
	log        *slog.Logger
	conn       *broker.Conn
	formerNode uint64 // see Hub.formerNode
	noLedger   bool   // there is no ledger to keep a second hub away

	pool        *runner.Pool
	requests    *transport.Endpoint // serves transport.Hub, the address of whichever hub decides
	events      *transport.Endpoint // raises events; its ID is the number of the term
	unsubscribe func()              // ends the subscription to the view

	machine      *members.Machine
	roster       *members.Roster   // the members as stored in the log; nodes see only this
	decided      members.Decisions // not yet submitted to the ledger
	inFlight     []members.Changed // submitted, not yet stored
	deferred     []deferredAction
	retry        <-chan time.Time // fires when decided is submitted after a pause or a refusal; nil: at once
	warned       bool             // the refusal has been logged
	proofAskedAt int64            // when requestProof last submitted an entry, in ns after began
	submittedAt  time.Time        // when decisions were last submitted
	views        firstViews
	witnesses    int // nodes that were lately asked for their views

	began         time.Time
	storedVersion atomic.Uint64 // version of the last change that is in the log
	provedAt      atomic.Int64  // when the last stored round was cut, in ns after began
	waiting       atomic.Bool   // deferred is not empty
	confirmed     chan struct{} // size 1: signals that storedVersion or provedAt has changed

	inbox         chan *transport.Inbound
	contacted     map[uint64]bool          // lives that events has ever sent to
	logged        map[uint64]members.State // by life: the state that was logged last
	reports       map[uint64]nodeReport    // by life
	waits         waitGraph
	inspectLedger func(context.Context, ledger.Query) ledger.Inspection
	stopProgram   func(status.StopRequest) bool
	answerState   func(context.Context, status.StateRequest) status.StateAnswer
	transfers     *programhub.Transfers

	postMu sync.Mutex
	posts  []func()      // for the loop
	posted chan struct{} // size 1: signals that posts is not empty

	ctx        context.Context // of the goroutines
	cancel     context.CancelCauseFunc
	wg         sync.WaitGroup // loop
	background sync.WaitGroup // events and inspections; only loop starts them
	done       chan struct{}

	mu  sync.Mutex
	err error
}

// nodeReport is what a node has said about itself in its last beat.
type nodeReport struct {
	skew  int64 // how far its clock is ahead, in ns
	level uint8 // the highest feature level that it understands; 0: it does not say

	certificate *certs.Validity // nil unless one is due for renewal
}

// startAuthority starts the authority for a term. Nodes can join when it returns.
func (h *instance) startAuthority(ctx context.Context, t *term) (_ *authority, err error) {
	now, noLedger := time.Now(), t.server == nil
	a := &authority{
		cfg: &h.cfg, term: t, prefix: h.prefix, log: h.log, conn: h.conn, formerNode: h.formerNode, noLedger: noLedger,
		pool:    runner.New(),
		machine: members.FromRoster(members.Config{TTL: h.cfg.TTL, Grace: t.grace(h.cfg.TTL), HasWork: t.hasWork}, now, t.roster),
		roster:  t.roster, began: now, proofAskedAt: math.MinInt64 / 2, confirmed: make(chan struct{}, 1),
		inbox:         make(chan *transport.Inbound, 256), // a round of the loop
		posted:        make(chan struct{}, 1),
		contacted:     make(map[uint64]bool),
		logged:        make(map[uint64]members.State),
		reports:       make(map[uint64]nodeReport),
		views:         firstViews{inFlight: make(map[uint64]time.Time)},
		inspectLedger: h.inspectLedger,
		stopProgram:   h.programs.StopRun,
		answerState:   h.programs.AnswerState,
		done:          make(chan struct{}),
	}
	a.storedVersion.Store(a.machine.Version())
	a.provedAt.Store(math.MinInt64 / 2)
	for _, m := range t.roster.Members() {
		a.logged[m.Life] = m.State
	}

	a.ctx, a.cancel = context.WithCancelCause(context.Background())
	a.transfers = h.programs.NewTransfers(a.ctx, &a.background)
	defer func() {
		if err != nil {
			a.release()
		}
	}()

	a.events, err = transport.Open(transport.Config{ID: transport.ID(t.number), Name: transport.HubName, Prefix: a.prefix, Conn: a.conn, Runner: a.pool, Serve: refuseCommand, Logger: a.cfg.Logger})
	if err != nil {
		return nil, err
	}
	if noLedger && h.server == nil {
		if err = a.checkNoOtherHub(ctx); err != nil {
			return nil, err
		}
	}

	a.requests, err = transport.Open(transport.Config{ID: transport.Hub, Name: transport.HubName, Prefix: a.prefix, Conn: a.conn, Runner: a.pool, Serve: a.serve, Logger: a.cfg.Logger})
	if err != nil {
		return nil, err
	}
	if noLedger {
		a.unsubscribe, err = a.conn.Subscribe(membership.HubSubject(a.prefix), a.detectOtherHub)
		if err != nil {
			return nil, err
		}
	}

	if t.server != nil {
		t.server.setAuthority(a)
	}
	a.wg.Go(a.loop)
	return a, nil
}

// checkNoOtherHub returns an error if another hub of the cluster answers a probe.
func (a *authority) checkNoOtherHub(ctx context.Context) error {
	flush, done := context.WithTimeout(ctx, flushTimeout) // a flush is refused without a deadline
	defer done()
	if err := a.conn.Flush(flush); err != nil {
		return fmt.Errorf("NATS at %s: %w", a.cfg.URLs, err)
	}

	wait, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	rep, err := a.events.Do(wait, transport.Hub, &wire.Command{Kind: membership.KindProbe}, 0)
	switch {
	case err == nil && rep.Outcome == wire.OK:
		return fmt.Errorf("cluster %q has a hub already on the NATS at %s: stop that one, or name another cluster", a.cfg.Cluster, a.cfg.URLs)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return nil
}

// close stops the authority and waits for its goroutines.
func (a *authority) close() {
	a.cancel(errors.New("hub: closed"))
	a.wg.Wait() // the loop uses what release closes
	a.release()
}

// release frees what startAuthority acquired, in reverse order.
func (a *authority) release() {
	a.cancel(nil)

	if a.term.server != nil {
		a.term.server.setAuthority(nil)
	}
	if a.unsubscribe != nil {
		a.unsubscribe()
	}
	if a.requests != nil {
		a.requests.Close()
	}
	a.background.Wait()
	if a.events != nil {
		a.events.Close()
	}
	a.pool.Close()
}

// refuseCommand answers commands sent to the events endpoint, which serves none.
func refuseCommand(in *transport.Inbound) { in.Reply(neverRan("a hub does not serve " + in.Kind)) }

// neverRan returns the report for a request that the hub refuses.
func neverRan(why string) wire.Report {
	return wire.Report{Outcome: wire.NeverRan, Over: true, Error: &wire.Error{Message: why}}
}

// serve hands a request to the loop.
func (a *authority) serve(in *transport.Inbound) {
	select {
	case a.inbox <- in:
	case <-a.ctx.Done():
		in.Reply(neverRan("the hub is closing"))
	}
}

// post queues f for the loop, which calls it unless the authority ends first. It does not block.
func (a *authority) post(f func()) {
	a.postMu.Lock()
	a.posts = append(a.posts, f)
	a.postMu.Unlock()
	select {
	case a.posted <- struct{}{}:
	default:
	}
}

func (a *authority) takePosts() []func() {
	a.postMu.Lock()
	defer a.postMu.Unlock()
	posts := a.posts
	a.posts = nil
	return posts
}

// loop owns the machine. It closes the requests endpoint when it ends, so that another hub, if
// there is one, answers further requests.
func (a *authority) loop() {
	defer close(a.done)
	defer a.requests.Close()
	tick := time.NewTicker(a.cfg.TTL / 10)
	defer tick.Stop()

	a.announce() // nodes may be waiting for a hub
	a.requestProof(time.Now())
	a.applyEffects(a.machine.End(time.Now(), a.formerNode))

	for n := 0; ; a.advance() {
		select {
		case <-a.ctx.Done():
			return
		case <-a.posted:
			for _, f := range a.takePosts() {
				f()
			}
		case <-a.confirmed:
		case <-a.retry:
			a.retry = nil
		case now := <-tick.C:
			a.applyEffects(a.machine.Tick(time.Now()))
			a.requestProof(now)

			a.views.expire(now.Add(-a.cfg.TTL / 5))
			a.witnesses = max(a.witnesses-1, 0)

			n++
			if n%10 == 0 {
				a.announceToHubs()
			}
		case in := <-a.inbox:
			a.handleRequest(in)
			for handled := 1; handled < maxBatch && len(a.inbox) > 0; handled++ {
				a.handleRequest(<-a.inbox) // does not block: only the loop receives
			}
		}
	}
}

// handleRequest handles one request. A reply that depends on a decision is deferred until the log
// has stored that decision.
func (a *authority) handleRequest(in *transport.Inbound) {
	now := time.Now()
	stamp := func() membership.Stamp { return a.term.stamp(now) }
	reply := func(v any) {
		data, err := json.Marshal(v)
		if err != nil {
			in.Reply(wire.Report{Outcome: wire.Dirty, Error: &wire.Error{Message: err.Error()}})
			return
		}
		in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: data})
	}
	decode := func(q any) bool {
		err := json.Unmarshal(in.Input, q)
		if err != nil {
			in.Reply(neverRan(fmt.Sprintf("malformed input of %s: %v", in.Kind, err)))
		}
		return err == nil
	}
	state := func(m members.Member, err error) membership.BeatReply {
		r := membership.BeatReply{Stamp: stamp(), Version: a.roster.Version(), State: m.State, Reason: m.Reason, Again: errors.Is(err, members.ErrJoinAgain), TTL: a.cfg.TTL}
		if err != nil && !r.Again {
			r.Reason = err.Error()
		}
		return r
	}
	stateReply := func(m members.Member, err error) func() { return func() { reply(state(m, err)) } }
	deferReply := func(do func()) {
		a.deferred = append(a.deferred, deferredAction{version: a.machine.Version(), do: do, in: in, at: now})
	}

	switch in.Kind {
	case membership.KindJoin:
		var q membership.JoinRequest
		if !decode(&q) {
			return
		}

		r := membership.JoinReply{TTL: a.cfg.TTL}
		switch {
		case q.Protocol != membership.Protocol:
			r.Refused = fmt.Sprintf("it speaks protocol %d, the hub %d: run the same version of DistGear on both", q.Protocol, membership.Protocol)
		case q.Prefix != a.prefix:
			r.Refused = fmt.Sprintf("it wants to join %q, this is the hub of %q", q.Prefix, a.prefix)
		case transport.ID(q.Life) != in.From():
			r.Refused = fmt.Sprintf("it joins as life %x and sends as %v", q.Life, in.From())
		case a.isTooOld(&q):
			r.Refused = nodeTooOld()
		default:
			m, effects, err := a.machine.Join(now, q.Request)
			if err != nil {
				r.Refused = err.Error()
			}
			if r.Member = m; q.Level == 0 && m.State == members.Alive { // see levelnodes.go
				r.Member.State = members.Joining
			}
			a.applyEffects(effects)
		}

		if r.Refused != "" {
			a.log.Warn("refused a node", "node", q.Name, "life", in.From(), "reason", r.Refused)
		}
		a.deferred = append(a.deferred, deferredAction{version: a.machine.Version(), in: in, at: now, renews: true, do: func() {
			r.Stamp = stamp()
			reply(r)
		}})
	case membership.KindBeat:
		var q membership.BeatRequest
		if !decode(&q) {
			return
		}

		if proto.Level(q.Level) < proto.MinLevel {
			a.applyEffects(a.machine.Dismiss(now, q.Life, q.Incarnation, nodeTooOld()))
		}
		m, effects, err := a.machine.Beat(now, q.Life, q.Incarnation, q.Load)
		a.applyEffects(effects)
		if err != nil {
			deferReply(func() {
				r := state(m, err)
				r.OmitKnown = !q.Resumable || !a.askForView(in)
				reply(r)
			})
			return
		}

		a.reports[q.Life] = nodeReport{skew: q.Skew, level: q.Level, certificate: q.Certificate}
		delete(a.views.inFlight, q.Life)
		a.deferred = append(a.deferred, deferredAction{in: in, at: now, renews: true, do: func() {
			if k, ok := a.roster.Member(q.Life); ok && k.Incarnation == q.Incarnation {
				m = k // report only what the log has stored
			}
			r := state(m, nil)
			r.Loads, r.LoadsAt = a.loads(q.Loads)
			reply(r)
		}})
	case membership.KindKinds:
		var q membership.KindsRequest
		if !decode(&q) {
			return
		}
		m, effects, err := a.machine.SetKinds(now, q.Life, q.Incarnation, q.Kinds, q.Rev)
		a.applyEffects(effects)
		deferReply(stateReply(m, err))
	case membership.KindLeave:
		var q membership.BeatRequest
		if !decode(&q) {
			return
		}
		a.applyEffects(a.machine.Leave(now, q.Life, q.Incarnation))
		m, _ := a.machine.Member(q.Life)
		deferReply(stateReply(m, nil))
	case membership.KindView:
		var q membership.ViewRequest
		if !decode(&q) {
			return
		}
		a.handleCompactView(in, q, now)
	case membership.KindProbe:
		reply(stamp())
	case ledger.KindInspect:
		var q ledger.Query
		if decode(&q) {
			a.inspect(q, reply)
		}
	case ledger.KindStopProgram:
		var q status.StopRequest
		if decode(&q) {
			a.background.Go(func() { reply(a.stopProgram(q)) })
		}
	case ledger.KindLift:
		var id uint64
		if decode(&id) {
			a.background.Go(func() { reply(a.term.liftQuarantine(a.ctx, id)) })
		}
	case ledger.KindState:
		var q status.StateRequest
		if decode(&q) {
			a.background.Go(func() { reply(a.answerState(a.ctx, q)) })
		}
	case ledger.KindTransfer:
		a.background.Go(func() { in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: a.transfers.AnswerStep(in.Input)}) })
	case ledger.KindWaits:
		var q ledger.WaitsReport
		if decode(&q) {
			reply(a.handleWaits(now, uint64(in.From()), q))
		}
	default:
		in.Reply(neverRan("a hub does not serve " + in.Kind))
	}
}

// askForView reports whether a node that has to join again shall send its view along. The views are
// nearly the same, so a few tell a new ledger of all members.
func (a *authority) askForView(in *transport.Inbound) bool {
	if a.witnesses >= maxWitnesses || in.FromConfined() {
		return false
	}
	a.witnesses++
	return true
}

// raise runs an event about member m on the node handler. The loop calls ended with the result.
func (a *authority) raise(kind string, m, handler members.Member, ended func(m, handler members.Member, rep wire.Report, err error)) {
	if current, _ := a.machine.Member(handler.Life); current.Incarnation != handler.Incarnation || !current.State.Live() {
		return // the handler's session is over, and the machine has chosen another
	}

	a.contacted[handler.Life] = true
	data, err := json.Marshal(m)
	if err != nil {
		a.log.Error("cannot encode a member", "node", m.Name, "err", err)
		return
	}
	cmd := &wire.Command{
		Kind:  kind,
		Key:   fmt.Sprintf("%s/%x/%d", kind, m.Life, m.Incarnation),
		Run:   uint32(eventTimeout / time.Millisecond),
		Input: append([]byte{'j'}, data...),
	}

	a.background.Go(func() {
		// The handler ends the event itself at eventTimeout; this limit is for one that does not.
		ctx, cancel := context.WithTimeout(a.ctx, eventTimeout+a.cfg.TTL)
		defer cancel()
		rep, err := a.events.Do(ctx, transport.ID(handler.Life), cmd, 0)
		a.post(func() { ended(m, handler, rep, err) })
	})
}

// initEnded admits or refuses a joining node, according to the result of its init event.
func (a *authority) initEnded(m, handler members.Member, rep wire.Report, err error) {
	now := time.Now()
	switch {
	case err == nil && rep.Outcome == wire.OK:
		a.applyEffects(a.machine.Admit(now, m.Life, m.Incarnation, handler.Life))
	case err == nil && (rep.Outcome == wire.Clean || rep.Outcome == wire.Dirty || refusedPermanently(rep)):
		a.applyEffects(a.machine.Refuse(now, m.Life, m.Incarnation, handler.Life, handlerFailure(rep)))
	default:
		a.log.Warn("the init event could not be run", "node", m.Name, "on", handler.Name, "reason", deliveryFailure(rep, err))
		a.applyEffects(a.machine.InitFailed(now, m.Life, m.Incarnation, handler.Life))
	}
}

// lossEnded passes the result of a loss event to the machine. An event whose handler ran and
// failed counts as delivered.
func (a *authority) lossEnded(m, handler members.Member, rep wire.Report, err error) {
	now := time.Now()
	if err != nil || rep.Outcome == wire.Unknown || rep.Outcome == wire.NeverRan && !refusedPermanently(rep) {
		a.log.Warn("the loss of a node could not be reported", "node", m.Name, "to", handler.Name, "reason", deliveryFailure(rep, err))
		a.applyEffects(a.machine.LossFailed(now, m.Life, m.Incarnation, handler.Life))
		return
	}

	if rep.Outcome != wire.OK {
		a.log.Warn("the handler of a loss failed", "node", m.Name, "on", handler.Name, "reason", handlerFailure(rep))
	}
	a.applyEffects(a.machine.LossHandled(now, m.Life, m.Incarnation))
}

// refusedPermanently reports whether raising the event again would not help, for example because
// the handler's input is not a member.
func refusedPermanently(rep wire.Report) bool {
	return rep.Outcome == wire.NeverRan && rep.Error != nil && rep.Error.Flags&wire.Permanent != 0
}

// handlerFailure describes why the handler of an event failed.
func handlerFailure(rep wire.Report) string {
	if rep.Error == nil {
		return "its handler failed"
	}
	return cmp.Or(rep.Error.Message, "its handler failed")
}

// deliveryFailure describes why an event has no result.
func deliveryFailure(rep wire.Report, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case rep.Error != nil:
		return rep.Error.Message
	}
	return "no answer"
}

// reconnected makes up for what the hub may have missed while its connection
// was down.
func (a *authority) reconnected() {
	a.requests.Reconnected()
	a.events.Reconnected()
	a.announce()
}

// detectOtherHub looks for another hub of the cluster in an announcement. Of two hubs, the one that
// started later ends.
func (a *authority) detectOtherHub(data []byte) {
	var b membership.Announcement
	if json.Unmarshal(data, &b) != nil || b.Hub == 0 || b.Hub == a.term.ledgerID {
		return
	}

	if b.Hub > a.term.ledgerID {
		a.post(a.announce) // so that the later hub notices this one
		return
	}
	a.fail(fmt.Errorf("hub: an earlier hub of cluster %q serves on the same NATS (life %v)", a.cfg.Cluster, transport.ID(b.Hub)))
}

// fail ends the authority with an error. It stops deciding at once, and keeps its resources until
// close.
func (a *authority) fail(err error) {
	a.mu.Lock()
	first := a.err == nil && a.ctx.Err() == nil
	if first {
		a.err = err
	}
	a.mu.Unlock()

	if first {
		a.log.Error("the hub ends", "err", err)
		a.cancel(err)
	}
}

// failure returns the error with which the authority ended by itself, or nil.
func (a *authority) failure() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}
