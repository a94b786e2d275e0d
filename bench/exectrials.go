package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// poolTrial runs tasks within one process.
func poolTrial(sp spec, o options) (map[string]float64, error) {
	sp.Role = "caller"
	c, err := o.programs.startChild(sp)
	if err != nil {
		return nil, err
	}
	defer c.Stop()

	r, err := c.Ask("run")
	return r.Values, err
}

// taskTrial runs tasks or workflows with a server. A rival's submitter and workers share one
// process, which is in its favour; its server is another.
func taskTrial(sp spec, o options) (map[string]float64, error) {
	roles := []string{"caller"}
	if sp.Side == "distgear" && strings.HasPrefix(sp.Row, "exec-") {
		roles = append(roles, "worker")
	}
	if sp.Row == "exec-fast" {
		roles = append(roles, "worker")
	}

	s, err := startTestbed(sp, o, sp.Side != "asynq-memory" && sp.Row != "exec-fast", roles...)
	if err != nil {
		return nil, err
	}
	defer s.stop()

	r, err := s.callers[0].Ask("run")
	if err == nil && len(r.Values) == 0 {
		err = fmt.Errorf("no figure")
	}
	return r.Values, err
}

// backlogTrial queues many durable tasks without a worker. It measures the hub's memory, and the
// time until a killed and restarted hub has all tasks again. None may be lost.
func backlogTrial(sp spec, o options) (map[string]float64, error) {
	at, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	sp.Listen = at[0]
	s, err := startTestbed(sp, o, true, "caller")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	if _, err := s.callers[0].Ask("fill"); err != nil {
		return nil, err
	}

	time.Sleep(sp.Settle)
	rss, err := proc.Resident(strconv.Itoa(s.hub.Cmd.Process.Pid))
	if err != nil {
		return nil, err
	}

	ready, err := s.restartHub(sp, o)
	return map[string]float64{"rss": rss, "ready": float64(ready)}, err
}

// restartHub kills the hub and starts it again at the same address. It returns the time until the
// first caller has answered the question "all", for which it needs the hub.
func (s *testbed) restartHub(sp spec, o options) (ready time.Duration, err error) {
	if err := s.hub.Cmd.Process.Kill(); err != nil {
		return 0, err
	}
	s.hub.Stop()

	sp.Role, sp.Dir = "hub", filepath.Join(s.dir, "hub")
	began := time.Now()
	if s.hub, err = o.programs.startChild(sp); err != nil {
		return 0, err
	}
	s.all = append(s.all, s.hub)

	_, err = s.callers[0].Ask("all")
	return time.Since(began), err
}

// recoveryTrial kills a worker that holds blocked tasks or runs, and measures the time until the
// last of them has ended at the other worker.
func recoveryTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	if _, err := s.callers[0].Ask("stick"); err != nil {
		return nil, err
	}

	if err := s.callers[1].Cmd.Process.Kill(); err != nil {
		return nil, err
	}
	began := time.Now()
	_, err = s.callers[0].Ask("ended")
	return map[string]float64{"gap": float64(time.Since(began))}, err
}

// waitingRunsTrial measures each process's heap growth per run that waits for a signal. It then
// wakes a sample of the runs, which must end with the right results.
func waitingRunsTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	began := time.Now()
	who := map[string]*proc.Child{"hub": s.hub, "caller": s.callers[0], "worker": s.callers[1]}
	v := map[string]float64{}
	measure := func(factor float64) error {
		for name, c := range who {
			r, err := c.Ask("heap 0")
			if err != nil {
				return err
			}
			v[name] += factor * r.Values["heap"] / float64(sp.Count)
		}
		return nil
	}
	if err := measure(-1); err != nil {
		return nil, err
	}

	for _, q := range []struct {
		who      *proc.Child
		question string
	}{{s.callers[0], "fill"}, {s.callers[1], "rest"}} {
		if _, err := q.who.Ask(q.question); err != nil {
			return nil, err
		}
	}
	v["took"] = float64(time.Since(began))
	if err := measure(1); err != nil {
		return nil, err
	}

	_, err = s.callers[0].Ask("wake")
	return v, err
}

// cpuShareTrial runs tasks of 1 ms CPU time on two workers with one slot each. It measures the
// share of two processors that went into tasks, not counting the time that other programs used. It
// needs Linux, for /proc/stat.
func cpuShareTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	if _, err := s.callers[0].Ask("warm"); err != nil {
		return nil, err
	}

	ours, err := s.usage()
	if err != nil {
		return nil, err
	}
	all, err := machineCPUTime()
	if err != nil {
		return nil, err
	}

	began := time.Now()
	if _, err := s.callers[0].Ask("run"); err != nil {
		return nil, err
	}
	took := time.Since(began).Seconds()

	allAfter, err := machineCPUTime()
	if err != nil {
		return nil, err
	}
	oursAfter, err := s.usage()
	if err != nil {
		return nil, err
	}

	used := oursAfter["cpu"] - ours["cpu"]
	others := max(allAfter-all-used, 0)
	cores := float64(min(runtime.NumCPU(), 2))
	useful := float64(sp.Count) / 1000
	return map[string]float64{"share": 100 * useful / (cores*took - others*cores/float64(runtime.NumCPU())), "own": 100 * (used - useful) / useful}, nil
}

// machineCPUTime returns the busy time of all processors since boot in seconds, including the time
// stolen by the hypervisor.
func machineCPUTime() (float64, error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	f := strings.Fields(line) // cpu user nice system idle iowait irq softirq steal …
	if len(f) < 9 || f[0] != "cpu" {
		return 0, fmt.Errorf("/proc/stat: %q", line)
	}

	var ticks float64
	for _, i := range []int{1, 2, 3, 6, 7, 8} {
		v, err := strconv.ParseFloat(f[i], 64)
		if err != nil {
			return 0, err
		}
		ticks += v
	}
	return ticks / 100, nil
}
