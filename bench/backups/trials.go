package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/shared"
)

// measureLoss destroys three hubs and their backup's process at once, under full load.
func (b *bench) measureLoss(ctx context.Context) error {
	var losses []time.Duration
	var rates []float64
	for range b.disasters {
		loss, rate, err := b.destroy(ctx)
		if err != nil {
			return err
		}
		losses, rates = append(losses, loss.Round(time.Millisecond)), append(rates, rate)
	}

	fmt.Println("| destination | disasters | writes a second | acknowledged work that is missing: median | most |\n|---|---|---|---|---|")
	fmt.Printf("| %s | %d | %.0f | %v | %v |\n", b.store, b.disasters, median(rates), median(losses), slices.Max(losses))
	return nil
}

// destroy returns how long before the disaster the earliest missing write was acknowledged, and the rate of writes.
func (b *bench) destroy(ctx context.Context) (loss time.Duration, rate float64, err error) {
	s, err := b.newSite(ctx, 3)
	if err != nil {
		return 0, 0, err
	}
	defer s.close()
	if err := s.startBackup(ctx); err != nil {
		return 0, 0, err
	}

	l, lasts := startLoad(ctx, s.node, 32, 0), b.between(b.burst, 2*b.burst)
	sleep(ctx, lasts)
	disaster := time.Now()
	kill(append(s.hubs, s.backup)...)
	l.stop()

	err = s.restore(ctx, func(h *hub.Hub, n *distgear.Node) error {
		_, has, err := readRestored(ctx, h, n)
		for id, w := range l.writes {
			if !has[id] && !w.acked.IsZero() {
				loss = max(loss, disaster.Sub(w.acked))
			}
		}
		if err == nil && len(has) == 0 {
			err = errors.New("nothing was restored")
		}
		return err
	})
	return loss, float64(len(l.writes)) / lasts.Seconds(), err
}

// checkMoments kills hubs and the backup under load, and then restores random moments of that time.
func (b *bench) checkMoments(ctx context.Context) error {
	s, err := b.newSite(ctx, 3)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.startBackup(ctx); err != nil {
		return err
	}

	began := time.Now()
	l := startLoad(ctx, s.node, 8, 10*time.Millisecond)
	hubKills, backupKills, err := s.killUntil(ctx, began.Add(b.history))
	ended := time.Now()
	l.stop()
	if err != nil {
		return err
	}

	history, err := readKeys(ctx, s.node)
	if err = errors.Join(err, s.awaitBackup(ctx, time.Now())); err != nil {
		return err
	}
	kill(append(s.hubs, s.backup)...)

	var took []time.Duration
	for range b.moments {
		moment, restoring := began.Add(b.between(0, ended.Sub(began))), time.Now()
		check := func(h *hub.Hub, n *distgear.Node) error {
			took = append(took, time.Since(restoring).Round(time.Millisecond))
			return l.checkPrefix(ctx, h, n, history, moment)
		}
		if err := s.restore(ctx, check, "--at", moment.Format(time.RFC3339Nano)); err != nil {
			return fmt.Errorf("%v after the beginning: %w", moment.Sub(began), err)
		}
	}

	fmt.Println("| destination | writes | kills of a hub | kills of the backup | restores that equal a prefix | median time until a node has joined |\n|---|---|---|---|---|---|")
	fmt.Printf("| %s | %d | %d | %d | %d of %d | %v |\n", b.store, len(l.writes), hubKills, backupKills, len(took), b.moments, median(took))
	return nil
}

// killUntil kills and restarts the writer, any hub and the backup, in turn.
func (s *site) killUntil(ctx context.Context, end time.Time) (hubKills, backupKills int, err error) {
	for turn := 0; err == nil && ctx.Err() == nil && time.Now().Before(end); turn++ {
		sleep(ctx, s.between(time.Second/2, 3*time.Second))
		if turn%2 == 0 {
			kill(s.backup)
			backupKills++
			err = s.startBackup(ctx)
			continue
		}

		victim := s.random.IntN(len(s.hubs))
		if health, _ := shared.Doctor(ctx, s.node); turn%4 == 1 {
			_, _ = fmt.Sscanf(health.Ledger.Writer, "h%d", &victim) // there may be none now
		}
		kill(s.hubs[victim])
		hubKills++
		sleep(ctx, s.between(0, 2*time.Second))
		if err = s.startHub(ctx, victim); err == nil {
			err = s.awaitHub(ctx, victim)
		}
	}
	return hubKills, backupKills, err
}

