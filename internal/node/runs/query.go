package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// beginGrace is how long a query waits for a run that was raised on this node to begin.
const beginGrace = time.Second

// errSilent means that a run was not found, but a node that has not answered may have it.
var errSilent = fmt.Errorf("%w: not all nodes have answered", fault.ErrUnknown)

// askNode sends a query to a node, and sends it again if it is lost on the way. The outcome is never
// ran if the node is gone, and unknown if it is a member that has not answered when ctx ends.
func (g *Registry) askNode(ctx context.Context, at membership.Place, kind string, in []byte) wire.Report {
	for {
		rep, err := g.host.Request(ctx, at, kind, in, 0)
		switch {
		case err == nil && transport.WasLost(&rep):
		case errors.Is(err, fault.ErrNoNode), errors.Is(err, fault.ErrLeft), err == nil && rep.Outcome == wire.Unknown && rep.Over:
			return fault.NeverRan(fault.ErrLeft, 0)
		case err != nil:
			return wire.Report{}
		default:
			return rep
		}
	}
}

// askAll sends a query to all live nodes at once and yields the answers as they arrive.
func (g *Registry) askAll(ctx context.Context, kind string, in []byte) iter.Seq2[membership.Place, wire.Report] {
	return g.askPlaces(ctx, g.host.LiveNodes(), kind, in)
}

// askPlaces is askAll for some nodes.
func (g *Registry) askPlaces(ctx context.Context, places []membership.Place, kind string, in []byte) iter.Seq2[membership.Place, wire.Report] {
	type answer struct {
		at  membership.Place
		rep wire.Report
	}

	return func(yield func(membership.Place, wire.Report) bool) {
		ctx, cancel := context.WithTimeout(ctx, pollTime)
		defer cancel()

		answers := make(chan answer, len(places)) // a late answer does not block
		for _, at := range places {
			go func() { answers <- answer{at, g.askNode(ctx, at, kind, in)} }() // ends with ctx
		}

		for range places {
			if a := <-answers; !yield(a.at, a.rep) {
				return
			}
		}
	}
}

// ask sends a query about a run to all nodes and returns the answer of the node that has the run.
func (g *Registry) ask(ctx context.Context, kind string, q query) (at membership.Place, out []byte, err error) {
	// A run that was raised here a moment ago may not have begun yet.
	for until := time.Now().Add(beginGrace); ; {
		at, out, err = g.askOnce(ctx, kind, q)
		if !errors.Is(err, fault.ErrNoRun) || !strings.HasPrefix(string(q.ID), g.idPrefix) || time.Now().After(until) {
			return at, out, err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return at, nil, context.Cause(ctx)
		}
	}
}

// askOnce is ask without waiting for the run to begin.
func (g *Registry) askOnce(ctx context.Context, kind string, q query) (at membership.Place, out []byte, err error) {
	in, err := json.Marshal(q)
	if err != nil {
		return at, nil, err
	}

	var silent []string
	err = fmt.Errorf("%w: %s", fault.ErrNoRun, q.ID)
	for at, rep := range g.askAll(ctx, kind, in) {
		if rep.Outcome == wire.OK {
			return at, rep.Payload, nil
		}
		if e := g.host.ReportError(rep, at.Node, kind); !errors.Is(e, fault.ErrNoRun) {
			if rep.Outcome != wire.Unknown && rep.Outcome != wire.NeverRan {
				return at, nil, e
			}
			if rep.Outcome == wire.Unknown {
				silent = append(silent, string(at.Node))
			}
		}
	}

	if len(silent) > 0 {
		err = fmt.Errorf("%w: run %s may be on %s", errSilent, q.ID, fault.Names(silent))
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return membership.Place{}, nil, err
}

// Find returns the record of a run, or fault.ErrNoRun if no live node remembers it. If a node that
// may have the run is silent, the error is fault.ErrUnknown.
func (g *Registry) Find(ctx context.Context, id record.RunID) (record.Run, error) {
	var rec record.Run
	_, out, err := g.ask(ctx, kindFind, query{ID: id})
	if err == nil {
		err = json.Unmarshal(out, &rec)
	}
	return rec, err
}

// Watch yields the record of a run now and after changes, the last time when it
// has ended.
func (g *Registry) Watch(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		at, out, err := g.ask(ctx, kindFind, query{ID: id})
		var seen uint64
		for {
			var rec record.Run
			if err == nil {
				err = json.Unmarshal(out, &rec)
			}
			if err != nil {
				if ctx.Err() == nil {
					yield(rec, err)
				}
				return
			}

			if rec.Version > seen {
				seen = rec.Version
				if !yield(rec, nil) || rec.State.Final() {
					return
				}
			}

			var in []byte
			if in, err = json.Marshal(query{ID: id, Since: seen}); err == nil {
				var rep wire.Report
				rep, err = g.host.Request(ctx, at, kindFind, in, 2*pollTime)
				if err == nil {
					out, err = rep.Payload, g.host.ReportError(rep, at.Node, "watching "+string(id))
				}
				if errors.Is(err, fault.ErrLeft) { // if this node has left, it can still read its own runs
					if own, e := g.serveFind(ctx, "", &wire.Command{Input: in}); e == nil {
						out, err = own, nil
					}
				}
			}
		}
	}
}

// Cancel cancels a run, wherever it is.
func (g *Registry) Cancel(ctx context.Context, id record.RunID, only runKind) error {
	_, _, err := g.ask(ctx, kindCancel, query{ID: id, Only: only})
	return err
}

// Resolve sends an operator's decision about a stuck step to the node that has the run.
func (g *Registry) Resolve(ctx context.Context, id record.RunID, only runKind, step string, how record.Resolution, reason string) error {
	_, _, err := g.ask(ctx, kindResolve, query{ID: id, Only: only, Step: step, How: how, Reason: reason})
	return err
}
