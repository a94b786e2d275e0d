package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// A snapshot holds the State as of one record, and is appended in pieces after that record while
// rounds go on. A reader restores the snapshot and then applies every round after that record,
// including those between the pieces.

// snapshotWriter is a snapshot that is being prepared or written.
type snapshotWriter struct {
	head  pieceHead // of the next piece
	next  func(size int) (part []byte, last bool)
	stop  func()
	now   int64
	size  uint64 // so far
	bytes uint64 // Ledger.bytes at the snapshot's position

	last     bool          // the last piece was sent
	inFlight bool          // a piece is in flight
	began    time.Time     // when the latest piece was requested
	took     time.Duration // from then until it was stored
}

// isPreparing reports whether the snapshot has yet to begin. Only began and took are set then, for the latest step.
func (t *snapshotWriter) isPreparing() bool { return t.next == nil }

// A piece is sent when no round is waiting, or when rounds have had the log for piecePause times as
// long as the last piece took, but after pieceEvery at the latest: a snapshot must finish under any
// load.
const (
	piecePause = 3
	pieceEvery = 20 * time.Millisecond
)

// snapshotRetryDelay is the pause after a snapshot that had to be given up.
const snapshotRetryDelay = 2 * time.Second

// snapshotTimePerByte is several times what a snapshot takes, so that those for ReplayIsTooLong add little work.
const snapshotTimePerByte = 100 * time.Nanosecond

// A start spends about archiveLoadPerByte on a snapshot that is mostly archives. The rounds after it may take
// as long, or shortReplay.
const (
	archiveLoadPerByte = 8 * time.Nanosecond
	shortReplay        = 2500 * time.Millisecond
)

// snapshotDue reports whether a snapshot would now shorten the log enough to be worth its cost.
func (l *Ledger) snapshotDue() bool {
	if l.snapshot != nil || l.purgeBefore != 0 || l.ticks < l.nextSnapshotAt {
		return false
	}

	if l.isSnapshotWanted() || l.mustErase() || l.cfg.NeedsSnapshot != nil && l.cfg.NeedsSnapshot() {
		return true
	}

	// A short log can stand for much work: a tick of a few bytes may collect the garbage of a whole heap.
	if l.cfg.ReplayIsTooLong != nil && uint64(l.replayTime/snapshotTimePerByte) >= l.snapSize && l.cfg.ReplayIsTooLong(l.replayTime) {
		return true
	}

	// A log as long as such a snapshot would take ten times as long to read.
	slowsStart := l.replayTime >= max(shortReplay, time.Duration(l.snapSize)*archiveLoadPerByte)
	if slowsStart && l.cfg.ArchivedBytes != nil && l.cfg.ArchivedBytes() > int64(l.snapSize/2) {
		return true
	}

	// One small entry can delete most of the state. Every start would go on loading all of it.
	if l.cfg.Shrinkage != nil && l.cfg.Shrinkage() >= max(l.cfg.SnapshotBytes, int64(l.snapSize/2)) {
		return true
	}
	return l.bytes-l.snapBytes >= max(uint64(l.cfg.SnapshotBytes), l.snapSize)
}

// prepareSnapshot takes a step towards a snapshot that is due, and begins the snapshot once the State is ready.
func (l *Ledger) prepareSnapshot() {
	began := time.Now()
	if l.cfg.PrepareSnapshot != nil && !l.cfg.PrepareSnapshot() {
		l.snapshot = &snapshotWriter{began: began, took: time.Since(began)}
		return
	}

	l.snapshot = nil
	l.startSnapshot()
}

// startSnapshot begins a snapshot of the state after the last record that was sent.
func (l *Ledger) startSnapshot() {
	next, stop := l.cfg.State.Snapshot()
	if next == nil {
		return // the state of an empty log: it allows no purge
	}

	bytes := l.bytes
	for _, f := range l.inFlight {
		bytes += uint64(len(f.buf))
	}
	l.snapshot = &snapshotWriter{
		head: pieceHead{at: l.head, index: l.index, base: l.base, parts: unknownParts},
		next: next, stop: stop, now: l.lastNow, bytes: bytes,
	}
}

