package hub

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/assert"
	"github.com/distgear/distgear/internal/base/gcpace"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/observer"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
)

// ledgerServer connects the sessions of nodes to this hub's replica of the ledger. While the hub
// is the writer, it submits the sessions' entries, sends their frames, and expires silent sessions.
//
// Goroutines:
//
//   - The replica's state goroutine calls replicaState. Only it may use state, lastCut, clockZero,
//     fileTended, rosterVersion and termEntry; others go through ledger.Do.
//   - roleLoop starts and stops serving when the hub becomes the writer or a standby.
//   - The connection's goroutine calls handleEntry.
//   - expireLoop checks the sessions and the disk.
//   - Hub.levelLoop surveys the feature levels of the other hubs (levelsurvey.go).
//   - checkLoop compares the state with those of the other hubs (checks.go).
//   - answerReads serves reads while the disk is full (diskfull.go).
//
// Entries are submitted with mu held, so the log has a session's entries and its expiry in the
// order in which they were judged. mu is taken before the replica's locks and before authority.mu.
// workersMu is a leaf lock.
type ledgerServer struct {
	conn      *broker.Conn
	prefix    string
	log       *slog.Logger
	state     *fsm.State
	file      *statefile.File // of state; nil without a directory
	garbage   gcpace.Pacer    // for the heaps in state
	ledger    *replica.Ledger
	lastCut   time.Time // when the last round was cut
	clockZero int64     // the wall clock in ms at ledger time 0; see Hub.inspectLedger

	fileTended    time.Time // see tendStateFile
	rosterVersion uint64    // at the last cut
	multiHub      bool      // other hubs may become the writer
	authority     authorityRef

	termEntry     []byte        // the first entry of this hub's latest term
	appliedLevel  atomic.Uint32 // a copy of the state's level
	needsSnapshot atomic.Bool   // a copy of the state's NeedsSnapshot
	greet         atomic.Bool   // see showWriter
	faults        faults
	stopRenewing  func() // see Follow; nil while the hub does not renew leases by itself

	started  time.Time
	provedAt atomic.Int64 // when the last stored round was cut, in ns after started; see lastProof

	lead        func(t *term) error
	storeFailed func() bool   // reports whether the store could not be written
	usesFile    atomic.Bool   // the state has put something on disk
	reads       chan []byte   // entries for answerReads
	ready       chan struct{} // closed when ledger is set
	roles       chan *term    // size 1: the latest role; a term as the writer, or nil as a standby
	quit        chan struct{}
	wg          sync.WaitGroup

	// programNames has a key for each program in the state. Unlike the state, it can be read while the ledger is busy.
	programNames sync.Map

	workersMu sync.Mutex
	workers   map[machine.Session]bool // sessions that work for executors

	mu       sync.Mutex
	term     uint64                        // number of this hub's latest term as the writer
	sessions map[machine.Session]*liveness // nil while another hub is the writer
	disk     diskStatus
	tooOld   map[string]uint64 // by name, the lives of the nodes below proto.MinLevel; see noteMember
	outlived []string          // names of nodes; see hasOutlivedHistory

	levels         *hubLevels // its own level never changes
	verdict        levelVerdict
	submittedLevel proto.Level // in this term
}

// liveness is what the writer knows about whether a session is alive.
type liveness struct {
	node      string
	lastHeard time.Time
	ttl       time.Duration
	open      bool // it has sent more than an EntryOpen, so it knows that it is open
	quiet     bool // its executors do not wait for it
	expiring  bool // it is to be expired, but the ledger has not accepted that entry yet

	stamp      uint64    // no entry of the session in the log has a higher one
	checked    bool      // hasOutlivedHistory has seen an entry of this term
	aheadSince time.Time // when it showed that it knows more than this hub's log; zero: it has not
	outlived   bool      // it is of a history that a restore has removed
}

// quietAfter is how long a session that works for executors may be silent before its tasks go to
// other workers. Such a session sends at least twice a second (ledger.Client.AddWorkers).
const quietAfter = 1500 * time.Millisecond

// clockEvery is how often the hub submits its wall clock to the ledger.
const clockEvery = time.Minute

