package blackboard

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A State says what a board is doing.
type State string

// The states of a board. While it is paused or stopped, the last actions may still run.
const (
	StateWorking   State = "working"   // offers run, or wait for a worker, or the controller has work
	StateQuiescent State = "quiescent" // no offer runs, and none has a priority above 0
	StatePaused    State = "paused"
	StateStopped   State = "stopped"
)

// Status sums a board up, as its controller has last stored it.
type Status struct {
	State  State  `json:"state"`
	Reason string `json:"reason,omitempty"` // why it is stopped, or works and has nothing running

	Steps      int           `json:"steps"`     // offers that are done
	Overtaken  int           `json:"overtaken"` // actions that ran in vain for that reason
	Elapsed    time.Duration `json:"elapsed"`   // see Config.MaxTime; in JSON, nanoseconds
	Hypotheses int           `json:"hypotheses"`
	Seq        uint64        `json:"seq"` // of the latest record

	Offers  int    `json:"offers"` // on the agenda, including those that run or have failed
	Running int    `json:"running"`
	Failed  int    `json:"failed"`            // offers, and the stop condition
	Failure string `json:"failure,omitempty"` // the latest one, if Failed is not 0

	// Pending is the number of steps and orders that the controller has not seen yet. It stays
	// above 0 if no node runs the board.
	Pending int `json:"pending"`

	Controller distgear.NodeName `json:"controller,omitempty"` // empty if no node runs the board
	Workers    int               `json:"workers"`              // the sum of Config.Workers
}

func (p *progress) status(pending int) Status {
	s := p.Status
	s.Pending = pending

	switch {
	case p.Stopped:
		s.State = StateStopped
	case p.Paused:
		s.State = StatePaused
	case p.Resting && pending == 0:
		s.State = StateQuiescent
	default:
		s.State = StateWorking
	}
	return s
}

func isWork() space.Pattern { return space.Eq("Work", true) }

// Wait waits until the board rests: it is quiescent, paused or stopped, no action runs, and all
// earlier updates and orders have had their effect. That takes a node that runs the board.
func (b *Board) Wait(ctx context.Context) (Status, error) { return b.waitForRest(ctx, true) }

func (b *Board) waitForRest(ctx context.Context, orPause bool) (s Status, err error) {
	if b.fault != nil {
		return s, b.fault
	}

	err = shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		p, _, err := b.state.In(stx).Load(stateKey)
		if err != nil {
			return err
		}
		if s = p.status(0); !p.Resting || s.State == StatePaused && !orPause {
			return stx.Wait()
		}

		_, pending, err := b.inbox.In(stx).TryRead(isWork())
		if err == nil && pending {
			return stx.Wait()
		}
		return err
	})
	return s, err
}

// A Snapshot shows a board to a person. Its parts are read one after another, while the board
// may be at work.
type Snapshot struct {
	Name   string      `json:"name"`
	Status Status      `json:"status"`
	Levels []LevelInfo `json:"levels"` // by name
	Agenda []Offer     `json:"agenda"` // those that run, those that have failed, then by priority
	Trace  []Record    `json:"trace"`  // the latest records, oldest first
}

// A LevelInfo shows a level that has hypotheses.
type LevelInfo struct {
	Name  string                        `json:"name"`
	Count int                           `json:"count"`
	Best  []Hypothesis[json.RawMessage] `json:"best"`
}

// Snapshot returns the status, and up to limit each of levels, hypotheses of a level, offers and
// records. With a limit of 0 it returns only the status. Otherwise it reads the whole agenda.
func (b *Board) Snapshot(ctx context.Context, limit int) (Snapshot, error) {
	s := Snapshot{Name: b.name, Levels: []LevelInfo{}, Agenda: []Offer{}, Trace: []Record{}}
	if b.fault != nil {
		return s, b.fault
	}

	var err error
	if s.Status, err = b.loadStatus(ctx); err != nil || limit <= 0 {
		return s, err
	}

	if err := b.addLevels(ctx, &s, limit); err != nil {
		return s, err
	}
	if err := b.addAgenda(ctx, &s, limit); err != nil {
		return s, err
	}

	latest := s.Status.Seq
	for r, err := range b.Trace(ctx, latest-min(latest, uint64(limit))) {
		if err != nil || r.Seq > latest {
			return s, err
		}
		s.Trace = append(s.Trace, r)
	}
	return s, nil
}

