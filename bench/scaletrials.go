package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/slowlink"
)

// warmUpTasks is the number of tasks for each process that run before the time begins.
const warmUpTasks = 10

// A poolRun is one run of scale/, with a worker in each process.
type poolRun struct {
	kind             string
	processes, tasks int // tasks for each process
	atHub            bool
	delay            time.Duration // each way, between the hub and every process
}

// rivalPoolTrial runs a pool at a hub, or with Dask.
func rivalPoolTrial(sp spec, o options) (map[string]float64, error) {
	run := poolRun{kind: "unbuffered", processes: sp.Callers, tasks: sp.Count, atHub: true}
	if sp.Side == dask {
		return run.measureDask(o)
	}
	return run.measure(o)
}

// poolCPUTrial returns a trial that compares the CPU for a task with that of a sixteenth of the processes.
func poolCPUTrial(kind string) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (map[string]float64, error) {
		few, err := poolRun{kind: kind, processes: max(sp.Callers/16, 2), tasks: sp.Count}.measure(o)
		if err != nil {
			return nil, err
		}
		v, err := poolRun{kind: kind, processes: sp.Callers, tasks: sp.Count}.measure(o)
		if err != nil {
			return nil, err
		}

		v["few-cpu"], v["growth"] = few["cpu"], v["cpu"]/few["cpu"]
		return v, nil
	}
}

// poolDelayTrial returns a trial that compares the rate over a slow link with that of half the processes.
func poolDelayTrial(kind string) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (map[string]float64, error) {
		run := poolRun{kind: kind, processes: sp.Callers / 2, tasks: sp.Count, atHub: true, delay: scaleDelay}
		half, err := run.measure(o)
		if err != nil {
			return nil, err
		}
		run.processes = sp.Callers
		v, err := run.measure(o)
		if err != nil {
			return nil, err
		}

		v["half-rate"], v["growth"] = half["rate"], v["rate"]/half["rate"]
		return v, nil
	}
}

// measure runs the pool with DistGear, and returns its rate and the CPU for a task.
func (r poolRun) measure(o options) (map[string]float64, error) {
	tool, err := o.programs.buildTool("distgear")
	if err == nil {
		_, err = o.programs.buildOnce(tool, "", "./scale", "scale") // fills the caches of distgear run
	}
	if err != nil {
		return nil, err
	}

	args := []string{"run", "-n", strconv.Itoa(r.processes), "-spread", "main.work"}
	var hub *proc.Child
	if r.atHub {
		if hub, err = o.programs.startChild(spec{Side: "distgear", Role: "hub", Row: "call"}); err != nil {
			return nil, err
		}
		defer hub.Stop()

		address, err := url.Parse(hub.Ready.URL)
		if err != nil {
			return nil, err
		}
		if r.delay > 0 {
			link, err := slowlink.Start(address.Host, r.delay, 0)
			if err != nil {
				return nil, err
			}
			defer link.Close()
			address.Host = link.Addr()
		}
		args = append(args, "-hub", address.String())
	}

	cmd := exec.Command(tool, append(args, "./scale", r.kind, strconv.Itoa(r.processes), scaleTask.String())...)
	cmd.Env = append(proc.CleanEnv(), "GOMAXPROCS=1")
	if cache := os.Getenv("DISTGEAR_CACHE"); cache != "" {
		cmd.Env = append(cmd.Env, "DISTGEAR_CACHE="+cache)
	}
	pool, err := proc.Start(cmd, "scale")
	if err != nil {
		return nil, err
	}
	defer pool.Stop()
	return r.measureCPU(pool, hub)
}

// measureCPU runs the tasks, and divides the CPU time among the parts. hub is nil if it is in the launcher.
func (r poolRun) measureCPU(pool, hub *proc.Child) (map[string]float64, error) {
	launcher := strconv.Itoa(pool.Cmd.Process.Pid)
	parts := map[string]string{launcher: "hub-cpu"} // by process ID
	if hub != nil {
		parts[launcher], parts[strconv.Itoa(hub.Cmd.Process.Pid)] = "relay-cpu", "hub-cpu"
	}
	for _, children := range threadFiles(launcher, "children") {
		for child := range strings.FieldsSeq(children) {
			parts[child] = "member-cpu"
		}
	}
	parts[strconv.Itoa(int(pool.Ready.Values["home"]))] = "home-cpu"

	v := map[string]float64{}
	addCPU := func(sign float64) {
		for pid, part := range parts {
			each := sign * cpuSeconds(pid) / float64(r.processes*r.tasks)
			v[part] += each
			v["cpu"] += each
		}
	}
	rate, err := r.runTasks(pool, func() { addCPU(-1) })
	if err != nil {
		return nil, err
	}
	addCPU(1)

	if v["home-cpu"] <= 0 || v["member-cpu"] <= 0 {
		return nil, errors.New("/proc does not show the CPU time of the processes")
	}
	v["rate"], v["ceiling"] = rate, 1/max(v["hub-cpu"], v["home-cpu"])
	return v, nil
}

func (r poolRun) measureDask(o options) (map[string]float64, error) {
	cmd := exec.Command(o.programs.python(), "scale/dask_pool.py", strconv.Itoa(r.processes), fmt.Sprint(scaleTask.Seconds()))
	pool, err := proc.Start(cmd, "Dask (see methods/machines.md)")
	if err != nil {
		return nil, err
	}
	defer pool.Stop()

	rate, err := r.runTasks(pool, func() {})
	return map[string]float64{"rate": rate}, err
}

// runTasks warms a pool up, calls begin, and returns the rate of the tasks that follow.
func (r poolRun) runTasks(pool *proc.Child, begin func()) (rate float64, err error) {
	if _, err := r.askTasks(pool, warmUpTasks); err != nil {
		return 0, err
	}

	begin()
	v, err := r.askTasks(pool, r.tasks)
	if err != nil {
		return 0, err
	}
	return float64(r.processes*r.tasks) / v["seconds"], nil
}

// askTasks runs so many tasks for each process, and returns the pool's figures.
func (r poolRun) askTasks(pool *proc.Child, tasks int) (map[string]float64, error) {
	answer, err := pool.Ask(strconv.Itoa(r.processes * tasks))
	if err != nil {
		return nil, err
	}

	// In a short run on a busy machine, one process may do another's tasks.
	if used := int(answer.Values["processes"]); used != r.processes && tasks > warmUpTasks {
		return nil, fmt.Errorf("the tasks ran in %d processes of %d", used, r.processes)
	}
	return answer.Values, nil
}

// cpuSeconds returns the CPU time of the live threads of a process. /proc/PID/stat counts in steps of 10 ms.
func cpuSeconds(pid string) (seconds float64) {
	for _, statistics := range threadFiles(pid, "schedstat") {
		first, _, _ := strings.Cut(statistics, " ")
		nanoseconds, _ := strconv.ParseFloat(first, 64)
		seconds += nanoseconds / 1e9
	}
	return seconds
}

// threadFiles returns the content of a file in /proc for each thread of a process.
func threadFiles(pid, name string) (texts []string) {
	paths, _ := filepath.Glob("/proc/" + pid + "/task/*/" + name) // the pattern is well formed
	for _, path := range paths {
		if text, err := os.ReadFile(path); err == nil {
			texts = append(texts, string(text))
		}
	}
	return texts
}
