package hub

import (
	"context"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
)

// term is a period in which this hub decides who is a member. It lasts while the hub is the
// ledger's writer or, without a ledger, for the hub's whole life.
type term struct {
	number   uint64          // above that of every earlier term of any hub, regardless of clocks
	ledgerID uint64          // identifies the log; nodes join again if it changes
	began    int64           // ledger time in ms; 0 without a ledger
	roster   *members.Roster // the members when the term begins
	sessions []fsm.SessionInfo
	multiHub bool          // another hub may take over
	converts bool          // nodes must wait: see hasConverted
	server   *ledgerServer // nil without a ledger

	isUnstored bool // see membership.Stamp.Unstored
}

// termWithoutLedger returns the only term of a hub that has no ledger. Nothing outlives it.
func termWithoutLedger(now time.Time) *term {
	id := uint64(transport.NewID(now))
	return &term{number: id, ledgerID: id, roster: &members.Roster{}}
}

// grace returns how much longer than its time-to-live a session may be silent before its first
// beat of this term. The previous hub may have answered a beat 0.9 TTL after its last stored round,
// and the node trusts that answer for another 0.8 TTL: 1.7 TTL in all.
func (t *term) grace(ttl time.Duration) time.Duration {
	if t.multiHub {
		return ttl / 4 * 3
	}
	return 0
}

// stamp stamps the answer to a request that arrived at the given time.
func (t *term) stamp(arrived time.Time) membership.Stamp {
	st := membership.StampAt(t.ledgerID, t.number, arrived, time.Now())
	if t.server == nil {
		return st
	}

	st.Began, st.Level = t.began, uint8(t.server.appliedLevel.Load())
	st.Unstored = t.isUnstored
	if stats := t.server.ledger.Stats(); stats.Writer { // a hub that was just deposed has records of a later term
		st.Stored = stats.Now
	}
	return st
}

// submitDecisions hands decisions to the ledger and reports whether it accepted them.
func (t *term) submitDecisions(d *members.Decisions) (taken bool) {
	if t.server == nil {
		return true
	}

	entry, err := fsm.AppendDecisions(nil, d)
	if err != nil {
		t.server.log.Error("cannot encode what was decided about members", "err", err)
		return false
	}
	return t.submit(entry)
}

// submitNoop submits an entry whose only purpose is to be stored.
func (t *term) submitNoop() (taken bool) { return t.submit(noopEntry()) }

func noopEntry() []byte {
	return proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: proto.NoSession})
}

// submit hands an entry to the ledger, unless a later term has begun.
func (t *term) submit(entry []byte) (taken bool) {
	t.server.mu.Lock() // newTerm takes mu before the ledger accepts entries of the next term
	defer t.server.mu.Unlock()
	return t.server.term == t.number && t.server.submit(entry)
}

// hasWork implements members.Config.HasWork. If the ledger does not answer in time, it reports true.
func (t *term) hasWork(handlers []string) bool {
	if t.server == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), inspectTimeout)
	defer cancel()
	found := make(chan bool, 1) // Do may have returned by then
	err := t.server.ledger.Do(ctx, func() { found <- t.server.state.HasWork(handlers) })
	return err != nil || <-found
}

// newTerm begins a term of this hub as the writer. It runs on the state goroutine.
func (srv *ledgerServer) newTerm(epoch uint64, base int64) *term {
	level, began := srv.beginHistory(base)
	srv.termEntry = proto.AppendCluster(nil, level, began)

	// Epochs begin again where a restored log ends, so the number has the clock too.
	t := &term{
		number: uint64(max(base, began))<<22 | epoch&(1<<22-1), ledgerID: uint64(base) << 22, multiHub: srv.multiHub,
		began:  max(srv.state.Now(), base),
		roster: srv.state.Roster(), sessions: srv.state.Sessions(), server: srv,
		converts: srv.state.Level() < proto.MinLevel && (srv.multiHub || srv.state.NeedsSnapshot()),
	}

	if t.converts && srv.state.NeedsSnapshot() {
		srv.log.Info("converting the ledger of an earlier release; nodes wait for that", "from", int(srv.state.Level()), "to", int(level))
	}

	srv.rosterVersion = t.roster.Version()
	srv.mu.Lock()
	srv.term = t.number
	srv.mu.Unlock()
	return t
}

// setAuthority sets the authority to notify of stored rounds and quiet nodes. It may be nil.
func (srv *ledgerServer) setAuthority(a *authority) {
	srv.authority.mu.Lock()
	defer srv.authority.mu.Unlock()
	srv.authority.current = a
}

// authorityRef holds the current authority, if there is one.
type authorityRef struct {
	mu      sync.Mutex
	current *authority
}

// suspectLeadTime is how long the hub waits between announcing that a node is suspect and giving
// its work to other nodes.
const suspectLeadTime = 50 * time.Millisecond

// markQuiet gives the leased tasks and runs of a silent session to other nodes. First it marks the
// session's node as suspect and notifies all nodes: the next owner of a run would otherwise send
// its next step to that node. It is called with mu held.
func (srv *ledgerServer) markQuiet(id machine.Session, p *liveness, silent time.Duration) {
	srv.authority.mu.Lock()
	a := srv.authority.current
	srv.authority.mu.Unlock()

	p.quiet = true
	if a == nil {
		srv.submitQuiet(id, p)
		return
	}

	a.post(func() {
		a.applyEffects(a.machine.Quiet(time.Now(), p.node, silent))
		a.afterStored(func() { // the broadcast is out, but a lease takes another path and could overtake it
			time.AfterFunc(suspectLeadTime, func() {
				srv.mu.Lock()
				defer srv.mu.Unlock()
				if srv.sessions[id] == p && p.quiet { // the session is still silent
					srv.submitQuiet(id, p)
				}
			})
		})
	})
}

// submitQuiet submits the entry that marks a session as quiet. It is called with mu held.
func (srv *ledgerServer) submitQuiet(id machine.Session, p *liveness) {
	p.quiet = srv.submit(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryQuiet, Session: id}))
}

// confirmingRelease is a round's Release that also notifies the authority.
type confirmingRelease struct {
	frames  replica.Release // nil if the round sends nothing
	server  *ledgerServer
	version uint64
	cut     time.Time
}

// Release implements replica.Release.
func (c *confirmingRelease) Release() {
	if c.frames != nil {
		c.frames.Release()
	}
	c.server.provedAt.Store(int64(c.cut.Sub(c.server.started)))

	c.server.authority.mu.Lock()
	a := c.server.authority.current
	c.server.authority.mu.Unlock()
	if a != nil {
		a.confirm(c.version, c.cut)
	}
}
