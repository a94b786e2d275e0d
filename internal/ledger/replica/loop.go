package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// loopState is the state that the state goroutine owns. chain and next describe what is known to
// be stored; the writer's records in flight come after that.
type loopState struct {
	chain       chain
	base        int64         // ms: the wall clock at the beginning of the log
	next        uint64        // sequence number of the next record; 0: the log is empty
	pieces      pieceTracker  // follows the snapshot pieces that are read
	bytes       uint64        // of the records that were accepted, without the pieces of snapshots
	snapBytes   uint64        // bytes at the last snapshot
	snapSize    uint64        // of the last snapshot
	replayTime  time.Duration // spent applying rounds since then
	snapshotAt  time.Time     // when it was complete; under mu
	purgePoints purgePoints   // of the next purge
	ticks       uint64        // of the loop
	noRoom      bool          // the last call of Config.Room has failed

	// Used by a standby.
	silentTicks     int // since the last sign of the writer
	patience        int // silentTicks at which this standby takes over
	sincePoll       int // ticks
	seenBeats       uint64
	failedTakeovers int // in a row

	writerState
	faultState
	rate
	releases   chan storedRound
	unreleased atomic.Int64 // stored rounds whose Release has not returned
	blocked    atomic.Bool  // the loop waits for room in releases
}

// storedRound is a round that waits for releaseLoop.
type storedRound struct {
	release Release
	n       int // entries
}

// rate counts rounds per second.
type rate struct {
	at     time.Time
	rounds uint64
}

var errLeft = errors.New("left")

// run is the goroutine that owns the State.
func (l *Ledger) run() {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	l.due = time.NewTimer(time.Hour)
	defer l.due.Stop()

	err := l.loop(tick)
	if errors.Is(err, errLeft) || l.ctx.Err() != nil {
		err = nil
	}

	l.dropSnapshot()
	l.leading.Store(false)
	l.submitMu.Lock()
	l.refusal.Store(&errClosed)
	l.pending, l.pendingBytes = nil, 0
	l.submitMu.Unlock()
	l.closePipe()
	close(l.releases)

	l.mu.Lock()
	l.err = err
	l.stats.Writer = false
	l.mu.Unlock()
	if err != nil {
		l.logger.Error("the ledger has ended", "err", err)
	}
	close(l.done)
}

var errClosed = ErrClosed // for a pointer to it

// loop takes a step as the writer or as a standby whenever it is woken, until the ledger ends.
func (l *Ledger) loop(tick *time.Ticker) error {
	l.randomizePatience()
	for {
		ticked := false
		select {
		case <-l.ctx.Done():
			return nil
		case <-l.wakeup:
		case <-l.due.C:
		case <-tick.C:
			ticked = true
			l.ticks++
		}

		l.progress.Add(1)
		if err := l.contain(guard(func() error { return l.step(ticked) })); err != nil {
			return err
		}
		l.updateStats(ticked)
	}
}

// step runs the functions of Do, and then does the work of this replica's role.
func (l *Ledger) step(ticked bool) error {
	l.runFuncs()
	switch {
	case l.pendingPanic != nil:
		return l.pendingPanic
	case l.leading.Load():
		return l.stepWriter(ticked)
	}
	return l.stepStandby(ticked)
}

func (l *Ledger) runFuncs() {
	l.mu.Lock()
	funcs := l.funcs
	l.funcs = nil
	l.mu.Unlock()
	for _, f := range funcs {
		f()
	}
}

// updateStats copies the loop's state to stats.
func (l *Ledger) updateStats(ticked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.stats
	s.Writer, s.Epoch, s.Last, s.Now = l.leading.Load(), l.chain.epoch, max(l.next, 1)-1, l.chain.now
	s.InFlight, s.LogBytes, s.Began = len(l.inFlight), l.bytes-l.snapBytes, l.base
	if now := time.Now(); ticked && now.Sub(l.rate.at) >= time.Second {
		s.Rate = float64(s.Rounds-l.rate.rounds) / now.Sub(l.rate.at).Seconds()
		l.rate = rate{now, s.Rounds}
	}
}

