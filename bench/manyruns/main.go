// Command manyruns measures a hub with a directory that holds millions of durable runs. The hub and
// each node are processes of their own. It needs Linux.
//
//	go run ./manyruns -run ended -ended 1000000        runs that have ended, and an ID that is raised again
//	go run ./manyruns -run backlog -backlog 100000     orders with a child each, which wait for one node
//	go run ./manyruns -run search -ended 1000000       searches by label among ended runs, and a repair
//	go run ./manyruns -run sleepers                    sleeping runs, a restart, and all waking at once
//	go run ./manyruns -run ended -keep /var/tmp/filled
//	go run ./manyruns -run ended -from /var/tmp/filled -profile /tmp/p    only the restart
//
// Figures go to standard output, and progress to standard error. Figures of memory are resident
// anonymous memory, which leaves out the files that the kernel caches for a process. Those of sleepers include them.
//
// # Files
//
//   - ended.go, backlog.go, search.go, sleepers.go: the trials, each with the role of its node
//   - process.go: the hub's process, and readings of memory and disk
//   - progress.go: loops over many runs that give up when nothing moves
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

type options struct {
	dir, profile string
	settle       time.Duration // rest before settled memory is read
	patience     time.Duration // how long a trial may make no progress

	base, ended int  // the two numbers of ended runs at which the hub is measured
	step        bool // each of those runs has one step
	keep, from  string

	sleepers int
	sleep    time.Duration // until the sleepers wake; 0: estimated

	backlog  int
	repaired int // failed runs that the trial search retries
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	if proc.IsChild() {
		os.Exit(proc.Run(newRole))
	}

	var o options
	trial := flag.String("run", "", "only this `trial`: ended or backlog; or search or sleepers, which run only if they are named")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.StringVar(&o.profile, "profile", "", "`folder` for profiles of the hub in each phase, and of the backlog's node")
	flag.DurationVar(&o.settle, "settle", 20*time.Second, "`time` of rest before settled memory is read")
	flag.DurationVar(&o.patience, "patience", 30*time.Second, "give up after this `time` without progress")
	flag.IntVar(&o.ended, "ended", 10_000_000, "`number` of ended runs")
	flag.IntVar(&o.base, "base", 100_000, "smaller `number` of ended or sleeping runs at which the hub is measured too")
	flag.BoolVar(&o.step, "step", false, "each ended run has one step")
	flag.StringVar(&o.keep, "keep", "", "keep the ended runs in this new `folder`")
	flag.StringVar(&o.from, "from", "", "fill nothing, and measure a restart in a `folder` that -keep made less than a day ago")
	flag.IntVar(&o.backlog, "backlog", 1_000_000, "`number` of orders in the backlog")
	flag.IntVar(&o.repaired, "repaired", 100_000, "`number` of failed runs that the trial search retries")
	flag.IntVar(&o.sleepers, "sleepers", 1_000_000, "`number` of sleeping runs")
	flag.DurationVar(&o.sleep, "sleep", 0, "`time` from the first raise until the sleepers wake; 0: estimated from -base")
	flag.Parse()

	if err := run(*trial, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "manyruns:", err)
		os.Exit(1)
	}
}

func run(trial string, o options, out io.Writer) error {
	if min(o.base, o.ended, o.backlog) < 1 {
		return errors.New("-base, -ended and -backlog are at least 1")
	}
	if o.keep != "" && o.from != "" {
		return errors.New("-from keeps its folder, so leave -keep out")
	}
	if o.profile != "" {
		if err := os.MkdirAll(o.profile, 0o755); err != nil {
			return err
		}
	}

	switch trial {
	case "":
		return errors.Join(measureEnded(o, out), measureBacklog(o, out))
	case "ended":
		return measureEnded(o, out)
	case "search":
		return measureSearch(o, out)
	case "sleepers":
		return measureSleepers(o, out)
	case "backlog":
		return measureBacklog(o, out)
	}
	return fmt.Errorf("-run is ended, backlog, search or sleepers, not %q", trial)
}

func newRole(sp proc.Spec) (*proc.Role, error) {
	switch sp.Role {
	case "hub":
		return hubRole(sp)
	case "shop":
		return shopRole(sp)
	case "searcher":
		return searcherRole(sp)
	case "subscriber":
		return subscriberRole(sp)
	case "buyer":
		return buyerRole(sp)
	case "raiser":
		return raiserRole(sp)
	case "worker":
		return workerRole(sp)
	}
	return nil, fmt.Errorf("no role %q", sp.Role)
}

// An order is the input of every run: about 100 B as JSON.
type order struct {
	Number   int
	Customer string
	Article  string
	Cents    int
	Charge   bool // the run has a step
}

func newOrder(number int) order {
	return order{Number: number, Customer: fmt.Sprintf("customer-%d@example.com", number%99_991), Article: "green-tea-250g", Cents: 500 + number%9000}
}

// id returns the ID of the order's run. Like those of webhooks, the IDs have no order: ascending
// keys would be the easiest case for a store on disk. The factor is odd, so no two IDs are equal.
func (o order) id() string { return fmt.Sprintf("order-%016x", uint64(o.Number)*0x9e3779b97f4a7c15) }
