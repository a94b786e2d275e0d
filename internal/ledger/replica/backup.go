package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// MaxPurgeDelay is the longest that the writer delays a purge for a backup.
const MaxPurgeDelay = 5 * time.Minute

// isPurgeDelayed reports whether the purge should wait for a backup that still needs the records. It waits only while
// that costs the cluster nothing: until the log has grown enough for the next snapshot, and not when space is short.
func (l *Ledger) isPurgeDelayed() bool {
	if l.cfg.BackupNeeds == nil {
		return false
	}
	if needed := l.cfg.BackupNeeds(); needed == 0 || needed >= l.purgeBefore {
		return false
	}

	isShort := l.Full() || l.noRoom || l.cfg.LacksMemory != nil && l.cfg.LacksMemory()
	hasGrown := l.bytes-l.snapBytes >= max(uint64(l.cfg.SnapshotBytes), l.snapSize)
	return !isShort && !hasGrown && time.Since(l.snapshotAt) < MaxPurgeDelay
}

// RequestSnapshot asks the writer for a snapshot, unless it has written one at a position above after. The request may
// be lost, so the caller repeats it.
func (l *Ledger) RequestSnapshot(after uint64) {
	l.handleSnapshotRequest(binary.LittleEndian.AppendUint64([]byte(snapshotRequest), after))
}

// Mark returns the beginning of a record, which has its checksum and its writer's random nonce. Two logs that have the
// same mark at one position are equal up to there.
func Mark(record []byte) []byte { return record[:min(len(record), headLen)] }

// A SnapshotFinder finds the complete snapshots in records that are passed to it in order. Its fields may be saved, to
// continue later.
type SnapshotFinder struct {
	Epoch  uint64 `json:"epoch"`  // the highest so far
	Latest uint64 `json:"latest"` // the record with which a log must begin for the latest snapshot to load; 0: none
}

// Add passes the next record, and returns an error if it is damaged.
func (f *SnapshotFinder) Add(seq uint64, data []byte) error {
	r, err := parseRecord(data)
	if err != nil || r.epoch < f.Epoch { // its writer had been replaced, so it does not count
		return err
	}

	f.Epoch = r.epoch
	if at, ok := SnapshotAt(data); ok {
		f.Latest = at
	} else if seq == 1 {
		f.Latest = 1 // a whole log needs no snapshot
	}
	return nil
}

// A Replay is a log that nobody else uses, and whose records have been applied to a State.
type Replay struct{ l *Ledger }

// ReplayLog applies a log to cfg.State as a starting replica does. It calls only Apply and Restore, and returns a
// *PanicError if they panic. Of cfg it uses Conn, Name, Subject, State, MaxLevel, Level and Room.
func ReplayLog(ctx context.Context, cfg Config) (*Replay, error) {
	log, err := broker.OpenLog(ctx, cfg.Conn, broker.LogConfig{Name: cfg.Name, Subject: cfg.Subject})
	if err != nil {
		return nil, err
	}

	cfg.purgeStep = purgeStep
	l := &Ledger{cfg: cfg, log: log, logger: slog.New(slog.DiscardHandler)}
	return &Replay{l}, guard(func() error { return l.load(ctx) })
}

// Append applies entries, and appends them as the only round of a new epoch. Ledger time does not advance, so nothing
// becomes due before them. It may be called once.
func (r *Replay) Append(ctx context.Context, entries ...[]byte) error {
	l := r.l
	if l.next == 0 {
		return errors.New("the log is empty")
	}
	l.epoch, l.nonce = l.chain.epoch+1, rand.Uint64()

	opening, round := make([]byte, headLen), make([]byte, headLen+1)
	l.sealAtLevel(opening, kindOpening, 0, l.chain.now)
	for _, e := range entries {
		round = appendEntry(round, e)
		if err := guard(func() error { l.cfg.State.Apply(l.chain.now, e); return nil }); err != nil {
			return err
		}
	}
	l.sealAtLevel(round, kindRound, 1, l.chain.now)

	return l.log.AppendAll(ctx, l.next-1, opening, round)
}
