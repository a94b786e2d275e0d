package blackboard

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// farewellTimeout limits the messages of a worker whose context has ended. Without them the
// controller finds out the same, a little later.
const farewellTimeout = time.Second

// A worker is one call of Run or Serve, during one session of its node. It holds the mutex
// Board.presence(ID) all that time, so a controller that gets the mutex knows that it is gone.
type worker struct {
	ID      string
	Node    distgear.NodeName
	Slots   int
	Sources []string // whose actions it runs
}

func (b *Board) presence(workerID string) *shared.Mutex {
	return shared.NewMutex(b.node, b.objectName(presencePart+workerID))
}

// A job is one attempt to run an offer. It ends with the one transaction that finds its
// ticket in Board.jobs and deletes it: the step, or a report of why there is none.
type job struct {
	Worker   string
	Ticket   string
	Offer    Offer
	TimeLeft time.Duration `json:",omitempty"` // of Config.MaxTime; zero means no limit
}

var (
	errJobEnded     = errors.New("the job has ended")
	errPrecondition = errors.New("its precondition no longer holds")
	errOutOfTime    = errors.New("the budget of time is spent")
)

// work is a worker: it runs jobs until ctx ends or something fails. Ending is the remedy for
// every doubt, since the controller then takes back all jobs that have no outcome.
func (b *Board) work(ctx context.Context, cfg *Config) error {
	w := worker{ID: newWorkerID(cfg), Node: b.node.Name(), Slots: cmp.Or(cfg.Workers, 1)}
	for _, s := range cfg.Sources {
		if s.Act != nil {
			w.Sources = append(w.Sources, s.Name)
		}
	}

	// Reports outlast ctx by a moment.
	reporting, endReports := context.WithCancel(context.WithoutCancel(ctx))
	defer endReports()
	beginFarewell := sync.OnceValue(func() *time.Timer { return time.AfterFunc(farewellTimeout, endReports) })

	err := b.presence(w.ID).Do(ctx, func(ctx context.Context, _ shared.Token) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)

		var running sync.WaitGroup
		_, err := b.inbox.Write(ctx, message{Joined: &w, Head: b.newRecord("", 0)})
		for err == nil {
			var j job
			if j, err = b.mail.Take(ctx, space.Eq("Worker", w.ID)); err == nil {
				running.Go(func() {
					if err := b.runJob(ctx, reporting, cfg.source(j.Offer.Source), &j); err != nil {
						cancel(err)
					}
				})
			}
		}

		cancel(err)
		beginFarewell()
		running.Wait()
		return context.Cause(ctx)
	})

	// The mutex must be free by now, because the controller destroys it.
	defer beginFarewell().Stop()
	_, _ = b.inbox.Write(reporting, message{Left: w.ID}) // see farewellTimeout
	return err
}

// runJob runs the action of a job, or reports why that has changed nothing.
func (b *Board) runJob(ctx, reporting context.Context, s *Source, j *job) error {
	if j.TimeLeft > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, j.TimeLeft, errOutOfTime)
		defer cancel()
	}

	err := shared.Atomically(ctx, b.node, func(stx *shared.Tx) error { return b.act(ctx, stx, s, j) }, shared.Attempts(1))
	switch {
	case err == nil, errors.Is(err, errJobEnded):
		return nil
	case ctx.Err() != nil:
		return b.report(reporting, j, Interrupted, context.Cause(ctx).Error())
	case errors.Is(err, errPrecondition):
		return b.report(reporting, j, Overtaken, err.Error())
	case errors.Is(err, shared.ErrConflict):
		return b.report(reporting, j, Overtaken, "what it had read was changed")
	case (isSourceFailure(err) || errors.Is(err, distgear.ErrLeft)) && nodeapi.Of(b.node).IsLeaving():
		// The node may have refused the action a call or a lock. The worker ends, so that another node gets the offer.
		return cmp.Or(b.report(reporting, j, Interrupted, distgear.ErrLeft.Error()), distgear.ErrLeft)
	case isSourceFailure(err):
		return b.report(reporting, j, Failed, err.Error())
	}
	return err
}

// isSourceFailure reports whether err is the fault of the user's code, and not of the cluster.
func isSourceFailure(err error) bool {
	_, ok := errors.AsType[sourceError](err)
	return ok || errors.Is(err, distgear.ErrInvalid)
}

// act is the transaction of a step.
func (b *Board) act(ctx context.Context, stx *shared.Tx, s *Source, j *job) error {
	if err := b.endJob(stx, j); err != nil {
		return err
	}

	tx := b.begin(stx, 0, s.Name)
	err := tx.supervise(ctx, s.timeout(), func(ctx context.Context) error {
		a, err := s.assess(tx, j.Offer.Event)
		if err != nil {
			return err
		}
		if a.dropped != "" || a.rating == 0 {
			return tx.fail(errPrecondition)
		}

		tx.step = j.Offer.Step
		return s.Act(ctx, tx, j.Offer.Event.clone())
	})
	if err != nil {
		return err
	}
	return tx.publish(j.Offer.record(Done, ""))
}

// endJob deletes the ticket of a job. It returns errJobEnded if the ticket is gone.
func (b *Board) endJob(stx *shared.Tx, j *job) error {
	// An outdated ticket would cost an action its only attempt. This is not in New, because a node keeps a
	// map with a setting until it learns that the map is destroyed, and only the map's users learn that.
	b.jobs.SetCacheSize(0)

	jobs := b.jobs.In(stx)
	ticket, _, err := jobs.Load(j.Offer.Step)
	if err != nil {
		return err
	}
	if ticket != j.Ticket {
		return errJobEnded
	}

	jobs.Delete(j.Offer.Step)
	return nil
}

// report ends a job without changes, unless it has ended already.
func (b *Board) report(ctx context.Context, j *job, kind Kind, note string) error {
	err := shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		b.inbox.In(stx).Write(message{Work: true, Head: j.Offer.record(kind, note)})
		return b.endJob(stx, j)
	})
	if errors.Is(err, errJobEnded) {
		return nil
	}
	return err
}
