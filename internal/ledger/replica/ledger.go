// Package replica implements a replicated log of opaque entries. One writer at a time applies the
// entries to a State and appends them; standbys follow the log, and take over when the writer fails.
//
//	l, err := replica.Open(ctx, replica.Config{Conn: c, Name: "default", Hub: "a", State: s})
//	err = l.Submit(entry) // at the writer: applied, appended, and then s.Cut's result is released
//	l.Leave(ctx)          // a standby takes over at once
//
// Entries that arrive while earlier ones are in flight are appended as one record, a round. No
// timer delays them. docs/adr/0004 describes how the log is used.
//
// # Guarantees
//
// Rounds are released in order, each only after the log has stored it at the servers' tier. Every
// replica applies the same entries in the same order with the same times. Two writers are never
// both acknowledged: the log itself refuses one of them, regardless of clocks, and the refused
// writer reads the log before it does anything else.
//
// # Failures
//
// The outcome of a rejected or unanswered append is unknown. The writer then reads the log after
// the last round it knows to be stored. Either it opens a new epoch there and appends what is
// missing, or it finds another writer's epoch, drops the unreleased rounds and becomes a standby.
// An entry that Submit accepted and that was not released may then be lost or not: the submitter
// must find out from what is released, and submit it again. A writer that cannot store refuses
// entries and keeps trying.
//
// A State that panics is discarded and loaded again, and its replica stops being the writer. A stored
// record that panics is never skipped.
//
// # Files
//
//   - ledger.go: the API
//   - loop.go: the state goroutine; loading the log, and following it as a standby
//   - write.go: taking over, sending rounds, and recovering from an unknown append
//   - snapshot.go: writing and restoring snapshots, and purging the log
//   - record.go: the format of records, and which of them count
//   - level.go: feature levels in records and beats
//   - gate.go: entries of which the writer puts off a part
//   - room.go: waiting for a State whose disk is full
//   - panic.go: surviving a panic of the State
//   - unfit.go: a standby that differs from the writer, or cannot apply the log
//   - beat.go: heartbeats between replicas
//   - reader.go: a second State that has only what is stored
//   - backup.go: what a continuous backup and its restore need
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/broker"
)

// Errors of Submit. Each means that the entry was not accepted.
var (
	ErrNotWriter = errors.New("ledger: another is the writer, or nobody is yet")
	ErrBusy      = errors.New("ledger: too many entries wait for the log")
	ErrTooLarge  = errors.New("ledger: the entry is larger than 768 KiB")
	ErrClosed    = errors.New("ledger: closed")
	ErrStorage   = errors.New("ledger: the log cannot store (is the disk full?)") // the writer keeps retrying earlier entries
)

// State is what the entries are applied to. All its methods are called by one
// goroutine at a time.
type State interface {
	// Apply applies an entry, or a tick if the entry is empty. now is the ledger time in ms, which
	// never goes back. Apply must be deterministic. The entry is never modified, but retaining a
	// part of it retains its whole round, up to 256 KiB.
	Apply(now int64, entry []byte)

	// Cut returns the outputs of the entries since the last Cut, or nil. It is called at the
	// writer, once for each round.
	Cut() Release

	// Due returns the ledger time in ms at which the state needs a tick, or 0 for never.
	Due() int64

	// Snapshot begins a snapshot of the current state; entries go on being applied meanwhile. next
	// hands the ledger the next part, of about size bytes, and reports whether it is the last. All
	// entries wait while Snapshot or next runs. The ledger calls stop at the end, even if it has not
	// asked for the last part. A nil next stands for the state of an empty log.
	Snapshot() (next func(size int) (part []byte, last bool), stop func())

	// Restore replaces the state by a snapshot, whose parts it may retain. Nil stands for the state
	// of an empty log. The parts end early if the snapshot's writer died: then Restore may return
	// any error, and is called again. Otherwise an error ends the ledger.
	Restore(parts iter.Seq[[]byte]) error

	// Lead is called when this process has become the writer, before its first entry as such. base
	// is the wall clock in ms at the beginning of the log, where ledger time began.
	Lead(epoch uint64, base int64)

	// Follow is called when this process is no longer the writer.
	Follow()
}

// Release holds the outputs of a round until the round is stored.
type Release interface {
	// Release is called when the round is in the log. One goroutine, not the State's, calls it in
	// the order of the rounds; while it blocks, later rounds wait. A stored round may be released
	// late, when another writer has already sent the same outputs.
	Release()
}

