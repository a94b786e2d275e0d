package cli

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// reconnectDelay is how long a watch waits before it tries an unreachable gateway again.
const reconnectDelay = 500 * time.Millisecond

// watchWithReconnect runs the watch once, and runs it again whenever the gateway becomes
// unreachable, until ctx ends. The watch calls seen when it receives data. A gateway that has
// never been seen is not waited for.
func (a *app) watchWithReconnect(ctx context.Context, once func(seen func()) error) error {
	for seen, warned := false, false; ; {
		err := once(func() { seen, warned = true, false })
		if ctx.Err() != nil {
			return nil //nolint:nilerr // an interrupt is the normal end of a watch
		}
		if e, ok := errors.AsType[*command.Error](err); !seen || !ok || e.Code != command.Unreachable {
			return err
		}

		if !warned {
			warned = true
			a.PrintNote("distgear: %v; waiting until it is back", err)
		}
		t := time.NewTimer(reconnectDelay)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return nil
		}
	}
}

// watchList calls show for each stream event with the given name, until it is interrupted.
func (a *app) watchList(ctx context.Context, cl *client, path, name string, show func(json.RawMessage) error) error {
	return a.watchWithReconnect(ctx, func(seen func()) error {
		for raw, err := range streamValues[json.RawMessage](ctx, cl, path, name) {
			if err != nil {
				return err
			}
			seen()

			if !a.JSON {
				if err := a.PrintResult("── " + time.Now().Format("15:04:05")); err != nil {
					return err
				}
			}
			if err := show(raw); err != nil {
				return err
			}
		}
		return command.Errorf(command.Unreachable, "the gateway at %s closed the stream", cl.base)
	})
}
