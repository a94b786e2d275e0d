package hub

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// A scrub verifies a hub's files while it runs, and then compares its log with those of the other hubs.
const (
	scrubPause = time.Minute // between two scrubs, at least
	scrubIdle  = 3           // the pause after a long scrub, as a multiple of its duration
	scrubRate  = 8 << 20     // bytes a second
)

// scrubLoop scrubs until the hub ends.
func (h *instance) scrubLoop() {
	t := time.NewTimer(scrubPause)
	defer t.Stop()

	for compared := uint64(0); ; {
		select {
		case <-t.C:
			began := time.Now()
			compared = h.scrub(compared, h.pace)
			t.Reset(max(scrubPause, scrubIdle*time.Since(began)))
		case <-h.server.Suspicions():
			h.verifyStore()
		case <-h.ctx.Done():
			return
		}
	}
}

// errSuspicion ends a slow verification in favour of a fast one.
var errSuspicion = errors.New("NATS has logged damage")

// pace waits for as long as it takes to read so many bytes at scrubRate.
func (h *instance) pace(bytes int) error {
	select {
	case <-time.After(time.Duration(bytes) * time.Second / scrubRate):
		return nil
	case <-h.server.Suspicions():
		return errSuspicion
	case <-h.ctx.Done():
		return context.Cause(h.ctx)
	}
}

// scrub makes one scrub. It takes and returns the number of the last record that has been compared.
func (h *instance) scrub(compared uint64, pace func(bytes int) error) uint64 {
	h.repairOwnFiles()
	err := h.dir.Scrub(pace).Verify()
	if err == nil && h.peers != nil {
		compared, err = h.peers.compareLogs(h.ctx, compared, pace)
	}

	switch {
	case errors.Is(err, errDiverged):
		h.damage.handling.Lock()
		defer h.damage.handling.Unlock()
		h.handleDamage(err)
	case err != nil:
		h.verifyStore()
	}
	return compared
}

func (h *instance) repairOwnFiles() {
	h.damage.handling.Lock()
	defer h.damage.handling.Unlock()

	switch repaired, err := h.dir.RepairOwnFiles(); {
	case err != nil:
		h.log.Debug("the directory's record cannot be written", "err", err) // the store reports a full disk
	case len(repaired) > 0:
		h.log.Warn("files of the directory were damaged or out of date, and are written again", "dir", h.cfg.Dir, "files", repaired)
	}
}

// verifyStore verifies the store at full speed, and reports whether it has found and handled damage.
func (h *instance) verifyStore() bool {
	h.damage.handling.Lock()
	defer h.damage.handling.Unlock()

	err := h.dir.Scrub(func(int) error { return context.Cause(h.ctx) }).Confirm()
	if err == nil || h.ctx.Err() != nil || h.server.CatchingUp() {
		return false
	}
	if _, ok := errors.AsType[*broker.Damage](err); !ok {
		h.log.Warn("the directory cannot be verified", "dir", h.cfg.Dir, "err", err)
		return false
	}

	h.handleDamage(err)
	return true
}

// Raft compares its own logs, and not the records that they have produced. Those differ, with correct
// checksums, at a hub that once ran alone, or that was given back an older copy of its whole directory.
const (
	compareStep  = 128       // records
	compareBytes = 256 << 20 // in one scrub, from the end of the log; snapshots soon replace what is older
	comparePause = 2 * time.Millisecond
	compareTime  = time.Second // for the answers
)

var errDiverged = errors.New("its log has other records than those of both other hubs")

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

// compareLogs compares the records after done that all three hubs have, and returns how far they are
// compared then. The error is errDiverged if the other two agree with each other and not with this hub.
func (p *peerDirectories) compareLogs(ctx context.Context, done uint64, pace func(bytes int) error) (uint64, error) {
	log := p.hub.logName()
	first, last, _ := p.server.OwnBounds(log)
	bounds := p.askChecksums(ctx, recordRange{last, last})
	if len(bounds) != 2 {
		return done, nil
	}
	first, last = max(first, done+1, bounds[0].Begins, bounds[1].Begins), min(last, bounds[0].Ends, bounds[1].Ends)

	for end, bytes := last, 0; end >= first && bytes < compareBytes; {
		r := recordRange{max(first, end-min(end, compareStep-1)), end}
		theirs := p.askChecksums(ctx, r)
		own, size, whole := p.server.OwnChecksum(log, r.First, r.Last)
		switch {
		case !whole || len(theirs) != 2 || !theirs[0].Whole || !theirs[1].Whole: // purged meanwhile, or a hub is away
			return done, nil
		case theirs[0].Sum == theirs[1].Sum && theirs[0].Sum != own:
			return done, fmt.Errorf("%w, between %d and %d", errDiverged, r.First, r.Last)
		}

		if err := pace(size); err != nil {
			return done, err
		}
		end, bytes = r.First-1, bytes+size
	}
	return max(done, last), nil
}

// askChecksums returns the answers that arrive in time.
func (p *peerDirectories) askChecksums(ctx context.Context, r recordRange) (sums []rangeSum) {
	p.mu.Lock()
	clear(p.sums)
	p.mu.Unlock()
	p.send(directoryReport{Ask: true, Compare: &r})

	for pause := comparePause; pause < compareTime && len(sums) < 2; pause *= 2 {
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