// openLedgerServer opens the ledger. One goroutine calls lead: with a term when this hub becomes
// the writer, and with nil when that ends. failed reports whether the log's store could not be
// written.
func openLedgerServer(ctx context.Context, conn *broker.Conn, prefix string, cfg replica.Config, state fsm.Config, levels *hubLevels, failed func() bool, lead func(t *term) error) (*ledgerServer, error) {
	srv := &ledgerServer{
		conn: conn, prefix: prefix, log: cfg.Logger.With("room", "ledger"), multiHub: !cfg.Eager,
		reads: make(chan []byte, maxReads), ready: make(chan struct{}), roles: make(chan *term, 1), quit: make(chan struct{}),
		levels: levels, started: time.Now(),
	}
	state.Send, state.WorkerChanged, state.ProgramChanged = srv.sendFrame, srv.setWorker, srv.setProgram
	state.SessionEvicted = func(id machine.Session, node, reason string) {
		srv.log.Warn("the hub ends a session: "+reason, "node", node, "session", uint64(id))
	}
	if !srv.multiHub {
		state.UndoRounds = ledgerWindow
	}
	state.Compared = srv.multiHub
	state.Violated = assert.InOwnTests()
	srv.state = fsm.New(state)
	observer.Notify(ctx, srv.state)
	srv.file, _ = state.Engine.(*statefile.File)
	cfg.Window, cfg.Room, cfg.Shrinkage = ledgerWindow, srv.tendState, srv.state.Shrinkage
	cfg.Gate, cfg.BusyUntil = srv.state, srv.state.TransferringUntil
	cfg.Conn, cfg.State, cfg.Subject = conn, replicaState{srv.state, srv}, prefix+".log"
	cfg.MaxLevel, cfg.Level = uint8(levels.own), func() uint8 { return uint8(srv.state.Level()) }
	cfg.FirstEntries, cfg.NeedsSnapshot = srv.firstEntries, srv.state.NeedsSnapshot
	cfg.ReplayIsTooLong = srv.replayIsTooLong
	cfg.ArchivedBytes = func() int64 { return srv.state.ArchivedBytes() + srv.state.WaitingOnDisk() }
	cfg.PrepareSnapshot = srv.prepareSnapshot
	cfg.Panicked, cfg.Difference, cfg.Unfit = srv.handlePanic, srv.state.Difference, srv.handleUnfit
	srv.lead, srv.storeFailed = lead, failed
	srv.wg.Go(srv.roleLoop)

	stopRenewing := srv.renewWhileLoading()
	var err error
	srv.ledger, err = replica.Open(ctx, cfg)
	stopRenewing()
	if err != nil {
		close(srv.quit)
		srv.wg.Wait()
		srv.endRenewing()
		srv.dropState()
		return nil, err
	}

	levels.since = time.Now()
	srv.verdict = levels.verdict(levels.since)
	close(srv.ready)
	srv.wg.Go(srv.expireLoop)
	srv.wg.Go(srv.answerReads)
	srv.wg.Go(srv.sampleLoop)
	return srv, nil
}

// close hands the ledger over, if this hub is the writer, and stops the server.
func (srv *ledgerServer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	srv.ledger.Leave(ctx)
	close(srv.quit)
	srv.wg.Wait()
	srv.endRenewing()
	srv.dropState()
}

// endRenewing ends the renewals that Follow has begun. It runs on the state goroutine, or after its end.
func (srv *ledgerServer) endRenewing() {
	if srv.stopRenewing != nil {
		srv.stopRenewing()
		srv.stopRenewing = nil
	}
}

// replicaState adapts fsm.State to replica.State, and notifies the server of rounds and roles.
type replicaState struct {
	*fsm.State
	server *ledgerServer
}

// publishLevel copies what other goroutines need to know of the state's level.
func (s replicaState) publishLevel() {
	s.server.needsSnapshot.Store(s.NeedsSnapshot())
	s.server.appliedLevel.Store(uint32(s.Level()))
}

// Cut implements replica.State.
func (s replicaState) Cut() replica.Release {
	s.server.lastCut = time.Now()
	s.publishLevel()
	if s.server.greet.Load() {
		s.server.greet.Store(false)
		s.Greet()
	}
	r := s.State.Cut()
	if v := s.RosterVersion(); v != s.server.rosterVersion || s.server.multiHub {
		s.server.rosterVersion = v
		c := &confirmingRelease{server: s.server, version: v, cut: s.server.lastCut}
		if r != nil {
			c.frames = r
		}
		return c
	}

	if r != nil {
		return r
	}
	return nil
}

// Lead implements replica.State.
func (s replicaState) Lead(epoch uint64, base int64) {
	s.server.endRenewing()
	s.server.lastCut = time.Now()
	s.server.greet.Store(false)
	s.publishLevel()
	s.LeadSilently(epoch)
	s.server.resetWorkers(s.Workers())
	s.server.setRole(s.server.newTerm(epoch, base))
}

