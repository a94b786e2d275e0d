package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// writerState is the part of loopState that only the writer uses.
type writerState struct {
	pipe     *broker.Pipe
	gen      uint64 // generation of the pipe; acks of earlier ones are ignored
	epoch    uint64
	nonce    uint64
	index    uint64 // of the next record
	head     uint64 // sequence number that the last record in flight will have
	inFlight []*sentRecord
	sendErr  error // why the last record could not be sent

	began    time.Time // when this process became the writer
	beganNow int64     // the ledger time then
	lastNow  int64     // of the last round
	tickNow  int64     // of the last tick
	due      *time.Timer

	lastResumed bool          // the last round was a resumedRound
	appendTime  time.Duration // of the last round that was acknowledged

	snapshot        *snapshotWriter // the snapshot that is being written
	nextSnapshotAt  uint64          // no snapshot begins before this tick
	roundSincePiece bool
	wroteAt         uint64 // position of the last snapshot that this replica has completed
	purgeBefore     uint64 // sequence number; 0: nothing to purge
	eraseBefore     uint64 // Erase waits for a snapshot at this position or later
	purging         bool
	purgeAt         uint64 // no purge begins before this tick
}

// sentRecord is a record in flight to the log.
type sentRecord struct {
	buf       []byte
	kind      kind
	index     uint64
	now       int64
	release   Release
	n         int    // entries
	sent      uint64 // the tick at which it was sent
	sentAt    time.Time
	applyTime time.Duration   // of a round
	seq       uint64          // 0 until it is acknowledged
	snapshot  *snapshotWriter // set if the record is a piece
}

// ack is the answer to an append.
type ack struct {
	gen    uint64
	record *sentRecord
	seq    uint64
	err    error
}

// takeOver tries to open an epoch at the end of the log. Nil does not mean that it succeeded; an
// error ends the ledger.
func (l *Ledger) takeOver(ctx context.Context) error {
	known := l.chain.epoch
	if err := l.catchUp(ctx); err != nil {
		return err
	}
	if l.chain.epoch != known {
		// Another standby may have been a moment earlier. Its first beat is then on the way, and a
		// further epoch would make it drop the entries that it has just accepted.
		return nil
	}

	if err := l.checkDifference(true); err != nil {
		return err
	}
	if err := l.openPipe(); err != nil {
		return nil //nolint:nilerr // the connection is down: it is tried again
	}

	if l.next == 0 {
		b := make([]byte, headLen)
		seal(b, kindGenesis, 0, 0, rand.Uint64(), time.Now().UnixMilli())
		if _, err := l.appendWait(ctx, 0, b); err != nil {
			l.setTrouble(err)
		}
		// Read the genesis record, whichever replica wrote it.
		if err := l.catchUp(ctx); err != nil || l.next == 0 {
			return err
		}
	}

	seq, err := l.openEpoch(ctx)
	if err != nil {
		l.setTrouble(err)
		l.closePipe()
		return nil
	}

	l.began, l.beganNow, l.lastNow, l.tickNow = time.Now(), l.chain.now, l.chain.now, 0
	l.inFlight, l.sendErr = nil, nil
	l.enterEpoch(seq)
	l.cfg.State.Lead(l.epoch, l.base)
	l.sendFirstRound()

	l.submitMu.Lock() // in one step: Submit must not refuse a caller that has seen Writer report true
	l.leading.Store(true)
	l.refusal.Store(nil)
	l.submitMu.Unlock()

	l.updateStats(false)
	l.wake()
	l.logger.Info("this hub is the writer", "epoch", l.epoch, "sequence", seq)
	l.sendBeat(true, 0)
	return nil
}

// sendFirstRound applies and sends Config.FirstEntries. The ledger time stands still for them, so
// nothing becomes due before them.
func (l *Ledger) sendFirstRound() {
	if l.cfg.FirstEntries == nil {
		return
	}

	entries := l.cfg.FirstEntries()
	buf := make([]byte, headLen+1)
	for _, e := range entries {
		buf = appendEntry(buf, e)
		l.cfg.State.Apply(l.lastNow, e)
	}
	l.sendRecord(&sentRecord{buf: buf, kind: kindRound, now: l.lastNow, n: len(entries), release: l.cfg.State.Cut()})
}

