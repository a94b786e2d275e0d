package fsm

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// allExecutors returns the executors, sorted by name.
func (s *State) allExecutors() []*object {
	all := slices.Collect(maps.Keys(s.census.candidates[proto.KindExecutor]))
	if len(all) < s.census.counts[proto.KindExecutor] {
		all = slices.DeleteFunc(slices.Collect(maps.Values(s.names)), func(o *object) bool { return o.kind != proto.KindExecutor })
	}
	slices.SortFunc(all, func(a, b *object) int { return strings.Compare(a.name, b.name) })
	return all
}

// spreadPauses applies a change of the pauses to the executors of users.
func (s *State) spreadPauses() {
	for _, o := range s.allExecutors() {
		if o.stateMachine.(*executor).HasUsersTasks() && !s.isFrozen(o) {
			s.CallExecutor(o.name, (*work.Executor).FollowPauses)
		}
	}
}

// pausesPerPage is how many of the largest pauses fit into a page.
const pausesPerPage = 100

// pagePauses answers proto.QueryPauses.
func (s *State) pagePauses(p *proto.Page, q proto.Query) {
	page, executors := &proto.PausesPage{Erasure: s.erasure}, s.allExecutors()
	p.Pauses = page
	countHeld := func(t runlog.PauseTarget) (waiting int, hasAny bool) {
		for _, o := range executors {
			n, has := o.stateMachine.(*executor).CountHeld(t)
			waiting, hasAny = waiting+n, hasAny || has
		}
		return waiting, hasAny
	}

	if runs := s.executor(proto.RunsExecutor); runs != nil {
		// The cursor is a target, so that a change between two pages hides no other pause.
		all := runs.Pauses()
		page.Total = len(all)
		all = slices.DeleteFunc(all, func(p proto.Pause) bool {
			return q.Target != nil && p.PauseTarget != *q.Target || q.After != "" && pauseCursor(&p) <= q.After
		})
		slices.SortFunc(all, func(a, b proto.Pause) int { return strings.Compare(pauseCursor(&a), pauseCursor(&b)) })
		if len(all) > pausesPerPage {
			all, p.Next = all[:pausesPerPage], pauseCursor(&all[pausesPerPage-1])
		}
		for i := range all {
			all[i].Waiting, _ = countHeld(all[i].PauseTarget)
		}
		page.Pauses = all
	}

	if t := q.Target; t != nil {
		page.Waiting, _ = countHeld(*t)
		if t.Key != "" { // a step has the key of its run, whatever its action
			_, isUsed := countHeld(runlog.PauseTarget{Key: t.Key})
			page.UnusedKey = !isUsed
		}
		if name, known := t.Event+t.Action, s.knownNames(executors, t.Event != ""); name != "" && !slices.Contains(known, name) {
			page.UnknownName, page.Similar = true, spelling.Similar(name, known)
		}
	}
}

func pauseCursor(p *proto.Pause) string {
	return strconv.Itoa(len(p.Event)) + " " + strconv.Itoa(len(p.Action)) + " " + p.Event + p.Action + p.Key
}

// knownNames returns the sorted names of the durable events, or else of the actions, that members have ever handled
// or that executors have now.
func (s *State) knownNames(executors []*object, ofEvents bool) (names []string) {
	for kind := range s.knownKinds {
		event, isDurable := strings.CutPrefix(kind, runlog.DurablePrefix)
		_, isEvent := s.knownKinds[runlog.DurablePrefix+kind]
		switch {
		case ofEvents && isDurable:
			names = append(names, event)
		case !ofEvents && !isEvent && !strings.HasPrefix(kind, "_"):
			names = append(names, kind)
		}
	}

	for _, o := range executors {
		if x := o.stateMachine.(*executor); ofEvents && o.name == proto.RunsExecutor || !ofEvents && x.HasUsersTasks() {
			names = append(names, x.Queue().Kinds()...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
