package programhub

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// compareEvery is how often the record of program runs is compared with the hub's states.
const compareEvery = time.Second

// serveStatus keeps the record of program runs. Every hub does, so that one that takes over has it.
func (srv *Server) serveStatus() error {
	srv.recordMu.Lock()
	srv.copies.Compare(time.Now(), nil) // the copies that start from now on are new
	srv.recordMu.Unlock()

	if _, err := srv.host.Conn().Subscribe(ledger.ProgramStatusSubject(srv.prefix), srv.handleStatus); err != nil {
		return err
	}

	srv.wg.Go(func() {
		ticker := time.NewTicker(compareEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				srv.compareRecord(srv.ctx)
				srv.sampleSizes(srv.ctx, time.Now())
			case <-srv.ctx.Done():
				return
			}
		}
	})
	return nil
}

func (srv *Server) handleStatus(data []byte) {
	var report status.Report
	if len(data) > status.MaxReport || json.Unmarshal(data, &report) != nil {
		return
	}

	var events []status.CopyEvent
	srv.recordMu.Lock()
	if report.Copy != nil {
		events = srv.copies.AddReport(time.Now(), &report)
	} else {
		srv.record.AddReport(time.Now(), &report)
	}
	srv.recordMu.Unlock()
	srv.logCopyEvents(events)
}

// compareRecord tells the record which processes there are, and repeats the orders to stop.
func (srv *Server) compareRecord(ctx context.Context) {
	stored, _ := srv.host.Ledger()

	var rosters []status.Roster
	var ofCopies []status.CopyRoster
	if stored != nil {
		ctx, cancel := context.WithTimeout(ctx, compareEvery)
		defer cancel()
		if stored.Visit(ctx, func(s *fsm.State) { rosters, ofCopies = rostersOf(s, true), copyRostersOf(s) }) != nil {
			return // without the ledger's runs, their processes would count as gone
		}
	}
	srv.mu.Lock()
	rosters = append(rosters, rostersOf(srv.state, false)...)
	ofCopies = append(ofCopies, copyRostersOf(srv.state)...)
	srv.mu.Unlock()

	srv.recordMu.Lock()
	events := srv.copies.Compare(time.Now(), ofCopies)
	srv.record.Compare(time.Now(), rosters)
	for _, roster := range rosters {
		srv.sendStopOrder(roster.Program)
	}
	srv.recordMu.Unlock()
	srv.logCopyEvents(events)
}

func rostersOf(state *fsm.State, durable bool) (rosters []status.Roster) {
	for name, run := range state.RunningPrograms() {
		if run.IsState() {
			continue // it has no home and no end: see copyRostersOf
		}
		roster := status.Roster{Program: name, Build: run.Build(), Durable: durable, Sessions: map[uint32]uint64{}}
		for number, session := range run.Processes() {
			if number == protocol.Home || !strings.Contains(roster.Build, proto.LobbyMark) { // that home reports its members
				roster.Sessions[number] = uint64(session)
			}
		}
		rosters = append(rosters, roster)
	}
	return rosters
}

// InspectPrograms answers the query ledger.Programs.
func (srv *Server) InspectPrograms(ctx context.Context, q ledger.Query) *status.List {
	if q.ID != "" {
		return &status.List{Programs: srv.findRun(ctx, q.ID)}
	}

	srv.recordMu.Lock()
	list := srv.record.List(q.Prefix, cmp.Or(q.Limit, proto.MaxSummarized))
	srv.recordMu.Unlock()

	list.Workers = append(list.Workers, srv.pool.workers()...)
	return &list
}

// findRun returns the present or last run of a name, or nothing.
func (srv *Server) findRun(ctx context.Context, name string) []status.Run {
	find := func() (status.Run, bool) {
		srv.recordMu.Lock()
		defer srv.recordMu.Unlock()
		return srv.record.Find(name)
	}

	run, ok := find()
	if !ok || run.State == status.Ended { // a run may have begun whose reports have not arrived
		srv.compareRecord(ctx)
		run, ok = find()
	}
	if !ok {
		return nil
	}
	return []status.Run{run}
}

// StopRun orders the relays of a run to end it, and reports whether it has.
func (srv *Server) StopRun(q status.StopRequest) bool {
	srv.recordMu.Lock()
	defer srv.recordMu.Unlock()
	if !srv.record.Stop(time.Now(), q) {
		return false
	}

	srv.log.Info("a program run is being stopped", "program", q.Name, "why", srv.sendStopOrder(q.Name))
	return true
}

// sendStopOrder sends the order to stop a run, if there is one, and returns its text. It goes to all
// relays, because home's may be dead. It is called with recordMu held.
func (srv *Server) sendStopOrder(name string) string {
	text, sessions := srv.record.StopOrder(name)
	for _, session := range sessions {
		order := pages.Envelope{ID: proto.ProgramStopID, Session: session, Body: []byte(text)}
		_ = srv.host.Conn().Publish(ledger.ProgramAnswerSubject(srv.prefix, session), order.Encode()) // compareRecord repeats it
	}
	return text
}