// releaseLoop releases the stored rounds, in order.
func (l *Ledger) releaseLoop() {
	for r := range l.releases {
		if r.release != nil {
			r.release.Release()
		}

		l.mu.Lock()
		l.stats.Rounds++
		l.stats.Entries += uint64(r.n)
		l.mu.Unlock()
		if l.unreleased.Add(-1) == 0 || l.blocked.Load() {
			l.wake()
		}
	}
}

// randomizePatience draws how long this standby waits for a silent writer.
func (l *Ledger) randomizePatience() {
	n, spread := l.minPatience(), l.minPatience()/2
	if l.cfg.LeadsLog != nil { // the first ticks are left to the standby that leads the log
		n, spread = n+headStartTicks, max(spread-headStartTicks, 0)
	}
	l.patience = n + rand.IntN(spread+1)
}

// minPatience returns Config.Patience in ticks.
func (l *Ledger) minPatience() int { return max(int(l.cfg.Patience/tickEvery), 2) }

// goesFirst reports whether this standby takes over before its patience has ended. The standby
// that leads the log waits without jitter, and not at all if the log has never had a writer.
func (l *Ledger) goesFirst() bool {
	return l.cfg.LeadsLog != nil && (l.next == 0 || l.silentTicks >= l.minPatience()) && l.cfg.LeadsLog()
}

// damageError returns the error for a record that cannot be parsed.
func (l *Ledger) damageError(seq uint64, err error) error {
	return fmt.Errorf("record %d of the log %s: %w: another program wrote to %s, or the store is damaged; "+
		"restore the store directory from a copy, or stop all hubs and remove the log (stream %s) to begin a new one without what this one held",
		seq, l.cfg.Name, err, l.cfg.Subject, l.cfg.Name)
}

// loadTries is how many reads in a row may yield no record before a load starts over. Starting over
// loses what was read, so with few tries a busy machine would never finish a large log.
const loadTries = 20

// readRetryDelay is the pause between reads, which fail at once while the connection is down.
const readRetryDelay = 100 * time.Millisecond

// readWithRetry is Log.ReadBefore, but resumes a read that ended early. It gives up after tries reads in
// a row without a record.
func (l *Ledger) readWithRetry(ctx context.Context, from, end uint64, tries int, f func(seq uint64, data []byte) error) error {
	for left := tries; ; {
		next, err := l.log.ReadBefore(ctx, from, end, f)
		if !errors.Is(err, broker.ErrUnavailable) || ctx.Err() != nil {
			return err
		}

		if left--; next != from {
			from, left = next, tries
		}
		if left == 0 {
			return err
		}

		l.progress.Add(1)
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(readRetryDelay):
		}
	}
}

// read calls f with the records that count, from l.next on, as far as the answering server has
// them. A record for which f returns an error is not consumed.
func (l *Ledger) read(ctx context.Context, tries int, f func(r *record) error) error {
	return l.readBefore(ctx, broker.NoEnd, tries, f)
}

// readBefore is like read, but stops before the record end.
func (l *Ledger) readBefore(ctx context.Context, end uint64, tries int, f func(r *record) error) error {
	return l.readWithRetry(ctx, l.next, end, tries, func(seq uint64, data []byte) error {
		r, err := l.parse(seq, data)
		if err != nil {
			return err
		}

		if !l.leading.Load() { // the writer reads only what it has applied
			if err := l.awaitRoom(ctx); err != nil {
				return err
			}
		}

		if c := l.chain; c.accept(&r) {
			if err := f(&r); err != nil {
				return err
			}
			l.chain = c
			l.countBytes(r.kind, len(data))
			l.purgePoints.add(seq, len(data), l.cfg.purgeStep)
			if r.kind == kindPiece {
				if _, _, complete := l.pieces.add(&r, l.bytes); complete {
					l.snapSize = l.pieces.size
					l.snapshotDone(l.pieces.bytes)
				}
			}
		}
		l.next = seq + 1
		return nil
	})
}