// Follow implements replica.State.
func (s replicaState) Follow() {
	s.State.Follow()
	s.server.setRole(nil)

	// A single hub stops being the writer only to load its log again, after a panic.
	if !s.server.multiHub && s.server.stopRenewing == nil {
		s.server.stopRenewing = s.server.renewWhileLoading()
	}
}

// setRole passes the hub's new role to roleLoop. It replaces a role that was not received yet.
func (srv *ledgerServer) setRole(t *term) {
	for {
		select {
		case srv.roles <- t:
			return
		default:
		}
		select {
		case <-srv.roles:
		default:
		}
	}
}

// conversionPoll is how often roleLoop asks hasConverted.
const conversionPoll = 5 * time.Millisecond

// roleLoop follows the hub's role. As the writer it subscribes to entries and calls lead, and
// retries both until they succeed.
func (srv *ledgerServer) roleLoop() {
	select {
	case <-srv.ready:
	case <-srv.quit:
		return
	}

	var (
		t     *term
		stop  func() // ends the subscription; nil if there is none
		led   bool   // lead has accepted t
		retry <-chan time.Time
	)
	for {
		select {
		case t = <-srv.roles:
			if stop != nil {
				stop()
				stop = nil
			}
			srv.trackSessions(nil)
			led = false
			_ = srv.lead(nil) // it cannot fail
		case <-retry:
		case <-srv.quit:
			if stop != nil {
				stop()
			}
			return
		}
		if retry = nil; t == nil {
			continue
		}

		if t.converts && stop == nil && !srv.hasConverted() {
			retry = time.After(conversionPoll)
			continue
		}

		var err error
		if stop == nil {
			srv.trackSessions(t)
			if stop, err = srv.conn.Subscribe(ledger.EntrySubject(srv.prefix), srv.handleEntry); err != nil {
				srv.trackSessions(nil) // sessions must not expire while the hub cannot hear them
			} else {
				srv.showWriter()
			}
		}

		if err == nil && !led {
			err = srv.lead(t)
			led = err == nil
		}
		if err != nil {
			srv.log.Error("the writer cannot serve yet; nodes wait for it", "err", err)
			retry = time.After(100 * time.Millisecond)
		}
	}
}

// showWriter has a round show the new writer to all sessions, which then send again what it lacks.
// The term's first round cannot: it may be released before the hub hears them.
func (srv *ledgerServer) showWriter() {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.greet.Store(true)
	srv.submit(noopEntry())
}

// trackSessions starts to track the sessions of a term, each with its full time-to-live. With nil
// it stops tracking.
func (srv *ledgerServer) trackSessions(t *term) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.sessions, srv.submittedLevel = nil, 0
	if t == nil {
		return
	}

	srv.noteMembers(t.roster.Members())
	srv.sessions = make(map[machine.Session]*liveness, len(t.sessions))
	now := time.Now()
	for _, s := range t.sessions {
		srv.sessions[s.ID] = &liveness{node: s.Name, lastHeard: now, ttl: s.TTL, open: true, stamp: s.Stamp}
	}
}

// handleEntry handles an entry from a session. It runs on the connection's goroutine.
func (srv *ledgerServer) handleEntry(entry []byte) {
	e, err := proto.ParseEntry(entry)
	if err == nil && e.Type == proto.EntryRead {
		srv.queueRead(entry)
		return
	}
	if err != nil || e.Type >= proto.EntryMembers { // only the hub submits these types
		srv.log.Warn("dropped a malformed entry; does a node have another version?", "bytes", len(entry))
		return
	}

	srv.mu.Lock() // held until the entry is submitted, so that a later expiry follows it in the log
	defer srv.mu.Unlock()
	p := srv.sessions[e.Session]
	switch {
	case srv.sessions == nil, p != nil && p.expiring:
		return
	case e.Type == proto.EntryExpire:
		srv.expire(e.Session)
		return
	case srv.isFromTooOld(&e, p), p != nil && srv.hasOutlivedHistory(&e, p):
		return
	case p != nil:
		p.lastHeard, p.quiet, p.open = time.Now(), false, p.open || e.Type != proto.EntryOpen
	case e.Type == proto.EntryOpen:
		p = &liveness{node: string(e.Name), lastHeard: time.Now(), ttl: proto.TTL(e.TTL), stamp: e.Stamp}
		srv.sessions[e.Session] = p
	}

	if e.KnowsFull {
		entry = entry[:len(entry)-1] // the flag is the last byte, and is not stored
	}
	full := srv.disk.full
	if !full { // else the session sends it again when there is room
		srv.submit(entry)
	}
	if p != nil && (full || srv.ledger.Stalled()) {
		srv.renewLease(&e, full)
	}
}

