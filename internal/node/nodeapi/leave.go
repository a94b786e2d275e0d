package nodeapi

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/net/runner"
)

// A Stage is a step of distgear.Node.Leave in which other packages stop what they still have on the
// node. Leave runs it after it has waited for the running work, and while the session with the ledger
// is still open.
type Stage int

// The stages.
const (
	StopTasks Stage = iota // cancel the tasks that still run, and give the durable ones back

	stageCount
)

// A StopFunc stops a package's part of a Stage, and waits for that until ctx ends. It returns how many
// functions or operations have not stopped by then.
type StopFunc func(ctx context.Context) (unfinished int)

// OnLeave adds stop to a stage, for the life of the node. If that stage has begun, stop is not called.
func (n *Node) OnLeave(stage Stage, stop StopFunc) {
	g := &n.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stops[stage] = append(g.stops[stage], stop)
}

// RunStage calls the StopFuncs of a stage at once, and returns the sum of their results. Only the node
// calls it.
func (n *Node) RunStage(ctx context.Context, stage Stage) (unfinished int) {
	g := &n.registry
	g.mu.Lock()
	stops := g.stops[stage]
	g.mu.Unlock()

	var sum atomic.Int64
	var stopping sync.WaitGroup
	for _, stop := range stops {
		stopping.Go(func() { sum.Add(int64(stop(ctx))) })
	}
	stopping.Wait()
	return int(sum.Load())
}

// A RunningTask is an attempt of a task whose action has not returned.
type RunningTask struct {
	Context   *runner.Context
	Durable   bool
	Abandoned bool // Leave does not wait for it
}

// A TaskRunner is a value of a node (Node.Value) that runs tasks.
type TaskRunner interface{ RunningTasks() []RunningTask }

// RunningTasks returns the tasks that run on the node. It looks at all values, so it is only for Leave.
func (n *Node) RunningTasks() (all []RunningTask) {
	for _, v := range n.Values() {
		if r, ok := v.(TaskRunner); ok {
			all = append(all, r.RunningTasks()...)
		}
	}
	return all
}
