package programhub

// This file tells the relays of woven programs where their runs are kept.
//
// The ledger keeps durable runs and states, and this hub's memory keeps the others. A name must not be used in both. So
// a query about a name in the ledger waits for the ledger, however long that is busy. It waits in a separate queue, so
// that a slow disk does not hold up the runs in memory.

import (
	"encoding/json"
	"fmt"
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
	data, _ := json.Marshal(srv.locate(query, stored, found))                            // strings and a number
	_ = srv.host.Conn().Publish(ledger.ProgramAnswerSubject(srv.prefix, query.ID), data) // the relay asks again
}

// locate returns the answer to a query. stored is nil for a hub without a ledger.
func (srv *Server) locate(query proto.ProgramQuery, stored Ledger, found ledgerProgram) (answer proto.ProgramAnswer) {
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
	answer.Capabilities = proto.AllCapabilities()
	outlivesHub := isDurable(stored)
	isNew := !found.isRun && !isState && !inMemory // what began under release 0.5.0 continues where it is
	switch {
	case !query.Heap:
		answer.Refusal = fmt.Sprintf("its build is below feature level %d: build it with release %s of DistGear or a later one", proto.MinLevel, proto.MinRelease)
	case query.Copy && (found.isRun || inMemory) && !isState:
		answer.Refusal = program.NameHasHome
	case query.Copy && isNew && srv.isUnstored(stored):
		answer.Refusal = srv.refuseUnstoredState(stored)
	case query.Durable && outlivesHub && isNew && srv.isUnstored(stored):
		answer.Refusal = "it is to be durable, and the hubs have no directories: " + unstoredRemedy
	case query.Copy && outlivesHub:
		answer.Prefix, answer.Durable = srv.prefix, true
	case query.Copy:
		answer.Prefix = srv.memoryPrefix
	case isState:
		answer.Refusal = program.NameHasState
	case !query.Durable && found.isRun:
		answer.Refusal = "its other processes are durable, and this one is not; start all of them alike"
	case !query.Durable:
		answer.Prefix = srv.memoryPrefix
	case inMemory:
		answer.Refusal = "this process is durable, and its other processes are not; start all of them alike"
	case !outlivesHub:
		answer.Refusal = "it is to be durable, and nothing outlives this hub; give the hub a directory, peers, or a NATS with JetStream"
	default:
		answer.Prefix = srv.prefix
	}
	return answer
}
