package shopweek

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
)

// An instance is the process of a program.
type instance struct {
	*geartest.Process
	program program
	name    string
}

// deploysOutlasted is more than the number of nodes that may be lost with a step or task.
const deploysOutlasted = 4

// endlessWork is an order, a task of each executor and a statement, whose long work ends only after
// deploysOutlasted interruptions.
type endlessWork struct {
	purchase *purchase
	chores   []*chore
}

// beginEndlessWork returns when the work runs.
func (w *week) beginEndlessWork() endlessWork {
	o := order{Outlasts: deploysOutlasted}
	work := endlessWork{w.place(&purchase{order: o}), []*chore{
		w.assign(&chore{order: o, executor: backOffice(w.front), what: export}),
		w.assign(&chore{order: o, executor: archive(w.front), what: export}),
		w.assign(&chore{order: o, executor: backOffice(w.front), what: statement}),
	}}
	w.awaitRunning(work)
	return work
}

func (w *week) awaitRunning(work endlessWork) {
	p := work.purchase
	w.await(p.ID+" is being packed", func() bool { return p.finished.Load() || len(w.book.page(p.ID).with(pack, inProgress)) > 0 })
	for _, c := range work.chores {
		w.await(c.ID+" is running", func() bool { return c.finished.Load() || len(w.book.page(c.exportID()).with(export, inProgress)) > 0 })
	}
}

// deployRound makes ten deploys, of which the first four interrupt the work.
func (w *week) deployRound(work endlessWork) {
	for _, programs := range [deploysOutlasted][]program{{worker}, {worker}, {orders, worker}, {fulfilment, worker}} {
		w.awaitRunning(work)
		w.deploy(programs, programs)
	}

	all, one := []program{orders, fulfilment, worker}, []program{monolith}
	w.deploy([]program{orders, fulfilment}, []program{orders, fulfilment})
	w.deploy(all, all)
	w.deploy(all, one)
	w.deploy(one, one)
	w.deploy(one, one)
	w.deploy(one, all)
}

// deploy replaces programs while orders come in. Of each two deploys, one starts the new processes
// first and the other stops the old ones first; the seed says which.
func (w *week) deploy(old, next []program) {
	if w.ctx.Err() != nil {
		return
	}

	w.newFirst = !w.newFirst
	if w.deploys%2 == 0 {
		w.newFirst = w.random.IntN(2) == 0
	}
	w.deploys++

	w.trade(w.size.ordersPerDeploy, 400*time.Millisecond)
	pause(w.ctx, 150*time.Millisecond+drawTime(w.random, 250*time.Millisecond))
	w.note("deploy %d: %v to %v, new first: %v", w.deploys, old, next, w.newFirst)

	stopping := w.instancesOf(old...)
	if w.newFirst {
		w.start(next...)
		w.stop(stopping)
	} else {
		w.stop(stopping)
		w.start(next...)
	}
}

// start starts a process of each program, under the first name that no process has. So a process
// that starts after its predecessor has stopped usually takes over its name.
func (w *week) start(programs ...program) {
	for _, p := range programs {
		name := fmt.Sprint(p, "-a")
		if _, taken := w.instances[name]; taken {
			name = fmt.Sprint(p, "-b")
		}
		child := geartest.Child{Role: "program", Args: []string{string(p), name, w.hubs.URLs(), w.shop.bookURL, w.logPath, w.keysPath}}
		w.instances[name] = instance{geartest.Start(quietT{w.t}, child), p, name}
	}
}

// stop sends SIGTERM to all the processes at once, and waits until they have exited.
func (w *week) stop(instances []instance) {
	for _, in := range instances {
		process, err := os.FindProcess(in.Pid())
		if err == nil {
			err = errors.Join(process.Signal(syscall.SIGTERM), process.Release())
		}
		if err != nil {
			w.t.Errorf("stopping %s: %v\n%s", in.name, err, in.Output())
		}
	}

	for _, in := range instances {
		if err := in.Wait(); err != nil {
			w.t.Errorf("%s has ended with %v\n%s", in.name, err, in.Output())
		}
		delete(w.instances, in.name)
		w.note("%s has exited", in.name)
		if in.program == worker || in.program == monolith {
			w.book.addWorkerStops(1)
		}
	}
}

func (w *week) instancesOf(programs ...program) (found []instance) {
	for _, in := range w.instances {
		if slices.Contains(programs, in.program) {
			found = append(found, in)
		}
	}
	return found
}

// restartHub kills a hub while orders come in, and starts it again. Of three hubs it kills the writer
// every other time, and the two others serve for a while.
func (w *week) restartHub() {
	w.trade(w.size.ordersPerDeploy, 400*time.Millisecond)
	pause(w.ctx, 150*time.Millisecond+drawTime(w.random, 250*time.Millisecond))

	victim := w.random.IntN(w.size.hubs)
	if w.hubKills++; w.hubKills%2 == 1 {
		victim = w.hubs.Writer()
	}
	w.note("hub %d is killed", victim)
	w.killHub(victim)
	if w.size.hubs > 1 {
		w.hubs.Writer()
		w.trade(w.size.ordersPerDeploy, 2*time.Second)
		pause(w.ctx, 2*time.Second)
	}

	w.hubs.Start(victim)
	w.note("hub %d is back", victim)
}

func (w *week) killHub(i int) {
	w.stockroom.recordHubKill()
	w.hubs.Kill(i)
	w.judgeDisk(i)
}

// A quietT leaves out the line that geartest logs for each process of a failed test, if the process
// has printed nothing. The programs log to a file, and a week has hundreds of them.
type quietT struct{ testing.TB }

func (t quietT) Logf(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !strings.HasSuffix(strings.TrimSpace(line), "printed:\nready") {
		t.Log(line)
	}
}
