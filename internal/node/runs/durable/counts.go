package durable

import (
	"context"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// Summary returns the state of the executor of runs, and reports whether the ledger has that executor yet.
func (c *Client) Summary(ctx context.Context) (_ proto.ExecutorState, exists bool, _ error) {
	// A page of tasks describes their executor. A list of executors would visit the names of all objects.
	const noRun = "\x00"
	page, err := c.queryPage(ctx, ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, ID: noRun})
	if err != nil || len(page.Executors) == 0 {
		return proto.ExecutorState{}, false, err
	}
	return page.Executors[0], true, nil
}