// checkPrefix checks that a restored hub has a prefix of the history: all that was acknowledged before a moment, and
// nothing that was begun after it.
func (l *load) checkPrefix(ctx context.Context, h *hub.Hub, n *distgear.Node, history []int, moment time.Time) error {
	keys, has, err := readRestored(ctx, h, n)
	if err != nil {
		return err
	}
	if len(keys) > len(history) || !slices.Equal(keys, history[:len(keys)]) {
		return fmt.Errorf("the %d keys are no prefix of the history", len(keys))
	}

	for id, w := range l.writes {
		if has[id] && w.begun.After(moment) || !has[id] && !w.acked.IsZero() && w.acked.Before(moment) {
			return fmt.Errorf("write %d (%+v) is there: %t", id, w, has[id])
		}
	}
	return nil
}

// measureThroughput compares bursts with and without a backup, in turn, at one hub.
func (b *bench) measureThroughput(ctx context.Context) error {
	step := &distgear.Action[string, int]{Name: "step", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}
	event := &distgear.Event[string, int]{Name: "event", Durable: true, On: func(ctx context.Context, r *distgear.Run, s string) (int, error) {
		return step.Run(ctx, r, distgear.Any(), s)
	}}
	value := func(size int) string { return fmt.Sprintf("%x", randomBytes(size/2)) }

	fmt.Println("| destination | load, 64 at a time | a second without a backup | with one | ratio: median | least |\n|---|---|---|---|---|---|")
	for _, name := range []string{"durable runs of one step", "stores of 100 B", "stores of 4 KiB"} {
		s, err := b.newSite(ctx, 1, step, event)
		if err != nil {
			return err
		}

		size, values := 100, shared.NewMap[int, string](s.node, "values")
		if strings.HasSuffix(name, "KiB") {
			size = 4 << 10
		}
		op := func(worker int) error { return values.Store(ctx, worker, value(size)) }
		if strings.HasPrefix(name, "durable") {
			op = func(int) error {
				f, err := event.Raise(ctx, s.node, value(size))
				if err == nil {
					_, err = f.Wait(ctx)
				}
				return err
			}
		}

		without, with, ratios, err := s.alternate(ctx, op)
		s.close()
		if err != nil {
			return err
		}
		fmt.Printf("| %s | %s | %.0f | %.0f | %.2f × | %.2f × |\n", b.store, name, median(without), median(with), median(ratios), slices.Min(ratios))
	}
	return nil
}

// alternate returns the rates of bursts without and with a backup, and the ratio of each pair.
func (s *site) alternate(ctx context.Context, op func(worker int) error) (without, with, ratios []float64, err error) {
	if _, err := burst(s.burst/4, op); err != nil { // warms the processes up
		return nil, nil, nil, err
	}

	for turn := range s.turns {
		var rates [2]float64
		for i := range rates {
			// The order changes with each turn, because the hub's state grows.
			if side := (i + turn) % 2; side == 0 {
				rates[0], err = burst(s.burst, op)
			} else {
				rates[1], err = s.burstWithBackup(ctx, op)
			}
			if err != nil {
				return nil, nil, nil, err
			}
		}
		without, with, ratios = append(without, rates[0]), append(with, rates[1]), append(ratios, rates[1]/rates[0])
	}
	return without, with, ratios, nil
}

// burstWithBackup fails if the backup does not keep up, since it would then cost less than it should.
func (s *site) burstWithBackup(ctx context.Context, op func(worker int) error) (float64, error) {
	if err := s.startBackup(ctx); err != nil {
		return 0, err
	}
	rate, err := burst(s.burst, op)
	ended := time.Now()
	if err = errors.Join(err, s.awaitBackup(ctx, ended)); err == nil && time.Since(ended) > 3*time.Second {
		err = fmt.Errorf("the backup has needed %v to catch up", time.Since(ended))
	}
	return rate, errors.Join(err, s.stopBackup())
}

// burst returns how often 64 goroutines have called op in a second.
func burst(d time.Duration, op func(worker int) error) (float64, error) {
	var workers sync.WaitGroup
	var count atomic.Int64
	errs, began := make([]error, 64), time.Now()
	for i := range errs {
		workers.Go(func() {
			for ; errs[i] == nil && time.Since(began) < d; count.Add(1) {
				errs[i] = op(i)
			}
		})
	}
	workers.Wait()
	return float64(count.Load()) / time.Since(began).Seconds(), errors.Join(errs...)
}

func median[T float64 | time.Duration](values []T) T {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}