// dropSnapshot ends the snapshot that is being written, if there is one.
func (l *Ledger) dropSnapshot() {
	if l.snapshot != nil && !l.snapshot.isPreparing() {
		l.snapshot.stop()
	}
	l.snapshot = nil
}

// pieceDue reports whether the next piece should be sent before the next round. Only one piece is
// in flight at a time, so no round waits for more than one.
func (l *Ledger) pieceDue() bool {
	t := l.snapshot
	if t == nil || t.last || t.inFlight {
		return false
	}

	// A transfer has gaps in which it waits for its receiver. Pieces in each of them would halve its rate.
	busy := l.roundDue() || l.cfg.BusyUntil != nil && l.beganNow+time.Since(l.began).Milliseconds() < l.cfg.BusyUntil()
	return !busy || l.roundsOutrunSnapshot() || l.roundSincePiece && time.Since(t.began) >= t.took+min(piecePause*t.took, pieceEvery)
}

// sendPiece sends the next piece of a snapshot.
func (l *Ledger) sendPiece(t *snapshotWriter) {
	t.began, t.inFlight = time.Now(), true
	part, last := t.next(maxPiece)
	if last {
		t.last, t.head.parts = true, t.head.part+1
	}

	f := &sentRecord{buf: make([]byte, headLen, headLen+pieceHeadLen+len(part)), kind: kindPiece, now: t.now, snapshot: t}
	f.buf = append(t.head.append(f.buf), part...)
	t.head.part++
	t.size += uint64(len(part))
	l.sendRecord(f)
}

// pieceStored records that a piece is in the log. After the last piece it starts the purge.
func (l *Ledger) pieceStored(t *snapshotWriter) {
	t.inFlight, t.took = false, time.Since(t.began)
	if t != l.snapshot || !t.last {
		return
	}

	l.snapshotDone(t.bytes)
	l.snapSize, l.purgeBefore, l.purgeAt = t.size, t.head.at, l.ticks
	l.wroteAt = t.head.at
	l.dropSnapshot()
	l.purge()
}

// purgeStep is about how many bytes are purged at once. The log appends nothing meanwhile.
const purgeStep = 8 << 20

// purgePause is how long the log is left to the rounds between two steps.
const purgePause = 50 * time.Millisecond

// maxPurgePoints is how many purge points are kept: enough for a log of 32 GiB.
const maxPurgePoints = 4096

// purgePoints are sequence numbers at which a purged log may begin, one per purgeStep bytes. All
// belong to records that count: a log that began with an abandoned record would hide those after
// it (see chain).
type purgePoints struct {
	seqs  []uint64
	bytes int // since the last of them
}

// add accounts for a record that counts.
func (s *purgePoints) add(seq uint64, bytes, step int) {
	if s.bytes += bytes; s.bytes < step || len(s.seqs) > 0 && seq <= s.seqs[len(s.seqs)-1] {
		return
	}
	if len(s.seqs) == maxPurgePoints {
		s.seqs = slices.Delete(s.seqs, 0, maxPurgePoints/2)
	}
	s.seqs, s.bytes = append(s.seqs, seq), 0
}

// takeUntil removes the points before seq, and returns them followed by seq.
func (s *purgePoints) takeUntil(seq uint64) []uint64 {
	n, _ := slices.BinarySearch(s.seqs, seq)
	before := append(slices.Clone(s.seqs[:n]), seq)
	s.seqs = slices.Delete(s.seqs, 0, n)
	return before
}

// purge removes the records that the last snapshot covers, except the one after which it was
// taken, so that the first record of the log always counts. It works in steps, from the front. If
// the process ends between two steps, the log may still hold an earlier snapshot, complete or not,
// without all the records after it; loadOnce skips such a snapshot.
func (l *Ledger) purge() {
	if l.purgeBefore == 0 || l.purging || l.ticks < l.purgeAt || l.isPurgeDelayed() {
		return
	}

	l.purging = true
	keep := l.purgeBefore
	points := l.purgePoints.takeUntil(keep)
	l.wg.Go(func() {
		err := l.purgeSteps(points)

		l.mu.Lock()
		defer l.mu.Unlock()
		l.funcs = append(l.funcs, func() {
			l.purging = false
			l.purgeAt = l.ticks + uint64(2*time.Second/tickEvery)
			if err == nil && l.purgeBefore == keep {
				l.purgeBefore = 0
			}
		})
		if err != nil && l.ctx.Err() == nil {
			l.logger.Warn("what a snapshot holds could not be removed from the log yet", "err", err)
		}
		l.wake()
	})
}

