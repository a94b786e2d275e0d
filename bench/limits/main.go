// Command limits measures how exactly limits hold, and how soon a small tenant starts behind another's backlog. A hub
// with a directory and each node are processes of their own.
//
//	go run ./limits -run rate -time 1m            100 a second over eight nodes, of which one is killed every 5 s
//	go run ./limits -run tenant -backlog 100000   a small tenant behind a backlog, with and without limits
//
// # Files
//
//   - rate.go, tenant.go: the trials
//   - roles.go: the hub, the workers and the node that raises a backlog
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

type options struct {
	dir, only      string
	nodes, backlog int
	time, between  time.Duration
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelError)
	if proc.IsChild() {
		os.Exit(proc.Run(newRole))
	}

	var o options
	trial := flag.String("run", "", "only this `trial`: rate or tenant")
	flag.StringVar(&o.only, "only", "", "only the rows whose names have this `text`")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.IntVar(&o.nodes, "nodes", 8, "`number` of nodes in the trial rate")
	flag.DurationVar(&o.time, "time", time.Minute, "`time` for which the rate is measured")
	flag.DurationVar(&o.between, "kills", 5*time.Second, "`time` between two kills")
	flag.IntVar(&o.backlog, "backlog", 1_000_000, "`number` of runs of the large tenant")
	flag.Parse()

	if err := run(*trial, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "limits:", err)
		os.Exit(1)
	}
}

func run(trial string, o options, out io.Writer) error {
	if trial != "" && trial != "rate" && trial != "tenant" {
		return fmt.Errorf("-run is rate or tenant, not %q", trial)
	}
	if o.nodes < 2 || o.backlog < 1 || o.time < 2*time.Second || o.between <= 0 {
		return errors.New("-nodes is at least 2, -backlog 1, and -time 2s; -kills is positive")
	}

	rows := []struct {
		trial, setup string
		measure      func(options, *cluster) (string, error)
	}{
		{"rate", actionRate, measureRate},
		{"rate", eventRate, measureRate},
		{"tenant", quickSteps, measureTenant},
		{"tenant", slowSteps, measureTenant},
		{"tenant", eventRate, measureTenant},
		{"tenant", actionRate, measureTenant},
	}

	fmt.Fprintln(out, "| trial | setup | result |\n|---|---|---|")
	for _, row := range rows {
		if trial != "" && row.trial != trial || !strings.Contains(row.setup, o.only) {
			continue
		}

		c, err := startCluster(o.dir, row.setup)
		if err != nil {
			return err
		}
		result, err := row.measure(o, c)
		c.stop()
		if err != nil {
			return fmt.Errorf("%s, %s: %w", row.trial, row.setup, err)
		}
		fmt.Fprintf(out, "| %s | %s | %s |\n", row.trial, row.setup, result)
	}
	return nil
}
