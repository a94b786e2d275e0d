package relay

// This file passes the lease of the session on to a copy, which answers no client beyond its end.
//
// The lease counts from the sending of an entry that the hub has confirmed, and is an eighth shorter than the hub
// waits. So it is safe whatever the delays are, and for clocks whose rates differ by less than that. A hub that
// takes over begins its wait anew. The copy gets a moment and not a duration, since it may read the message late.

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A copy gets leasesPerTTL leases within a TTL, and one at least every longestLeasePause.
const (
	leasesPerTTL      = 16
	longestLeasePause = 250 * time.Millisecond
)

// A moment is a reading of the machine's clocks.
type moment struct {
	monotonic int64     // ns, as a copy reads it; read first, so that a delay shortens the lease
	time      time.Time // comparable with those of the ledger's client
	wall      int64     // ns since 1970
}

func readClocks() moment {
	monotonic := readMonotonicClock()
	now := time.Now()
	return moment{monotonic, now, now.UnixNano()}
}

// A leaseClock converts the lease of a session to a copy's clocks.
//
// The monotonic clock stands still while the machine is suspended, and the hub's does not. The wall clock shows
// the gap. After one, only a lease counts that was asked for since. A clock that is set looks the same, and costs
// one renewal.
type leaseClock struct {
	tolerance time.Duration // of all gaps since steady; a part of the lease's margin
	steady    moment        // since when the clocks have agreed
}

// convert returns the message for the copy, and reports whether the session must be renewed first.
func (c *leaseClock) convert(lease ledger.Lease, now moment) (m protocol.Message, outdated bool) {
	if gap := time.Duration(now.wall-c.steady.wall) - now.time.Sub(c.steady.time); gap.Abs() > c.tolerance {
		c.steady = now
	}

	left := int64(lease.Ends.Sub(now.time))
	if outdated = lease.Asked.Before(c.steady.time); outdated || left <= 0 {
		return protocol.Message{Kind: protocol.Lease, Count: 1}, outdated // long past; 0 would mean no limit
	}
	return protocol.Message{Kind: protocol.Lease, Count: uint64(now.monotonic + left), Key: protocol.Key{Object: uint64(now.wall + left)}}, false
}

func (p *Process) repeatLeases() {
	ticker := time.NewTicker(max(min(p.TTL()/leasesPerTTL, longestLeasePause), time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.sendLease()
		case <-p.done:
			return
		}
	}
}

func (p *Process) sendLease() {
	p.writing.Lock()
	defer p.writing.Unlock()

	client := p.client.Load()
	m, outdated := p.leaseClock.convert(client.Lease(p.session), readClocks())
	if outdated {
		client.Reconnected()
	}
	_, _ = p.conn.Write(m.Append(nil)) // the launcher notices a copy that has exited
}

// checkHubAfterReconnects ends a copy as soon as a hub serves that lacks its session. Such a hub does not honour
// the lease, so the copy must not wait for its next renewal to find out.
func (p *Process) checkHubAfterReconnects(cfg *Config) {
	ctx, cancel := context.WithCancel(context.Background())
	p.goroutines.Go(func() { <-p.done; cancel() })

	for {
		select {
		case <-p.reconnected:
		case <-p.done:
			return
		}

		switch place, err := askHub(ctx, p.hub, cfg, 0); {
		case err != nil: // the connection has broken again, or the copy has ended
		case p.place.Durable:
			p.client.Load().Reconnected() // while the hub loaded its log, it renewed leases without knowing them
		case place.Prefix == p.place.Prefix:
		case p.LeaseLeft() <= 0: // the new hub listens on other subjects, so it would never refuse a renewal
			p.disconnect(fmt.Errorf("%w at %s: the hub was restarted, and had kept the state only in memory", ErrFenced, p.hubName))
		default:
			p.reportBrokenLease("the hub was restarted, and had kept the state only in memory")
		}
	}
}

// reportBrokenLease ends a copy that the hub has forgotten while the copy still relied on its lease.
func (p *Process) reportBrokenLease(cause string) {
	p.disconnect(fmt.Errorf("%w at %s, which has forgotten this copy within its lease: %s; the copy's last responses may have been stale",
		ErrFenced, p.hubName, cause))
}
