package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distgear/distgear/bench/proc"
)

const (
	// secondsPerKill is the CPU time that the members use between two kills, on average. Kills that
	// came by the clock would leave a job on a busy machine no time to advance.
	secondsPerKill = 1.0

	// secondsOfWork is the CPU time after which a member has had work, and has not merely started.
	secondsOfWork = 0.25

	// memberPatience limits the wait for the members after home's exit. A member that was started too
	// late for the program run would wait for the next one.
	memberPatience = 3 * time.Second
)

// separateMembers are the members of one run of a built file, started as on machines of their own.
// One goroutine at a time uses them.
type separateMembers struct {
	ctx    context.Context // its end kills them
	binary string
	env    []string
	dir    string // their working directory, which is empty, and not home's

	started []*exec.Cmd
	alive   []*os.Process
	exited  sync.WaitGroup
}

// runApart runs home to its end at a new hub, with so many members, and kills up to so many of them.
// Each process has GOMAXPROCS=1. Home and a single member also have a processor each.
func runApart(home *exec.Cmd, count, kills int, built *programs) (map[string]float64, error) {
	hub, err := built.startChild(spec{Side: "distgear", Role: "hub", Row: "call"})
	if err != nil {
		return nil, err
	}
	defer hub.Stop()

	ctx, cancel := context.WithCancel(context.Background())
	env := append(proc.CleanEnv(), "GOMAXPROCS=1", "DISTGEAR_HUB="+hub.Ready.URL)
	home.Env = append(slices.Clone(env), "DISTGEAR_ROLE=home", "DISTGEAR_MEMBERS="+strconv.Itoa(count))
	members := &separateMembers{ctx: ctx, binary: home.Path, env: append(env, "DISTGEAR_ROLE=member"), dir: built.dir + "/empty"}
	defer members.exited.Wait()
	defer cancel()

	processors := 0
	if count == 1 {
		processors = 1
	}
	start := time.Now()
	for range count {
		if err := members.add(processors); err != nil {
			return nil, err
		}
	}
	if err := startOn(home, 0, processors); err != nil {
		return nil, err
	}

	var killed int
	var killErr error
	var killer sync.WaitGroup
	running, ended := context.WithCancel(ctx)
	killer.Go(func() { killed, killErr = members.killAndReplace(running, kills) })
	err = home.Wait()
	took := time.Since(start)
	ended()
	killer.Wait()
	if err = errors.Join(err, killErr); err != nil {
		return nil, fmt.Errorf("after %d kills: %w", killed, err)
	}

	// A launcher's CPU time includes that of its program only once it has waited for the program.
	defer time.AfterFunc(memberPatience, cancel).Stop()
	members.exited.Wait()
	away := 0.0
	for _, member := range members.started {
		away += usedSeconds(member)
	}

	hubID, both := strconv.Itoa(hub.Cmd.Process.Pid), usedSeconds(home)+away
	moved, err := bytesMoved(hubID)
	return map[string]float64{"seconds": took.Seconds(), "cpu": both + cpuSeconds(hubID), "away": away / both, "bytes": moved, "kills": float64(killed)}, err
}

// add starts a member on so many processors after home's, or on any if that is 0.
func (m *separateMembers) add(processors int) error {
	cmd := exec.CommandContext(m.ctx, m.binary)
	cmd.Env, cmd.Dir = m.env, m.dir
	if err := startOn(cmd, processors, processors); err != nil {
		return err
	}

	m.started, m.alive = append(m.started, cmd), append(m.alive, cmd.Process)
	m.exited.Go(func() { cmd.Wait() }) // home reports what goes wrong
	return nil
}

// killAndReplace kills members that are at work, at random moments, and starts another for each. It
// returns their number when it has reached the limit, or when ctx ends.
func (m *separateMembers) killAndReplace(ctx context.Context, limit int) (killed int, err error) {
	drawPause := func() float64 { return secondsPerKill * (0.3 + 1.4*rand.Float64()) }
	used, pause, killsAll := map[int]float64{}, drawPause(), false

	for killed < limit && err == nil {
		select {
		case <-ctx.Done():
			return killed, nil
		case <-time.After(50*time.Millisecond + rand.N(100*time.Millisecond)):
		}

		var busy []int // indexes into m.alive
		for i, member := range m.alive {
			now := cpuSeconds(innermostProcess(strconv.Itoa(member.Pid)))
			gained := max(0, now-used[member.Pid])
			used[member.Pid], pause = now, pause-gained
			if now >= secondsOfWork && gained >= 0.01 {
				busy = append(busy, i)
			}
		}
		if pause > 0 || len(busy) == 0 {
			continue
		}

		// Every second time all members go, so that their goroutines come home and have to leave again.
		first, count := busy[rand.IntN(len(busy))], 1
		if killsAll {
			first, count = 0, min(len(m.alive), limit-killed)
		}
		for _, victim := range m.alive[first : first+count] {
			if victim.Kill() == nil { // otherwise the member has exited with the program
				killed++
			}
		}

		m.alive, pause, killsAll = slices.Delete(m.alive, first, first+count), drawPause(), !killsAll
		for range count {
			err = errors.Join(err, m.add(0))
		}
	}
	return killed, err
}

// startOn starts a command on count of the allowed processors, from the first-th on, or on any if
// count is 0. GOMAXPROCS alone would not confine a program, which can raise it or start children.
func startOn(cmd *exec.Cmd, first, count int) error {
	if count == 0 {
		return cmd.Start()
	}

	// A process inherits the processors of the thread that starts it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var allowed, chosen unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}
	if allowed.Count() < first+count {
		return fmt.Errorf("the trial needs %d processors, and there are %d", first+count, allowed.Count())
	}

	for cpu, seen := 0, 0; seen < first+count; cpu++ {
		if !allowed.IsSet(cpu) {
			continue
		}
		if seen >= first {
			chosen.Set(cpu)
		}
		seen++
	}
	if err := unix.SchedSetaffinity(0, &chosen); err != nil {
		return err
	}
	return errors.Join(cmd.Start(), unix.SchedSetaffinity(0, &allowed))
}

// usedSeconds returns the CPU time of a command that has ended, with that of its children.
func usedSeconds(cmd *exec.Cmd) float64 {
	return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
}

// bytesMoved returns the number of bytes that a process has read and written.
func bytesMoved(pid string) (float64, error) {
	text, err := os.ReadFile("/proc/" + pid + "/io")
	if err != nil {
		return 0, err
	}
	var read, written float64
	_, err = fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", &read, &written)
	return read + written, err
}
