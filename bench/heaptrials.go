package main

import (
	"context"
	"crypto/rand"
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
	heapSpread  = "main.serve"
	heapTimeout = 10 * time.Minute // for one step of heap/
)

// startObserved starts the program of a folder with the hub in the launcher, which adds the hub's
// figures to each reply.
func (p *programs) startObserved(folder string, processes int, spread string, args ...string) (*proc.Child, error) {
	launcher, err := p.build("launcher")
	if err != nil {
		return nil, err
	}
	binary := filepath.Join(p.dir, folder+"-woven")
	if err := createOnce(binary, "", launcher, "weave", binary, "./"+folder); err != nil {
		return nil, err
	}

	cmd := exec.Command(launcher, append([]string{"observe", strconv.Itoa(processes), spread, binary}, args...)...)
	cmd.Env = proc.CleanEnv()
	return proc.Start(cmd, folder)
}

// runStep runs a step of heap/, and returns its figures.
func runStep(program *proc.Child, step string, bytes int) (map[string]float64, error) {
	answer, err := program.AskWithin(fmt.Sprint(step, " ", bytes), heapTimeout)
	return answer.Values, err
}

// heapStepTrial runs the step that has the row's name.
func heapStepTrial(sp spec, o options) (map[string]float64, error) {
	program, err := o.programs.startObserved("heap", sp.Callers, heapSpread, strconv.Itoa(sp.Callers))
	if err != nil {
		return nil, err
	}
	defer program.Stop()

	v, err := runStep(program, strings.TrimPrefix(sp.Row, heapPrefix), sp.Count)
	if err != nil {
		return nil, err
	}

	// Main reads all that the members have written, so a count far below that has missed a socket.
	if v["sent"] < float64(sp.Count)/2 {
		return nil, fmt.Errorf("the hub has counted only %.0f bytes for a result of %d", v["sent"], sp.Count)
	}
	v["times"] = v["member"] / float64(sp.Count)
	return v, nil
}

// heapObjectTrial measures how the hub grows with further objects, once its buffers have their size.
func heapObjectTrial(sp spec, o options) (map[string]float64, error) {
	program, err := o.programs.startObserved("heap", sp.Callers, heapSpread, strconv.Itoa(sp.Callers))
	if err != nil {
		return nil, err
	}
	defer program.Stop()

	before, err := runStep(program, "share-small", sp.Count/4)
	if err != nil {
		return nil, err
	}
	v, err := runStep(program, "share-small", sp.Count)
	if err != nil {
		return nil, err
	}

	for _, memory := range []string{"hub-heap", "hub-resident"} {
		v[memory] = (v[memory]-before[memory])/v["objects"] - v["size"]
	}
	if max(v["hub-heap"], v["hub-resident"]) < 0 && !o.Quick {
		return nil, errors.New("the hub has grown by less than the objects' content, so they are not all in its memory")
	}
	return v, nil
}