// submit hands an entry to the ledger and reports whether it was accepted. Sessions resend entries
// that were not. It is called with mu held.
func (srv *ledgerServer) submit(entry []byte) (taken bool) {
	err := srv.ledger.Submit(entry)
	if err != nil && !errors.Is(err, replica.ErrBusy) && !errors.Is(err, replica.ErrNotWriter) && !errors.Is(err, replica.ErrClosed) && !errors.Is(err, replica.ErrStorage) {
		srv.log.Warn("an entry is not taken", "err", err)
	}
	return err == nil
}

// expire ends a session. If the ledger refuses the entry, expireLoop retries: no session would
// resend it. It is called with mu held.
func (srv *ledgerServer) expire(id machine.Session) {
	taken := srv.submit(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
	if p := srv.sessions[id]; taken {
		delete(srv.sessions, id)
	} else if p != nil {
		p.expiring = true
	}
}

func (srv *ledgerServer) sendFrame(to machine.Session, frame []byte) {
	_ = srv.conn.Publish(ledger.FrameSubject(srv.prefix, to), frame) // the session asks for lost frames
}

// expireLoop ends the sessions that were silent for their time-to-live, and marks silent workers
// as quiet. It also checks the disk and submits the clock.
func (srv *ledgerServer) expireLoop() {
	t := time.NewTicker(50 * time.Millisecond)
	defer t.Stop()

	last := time.Now()
	lastClock := last
	var workers map[machine.Session]bool
	for {
		select {
		case <-t.C:
		case <-srv.quit:
			return
		}

		workers = srv.copyWorkers(workers)
		now := time.Now()

		// Silence is not a session's fault if this process stood still, and has not read what was sent
		// meanwhile. Nor is it while the writer lacks its majority: the session may be at another hub.
		excused := now.Sub(last) > time.Second || srv.multiHub && srv.ledger.Stalled() && now.Sub(srv.lastProof()) > 2*time.Second

		srv.mu.Lock()
		srv.checkClockJump(last, now)
		last = now
		srv.checkDisk()
		for id, p := range srv.sessions {
			srv.judgeHistory(id, p)
			switch {
			case p.expiring:
				srv.expire(id)
			case excused:
				p.lastHeard = now
			case now.Sub(p.lastHeard) > p.ttl:
				srv.log.Info("a session was silent for its time-to-live", "session", uint64(id))
				srv.expire(id)
			case workers[id] && !p.quiet && now.Sub(p.lastHeard) > quietAfter:
				srv.log.Info("a session that works for executors is quiet; what it has goes to others", "session", uint64(id))
				srv.markQuiet(id, p, now.Sub(p.lastHeard))
			}
		}

		if srv.sessions != nil && now.Sub(lastClock) > clockEvery {
			srv.submit(clockEntry())
			lastClock = now
		}
		srv.mu.Unlock()
	}
}

// clockEntry returns an entry with the wall clock. Executors follow that clock, which also counts
// the time in which the ledger did not run.
func clockEntry() []byte {
	return proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryClock, Session: proto.NoSession, Stamp: uint64(time.Now().UnixMilli())})
}

// setWorker records whether a session works for executors.
func (srv *ledgerServer) setWorker(s machine.Session, works bool) {
	srv.workersMu.Lock()
	defer srv.workersMu.Unlock()
	if works {
		srv.workers[s] = true
	} else {
		delete(srv.workers, s)
	}
}

// resetWorkers replaces the set of workers when this hub becomes the writer.
func (srv *ledgerServer) resetWorkers(all []machine.Session) {
	srv.workersMu.Lock()
	defer srv.workersMu.Unlock()
	srv.workers = make(map[machine.Session]bool, len(all))
	for _, s := range all {
		srv.workers[s] = true
	}
}

// copyWorkers returns a copy of the set of workers. It reuses into.
func (srv *ledgerServer) copyWorkers(into map[machine.Session]bool) map[machine.Session]bool {
	srv.workersMu.Lock()
	defer srv.workersMu.Unlock()
	clear(into)
	if into == nil && len(srv.workers) > 0 {
		into = make(map[machine.Session]bool, len(srv.workers))
	}
	maps.Copy(into, srv.workers)
	return into
}

// replayIsTooLong keeps the restart of a hub with a state short, because copies stand still if it outlasts their lease.
func (srv *ledgerServer) replayIsTooLong(replay time.Duration) bool {
	if replay < time.Second {
		return false
	}
	for _, p := range srv.state.RunningPrograms() {
		if p.IsState() {
			return true
		}
	}
	return false
}
