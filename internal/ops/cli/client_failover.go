package cli

// This file chooses among several gateways.
//
// A request that changes something cannot be repeated at another gateway once it was sent. So the
// client asks which gateway is ready before each request, and then sends the request only once.

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

const (
	// probeStagger is the head start of each gateway over the next one, so that the user's order decides among healthy ones.
	probeStagger = 300 * time.Millisecond

	// probeTimeout limits the wait for a gateway that is frozen, or whose host is down.
	probeTimeout = 5 * time.Second
)

// each returns a client for each of c's gateways.
func (c *client) each() []*client {
	if c.alternatives == nil {
		return []*client{c}
	}
	return c.alternatives
}

// choose returns the client of the first gateway that is ready. If none is, it returns the first that
// has answered at all, since that one can still say what is wrong.
func (c *client) choose(ctx context.Context) (*client, error) {
	if c.alternatives == nil {
		return c, nil
	}

	var probes sync.WaitGroup
	defer probes.Wait()
	probing, cancel := context.WithCancel(ctx)
	defer cancel()

	errs := make([]error, len(c.alternatives))
	finished := make(chan int, len(errs)) // has room for each probe
	for started, failed := 0, 0; failed < len(errs); {
		var next <-chan time.Time
		if i := started; i < len(errs) {
			probes.Go(func() {
				errs[i] = c.alternatives[i].probe(probing)
				finished <- i
			})
			started++
			next = time.After(probeStagger)
		}

		select {
		case <-next:
		case i := <-finished:
			if errs[i] == nil {
				return c.alternatives[i], nil
			}
			failed++
		}
	}

	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	for i, err := range errs {
		if e, ok := errors.AsType[*command.Error](err); ok && e.Code != command.Unreachable {
			return c.alternatives[i], nil
		}
	}
	return nil, command.Errorf(command.Unreachable, "none of the %d gateways responds:\n%w", len(errs), errors.Join(errs...))
}

// probe returns nil if the gateway's hub is ready.
func (c *client) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, command.Errorf(command.Unreachable, "%s does not respond", c.base))
	defer cancel()
	return c.call(ctx, http.MethodGet, "/readyz", nil, new(json.RawMessage))
}
