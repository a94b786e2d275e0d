package hub

import (
	"context"
	"fmt"
	"time"
)

// Releases that refused no start could leave a hub with records that the other two never had, under
// numbers that they have used for other records. Raft does not notice: it compares its own log, not
// the stream. So a hub that takes a directory over from such a release compares its copy with theirs.

const (
	compareStep  = 128       // records
	compareBytes = 256 << 20 // from the end of the log; snapshots soon replace what is older
	comparePause = 2 * time.Millisecond
	compareRetry = time.Second
	aheadRetries = 10 // for which a copy may be ahead of both others, which apply a record a moment later

	divergedWhat   = "has other records than those of the other two hubs: this hub once ran alone, and the cluster may stop or lose data when it is needed"
	divergedAdvice = "stop this hub, move its directory aside, and start it with an empty one: it gets the others' data"
)

// recordRange is the records from First to Last.
type recordRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// rangeSum is a hub's checksum of a range in its own copy of the log.
type rangeSum struct {
	recordRange
	For    string `json:"for"`    // the hub that has asked
	Begins uint64 `json:"begins"` // the first record of the copy
	Ends   uint64 `json:"ends"`   // its last record
	Full   bool   `json:"full"`   // the copy is up to date
	Whole  bool   `json:"whole"`  // the copy has all records of the range
	Sum    uint32 `json:"sum"`
}

// checksum answers a hub that compares its copy. It returns nil for a nil range.
func (p *peerDirectories) checksum(asker string, r *recordRange) *rangeSum {
	if r == nil || r.Last-r.First >= compareStep {
		return nil
	}

	s := &rangeSum{recordRange: *r, For: asker, Full: p.server.Full(p.hub.logName())}
	s.Begins, s.Ends, _ = p.server.OwnBounds(p.hub.logName())
	s.Sum, _, s.Whole = p.server.OwnChecksum(p.hub.logName(), r.First, r.Last)
	return s
}

func (p *peerDirectories) hasDiverged() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.diverged
}

// compareCopies compares this hub's copy of the log with those of both others, backwards from its
// end. It returns an error if the two agree with each other and not with this one, or if this one has
// records that neither gets. While one of them is away or of an older release, it waits.
func (p *peerDirectories) compareCopies(ctx context.Context) error {
	log := p.hub.logName()

	// NATS may be reopening the copy, which must not pass for an empty one.
	_, last, open := p.server.OwnBounds(log)
	for ; !open; _, last, open = p.server.OwnBounds(log) {
		select {
		case <-time.After(compareRetry):
		case <-ctx.Done():
			return nil
		}
	}
	begins := uint64(1) // the first record that all three have

	for compared, ahead := 0, 0; compared < compareBytes; {
		first, _, _ := p.server.OwnBounds(log)
		if begins = max(begins, first); last < begins {
			break
		}

		r := recordRange{max(begins, last-min(last, compareStep-1)), last}
		theirs := p.askChecksums(ctx, r)
		own, size, whole := p.server.OwnChecksum(log, r.First, r.Last)
		whole = whole && len(theirs) == 2
		beyondBoth := whole
		for _, s := range theirs {
			begins, whole, beyondBoth = max(begins, s.Begins), whole && s.Whole, beyondBoth && s.Full && s.Ends < last
		}
		if ahead++; !beyondBoth {
			ahead = 0
		}

		switch {
		case ahead > aheadRetries, whole && theirs[0].Sum == theirs[1].Sum && theirs[0].Sum != own:
			p.mu.Lock()
			p.diverged = true
			p.mu.Unlock()
			return p.hub.divergedError()
		case whole:
			last, compared = r.First-1, compared+size
		default:
			select {
			case <-time.After(compareRetry):
			case <-ctx.Done():
				return nil
			}
		}
	}

	_ = p.hub.dir.MarkCompared() // otherwise the next start compares again
	return nil
}

// askChecksums returns the answers that arrive in time.
func (p *peerDirectories) askChecksums(ctx context.Context, r recordRange) (sums []rangeSum) {
	p.send(directoryReport{Ask: true, Compare: &r})

	for pause := comparePause; pause < compareRetry && len(sums) < 2; pause *= 2 {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}

		sums = nil
		p.mu.Lock()
		for _, s := range p.sums {
			if s.recordRange == r {
				sums = append(sums, s)
			}
		}
		p.mu.Unlock()
	}
	return sums
}

func (h *instance) divergedError() error {
	return fmt.Errorf("directory %s: it %s: %s", h.cfg.Dir, divergedWhat, divergedAdvice)
}

// watchPeers exchanges reports with the other hubs until the hub ends. It calls fail if the hub's
// copy of the log differs from theirs.
func (h *instance) watchPeers(fail func(error)) (err error) {
	if h.peers, err = h.listenToPeers(h.server, h.conn); err != nil {
		return err
	}

	h.wg.Go(func() { h.peers.answerLoop(h.ctx) })
	if h.dir.Uncompared() {
		h.wg.Go(func() {
			if err := h.peers.compareCopies(h.ctx); err != nil {
				h.log.Error("this hub's copy of the ledger is wrong", "err", err)
				fail(err)
			}
		})
	}
	return nil
}
