package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	spareConnections = 16                     // for a side's own work, besides those of the clients
	rest             = 300 * time.Millisecond // after a burst, so that a side records its last results in its own time
	patience         = time.Minute            // for the jobs of a burst to start
)

// A side is a library under test, with a database of its own.
type side struct {
	name string

	// start starts workers, which call s.started. It sets enqueue and stop.
	start   func(ctx context.Context, s *side) error
	enqueue func(ctx context.Context, tx pgx.Tx, order int64) error
	stop    func()
	pool    *pgxpool.Pool

	lastOrder atomic.Int64

	unpaced, paced tally

	mu       sync.Mutex
	commits  map[int64]time.Time // of the current burst, by order
	starts   map[int64]time.Time
	repeated int
}

// A tally has the sums of some bursts.
type tally struct {
	committing, starting time.Duration // until the last commit, and until the last start
	delays               []time.Duration
}

func (t *tally) perSecond(d time.Duration) float64 { return float64(len(t.delays)) / d.Seconds() }

// delayMs returns the time from commit to start that a share of the jobs has not exceeded.
func (t *tally) delayMs(share float64) float64 {
	slices.Sort(t.delays)
	return t.delays[int(share*float64(len(t.delays)))].Seconds() * 1000
}

func (s *side) open(ctx context.Context, url, database string, connections int) error {
	admin, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer admin.Close(ctx)
	if _, err := admin.Exec(ctx, "CREATE DATABASE "+database); err != nil {
		return err
	}

	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return err
	}
	cfg.ConnConfig.Database, cfg.MaxConns = database, int32(connections)
	if s.pool, err = pgxpool.NewWithConfig(ctx, cfg); err != nil {
		return err
	}
	if _, err := s.pool.Exec(ctx, "CREATE TABLE orders (id BIGINT PRIMARY KEY, item TEXT NOT NULL)"); err != nil {
		return err
	}
	return s.start(ctx, s)
}

func (s *side) close() {
	if s.stop != nil {
		s.stop()
	}
	if s.pool != nil {
		s.pool.Close()
	}
}

// started records that the job of an order has started.
func (s *side) started(order int64) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.starts[order]; known {
		s.repeated++
	}
	s.starts[order] = now
}

// placeOrder commits a row and its job.
func (s *side) placeOrder(ctx context.Context) error {
	order := s.lastOrder.Add(1)
	err := pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1, $2)", order, "desk"); err != nil {
			return err
		}
		return s.enqueue(ctx, tx, order)
	})

	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commits[order] = now
	return err
}

// runBurst has the clients place orders for a while, and waits until each job has started. Together they
// place rate orders a second; 0 means as many as they can.
func (s *side) runBurst(ctx context.Context, o options, rate float64, t *tally) error {
	s.mu.Lock()
	s.commits, s.starts = map[int64]time.Time{}, map[int64]time.Time{}
	s.mu.Unlock()

	began, failures := time.Now(), make([]error, o.clients)
	var clients sync.WaitGroup
	var begun atomic.Int64
	for i := range o.clients {
		clients.Go(func() {
			for failures[i] == nil {
				before, due := begun.Add(1)-1, time.Since(began)
				if rate > 0 { // the times are fixed, so a side that falls behind must catch up
					due = time.Duration(float64(before) / rate * float64(time.Second))
				}
				if before > 0 && due >= o.burst {
					return
				}

				time.Sleep(due - time.Since(began))
				failures[i] = s.placeOrder(ctx)
			}
		})
	}
	clients.Wait()
	committing := time.Since(began)
	if err := errors.Join(failures...); err != nil {
		return err
	}

	for !s.allStarted() && time.Since(began) < o.burst+patience {
		time.Sleep(5 * time.Millisecond)
	}
	time.Sleep(rest)

	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.starts) != len(s.commits) || s.repeated > 0 {
		return fmt.Errorf("%d orders were committed, %d jobs have started, and %d of them again", len(s.commits), len(s.starts), s.repeated)
	}

	starting := committing
	for order, committed := range s.commits {
		t.delays = append(t.delays, s.starts[order].Sub(committed))
		starting = max(starting, s.starts[order].Sub(began))
	}
	t.committing, t.starting = t.committing+committing, t.starting+starting
	return nil
}

func (s *side) allStarted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.starts) >= len(s.commits)
}
