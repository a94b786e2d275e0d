package schedule_test

import (
	"context"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/schedule"
)

func ExampleEveryWith() {
	ctx := context.Background()
	backup := &distgear.Event[string, string]{
		Name:    "backup",
		Durable: true,
		On:      func(_ context.Context, _ *distgear.Run, what string) (string, error) { return "saved " + what, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{backup}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	cfg := schedule.Config{Overlap: schedule.Skip}
	if err := schedule.EveryWith(ctx, n, "nightly", "TZ=Europe/Vienna 0 3 * * *", backup, "all", cfg); err != nil {
		log.Fatal(err)
	}

	all, err := schedule.List(ctx, n)
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range all {
		fmt.Printf("%s raises %s at %q, overlap %s\n", s.Name, s.Event, s.When, s.Overlap)
	}
	// Output: nightly raises backup at "TZ=Europe/Vienna 0 3 * * *", overlap skip
}

// Run raises an extra run without waiting for the next due time.
func ExampleRun() {
	ctx := context.Background()
	backup := &distgear.Event[string, string]{
		Name:    "backup",
		Durable: true,
		On:      func(_ context.Context, _ *distgear.Run, what string) (string, error) { return "saved " + what, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{backup}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)
	if err := schedule.EveryWith(ctx, n, "weekly", "@weekly", backup, "all", schedule.Config{}); err != nil {
		log.Fatal(err)
	}

	id, err := schedule.Run(ctx, n, "weekly")
	if err != nil {
		log.Fatal(err)
	}
	run, err := backup.Find(ctx, n, id)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: saved all <nil>
}
