package programhub

// This file lists, shows and drops the states of copies, and hands their roles over.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/stateview"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

// maxListedStates keeps a list within one message.
const maxListedStates = 1000

// AnswerState answers a ledger.KindState.
func (srv *Server) AnswerState(ctx context.Context, q status.StateRequest) (a status.StateAnswer) {
	untimed := ctx
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()

	var err error
	switch q.Limit = max(q.Limit, 1); q.Verb {
	case status.SetValue, status.DeleteValue:
		a.Edited, a.Ticket, err = srv.answerEdit(untimed, q)
	case status.ListStates:
		a.List, err = srv.listStates(ctx, q.Name, min(q.Limit, maxListedStates))
	case status.ShowState:
		err = srv.readState(ctx, q.Name, func(in *coordinator.Inspection) { a.Value, a.Error = stateview.Show(in, q) })
	case status.ShowShape:
		err = srv.readState(ctx, q.Name, func(in *coordinator.Inspection) { a.Value, a.Error = stateview.Shape(in, q) })
	case status.ShowTree:
		err = srv.readState(ctx, q.Name, func(in *coordinator.Inspection) { a.Tree, a.Error = stateview.Tree(in, q) })
	case status.SampleSizes:
		a.Sizes, err = stateview.Sizes(q, func(read func(*coordinator.Inspection)) error { return srv.readState(ctx, q.Name, read) })
	case status.SearchState, status.CountSizes:
		err = srv.readState(ctx, q.Name, func(in *coordinator.Inspection) { a = srv.walks.Step(in, q) })
	case status.StateLocks:
		a.Locks, err = srv.listLocks(ctx, q.Name, q.Limit)
	case status.ListCopies:
		a.Copies, err = srv.describeCopies(ctx, q.Name)
	case status.ListAllCopies:
		a.AllCopies, err = srv.listCopiesInOneMessage(ctx, q.Name, q.Limit)
	case status.DropState:
		a.Dropped, err = srv.dropState(ctx, q.Name)
	case status.HandOver:
		a.HandsOver, err = srv.handOver(ctx, q.Name)
	default:
		err = status.StateErrorf(status.BadRequest, "this hub cannot %.50q a state", q.Verb)
	}

	if err != nil && !errors.As(err, &a.Error) {
		a.Error = status.StateErrorf(status.Unavailable, "the hub cannot serve the request: %v", err)
	}
	if a.Error != nil && a.Error.Text == noSuchState(q.Name).Error() {
		a.Error.Text += srv.suggestState(ctx, q.Name)
	}
	return a
}

// visitLedgers calls visit with the state of the ledger, and with that of the programs that are not durable.
func (srv *Server) visitLedgers(ctx context.Context, visit func(s *fsm.State, durable bool)) error {
	stored, _ := srv.host.Ledger()

	if stored != nil {
		if err := stored.Visit(ctx, func(s *fsm.State) { visit(s, true) }); err != nil {
			return err
		}
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	visit(srv.state, false)
	return nil
}

// describeState returns nil if s has no state of copies with that name.
func describeState(s *fsm.State, name string, durable bool) *status.State {
	m, inMemory, onDisk := s.StateOfCopies(name)
	if m == nil {
		return nil
	}
	copies, _ := m.Count()
	state := &status.State{Name: name, Copies: copies, Durable: durable, Objects: m.HeapUsage().Objects, InMemory: inMemory, OnDisk: onDisk}
	if state.Importing = m.IsImporting(); state.Importing {
		state.Copies = 0
	}
	state.Parked = stateview.Parked(m.ListRoots())

	roles := m.Roles()
	if state.Standbys = roles.Standbys; roles.Active != 0 {
		state.Active = &status.ActiveCopy{Name: roles.Label, Process: roles.Active, Phase: status.Serving}
		if roles.TakesOver {
			state.Active.Phase = status.TakingOver
		} else if roles.Drains {
			state.Active.Phase = status.Draining
		}
	}
	return state
}

func noSuchState(name string) error {
	return status.StateErrorf(status.NotFound, "the hub has no state named %.300q; `distgear state list` lists those that it has", name)
}

// suggestState returns the end of the message of noSuchState.
func (srv *Server) suggestState(ctx context.Context, name string) string {
	var names []string
	list, _ := srv.listStates(ctx, "", maxListedStates) // a failure only costs the suggestion
	for _, s := range list.States {
		names = append(names, s.Name)
	}
	return status.SuggestNames(name, names)
}

func (srv *Server) listStates(ctx context.Context, prefix string, limit int) (*status.StateList, error) {
	states := []status.State{}
	err := srv.visitLedgers(ctx, func(s *fsm.State, durable bool) {
		for name, m := range s.RunningPrograms() {
			if m.IsState() && strings.HasPrefix(name, prefix) {
				states = append(states, *describeState(s, name, durable))
			}
		}
	})

	slices.SortFunc(states, func(a, b status.State) int { return cmp.Compare(a.Name, b.Name) })
	return &status.StateList{States: states[:min(len(states), limit)], More: len(states) > limit}, err
}

// readState calls read once, between two commits of a state. The copies wait meanwhile, so it takes its turn with the
// hub's other queries.
func (srv *Server) readState(ctx context.Context, name string, read func(*coordinator.Inspection)) error {
	if !srv.host.BeginInspection(ctx) {
		return errors.New("too many requests are reading the ledger")
	}
	var took time.Duration
	defer func() { srv.host.EndInspection(took) }()

	for {
		var exists, done bool
		err := srv.visitLedgers(ctx, func(s *fsm.State, _ bool) {
			m, _, _ := s.StateOfCopies(name)
			if m == nil || exists {
				return
			}

			exists = true
			began := time.Now()
			if in := m.Inspect(); in != nil {
				read(in)
				done, took = true, time.Since(began)
			}
		})
		if done || err != nil {
			return err
		}
		if !exists {
			return noSuchState(name)
		}

		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return errors.New("it is in the middle of a large commit to the state; try again")
		}
	}
}