// openEpoch sets a new l.epoch and l.nonce, and appends their opening record at l.next.
func (l *Ledger) openEpoch(ctx context.Context) (seq uint64, err error) {
	l.mu.Lock()
	heard := l.writer.epoch
	l.mu.Unlock()
	l.epoch, l.nonce = max(l.chain.epoch, heard)+1, rand.Uint64()
	b := append(make([]byte, headLen), l.cfg.Hub...)
	l.sealAtLevel(b, kindOpening, 0, l.chain.now)
	return l.appendWait(ctx, l.next-1, b)
}

// enterEpoch positions the writer after its opening record, which was stored as seq.
func (l *Ledger) enterEpoch(seq uint64) {
	l.chain = chain{l.epoch, l.nonce, 1, l.chain.now}
	l.next, l.head, l.index = seq+1, seq, 1
	l.setTrouble(nil)
	l.recoveryTicks.Store(0)
}

// setRefusal sets the error that Submit returns. With nil, Submit accepts entries.
func (l *Ledger) setRefusal(why error) {
	l.submitMu.Lock()
	defer l.submitMu.Unlock()
	if why == nil {
		l.refusal.Store(nil)
		return
	}
	l.refusal.Store(&why)
}

// setTrouble sets Stats.Trouble, the reason why nothing can be appended. Nil clears it.
func (l *Ledger) setTrouble(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stats.Trouble = ""
	if err != nil {
		l.stats.Trouble = err.Error()
	}
}

func (l *Ledger) openPipe() (err error) {
	l.closePipe()
	l.pipe, err = l.log.Pipe()
	return err
}

func (l *Ledger) closePipe() {
	if l.pipe != nil {
		l.pipe.Close()
		l.pipe = nil
	}
	l.gen++
}

// appendWait appends a record and waits for the answer.
func (l *Ledger) appendWait(ctx context.Context, last uint64, b []byte) (uint64, error) {
	answer := make(chan ack, 1)
	if err := l.pipe.Append(last, b, func(seq uint64, err error) { answer <- ack{seq: seq, err: err} }); err != nil {
		return 0, err
	}

	t := time.NewTimer(openTimeout)
	defer t.Stop()
	select {
	case a := <-answer:
		return a.seq, a.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case <-t.C:
		return 0, fmt.Errorf("log %s: %w within %v", l.cfg.Name, broker.ErrUnavailable, openTimeout)
	}
}

// stepWriter handles the acks that have arrived and sends as many records as the window allows. If
// the outcome of an append is unknown, it recovers.
func (l *Ledger) stepWriter(ticked bool) error {
	l.mu.Lock()
	acks, other, leaving := l.acks, l.writer.epoch, l.leaving
	l.acks = nil
	l.mu.Unlock()

	l.refuseWithoutRoom()
	if leaving {
		l.setRefusal(ErrClosed)
		l.dropSnapshot() // the next writer takes one
	}

	unknown := l.handleAcks(acks)
	if unknown == nil && len(l.inFlight) > 0 && l.ticks-l.inFlight[0].sent > ackTicks {
		unknown = fmt.Errorf("log %s: %w", l.cfg.Name, broker.ErrUnavailable)
	}
	if ticked {
		l.stalled.Store(l.noRoom || len(l.inFlight) > 0 && l.ticks-l.inFlight[0].sent >= stalledTicks)
	}
	if unknown == nil && ticked && len(l.inFlight) > 0 && !l.cfg.Conn.Up() {
		unknown = fmt.Errorf("log %s: %w: the connection is down", l.cfg.Name, broker.ErrUnavailable)
	}
	if unknown == nil && other > l.epoch {
		unknown = errors.New("another writer was heard")
	}

	for lastTick := l.tickNow; unknown == nil && l.sendErr == nil && !l.noRoom && l.canSend() && l.sendNext(); {
		// A tick may take milliseconds. Rounds that were stored meanwhile must not wait for a window of them.
		if l.tickNow != lastTick {
			l.wake()
			break
		}
	}
	if unknown == nil {
		unknown = l.sendErr
	}
	if unknown != nil {
		return l.recoverLog(unknown)
	}

	if ticked {
		l.purge()
	}
	if l.noRoom {
		return l.yieldToStandby()
	}
	l.prepare()
	l.scheduleTick()
	if leaving && len(l.inFlight) == 0 && l.unreleased.Load() == 0 && l.nothingPending() {
		l.updateStats(false)
		l.sendBeat(true, beatLeaving)
		return errLeft
	}
	return nil
}

func (l *Ledger) nothingPending() bool {
	l.submitMu.Lock()
	defer l.submitMu.Unlock()
	return len(l.pending) == 0
}

