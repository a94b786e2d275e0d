package shared

import (
	"context"
	"fmt"
	"iter"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/objects"
)

// An Election selects one leader among its candidates. Create it with NewElection.
// It is safe for concurrent use.
//
//	e := shared.NewElection(n, "primary")
//	lead, err := e.Campaign(ctx, "10.0.0.1:80") // returns when the caller leads
//	if err != nil {
//		return err
//	}
//	defer lead.Resign()
//
//	leader, err := e.Leader(ctx) // on any node; leader.Value is "10.0.0.1:80"
//
// At most one candidate leads at a time. A process that was stopped may still
// believe that it leads (see Leadership.Lost); its Token is lower than that of the
// present leader. Candidates lead in the order in which the hub received their
// campaigns. When the node of the leader leaves or is lost, the next candidate leads.
type Election struct{ granter *objects.Granter }

// NewElection returns the election with the given name. It does no I/O.
func NewElection(n *distgear.Node, name string) *Election {
	id := objects.ID{Kind: proto.KindElection, Name: name}
	return &Election{objects.GetGranter(host(n), id, nil)}
}

// maxValue is the maximum size of a candidate's value in bytes. A value is an
// address, not a document, because it is sent to all observers.
const maxValue = 4096

// A Leader describes who leads an Election. The zero value means that there is no leader.
type Leader struct {
	Value string // as passed to Campaign
	Token Token  // of its Leadership
}

// Campaign waits until the caller leads. Others get value, which has at most 4,096
// bytes, when they ask who leads; it may be an address, for example. Each call of
// Campaign is a candidate of its own.
//
// If Campaign returns an error, the caller does not lead: ctx has ended, or the
// session with the hub was lost while Campaign waited (ErrSessionLost).
func (e *Election) Campaign(ctx context.Context, value string) (Leadership, error) {
	g, _, err := e.campaign(ctx, value, false)
	return Leadership{g}, err
}

// TryCampaign makes the caller the leader if there is no leader, and reports whether it
// did. ctx limits the time for the round trip to the hub.
func (e *Election) TryCampaign(ctx context.Context, value string) (Leadership, bool, error) {
	g, ok, err := e.campaign(ctx, value, true)
	return Leadership{g}, ok, err
}

func (e *Election) campaign(ctx context.Context, value string, try bool) (*objects.Grant, bool, error) {
	if len(value) > maxValue {
		return nil, false, fmt.Errorf("%w: a candidate's value in election %q has %d bytes: at most %d", ErrInvalid, e.granter.Name, len(value), maxValue)
	}

	op := proto.Op{Verb: proto.VerbElectionCampaign, Key: []byte(value), B: flag(try)}
	return e.granter.Acquire(ctx, "campaign", op, proto.Op{Verb: proto.VerbElectionResign})
}

// Do campaigns, calls f when the caller leads, and then resigns, even if f panics. If
// the leadership is lost while f runs, the context of f ends with the cause
// ErrSessionLost or ErrDestroyed, and Do returns an error that wraps the cause.
// For a node that leaves, see Mutex.Do.
func (e *Election) Do(ctx context.Context, value string, f func(context.Context, Token) error) error {
	g, _, err := e.campaign(ctx, value, false)
	if err != nil {
		return err
	}
	return runHolding(ctx, g, "resign", f)
}

// Leader asks the hub who leads. The leader may have changed when Leader returns. A
// leader whose node is gone counts until the hub has declared the node lost.
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	a, err := e.granter.Do(ctx, "leader", proto.Op{Verb: proto.VerbElectionLeader}, true)
	return Leader{a.Key, Token(a.Aux)}, err
}

// Observe returns an iterator over the leaders: first the present one, then each new
// one. It yields the zero Leader when there is no leader. A slow loop may miss leaders, but
// not the latest one.
//
// The iterator ends after it has yielded an error, which is the cause of ctx or
// ErrDestroyed. It continues after the loss of a session.
func (e *Election) Observe(ctx context.Context) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		var last Leader
		yielded := false // last was yielded

		// Each session begins with the present leader, which may be the same as before.
		yieldNew := func(now Leader) bool {
			if yielded && now == last {
				return true
			}
			last, yielded = now, true
			return yield(now, nil)
		}

		for {
			o, err := e.granter.Observe(ctx)
			if err != nil {
				yield(Leader{}, err)
				return
			}
			if !observeSession(ctx, o, yieldNew, yield) {
				return
			}
		}
	}
}

// observeSession passes the leaders that o receives to yieldNew, until the session of o
// is lost. It returns false if the loop of the user is over.
func observeSession(ctx context.Context, o *objects.Observer, yieldNew func(Leader) bool, yield func(Leader, error) bool) (again bool) {
	// This is deferred because the loop of the user may panic or end its goroutine.
	defer func() {
		if !again {
			o.Stop()
		}
	}()

	for {
		latest, sessionLost, err := o.Next(ctx)
		if sessionLost {
			return true
		}
		if err != nil {
			yield(Leader{}, err)
			return false
		}
		if !yieldNew(Leader{latest.Key, Token(latest.Aux)}) {
			return false
		}
	}
}

// Destroy destroys the election for all nodes. Candidates and observers get
// ErrDestroyed, and the leader has lost its leadership. The name may be used again.
func (e *Election) Destroy(ctx context.Context) error { return e.granter.Destroy(ctx) }

// A Leadership is held by the leader of an Election. The zero value does not lead. A
// Leadership may be copied. Any goroutine may resign, once.
type Leadership struct{ grant *objects.Grant }

// Token returns the token of the leadership; see Token.
func (l Leadership) Token() Token { return Token(l.grant.Token()) }

// Resign ends the leadership, and the next candidate leads. It returns ErrSessionLost
// or ErrDestroyed if the leadership had been lost before, and ErrNotHeld if the caller
// does not lead, or has resigned already.
//
// Resign does not block. What the node sent to the hub while it led arrives there
// before the resignation.
func (l Leadership) Resign() error { return l.grant.Release("resign") }

// Lost returns a channel that is closed when the leadership is lost: the session with
// the hub was lost, or the election was destroyed. Resign does not close the channel,
// but a call of Lost after Resign returns a closed one.
//
// The channel is closed before the hub lets another candidate lead, unless this process
// was stopped at that moment. Only the Token protects against that case.
//
// The channel is also closed when the node leaves; see Lease.Lost.
func (l Leadership) Lost() <-chan struct{} { return l.grant.Lost() }
