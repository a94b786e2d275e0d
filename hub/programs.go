package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/gcpace"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/programhub/status"
)

// programServer tells the relays of woven programs where their runs are kept, and keeps those that
// are not durable. For these it has a ledger's state without a log: sessions work as with the
// ledger, but each entry is answered at once, and everything ends with this hub.
//
// The subjects of that state belong to this life of this hub. With common subjects, two hubs that
// both believe that they decide would answer one session from two states, and there is no log to
// refuse one of them.
//
// The connection's goroutines call handleEntry and queueQuery, and workLoop does what takes more than
// one slice. Frames are published with mu held, which keeps them in order.
type programServer struct {
	hub     *Hub
	prefix  string
	started time.Time
	queries chan []byte
	arrived entryQueue
	garbage gcpace.Pacer

	// The queries in a row for which the ledger was too busy, and the time of the last. Only answerQueries uses them.
	misses   int
	missedAt time.Time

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
}

// maxProgramQueries is how many queries may wait. Relays repeat those that are dropped.
const maxProgramQueries = 256

// A query waits ledgerWait for the ledger. After mostMisses such waits in a row, the hub answers without the ledger.
const (
	ledgerWait = 250 * time.Millisecond
	mostMisses = 8
)

func newProgramServer(h *Hub) *programServer {
	srv := &programServer{
		hub: h, prefix: fmt.Sprintf("%s.memory.%x", h.prefix, rand.Uint64()), started: time.Now(),
		queries: make(chan []byte, maxProgramQueries), sessions: map[machine.Session]*liveness{},
		stores: map[machine.Session]*runStore{}, reports: map[string]usageReport{}, refusals: map[string]refusalReport{},
		file: statefile.New(h.cfg.Dir), workTimer: time.NewTimer(0),
	}
	srv.state = fsm.New(fsm.Config{Send: srv.sendFrame, Volatile: true, Engine: srv.file, ProgramMemory: h.cfg.programMemory()})
	srv.state.Lead(1)
	return srv
}

// servePrograms starts the programServer, which ends with the hub's goroutines and its connection.
func (h *Hub) servePrograms() error {
	srv := h.programs
	if err := errors.Join(srv.serveStores(srv.prefix, srv.answerFromFile), srv.serveStores(h.prefix, srv.answerFromLedger), srv.serveStatus()); err != nil {
		return err
	}
	if _, err := h.conn.Subscribe(ledger.ProgramReportSubject(h.prefix), srv.handleReport); err != nil {
		return err
	}
	if _, err := h.conn.Subscribe(ledger.EntrySubject(srv.prefix), srv.handleEntry); err != nil {
		return err
	}
	if _, err := h.conn.Subscribe(ledger.ProgramQuerySubject(h.prefix), srv.queueQuery); err != nil {
		return err
	}

	h.wg.Go(srv.answerQueries)
	h.wg.Go(srv.expireLoop)
	h.wg.Go(srv.workLoop)
	return nil
}

func (srv *programServer) queueQuery(query []byte) {
	select {
	case srv.queries <- query:
	default:
	}
}

func (srv *programServer) answerQueries() {
	h := srv.hub
	for {
		select {
		case data := <-srv.queries:
			var query proto.ProgramQuery
			if json.Unmarshal(data, &query) != nil {
				continue
			}
			if answer, ok := srv.locate(query); ok {
				data, _ = json.Marshal(answer)                                            // strings and a number
				_ = h.conn.Publish(ledger.ProgramAnswerSubject(h.prefix, query.ID), data) // the relay asks again
			}
		case <-h.ctx.Done():
			return
		}
	}
}

