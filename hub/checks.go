package hub

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// The hubs of a cluster compare digests of their states: see fsm/check.go and docs/adr/replica-checks.md.

const (
	// A check follows each snapshot. Otherwise the pause between two checks is checkShare times the time that the
	// ledger has spent on the last one, and at least checkEvery.
	checkEvery = 5 * time.Second
	checkShare = 100

	// checkYield is how many times as long as a slice of a digest the writer leaves to its rounds.
	checkYield = 3

	pollChecksEvery = 100 * time.Millisecond
)

// checker is the state of checkLoop.
type checker struct {
	srv     *ledgerServer
	release uint64
	spent   time.Duration // by the ledger, since the latest check was prepared
	last    time.Time     // when that check ended
}

// checkLoop computes this hub's digests, and begins checks while it is the writer.
func (srv *ledgerServer) checkLoop(ctx context.Context) {
	if !srv.multiHub {
		return
	}

	c := &checker{srv: srv, release: releaseID(), last: time.Now()}
	for sleep(ctx, pollChecksEvery) {
		// A load of the log ends the participation, so it is renewed each time.
		if srv.ledger.Do(ctx, func() { srv.state.JoinChecks(c.release) }) != nil {
			continue
		}

		c.repeat(ctx, srv.state.StepCheck)
		if c.isDue() {
			c.runCheck(ctx)
		}
	}
}

// isDue reports whether this hub should begin a check.
func (c *checker) isDue() bool {
	stats := c.srv.ledger.Stats()
	if !stats.Writer || stats.Standbys == 0 {
		return false
	}

	pause := time.Since(c.last)
	followsSnapshot := stats.Snapshot >= 0 && stats.Snapshot < pause
	return c.srv.faults.mayCheck() && (followsSnapshot || pause >= max(checkEvery, checkShare*c.spent))
}

// runCheck begins a check, computes the writer's digest, and submits it. A check that fails is due again.
func (c *checker) runCheck(ctx context.Context) {
	srv := c.srv
	var busy bool
	if srv.ledger.Do(ctx, func() { busy = srv.state.IsSnapshotting() }) != nil || busy {
		return
	}

	c.spent = 0
	id := rand.Uint64()
	prepared := c.repeat(ctx, func() bool { return !srv.state.PrepareSnapshot() })
	if !prepared || !srv.submitOwn(proto.AppendCheck(nil, &proto.Check{Release: c.release, ID: id})) {
		return
	}

	// The entry may wait behind others. It is lost if the term ends.
	var result []byte
	for epoch, began := srv.ledger.Stats().Epoch, false; !began; {
		if stats := srv.ledger.Stats(); !stats.Writer || stats.Epoch != epoch || !sleep(ctx, time.Millisecond) {
			return
		}
		if srv.ledger.Do(ctx, func() { began = srv.state.LastCheck() == id }) != nil {
			return
		}
	}

	if !c.repeat(ctx, srv.state.StepCheck) || srv.ledger.Do(ctx, func() { result = srv.state.CheckResult(id) }) != nil {
		return
	}
	if result != nil && srv.submitOwn(result) {
		c.last = time.Now()
	}
}

// repeat calls step on the state's goroutine until it has no more to do, and reports whether it got that far.
func (c *checker) repeat(ctx context.Context, step func() (more bool)) bool {
	for {
		var more bool
		var took time.Duration
		err := c.srv.ledger.Work(ctx, func() {
			began := time.Now()
			more = step()
			took = time.Since(began)
		})
		if err != nil {
			return false
		}
		if !more && took < time.Millisecond { // mostly a poll without work
			return true
		}

		c.spent += took
		if !more {
			return true
		}
		if c.srv.ledger.Writer() && !sleep(ctx, min(checkYield*took, pollChecksEvery)) {
			return false
		}
	}
}

// sleep waits, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// submitOwn submits an entry of this hub, and reports whether the ledger has accepted it.
func (srv *ledgerServer) submitOwn(entry []byte) bool {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	return srv.submit(entry)
}

// prepareSnapshot implements replica.Config.PrepareSnapshot. A snapshot would end a digest, so it helps to complete it.
func (srv *ledgerServer) prepareSnapshot() (ready bool) {
	return !srv.state.StepCheck() && srv.state.PrepareSnapshot()
}
