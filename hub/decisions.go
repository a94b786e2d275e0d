package hub

import (
	"encoding/json"
	"time"

	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
)

// The authority acts on a decision (broadcasts, replies, events) only when the log has stored it.
// The machine runs ahead of the log, as the ledger's own state does. Beats are not stored: they
// are answered at once from the stored roster, as long as it is certain that no other hub decides
// (docs/adr/0006).

// deferredAction is a reply or an event that waits for the log. The loop owns it.
type deferredAction struct {
	version uint64 // of the view; the log must have stored it
	do      func()
	in      *transport.Inbound // the request that do answers; nil for an event
	at      time.Time          // when the request arrived
	renews  bool               // the reply renews a session; see mayRenew
}

const (
	maxDecisionBytes = 128 << 10             // approximate limit of the changes in one entry
	resubmitDelay    = 20 * time.Millisecond // before decisions that the ledger refused are submitted again

	// Each batch of changes is a message to every node. So with many members the next batch follows
	// only after pausePerMember for each, and nodes that come or go meanwhile share it.
	pausePerMember = 100 * time.Microsecond
	minPause       = 5 * time.Millisecond // a shorter one is left out
)

// applyEffects queues the decisions and events that the machine has produced.
func (a *authority) applyEffects(effects []members.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case members.Changed:
			a.decided.Changes = append(a.decided.Changes, e)
		case members.LossSettled:
			a.decided.Told = append(a.decided.Told, e)
		case members.NeedInit:
			a.afterStored(func() { a.raise(members.KindJoin, e.Member, e.Handler, a.initEnded) })
		case members.RaiseLost:
			a.afterStored(func() { a.raise(members.KindLost, e.Member, e.Handler, a.lossEnded) })
		}
	}
}

// afterStored has the loop call f when all decisions so far are in the log.
func (a *authority) afterStored(f func()) {
	a.deferred = append(a.deferred, deferredAction{version: a.machine.Version(), do: f})
}

// overdue reports whether a request has waited too long for its reply. Such a request is refused,
// so that its node retries: a node that gets no reply retries less and less often.
func (a *authority) overdue(x *deferredAction) bool {
	return x.in != nil && time.Since(x.at) > a.cfg.TTL/2
}

// advance submits new decisions, publishes those that are stored, and runs the deferred actions
// that are ready.
func (a *authority) advance() {
	a.submitDecisions()
	stored := a.storedVersion.Load()
	a.publishChanges(stored)
	a.sendFirstViews()

	a.waiting.Store(len(a.deferred) > 0) // before provedAt is read; see confirm
	rest := a.deferred[:0]
	for _, x := range a.deferred {
		switch {
		case x.version <= stored && (!x.renews || a.mayRenew(x.at)):
			x.do()
		case a.overdue(&x):
			x.in.Reply(neverRan("the ledger is not accepting changes"))
		default:
			rest = append(rest, x)
		}
	}
	clear(a.deferred[len(rest):])
	a.deferred = rest
	a.waiting.Store(len(a.deferred) > 0)
}

// submitDecisions hands the pending decisions to the ledger, in entries of limited size.
func (a *authority) submitDecisions() {
	if a.retry != nil || len(a.decided.Changes)+len(a.decided.Told) == 0 {
		return
	}

	pause := min(time.Duration(a.roster.Len())*pausePerMember, a.cfg.TTL/10)
	if wait := pause - time.Since(a.submittedAt); pause >= minPause && wait > 0 {
		a.retry = time.After(wait)
		return
	}
	a.submittedAt = time.Now()

	for len(a.decided.Changes)+len(a.decided.Told) > 0 {
		all := a.decided.Changes
		n, size := 0, 0
		for n < len(all) && n < maxBatch && (n == 0 || size < maxDecisionBytes) {
			size += all[n].Weight()
			n++
		}
		d := members.Decisions{Changes: all[:n]}
		if n == len(all) {
			d.Told = a.decided.Told
		}

		if !a.term.submitDecisions(&d) {
			if !a.warned {
				a.warned = true
				a.log.Warn("what was decided about members waits for the ledger", "changes", len(all))
			}
			a.retry = time.After(resubmitDelay)
			return
		}

		a.warned = false
		a.inFlight = append(a.inFlight, d.Changes...)
		a.decided.Changes = all[n:]
		if n == len(all) {
			a.decided = members.Decisions{}
		}
		if a.term.server == nil && n > 0 { // without a ledger a decision counts at once
			a.storedVersion.Store(d.Changes[n-1].Version)
		}
	}
}