// Config configures a Ledger. Conn, Name, Hub and State are required.
type Config struct {
	Conn   *broker.Conn // not closed by the ledger
	Name   string       // of the log: letters, digits, '-' and '_'
	Hub    string       // name of this process for the others
	State  State
	Logger *slog.Logger // nil means slog.Default()

	Subject  string // of the log; beats go to it with ".beat" added; zero: "dg.ledger." and the name
	Replicas int    // zero: 1
	Memory   bool   // keep the log in memory only
	MaxBytes int64  // of the log, several times SnapshotBytes; zero: what the servers allow

	// Eager makes Open take over at once if it can, without listening for another writer first.
	// It is for a single hub on its own server.
	Eager bool

	// Patience is how long the writer may be silent before a standby takes over. A random jitter
	// of up to half as much is added. Zero: 700 ms.
	Patience time.Duration

	// LeadsLog reports whether the server of this process leads the log's replicas. Such a standby
	// takes over before the others, because its appends need two messages less between servers.
	// Nil means that it never does.
	LeadsLog func() bool

	// SnapshotBytes is how much is appended before a snapshot is written and the log before it is
	// purged. If the last snapshot was larger, its size applies instead. Zero: 64 MiB.
	SnapshotBytes int64

	// MaxPending is how many bytes of entries may wait for the log. Zero: 32 MiB.
	MaxPending int

	// Window is how many rounds may be in flight. Zero: 4; a larger window gives smaller rounds
	// and no more entries per second.
	Window int

	// Room is called like a method of the State: between rounds, between the parts of Restore, and at
	// every tick. An error says that the State has no room to grow. Until that ends, a standby stops
	// following, an Eager writer refuses entries with ErrStorage, and another writer steps down.
	// Nil means that there is always room.
	Room func() error

	// LacksMemory is called like a method of the State, and reports whether memory is getting short. Rounds then
	// yield to snapshots. Nil means never.
	LacksMemory func() bool

	// LogGrew, if not nil, is called like a method of the State with the size of each record that was stored or
	// read, except the pieces of snapshots. It must not block.
	LogGrew func(bytes int)

	// Shrinkage is called like a method of the State, after the writer's rounds. It returns by how many
	// bytes the State has shrunk since its last snapshot. Nil means none.
	Shrinkage func() int64

	// PrepareSnapshot is called like Shrinkage, at the pace of a snapshot's pieces, from when a snapshot is due
	// until it reports that State.Snapshot will be quick. Nil means that it always is.
	PrepareSnapshot func() (ready bool)

	// BusyUntil is called like Shrinkage. Until the ledger time that it returns, a snapshot yields as if
	// rounds were waiting. Nil means 0.
	BusyUntil func() int64

	// NeedsSnapshot is called like Shrinkage, and reports whether a snapshot is due however short the
	// log is. Nil means never.
	NeedsSnapshot func() bool

	// ReplayIsTooLong is called like Shrinkage, with the time that the rounds since the last snapshot took
	// to apply, once that outweighs the cost of a snapshot. It reports whether one is due. Nil means never.
	ReplayIsTooLong func(time.Duration) bool

	// ArchivedBytes is called like Shrinkage. It returns the size of those parts of the State that load far
	// faster than the rounds that have filled them. Nil means none.
	ArchivedBytes func() int64

	// BackupNeeds is called like Shrinkage. It returns the first record that a backup has yet to read, or 0. The writer
	// then delays its purge, within the bounds of isPurgeDelayed. Nil means 0.
	BackupNeeds func() uint64

	// FirstEntries is called right after State.Lead. Its entries are applied before any tick or other
	// entry of the new writer. Nil means none.
	FirstEntries func() [][]byte

	// MaxLevel is the highest feature level that the State understands, below 64. Zero states none.
	MaxLevel uint8

	// Level is called like a method of the State, and returns the feature level that it has reached.
	// Nil means none.
	Level func() uint8

	// Gate is usually the State itself. Nil means that the writer applies every entry at once.
	Gate Gate

	// Panicked is called on the State's goroutine after a panic, before the State is discarded. inRound says that the
	// writer has panicked in its own work, not in a function of Do or Work, nor for Damage. The entry that Panicked may then return
	// is appended after the last good round. Nobody has applied it by then, so it must never panic. Nil means none.
	Panicked func(p *PanicError, inRound bool) (entry []byte)

	// Difference is called like a method of the State at a standby, and with finish before it takes over or loads the
	// log again. An error says that the State differs from the writer's, and makes the standby unfit. Nil means that it
	// never does.
	Difference func(finish bool) error

	// Unfit is called with the reason when this standby becomes unfit, and with nil when that ends. It may be nil.
	Unfit func(why error)

	stall     time.Duration // how long the goroutine may stand still before its beats stop; zero: 5 s
	purgeStep int           // zero: the constant
	maxTail   int           // zero: the constant
}