func (l *Ledger) purgeSteps(seqs []uint64) error {
	purge := func(seq uint64) error {
		ctx, cancel := context.WithTimeout(l.ctx, 5*time.Second)
		defer cancel()
		return l.log.Purge(ctx, seq)
	}

	for i, seq := range seqs {
		if i > 0 && !l.cfg.Memory { // a purge in memory is quick, and must keep up with the rounds
			select {
			case <-l.ctx.Done():
				return context.Cause(l.ctx)
			case <-time.After(purgePause):
			}
		}
		if err := purge(seq); err != nil {
			return err
		}
	}
	return nil
}

// snapshotReader is a snapshot that is being restored. The State consumes the pieces on a goroutine
// of its own while the log is being read; they are never concatenated.
type snapshotReader struct {
	parts chan []byte
	done  chan struct{}
	err   error // once done
}

// piecesAhead is how many pieces may wait for the State.
const piecesAhead = 8

func (l *Ledger) startRestore(ctx context.Context) *snapshotReader {
	r := &snapshotReader{parts: make(chan []byte, piecesAhead), done: make(chan struct{})}
	go func() { // end waits for it
		defer close(r.done)
		var waitErr error
		parts := func(yield func([]byte) bool) {
			for part := range r.parts {
				if waitErr = l.awaitRoom(ctx); waitErr != nil || !yield(part) {
					return
				}
			}
		}
		err := guard(func() error { return l.cfg.State.Restore(parts) })
		r.err = cmp.Or(waitErr, err)
	}()
	return r
}

// add hands a piece to the State. It returns at once if Restore has already returned.
func (r *snapshotReader) add(part []byte) {
	select {
	case r.parts <- part:
	case <-r.done:
	}
}

// end signals that no piece follows, and returns the result of Restore.
func (r *snapshotReader) end() error {
	close(r.parts)
	<-r.done
	return r.err
}

// restoreError adds the log's name to an error of Restore. It returns nil for nil.
func (l *Ledger) restoreError(err error) error {
	if err != nil {
		return fmt.Errorf("log %s: snapshot: %w", l.cfg.Name, err)
	}
	return nil
}

// tail buffers the records after a snapshot's position that are read among its pieces, so that the
// log, which is mostly pieces, is not read twice.
type tail struct {
	limit   int    // of bytes
	from    uint64 // sequence number of the first
	records []record
	bytes   int
	full    bool // later records are not buffered, and are read again

	laterPieces []tailPiece // those among the later records
}

// A tailPiece is a piece without its body.
type tailPiece struct {
	seq  uint64
	head record
}

// maxTail is how many bytes of rounds may be kept.
const maxTail = 64 << 20

func (t *tail) add(seq uint64, r *record) {
	kept := *r
	if r.kind == kindPiece {
		kept.body = nil // the State has it
	}
	if t.full {
		if r.kind == kindPiece {
			t.laterPieces = append(t.laterPieces, tailPiece{seq, kept})
		}
		return
	}

	if len(t.records) == 0 {
		t.from = seq
	}
	t.records = append(t.records, kept)
	t.bytes += headLen + len(kept.body)
	t.full = t.bytes > t.limit
}

// begin drops the records before seq: the snapshot holds them.
func (t *tail) begin(seq uint64) {
	switch {
	case t.from > seq, t.full && t.from+uint64(len(t.records)) <= seq: // the records right after the snapshot were not buffered
		*t = tail{full: true, laterPieces: t.laterPieces}
		return
	case seq > t.from:
		n := min(int(seq-t.from), len(t.records))
		for _, r := range t.records[:n] {
			t.bytes -= headLen + len(r.body)
		}
		t.records, t.from = t.records[n:], seq
	}
}
