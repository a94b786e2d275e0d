// Package demo implements "distgear demo". It starts a hub in this process and three worker
// processes, and shows four phases: a plan succeeds, a step fails, a process is killed, and the
// node returns. Each phase checks its result against the records of its runs, the workers' own
// journal and the files on disk.
//
// With Options.Durable it shows a durable event instead, which two master processes handle. The
// run's owner is killed in the middle of a plan, and again during a rollback. Each time the other
// master continues.
//
//	err := demo.Run(ctx, demo.Options{Out: os.Stdout, Mode: demo.Live})
//
// # Guarantees
//
// Run returns nil only if every check passed. When it returns, the worker processes and their
// files are gone.
//
// # Failures
//
// ErrChecks means that a check failed; the output shows which. Any other error means that the
// demo could not continue.
//
// # Files
//
//   - demo.go: setup, and the helpers that phases share
//   - phases.go, events.go, check.go: the phases, events and checks of the default demo
//   - durable.go: the same for the durable demo
//   - worker.go: a worker process, its actions and the workers' journal
//   - procs*.go, roster.go: starting and killing processes; waiting for their membership
//   - screen.go, live.go: the output modes
package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

// Mode selects the output format.
type Mode string

// The modes.
const (
	Live  Mode = "live"  // animated trees, for a terminal
	Plain Mode = "plain" // a line per change
	JSON  Mode = "json"  // a JSON object per change
)

// Options configures a demo.
type Options struct {
	Out  io.Writer
	In   io.Reader // keyboard input in Live mode; nil means none
	Mode Mode      // empty means Plain
	Ink  show.Ink  // colours in Live mode; nil means show.Paint
	Exe  string    // the program that has the demo-worker command; empty means this one

	Durable bool // show a durable event whose owner is killed
}

// ErrChecks means that at least one check failed.
var ErrChecks = errors.New("the demo did not end as expected")

const (
	clusterName = "demo"
	ttl         = 2 * time.Second // a killed node is soon declared lost, and one that stalls for a moment is not
	demoTimeout = time.Minute
)

var workers = [...]cluster.NodeName{"w1", "w2", "w3"}

func fetchSteps() []string {
	var names []string
	for _, w := range workers {
		names = append(names, "fetch-"+string(w))
	}
	return names
}

// demo is the state of one call of Run. The phases run one after another on Run's goroutine.
type demo struct {
	screen  screen
	root    string
	node    *distgear.Node
	fleet   *fleet
	actions *actions
	roster  *roster

	deploy  *distgear.Event[deployment, string]
	migrate *distgear.Event[migration, string]
	index   *distgear.Event[string, string]

	checks, failed int
}