// countBytes adds a stored record to l.bytes. Snapshot pieces are left out: a snapshot larger than
// SnapshotBytes would otherwise trigger the next one.
func (l *Ledger) countBytes(k kind, bytes int) {
	if k == kindPiece {
		return
	}

	l.bytes += uint64(bytes)
	if l.cfg.LogGrew != nil {
		l.cfg.LogGrew(bytes)
	}
}

// snapshotDone records that the snapshot taken at the given value of l.bytes is complete.
func (l *Ledger) snapshotDone(bytes uint64) {
	l.snapBytes, l.replayTime = bytes, 0
	l.mu.Lock()
	l.snapshotAt = time.Now()
	l.mu.Unlock()
}

// replayRound applies a record to the State, if it is a round.
func (l *Ledger) replayRound(r *record) error {
	if r.kind == kindRound {
		began := time.Now()
		if r.hasTick() {
			l.cfg.State.Apply(r.now, nil)
		}
		for e := range r.entries {
			l.cfg.State.Apply(r.now, e)
		}
		l.replayTime += time.Since(began)
	}
	return nil
}

var (
	errComplete   = errors.New("the snapshot is complete")
	errNoSnapshot = errors.New("the log begins in the middle and no snapshot in it is complete")
)

// load builds the state from the log.
func (l *Ledger) load(ctx context.Context) error {
	for try := 0; ; try++ {
		err := l.loadOnce(ctx)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errNoSnapshot) && try < 20: // the replica that answered may be behind
		case errors.Is(err, broker.ErrTruncated), errors.Is(err, broker.ErrUnavailable):
		default:
			return err
		}

		l.progress.Add(1)
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// loadOnce makes one attempt to build the state. A log that begins with its genesis record is
// replayed in full. Of a purged log it restores the first usable snapshot and replays the rest.
func (l *Ledger) loadOnce(ctx context.Context) error {
	l.chain, l.next, l.pieces, l.bytes, l.snapBytes, l.snapSize = chain{}, 0, pieceTracker{}, 0, 0, 0
	l.purgePoints, l.loadedAt = purgePoints{}, 0

	var last record
	var restore *snapshotReader // the snapshot being restored; nil if none has begun
	drop := func() {
		if restore != nil {
			_ = restore.end() // its writer died before the last piece
			restore = nil
		}
	}
	defer drop()

	buffered := tail{limit: cmp.Or(l.cfg.maxTail, maxTail)}
	empty, purged := true, false
	firstSeq := uint64(0) // sequence number of the first record
	err := l.readWithRetry(ctx, 0, broker.NoEnd, loadTries, func(seq uint64, data []byte) error {
		r, err := l.parse(seq, data)
		if err != nil {
			return err
		}
		if empty {
			empty = false
			if r.kind == kindGenesis {
				return errComplete // no snapshot is needed
			}
			purged, firstSeq = true, seq
			l.chain.begin(&r)
			return nil
		}

		buffered.add(seq, &r)
		if !l.chain.accept(&r) {
			return nil
		}
		l.purgePoints.add(seq, len(data), l.cfg.purgeStep)
		if r.kind != kindPiece {
			return nil
		}

		first, ok, complete := l.pieces.add(&r, 0)
		if ok && l.pieces.head.at+1 < firstSeq { // its records are partly purged, so a later snapshot is complete
			first, ok, complete = false, false, false
		}
		if first || !ok {
			drop()
		}
		if first {
			restore = l.startRestore(ctx)
			buffered.begin(l.pieces.head.at + 1)
		}
		if ok {
			restore.add(r.body[pieceHeadLen:])
		}
		if complete {
			last = r
			return errComplete
		}
		return nil
	})

	switch {
	case err != nil && !errors.Is(err, errComplete):
		return err
	case empty: // empty
		return l.restoreError(l.cfg.State.Restore(nil))
	case !purged:
		if err := l.cfg.State.Restore(nil); err != nil {
			return l.restoreError(err)
		}
		l.chain, l.next = chain{}, 1
	case err == nil:
		return fmt.Errorf("log %s: %w", l.cfg.Name, errNoSnapshot)
	default:
		h, size := l.pieces.head, l.pieces.size
		err := restore.end()
		if restore = nil; err != nil {
			return l.restoreError(cmp.Or(context.Cause(ctx), err))
		}
		l.pieces, l.loadedAt = pieceTracker{}, h.at
		l.chain = chain{last.epoch, last.nonce, h.index, last.now}
		l.base, l.next, l.snapSize = h.base, h.at+1, size
		l.snapshotDone(0)
		if err := l.replayTail(ctx, &buffered); err != nil {
			return err
		}
	}

	return l.read(ctx, loadTries, l.replay)
}

