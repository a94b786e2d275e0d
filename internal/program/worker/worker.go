package worker

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/net/broker"
)

// Config describes a standing worker. Only Name may be empty.
type Config struct {
	Hub      Hub
	Name     string   // empty means the name of this machine
	Patterns []string // of the names of runs, as for path.Match
	Cache    ship.Cache

	Logger *slog.Logger

	// These take the real streams of members, which their child processes inherit.
	Stdout, Stderr io.Writer
}

// A standing worker. The goroutine of Run owns state and job; each job has a goroutine of its own.
type standing struct {
	*client

	config Config
	agent  ship.ID // of this executable
	state  pool.Worker
	job    *job // nil while the worker waits
}

// Describe returns what the worker tells the hub, and all faults of that.
func (c *Config) Describe() (pool.Worker, error) {
	host, _ := os.Hostname()
	host = cmp.Or(host, "unknown")
	w := pool.Worker{Name: cmp.Or(c.Name, host), Host: host, Platform: platform, Patterns: c.Patterns}
	return w, w.Check()
}

// Run serves one run after the other. When ctx ends, it asks its member to leave, waits for that, and
// returns nil. It waits for a hub for ever, but returns an error if the hub refuses it.
func Run(ctx context.Context, config Config) error {
	state, err := config.Describe()
	if err != nil {
		return err
	}
	if err := config.Cache.Check(); err != nil {
		return fmt.Errorf("%w; choose another directory with --dir", err)
	}
	agent, err := ship.ReadAgent()
	if err != nil {
		return err
	}

	w := &standing{config: config, agent: agent.ID, state: state}
	warn := func(format string, args ...any) { config.Logger.Warn(fmt.Sprintf(format, args...)) }
	if w.client, err = dial(ctx, config.Hub, pool.WorkerClaim+state.Name, "join", warn); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer w.conn.Close()

	if w.conn.ExposesToken() {
		config.Logger.Warn(broker.ExposedTokenWarning)
	}
	if config.Hub.Token == "" && config.Hub.Credentials == "" && !w.conn.Confined() {
		config.Logger.Warn("the hub has admitted this worker without a token: anyone who can reach the hub can run programs here as " + describeUser())
	}
	defer func() { w.sayBye(ctx, pool.Request{Worker: &w.state}) }()
	return w.serve(ctx)
}

func (w *standing) serve(ctx context.Context) error {
	beats := time.NewTicker(pool.BeatEvery)
	defer beats.Stop()
	w.send(pool.Request{Worker: &w.state})

	const patience = 5 // beats
	unanswered, connected := 0, false
	for stop := ctx.Done(); stop != nil || w.job != nil; {
		var finished <-chan error
		if w.job != nil {
			finished = w.job.finished
		}

		select {
		case <-stop:
			stop = nil
			if w.job != nil {
				w.config.Logger.Info("leaving the run as soon as that loses no goroutine", "run", w.job.Offer.Run)
			}
		case <-beats.C:
			w.send(pool.Request{Worker: &w.state})
			if unanswered++; unanswered == patience {
				connected = false
				w.config.Logger.Warn(w.unanswered(w.config.Hub.Cluster))
			}
		case err := <-finished:
			w.finishJob(err)
			if ctx.Err() == nil { // otherwise the hub would take the run for over, and replace nobody
				w.send(pool.Request{Worker: &w.state})
			}
		case answer := <-w.answers:
			if answer.Refusal != "" && w.job == nil {
				return fmt.Errorf("the hub refuses this worker: %s", ship.Printable(answer.Refusal))
			}
			if unanswered = 0; !connected {
				connected = true
				w.config.Logger.Info("waiting for runs", "hub", w.hubName, "name", w.state.Name, "patterns", w.state.Patterns, "as", describeUser())
			}
			w.handle(ctx, &answer)
		}
	}
	return nil
}

func (w *standing) handle(ctx context.Context, answer *pool.Answer) {
	switch {
	case w.job == nil:
		if answer.Job != nil && answer.Job.ID != w.state.Finished && ctx.Err() == nil {
			w.startJob(ctx, answer.Job)
		}
	case answer.Over == w.job.ID:
		w.job.withdrawn = true
		w.job.cancel()
	case answer.Piece != nil:
		select {
		case w.job.pieces <- answer:
		default: // the job has its files, or asks again
		}
	}
}

func (w *standing) startJob(ctx context.Context, order *pool.Job) {
	w.config.Logger.Info("working", "run", order.Offer.Run, "who", order.By, "claimed", order.Offer.User, "program", order.Offer.Program.Hash)
	ctx, cancel := context.WithCancel(ctx)
	j := &job{
		Job: *order, client: w.client, config: &w.config, name: w.state.Name, ownAgent: w.agent,
		cancel: cancel, pieces: make(chan *pool.Answer, 16), finished: make(chan error),
	}
	w.job, w.state.Serves = j, order.ID

	// The hub has checked both, but the patterns are this machine's own rule.
	err := order.Offer.Check()
	if err == nil && !w.state.Matches(order.Offer.Name) {
		err = fmt.Errorf("it takes no runs named %q", order.Offer.Name)
	}
	go func() {
		if err == nil {
			err = j.run(ctx)
		}
		j.finished <- err
	}()
}

func (w *standing) finishJob(err error) {
	w.job.cancel()
	w.state.Serves, w.state.Finished, w.state.Failure = 0, w.job.ID, ""
	if w.job.withdrawn { // an offer comes back if its uploader was only cut off
		w.state.Finished = 0
	}
	if err != nil {
		w.state.Failure = err.Error()
		w.config.Logger.Warn("gave up a run", "run", w.job.Offer.Run, "error", err)
	} else {
		w.config.Logger.Info("finished", "run", w.job.Offer.Run)
	}
	w.job = nil
}