// Run runs the demo until it finishes or ctx ends.
func Run(ctx context.Context, o Options) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, demoTimeout, fmt.Errorf("not finished after %v", demoTimeout))
	defer cancel()

	if o.Exe == "" {
		if o.Exe, err = os.Executable(); err != nil {
			return err
		}
	}

	d := &demo{}
	if d.root, err = os.MkdirTemp("", "distgear-demo-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(d.root)) }()

	began := time.Now()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	d.screen = newScreen(o, func() { stop(context.Canceled) })

	err = d.run(ctx, o)
	if ctx.Err() != nil && err != nil {
		err = context.Cause(ctx)
	}
	if err == nil && d.failed > 0 {
		err = ErrChecks
	}

	if err != nil && !errors.Is(err, context.Canceled) && d.fleet != nil {
		if said := d.fleet.stderrOutput(); said != "" {
			d.screen.note("output of the workers:\n" + said)
		}
	}
	d.screen.close(Summary{OK: err == nil, Checks: d.checks, Failed: d.failed, Millis: time.Since(began).Milliseconds(), Error: errorText(err)})
	return err
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Summary is the final output of a demo.
type Summary struct {
	OK     bool   `json:"ok"`
	Checks int    `json:"checks"`
	Failed int    `json:"failed"`
	Millis int64  `json:"ms"`
	Error  string `json:"error,omitempty"`
}

// noPath names no file. Unlike "", it is not replaced by the user's settings for a real cluster.
const noPath = " "

// run starts the hub, runs the phases, and stops all nodes.
func (d *demo) run(ctx context.Context, o Options) error {
	for _, w := range append(workers[:len(workers):len(workers)], "shared") {
		if err := os.MkdirAll(filepath.Join(d.root, "nodes", string(w)), 0o700); err != nil {
			return err
		}
	}

	token := rand.Text()
	var err error
	d.node, err = distgear.Join(nodeapi.ForTest(ctx), distgear.Config{
		Cluster: clusterName, Name: "hub", Serve: "127.0.0.1:0", Token: token, TTL: ttl, Labels: map[string]string{}, Logger: slog.New(slog.DiscardHandler),
		TLS: noPath, Rights: noPath,
	})
	if err != nil {
		return fmt.Errorf("starting a hub: %w", err)
	}
	defer func() {
		lctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if ctx.Err() != nil {
			cancel() // interrupted: do not wait
		}
		_ = d.node.Leave(lctx) // anything that remains ends with the process
	}()

	d.actions = newActions(d.root, "hub")
	phases := []func(context.Context) error{d.phaseStartWorkers, d.phaseDeploy, d.phaseRollback, d.phaseKillWorker, d.phaseRedeploy}
	if d.defineEvents(); o.Durable {
		phases = []func(context.Context) error{d.phaseStartMasters, d.phaseKillMaster, d.phaseKillMasterInRollback}
	} else if err := d.node.Handle(d.deploy, d.migrate, d.index); err != nil {
		return err
	}

	d.roster = newRoster(d.screen)
	rctx, cancel := context.WithCancel(ctx)
	defer func() { cancel(); <-d.roster.done }()
	go d.roster.follow(rctx, d.node)

	d.fleet = &fleet{exe: o.Exe, hub: d.node.HubURL(), root: d.root, token: token, procs: map[cluster.NodeName]*process{}}
	defer func() { d.fleet.close(ctx.Err() == nil) }() // the workers need the hub to leave, so they stop first

	for _, phase := range phases {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startNodes starts a process for each name, and waits until all of them are ready.
func (d *demo) startNodes(ctx context.Context, names ...cluster.NodeName) error {
	for _, name := range names {
		if err := d.fleet.start(ctx, name); err != nil {
			return err
		}
	}
	for _, name := range names {
		if _, err := d.roster.wait(ctx, name, isReady); err != nil {
			return err
		}
	}
	return nil
}

// isReady reports whether a member is alive and has announced its handlers.
func isReady(m cluster.Member) bool { return m.State == cluster.Alive && len(m.Kinds) > 0 }

func (d *demo) reportChecks(cs []Check) {
	for _, c := range cs {
		d.checks++
		if c.Wrong != "" {
			d.failed++
		}
		d.screen.check(c)
	}
}

// collectEvidence reads the workers' journal and files after a run.
func (d *demo) collectEvidence(release string, rec record.Run) (*evidence, error) {
	f := &evidence{release: release, rec: rec}
	var err, e error
	f.journal, err = readJournal(d.root)
	f.files, e = readFiles(d.root)
	return f, errors.Join(err, e)
}

// showRun displays a run until it ends, and returns its last record. It calls each, if not nil,
// with every record.
func (d *demo) showRun(ctx context.Context, id record.RunID, each func(record.Run)) (record.Run, error) {
	var last record.Run
	for began := time.Now(); time.Since(began) < demoTimeout; {
		if _, err := d.node.FindRun(ctx, id); !errors.Is(err, distgear.ErrNoRun) {
			break
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil { // the run has not begun yet
			return last, err
		}
	}

	for rec, err := range d.node.WatchRun(ctx, id) {
		if err != nil {
			return last, err
		}
		last = rec
		d.screen.update(rec)
		if each != nil {
			each(rec)
		}
	}

	if !last.State.Final() {
		return last, fmt.Errorf("the watch of run %s ended early: %w", id, context.Cause(ctx))
	}
	return last, nil
}

// showRaised takes the results of Raise, displays the run, and returns its record and result.
func showRaised[T any](ctx context.Context, d *demo, f *distgear.Future[T], err error) (record.Run, T, error) {
	var zero T
	if err != nil {
		return record.Run{}, zero, err
	}

	rec, err := d.showRun(ctx, f.ID(), nil)
	if err != nil {
		return rec, zero, err
	}
	out, _ := f.Wait(ctx) // the record has the error
	return rec, out, nil
}
