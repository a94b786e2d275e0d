package generated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger/observer"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// batchSize is how many trials share a cluster. Most of the cost of a cluster is that of its idle seconds.
const batchSize = 25

// raisingTime is the time in which the runs of a batch are raised. The deploy is in its second half.
const raisingTime = 5 * time.Second

// A batch is a cluster with its trials. It has a hub, a node that raises and operates, and two nodes with handlers.
type batch struct {
	test    *testing.T
	ctx     context.Context
	network *testcluster.Network
	rng     *rand.Rand
	trials  []*trial
	shadow  *shadow

	hubConfig  distgear.Config
	hub, front *distgear.Node
	began      time.Time
	disturbed  bool // one of the faults can lose an attempt
	deployed   atomic.Int32
	background sync.WaitGroup // ends with ctx

	// Only the test's goroutine uses these.
	nodes      [2]*node
	joined     int
	wasCut     map[*node]bool
	faults     []string // a log like that of a trial
	phaseBegan time.Duration
}

// A node handles one version of all programs.
type node struct {
	*distgear.Node
	name        cluster.NodeName
	version     int
	stopWorking func()
	dead        atomic.Bool // its actions have no effects
}

// newBatch returns the batch of the trials from first to before end, which must all belong to one batch.
func newBatch(t *testing.T, network *testcluster.Network, first, end uint64) *batch {
	number := first / batchSize
	b := &batch{
		test: t, network: network, rng: rand.New(rand.NewPCG(number, 2)), wasCut: map[*node]bool{},
		shadow: &shadow{rng: rand.New(rand.NewPCG(number, 3))},
	}
	for seed := first; seed < end; seed++ {
		b.trials = append(b.trials, newTrial(b, seed))
	}
	return b
}

// run executes and judges the trials. It returns the descriptions of those that have findings.
func (b *batch) run(faults []fault) (failures []string) {
	b.disturbed = slices.ContainsFunc(faults, fault.losesAttempts)
	defer b.startCluster(faults)()

	var started sync.WaitGroup
	for _, t := range b.trials {
		t.start(&started)
	}
	for _, f := range faults {
		testkit.Elapse(f.at - time.Since(b.began))
		b.inject(f)
	}
	started.Wait()

	var repaired []*trial
	held := b.judgeWhenSettled(b.trials, false, func(t *trial, m *model) {
		if t.repairRuns(m) {
			repaired = append(repaired, t)
		}
	})
	held = slices.DeleteFunc(held, func(t *trial) bool {
		cancelled := t.cancelParked()
		if cancelled {
			repaired = append(repaired, t)
		}
		return cancelled
	})
	held = append(held, b.judgeWhenSettled(repaired, false, nil)...)
	if held != nil {
		b.deploy(0, false)
		b.judgeWhenSettled(held, true, nil)
	}

	runs := b.runsByTrial(record.Query{})
	for _, t := range b.trials {
		if t.hasFindings() {
			failures = append(failures, t.describe(runs[t]))
		}
	}
	return failures
}

func (t *trial) hasFindings() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.findings != nil
}

// startCluster starts the hub and the nodes, and returns a function that stops them.
func (b *batch) startCluster(faults []fault) (stop func()) {
	var cancel func()
	b.ctx, cancel = context.WithCancel(observer.With(b.network.Context(), b.shadow.follow))

	b.hubConfig = distgear.Config{Name: "hub", Serve: "127.0.0.1:1"} // the network is in memory
	if slices.ContainsFunc(faults, func(f fault) bool { return f.kind == "restart" }) {
		b.hubConfig.Dir = b.test.TempDir()
	}
	b.hub = b.join(b.hubConfig)
	b.front = b.join(distgear.Config{Name: "front", Hub: b.hub.HubURL()})
	b.nodes = [2]*node{b.startNode(0), b.startNode(0)}
	testkit.Elapse(time.Second)
	b.began = time.Now()

	return func() {
		for _, n := range b.nodes {
			b.stopNode(n, time.Second)
		}
		cancel()
		b.background.Wait()
		leave(b.front, time.Second)
		leave(b.hub, time.Second)
		b.shadow.close()
	}
}

func (b *batch) join(cfg distgear.Config) *distgear.Node {
	cfg.Logger = testcluster.Quiet()
	b.network.Attach(&cfg)
	cfg.Dir = cmp.Or(cfg.Dir, distgear.InMemory)
	n, err := distgear.Join(b.ctx, cfg)
	if err != nil {
		b.test.Fatalf("joining as %s: %v", cfg.Name, err)
	}
	return n
}

func leave(n *distgear.Node, grace time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	_ = n.Leave(ctx) // the model sees what a node has failed to finish
}

