package relay

// This file is what the relay of a copy does beyond that of a member. lease.go has the copy's lease.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// ErrNoState is the error of Attach for Config.NeedsState, if the hub has no state of that name.
var ErrNoState = errors.New("the hub has no such state")

// checkPlaceOfCopy returns why a copy must not attach where the hub says.
func (p *Process) checkPlaceOfCopy(cfg *Config, place *proto.ProgramAnswer) error {
	switch {
	case place.Refusal != "":
		return fmt.Errorf("%w: %s", ErrRefused, place.Refusal)
	case cfg.Durable && !place.Durable:
		return fmt.Errorf("%w: the state is to be durable, and nothing outlives the hub at %s; start it with --dir", ErrRefused, p.hubName)
	case cfg.NeedsState && !place.HasState:
		return ErrNoState
	}
	return nil
}

// serveCopy gives a copy its first lease, and starts its goroutines but for forwardToProcess. A copy that
// joined without a lease would take itself for one that needs none.
func (p *Process) serveCopy(cfg *Config) {
	p.sendLease()
	p.goroutines.Go(p.repeatLeases)
	p.goroutines.Go(func() { p.checkHubAfterReconnects(cfg) })
	p.goroutines.Go(func() { p.forwardToHub(p.echoes) })
}

// IsDurable reports whether the state of a copy outlives the hub.
func (p *Process) IsDurable() bool { return p.place.Durable }

// FoundNoState reports whether the state is known not to have existed when a copy attached.
func (p *Process) FoundNoState() bool {
	// The number tells even if the state was dropped since the query.
	const firstCopy = protocol.Home + 1
	return p.number == firstCopy || !p.place.HasState
}

// TTL returns how long the hub waits for a silent relay.
func (p *Process) TTL() time.Duration { return p.will.TTL }

// LocalAddress returns the address from which the hub is reached, or the zero value.
func (p *Process) LocalAddress() netip.Addr {
	position, _ := p.hub.Position() // through a tunnel it is of loopback, which serves the copies on this machine
	return position.Address
}

// Heard returns a number that grows while a copy shows signs of life, which it owes several times within a
// TTL. The number also grows while the relay does not listen, because it waits for the hub.
func (p *Process) Heard() uint64 { return p.echoes.heard() }

// Detached reports whether the hub has confirmed Close.
func (p *Process) Detached() bool { return p.detached.Load() }

// A Will lets another process end the session of a relay that has died. It has the secrets of the connection.
type Will struct {
	Hub, Token, Credentials, TLS string // as in Config
	Claim, ClaimSecret           string // as in broker.ConnConfig

	Prefix  string
	Session machine.Session
	TTL     time.Duration
}

// Will returns what it takes to end the session.
func (p *Process) Will() Will { return p.will }

// Execute ends the session, which frees its locks. The copy must be dead, since its lease may still hold.
// Execute tries until the hub confirms or ctx ends.
func (w *Will) Execute(ctx context.Context) error {
	hub, err := broker.Dial(ctx, broker.ConnConfig{
		URLs: w.Hub, Token: w.Token, Credentials: w.Credentials, TLS: w.TLS, Claim: w.Claim, ClaimSecret: w.ClaimSecret,
		Name: "distgear guard", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	defer hub.Close()

	for {
		if err := ledger.EndSession(ctx, hub, w.Prefix, w.Session); err == nil || ctx.Err() != nil {
			return err
		}
		select { // the connection has just broken
		case <-time.After(queryEvery):
		case <-ctx.Done():
		}
	}
}
