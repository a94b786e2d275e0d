package hub

// This file tells the relays of woven programs where their runs are kept.
//
// The ledger keeps durable runs and states, and this hub's memory keeps the others. A name must not be used in both. So
// a query about a name in the ledger waits for the ledger, however long that is busy. It waits in a separate queue, so
// that a slow disk does not hold up the runs in memory.

import (
	"encoding/json"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/program"
)

// maxProgramQueries is how many queries may wait in each queue. Relays repeat those that are dropped.
const maxProgramQueries = 256

// setProgram is the state's ProgramChanged.
func (srv *ledgerServer) setProgram(name string, exists bool) {
	if exists {
		srv.programNames.Store(name, nil)
	} else {
		srv.programNames.Delete(name)
	}
}

// mayHaveProgram reports false only if the ledger is known to have no program of this name.
func (srv *ledgerServer) mayHaveProgram(name string) bool {
	// A hub that has just ceased to be the writer may be loading its state anew, and lacks names meanwhile.
	_, exists := srv.programNames.Load(name)
	return exists || !srv.ledger.Writer()
}

// queueQuery runs on the connection's goroutine.
func (srv *programServer) queueQuery(data []byte) {
	select {
	case srv.queries <- data:
	default:
	}
}

// answerQueries answers the queries that do without the ledger, and passes the others on to answerLedgerQueries.
func (srv *programServer) answerQueries() {
	h := srv.hub
	for {
		var query proto.ProgramQuery
		select {
		case data := <-srv.queries:
			if json.Unmarshal(data, &query) != nil {
				continue
			}
		case <-h.ctx.Done():
			return
		}

		switch stored, decides := h.programLedger(); {
		case !decides:
		case stored == nil || !stored.mayHaveProgram(query.Name):
			srv.answerQuery(query, stored, ledgerProgram{})
		default:
			select {
			case srv.ledgerQueries <- query:
			default:
			}
		}
	}
}

// A ledgerProgram is what the ledger has under the name of a program.
type ledgerProgram struct {
	isRun, isState, hasRoots bool
	load                     durableLoad
}

// answerLedgerQueries answers the queries about names that the ledger may have.
func (srv *programServer) answerLedgerQueries() {
	h := srv.hub
	for {
		var query proto.ProgramQuery
		select {
		case query = <-srv.ledgerQueries:
		case <-h.ctx.Done():
			return
		}

		var found ledgerProgram
		stored, _ := h.programLedger()
		err := stored.ledger.Do(h.ctx, func() {
			found = ledgerProgram{
				isRun: stored.state.HasProgram(query.Name), isState: stored.state.HasState(query.Name),
				hasRoots: stored.state.HasRoots(query.Name), load: stored.measureLoad(query.Name),
			}
		})

		// Another hub may have taken over during the wait.
		if _, decides := h.programLedger(); err == nil && decides {
			srv.answerQuery(query, stored, found)
		}
	}
}

// programLedger returns the hub's ledger or nil, and reports whether this hub decides now.
func (h *instance) programLedger() (stored *ledgerServer, decides bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ledgerServer, h.authority != nil
}

// outlivedBy reports whether what a ledger keeps outlives this hub. stored may be nil.
func (h *instance) outlivedBy(stored *ledgerServer) bool {
	return stored != nil && (stored.multiHub || h.cfg.Dir != "")
}

func (srv *programServer) answerQuery(query proto.ProgramQuery, stored *ledgerServer, found ledgerProgram) {
	if answer, decided := srv.locate(query, stored, found); decided {
		h := srv.hub
		data, _ := json.Marshal(answer)                                           // strings and a number
		_ = h.conn.Publish(ledger.ProgramAnswerSubject(h.prefix, query.ID), data) // the relay asks again
	}
}

// locate returns the answer to a query, and reports false while the cluster's level leaves it open. stored is nil
// for a hub without a ledger.
func (srv *programServer) locate(query proto.ProgramQuery, stored *ledgerServer, found ledgerProgram) (answer proto.ProgramAnswer, ok bool) {
	h := srv.hub
	answer.NoRoom = srv.lackOfRoom(found.load)

	srv.mu.Lock()
	if answer.NoRoom != "" {
		srv.recordShortage(time.Now(), answer.NoRoom)
	}
	inMemory := srv.state.HasProgram(query.Name)
	isState := found.isState || srv.state.HasState(query.Name)
	answer.HasState = found.hasRoots || srv.state.HasRoots(query.Name)
	answer.Refused = srv.refusals[query.Name].reason
	srv.mu.Unlock()

	srv.recordMu.Lock()
	answer.ProcessName, answer.ProcessHost = srv.record.NameOf(query.Name, query.Process)
	srv.recordMu.Unlock()

	answer.TTL, answer.Level = uint64(h.cfg.TTL.Milliseconds()), h.cfg.level()
	answer.Store, answer.Status, answer.Heap, answer.Copies, answer.Lobbies = true, true, true, true, true
	answer.Checkpoints, answer.Roles = query.Checkpoints, query.Roles != ""
	outlivesHub := h.outlivedBy(stored)
	switch {
	case query.Copy && (found.isRun || inMemory) && !isState:
		answer.Refusal = program.NameHasHome
	case query.Copy && outlivesHub:
		answer.Prefix, answer.Durable = h.prefix, true
		switch {
		case query.Hides:
			if answer.Refusal, ok = stored.checkLevel(proto.LevelStateTools, "hidden:"); answer.Refusal != "" {
				answer.Refusal += proto.RemedyForHiding
			}
		case answer.Roles:
			answer.Refusal, ok = stored.checkLevel(proto.LevelDeploys, query.Roles[:min(len(query.Roles), 100)])
		default:
			answer.Refusal, ok = stored.checkLevel(proto.LevelCopies, "the state of copies")
		}
		answer.StateTools = proto.Level(stored.appliedLevel.Load()) >= proto.LevelStateTools // a copy is only slower without
		return answer, ok
	case query.Copy:
		answer.Prefix, answer.StateTools = srv.prefix, true
	case isState:
		answer.Refusal = program.NameHasState
	case !query.Durable && found.isRun:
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