// Times and sizes.
const (
	beatEvery       = 100 * time.Millisecond
	tickEvery       = 50 * time.Millisecond // period of the loop's ticker
	ackTicks        = 20                    // of silence until an append is unknown
	openTimeout     = 500 * time.Millisecond
	idleRecordEvery = 1000      // ms between the records of an idle writer among several
	troubleTicks    = 40        // of recovery until the writer's beats stop
	stalledTicks    = 2         // until an append is late
	headStartTicks  = 2         // of the standby that leads the log, over the others
	pollTicks       = 5         // between a standby's reads of the log when no beat prompts one
	maxRound        = 256 << 10 // bytes; one entry may be larger
	maxEntries      = 4096      // of a round
)

// Stats describes a replica as it sees itself.
type Stats struct {
	Writer    bool
	Epoch     uint64
	Last      uint64  // sequence number of the last record that was applied and is in the log
	Now       int64   // ledger time in ms of that record
	Began     int64   // the wall clock in ms at the beginning of the log
	Rounds    uint64  // released by this process
	Entries   uint64  // in those rounds
	Rate      float64 // rounds/s, over the last second
	Pending   int     // bytes that wait for the log
	InFlight  int     // records sent and not yet acknowledged
	Tier      string  // "memory" or "file"; the server knows how often it syncs
	Replicas  int
	LogBytes  uint64        // appended since the last snapshot
	Snapshot  time.Duration // age of the last snapshot that this process saw; negative: none
	Standbys  int           // heard of within 3 s
	Lag       uint64        // records by which the slowest of them was behind at its last beat
	WriterHub string        // who is the writer, as far as this process heard
	Trouble   string        // why nothing can be appended now; empty: nothing is wrong
}

// Ledger is one process's replica of a log. It is safe for concurrent use.
//
// At the writer an entry takes these steps:
//
//  1. Submit copies it into the last round of pending.
//  2. sendNext applies that round to the State, cuts it, and appends it: it is now in inFlight.
//  3. handleAcks sees that the log has stored the round, and queues it in releases.
//  4. releaseLoop calls the round's Release.
//
// So the writer's State is ahead of the log by the rounds in flight, and a writer that steps down
// with any in flight loads its State again. Every append names the sequence number that it must
// follow. That excludes a second writer; beats only decide when a standby tries to take over.
//
// The state goroutine (run) owns the State and loopState. releaseLoop, beatLoop and at most one
// purge run beside it. The connection's goroutines pass acks and beats to it under mu. submitMu and
// mu are never held together, nor while the State is called.
type Ledger struct {
	cfg         Config
	log         *broker.Log
	logger      *slog.Logger
	life        uint64
	unsubscribe func()
	syncTimes   observe.Histogram

	ctx    context.Context // of the goroutines
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	done   chan struct{} // closed when the loop has ended
	wakeup chan struct{} // size 1: signals that the loop has work

	leading       atomic.Bool
	refusal       atomic.Pointer[error] // the error that Submit returns; nil while it accepts entries
	progress      atomic.Uint64         // grows while the loop makes progress
	recoveryTicks atomic.Uint64         // how long the current recovery has taken; 0 if there is none
	stalled       atomic.Bool           // see Stalled
	wantedAfter   atomic.Uint64         // see handleSnapshotRequest

	submitMu     sync.Mutex
	pending      []*pendingRound
	pendingBytes int
	roundCap     int // capacity of a new round in bytes: a bit more than the last round had
	wakeAtBytes  int // size of the pending round at which Submit wakes the loop; 0: none

	mu      sync.Mutex
	acks    []ack
	funcs   []func() // for the loop to call
	peers   map[uint64]peer
	writer  beat   // the last writer's beat of the highest epoch
	beats   uint64 // how many such beats were received
	leaving bool   // Leave was called
	stats   Stats
	err     error

	loopState
}