// canSend reports whether both the window and releases have room for another round.
func (l *Ledger) canSend() bool {
	if len(l.inFlight) >= l.cfg.Window {
		return false
	}

	full := func() bool { return len(l.inFlight)+len(l.releases) >= cap(l.releases) }
	if !full() {
		return true
	}

	l.blocked.Store(true)
	if full() { // check again: releaseLoop may have advanced before it could see the flag
		return false
	}
	l.blocked.Store(false)
	return true
}

// handleAcks commits the acknowledged records, in order. An error means that the outcome of an
// append is unknown.
func (l *Ledger) handleAcks(acks []ack) (unknown error) {
	for _, a := range acks {
		if a.gen != l.gen {
			continue
		}
		if a.err != nil {
			unknown = a.err
			break
		}
		a.record.seq = a.seq
	}

	for len(l.inFlight) > 0 && l.inFlight[0].seq != 0 {
		if f := l.inFlight[0]; f.seq != l.next {
			return fmt.Errorf("log %s: record %d was acknowledged as %d", l.cfg.Name, l.next, f.seq)
		}
		l.commitFirst()
	}
	return unknown
}

// commitFirst removes the first record from inFlight. The log must have stored it.
func (l *Ledger) commitFirst() {
	f := l.inFlight[0]
	l.inFlight[0] = nil
	l.inFlight = l.inFlight[1:]

	l.next++
	l.chain.next = f.index + 1
	l.chain.now = max(l.chain.now, f.now)
	l.countBytes(f.kind, len(f.buf))
	l.purgePoints.add(f.seq, len(f.buf), l.cfg.purgeStep)

	if f.kind == kindRound {
		l.appendTime = time.Since(f.sentAt)
		l.syncTimes.Add(l.appendTime, 1)
		l.unreleased.Add(1)
		l.releases <- storedRound{f.release, f.n} // does not block; see canSend
	}
	if f.snapshot != nil {
		l.pieceStored(f.snapshot)
	}
}

// sendNext sends the next piece or round, and reports whether there was one.
func (l *Ledger) sendNext() bool {
	if l.pieceDue() {
		l.roundSincePiece = false
		if !l.snapshot.isPreparing() {
			l.sendPiece(l.snapshot)
			return true
		}

		// A step sends nothing, so no ack would wake the loop for the next one. A round that waits is sent in between.
		l.prepareSnapshot()
		l.wake()
	}
	if l.roundsOutrunSnapshot() {
		return false // a piece is in flight, and its ack wakes the loop
	}

	now := max(l.lastNow, l.beganNow+time.Since(l.began).Milliseconds())
	due := l.nextDue()
	tick := due != 0 && due <= now && now > l.tickNow
	c := l.resumedRound()
	l.lastResumed = c != nil
	l.submitMu.Lock()
	if c == nil && len(l.pending) > 0 && (tick || !l.shouldBatch()) {
		c = l.pending[0]
		l.pending[0] = nil
		l.pending = l.pending[1:]
		l.pendingBytes -= len(c.buf) - headLen - 1
		l.roundCap = min(max(len(c.buf)+len(c.buf)/4, 512), maxRound)
		if len(l.pending) == 0 {
			l.pending = nil
		}
	}
	l.submitMu.Unlock()
	if c == nil {
		if !tick {
			return false
		}
		c = &pendingRound{buf: make([]byte, headLen+1)}
	}

	began := time.Now()
	if tick {
		c.buf[headLen] |= flagTick
		l.tickNow = now
		l.cfg.State.Apply(now, nil)
	}
	l.lastNow, l.roundSincePiece = now, true
	c.buf = l.applyRound(now, c.buf)
	applyTime := time.Since(began)
	l.replayTime += applyTime
	l.sendRecord(&sentRecord{buf: c.buf, kind: kindRound, now: now, n: c.n, applyTime: applyTime, release: l.cfg.State.Cut()})

	if l.snapshotDue() {
		l.prepareSnapshot()
	}
	return true
}

// shouldBatch reports whether the pending round should wait for more entries or for the ack of the
// latest round, whichever comes first. It is called with submitMu held.
func (l *Ledger) shouldBatch() bool {
	l.wakeAtBytes = 0
	if size := l.batchBytes(); len(l.pending) == 1 && len(l.pending[0].buf) < size {
		l.wakeAtBytes = size
	}
	return l.wakeAtBytes > 0
}

// syncDominates is how many times longer than applying a round its append must take, so that the next
// round always waits for it.
const syncDominates = 8

