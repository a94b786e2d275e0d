// Command bench measures every figure that DistGear's documents quote, side by side with what a
// user would pick instead, such as plain NATS request/reply (nats.go's Request) and gRPC-go unary.
//
//	go run .                     every row, five rounds, a markdown table
//	go run . -run 'call' -n 9    the rows whose name matches, nine rounds
//	go run . -json               the same as one JSON document
//	go run . -sides nats,grpc    only the rivals
//	go run . -run commands-string -profile /tmp/p   profiles of caller and worker in /tmp/p
//
// The command in pages/ runs this one and the others, and writes docs/reference/performance.md from their output.
//
// # How it measures
//
// A row is one benchmark. A side is DistGear or a rival. A trial runs one row on one side, and a
// round runs one trial per side. Sides therefore alternate (A B C A B C …), so that a drift of the
// machine affects them all. Each trial starts fresh processes: this binary executes itself as hub,
// worker and caller. The parent only sends them questions and waits.
//
// # Guarantees
//
// A trial in which a command was lost, run twice, or answered with another's result has no figure:
// callers check the content of each answer, workers count the commands that they ran, and the two
// counts must be equal.
//
// # Files
//
//   - rows.go, sharedrows.go, execrows.go, programrows.go: the rows, with their sizes and targets
//   - threerows.go: rows of durable work again, with three servers
//   - cloudrows.go: the same, with the slow syncs and round trips of package cloud
//   - trials.go, sharedtrials.go, exectrials.go, programtrials.go: the trials of those rows
//   - realrows.go, realtrials.go: programs that others wrote, and the figures that sum them up
//   - batchrows.go, batchtrials.go, batchmembers.go: those that are batch jobs, with members that start separately
//   - scalerows.go, scaletrials.go, slowlink.go: pools of workers on many processes
//   - survivalrows.go, survivaltrials.go: programs that lose members, and what checkpoints cost
//   - heaprows.go, heaptrials.go: what each process of an unchanged program gets and holds
//   - copiesrows.go, copiestrials.go, copiesupgrade.go, shopsite.go, shopclient.go: copies of a web shop
//   - takeover.go, foreign.go: trials that kill a hub, on embedded and on external NATS servers
//   - programs.go: building and starting the programs of the sides
//   - report.go: the description of the machine, and the tables
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/sides"
)