// confirm records that the log has the view's changes up to version, and that no other hub was the
// writer before cut. The ledger's goroutines call it.
func (a *authority) confirm(version uint64, cut time.Time) {
	for at := int64(cut.Sub(a.began)); ; {
		old := a.provedAt.Load()
		if old >= at || a.provedAt.CompareAndSwap(old, at) {
			break
		}
	}

	advanced := false
	for old := a.storedVersion.Load(); old < version && !advanced; old = a.storedVersion.Load() {
		advanced = a.storedVersion.CompareAndSwap(old, version)
	}
	if advanced || a.waiting.Load() {
		select {
		case a.confirmed <- struct{}{}:
		default:
		}
	}
}

// mayRenew reports whether a request that arrived at the given time may renew a session. It must
// have arrived so soon after a stored round that another hub, had it taken over since, would count
// the session as live for longer than the node does. See term.grace.
func (a *authority) mayRenew(at time.Time) bool {
	return !a.term.multiHub || int64(at.Sub(a.began))-a.provedAt.Load() <= int64(a.cfg.TTL/10*9)
}

// requestProof submits a no-op if no round was stored lately. Storing it proves that this hub is
// still the writer.
func (a *authority) requestProof(now time.Time) {
	at := int64(now.Sub(a.began))
	if proved := a.provedAt.Load(); a.term.multiHub && at-proved > int64(a.cfg.TTL/20*9) && proved >= a.proofAskedAt && a.term.submitNoop() {
		a.proofAskedAt = at
	}
}

// publishChanges applies the changes up to version to the roster and broadcasts them.
func (a *authority) publishChanges(version uint64) {
	n := 0
	for n < len(a.inFlight) && a.inFlight[n].Version <= version {
		n++
	}
	if n == 0 {
		return
	}

	changes := a.inFlight[:n]
	a.inFlight = a.inFlight[n:]
	a.roster.Apply(&members.Decisions{Changes: changes})
	a.views.encoded = nil

	from, size := 0, 0
	for i := range changes {
		a.memberChanged(&changes[i])
		a.setLoad(&changes[i].Member)
		if size += changes[i].Weight(); size > maxBroadcast || i == n-1 {
			a.broadcast(changes[i].Version, changes[from:i+1])
			from, size = i+1, 0
		}
	}
}

// memberChanged logs a change of the view, and updates the endpoints' links to the member.
func (a *authority) memberChanged(c *members.Changed) {
	m := &c.Member
	switch {
	case c.Dropped:
		a.requests.Forget(transport.ID(m.Life))
	case m.State.Over() && a.contacted[m.Life]:
		a.events.PeerEnded(transport.ID(m.Life)) // ends the events that wait for this node
	case m.State == members.Joining && a.contacted[m.Life]:
		a.events.PeerRejoined(transport.ID(m.Life))
	}

	if c.Dropped {
		delete(a.logged, m.Life)
		delete(a.reports, m.Life)
		if a.contacted[m.Life] && m.State == members.Left && !m.Refused() { // it never comes back
			delete(a.contacted, m.Life)
			a.events.Forget(transport.ID(m.Life))
		}
		return
	}

	if a.logged[m.Life] == m.State { // only its kinds have changed, for example
		return
	}
	a.logged[m.Life] = m.State
	a.term.noteMember(m)

	level := a.log.Info
	if m.State == members.Joining {
		level = a.log.Debug
	}
	if m.State == members.Suspect || m.State == members.Lost || m.Refused() {
		level = a.log.Warn
	}
	args := []any{"node", m.Name, "state", m.State, "incarnation", m.Incarnation, "life", transport.ID(m.Life)}
	if m.Reason != "" {
		args = append(args, "reason", m.Reason)
	}
	level("member", args...)
}

// announce broadcasts that this hub is there, with the version of the last change.
func (a *authority) announce() {
	a.broadcast(a.roster.Version(), nil)
	a.announceToHubs()
}

// broadcast publishes changes to every session. version is that of the view after them. A node notices a lost
// broadcast by the next one, or by the reply to a beat.
func (a *authority) broadcast(version uint64, changes []members.Changed) {
	_ = a.conn.Publish(membership.UpdateSubject(a.prefix), a.encodeView(viewPart{Version: version, Partial: true, Changes: changes}))
}

// announceToHubs lets other hubs without a ledger detect this one.
func (a *authority) announceToHubs() {
	data, _ := json.Marshal(membership.Announcement{Hub: a.term.ledgerID}) // a number
	_ = a.conn.Publish(membership.HubSubject(a.prefix), data)
}
