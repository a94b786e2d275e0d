package programhub

// This file tells the relays of woven programs where their runs are kept.
//
// The ledger keeps durable runs and states, and this hub's memory keeps the others. A name must not be used in both. So
// a query about a name in the ledger waits for the ledger, however long that is busy. It waits in a separate queue, so
// that a slow disk does not hold up the runs in memory.

import (
	"encoding/json"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/program"
)

// maxProgramQueries is how many queries may wait in each queue. Relays repeat those that are dropped.
const maxProgramQueries = 256

// queueQuery runs on the connection's goroutine.
func (srv *Server) queueQuery(data []byte) {
	select {
	case srv.queries <- data:
	default:
	}
}

// answerQueries answers the queries that do without the ledger, and passes the others on to answerLedgerQueries.
func (srv *Server) answerQueries() {
	for {
		var query proto.ProgramQuery
		select {
		case data := <-srv.queries:
			if json.Unmarshal(data, &query) != nil {
				continue
			}
		case <-srv.ctx.Done():
			return
		}

		switch stored, decides := srv.host.Ledger(); {
		case !decides:
		case stored == nil || !stored.MayHaveProgram(query.Name):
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
func (srv *Server) answerLedgerQueries() {
	for {
		var query proto.ProgramQuery
		select {
		case query = <-srv.ledgerQueries:
		case <-srv.ctx.Done():
			return
		}

		var found ledgerProgram
		stored, _ := srv.host.Ledger()
		err := stored.Visit(srv.ctx, func(s *fsm.State) {
			found = ledgerProgram{
				isRun: s.HasProgram(query.Name), isState: s.HasState(query.Name),
				hasRoots: s.HasRoots(query.Name), load: measureLoad(stored, s, query.Name),
			}
		})

		// Another hub may have taken over during the wait.
		if _, decides := srv.host.Ledger(); err == nil && decides {
			srv.answerQuery(query, stored, found)
		}
	}
}

func (srv *Server) answerQuery(query proto.ProgramQuery, stored Ledger, found ledgerProgram) {
	if answer, decided := srv.locate(query, stored, found); decided {
		data, _ := json.Marshal(answer)                                                      // strings and a number
		_ = srv.host.Conn().Publish(ledger.ProgramAnswerSubject(srv.prefix, query.ID), data) // the relay asks again
	}
}

// locate returns the answer to a query, and reports false while the cluster's level leaves it open. stored is nil
// for a hub without a ledger.
func (srv *Server) locate(query proto.ProgramQuery, stored Ledger, found ledgerProgram) (answer proto.ProgramAnswer, ok bool) {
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

	answer.TTL, answer.Level = uint64(srv.cfg.TTL.Milliseconds()), srv.cfg.Level
	answer.Store, answer.Status, answer.Heap, answer.Copies, answer.Lobbies = true, true, true, true, true
	answer.Checkpoints, answer.Roles = query.Checkpoints, query.Roles != ""
	outlivesHub := isDurable(stored)
	switch {
	case query.Copy && (found.isRun || inMemory) && !isState:
		answer.Refusal = program.NameHasHome
	case query.Copy && outlivesHub:
		answer.Prefix, answer.Durable = srv.prefix, true
		switch {
		case query.Hides:
			if answer.Refusal, ok = stored.CheckLevel(proto.LevelStateTools, "hidden:"); answer.Refusal != "" {
				answer.Refusal += proto.RemedyForHiding
			}
		case answer.Roles:
			answer.Refusal, ok = stored.CheckLevel(proto.LevelDeploys, query.Roles[:min(len(query.Roles), 100)])
		default:
			answer.Refusal, ok = stored.CheckLevel(proto.LevelCopies, "the state of copies")
		}
		answer.StateTools = stored.Level() >= proto.LevelStateTools // a copy is only slower without
		return answer, ok
	case query.Copy:
		answer.Prefix, answer.StateTools = srv.memoryPrefix, true
	case isState:
		answer.Refusal = program.NameHasState
	case !query.Durable && found.isRun:
		answer.Refusal = "its other processes are durable, and this one is not; start all of them alike"
	case !query.Durable:
		answer.Prefix, answer.Notices, answer.LazyResults = srv.memoryPrefix, true, true // no other hub ever sees this run
	case inMemory:
		answer.Refusal = "this process is durable, and its other processes are not; start all of them alike"
	case !outlivesHub:
		answer.Refusal = "it is to be durable, and nothing outlives this hub; give the hub a directory, peers, or a NATS with JetStream"
	case query.Heap:
		answer.Prefix = srv.prefix
		ok = checkLevelsOfRun(stored, &answer)
		return answer, ok
	default:
		answer.Prefix = srv.prefix
	}
	return answer, true
}

// checkLevelsOfRun adds to an answer what the cluster's level denies a durable run with a heap, and reports
// whether that is decided.
func checkLevelsOfRun(stored Ledger, answer *proto.ProgramAnswer) (decided bool) {
	if answer.Refusal, decided = stored.CheckLevel(proto.LevelHeap, "a durable run of this build"); answer.Refusal != "" {
		answer.Refusal += "; a run that is not durable works now"
	} else if decided && answer.Checkpoints {
		answer.NoCheckpoints, decided = stored.CheckLevel(proto.LevelCheckpoints, "in a durable run it")
	}

	// A run without these is only slower, so the answer does not wait for their levels.
	answer.Notices = stored.Level() >= proto.LevelDeploys
	answer.LazyResults = stored.Level() >= proto.LevelChecks
	return decided
}
