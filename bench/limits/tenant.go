package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
)

const (
	tenantNodes = 2
	probes      = 20
	probePause  = 100 * time.Millisecond
)

// measureTenant raises runs of a small tenant one by one, from the moment at which the workers begin with the backlog.
// It measures the time from each call of Raise until the run's step starts.
func measureTenant(o options, c *cluster) (string, error) {
	if err := c.raise(o.backlog); err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	n, err := distgear.Join(ctx, distgear.Config{Hub: c.spec.URL})
	if err != nil {
		return "", err
	}
	defer n.Leave(ctx)
	if err := c.addWorkers(tenantNodes); err != nil {
		return "", err
	}

	var waits []time.Duration
	for len(waits) < probes {
		time.Sleep(probePause)
		raised := time.Now()
		f, err := order.Raise(ctx, n, -1, distgear.Key("small"))
		if err != nil {
			return "", err
		}
		started, err := f.Wait(ctx)
		if err != nil {
			return "", err
		}

		// A run that has had the nodes to itself says nothing.
		if left, err := unfinished(ctx, n); err != nil {
			return "", err
		} else if left == 0 {
			break
		}
		waits = append(waits, time.Unix(0, started).Sub(raised).Round(time.Millisecond))
	}
	if len(waits) == 0 {
		return "", errors.New("the backlog has ended before the first run of the small tenant")
	}

	slices.Sort(waits)
	return fmt.Sprintf("%d runs behind a backlog of %d start after %s in the median, and %s at most", len(waits), o.backlog, waits[len(waits)/2], waits[len(waits)-1]), nil
}

// unfinished returns how many runs have not ended.
func unfinished(ctx context.Context, n *distgear.Node) (int, error) {
	for info, err := range executor.Operate(n).List(ctx, "distgear:events") {
		return info.Waiting + info.Leased, err
	}
	return 0, nil
}