// heapTaskTrial runs each kind of pool of scale/.
func heapTaskTrial(sp spec, o options) (v map[string]float64, err error) {
	v = map[string]float64{}
	for _, kind := range []string{"unbuffered", "buffered", "atomic"} {
		if v[kind], err = (poolRun{kind: kind, processes: sp.Callers, tasks: sp.Count}).measureBytes(o); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// measureBytes returns the bytes that the hub sends for a task.
func (r poolRun) measureBytes(o options) (float64, error) {
	pool, err := o.programs.startObserved("scale", r.processes, "main.work", r.kind, strconv.Itoa(r.processes), scaleTask.String())
	if err != nil {
		return 0, err
	}
	defer pool.Stop()

	before, err := r.askTasks(pool, warmUpTasks)
	if err != nil {
		return 0, err
	}
	after, err := r.askTasks(pool, r.tasks)
	return (after["sent"] - before["sent"]) / float64(r.processes*r.tasks), err
}

// heapJoinTrial returns a trial at a hub of its own, at which a node adds to a counter all the time.
func heapJoinTrial(durable bool) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (map[string]float64, error) {
		tool, err := o.programs.buildTool(sp.Side)
		if err != nil {
			return nil, err
		}
		binary := filepath.Join(o.programs.dir, "heap")
		if err := createOnce(binary, "", tool, "build", "-spread", heapSpread, "-o", binary, "./heap"); err != nil {
			return nil, err
		}

		child := spec{Side: sp.Side, Row: "shared-large", Role: "hub"}
		var diskWait float64
		if durable {
			if child.Dir, err = os.MkdirTemp(o.Dir, "distgear-bench-"); err != nil {
				return nil, err
			}
			defer os.RemoveAll(child.Dir)

			// The hub writes at least as much: the rounds, and their snapshots.
			if diskWait, err = longestSync(child.Dir, 2*sp.Count); err != nil {
				return nil, err
			}
		}
		hub, err := o.programs.startChild(child)
		if err != nil {
			return nil, err
		}
		defer hub.Stop()

		child.Role, child.URL = "caller", hub.Ready.URL
		user, err := o.programs.startChild(child)
		if err != nil {
			return nil, err
		}
		defer user.Stop()

		env := append(proc.CleanEnv(), "DISTGEAR_HUB="+hub.Ready.URL, "DISTGEAR_DURABLE="+strconv.FormatBool(durable))
		v, err := lateJoin{binary: binary, env: env, hub: hub, user: user}.measure(sp.Count)
		if err == nil {
			v["disk-wait"] = diskWait
		}
		return v, err
	}
}

// longestSync writes bytes to a new file as a log would, and returns the longest write with its sync, in ms.
func longestSync(dir string, bytes int) (float64, error) {
	file, err := os.CreateTemp(dir, "sync-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name())
	defer file.Close()

	record := make([]byte, 256<<10)
	_, _ = rand.Read(record) // it never fails
	var longest time.Duration
	for range bytes / len(record) {
		start := time.Now()
		_, err := file.Write(record)
		if err = errors.Join(err, file.Sync()); err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(start))
	}
	return longest.Seconds() * 1000, nil
}

// A lateJoin is one run of heap/ as a built file: home, a member, and later another.
type lateJoin struct {
	binary    string
	env       []string
	hub, user *proc.Child
}

func (j lateJoin) command(ctx context.Context, role string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, j.binary, "2")
	cmd.Env, cmd.Stderr = append(slices.Clone(j.env), "DISTGEAR_ROLE="+role), os.Stderr
	return cmd
}

func (j lateJoin) measure(bytes int) (map[string]float64, error) {
	var members sync.WaitGroup
	ctx, kill := context.WithCancelCause(context.Background())
	defer members.Wait()
	defer kill(nil)

	// The end of a member kills home, which would otherwise wait for one that was refused.
	runMember := func() { kill(j.command(ctx, "member").Run()) }
	members.Go(runMember)
	home, err := proc.Start(j.command(ctx, "home"), "heap")
	if err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	defer home.Stop()

	if _, err := j.user.Ask("go"); err != nil {
		return nil, err
	}
	sharing, err := runStep(home, "share", bytes)
	if err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	before, err := j.user.Ask("gap")
	if err == nil {
		_, err = j.user.Ask("reset")
	}
	if err != nil {
		return nil, err
	}

	members.Go(runMember)
	v, err := runStep(home, "join", 0)
	if err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	if v["join-wait"], err = j.haltUser(); err != nil {
		return nil, err
	}

	v["share"], v["share-wait"] = sharing["seconds"], before.Values["wait"]
	v["hub"], err = proc.Resident(strconv.Itoa(j.hub.Cmd.Process.Pid))
	return v, err
}

// haltUser ends the additions, checks the counter, and returns the longest wait in ms.
func (j lateJoin) haltUser() (float64, error) {
	added, err := j.user.Ask("halt")
	if err != nil {
		return 0, err
	}
	counter, err := j.user.Ask("value")
	if unknown := added.Values["unknown"]; err == nil && (counter.Calls != added.Calls || unknown > 0) {
		err = fmt.Errorf("the counter is %d after %d additions with an answer and %.0f without", counter.Calls, added.Calls, unknown)
	}
	return added.Values["wait"], err
}
