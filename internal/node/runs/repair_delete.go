package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/record"
)

// deletion is a repair with record.RepairDelete.
//
// A run goes together with all runs of which runlog.IsPartOf is true: its children of all rounds, and the failed
// runs that it has superseded. They have the same data, but not always the same labels.
type deletion struct {
	*runRepair

	deleter     *repair.Deleter
	descendants descendants
}

// descendants is the result of a search for the descendants of matched runs.
type descendants struct {
	of    map[string][]string // by the ID of a matched run
	began int64               // by the ledger's clock, in ms
}

// delete deletes the runs that findAll has returned.
func (r *runRepair) delete(ctx context.Context, ids []string, progress func(record.Repaired, record.RepairSummary)) (sum record.RepairSummary, err error) {
	node := r.Durable.Node()
	d := deletion{runRepair: r}
	for _, id := range slices.Sorted(maps.Keys(r.replaced)) {
		if !r.matched[id] {
			ids = append(ids, string(id))
		}
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return d.matchedAncestor(id) != "" })

	d.deleter = repair.NewDeleter(r.Durable.Object(), r.DryRun)
	err = d.checkEvents(ctx)
	if err == nil && len(ids) > 0 {
		d.descendants, err = d.findDescendants(ctx, ids)
	}
	if err == nil && !r.DryRun {
		err = repair.Erase(ctx, r.Durable.Object())
	}
	if err != nil {
		return sum, fmt.Errorf("no run was deleted: %w", err)
	}

	sum, err = repair.Run(ctx, "runs", len(ids), repair.Each(repair.DeletionsAtOnce, d.deleteRun, ids), progress)
	sum.Warning = repair.WarnOfRemains(ctx, node)
	if !r.DryRun {
		repair.Log(ctx, node, "delete runs", r.Reason, sum)
	}
	return sum, err
}

// checkEvents returns an error for an event of the query that has no runs, and that the cluster does not know.
func (d *deletion) checkEvents(ctx context.Context) error {
	for _, event := range d.Query.Events {
		if !d.events[event] {
			if err := repair.CheckName(ctx, d.Durable.Node(), runlog.PauseTarget{Event: event}); err != nil {
				return err
			}
		}
	}
	return nil
}

// matchedAncestor returns the ID of the topmost matched run of which a run is a descendant, or "".
func (d *deletion) matchedAncestor(id string) string {
	for i := range len(id) {
		if id[i] != '/' {
			continue
		}
		for _, run := range [...]string{id[:i], runlog.SupersededID(id[:i], 0)} {
			if d.matched[record.RunID(run)] && runlog.IsPartOf(id, run) {
				return run
			}
		}
	}
	return ""
}

// findDescendants makes one search for the descendants of all the runs.
func (d *deletion) findDescendants(ctx context.Context, ids []string) (descendants, error) {
	q := ledger.Query{
		What: proto.QueryTasks, Executor: proto.RunsExecutor, Limit: 1000,
		Runs: &proto.RunQuery{Stored: true, Descendants: true, From: max(d.Query.After.UnixMilli(), 0)},
	}
	if len(ids) == 1 {
		q.Prefix = runlog.OriginalID(ids[0]) + "/"
	}

	all := descendants{of: map[string][]string{}}
	for found := 0; ; {
		in, err := d.Durable.Node().Inspect(ctx, q)
		if err != nil {
			return all, err
		}
		all.began = cmp.Or(all.began, in.Page.SearchedAt)
		for i := range in.Page.Tasks {
			id := in.Page.Tasks[i].ID
			if ancestor := d.matchedAncestor(id); ancestor != "" && !in.Page.Tasks[i].Replaced {
				all.of[ancestor] = append(all.of[ancestor], id)
				found++
			}
		}

		if err := repair.CheckCount("children", found); err != nil || in.Page.Next == "" {
			return all, err
		}
		q.After = in.Page.Next
	}
}

