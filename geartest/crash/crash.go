// Package crash tests what happens to a durable event when nodes die in the middle of it. It runs
// the event once to count the points at which a node can die, and then again for each point, with a
// death there and a new owner that resumes the run.
//
//	func TestOrder(t *testing.T) {
//		crash.Everywhere(t, func(t *testing.T) crash.Case[Order, Receipt] {
//			s := newShop()                 // what the steps change: new for each run
//			return crash.Case[Order, Receipt]{
//				Event: s.order, Input: Order{…}, Steps: []distgear.Handler{s.pay, s.reserve, s.ship},
//				Check: func(end crash.End[Receipt]) { … }, // all of it was done, or nothing
//			}
//		})
//	}
//
// There is a point before and after each entry of the run's journal, each step and each undo. Two
// deaths are tried at each point:
//
//   - The owner dies, that is, the node that drives the run. Its steps continue elsewhere.
//   - The whole process dies, with the steps that it is running. Their effects remain, but their
//     results are lost, so the next owner finds their outcomes unknown.
//
// [Everywhere] tries every point, and [Pairwise] every pair of points.
//
// # Guarantees
//
// The handlers, the steps, the nodes and the engine are the real ones. The ledger is simulated: it
// keeps the journal by the same rules, and never fails. Each run is in a [testing/synctest] bubble,
// so retries, Sleep and timeouts take no real time. The name of a subtest says who died at which
// point, so one case can be repeated:
//
//	go test -run 'TestOrder/owner_at_7'
//
// A test cannot really kill a process. Instead, the contexts of its running steps are cancelled and
// the steps are waited for. A handler's code outside its plans keeps running until it checks its
// context. All steps run on one node.
//
// The package does not cover events as steps, owners that freeze and thaw, the loss of hubs, or
// calls that use the node's own ledger (FindRun, TellRun). For these, use geartest.StartCluster,
// which has processes to kill.
//
// # Failures
//
// The test fails if a run is parked, stays stuck or waits forever, or if Check fails it. The points
// that the run passed are then logged. After three failures no more points are tried.
package crash

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/record"
)

// A Case describes one run of an event and how to check its effects.
type Case[In, Out any] struct {
	Event *distgear.Event[In, Out] // it must be Durable
	Input In
	Steps []distgear.Handler // the actions of its plans

	// Signal is called when the run does nothing but wait for the named signal. It returns the
	// value to send, or false to send none. An approval has the name "approve NAME" and a
	// [record.Approval] as its value. If Signal is nil, no signals are sent.
	Signal func(name string) (value any, ok bool)

	// Check verifies how the run ended and what its steps changed. It is called after the handler
	// and all steps have returned.
	Check func(end End[Out])

	Name   cluster.NodeName  // of the node; empty means node-1
	Labels map[string]string // of the node
}

// An End describes how a run ended.
type End[Out any] struct {
	Out  Out
	Err  error      // nil if the run is OK
	Run  record.Run // the record that `distgear runs show` prints
	Died []string   // who died, and where
}

// maxFailures is the number of failed runs after which no more are tried.
const maxFailures = 3

// Everywhere runs the case that setUp returns with one death, at each point in turn. setUp is
// called again for each run, with that run's t.
func Everywhere[In, Out any](t *testing.T, setUp func(t *testing.T) Case[In, Out]) {
	t.Helper()
	(&explorer{run: caseRunner(setUp)}).explore(t, nil, 1)
}

// Pairwise is like [Everywhere], but also tries two deaths at every pair of points. For n points it
// makes about 2n² runs.
func Pairwise[In, Out any](t *testing.T, setUp func(t *testing.T) Case[In, Out]) {
	t.Helper()
	(&explorer{run: caseRunner(setUp)}).explore(t, nil, 2)
}

// victim is what dies: the run's owner or its whole process.
type victim string

const (
	theOwner   victim = "owner"
	theProcess victim = "process"
)

// death is a victim and the point at which it dies, counted from 1.
type death struct {
	victim victim
	at     int
}

func (d death) String() string { return fmt.Sprintf("%s at %d", d.victim, d.at) }

// explorer makes all runs of a test.
type explorer struct {
	run    func(t *testing.T, deaths []death) (points int)
	failed int
}

// explore makes the run with the given deaths, and then every run with up to more additional deaths
// at later points.
func (x *explorer) explore(t *testing.T, deaths []death, more int) {
	points := x.run(t, deaths)
	if t.Failed() || more == 0 {
		return
	}

	first := 1
	if n := len(deaths); n > 0 {
		first = deaths[n-1].at + 1
	}
	for at := first; at <= points; at++ {
		for _, who := range []victim{theOwner, theProcess} {
			d := death{who, at}
			ok := t.Run(d.String(), func(t *testing.T) { x.explore(t, append(slices.Clip(deaths), d), more-1) })
			if !ok {
				x.failed++
			}
			if x.failed >= maxFailures {
				return
			}
		}
	}
}

// caseRunner returns a function that runs a new case with the given deaths, checks it, and returns
// the number of points that it passed.
func caseRunner[In, Out any](setUp func(t *testing.T) Case[In, Out]) func(t *testing.T, deaths []death) int {
	return func(t *testing.T, deaths []death) (points int) {
		synctest.Test(t, func(t *testing.T) {
			c := setUp(t)
			if c.Event == nil || !c.Event.Durable || c.Check == nil {
				t.Fatal("crash: a Case needs a durable Event and a Check")
			}
			in, err := codec.AppendAny(nil, c.Input)
			if err != nil {
				t.Fatalf("crash: Input: %v", err)
			}

			w := newWorld(t, &untypedCase{event: c.Event, input: in, steps: c.Steps, signal: c.Signal, name: c.Name, labels: c.Labels}, deaths)
			defer w.logPointsIfFailed()
			defer w.close()
			if w.run(); t.Failed() {
				return
			}

			end := End[Out]{Err: w.runError(), Run: w.summary(), Died: w.died}
			w.close()
			if end.Err == nil {
				if end.Out, err = (codec.Of[Out]{}).New(w.lastRelease.Report.Payload); err != nil {
					t.Fatalf("crash: the result of event %s: %v", c.Event.Name, err)
				}
			}
			c.Check(end)
			points = w.points
		})
		return points
	}
}
