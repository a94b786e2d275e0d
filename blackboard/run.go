package blackboard

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

const (
	maxSources         = 64 // so that the offers of one event fit into a transaction
	defaultTraceLength = 10_000

	// retryPause keeps a node from spinning while the hub refuses its operations.
	retryPause = 100 * time.Millisecond
)

// Config says how a node takes part in the work on a board. Nodes that work at the same
// time may differ in Workers, and in which sources have an Act. The other fields are the
// controller's, so they should agree.
//
// A release may add sources, or remove some, while the previous one runs. It cannot do both,
// or change the triggers of a source. The node with the most sources is the controller. A new
// source gets the events from the moment when its first node has joined the work. After its last
// node has gone, the others keep making its offers for five minutes, and then drop them.
type Config struct {
	Sources []Source // up to 64

	// Workers is the number of actions that this node runs at a time. Zero means 1. With
	// one worker in all, offers run strictly by priority, and the oldest first among equals.
	Workers int

	// Until is the stop condition. The controller calls it before offers start, whenever
	// something has changed that it has read. Nil means none.
	Until func(tx *Tx) (bool, error)

	// MaxSteps stops the board when this many offers are done. Zero means no limit.
	MaxSteps int

	// MaxTime stops the board when it has worked so long, and interrupts the actions that
	// run. Time in which it rests, has no controller, or only waits for a source that no node
	// has, does not count. Zero means no limit.
	MaxTime time.Duration

	// TraceLength is the number of records that the trace keeps. Zero means 10,000.
	TraceLength int
}

func (c *Config) validate() error {
	var faults []error
	if c.Workers < 0 || c.MaxSteps < 0 || c.MaxTime < 0 || c.TraceLength < 0 {
		faults = append(faults, invalidf("Workers, MaxSteps, MaxTime and TraceLength must not be negative"))
	}
	if len(c.Sources) > maxSources {
		faults = append(faults, invalidf("%d sources: at most %d", len(c.Sources), maxSources))
	}

	for i, s := range c.Sources {
		faults = append(faults, checkName("source", s.Name))
		if slices.ContainsFunc(c.Sources[:i], func(other Source) bool { return other.Name == s.Name }) {
			faults = append(faults, invalidf("two sources are named %q", s.Name))
		}
		if len(s.On) == 0 {
			faults = append(faults, invalidf("source %q has no triggers", s.Name))
		}
		if s.Timeout < 0 {
			faults = append(faults, invalidf("source %q has a negative timeout", s.Name))
		}

		for _, t := range s.On {
			faults = append(faults, checkName("level", t.Level))
			if !t.Kind.isEvent() {
				faults = append(faults, invalidf("source %q waits for %q, which is not an event of a hypothesis", s.Name, t.Kind))
			}
		}
	}
	return errors.Join(faults...)
}

// source returns the source with a name, or nil.
func (c *Config) source(name string) *Source {
	if i := slices.IndexFunc(c.Sources, func(s Source) bool { return s.Name == name }); i >= 0 {
		return &c.Sources[i]
	}
	return nil
}

// fingerprint returns a hash of the names and triggers of the sources, in any order.
func (c *Config) fingerprint() string {
	var lines []string
	for _, s := range c.Sources {
		for _, t := range s.On {
			lines = append(lines, fmt.Sprintf("%q %q %s", s.Name, t.Level, t.Kind))
		}
	}

	slices.Sort(lines)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(slices.Compact(lines), "\n"))))
}

// Run works on the board, together with all other nodes that do, until the board is
// quiescent or stopped. It does not return during a pause. It returns the status at the end, with
// ErrFailed if offers have failed. For other errors see [Board.Serve].
func (b *Board) Run(ctx context.Context, cfg Config) (Status, error) {
	if err := nodeapi.Of(b.node).RefuseRepeat(ctx, "Board.Run", nodeapi.UseAction); err != nil {
		return Status{}, err
	}

	var status Status
	errEnded := errors.New("the board has ended")

	err := b.serve(ctx, cfg, func(ctx context.Context) (err error) {
		if err := b.waitForBacklog(ctx); err != nil {
			return err
		}
		if status, err = b.waitForRest(ctx, false); err != nil {
			return err
		}
		return errEnded
	})

	switch {
	case !errors.Is(err, errEnded):
		return Status{}, err
	case status.Failed > 0:
		return status, fmt.Errorf("%w: board %q: %s", ErrFailed, b.name, status.Failure)
	}
	return status, nil
}

