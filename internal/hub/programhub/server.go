package programhub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/gcpace"
	"github.com/distgear/distgear/internal/hub/stateview"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
)

// A Server tells the relays of woven programs where their runs are kept, and keeps those that
// are not durable. For these it has a ledger's state without a log: sessions work as with the
// ledger, but each entry is answered at once, and everything ends with this hub.
//
// The subjects of that state belong to this life of this hub. With common subjects, two hubs that
// both believe that they decide would answer one session from two states, and there is no log to
// refuse one of them.
//
// The connection's goroutines call handleEntry and queueQuery, and workLoop does what takes more than
// one slice. Frames are published with mu held, which keeps them in order.
type Server struct {
	cfg    Config
	host   Host
	prefix string // of the cluster's subjects
	log    *slog.Logger
	ctx    context.Context // ends with the hub
	wg     *sync.WaitGroup

	pool        *poolServer
	walks       stateview.Walks // the searches through states that are under way
	editTickets editTickets

	memoryPrefix string // of the subjects of state
	started      time.Time
	arrived      entryQueue
	garbage      gcpace.Pacer

	queries       chan []byte             // for answerQueries
	ledgerQueries chan proto.ProgramQuery // for answerLedgerQueries

	extraReserve atomic.Int64 // bytes of the disk that durable runs must leave in addition; only tests set it

	mu       sync.Mutex
	state    *fsm.State
	sessions map[machine.Session]*liveness
	stores   map[machine.Session]*runStore // by home
	reports  map[string]usageReport        // by program
	refusals map[string]refusalReport      // by program
	shortage shortage
	closed   bool

	file      *statefile.File // has the heaps beyond Config.ProgramMemory
	fileTried time.Time       // when a full disk was last tried; zero while there is room
	workTimer *time.Timer
	workAt    int64 // the time of the state for which workTimer is set; 0: none

	recordMu sync.Mutex // not mu, so that operators do not delay the runs
	record   status.Record
	copies   status.CopyRecord
	sizes    status.SizeHistory
}

// liveness says when a session expires.
type liveness struct {
	node      string
	lastHeard time.Time
	ttl       time.Duration
}

// New returns a Server that lives until ctx ends. It starts its goroutines in wg.
func New(ctx context.Context, wg *sync.WaitGroup, host Host, cfg Config) *Server {
	srv := &Server{
		cfg: cfg, host: host, prefix: cfg.Prefix, log: cfg.Logger, ctx: ctx, wg: wg,
		memoryPrefix: fmt.Sprintf("%s.memory.%x", cfg.Prefix, rand.Uint64()), started: time.Now(),
		queries: make(chan []byte, maxProgramQueries), ledgerQueries: make(chan proto.ProgramQuery, maxProgramQueries),
		sessions: map[machine.Session]*liveness{}, stores: map[machine.Session]*runStore{},
		reports: map[string]usageReport{}, refusals: map[string]refusalReport{},
		file: statefile.New(cfg.Dir), workTimer: time.NewTimer(0),
	}
	srv.state = fsm.New(fsm.Config{Send: srv.sendFrame, Volatile: true, Engine: srv.file, ProgramMemory: srv.cfg.ProgramMemory})
	srv.state.Lead(1)
	srv.pool = &poolServer{srv: srv}
	return srv
}

// Serve subscribes to the server's subjects and starts its goroutines. The host must have its connection.
func (srv *Server) Serve() error {
	if err := errors.Join(srv.serveStores(srv.memoryPrefix, srv.answerFromFile), srv.serveStores(srv.prefix, srv.answerFromLedger), srv.serveStatus()); err != nil {
		return err
	}
	if _, err := srv.host.Conn().Subscribe(ledger.ProgramReportSubject(srv.prefix), srv.handleReport); err != nil {
		return err
	}
	if _, err := srv.host.Conn().Subscribe(ledger.EntrySubject(srv.memoryPrefix), srv.handleEntry); err != nil {
		return err
	}
	if _, err := srv.host.Conn().Subscribe(ledger.ProgramQuerySubject(srv.prefix), srv.queueQuery); err != nil {
		return err
	}

	srv.wg.Go(srv.answerQueries)
	srv.wg.Go(srv.answerLedgerQueries)
	srv.wg.Go(srv.expireLoop)
	srv.wg.Go(srv.workLoop)
	return srv.servePool()
}

func (srv *Server) handleEntry(entry []byte) {
	if srv.arrived.add(entry) {
		return
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.applyEntry(entry)
}

// applyEntry applies an entry of a session. It is called with mu held.
func (srv *Server) applyEntry(entry []byte) {
	e, err := proto.ParseEntry(entry)
	if srv.closed || err != nil || e.Type >= proto.EntryMembers { // sessions do not send these types
		return
	}

	now := time.Now()
	switch session := srv.sessions[e.Session]; {
	case e.Type == proto.EntryExpire:
		delete(srv.sessions, e.Session)
	case session != nil:
		session.lastHeard = now
	case e.Type == proto.EntryOpen:
		srv.sessions[e.Session] = &liveness{node: string(e.Name), lastHeard: now, ttl: proto.TTL(e.TTL)}
	}
	srv.apply(now, entry)
}

// apply applies an entry, or a tick for nil, and sends the frames. It is called with mu held.
func (srv *Server) apply(now time.Time, entry []byte) {
	srv.state.Apply(now.Sub(srv.started).Milliseconds(), entry)
	if frames := srv.state.Cut(); frames != nil {
		frames.Release()
	}
	srv.scheduleWork()
	srv.garbage.Check(srv.state.HeapMemory())
}

func (srv *Server) sendFrame(to machine.Session, frame []byte) {
	_ = srv.host.Conn().Publish(ledger.FrameSubject(srv.memoryPrefix, to), frame) // the session asks for lost frames
}

// expireLoop ends the sessions that were silent for their time-to-live, sends delayed
// confirmations, and removes what runs have left behind.
func (srv *Server) expireLoop() {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	defer srv.closeStores()
	defer srv.closeFile()

	for last := time.Now(); ; {
		select {
		case <-ticker.C:
		case <-srv.ctx.Done():
			return
		}

		srv.mu.Lock()
		now := time.Now()
		paused := now.Sub(last) > time.Second // this process stood still, and has not read what was sent meanwhile
		last = now
		for id, session := range srv.sessions {
			if paused {
				session.lastHeard = now
			} else if now.Sub(session.lastHeard) > session.ttl {
				srv.log.Info("a process of a program was silent for its time-to-live", "program", session.node)
				delete(srv.sessions, id)
				srv.apply(now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
			}
		}
		srv.forgetReports(now)
		srv.tendFile(now)
		srv.apply(now, nil)
		srv.mu.Unlock()

		srv.closeStores()
	}
}
