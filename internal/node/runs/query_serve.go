package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// The kinds of commands that registries send to each other. The input of kindFind, kindCancel and
// kindResolve is a query in JSON.
const (
	kindPage       = "_page"    // takes a listCursor and returns a runsPage, both in JSON
	kindFind       = "_run"     // returns the record of one run, in JSON
	kindCancel     = "_cancel"  // cancels a run
	kindResolve    = "_resolve" // resolves a stuck undo
	kindForget     = "_letgo"   // the durable runs listed in the input have ended
	kindDrop       = "_drop"    // an operator deletes the run whose ID is the input
	kindName       = "_name"    // takes a name and returns a nodeapi.NameUse in JSON
	kindAttemptEnd = "_ended"   // takes an attempt of a durable run, and returns when it has ended
	kindRelease    = "_release" // the nested run with the command's key can no longer be undone
	kindReserve    = "_reserve" // takes the sender's life and an event, and returns whether the command's key is free as an ID
)

// pollTime is how long serveFind waits for a change, and askAll for answers.
const pollTime = 5 * time.Second

// query is a question about one run.
type query struct {
	ID     record.RunID
	Only   runKind `json:",omitzero"`
	Since  uint64  // kindFind: answer when the version is higher, or after pollTime
	Step   string
	How    record.Resolution
	Reason string

	// Ordinary is set in place of ID to ask only for a run that is not durable. With a flag beside ID, a node of release
	// 0.5.0 would answer with a durable run too, whose record looks the same.
	Ordinary record.RunID `json:",omitempty"`
}

// QueryHandler answers a query from another node or from this one.
type QueryHandler = func(ctx context.Context, from cluster.NodeName, c *wire.Command) ([]byte, error)

// QueryHandlers returns the registry's handlers by the kind of command.
func (g *Registry) QueryHandlers() map[string]QueryHandler {
	return map[string]QueryHandler{
		kindPage:       g.servePage,
		kindFind:       g.serveFind,
		kindCancel:     g.serveCancel,
		kindResolve:    g.serveResolve,
		kindRelease:    g.serveRelease,
		kindForget:     g.serveForget,
		kindReserve:    g.serveReserve,
		kindDrop:       g.serveDrop,
		kindName:       g.serveName,
		kindAttemptEnd: g.serveAttemptEnd,
	}
}

// parseQuery decodes a query and looks up its run. It fails with fault.ErrInvalid or fault.ErrNoRun.
func (g *Registry) parseQuery(ctx context.Context, c *wire.Command) (q query, r *Run, err error) {
	if err := json.Unmarshal(c.Input, &q); err != nil {
		return q, nil, fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}

	q.ID = cmp.Or(q.Ordinary, q.ID)

	g.mu.Lock()
	if !q.Only.Durable && g.runs[q.ID] == nil && g.reserved[q.ID] != nil { // the run was raised, and may be about to begin
		g.awaitReservation(q.ID, ctx.Done())
	}
	if r = g.runs[q.ID]; r == nil && q.Ordinary == "" || q.Only.Durable {
		r = g.leased[q.ID]
	}
	g.mu.Unlock()
	if r == nil || !q.Only.admits(runKind{r.event, r.durable != nil}) {
		return q, nil, fmt.Errorf("%w: %s", fault.ErrNoRun, q.ID)
	}
	return q, r, nil
}

func (g *Registry) serveFind(ctx context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	q, r, err := g.parseQuery(ctx, c)
	if err != nil {
		return nil, err
	}
	r.AwaitVersion(ctx, q.Since, pollTime)
	return json.Marshal(r.Record(true))
}

func (g *Registry) serveCancel(ctx context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	_, r, err := g.parseQuery(ctx, c)
	if err == nil {
		r.Cancel()
	}
	return nil, err
}

var resolutions = map[record.Resolution]plan.Resolution{
	record.Retry: plan.RetryUndo, record.Skip: plan.SkipUndo, record.MarkDone: plan.MarkUndone,
}

// parseResolution validates an operator's decision. Every decision but a retry needs a reason.
func parseResolution(how record.Resolution, reason string) (plan.Resolution, error) {
	x, ok := resolutions[how]
	if !ok || how != record.Retry && reason == "" {
		return 0, fault.Clean(fmt.Errorf("%w: want retry, or skip or done with a reason", fault.ErrInvalid))
	}
	return x, nil
}

// ResolutionSignal returns the signal that carries an operator's decision to a durable run that has
// no owner.
func ResolutionSignal(step string, how record.Resolution, reason string) (journal.Signal, error) {
	x, err := parseResolution(how, reason)
	return journal.Decision{Step: step, How: uint8(x), Reason: reason}.Signal(), err
}

func (g *Registry) serveResolve(ctx context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	q, r, err := g.parseQuery(ctx, c)
	if err != nil {
		return nil, err
	}
	how, err := parseResolution(q.How, q.Reason)
	if err != nil {
		return nil, err
	}

	if err := r.Resolve(q.Step, how, q.Reason); err != nil {
		return nil, err
	}
	g.host.Log.Warn("an operator has resolved a stuck undo", "run", q.ID, "step", q.Step, "how", q.How, "reason", q.Reason)
	return nil, nil
}