// findState returns an error if the hub has no state with that name.
func (srv *Server) findState(ctx context.Context, name string) (state *status.State, err error) {
	err = srv.visitLedgers(ctx, func(s *fsm.State, durable bool) { state = cmp.Or(state, describeState(s, name, durable)) })
	if state == nil {
		return nil, cmp.Or(err, noSuchState(name))
	}
	return state, nil
}

// operateOnState applies a verb to a state. action is what messages call that.
func (srv *Server) operateOnState(ctx context.Context, state *status.State, verb proto.Verb, action string) (code machine.Code, number uint64, err error) {
	// A session orders the verb with the copies' attachments, and has its answer only when the log has the verb.
	prefix := srv.memoryPrefix
	if state.Durable {
		prefix = srv.prefix
	}
	client := ledger.New(ledger.Config{Conn: srv.host.Conn(), Prefix: prefix, Name: "distgear state " + action, TTL: 2 * QueryTimeout, Logger: srv.log})
	defer client.Close()

	object, op := client.Object(proto.KindProgram, proto.ProgramPrefix+state.Name, 0, nil), proto.Op{Verb: verb}
	if _, err := object.OpenFor(ctx, op); err != nil && !errors.Is(err, ledger.ErrOverloaded) {
		return 0, 0, fmt.Errorf("its ledger is busy, and the %s has not happened; try again: %w", action, err)
	}

	answer, err := object.Do(ctx, op, false)
	switch {
	case errors.Is(err, ledger.ErrOverloaded):
		return 0, 0, fmt.Errorf("its disk is too full to record the %s; free some disk space first", action)
	case err != nil:
		return 0, 0, status.StateErrorf(status.OutcomeUnknown, "the ledger has not confirmed the %s; `distgear state list` shows whether it has happened: %v", action, err)
	}
	return answer.Code, answer.Num, nil
}

// dropState deletes a state, and returns what it was.
func (srv *Server) dropState(ctx context.Context, name string) (*status.State, error) {
	state, err := srv.findState(ctx, name)
	if err != nil {
		return nil, err
	}

	if state.Importing {
		return nil, status.StateErrorf(status.Conflict, "an import is making the state %q; stop that command, which discards the import", name)
	}

	switch code, copies, err := srv.operateOnState(ctx, state, proto.VerbProgramDrop, "drop"); {
	case err != nil:
		return nil, err
	case code == machine.Refused:
		return nil, status.StateErrorf(status.Conflict, "the state %q is in use (copies: %d); stop all its copies first", name, copies)
	case code != machine.OK:
		return nil, noSuchState(name)
	}

	srv.recordMu.Lock()
	srv.copies.Forget(name)
	srv.recordMu.Unlock()

	srv.walks.Forget(name)
	srv.log.Info("a state was dropped", "state", name)
	return state, nil
}

// handOver asks the active copy of a state to give up its role, and returns the state as it was.
func (srv *Server) handOver(ctx context.Context, name string) (*status.State, error) {
	state, err := srv.findState(ctx, name)
	if err != nil {
		return nil, err
	}
	noActiveCopy := status.StateErrorf(status.Conflict, "the state %q has no active copy; only copies that were built with active: one have that role", name)
	if state.Active == nil {
		return nil, noActiveCopy
	}

	switch code, _, err := srv.operateOnState(ctx, state, proto.VerbProgramHandOver, "handover"); {
	case err != nil:
		return nil, err
	case code == machine.Refused:
		return nil, status.StateErrorf(status.Conflict, "no standby of the state %q is ready to take over; start another copy, and wait for its /readyz", name)
	case code != machine.OK:
		return nil, noActiveCopy
	}

	srv.log.Info("the active copy of a state was asked to hand over", "state", name, "copy", state.Active.Name)
	return state, nil
}
