package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// The ledger does not know the ordinary runs, which are not durable, and nodes reserve their IDs only within one event.
// So several runs may have one ID. Each raise still gets its own run, but a request that has only the ID is refused. See
// docs/adr/event-ids.md.

// A runKind tells the runs with one ID apart. The zero value stands for any run.
type runKind struct {
	Event   string
	Durable bool
}

func kindOfRecord(rec *record.Run) runKind { return runKind{rec.Event, rec.Durable} }

// admits reports whether a run of another kind is meant.
func (k runKind) admits(other runKind) bool { return k == runKind{} || k == other }

// isOrdinary reports whether only a run that is not durable is meant.
func (k runKind) isOrdinary() bool { return k.Event != "" && !k.Durable }

// narrowed returns a Finder for one of the runs with an ID.
func (f Finder) narrowed(to runKind) Finder {
	f.only = to
	return f
}

// findOrdinary returns the record of the run with an ID if that run is ordinary. Nil means that the caller must look
// further. The error is fault.ErrConflict if several runs have the ID, unless the Finder is narrowed to one.
//
// A node or a hub that is silent for ledgerTimeout counts as having no such run. Either kind of run must stay within
// reach while the keeper of the other kind is away.
func (f Finder) findOrdinary(ctx context.Context, id record.RunID) (*record.Run, error) {
	if f.only.Durable || strings.Contains(string(id), "/") { // no raiser chooses an ID with a slash
		return nil, nil
	}

	holders, _ := f.Registry.host.Rivals(membership.KindOrdinaryEvents)
	found := f.Registry.askForOrdinary(ctx, holders, id, f.only)
	if len(found) == 0 {
		return nil, nil
	}

	first := &found[0].rec
	if f.only.isOrdinary() {
		return first, nil
	}
	for _, other := range found[1:] {
		if other.rec.Event != first.Event {
			return nil, ambiguityError(first, fmt.Sprintf("a run of %s on node %s", other.rec.Event, other.at.Node))
		}
	}

	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	if f.Durable.HasID(ctx, string(id)) {
		return nil, ambiguityError(first, "a durable run")
	}
	return first, nil
}

func ambiguityError(ordinary *record.Run, other string) error {
	return fault.Taken(fmt.Sprintf("the ID %s is that of a run of %s on node %s, and of %s: raise each event with IDs of its own, as in "+
		"distgear.ID(\"%[2]s-\" + id). Until that node restarts or forgets its run, select one of the two by filters in place of the ID, "+
		"as in `distgear runs cancel --event %[2]s --dry-run`", ordinary.ID, ordinary.Event, ordinary.Node, other))
}

// FindPredecessor returns the node that has an ordinary run of a durable event with an ID. There can be one only during
// the deploy that makes the event durable. At other times FindPredecessor asks no node, except those that are leaving.
func (g *Registry) FindPredecessor(ctx context.Context, event string, id record.RunID) (at membership.Place, ok bool) {
	rivals, _ := g.host.Rivals(event)
	durableKind := runlog.DurablePrefix + event

	var holders []*members.Member
	for _, m := range rivals {
		if _, isDurable := slices.BinarySearch(m.Kinds, durableKind); !isDurable {
			holders = append(holders, m)
		}
	}

	for _, run := range g.askForOrdinary(ctx, holders, id, runKind{Event: event}) {
		return run.at, true
	}
	return at, false
}

// ordinaryRun is a run and the node that has it.
type ordinaryRun struct {
	at  membership.Place
	rec record.Run
}

// askForOrdinary returns the ordinary runs with an ID that this node and some members have, sorted by event.
func (g *Registry) askForOrdinary(ctx context.Context, holders []*members.Member, id record.RunID, only runKind) (found []ordinaryRun) {
	var places []membership.Place
	if g.Has(id) {
		places = append(places, g.host.Here)
	}
	for _, m := range holders {
		if transport.ID(m.Life) != g.host.Here.Life {
			places = append(places, membership.PlaceOf(m))
		}
	}
	if len(places) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	in, _ := json.Marshal(query{Ordinary: id, Only: only}) // it has only strings and numbers
	for at, rep := range g.askPlaces(ctx, places, kindFind, in) {
		var rec record.Run
		if rep.Outcome == wire.OK && json.Unmarshal(rep.Payload, &rec) == nil {
			found = append(found, ordinaryRun{at, rec})
		}
	}
	slices.SortFunc(found, func(a, b ordinaryRun) int { return strings.Compare(a.rec.Event, b.rec.Event) })
	return found
}
