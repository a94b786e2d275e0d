package distgear

import (
	"context"
	"iter"

	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// SearchRuns returns an iterator over the runs that match a query. The zero query matches all runs.
//
//	q := record.Query{Labels: map[string]string{"customer": "ann"}, States: []record.RunState{record.Failed}}
//	for rec, err := range n.SearchRuns(ctx, q) {
//
// It searches the runs that live nodes remember and the durable runs that the hub knows, and yields them newest
// first, without their plans. A durable run that had to wait for its start is sorted by the time of its raise. Runs
// that ended before the latest 10,000 come last, sorted by their end.
//
// The hub selects the runs page by page as the loop advances. A search that ends without an error has yielded each
// matching run once, with two exceptions. It may miss a run that changes during the search, for example one that is
// retried, undone or forked. It may also miss an expired run that is kept only for its parent or a fork.
//
// For an invalid query, the iterator yields [ErrInvalid]. If the hub or a live node does not respond within 5s, it
// yields the runs of the others, and then [ErrNoNode]. If n has left, it yields the runs that n itself remembers, and
// then [ErrLeft].
func (n *Node) SearchRuns(ctx context.Context, q record.Query) iter.Seq2[record.Run, error] {
	return func(yield func(record.Run, error) bool) {
		for rec, err := range n.finder().List(ctx, q) {
			if !yield(rec, n.notFoundOrLeft(err)) || err != nil {
				return
			}
		}
		if n.left.Load() {
			yield(record.Run{}, ErrLeft)
		}
	}
}

// listRunsAfter is SearchRuns for a gateway, whose clients continue a list in later requests.
func (n *Node) listRunsAfter(ctx context.Context, q record.Query, cursor string, visit func(record.Run, func() string) bool) error {
	err := n.finder().ListAfter(ctx, q, cursor, visit)
	if err == nil && n.left.Load() {
		return ErrLeft
	}
	return n.notFoundOrLeft(err)
}

// RepairRuns retries, cancels, terminates, resolves or deletes many runs. It first finds all that match, at most a
// million, so it never meets the runs that follow from its work. Then it calls progress, which may be nil, after
// each run, from one goroutine at a time. It does not wait for the runs to end.
//
// A nil error means that each run was repaired or skipped. After any other, repeat the call with the same
// reason: it skips the runs that it has repaired. Each run's journal has the reason, and the operator that
// package audit has put into ctx.
//
// A deletion needs feature level 11, and skips the runs that have not ended. The ID of a deleted run can be raised
// again, and then runs again. docs/reference/library/deleting.md says when its bytes have left the hubs' files.
func (n *Node) RepairRuns(ctx context.Context, r record.Repair, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	if err := n.api.RefuseRepeat(ctx, "Node.RepairRuns", nodeapi.UseAction); err != nil {
		return record.RepairSummary{}, err
	}

	sum, err := n.finder().Repair(ctx, r, progress)
	return sum, n.notFoundOrLeft(err)
}

// RetryRun resumes a run under its ID. A parked run is adopted, unless that could repeat or skip a step
// that was sent. A stuck step is tried again. A durable run that has failed runs again from its failed plan: it
// keeps the steps that are still done, and repeats those that failed or were undone. [Event.Find] and a repeated
// raise then get the new result.
//
// A step keeps its idempotency key if it may have had an effect that was not undone. It gets a new key
// if it was undone, or has failed without effects.
//
// RetryRun returns [ErrInvalid], with the reason, if the run cannot be retried. See [record.Repair] for the
// runs that need Force.
func (n *Node) RetryRun(ctx context.Context, id record.RunID) error {
	if err := n.api.RefuseRepeat(ctx, "Node.RetryRun", nodeapi.UseAction); err != nil {
		return err
	}

	return n.notFoundOrLeft(n.finder().Retry(ctx, id))
}