func (b *Board) loadStatus(ctx context.Context) (Status, error) {
	pending, err := b.inbox.Count(ctx, isWork())
	if err != nil {
		return Status{}, err
	}
	p, _, err := b.state.LoadLatest(ctx, stateKey)
	if err != nil {
		return Status{}, err
	}

	leader, err := b.election.Leader(ctx)
	if leader.Token == 0 {
		p.Controller, p.Workers = "", 0
	}
	return p.status(pending), err
}

func (b *Board) addLevels(ctx context.Context, s *Snapshot, limit int) error {
	for level := ""; len(s.Levels) < limit; {
		next, err := b.hypotheses.First(ctx, 1, space.Greater("Level", level))
		if err != nil || len(next) == 0 {
			return err
		}
		level = next[0].Value.Level

		info := LevelInfo{Name: level, Best: []rawHypothesis{}}
		if info.Count, err = b.hypotheses.Count(ctx, space.Eq("Level", level)); err != nil {
			return err
		}
		best, err := b.hypotheses.First(ctx, limit, byRank(), space.Eq("Level", level))
		if err != nil {
			return err
		}

		for _, e := range best {
			info.Best = append(info.Best, e.Value.Hypothesis)
		}
		s.Levels = append(s.Levels, info)
	}
	return nil
}

func (b *Board) addAgenda(ctx context.Context, s *Snapshot, limit int) error {
	strategies, err := b.loadStrategies(ctx)
	if err != nil {
		return err
	}

	for e, err := range b.agenda.All(ctx) {
		if err != nil {
			return err
		}
		o := e.Value.Offer
		o.Event, o.Priority = o.Event.clone(), priorityOf(&o, strategies)
		s.Agenda = append(s.Agenda, o)
	}

	group := func(o *Offer) int { return slices.Index([]bool{o.Node != "", o.Failure != "", true}, true) }
	slices.SortFunc(s.Agenda, func(a, b Offer) int { return cmp.Or(group(&a)-group(&b), compareOffers(&a, &b)) })
	s.Agenda = s.Agenda[:min(limit, len(s.Agenda))]
	return nil
}

// loadStrategies returns the strategies on the board, by ID.
func (b *Board) loadStrategies(ctx context.Context) ([]Hypothesis[Strategy], error) {
	entries, err := b.hypotheses.List(ctx, space.Eq("Level", string(Strategies)))

	var all []Hypothesis[Strategy]
	for _, e := range entries {
		if s, err := decodeHypothesis[Strategy](&e.Value.Hypothesis); err == nil { // Post has checked that
			all = append(all, s)
		}
	}
	sortByID(all)
	return all, err
}

// sortByID gives strategies one order, in which their weights are multiplied and rounded.
func sortByID(strategies []Hypothesis[Strategy]) {
	slices.SortFunc(strategies, func(a, b Hypothesis[Strategy]) int { return cmp.Compare(a.ID, b.ID) })
}

// List returns an iterator over the names of the boards that begin with prefix. A board exists
// from its first update, order or run. The iterator ends after it has yielded an error.
func List(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for o, err := range shared.Objects(ctx, n, objectPrefix+prefix) {
			if err != nil {
				yield("", err)
				return
			}

			name, ok := strings.CutSuffix(strings.TrimPrefix(o.Name, objectPrefix), "/"+stepsPart)
			if ok && o.Value > 0 && strings.HasPrefix(name, prefix) && !yield(name, nil) {
				return
			}
		}
	}
}