func (b *batch) executor(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, KeyConcurrency: 1, Retain: time.Hour}.New(n, "tasks")
}

func (b *batch) startNode(version int) *node {
	b.joined++
	n := &node{name: cluster.NodeName(fmt.Sprintf("node%d-v%d", b.joined, version)), version: version}
	var handlers, tasks []distgear.Handler
	for _, t := range b.trials {
		build := t.build(version, n)
		if handlers = append(handlers, build.handlers()...); t.tasks != nil {
			tasks = append(tasks, build.actions[taskAction].handler)
		}
	}

	// Without latency, nothing would happen between an entry of a journal and what follows from it.
	b.network.Delay(n.name, time.Duration(pick(b.rng, 0, 1, 10, 20))*time.Millisecond)
	n.Node = b.join(distgear.Config{Name: n.name, Hub: b.hub.HubURL(), Handlers: handlers})

	var working context.Context
	working, n.stopWorking = context.WithCancel(b.ctx)
	if tasks != nil {
		b.background.Go(func() { _ = b.executor(n.Node).Work(working, batchSize, tasks...) }) // otherwise tasks hang
	}
	return n
}

func (b *batch) stopNode(n *node, grace time.Duration) {
	leave(n.Node, grace)
	n.stopWorking()
}

// repeat calls the hub until the call has a definite result.
func (b *batch) repeat(call func() error) error {
	for {
		err := call()
		if b.ctx.Err() != nil || !errors.Is(err, distgear.ErrUnknown) && !errors.Is(err, distgear.ErrNoNode) {
			return err
		}
		testkit.Elapse(500 * time.Millisecond)
	}
}

// judgeWhenSettled waits until trials have settled, and judges them. It calls ended, unless that is nil, for each one
// whose work has ended well, and returns those that a deploy may be holding up.
func (b *batch) judgeWhenSettled(trials []*trial, takenBack bool, ended func(*trial, *model)) (held []*trial) {
	b.phaseBegan = time.Since(b.began)
	var open map[*trial][]openWork
	for unsettled := trials != nil; unsettled; {
		testkit.Elapse(2 * time.Second)
		open = b.openWork()
		unsettled = slices.ContainsFunc(trials, func(t *trial) bool { return !t.isSettled(open[t]) })
	}
	if trials == nil {
		return nil
	}

	testkit.Elapse(time.Second) // for futures and replies
	runs := b.runsByTrial(record.Query{})
	for _, t := range trials {
		if open[t] != nil {
			if t.judgeOpen(open[t], takenBack); !t.hasFindings() {
				held = append(held, t)
			}
		} else if m := t.judgeEnded(runs[t]); ended != nil && !t.hasFindings() {
			ended(t, m)
		}
	}
	return held
}

// openWork returns the runs and tasks that have not ended.
func (b *batch) openWork() map[*trial][]openWork {
	open := map[*trial][]openWork{}
	for t, runs := range b.runsByTrial(record.Query{States: slices.DeleteFunc(record.RunStates(), record.RunState.Final)}) {
		for _, r := range runs {
			open[t] = append(open[t], openWork{string(r.ID), fmt.Sprint(r.State, " ", r.Limit, r.Waits, " ", r.Error), r.State == record.Parked})
		}
	}

	for task, err := range executor.Operate(b.front).Tasks(b.ctx, "tasks", executor.TaskFilter{}) {
		if err != nil && !errors.Is(err, executor.ErrNoExecutor) {
			b.test.Fatalf("listing the tasks: %v", err)
		}
		if t := b.trialOf(task.Action); err == nil && slices.Contains([]string{"ready", "delayed", "leased", "parked"}, task.State) {
			open[t] = append(open[t], openWork{string(task.ID), task.State, task.State == "parked"})
		}
	}
	return open
}

func (b *batch) runsByTrial(q record.Query) (runs map[*trial][]record.Run) {
	err := b.repeat(func() error {
		runs = map[*trial][]record.Run{}
		for r, err := range b.front.SearchRuns(b.ctx, q) {
			if err != nil {
				return err
			}
			t := b.trialOf(r.Event)
			runs[t] = append(runs[t], r)
		}
		return nil
	})
	if err != nil {
		b.test.Fatalf("listing the runs: %v", err)
	}
	return runs
}

// trialOf returns the trial of an action or an event, or nil.
func (b *batch) trialOf(kind string) *trial {
	var seed uint64
	if _, err := fmt.Sscanf(strings.Replace(kind, "-", " ", 1), "t%d", &seed); err != nil {
		return nil
	}
	return b.trials[seed-b.trials[0].seed]
}
