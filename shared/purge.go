package shared

import (
	"cmp"
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// A Purge is an operator's decision to discard the items of a queue. See [PurgeQueue].
type Purge struct {
	Reason string // goes into the node's log; only a dry run needs none
	DryRun bool   // change nothing, and report how many items there are
}

// purgeStep is how many items a purge discards in one operation.
const purgeStep = 4096

// PurgeQueue discards the items of the queue with a name, whatever their type. The queue stays, and callers that wait
// to put continue. The summary counts items. progress may be nil, and is called after each batch.
//
// PurgeQueue discards as many items as the queue has when it is called, from the front. If others take items meanwhile,
// it therefore discards up to as many that were put later. After an error, some more items than Done may be gone.
// The error is [ErrInvalid] if there is no such queue; an empty queue exists only while a node uses it.
func PurgeQueue(ctx context.Context, n *distgear.Node, name string, p Purge, progress func(record.Repaired, record.RepairSummary)) (sum record.RepairSummary, err error) {
	if err := nodeapi.Of(n).RefuseRepeat(ctx, "shared.PurgeQueue", nodeapi.UseAction); err != nil {
		return sum, err
	}

	if p.Reason == "" && !p.DryRun {
		return sum, fmt.Errorf("%w: purge: field Reason is empty", ErrInvalid)
	}

	// The purge may be interrupted, and its repetition find that the empty queue is gone. So the erasure is also requested
	// first. A full disk refuses that, but must not prevent the purge, and the second request reports it.
	api := nodeapi.Of(n)
	erase := func() error {
		if p.DryRun {
			return nil
		}
		return repair.Erase(ctx, durable.ClientOf(api).Object())
	}
	_ = erase()

	info, err := findQueue(ctx, n, name)
	if err != nil {
		return sum, err
	}
	if p.DryRun {
		return record.RepairSummary{Matched: info.Length, Done: info.Length}, nil
	}

	queue, release := objects.OpenDiscarder(host(n), name, info.Capacity)
	defer release()
	sum, err = repair.Run(ctx, "items", info.Length, func(ctx context.Context, outcomes chan<- repair.Outcome) {
		for left := info.Length; left > 0 && ctx.Err() == nil; {
			discarded, err := queue.Discard(ctx, min(left, purgeStep))
			if left -= discarded; discarded > 0 {
				outcomes <- repair.Outcome{ID: name, Count: discarded}
			}
			if err == nil && discarded == 0 {
				err = repair.Skip("others have taken the rest")
			}
			if err != nil && left > 0 {
				outcomes <- repair.Outcome{ID: name, Count: left, Err: err}
				return
			}
		}
	}, progress)

	repair.Log(ctx, api, fmt.Sprintf("purge queue %q", name), p.Reason, sum)
	return sum, cmp.Or(err, erase())
}

// findQueue describes the queue with a name, or suggests similar names.
func findQueue(ctx context.Context, n *distgear.Node, name string) (QueueInfo, error) {
	for q, err := range Queues(ctx, n, name) {
		if err != nil || q.Name == name {
			return q, err
		}
		break // the name would be the first with that prefix
	}

	var names []string
	for q, err := range Queues(ctx, n, "") {
		if names = append(names, q.Name); err != nil || len(names) == 1000 {
			break
		}
	}
	return QueueInfo{}, repair.UnknownError(fmt.Sprintf("there is no queue %q, or it is empty and not in use%s", name, spelling.Suggest(spelling.Similar(name, names))))
}
