package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The errors of a log. For an append, each means that the outcome is unknown: the record may be in
// the log, or enter it later. Read the log before deciding.
var (
	ErrConflict    = errors.New("the log does not end where expected") // may be spurious: a rejection proves nothing
	ErrUnavailable = errors.New("the log does not answer")             // no leader, no connection, no time left
	ErrStorage     = errors.New("the log cannot store")                // disk full, limit reached, store broken
	ErrTruncated   = errors.New("the log begins later than that")      // the requested record was purged
	ErrDamaged     = errors.New("records are missing in the log")      // deleted by hand, or a broken store
	ErrGone        = errors.New("the log does not exist")              // deleted, or kept in the memory of a server that ended
)

// minVersion is the oldest server that is trusted with a log: see the Jepsen
// findings on 2.12.1 and the fixes since.
var minVersion = [3]int{2, 15, 2}

// LogConfig describes a log.
type LogConfig struct {
	Name     string // letters, digits, '-' and '_'
	Subject  string // nobody else publishes there
	Replicas int    // zero: 1
	Memory   bool   // keep it in memory only
	MaxBytes int64  // when it is full, appends fail with ErrStorage; zero: no limit but the server's

	// These two apply when the log is created.
	First       uint64 // number of its first record; zero: 1
	Description string // see StoredStream

	fewPeersTimeout, noAnswerTimeout time.Duration // if not zero, they replace fewPeersTimeout and noAnswerTimeout
}

// Log is one replicated sequence of records, numbered from 1. It is safe for
// concurrent use.
type Log struct {
	conn *Conn
	cfg  LogConfig
	js   jetstream.JetStream

	ackPrefix []byte // the first bytes of a successful acknowledgement

	unanswered atomic.Int32 // reads in a row whose first record did not come in time
}

// Bounds describes the records and the replicas of a log.
type Bounds struct {
	First, Last uint64 // sequence numbers; Last is First-1 when it holds nothing
	Bytes       uint64
	Replicas    int
	Memory      bool
	Behind      []string // running servers whose replica lags
}

// OpenLog opens a log, and creates it if it does not exist. While the servers are not ready, it
// retries until ctx ends. It fails at once if the existing log does not match cfg, or if the server
// is too old.
func OpenLog(ctx context.Context, c *Conn, cfg LogConfig) (*Log, error) {
	cfg.Replicas = cmp.Or(cfg.Replicas, 1)
	js, err := jetstream.New(c.nc, jetstream.WithDefaultTimeout(2*time.Second))
	if err != nil {
		return nil, fmt.Errorf("log %s: %w", cfg.Name, err)
	}

	l := &Log{conn: c, cfg: cfg, js: js, ackPrefix: fmt.Appendf(nil, `{"stream":"%s","seq":`, cfg.Name)}
	err = l.retry(ctx, func() (again bool, err error) {
		if v := c.nc.ConnectedServerVersion(); v != "" && !versionSupported(v) {
			return false, fmt.Errorf("nats-server %s loses what it acknowledged; run %d.%d.%d or newer", v, minVersion[0], minVersion[1], minVersion[2])
		}
		return l.open(ctx)
	})
	switch {
	case err == nil:
		return l, nil
	case isStorageError(err) && ctx.Err() == nil:
		return nil, fmt.Errorf("log %s: %w: %w (%s)", cfg.Name, ErrStorage, err, openAdvice(err))
	}
	return nil, fmt.Errorf("log %s: %w", cfg.Name, err)
}

