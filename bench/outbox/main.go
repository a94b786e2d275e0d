// Command outbox measures transactions that store a row and enqueue work for it, against River on the same
// PostgreSQL. The server and DistGear's hub are processes of their own, and both sync their disks. It needs Linux.
//
//	go run ./outbox -dir /var/tmp
//	go run ./outbox -clients 8 -bursts 2
//
// The sides take turns in short bursts, so that a machine whose speed changes favours none. Each is measured at
// its own top rate, and then at one rate that all sustain.
//
// # Files
//
//   - burst.go: the clients, and the check that each committed job starts once
//   - sides.go: DistGear and River
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/distgear/distgear/bench/pgserver"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

// sustainedShare is the share of the slowest side's top rate at which all sides are compared by default.
const sustainedShare = 0.7

type options struct {
	dir             string
	clients, bursts int
	burst           time.Duration
	rate            float64
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	if proc.IsChild() {
		os.Exit(proc.Run(hubRole))
	}

	var o options
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.IntVar(&o.clients, "clients", 64, "`number` of clients, each with one transaction at a time")
	flag.IntVar(&o.bursts, "bursts", 10, "`number` of bursts of each side, after one to warm up")
	flag.DurationVar(&o.burst, "burst", 2*time.Second, "`length` of a burst")
	flag.Float64Var(&o.rate, "rate", 0, "`commits` a second at which all sides are also compared; 0: 70 % of what the slowest reaches")
	flag.Parse()

	if err := run(context.Background(), o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "outbox:", err)
		os.Exit(1)
	}
}

func hubRole(sp proc.Spec) (*proc.Role, error) {
	h, err := hub.Start(context.Background(), hub.Config{Listen: "127.0.0.1:0", Dir: sp.Dir, TTL: 20 * time.Second})
	if err != nil {
		return nil, err
	}
	return &proc.Role{Ready: proc.Reply{URL: h.URL()}, Stop: h.Close, Answers: map[string]func(string) (proc.Reply, error){}}, nil
}

func run(ctx context.Context, o options, out io.Writer) error {
	if o.clients < 1 || o.bursts < 1 || o.burst <= 0 || !(o.rate >= 0) {
		return errors.New("-clients, -bursts and -burst must be positive, and -rate must not be negative")
	}
	dir, err := os.MkdirTemp(o.dir, "outbox")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	h, err := proc.StartSelf(proc.Spec{Role: "hub", Dir: filepath.Join(dir, "hub")})
	if err != nil {
		return err
	}
	defer h.Stop()

	sides, connections := newSides(h.Ready.URL), o.clients+spareConnections
	if err := os.Mkdir(filepath.Join(dir, "postgres"), 0o755); err != nil {
		return err
	}
	url, stop, err := pgserver.Start(filepath.Join(dir, "postgres"), fmt.Sprint("max_connections=", len(sides)*connections+10))
	if err != nil {
		return err
	}
	defer stop()

	defer func() {
		for _, s := range sides {
			s.close()
		}
	}()
	for i, s := range sides {
		if err := s.open(ctx, url, fmt.Sprint("side", i), connections); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}

	return compare(ctx, o, sides, out)
}

// compare measures the sides at their own top rates, and then at one rate.
func compare(ctx context.Context, o options, sides []*side, out io.Writer) error {
	takeTurns := func(bursts int, rate float64, into func(*side) *tally) error {
		for burst := range bursts {
			for i := range sides {
				s := sides[(burst+i)%len(sides)]
				if err := s.runBurst(ctx, o, rate, into(s)); err != nil {
					return fmt.Errorf("%s: %w", s.name, err)
				}
			}
		}
		return nil
	}

	if err := takeTurns(1, 0, func(*side) *tally { return &tally{} }); err != nil { // to warm up
		return err
	}
	if err := takeTurns(o.bursts, 0, func(s *side) *tally { return &s.unpaced }); err != nil {
		return err
	}

	slowest := math.Inf(1)
	for _, s := range sides {
		slowest = min(slowest, s.unpaced.perSecond(s.unpaced.starting))
	}
	rate := cmp.Or(o.rate, sustainedShare*slowest)
	if err := takeTurns(o.bursts, rate, func(s *side) *tally { return &s.paced }); err != nil {
		return err
	}

	fmt.Fprintf(out, "| %d clients | commits a second | jobs started a second | commit to start: median | 99th percentile "+
		"| asked for %.0f a second: commits | median | 99th percentile |\n|---|---|---|---|---|---|---|---|\n", o.clients, rate)
	for _, s := range sides {
		u, p := &s.unpaced, &s.paced
		fmt.Fprintf(out, "| %s | %.0f | %.0f | %.1f ms | %.1f ms | %.0f | %.1f ms | %.1f ms |\n", s.name,
			u.perSecond(u.committing), u.perSecond(u.starting), u.delayMs(0.5), u.delayMs(0.99),
			p.perSecond(p.committing), p.delayMs(0.5), p.delayMs(0.99))
	}
	return nil
}
