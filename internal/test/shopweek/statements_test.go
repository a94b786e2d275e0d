package shopweek

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
)

// A part is a child of a statement.
type part struct {
	order
	what effect
}

// parts returns the children of a statement, in the order in which it waits for them. The export
// takes as long as the statement's order says.
func parts(o order) []part {
	return []part{
		{order{ID: o.ID + "-first"}, invoice},
		{order{ID: o.ID + "-second"}, invoice},
		{order{ID: o.ID + "-export", Outlasts: o.Outlasts}, export},
	}
}

// exportID returns the ID of the page that has the export of a task.
func (c *chore) exportID() string {
	if c.what == statement {
		return parts(c.order)[2].ID
	}
	return c.ID
}

// newStatement returns a task that waits for tasks of its own executor, and then has its effect. It is
// idempotent although its invoices are not, because a second attempt finds them by their IDs. Only a worker has a node.
func (s *shop) newStatement(n *distgear.Node) *distgear.Action[request, int] {
	do := func(ctx context.Context, in request) (int, error) {
		var futures []*executor.Future[int]
		for _, p := range parts(in.Order) {
			f, err := executor.Submit(ctx, backOffice(n), s.actions[p.what], request{Order: p.order}, executor.ID(p.ID))
			if err != nil {
				return 0, err
			}
			futures = append(futures, f)
		}

		for _, f := range futures {
			number, err := f.Wait(ctx)
			if err != nil {
				return 0, err
			}
			in.Parts = append(in.Parts, number)
		}
		return s.call(ctx, statement, in)
	}
	return &distgear.Action[request, int]{Name: string(statement), Idempotent: true, Timeout: time.Hour, Do: do}
}

// judgeParts checks that a statement was made of the results of its children, and that no invoice was repeated.
func (w *week) judgeParts(c *chore) (faults []string) {
	if c.what != statement {
		return nil
	}

	for i, p := range parts(c.order) {
		entries := w.book.page(p.ID)
		faults = append(faults, judgeRepetitions(entries)...)

		did := entries.with(p.what, done)
		for _, e := range w.book.page(c.ID).with(statement, done) {
			if len(did) == 0 || e.Parts[i] != did[len(did)-1].number {
				faults = append(faults, fmt.Sprintf("it has %d as the result of %s, which is not the last effect of that task", e.Parts[i], p.ID))
			}
		}
	}
	return faults
}