// retry calls try until it succeeds, it fails with again false, or ctx ends. After a while, retry
// logs warnings that say what is missing.
func (l *Log) retry(ctx context.Context, try func() (again bool, err error)) error {
	lastWarning := time.Now().Add(openWarnAfter - warnInterval)
	for {
		again, err := try()
		if err == nil || !again {
			return err
		}

		if time.Since(lastWarning) >= warnInterval {
			lastWarning = time.Now()
			l.conn.log.Warn("the ledger's log cannot be opened yet: trying again until it can", "log", l.cfg.Name, "replicas", l.cfg.Replicas, "err", err, "do", openAdvice(err))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w (%s)", errors.Join(context.Cause(ctx), err), openAdvice(err))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// openWarnAfter delays the first warning that a log cannot be opened: servers that start together
// need a moment to elect a leader.
const openWarnAfter = 3 * time.Second

// openAdvice returns what the user can do about a log that cannot be opened.
func openAdvice(err error) string {
	if a, ok := errors.AsType[*jetstream.APIError](err); ok {
		switch {
		case isStorageError(err):
			return "free space on the disk of the NATS server, or raise the limits of JetStream there: of the server, or of this user's account"
		case a.ErrorCode == codeNoPeers:
			return "start as many NATS servers with JetStream as the log has replicas"
		}
	}
	return "start the other servers, if it is one of several: most of them must run, with JetStream"
}

// fewPeersTimeout is how long a cluster may answer that it cannot keep three replicas before
// EnsureLog creates the log with one.
const fewPeersTimeout = 10 * time.Second

// noAnswerTimeout is how long EnsureLog waits for servers that do not answer. Servers that have
// just started elect a leader first. Without a majority they never do, and OpenLog goes on waiting.
const noAnswerTimeout = 5 * time.Second

// EnsureLog returns the number of replicas of the log, or 0 if the servers have no JetStream. It
// creates a missing log: with three replicas if the servers are a cluster that can keep them, and
// otherwise with one. It has to try, because a single server or a leaf node may have a cluster name
// too.
func (c *Conn) EnsureLog(ctx context.Context, cfg LogConfig) (replicas int, err error) {
	js, err := jetstream.New(c.nc, jetstream.WithDefaultTimeout(2*time.Second))
	if err != nil {
		return 0, err
	}

	infoCtx, cancel := context.WithTimeout(ctx, time.Second)
	_, err = js.AccountInfo(infoCtx)
	cancel()
	if errors.Is(err, jetstream.ErrJetStreamNotEnabled) || errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount) {
		return 0, nil
	}

	cfg.Replicas = 3
	if c.nc.ConnectedClusterName() == "" {
		cfg.Replicas = 1
	}
	l := &Log{conn: c, cfg: cfg, js: js}
	began := time.Now()
	err = l.retry(ctx, func() (again bool, err error) {
		s, again, err := l.ensureStream(ctx)
		if err == nil {
			l.cfg.Replicas = s.CachedInfo().Config.Replicas
			return false, nil
		}

		// If a server is only offline for now, three replicas are worth waiting for.
		a, _ := errors.AsType[*jetstream.APIError](err)
		fewPeers := a != nil && a.ErrorCode == codeNoPeers && !strings.Contains(a.Description, "offline")
		if l.cfg.Replicas > 1 && a != nil &&
			(a.ErrorCode == codeNoCluster || fewPeers && time.Since(began) > cmp.Or(cfg.fewPeersTimeout, fewPeersTimeout)) {
			c.log.Warn("the NATS servers keep one copy of the ledger only: what is shared is lost with that server's disk. Three servers with JetStream keep three: "+
				"then give the stream three replicas (nats stream edit "+cfg.Name+" --replicas 3)", "log", cfg.Name, "err", err)
			l.cfg.Replicas = 1
			return true, err
		}
		return again && (fewPeers || time.Since(began) < cmp.Or(cfg.noAnswerTimeout, noAnswerTimeout)), err
	})
	if err != nil && ctx.Err() != nil {
		return 0, fmt.Errorf("log %s: %w", cfg.Name, err)
	}
	return l.cfg.Replicas, nil // OpenLog reports any remaining problem
}

// versionSupported reports whether a version is at least minVersion. A version that cannot be
// parsed is accepted.
func versionSupported(version string) bool {
	version, _, _ = strings.Cut(version, "-")
	for i, part := range strings.SplitN(version, ".", 3) {
		n, err := strconv.Atoi(part)
		if err != nil {
			return true
		}
		if n != minVersion[i] {
			return n > minVersion[i]
		}
	}
	return true
}

// Timeouts of one attempt to open a log.
const (
	lookupTimeout = 300 * time.Millisecond
	createTimeout = 3 * time.Second
)

// open finds or creates the stream and checks it. again reports whether a retry may succeed.
func (l *Log) open(ctx context.Context) (again bool, err error) {
	s, again, err := l.ensureStream(ctx)
	if err != nil {
		return again, err
	}
	if err := l.checkStream(s.CachedInfo()); err != nil {
		return false, err
	}

	// A hub must be able to start on servers that refuse updates, or cannot store one.
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	if err := revokePreferredLeader(ctx, l.js, s.CachedInfo()); err != nil {
		l.conn.log.Debug("the log keeps its preferred leader until the servers take snapshots", "log", l.cfg.Name, "err", err)
	}
	return false, nil
}

// ensureStream finds or creates the stream. again reports whether a retry may succeed.
func (l *Log) ensureStream(ctx context.Context) (s jetstream.Stream, again bool, err error) {
	// Servers that are electing a leader do not answer at all.
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	s, err = l.js.Stream(lookupCtx, l.cfg.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		want := jetstream.StreamConfig{
			Name: l.cfg.Name, Subjects: []string{l.cfg.Subject}, Replicas: l.cfg.Replicas,
			MaxMsgs: -1, MaxBytes: -1, MaxConsumers: -1, MaxMsgSize: -1, MaxMsgsPerSubject: -1,
			Discard: jetstream.DiscardNew, AllowDirect: true, FirstSeq: l.cfg.First, Description: l.cfg.Description,
			Duplicates: time.Second, // no record has an ID, so the window is kept small
		}
		if l.cfg.MaxBytes > 0 {
			want.MaxBytes = l.cfg.MaxBytes
		}
		if l.cfg.Memory {
			want.Storage = jetstream.MemoryStorage
		}

		createCtx, cancel := context.WithTimeout(ctx, createTimeout)
		defer cancel()
		s, err = l.js.CreateStream(createCtx, want)
	}
	return s, err != nil && !isRefusal(err), err
}

// codeNoPeers is the JetStream error for too few servers. A newly elected leader returns it until
// it has heard from enough of them.
const codeNoPeers = 10005

// JetStream errors that are permanent although they have the status of a server error.
const (
	codeNoCluster     = 10074 // a standalone server was asked for several replicas
	codeInvalidStream = 10052
)

// isRefusal reports whether the server understood a request and will never carry it out.
func isRefusal(err error) bool {
	a, ok := errors.AsType[*jetstream.APIError](err)
	return ok && a.ErrorCode != codeNoPeers && (a.Code < 500 || a.ErrorCode == codeNoCluster || a.ErrorCode == codeInvalidStream)
}

// checkStream returns an error if the stream does not match the log's configuration, or could lose
// acknowledged records.
func (l *Log) checkStream(i *jetstream.StreamInfo) error {
	got := i.Config
	var faults []error
	fault := func(format string, v ...any) { faults = append(faults, fmt.Errorf(format, v...)) }

	if len(got.Subjects) != 1 || got.Subjects[0] != l.cfg.Subject {
		fault("holds the subjects %q, not %s", got.Subjects, l.cfg.Subject)
	}
	if memory := got.Storage == jetstream.MemoryStorage; memory != l.cfg.Memory {
		fault("is kept in %v storage", got.Storage)
	}
	if got.Replicas < l.cfg.Replicas { // an operator may have added replicas
		fault("has %d replicas, not %d", got.Replicas, l.cfg.Replicas)
	}
	if got.PersistMode != jetstream.DefaultPersistMode {
		fault("has an asynchronous persist mode: it would acknowledge what is not stored")
	}
	if got.Retention != jetstream.LimitsPolicy || got.MaxAge != 0 || got.MaxMsgs > 0 || got.MaxMsgsPerSubject > 0 ||
		got.Discard != jetstream.DiscardNew || got.NoAck || got.AllowRollup {
		fault("would drop records automatically (retention, limits, discard or rollup)")
	}
	if !got.AllowDirect {
		fault("has no direct get")
	}

	if len(faults) > 0 {
		return fmt.Errorf("a stream of that name is there and %w: correct its configuration, or remove it with what it holds", errors.Join(faults...))
	}
	return nil
}

// Thresholds above which a replica counts as behind. Under traffic, every replica lags a little.
const (
	maxReplicaSilence = 3 * time.Second
	maxReplicaLag     = 1000 // records
)

// Bounds asks the log's leader what it holds. The answer is not linearizable:
// a leader that was deposed and does not know it answers too.
func (l *Log) Bounds(ctx context.Context) (Bounds, error) {
	s, err := l.js.Stream(ctx, l.cfg.Name)
	if err != nil {
		return Bounds{}, l.wrapError(err)
	}

	i := s.CachedInfo()
	b := Bounds{First: i.State.FirstSeq, Last: i.State.LastSeq, Bytes: i.State.Bytes,
		Replicas: i.Config.Replicas, Memory: i.Config.Storage == jetstream.MemoryStorage}
	if i.Cluster != nil {
		for _, r := range i.Cluster.Replicas {
			if !r.Current && !r.Offline && (r.Active > maxReplicaSilence || r.Lag > maxReplicaLag) {
				b.Behind = append(b.Behind, r.Name)
			}
		}
	}
	return b, nil
}

// Last asks the log's leader for the number of the last record; see Bounds.
func (l *Log) Last(ctx context.Context) (uint64, error) {
	b, err := l.Bounds(ctx)
	return b.Last, err
}

// Purge removes the records before keep. After an error they may still exist; Purge is idempotent.
func (l *Log) Purge(ctx context.Context, keep uint64) error {
	s, err := l.js.Stream(ctx, l.cfg.Name)
	if err == nil {
		err = s.Purge(ctx, jetstream.WithPurgeSequence(keep))
	}
	return l.wrapError(err)
}

// wrapError converts an error of the NATS client into ErrGone or ErrUnavailable.
func (l *Log) wrapError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return fmt.Errorf("log %s: %w", l.cfg.Name, ErrGone)
	}
	return fmt.Errorf("log %s: %w: %w", l.cfg.Name, ErrUnavailable, err)
}