// pendingRound is a round that is being filled: a record whose header is not sealed yet.
type pendingRound struct {
	buf []byte
	n   int // entries
}

// Open opens the log and applies what it holds. It tries until ctx ends.
func Open(ctx context.Context, cfg Config) (*Ledger, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Subject = cmp.Or(cfg.Subject, "dg.ledger."+cfg.Name)
	cfg.Patience = cmp.Or(cfg.Patience, 700*time.Millisecond)
	cfg.SnapshotBytes = cmp.Or(cfg.SnapshotBytes, 64<<20)
	cfg.MaxPending = cmp.Or(cfg.MaxPending, 32<<20)
	cfg.Window = min(cmp.Or(cfg.Window, 4), 60) // of a pipe's 64
	cfg.stall = cmp.Or(cfg.stall, 5*time.Second)
	cfg.purgeStep = cmp.Or(cfg.purgeStep, purgeStep)

	l := &Ledger{
		cfg:    cfg,
		logger: cfg.Logger.With("room", "ledger", "log", cfg.Name, "hub", cfg.Hub),
		life:   rand.Uint64(),
		done:   make(chan struct{}),
		wakeup: make(chan struct{}, 1),
		peers:  map[uint64]peer{},
	}
	l.releases = make(chan storedRound, 4*cfg.Window) // so that a slow Release does not stop rounds at once
	l.refusal.Store(&errNotWriter)
	l.ctx, l.cancel = context.WithCancelCause(context.Background())

	if err := l.open(ctx); err != nil {
		l.cancel(err)
		if l.unsubscribe != nil {
			l.unsubscribe()
		}
		return nil, fmt.Errorf("ledger %s: %w", cfg.Name, err)
	}

	l.wg.Go(l.beatLoop)
	l.wg.Go(l.releaseLoop)
	l.wg.Go(l.run)
	return l, nil
}

var errNotWriter = ErrNotWriter // for a pointer to it

func (l *Ledger) beatSubject() string { return l.cfg.Subject + ".beat" }

func (l *Ledger) open(ctx context.Context) (err error) {
	l.log, err = broker.OpenLog(ctx, l.cfg.Conn, broker.LogConfig{
		Name: l.cfg.Name, Subject: l.cfg.Subject, Replicas: l.cfg.Replicas, Memory: l.cfg.Memory, MaxBytes: l.cfg.MaxBytes,
	})
	if err != nil {
		return err
	}
	if l.unsubscribe, err = l.cfg.Conn.Subscribe(l.beatSubject(), l.handleBeat); err != nil {
		return err
	}

	l.stats.Replicas, l.stats.Tier = max(l.cfg.Replicas, 1), "file"
	if l.cfg.Memory {
		l.stats.Tier = "memory"
	}

	if err := l.load(ctx); err != nil {
		return l.containAtStart(err, ctx.Done())
	}
	if l.cfg.Eager {
		return l.contain(guard(func() error { return l.takeOver(ctx) }))
	}
	return nil
}

// Submit queues a copy of an entry for the log, without waiting. Nil means that the entry was
// accepted, not that it will be stored. An error means that it was not accepted. ErrBusy ends when
// the log has taken some of the pending entries.
func (l *Ledger) Submit(entry []byte) error {
	if len(entry) > maxEntry {
		return ErrTooLarge
	}

	l.submitMu.Lock()
	if why := l.refusal.Load(); why != nil {
		l.submitMu.Unlock()
		return *why
	}
	need := len(entry) + 4
	if l.pendingBytes+need > l.cfg.MaxPending && l.pendingBytes > 0 {
		l.submitMu.Unlock()
		return ErrBusy
	}

	var c *pendingRound
	if n := len(l.pending); n > 0 {
		c = l.pending[n-1]
	}
	if c == nil || c.n == maxEntries || len(c.buf)+need > maxRound {
		c = &pendingRound{buf: make([]byte, headLen+1, max(headLen+1+need, l.roundCap))}
		l.pending = append(l.pending, c)
	}
	was := len(c.buf)
	c.buf = appendEntry(c.buf, entry)
	c.n++
	l.pendingBytes += len(c.buf) - was

	wake := len(l.pending) == 1 && c.n == 1
	if l.wakeAtBytes > 0 && (len(l.pending) > 1 || len(c.buf) >= l.wakeAtBytes) {
		wake, l.wakeAtBytes = true, 0
	}
	l.submitMu.Unlock()
	if wake {
		l.wake()
	}
	return nil
}

