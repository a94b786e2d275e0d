package tests_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/distgear/distgear"
)

var reserve = &distgear.Action[string, string]{
	Name: "reserve",
	Do: func(_ context.Context, what string) (string, error) {
		if what == "hotel in Atlantis" {
			return "", distgear.Clean(errors.New("no such hotel")) // nothing to undo
		}
		fmt.Println("reserved:", what)
		return what, nil
	},
	Undo: func(_ context.Context, did distgear.Did[string, string]) error {
		fmt.Println("cancelled:", did.In)
		return nil
	},
}

var trip = &distgear.Event[string, string]{
	Name:    "trip",
	Durable: true, // resumes after a crash
	On: func(ctx context.Context, r *distgear.Run, city string) (string, error) {
		p := distgear.Plan{Rollback: true}
		flight := reserve.Step(&p, distgear.Any(), "flight to "+city)
		reserve.Step(&p, distgear.Any(), "hotel in "+city, flight) // after the flight
		return city, r.Do(ctx, &p)
	},
}

func Example_trip() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{Dir: "data", Handlers: []distgear.Handler{reserve, trip}})
	if err != nil {
		log.Fatal(err)
	}
	run, err := trip.Raise(ctx, n, "Atlantis")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := run.Wait(ctx); err != nil {
		fmt.Println("no trip")
	}
	if err := n.Leave(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// reserved: flight to Atlantis
	// cancelled: flight to Atlantis
	// no trip
}
