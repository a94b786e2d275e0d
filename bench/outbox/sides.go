package main

import (
	"context"
	"database/sql"
	"log/slog"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/outbox"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// workers is how many jobs a side may run at once. River fetches no more than that in each FetchCooldown.
const workers = 2000

// job is the input on all sides.
type job struct {
	Order int64 `json:"order"`
}

// Kind implements river.JobArgs.
func (job) Kind() string { return "ship" }

func newSides(hubURL string) []*side {
	return []*side{
		{name: "DistGear, tasks", start: startDistGear(hubURL, false, clientsPool)},
		{name: "DistGear, tasks, own connections", start: startDistGear(hubURL, false, ownPool)},
		{name: "DistGear, durable events", start: startDistGear(hubURL, true, clientsPool)},
		{name: "River", start: startRiver(river.FetchCooldownDefault)},
		// River's documentation says that this setting limits its throughput.
		{name: "River, FetchCooldown 5 ms", start: startRiver(5 * time.Millisecond)},
	}
}

func clientsPool(s *side) *sql.DB { return stdlib.OpenDBFromPool(s.pool) }

// ownPool keeps the forwarder's statements on few connections, which prepare and plan them once.
func ownPool(s *side) *sql.DB { return stdlib.OpenDB(*s.pool.Config().ConnConfig) }

func startDistGear(hubURL string, events bool, forwardersPool func(*side) *sql.DB) func(context.Context, *side) error {
	return func(ctx context.Context, s *side) error {
		n, err := distgear.Join(ctx, distgear.Config{Hub: hubURL})
		if err != nil {
			return err
		}
		db := forwardersPool(s)
		s.stop = func() {
			n.Leave(ctx)
			db.Close()
		}
		box, err := outbox.Open(ctx, n, db)
		if err != nil {
			return err
		}

		if events {
			ship := &distgear.Event[job, bool]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, j job) (bool, error) {
				s.started(j.Order)
				return true, nil
			}}
			s.enqueue = func(ctx context.Context, tx pgx.Tx, order int64) error {
				_, err := ship.RaiseIn(ctx, outbox.Pgx(box, tx), job{order})
				return err
			}
			return n.Handle(ship)
		}

		// River, too, runs a job again when its worker has died.
		ship := &distgear.Action[job, bool]{Name: "ship", Idempotent: true, Do: func(_ context.Context, j job) (bool, error) {
			s.started(j.Order)
			return true, nil
		}}
		ex := executor.Config{Durable: true}.New(n, s.pool.Config().ConnConfig.Database) // the sides share the hub, and must not share workers
		s.enqueue = func(ctx context.Context, tx pgx.Tx, order int64) error {
			_, err := executor.SubmitIn(ctx, outbox.Pgx(box, tx), ex, ship, job{order})
			return err
		}
		go ex.Work(ctx, workers, ship) // until the node leaves
		return nil
	}
}

func startRiver(cooldown time.Duration) func(context.Context, *side) error {
	return func(ctx context.Context, s *side) error {
		driver, log := riverpgxv5.New(s.pool), slog.New(slog.DiscardHandler)
		migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: log})
		if err != nil {
			return err
		}
		if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
			return err
		}

		all := river.NewWorkers()
		river.AddWorker(all, river.WorkFunc(func(_ context.Context, j *river.Job[job]) error {
			s.started(j.Args.Order)
			return nil
		}))
		c, err := river.NewClient(driver, &river.Config{
			Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: workers}}, Workers: all, Logger: log, FetchCooldown: cooldown,
		})
		if err != nil {
			return err
		}

		s.enqueue = func(ctx context.Context, tx pgx.Tx, order int64) error {
			_, err := c.InsertTx(ctx, tx, job{order}, nil)
			return err
		}
		s.stop = func() { c.Stop(ctx) }
		return c.Start(ctx)
	}
}