// locate answers a query, and reports false if this hub does not decide now.
func (srv *programServer) locate(query proto.ProgramQuery) (answer proto.ProgramAnswer, ok bool) {
	h := srv.hub
	h.mu.Lock()
	decides, stored := h.authority != nil, h.ledgerServer
	h.mu.Unlock()
	if !decides {
		return answer, false
	}

	var inLedger, isState bool
	var load durableLoad
	if stored != nil {
		ctx, cancel := context.WithTimeout(h.ctx, ledgerWait)
		defer cancel()
		err := stored.ledger.Do(ctx, func() {
			inLedger, isState = stored.state.HasProgram(query.Name), stored.state.HasState(query.Name)
			answer.HasState = stored.state.HasRoots(query.Name)
			load = stored.measureLoad(query.Name)
		})
		answer.Busy = err != nil

		// Without the ledger, a name that is taken there looks free, so a short pause gets no answer: the relay asks
		// again. But a ledger that stays busy does not hold up runs that do without it.
		misses := srv.countMisses(answer.Busy)
		if answer.Busy && misses < mostMisses {
			return answer, false
		}
	}
	answer.NoRoom = srv.lackOfRoom(load)

	srv.mu.Lock()
	if answer.NoRoom != "" {
		srv.recordShortage(time.Now(), answer.NoRoom)
	}
	inMemory := srv.state.HasProgram(query.Name)
	isState = isState || srv.state.HasState(query.Name)
	answer.HasState = answer.HasState || srv.state.HasRoots(query.Name)
	answer.Refused = srv.refusals[query.Name].reason
	srv.mu.Unlock()

	srv.recordMu.Lock()
	answer.ProcessName, answer.ProcessHost = srv.record.NameOf(query.Name, query.Process)
	srv.recordMu.Unlock()

	answer.TTL, answer.Level = uint64(h.cfg.TTL.Milliseconds()), h.cfg.level()
	answer.Store, answer.Status, answer.Heap, answer.Copies = true, true, true, true
	answer.Checkpoints = query.Checkpoints
	outlivesHub := stored != nil && (stored.multiHub || h.cfg.Dir != "")
	switch {
	case query.Copy && (inLedger || inMemory) && !isState:
		answer.Refusal = program.NameHasHome
	case query.Copy && outlivesHub:
		answer.Prefix, answer.Durable = h.prefix, true
		answer.Refusal, ok = stored.checkLevel(proto.LevelCopies, "the state of copies")
		return answer, ok
	case query.Copy:
		answer.Prefix = srv.prefix
	case isState:
		answer.Refusal = program.NameHasState
	case !query.Durable && inLedger:
		answer.Refusal = "its other processes are durable, and this one is not; start all of them alike"
	case !query.Durable:
		answer.Prefix, answer.Notices = srv.prefix, true // no other hub ever sees this run
	case inMemory:
		answer.Refusal = "this process is durable, and its other processes are not; start all of them alike"
	case !outlivesHub:
		answer.Refusal = "it is to be durable, and nothing outlives this hub; give the hub a directory, peers, or a NATS with JetStream"
	case query.Heap:
		answer.Prefix = h.prefix
		ok = stored.checkLevelsOfRun(&answer)
		return answer, ok
	default:
		answer.Prefix = h.prefix
	}
	return answer, true
}

// countMisses records whether the ledger was too busy for a query, and returns for how many in a row it was.
func (srv *programServer) countMisses(missed bool) int {
	// After a long time without queries, the ledger may have recovered unnoticed.
	if !missed || time.Since(srv.missedAt) > mostMisses*ledgerWait {
		srv.misses = 0
	}
	if missed {
		srv.misses, srv.missedAt = srv.misses+1, time.Now()
	}
	return srv.misses
}

// checkLevelsOfRun adds to an answer what the cluster's level denies a durable run with a heap, and reports
// whether that is decided.
func (srv *ledgerServer) checkLevelsOfRun(answer *proto.ProgramAnswer) (decided bool) {
	if answer.Refusal, decided = srv.checkLevel(proto.LevelHeap, "a durable run of this build"); answer.Refusal != "" {
		answer.Refusal += "; a run that is not durable works now"
	} else if decided && answer.Checkpoints {
		answer.NoCheckpoints, decided = srv.checkLevel(proto.LevelCheckpoints, "in a durable run it")
	}

	// A run without notices loses nothing that its user could see, so the answer does not wait for this level.
	answer.Notices = proto.Level(srv.appliedLevel.Load()) >= proto.LevelDeploys
	return decided
}

func (srv *programServer) handleEntry(entry []byte) {
	if srv.arrived.add(entry) {
		return
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.applyEntry(entry)
}

// applyEntry applies an entry of a session. It is called with mu held.
func (srv *programServer) applyEntry(entry []byte) {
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
func (srv *programServer) apply(now time.Time, entry []byte) {
	srv.state.Apply(now.Sub(srv.started).Milliseconds(), entry)
	if frames := srv.state.Cut(); frames != nil {
		frames.Release()
	}
	srv.scheduleWork()
	srv.garbage.Check(srv.state.HeapMemory())
}

func (srv *programServer) sendFrame(to machine.Session, frame []byte) {
	_ = srv.hub.conn.Publish(ledger.FrameSubject(srv.prefix, to), frame) // the session asks for lost frames
}

// expireLoop ends the sessions that were silent for their time-to-live, sends delayed
// confirmations, and removes what runs have left behind.
func (srv *programServer) expireLoop() {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	defer srv.closeStores()
	defer srv.closeFile()

	for last := time.Now(); ; {
		select {
		case <-ticker.C:
		case <-srv.hub.ctx.Done():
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
				srv.hub.log.Info("a process of a program was silent for its time-to-live", "program", session.node)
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