// The size of one answer to a reader.
const (
	readBatch = 1024    // records
	readBytes = 4 << 20 // bytes, at most one record more
)

const (
	// nextRecordTimeout is how long a reader waits for the next record of a batch.
	nextRecordTimeout = 500 * time.Millisecond

	// firstRecordTimeout is how long a reader waits for the first record. It then asks again, so that
	// another replica can answer in place of a stopped one.
	firstRecordTimeout = 100 * time.Millisecond
	readTries          = 4
)

var (
	errNoAnswer      = errors.New("no replica responded in time")
	errLostInTransit = errors.New("records were lost on their way")
)

// Read calls f with each record, starting at from (0: the oldest), up to the last record of the
// replica that answers. It returns the number of the next record. f owns the data; an error of f
// ends the reading.
//
// Any replica may answer. The records are therefore committed and in order, but the log may have
// more: only a successful append proves where it ends. Read returns ErrTruncated if from was purged,
// and ErrDamaged if a record is missing.
func (l *Log) Read(ctx context.Context, from uint64, f func(seq uint64, data []byte) error) (next uint64, err error) {
	return l.ReadBefore(ctx, from, NoEnd, f)
}

// NoEnd is a number that no record has.
const NoEnd = math.MaxUint64

// ReadBefore is like Read, but asks for no record from end on.
func (l *Log) ReadBefore(ctx context.Context, from, end uint64, f func(seq uint64, data []byte) error) (next uint64, err error) {
	return l.readMessages(ctx, from, end, func(seq uint64, m *nats.Msg) error { return f(seq, m.Data) })
}

