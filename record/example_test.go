package record_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// The record of a run shows which step failed, and what was undone.
func ExampleRun() {
	ctx := context.Background()
	reserve := &distgear.Action[string, bool]{
		Name: "reserve",
		Do:   func(context.Context, string) (bool, error) { return true, nil },
		Undo: func(context.Context, distgear.Did[string, bool]) error { return nil },
	}
	ship := &distgear.Action[string, bool]{
		Name: "ship",
		Do:   func(context.Context, string) (bool, error) { return false, distgear.Clean(errors.New("no address")) },
	}
	order := &distgear.Event[string, bool]{
		Name: "order",
		On: func(ctx context.Context, r *distgear.Run, item string) (bool, error) {
			p := distgear.Plan{Name: "deliver", Rollback: true}
			ship.Step(&p, distgear.Any(), item, reserve.Step(&p, distgear.Any(), item))
			return true, r.Do(ctx, &p)
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{reserve, ship, order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, "desk", distgear.ID("order-1"))
	if err != nil {
		log.Fatal(err)
	}
	<-run.Done()

	rec, err := n.FindRun(ctx, "order-1")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: %s\n", rec.ID, rec.State)
	for _, plan := range rec.Plans {
		for _, step := range plan.Steps {
			fmt.Printf("%s/%s: %s\n", plan.Name, step.Name, step.State)
		}
	}
	// Output:
	// order-1: rolled back
	// deliver/reserve: undone
	// deliver/ship: failed
}

// Node.SearchRuns takes a Query. Matches applies one to records that the program already has.
func ExampleQuery() {
	needsOperator := record.Query{Events: []string{"order"}, States: []record.RunState{record.Parked, record.Stuck}}

	for _, run := range []record.Run{
		{ID: "order-1", Event: "order", State: record.OK},
		{ID: "order-2", Event: "order", State: record.Stuck},
		{ID: "backup-1", Event: "backup", State: record.Parked},
	} {
		if needsOperator.Matches(&run) {
			fmt.Println(run.ID)
		}
	}
	// Output: order-2
}

// A dry run shows which runs a repair would change.
func ExampleRepair() {
	ctx := context.Background()
	mail := &distgear.Event[string, bool]{
		Name:    "mail",
		Durable: true,
		On: func(context.Context, *distgear.Run, string) (bool, error) {
			return false, errors.New("the mail server is down")
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{mail}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := mail.Raise(ctx, n, "ann@example.com", distgear.ID("mail-1"))
	if err != nil {
		log.Fatal(err)
	}
	<-run.Done()

	repair := record.Repair{
		Action: record.RepairRetry,
		Query:  record.Query{Events: []string{"mail"}, States: []record.RunState{record.Failed}},
		Reason: "the mail server is back",
		DryRun: true,
	}
	summary, err := n.RepairRuns(ctx, repair, func(r record.Repaired, _ record.RepairSummary) {
		fmt.Println("would retry", r.ID)
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(summary.Matched, "matched")
	// Output:
	// would retry mail-1
	// 1 matched
}