// waitForBacklog waits until the controller has handled a page of messages about workers, if
// the inbox has so many. Each Run leaves such messages, and on a board that rests it ends before
// its controller has read any. Waiting for every message would make each such Run load and rate
// the whole agenda.
func (b *Board) waitForBacklog(ctx context.Context) error {
	backlog, err := b.inbox.First(ctx, inboxPage, space.Eq("Work", false))
	if err != nil || len(backlog) < inboxPage {
		return err
	}

	last := space.WithID(backlog[len(backlog)-1].ID)
	return shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		_, waiting, err := b.inbox.In(stx).TryRead(last)
		if err == nil && waiting {
			return stx.Wait()
		}
		return err
	})
}

// Serve works on the board like Run, but stays when the board rests, ready for the next
// update. When ctx ends, its actions are interrupted, their offers go back to the agenda,
// and Serve returns the cause of ctx. The same happens to them when the node leaves.
//
// It fails with distgear.ErrInvalid if cfg is not valid, with shared.ErrMismatch if the
// controller's sources differ by more than [Config] allows, and with distgear.ErrLeft when
// the node has left.
func (b *Board) Serve(ctx context.Context, cfg Config) error {
	if err := nodeapi.Of(b.node).RefuseRepeat(ctx, "Board.Serve", nodeapi.UseAction); err != nil {
		return err
	}
	return b.serve(ctx, cfg)
}

// serve runs the duties of a node, and further ones, until the first of them ends for good.
func (b *Board) serve(ctx context.Context, cfg Config, further ...func(context.Context) error) error {
	if err := errors.Join(b.fault, cfg.validate()); err != nil {
		return err
	}

	// A node that is refused must not have made the controller resign.
	err := b.persist(ctx, func(ctx context.Context) error {
		leader, err := b.election.Leader(ctx)
		if err != nil {
			return err
		}
		_, err = b.checkController(ctx, &cfg, leader.Value)
		return err
	})
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}

	servedBefore := false
	duties := append(further,
		func(ctx context.Context) error { return b.compareSources(ctx, &cfg) },
		func(ctx context.Context) error {
			if err := b.declareSources(ctx, &cfg); err != nil {
				return err
			}
			return b.work(ctx, &cfg)
		},
		func(ctx context.Context) error {
			defer func() { servedBefore = true }()
			return b.campaign(ctx, &cfg, servedBefore)
		},
	)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var running sync.WaitGroup
	for _, duty := range duties {
		running.Go(func() { cancel(b.persist(ctx, duty)) })
	}
	running.Wait()
	return context.Cause(ctx)
}

// persist calls duty again after each failure that may pass. It returns the first other one.
func (b *Board) persist(ctx context.Context, duty func(context.Context) error) error {
	for {
		err := duty(ctx)
		if !slices.ContainsFunc([]error{shared.ErrSessionLost, shared.ErrConflict, distgear.ErrOverloaded, errDeposed}, func(passing error) bool { return errors.Is(err, passing) }) {
			return err
		}

		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-b.node.Done():
			return distgear.ErrLeft
		}
	}
}

// campaign waits for this node's turn, and then controls the board until something fails.
func (b *Board) campaign(ctx context.Context, cfg *Config, servedBefore bool) error {
	if err := b.declareSources(ctx, cfg); err != nil {
		return err
	}

	return b.election.Do(ctx, cfg.fingerprint(), func(ctx context.Context, _ shared.Token) error {
		c := newController(b, cfg)
		c.servedBefore = servedBefore
		return c.run(ctx)
	})
}

// compareSources fails when a node becomes the controller under which this one cannot work.
func (b *Board) compareSources(ctx context.Context, cfg *Config) error {
	for leader, err := range b.election.Observe(ctx) {
		if err != nil {
			return err
		}
		if err := b.awaitResignation(ctx, cfg, leader.Value); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}