func (l *Log) readMessages(ctx context.Context, from, end uint64, f func(seq uint64, m *nats.Msg) error) (next uint64, err error) {
	next = from
	for range readTries {
		if next, err = l.readOnce(ctx, next, end, f); !errors.Is(err, errNoAnswer) && !errors.Is(err, errLostInTransit) {
			break
		}
	}
	return next, err
}

// readOnce is one attempt of Read. It requests batches up to the end of the log or the first error.
func (l *Log) readOnce(ctx context.Context, next, end uint64, f func(seq uint64, m *nats.Msg) error) (uint64, error) {
	inbox := l.conn.nc.NewInbox()
	sub, err := l.conn.nc.SubscribeSync(inbox)
	if err != nil {
		return next, l.wrapError(err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is closed
	if err := sub.SetPendingLimits(-1, -1); err != nil {
		return next, l.wrapError(err)
	}

	for max(next, 1) < end {
		// An answer that was given up still travels, ahead of later ones. So a further try asks for little.
		at := max(next, 1)
		batch := min(readBatch, end-at)
		if l.unanswered.Load() > 0 {
			batch = 1
		}
		req := fmt.Appendf(nil, `{"seq":%d,"batch":%d,"max_bytes":%d}`, at, batch, readBytes)
		if err := l.conn.nc.PublishRequest("$JS.API.DIRECT.GET."+l.cfg.Name, inbox, req); err != nil {
			return next, l.wrapError(err)
		}
		more, err := l.receiveBatch(ctx, sub, &next, f)
		if err != nil || !more {
			return next, err
		}
	}
	return next, nil
}

// receiveBatch passes the records of one answer to f, and advances next. more reports whether the
// replica has further records.
func (l *Log) receiveBatch(ctx context.Context, sub *nats.Subscription, next *uint64, f func(uint64, *nats.Msg) error) (more bool, err error) {
	// Each Read that had no answer at all doubles the wait, up to 0.8 s: the link may be slow.
	timeout := firstRecordTimeout << min(l.unanswered.Load()/readTries, 3)
	for first := true; ; first, timeout = false, nextRecordTimeout {
		wait, cancel := context.WithTimeout(ctx, timeout)
		m, err := sub.NextMsgWithContext(wait)
		cancel()
		if err != nil {
			if cause := context.Cause(ctx); cause != nil {
				return false, cause
			}
			if first && errors.Is(err, context.DeadlineExceeded) {
				l.unanswered.Add(1)
				err = errors.Join(errNoAnswer, err)
			}
			return false, l.wrapError(err)
		}

		l.unanswered.Store(0)
		if len(m.Data) == 0 {
			switch status := m.Header.Get("Status"); status {
			case "204": // the end of the batch
				return m.Header.Get("Nats-Num-Pending") != "0", nil
			case "404": // no such record
				return false, nil
			case "": // an empty record
			default:
				return false, fmt.Errorf("log %s: %w: status %s %s", l.cfg.Name, ErrUnavailable, status, m.Header.Get("Description"))
			}
		}

		seq, err := strconv.ParseUint(m.Header.Get("Nats-Sequence"), 10, 64)
		if err != nil {
			return false, fmt.Errorf("log %s: a response without a sequence number: %w", l.cfg.Name, err)
		}
		if *next != 0 && seq != *next {
			return false, l.gapError(ctx, *next, seq)
		}

		if err := f(seq, m); err != nil {
			return false, err
		}
		*next = seq + 1
	}
}

// gapError finds out why record got arrived instead of want. If the connection breaks in the middle
// of an answer, the rest arrives over the next connection, without the records that were in flight.
// The record is then still in the log, and gapError returns errLostInTransit.
func (l *Log) gapError(ctx context.Context, want, got uint64) error {
	b, err := l.Bounds(ctx)
	switch {
	case err != nil:
		return err
	case b.First > want:
		return fmt.Errorf("log %s: %w: record %d was asked for, the first is %d", l.cfg.Name, ErrTruncated, want, b.First)
	}

	exists, err := l.hasRecord(ctx, want)
	switch {
	case err != nil:
		return l.wrapError(err)
	case exists:
		return l.wrapError(errLostInTransit)
	}
	return fmt.Errorf("log %s: %w: %d to %d", l.cfg.Name, ErrDamaged, want, got-1)
}

// hasRecord asks the log's leader whether a record exists. jetstream's GetMsg would ask any replica
// of this stream, which may be behind.
func (l *Log) hasRecord(ctx context.Context, seq uint64) (bool, error) {
	wait, cancel := context.WithTimeout(ctx, nextRecordTimeout*readTries)
	defer cancel()
	m, err := l.conn.nc.RequestWithContext(wait, "$JS.API.STREAM.MSG.GET."+l.cfg.Name, fmt.Appendf(nil, `{"seq":%d}`, seq))
	if err != nil {
		return false, err
	}

	var answer struct {
		Error *jetstream.APIError `json:"error"`
	}
	switch err := json.Unmarshal(m.Data, &answer); {
	case err != nil:
		return false, err
	case answer.Error == nil:
		return true, nil
	case answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return false, nil
	}
	return false, answer.Error
}