// deleteRun deletes one run with its descendants.
func (d *deletion) deleteRun(ctx context.Context, id string) repair.Outcome {
	if !d.matched[record.RunID(id)] { // it is in d.replaced
		return repair.Outcome{Err: repair.ErrReplaced}
	}

	o := d.tryDelete(ctx, id, d.descendants)
	if !errors.Is(o.Err, repair.ErrSearchIsOld) {
		return o
	}
	descendants, err := d.findDescendants(ctx, []string{id})
	if err != nil {
		return repair.Outcome{State: o.State, Err: err}
	}
	return d.tryDelete(ctx, id, descendants)
}

// tryDelete deletes one run, unless it has run since the search for its descendants.
func (d *deletion) tryDelete(ctx context.Context, id string, descendants descendants) (o repair.Outcome) {
	// A run that is past its time, or damaged, cannot be read, and must be deleted all the same.
	run, readErr := d.readRun(ctx, record.RunID(id))
	o.State = string(run.State)
	switch {
	case errors.Is(readErr, fault.ErrUnknown), errors.Is(readErr, fault.ErrLeft), errors.Is(readErr, fault.ErrConflict):
		o.Err = readErr
	case readErr != nil:
	case !d.stillMatches(run) || !(record.Query{Events: d.Query.Events}).Matches(&run.Run):
		o.Err = repair.ErrNoMatch
	case !run.State.Final():
		o.Err = repair.Skip("it has not ended: cancel or terminate it first")
	}
	if o.Err != nil {
		return o
	}

	// The ledger cannot check the search against a run that it does not have, nor order two events of one millisecond.
	if readErr == nil && run.endedBy() >= descendants.began {
		if descendants, o.Err = d.findDescendants(ctx, []string{id}); o.Err != nil {
			return o
		}
	}

	// The nodes come first: a repetition finds the run only while the ledger has it.
	if !d.DryRun {
		if o.Err = d.Registry.dropEverywhere(ctx, id); o.Err != nil {
			return o
		}
	}

	own := repair.Descendants{IDs: descendants.of[id], SearchedAt: descendants.began}
	found, err := d.deleter.Delete(ctx, id, own, func(fork string) bool { return d.matched[record.RunID(fork)] })
	switch n := len(own.IDs); {
	case err != nil:
		o.Err = err
	case !found && readErr != nil:
		o.Err = d.explainMissing(readErr)
	case n > 0 && d.DryRun:
		o.Note = fmt.Sprintf("with its children and the runs that it has superseded: %d", n)
	}
	return o
}

// endedBy returns a time of the ledger, in ms, after which a run that has ended has raised no child.
func (run *foundRun) endedBy() int64 {
	if run.Durable {
		return run.view.Since
	}
	return run.Ended.Add(listClockSkew).UnixMilli()
}

// dropEverywhere makes all live nodes forget an ended run and its descendants. Nodes of earlier releases cannot.
func (g *Registry) dropEverywhere(ctx context.Context, id string) error {
	var silent []string
	for at, rep := range g.askAll(ctx, kindDrop, []byte(id)) {
		if rep.Outcome != wire.OK && rep.Outcome != wire.NeverRan {
			silent = append(silent, string(at.Node))
		}
	}

	if len(silent) > 0 {
		return fmt.Errorf("%w: run %s may be on %s", errSilent, id, fault.Names(silent))
	}
	return nil
}

// serveDrop forgets the finished run whose ID is the command's input, and its descendants.
func (g *Registry) serveDrop(ctx context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	id := string(c.Input)
	stays := func(r *Run) bool { return string(r.ID()) != id && !runlog.IsPartOf(string(r.ID()), id) }

	// The ledger has a run's end a moment before its owner does. A run that really is open stays, and the ledger
	// then refuses the deletion.
	ctx, cancel := context.WithTimeout(ctx, pollTime/4)
	defer cancel()
	for _, r := range slices.DeleteFunc(g.localRuns(), stays) {
		_, _ = r.Wait(ctx) // its outcome does not matter
		if r.hasEnded() {
			g.drop(r)
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	kept := slices.DeleteFunc(g.finished[g.head:], func(f finishedRun) bool {
		if stays(f.run) {
			return false
		}

		g.remove(f.run)
		g.bytes -= f.size
		return true
	})
	g.finished = g.finished[:g.head+len(kept)]
	return nil, nil
}
