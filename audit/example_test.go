package audit_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/record"
)

// The journal of a run records who terminated it, and why.
func ExampleBy() {
	ctx := context.Background()
	deploy := &distgear.Event[string, string]{
		Name:    "deploy",
		Durable: true,
		On:      func(_ context.Context, _ *distgear.Run, version string) (string, error) { return version, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{deploy}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := deploy.Raise(ctx, n, "v2", distgear.Delay(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	if err := n.TerminateRun(audit.By(ctx, "anna"), run.ID(), "v2 was withdrawn"); err != nil {
		log.Fatal(err)
	}

	rec, err := n.FindRun(ctx, run.ID())
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range rec.Journal {
		if e.What == record.Operated {
			fmt.Printf("%s by %s: %s\n", e.Name, e.By, e.Text)
		}
	}
	// Output: terminate by anna: v2 was withdrawn
}
