// Command outbox measures transactions that store a row and enqueue work for it, against River on the same
// PostgreSQL. The server and DistGear's hub are processes of their own, and both sync their disks. It needs Linux.
//
//	go run ./outbox -dir /var/tmp
//	go run ./outbox -clients 8 -bursts 2
//
// The sides take turns in short bursts, so that a machine whose speed changes favours none.
//
// # Files
//
//   - burst.go: the clients, and the check that each committed job starts once
//   - sides.go: DistGear and River
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/pgserver"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

type options struct {
	dir             string
	clients, bursts int
	burst           time.Duration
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
	if o.clients < 1 || o.bursts < 1 || o.burst <= 0 {
		return errors.New("-clients, -bursts and -burst must be positive")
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

	for burst := range 1 + o.bursts {
		for i := range sides {
			s := sides[(burst+i)%len(sides)]
			if err := s.runBurst(ctx, o, burst > 0); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}

	fmt.Fprintf(out, "| %d clients | commits a second | jobs started a second | commit to start: median | 99th percentile |\n|---|---|---|---|---|\n", o.clients)
	for _, s := range sides {
		slices.Sort(s.delays)
		ms := func(share float64) float64 { return s.delays[int(share*float64(len(s.delays)))].Seconds() * 1000 }
		jobs := float64(len(s.delays))
		fmt.Fprintf(out, "| %s | %.0f | %.0f | %.1f ms | %.1f ms |\n", s.name, jobs/s.committing.Seconds(), jobs/s.starting.Seconds(), ms(0.5), ms(0.99))
	}
	return nil
}
