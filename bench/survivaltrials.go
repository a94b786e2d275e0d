package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// A churnPool is a running churn/, with a worker in home and in each member. With Dask, home is the
// client, and one more worker is never killed.
type churnPool struct {
	hub, home *proc.Child // Dask has no hub
	workers   int

	ctx           context.Context // its end kills what spawn has started
	cancel        context.CancelFunc
	spawned       sync.WaitGroup
	env           []string
	memberCommand []string
	members       []*os.Process // the oldest first
}

// startChurnPool returns a pool that is warm. The caller stops it, also after an error.
func startChurnPool(sp spec, o options) (*churnPool, error) {
	p := &churnPool{workers: sp.Callers + 1, env: proc.CleanEnv()}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	prepare := p.prepareDistGear
	if sp.Side == dask {
		prepare = p.prepareDask
	}

	home, err := prepare(o.programs)
	for err == nil && len(p.members) < sp.Callers {
		err = p.addMember()
	}
	if err != nil {
		return p, err
	}

	home.Args = append(home.Args, strconv.Itoa(p.workers), fmt.Sprint(churnTask.Milliseconds()))
	if p.home, err = proc.Start(home, "churn"); err != nil {
		return p, err
	}
	return p, p.awaitBalance()
}

func (p *churnPool) prepareDistGear(built *programs) (home *exec.Cmd, err error) {
	tool, err := built.buildTool("distgear")
	if err != nil {
		return nil, err
	}
	binary, err := built.buildOnce(tool, "", "./churn", "churn")
	if err != nil {
		return nil, err
	}
	if p.hub, err = built.startChild(spec{Side: "distgear", Role: "hub", Row: "call"}); err != nil {
		return nil, err
	}

	// The raw system call that stands for computing would count as an effect.
	p.env = append(p.env, "GOMAXPROCS=1", "DISTGEAR_REPEAT=main.work", "DISTGEAR_HUB="+p.hub.Ready.URL)
	home = exec.Command(binary)
	home.Env = append(slices.Clone(p.env), "DISTGEAR_ROLE=home", "DISTGEAR_MEMBERS="+strconv.Itoa(p.workers-1))
	p.env, p.memberCommand = append(p.env, "DISTGEAR_ROLE=member"), []string{binary}
	return home, nil
}

func (p *churnPool) prepareDask(built *programs) (client *exec.Cmd, err error) {
	if err := built.ensureDir(); err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp(built.dir, "dask-")
	if err != nil {
		return nil, err
	}

	// The profiler and the monitor of the GIL would use much of this machine's CPU time.
	p.env = append(p.env, "DASK_DISTRIBUTED__WORKER__PROFILE__ENABLED=False", "DASK_DISTRIBUTED__ADMIN__SYSTEM_MONITOR__GIL__ENABLED=False")

	address := filepath.Join(folder, "scheduler.json")
	command := func(module string, flags ...string) []string {
		return append([]string{
			built.python(), "-m", "distributed.cli." + module,
			"--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0", "--scheduler-file", address,
		}, flags...)
	}
	p.memberCommand = command("dask_worker", "--nthreads", "1", "--no-nanny", "--memory-limit", "0", "--local-directory", folder)
	if _, err = p.spawn(command("dask_scheduler", "--port", "0")); err == nil {
		_, err = p.spawn(p.memberCommand)
	}
	return exec.Command(built.python(), "churn/dask_pool.py", address), err
}

func (p *churnPool) spawn(command []string) (*os.Process, error) {
	cmd := exec.CommandContext(p.ctx, command[0], command[1:]...)
	cmd.Env = p.env
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p.spawned.Go(func() { cmd.Wait() })
	return cmd.Process, nil
}

func (p *churnPool) addMember() error {
	member, err := p.spawn(p.memberCommand)
	if err == nil {
		p.members = append(p.members, member)
	}
	return err
}

func (p *churnPool) killOldest() error {
	oldest := p.members[0]
	p.members = p.members[1:]
	return oldest.Kill()
}

func (p *churnPool) stop() {
	if p.home != nil {
		p.home.Stop()
	}
	p.cancel()
	p.spawned.Wait()
	if p.hub != nil {
		p.hub.Stop()
	}
}

// runTasks runs so many tasks for each worker, and meanwhile calls disturb with a context that ends
// with the last task.
func (p *churnPool) runTasks(each int, disturb func(context.Context) error) (map[string]float64, error) {
	ctx, cancel := context.WithCancel(p.ctx)
	disturbed := make(chan error)
	go func() { disturbed <- disturb(ctx) }()

	answer, err := p.home.Ask(strconv.Itoa(each * p.workers))
	cancel()
	if err = errors.Join(err, <-disturbed); err != nil {
		return nil, err
	}
	answer.Values["rate"] = float64(each*p.workers) / answer.Values["seconds"]
	return answer.Values, nil
}