// batchBytes returns the size at which a round is worth sending before the latest one is acknowledged.
func (l *Ledger) batchBytes() int {
	if len(l.inFlight) == 0 {
		return 0
	}
	latest := l.inFlight[len(l.inFlight)-1]

	switch {
	case latest.kind != kindRound:
		return 0
	case l.cfg.Memory && l.cfg.Replicas <= 1:
		return 0 // a log in the memory of one server gains nothing by waiting
	case l.cfg.Eager && l.appendTime > syncDominates*latest.applyTime:
		// The hub's own server syncs one record after another. An early round only saves the time to
		// apply it, while all entries that miss it wait for one more sync. With replicas or a remote
		// server, appends overlap, and waiting would lower the throughput.
		return maxRound
	}

	// A smaller round would cost a sync of its own and not be stored much earlier (group commit; DeWitt
	// et al., Implementation Techniques for Main Memory Database Systems, 1984, §5.2).
	return len(latest.buf)
}

// nextDue returns the ledger time of the next tick, or 0. With several replicas the writer ticks at
// least once a second, so that it notices the loss of its majority.
func (l *Ledger) nextDue() int64 {
	due := l.cfg.State.Due()
	if latest := l.lastNow + idleRecordEvery; l.cfg.Replicas > 1 && (due == 0 || latest < due) {
		return latest
	}
	return due
}

// roundDue reports whether entries are pending or a tick is due.
func (l *Ledger) roundDue() bool {
	if !l.nothingPending() {
		return true
	}
	due := l.nextDue()
	return due != 0 && due <= l.beganNow+time.Since(l.began).Milliseconds()
}

// sendRecord seals a record and sends it after those in flight.
func (l *Ledger) sendRecord(f *sentRecord) {
	f.index = l.index
	l.index++
	f.sent, f.sentAt, f.seq = l.ticks, time.Now(), 0
	l.sealAtLevel(f.buf, f.kind, f.index, f.now)
	l.inFlight = append(l.inFlight, f)

	last, gen := l.head, l.gen
	l.head++
	if l.sendErr == nil { // otherwise an earlier record is missing
		l.sendErr = l.pipe.Append(last, f.buf, func(seq uint64, err error) {
			l.mu.Lock()
			l.acks = append(l.acks, ack{gen, f, seq, err})
			l.mu.Unlock()
			l.wake()
		})
	}
}

// scheduleTick sets the timer that wakes the loop for the next tick.
func (l *Ledger) scheduleTick() {
	if due := l.nextDue(); due != 0 {
		now := l.beganNow + time.Since(l.began).Milliseconds()
		const most = int64(time.Hour / time.Millisecond) // a state may name a time that no Duration reaches
		l.due.Reset(time.Duration(min(max(due-now, 1), most)) * time.Millisecond)
	}
}

// recoverLog reads the log after an append with an unknown outcome. It then resumes in a new epoch,
// or steps down if another writer has opened one.
func (l *Ledger) recoverLog(why error) error {
	l.logger.Warn("an append is unknown; reading the log", "err", why)
	var mine []uint64 // nonces of openings that were tried
	began, logged := l.ticksNow(), false
	l.stalled.Store(true)

	for try := 0; ; try++ {
		l.progress.Add(1)
		l.runFuncs()
		l.recoveryTicks.Store(l.ticksNow() - began)
		l.setTrouble(why)

		foreign, err := l.reconcile(mine)
		if foreign {
			return l.stepDown()
		}
		if err == nil {
			err = l.openPipe()
		}
		if err == nil && errors.Is(why, broker.ErrStorage) && l.canResendFirst() {
			// An opening is small: it would fit where the refused record does not, and use up the
			// remaining room try after try. So test for room with the record itself. It is
			// unchanged, so it counts once however many copies are stored.
			if _, err = l.appendWait(l.ctx, l.next-1, l.inFlight[0].buf); err == nil {
				why = errRoomAgain
				continue // reconcile will find it in the log
			}
		}

		if err == nil {
			seq, e := l.openEpoch(l.ctx)
			mine = append(mine[max(0, len(mine)-64):], l.nonce)
			if err = e; err == nil && l.resume(seq) {
				l.setRefusal(nil)
				l.logger.Info("this hub is the writer again", "epoch", l.epoch, "sequence", seq)
				return nil
			}
		}

		if err != nil && try%20 == 19 {
			err = errors.Join(err, l.checkLogExists())
		}
		if err != nil && isFatal(err) {
			return err
		}
		if l.ctx.Err() != nil {
			return context.Cause(l.ctx)
		}

		if err != nil {
			why = err
		}
		if errors.Is(why, broker.ErrStorage) {
			l.setRefusal(ErrStorage)
			l.purge() // one that was delayed for a backup
			if !logged {
				logged = true
				l.logger.Error("the log cannot store: nothing is accepted until it can", "err", why)
			}
		}

		if !l.pause(time.Duration(min(50+10*try, 200)) * time.Millisecond) {
			return nil
		}
	}
}

