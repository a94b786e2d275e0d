// Package suspension has handlers that go on after an error. Each is one because it waits for a signal.
package suspension

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/distgear/distgear"
)

type (
	ctx = context.Context
	run = *distgear.Run
)

var step *distgear.Action[string, string]

func skips(c ctx, r run) (string, error) {
	for {
		item, err := r.Receive(c, "add") // want suspended: never ends
		if err != nil {
			log.Print(err.Error())
			continue
		}
		return item.Name, nil
	}
}

func counts(c ctx, r run) {
	for count := 0; count < 3; {
		if _, err := r.Receive(c, "vote"); err != nil { // want suspended: never ends
			continue
		}
		count++
	}
}

func testsAnotherError(c ctx, r run) error {
	for {
		switch _, err := r.Receive(c, "add"); { // want suspended: never ends
		case errors.Is(err, context.Canceled):
			return err
		case err == nil:
			return nil
		}
	}
}

func polls(c ctx, r run) {
	_, _ = r.Receive(c, "start")
	for {
		state, _ := step.Run(c, r, distgear.Any(), "") // want suspended: never ends
		switch state {
		case "done", "failed":
			return
		}
		_ = r.Sleep(c, time.Minute)
	}
}

func retriesFailedPlans(c ctx, r run) error {
	_, _ = r.Receive(c, "start")
	for {
		_, err := step.Run(c, r, distgear.Any(), "") // want suspended: never ends
		if _, failed := errors.AsType[*distgear.PlanError](err); !failed {
			return err
		}
	}
}

func crashes(c ctx, r run) {
	if _, err := r.Receive(c, "paid"); err != nil { // want suspended: calls log.Fatal
		log.Fatal(err)
	}
}

func actsEarly(c ctx, r run) error {
	_, _ = r.Receive(c, "expired") // want suspended: proceeds to the effect
	return os.Remove("draft")      //distgear:accept effect removing twice does no harm
}

// The handlers below are right.

func actsInTime(c ctx, r run) error {
	if _, err := r.Receive(c, "expired"); err != nil {
		return fmt.Errorf("waiting: %w", err)
	}
	return os.Remove("draft") //distgear:accept effect removing twice does no harm
}

func testsTheError(c ctx, r run) error {
	for {
		_, err := r.Receive(c, "add")
		if errors.Is(err, distgear.ErrSuspended) {
			return err
		}
		if err != nil {
			continue
		}
	}
}

func skipsOnlyBadMessages(c ctx, r run) error {
	for {
		if _, err := r.Receive(c, "add"); errors.Is(err, distgear.ErrInvalid) {
			continue
		} else if err != nil {
			return err
		}
	}
}

func endsAtTheNextCall(c ctx, r run, items []string) error {
	for {
		_, _ = r.Receive(c, "tick")
		for _, item := range items {
			if _, err := step.Run(c, r, distgear.Any(), item); err != nil {
				return err
			}
		}
	}
}

func endsAtAFailedPlan(c ctx, r run) error {
	for {
		_, _ = r.Receive(c, "tick")
		var failed *distgear.PlanError
		if _, err := step.Run(c, r, distgear.Any(), ""); errors.As(err, &failed) {
			return err
		}
	}
}

func isBounded(c ctx, r run, items []string) {
	for range items {
		if _, err := r.Receive(c, "optional"); err != nil {
			continue
		}
	}
	for attempt := 0; attempt < 3; attempt++ {
		_, _ = r.Receive(c, "optional")
	}
	for len(items) > 0 {
		_, _ = r.Receive(c, items[0])
		items = items[1:]
	}
	for failures := 0; ; {
		if _, err := r.Receive(c, "optional"); err != nil {
			if failures++; failures > 5 {
				break
			}
		}
	}
	for done := false; !done; {
		done = r.Sleep(c, 1) != nil
	}
}

func endsWithoutMessage(c ctx, r run) {
	for {
		if _, ok, _ := r.ReceiveWithin(c, time.Hour, "add"); !ok {
			return
		}
	}
}

func isFinal(err error) bool { return errors.Is(err, distgear.ErrSuspended) }

func asksAHelper(c ctx, r run) error {
	for {
		if _, err := r.Receive(c, "add"); isFinal(err) {
			return err
		}
	}
}

func breaksOut(c ctx, r run) (err error) {
outer:
	for {
		for {
			if _, err = r.Receive(c, "add"); err != nil {
				break outer
			}
		}
	}
	return err
}

func testsInTheCondition(c ctx, r run) (err error) {
	for err == nil {
		_, err = r.Receive(c, "add")
	}
	return err
}
