// Command fleet measures how a cluster grows with its nodes. Hubs are processes, and the nodes are
// goroutines in a few more, each with a connection of its own. It needs Linux.
//
//	go run ./fleet -nodes 10,100,1000
//	go run ./fleet -nodes 500 -hubs 3 -locks 100000 -phases takeover
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"
)

// options are the flags.
type options struct {
	hubs   int
	locks  int
	guests int
	phases []string
	idle   time.Duration
	ttl    time.Duration
	limit  time.Duration
	dir    string
	log    slog.Level
}

func main() {
	if os.Getenv(childVariable) != "" {
		serveParent()
		return
	}

	var o options
	sizes := flag.String("nodes", "10,100,500,1000,2000", "`numbers` of nodes; each is a trial")
	phases := flag.String("phases", "idle,churn,hub,restart,leave", "`names` of what follows the join; also: takeover")
	flag.IntVar(&o.hubs, "hubs", 1, "`number` of hubs: 1, in memory, or 3, on disk")
	flag.IntVar(&o.locks, "locks", 0, "`number` of locks that the nodes hold, all together")
	flag.IntVar(&o.guests, "guests", 20, "`number` of nodes that come and go in the phase churn")
	flag.DurationVar(&o.idle, "idle", 10*time.Second, "how long the idle fleet is measured, after half as long")
	flag.DurationVar(&o.ttl, "ttl", 0, "TTL of the hubs (default: theirs)")
	flag.DurationVar(&o.limit, "limit", time.Minute, "how long a phase may take")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.TextVar(&o.log, "log", slog.LevelError, "`level` from which hubs and nodes log")
	flag.Parse()
	o.phases = strings.FieldsFunc(*phases, func(r rune) bool { return r == ',' })

	for size := range strings.SplitSeq(*sizes, ",") {
		nodes, err := strconv.Atoi(size)
		if err == nil {
			err = run(context.Background(), o, nodes, os.Stdout)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

// run starts a fleet, and prints a line for each phase.
func run(ctx context.Context, o options, nodes int, out io.Writer) (err error) {
	if nodes < 2 || o.hubs != 1 && o.hubs != 3 {
		return errors.New("a fleet has at least 2 nodes, and 1 or 3 hubs")
	}

	t := &trial{options: o, nodes: nodes}
	defer func() { err = errors.Join(err, t.close()) }()
	if err := t.startHubs(ctx); err != nil {
		return err
	}

	phases := map[string]func(context.Context) (string, error){
		"join": t.join, "locks": t.lock, "idle": t.rest, "churn": t.churn,
		"hub": t.restartHub, "takeover": t.takeOver, "restart": t.restartNodes, "leave": t.leave,
	}
	names := []string{"join"}
	if o.locks > 0 {
		names = append(names, "locks")
	}

	for _, name := range append(names, o.phases...) {
		if phases[name] == nil {
			return fmt.Errorf("there is no phase %q", name)
		}
		figures, err := phases[name](ctx)
		if err != nil {
			return fmt.Errorf("%d nodes, %s: %w", nodes, name, err)
		}
		if _, err := fmt.Fprintf(out, "%5d nodes  %-9s %s\n", nodes, name, figures); err != nil {
			return err
		}
	}
	return nil
}
