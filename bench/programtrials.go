package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

const (
	buildTimeout    = 15 * time.Minute // the first build prepares a toolchain
	workloadTimeout = 2 * time.Minute
)

// memberTrial runs the row's workload in a goroutine, which DistGear must place on the member.
func memberTrial(sp spec, o options) (map[string]float64, error) {
	command, err := o.programs.ordinaryCommand(sp.Side, "-spread", "all")
	if err != nil {
		return nil, err
	}

	v, err := runWorkload(command, sp.Count, workloadOf(sp))
	if err == nil && isWoven(sp.Side) && v["elsewhere"] != 1 {
		return nil, errors.New("the goroutine ran in the process of main")
	}
	return v, err
}

// unbufferedTrial is memberTrial, with round trips over a socket as Go's side.
func unbufferedTrial(sp spec, o options) (map[string]float64, error) {
	if sp.Side == "distgear" {
		return memberTrial(sp, o)
	}

	bin, err := o.programs.build("roundtrip")
	if err != nil {
		return nil, err
	}
	return runWorkload([]string{bin}, sp.Count)
}

// sequentialTrial runs the program that has no go statement.
func sequentialTrial(sp spec, o options) (map[string]float64, error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}

	command := []string{tool, "run"}
	if sp.Side == "distgear" {
		command = append(command, "-n", "2")
	}
	return runWorkload(append(command, "./sequential"), sp.Count)
}

// inMainTrial returns a trial in which main computes a workload itself.
func inMainTrial(workload string) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (map[string]float64, error) {
		command, err := o.programs.ordinaryCommand(sp.Side)
		if err != nil {
			return nil, err
		}
		return runWorkload(command, sp.Count, "-in-main", workload)
	}
}

// withoutHubTrial returns a trial that takes the median time of a built program from exec to exit.
func withoutHubTrial(workload string, starts int) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (map[string]float64, error) {
		bin, err := o.programs.buildOrdinary(sp.Side)
		if err != nil {
			return nil, err
		}

		var seconds []float64
		for range starts {
			start := time.Now()
			if _, err := runWorkload([]string{bin}, sp.Count, workload); err != nil {
				return nil, err
			}
			seconds = append(seconds, time.Since(start).Seconds())
		}
		return map[string]float64{"seconds": median(seconds)}, nil
	}
}

// twoProcessTrial runs tasks of 1 ms: as one program with the default placement, or on Go's side as
// two programs with half of the tasks each.
func twoProcessTrial(sp spec, o options) (map[string]float64, error) {
	command, err := o.programs.ordinaryCommand(sp.Side)
	if err != nil {
		return nil, err
	}
	if err := o.programs.calibrateTask(); err != nil {
		return nil, err
	}
	args := []string{"-steps", strconv.Itoa(o.programs.taskSteps), workloadOf(sp)}

	if isWoven(sp.Side) {
		v, err := runWorkload(command, sp.Count, args...)
		if err == nil && v["elsewhere"] == 0 {
			return nil, errors.New("all tasks ran in the process of main")
		}
		return v, err
	}

	var halves [2]map[string]float64
	var errs [2]error
	var wg sync.WaitGroup
	for i := range halves {
		wg.Go(func() { halves[i], errs[i] = runWorkload(command, sp.Count/2, args...) })
	}
	wg.Wait()

	slower := max(halves[0]["seconds"], halves[1]["seconds"])
	return map[string]float64{"rate": float64(sp.Count) / slower, "elsewhere": 0.5}, errors.Join(errs[:]...)
}

// rebuildTrial builds or runs a copy of ordinary/ twice, each time with a changed file, and measures
// the second time.
func rebuildTrial(sp spec, o options) (map[string]float64, error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.programs.dir, "rebuild-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	err = errors.Join(os.CopyFS(dir, os.DirFS("ordinary")), os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module ordinary\ngo 1.25\n"), 0o644))
	if err != nil {
		return nil, err
	}

	var command []string
	switch {
	case sp.Row == "program-build":
		command = []string{tool, "build", "-o", "built", "."}
	case sp.Side == "distgear":
		command = []string{tool, "run", "-n", "2", ".", "nothing"}
	default:
		command = []string{tool, "run", ".", "nothing"}
	}

	var took time.Duration
	for range 2 {
		// The code is new to every cache. A changed comment could spare the linker its work.
		source := fmt.Appendf(nil, "package main\n\nvar version = generate(%d, 1)\n", time.Now().UnixNano())
		if err := os.WriteFile(filepath.Join(dir, "version.go"), source, 0o644); err != nil {
			return nil, err
		}

		start := time.Now()
		if _, err := execute(command, dir, buildTimeout); err != nil {
			return nil, err
		}
		took = time.Since(start)
	}
	return map[string]float64{"seconds": took.Seconds()}, nil
}

func workloadOf(sp spec) string {
	_, workload, _ := strings.Cut(sp.Row, "-")
	return workload
}

// runWorkload runs a program with one processor for each process, and returns its figures.
func runWorkload(command []string, count int, args ...string) (v map[string]float64, err error) {
	out, err := execute(slices.Concat(command, []string{"-count", strconv.Itoa(count)}, args), "", workloadTimeout, "GOMAXPROCS=1")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return nil, fmt.Errorf("%w in %q", err, out)
	}

	v["each"], v["rate"] = v["seconds"]/float64(count), float64(count)/v["seconds"]
	return v, nil
}

// execute runs a command to its end and returns its standard output.
func execute(command []string, dir string, timeout time.Duration, env ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	if cache := os.Getenv("DISTGEAR_CACHE"); cache != "" {
		env = append(env, "DISTGEAR_CACHE="+cache)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = dir, append(proc.CleanEnv(), env...), &stderr, time.Second

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), errors.Join(err, ctx.Err()), stderr.Bytes())
	}
	return out, nil
}

// buildTool returns the command that builds a side's programs: go, or distgear, which it builds once.
func (p *programs) buildTool(side string) (string, error) {
	if err := p.ensureDir(); err != nil || side == "go" {
		return "go", err
	}
	return p.buildOnce("go", "..", "./cmd/distgear", "distgear")
}

// buildOrdinary builds ordinary/ with a side's tool, once.
func (p *programs) buildOrdinary(side string) (string, error) {
	tool, err := p.buildTool(side)
	if err != nil {
		return "", err
	}
	return p.buildOnce(tool, "", "./ordinary", "ordinary-"+side)
}

func (p *programs) buildOnce(tool, dir, pkg, name string) (string, error) {
	bin := filepath.Join(p.dir, name)
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	_, err := execute([]string{tool, "build", "-o", bin, pkg}, dir, buildTimeout)
	return bin, err
}

// ordinaryCommand returns the command line that runs ordinary/ on a side. flags are for distgear run.
func (p *programs) ordinaryCommand(side string, flags ...string) ([]string, error) {
	if side == surviveOff {
		side, flags = "distgear", append(flags, "-survive", "off")
	}
	bin, err := p.buildOrdinary(side) // also fills the caches of distgear run, with all processors
	if err != nil || side == "go" {
		return []string{bin}, err
	}

	tool, err := p.buildTool(side)
	return slices.Concat([]string{tool, "run", "-n", "2"}, flags, []string{"./ordinary"}), err
}

// calibrateTask sets taskSteps, once, so that both sides do the same work.
func (p *programs) calibrateTask() error {
	if p.taskSteps > 0 {
		return nil
	}
	command, err := p.ordinaryCommand("go")
	if err != nil {
		return err
	}

	v, err := runWorkload(command, 1, "calibrate")
	p.taskSteps = int(v["steps"])
	return err
}