// replayTail applies the records after the snapshot's position that were read among its pieces.
func (l *Ledger) replayTail(ctx context.Context, t *tail) error {
	for i := range t.records {
		if err := l.awaitRoom(ctx); err != nil {
			return err
		}

		r := &t.records[i]
		if l.chain.accept(r) {
			if err := l.replay(r); err != nil {
				return err
			}
			l.countBytes(r.kind, headLen+len(r.body))
		}
		l.next = t.from + uint64(i) + 1
		t.records[i] = record{}
	}

	// The other rounds are read again, but not the pieces between them, which are most of the bytes.
	for _, piece := range t.laterPieces {
		if piece.seq > l.next {
			if err := l.readBefore(ctx, piece.seq, loadTries, l.replay); err != nil {
				return err
			}
		}
		if piece.seq == l.next { // otherwise it precedes the snapshot, or the server that has answered lags
			l.chain.accept(&piece.head)
			l.next++
		}
	}
	return nil
}

// replay applies a record that was read from the log.
func (l *Ledger) replay(r *record) error {
	if r.kind == kindGenesis {
		l.base = r.now
	}

	err := guard(func() error { return l.replayRound(r) })
	if p, ok := errors.AsType[*PanicError](err); ok {
		p.Record = l.next
	}
	return err
}

// catchUp applies the log's new records. An unavailable log is not an error: the next step retries.
func (l *Ledger) catchUp(ctx context.Context) error {
	if l.next == 0 {
		return l.load(ctx)
	}

	err := l.read(ctx, 1, l.replay)
	switch {
	case errors.Is(err, broker.ErrTruncated):
		if err := l.checkDifference(true); err != nil { // the load would repair a difference without reporting it
			return err
		}
		return l.load(ctx)
	case errors.Is(err, broker.ErrUnavailable):
		return nil
	}
	return err
}

// stepStandby follows the log, and takes over if the writer has been silent for too long.
func (l *Ledger) stepStandby(ticked bool) error {
	l.mu.Lock()
	w, beats, leaving := l.writer, l.beats, l.leaving
	l.mu.Unlock()
	if leaving {
		return errLeft
	}
	if l.unfit != nil {
		return l.stepUnfit()
	}
	if err := l.awaitRoom(l.ctx); err != nil {
		return err
	}

	if ticked {
		l.silentTicks++
		l.sincePoll++
	}
	if w.last >= l.next || l.sincePoll >= pollTicks {
		l.sincePoll = 0
		was, began := l.next, time.Now()
		if err := l.catchUp(l.ctx); err != nil {
			return err
		}
		if l.next != was {
			l.silentTicks = 0
		} else { // time spent on an unanswered read counts as silence too
			l.silentTicks += min(int(time.Since(began)/tickEvery), l.patience/2)
		}
	}

	if err := l.checkDifference(false); err != nil {
		return err
	}

	if beats != l.seenBeats && w.epoch >= l.chain.epoch {
		l.silentTicks = 0
		if w.flags&beatLeaving != 0 {
			l.silentTicks = l.patience - rand.IntN(2)
		}
	}
	l.seenBeats = beats
	if l.silentTicks < l.patience && (!ticked || !l.goesFirst()) {
		return nil
	}

	err := l.takeOver(l.ctx)
	if l.leading.Load() {
		l.failedTakeovers = 0
		return err
	}

	l.randomizePatience()
	l.silentTicks = l.patience - 1 - rand.IntN(4)
	if l.failedTakeovers++; err == nil && l.failedTakeovers%20 == 0 {
		err = l.checkLogExists()
	}
	return err
}