func main() {
	if proc.IsChild() {
		os.Exit(proc.Run(sides.New))
	}
	if err := run(os.Args[1:], os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// options is the command line. Paths are left out of the JSON, which is kept in the repository.
type options struct {
	Run    string   // rows whose name matches
	N      int      // rounds
	JSON   bool     // JSON instead of markdown
	Quick  bool     // small sizes, for a check that everything works
	Sides  []string // which sides run
	Hub    string   // "own" or "caller": the process that hosts the NATS server
	Server string   // "plain" or "hub": the server that the plain NATS side talks to

	Batch bool `json:",omitempty"` // the rows of the batch jobs, in place of all others
	Cloud bool `json:",omitempty"` // the rows with a cloud's disks and zones, in place of all others
	Kills int  `json:"-"`          // for each batch job

	Profile string       `json:"-"` // folder for profiles; empty means none
	Dir     string       `json:"-"` // folder on a disk, for durable data
	Program programPaths `json:"-"` // programs of sides that are built already
	Real    []string     `json:"-"` // folders with lists of further real programs

	programs *programs
}

func run(args []string, stdout, stderr io.Writer) error {
	var o options
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.StringVar(&o.Run, "run", ".", "run the rows whose name matches this regular `expression`")
	fs.IntVar(&o.N, "n", 5, "`rounds`; the table shows medians")
	fs.BoolVar(&o.JSON, "json", false, "print JSON")
	fs.BoolVar(&o.Quick, "quick", false, "small sizes: shows that it works, measures nothing")
	names := fs.String("sides", "distgear,nats,grpc,etcd,redsync,go,pond,ants,asynq,asynq-memory,river,one-hub,jetstream,go-one,survive-off,redis", "`sides` to run; dbos, goworkflows, temporal and dask too, if named")
	fs.Var(&o.Program, "program", "`SIDE=PATH`: a program that is built already (dbos, goworkflows, temporal, rivals), or the Python for dask; may be repeated")
	fs.Func("real", "a `folder` whose programs.json lists further real programs; may be repeated", func(folder string) error {
		o.Real = append(o.Real, folder)
		return nil
	})
	fs.BoolVar(&o.Batch, "batch", false, "run the rows of the batch jobs, in place of all others")
	fs.BoolVar(&o.Cloud, "cloud", false, "run the rows with slow syncs and round trips, in place of all others; needs root, and ignores -dir")
	fs.IntVar(&o.Kills, "kills", 20, "`number` of members to kill under each batch job")
	fs.StringVar(&o.Dir, "dir", os.TempDir(), "`folder` on a disk, for what is to be durable")
	fs.StringVar(&o.Hub, "hub", "own", "the process that hosts the NATS server, for both sides alike: `own|caller`")
	fs.StringVar(&o.Server, "server", "plain", "the server of the plain NATS side: `plain|hub`, one with default options or DistGear's hub")
	fs.StringVar(&o.Profile, "profile", "", "write profiles (CPU, allocations) of all children to this `folder`")
	if err := fs.Parse(args); err != nil {
		return err
	}

	o.Sides = strings.Split(*names, ",")
	match, err := regexp.Compile(o.Run)
	if err != nil {
		return err
	}
	if err := o.check(); err != nil {
		return err
	}

	if o.Cloud && os.Getenv(inCloudVar) == "" {
		return runInCloud(args, o, stdout, stderr)
	}

	listed, err := realRows(o)
	switch {
	case err != nil:
		return err
	case o.Cloud:
		listed, o.Dir = cloudRows(), cloudDir
	case !o.Batch:
		listed = append(rows(), listed...)
	}

	o.programs = &programs{paths: o.Program}
	defer o.programs.removeAll()

	start := time.Now()
	m := thisMachine()
	var results []rowResult
	for _, r := range listed {
		if !match.MatchString(r.Name) || !slices.ContainsFunc(r.sides, func(s string) bool { return slices.Contains(o.Sides, s) }) {
			continue
		}
		if m.Fsync == "" && onDisk(r.Name) && !o.Quick {
			m.Fsync, m.RoundTrip = measureFsync(o.Dir), measureRoundTrip()
			m.addRivalVersions()
		}
		results = append(results, r.measure(o, stderr))
	}
	if len(results) == 0 {
		return fmt.Errorf("no row matches %q and has one of the sides %s", o.Run, strings.Join(o.Sides, ","))
	}

	m.After = loadAverage()
	rep := report{Machine: m, Options: o, Took: time.Since(start).Round(time.Second).String(), Rows: withRealSummary(results)}
	if o.JSON {
		enc := json.NewEncoder(stdout)
		enc.SetIndent("", "  ")
		err = enc.Encode(rep)
	} else {
		err = rep.markdown(stdout)
	}

	if err == nil && slices.ContainsFunc(results, func(r rowResult) bool { return len(r.Errors) > 0 }) {
		err = fmt.Errorf("some trials have no figure: see above")
	}
	return err
}

func (o options) check() error {
	if !slices.Contains([]string{"own", "caller"}, o.Hub) {
		return fmt.Errorf("-hub is own or caller, not %q", o.Hub)
	}
	if !slices.Contains([]string{"plain", "hub"}, o.Server) {
		return fmt.Errorf("-server is plain or hub, not %q", o.Server)
	}
	if o.Server == "hub" && o.Hub == "caller" {
		return fmt.Errorf("-server hub needs -hub own")
	}
	if o.Batch && o.Cloud {
		return fmt.Errorf("give -batch or -cloud, not both")
	}
	if o.Batch && o.Kills < 1 {
		return fmt.Errorf("-kills is at least 1")
	}
	if o.N < 1 {
		return fmt.Errorf("-n is at least 1")
	}
	return nil
}