// wake makes the loop take a step.
func (l *Ledger) wake() {
	select {
	case l.wakeup <- struct{}{}:
	default:
	}
}

// Do runs f on the State's goroutine, between entries, and waits for it. f sees all applied
// entries, the last of which may not be stored yet, and must not change the State. A *PanicError means
// that f has panicked. Any other error means that f did not run, and will not.
func (l *Ledger) Do(ctx context.Context, f func()) error { return l.do(ctx, f, true) }

// Work is Do for a function that changes what the State does not replicate. Each of its panics
// discards the State.
func (l *Ledger) Work(ctx context.Context, f func()) error { return l.do(ctx, f, false) }

func (l *Ledger) do(ctx context.Context, f func(), isQuery bool) error {
	var once sync.Once         // f runs, or is given up
	ran := make(chan error, 1) // the caller may be gone
	l.mu.Lock()
	l.funcs = append(l.funcs, func() { once.Do(func() { ran <- l.runFunc(f, isQuery) }) })
	l.mu.Unlock()
	l.wake()

	var err error
	select {
	case err := <-ran:
		return err
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-l.done:
		err = ErrClosed
	}

	once.Do(func() {})
	select {
	case err := <-ran:
		return err
	default:
		return err
	}
}

// Writer reports whether this process is the writer, as far as it knows.
func (l *Ledger) Writer() bool { return l.leading.Load() }

// Stalled reports whether this process is the writer and the log stores nothing now, for example
// because a disk is full or slow. Entries that Submit accepts then are not released soon.
func (l *Ledger) Stalled() bool { return l.leading.Load() && l.stalled.Load() }

// Full reports whether this process is the writer and Submit refuses entries with ErrStorage.
func (l *Ledger) Full() bool {
	why := l.refusal.Load()
	return l.leading.Load() && why != nil && errors.Is(*why, ErrStorage)
}

// StandbyHubs returns the sorted names of the other hubs that follow the log.
func (l *Ledger) StandbyHubs() (names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, p := range l.peers {
		if p.flags&beatWriter == 0 && time.Since(p.at) < peerTimeout {
			names = append(names, p.hub)
		}
	}
	slices.Sort(names)
	return names
}

// Stats returns the replica's current statistics.
func (l *Ledger) Stats() Stats {
	l.submitMu.Lock()
	pending := l.pendingBytes
	l.submitMu.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stats
	s.Pending = pending
	s.Snapshot = -1
	if !l.snapshotAt.IsZero() {
		s.Snapshot = time.Since(l.snapshotAt)
	}
	for _, p := range l.peers {
		if p.flags&beatWriter == 0 && time.Since(p.at) < peerTimeout {
			s.Standbys++
			s.Lag = max(s.Lag, p.lag)
		}
	}
	s.WriterHub = l.writer.hub
	if s.Writer {
		s.WriterHub = l.cfg.Hub
	}
	return s
}

// SyncTimes returns how long the log took to store the rounds that this process has sent.
func (l *Ledger) SyncTimes() observe.Durations { return l.syncTimes.Read() }

// Size asks the log how many bytes it holds.
func (l *Ledger) Size(ctx context.Context) (uint64, error) {
	b, err := l.log.Bounds(ctx)
	return b.Bytes, err
}

// Behind returns the running servers whose copy of the log lags, for example because their disk is
// full, or their directory was lost and is being refilled.
func (l *Ledger) Behind(ctx context.Context) ([]string, error) {
	b, err := l.log.Bounds(ctx)
	return b.Behind, err
}

// Done returns a channel that is closed when the ledger has ended, by Close or by an error.
func (l *Ledger) Done() <-chan struct{} { return l.done }

// Err returns the reason why the ledger ended by itself; nil while it runs, or if Close ended it.
func (l *Ledger) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Close ends the ledger at once and waits for its goroutines. Pending entries are dropped; those
// in flight may be stored. The standbys notice that the beats stop.
func (l *Ledger) Close() {
	l.cancel(ErrClosed)
	l.wg.Wait()
	l.unsubscribe()
}

// Leave stops accepting entries and waits until the accepted ones are stored and released, or ctx
// ends. It asks the standbys to take over, and closes the ledger.
func (l *Ledger) Leave(ctx context.Context) {
	l.mu.Lock()
	l.leaving = true
	l.mu.Unlock()
	l.wake()

	select {
	case <-l.done:
	case <-ctx.Done():
	}
	l.Close()
}