func undisturbed(context.Context) error { return nil }

// awaitBalance runs tasks until every process has a worker.
func (p *churnPool) awaitBalance() error {
	for range 50 {
		if v, err := p.runTasks(4, undisturbed); err != nil || int(v["processes"]) == p.workers {
			return err
		}
	}
	return errors.New("some process gets no worker")
}

// churnTrial measures the rate of a pool, and again while its members are killed and replaced in turn.
func churnTrial(sp spec, o options) (map[string]float64, error) {
	p, err := startChurnPool(sp, o)
	defer p.stop()
	if err != nil {
		return nil, err
	}
	calm, err := p.runTasks(sp.Count/2, undisturbed)
	if err != nil {
		return nil, err
	}

	v, err := p.runTasks(sp.Count, func(ctx context.Context) (err error) {
		for ticks := time.Tick(sp.Window); err == nil && ctx.Err() == nil; {
			err = errors.Join(p.killOldest(), p.addMember())
			select {
			case <-ticks:
			case <-ctx.Done():
			}
		}
		return err
	})
	return map[string]float64{"calm": calm["rate"], "rate": v["rate"], "share": v["rate"] / calm["rate"]}, err
}

// resumptionTrial kills each member once, and replaces it only after its worker has run again.
func resumptionTrial(sp spec, o options) (map[string]float64, error) {
	p, err := startChurnPool(sp, o)
	defer p.stop()
	if err != nil {
		return nil, err
	}

	var waits []float64
	for range sp.Callers {
		var killed time.Time
		woven := innermostProcess(strconv.Itoa(p.members[0].Pid))
		v, err := p.runTasks(6, func(context.Context) error {
			time.Sleep(churnTask + rand.N(churnTask))
			killed = time.Now()
			return p.killOldest()
		})
		if err = errors.Join(err, p.addMember(), p.awaitBalance()); err != nil {
			return nil, err
		}

		resumed := time.UnixMicro(int64(v["left "+woven]))
		if resumed.Before(killed) {
			return nil, errors.New("no worker of the killed member has done another task")
		}
		waits = append(waits, resumed.Sub(killed).Seconds()*1000)
	}
	return map[string]float64{"median": median(waits), "longest": slices.Max(waits)}, nil
}

// innermostProcess returns the woven process below the launcher of a built file.
func innermostProcess(pid string) string {
	if children := strings.Fields(strings.Join(threadFiles(pid, "children"), " ")); len(children) > 0 {
		return innermostProcess(children[0])
	}
	return pid
}

// strikeTrial runs the program until it has lost sp.Count members for each round. A run that
// names its loss counts against the share of right ones. Any other failure leaves no figure.
func (p *realProgram) strikeTrial(sp spec, o options) (map[string]float64, error) {
	if p.ShortArgs != nil {
		short := *p
		short.Args, short.digest = p.ShortArgs, nil
		p = &short
	}

	calm, err := p.trial(sp, o)
	if err != nil {
		return nil, err
	}
	command, stdin, err := p.prepare(sp.Side, o.programs)
	if err != nil {
		return nil, err
	}
	command = slices.Replace(command, 1, 4, "strike", "") // in place of "run 2 1"

	var right, ended, strikes float64
	length := calm["seconds"]
	for run := 0; int(strikes+ended) < sp.Count*o.N; run++ {
		if run == sp.Count && strikes+ended == 0 {
			return nil, errors.New("no member gets work")
		}

		// A strike may come at any time, but most runs must leave time for the second.
		command[2] = fmt.Sprintf("%fs", length/[]float64{1, 2, 4, 8}[run%4])
		v, digest, err := timeProgram(command, stdin)
		length = cmp.Or(v["seconds"], length) // the machine's load may change

		switch {
		case err != nil && strings.Contains(err.Error(), "was lost"):
			fmt.Fprintln(os.Stderr, p.Name+":", err)
			ended++
		case err != nil:
			return nil, err
		case !bytes.Equal(digest, p.digest):
			return nil, errors.New("the output differs from that of the plain program")
		case v["strikes"] > 0:
			right, strikes = right+1, strikes+v["strikes"]
		}
	}
	return map[string]float64{"runs": right + ended, "right": right / (right + ended), "strikes": strikes}, nil
}