// pause waits, and runs the functions of Do meanwhile. It reports false if the ledger has ended.
func (l *Ledger) pause(d time.Duration) bool {
	for over := time.After(d); ; {
		select {
		case <-l.ctx.Done():
			return false
		case <-l.wakeup:
			l.runFuncs()
		case <-over:
			return true
		}
	}
}

var errRoomAgain = errors.New("the log was out of space, and has space again")

// canResendFirst reports whether the first record in flight, as it was sealed, is the next one that
// counts. It must be a round: snapshot pieces are given up.
func (l *Ledger) canResendFirst() bool {
	if len(l.inFlight) == 0 {
		return false
	}
	r, err := parseRecord(l.inFlight[0].buf)
	return err == nil && r.kind == kindRound && r.epoch == l.chain.epoch && r.nonce == l.chain.nonce && r.index == l.chain.next
}

// ticksNow counts ticks by the clock, since l.ticks stands still during a recovery.
func (l *Ledger) ticksNow() uint64 { return uint64(time.Since(l.began) / tickEvery) }

// isFatal reports whether retrying after err is useless.
func isFatal(err error) bool {
	return errors.Is(err, errRecord) || errors.Is(err, ErrLevel) || errors.Is(err, broker.ErrDamaged) || errors.Is(err, broker.ErrGone)
}

var errForeign = errors.New("another writer's epoch")

// reconcile reads the log and releases the rounds in flight that it finds there. It reports whether
// another writer has opened an epoch; mine has the nonces of this writer's openings.
func (l *Ledger) reconcile(mine []uint64) (foreign bool, err error) {
	err = l.read(l.ctx, 1, func(r *record) error {
		if r.kind == kindOpening {
			if !slices.Contains(mine, r.nonce) {
				return errForeign
			}
			return nil
		}

		// The record is the next of this writer's epoch, so it must be the first in flight.
		if len(l.inFlight) == 0 || l.inFlight[0].index != r.index || l.inFlight[0].kind != r.kind {
			return fmt.Errorf("log %s: %w: record %d of epoch %d is not what was sent", l.cfg.Name, errRecord, r.index, r.epoch)
		}
		f := l.inFlight[0]
		l.inFlight = l.inFlight[1:]
		if f.kind == kindRound {
			l.unreleased.Add(1)
			l.releases <- storedRound{f.release, f.n}
		}
		return nil
	})
	switch {
	case errors.Is(err, errForeign), errors.Is(err, broker.ErrTruncated):
		return true, nil
	}
	return false, err
}

// resume resends the rounds in flight after the opening record seq. Pieces are dropped, because the
// position of their snapshot has another sequence number now.
func (l *Ledger) resume(seq uint64) bool {
	flight := l.inFlight
	l.enterEpoch(seq)
	if l.snapshot != nil {
		l.dropSnapshot()
		l.nextSnapshotAt = l.ticks + uint64(snapshotRetryDelay/tickEvery) // a log without room for the pieces will not have any at once
	}

	l.inFlight, l.sendErr = nil, nil
	l.ticks = max(l.ticks, 1)
	for _, f := range flight {
		if f.kind == kindRound {
			l.sendRecord(f)
		}
	}
	l.wake()
	return true
}

// stepDown makes this process a standby.
func (l *Ledger) stepDown() error {
	ahead := len(l.inFlight)
	l.resign()
	l.logger.Warn("another hub is the writer", "epoch", l.epoch, "dropped", ahead)
	if ahead > 0 {
		return l.load(l.ctx) // the state ran ahead of the log
	}
	return nil
}

// resign ends this process's role as the writer, and drops what it has not stored.
func (l *Ledger) resign() {
	l.setRefusal(ErrNotWriter)
	l.submitMu.Lock()
	l.pending, l.pendingBytes = nil, 0
	l.submitMu.Unlock()

	l.leading.Store(false)
	l.wantedAfter.Store(0)
	l.closePipe()
	l.dropSnapshot()
	l.inFlight, l.sendErr, l.silentTicks = nil, nil, 0
	l.recoveryTicks.Store(0)
	l.setTrouble(nil)
	l.randomizePatience()

	l.cfg.State.Follow()
	l.updateStats(false)
}
