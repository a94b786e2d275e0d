package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

const readyInterval = 250 * time.Millisecond

// errNotReady begins the message for the gateway's problem "not-ready".
var errNotReady = errors.New("not ready")

func (a *app) readyCmd() *cobra.Command {
	var wait time.Duration
	c := &cobra.Command{
		Use: "ready", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			// The question is about each hub itself, so no gateway stands in for another.
			var answers []string
			deadline := time.Now().Add(wait)
			for _, one := range cl.each() {
				answer, err := one.awaitReady(c.Context(), deadline)
				if errors.Is(err, errNotReady) && one != cl {
					return fmt.Errorf("%s: %w", one.base, err)
				}
				if err != nil {
					return err
				}
				answers = append(answers, string(answer))
			}

			if a.JSON {
				return a.PrintResult(strings.Join(answers, "\n"))
			}
			return a.PrintResult("ready")
		},
	}
	c.Flags().Var((*durationFlag)(&wait), "wait", "keep polling for this `time`, even while the hub is starting")
	return c
}

// awaitReady asks at least once, and until the deadline while the hub is unreachable or not ready.
func (c *client) awaitReady(ctx context.Context, deadline time.Time) (json.RawMessage, error) {
	for {
		var answer json.RawMessage
		err := c.call(ctx, "GET", "/readyz", nil, &answer)
		exit, ok := errors.AsType[*command.Error](err)
		temporary := ok && exit.Code == command.Unreachable && !errors.Is(err, errRequiresTLS) || errors.Is(err, errNotReady)
		if !temporary || time.Now().After(deadline) {
			return answer, err
		}

		select {
		case <-time.After(readyInterval):
		case <-ctx.Done():
			return nil, err
		}
	}
}
