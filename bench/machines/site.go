//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/slowlink"
	"github.com/distgear/distgear/internal/program/launch"
)

// A layout says how the processes of a site are connected.
type layout struct {
	members, cores int
	common         int // bytes
	isDirect       bool

	// These describe home's link in a direct run. Without a rate there is none.
	rate  float64 // bytes in a second, each way
	delay time.Duration
}

// A site is a hub, and one run of replay/ at it.
type site struct {
	layout

	hub, launcher *exec.Cmd // the launcher is home's
	members       []*exec.Cmd
	link          *slowlink.Link // nil without a rate
	home          int            // its process ID
	input         io.WriteCloser
	output        *bufio.Reader
}

// A load is what a site is to run.
type load struct {
	tasks   int
	length  time.Duration
	in, out int // bytes for each task
}

// An outcome is what a load has taken.
type outcome struct {
	seconds float64

	// CPU times. The coordinator is home's launcher together with the hub, and the link is this process.
	coordinator, home, members, link time.Duration

	toHome, fromHome int64 // bytes on home's link
	writes           int64 // system calls of the coordinator
}

// startSite returns when all members have joined. The caller must call close, also after an error.
func startSite(o options, l layout) (s *site, err error) {
	s = &site{layout: l}
	addresses, err := proc.FreeAddresses(context.Background(), 3)
	if err != nil {
		return s, err
	}
	hub, gateway, door := addresses[0], addresses[1], addresses[2]

	s.hub = command(nil, o.distgear, "hub", "--listen", hub, "--http", gateway)
	s.hub.Stderr = nil
	if err := s.hub.Start(); err != nil {
		return s, err
	}

	env := []string{"DISTGEAR_ROLE=home", "DISTGEAR_HUB=" + hub, "DISTGEAR_MEMBERS=" + strconv.Itoa(l.members), "DISTGEAR_DIRECT=" + strconv.FormatBool(l.isDirect)}
	if l.rate > 0 {
		if s.link, err = slowlink.Start(door, l.delay, l.rate); err != nil {
			return s, err
		}
		env = append(env, "DISTGEAR_FORWARD="+door, "DISTGEAR_ANNOUNCE="+s.link.Addr())
	}

	// Workers go to all processes in turn, and those at home take no task.
	s.launcher = command(env, o.replay, strconv.Itoa((l.members+1)*l.cores), strconv.Itoa(l.common))
	var output io.Reader
	var inErr, outErr error
	s.input, inErr = s.launcher.StdinPipe()
	output, outErr = s.launcher.StdoutPipe()
	if err := cmp.Or(inErr, outErr, s.launcher.Start()); err != nil {
		return s, err
	}

	for range l.members {
		member := command([]string{"DISTGEAR_ROLE=member", "DISTGEAR_HUB=" + hub, "GOMAXPROCS=1"}, o.replay)
		member.Stderr = nil // each would say that it joins; home names those that are lost
		if err := member.Start(); err != nil {
			return s, err
		}
		s.members = append(s.members, member)
	}

	s.output = bufio.NewReader(output)
	_, err = fmt.Fscanln(s.output, &s.home)
	return s, err
}

func command(env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(proc.CleanEnv(), env...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run runs a load, and fails unless all members have taken part.
func (s *site) run(l load) (outcome, error) {
	before := s.count()
	if _, err := fmt.Fprintln(s.input, l.tasks, int64(l.length), l.in, l.out); err != nil {
		return outcome{}, err
	}
	var seconds float64
	var processes int
	if _, err := fmt.Fscanln(s.output, &seconds, &processes); err != nil {
		return outcome{}, fmt.Errorf("the program has failed: %w", err)
	}
	if processes != s.layout.members {
		return outcome{}, fmt.Errorf("%d of %d members had tasks", processes, s.layout.members)
	}

	after := s.count()
	return outcome{
		seconds:     seconds,
		coordinator: after.coordinator - before.coordinator, home: after.home - before.home, members: after.members - before.members, link: after.link - before.link,
		toHome: after.toHome - before.toHome, fromHome: after.fromHome - before.fromHome, writes: after.writes - before.writes,
	}, nil
}

// count returns the CPU times and the bytes so far.
func (s *site) count() (o outcome) {
	o.coordinator, o.home, o.link = cpuOf(s.hub.Process.Pid)+cpuOf(s.launcher.Process.Pid), cpuOf(s.home), cpuOf(os.Getpid())
	o.writes = writesOf(s.hub.Process.Pid) + writesOf(s.launcher.Process.Pid)
	for _, member := range s.members {
		o.members += cpuOfFamily(member.Process.Pid)
	}
	if s.link != nil {
		o.toHome, o.fromHome = s.link.Bytes()
	}
	return o
}

func cpuOf(pid int) time.Duration {
	cpu, _ := launch.ReadLoad(pid)
	return cpu
}

func writesOf(pid int) (calls int64) {
	counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, rest, _ := strings.Cut(string(counters), "syscw:")
	_, _ = fmt.Sscan(rest, &calls) // zero on a kernel that does not count
	return calls
}

// cpuOfFamily returns the CPU time of a launcher and its children.
func cpuOfFamily(pid int) time.Duration {
	cpu := cpuOf(pid)
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, thread.Name()))
		for child := range strings.FieldsSeq(string(children)) {
			number, _ := strconv.Atoi(child)
			cpu += cpuOf(number)
		}
	}
	return cpu
}

// close ends the program, and returns its failure.
func (s *site) close() (err error) {
	if s.launcher != nil && s.launcher.Process != nil {
		if s.home == 0 { // it still waits for members
			_ = s.launcher.Process.Kill()
		}
		err = errors.Join(s.input.Close(), s.launcher.Wait())
	}
	for _, cmd := range append(s.members, s.hub) {
		if cmd != nil && cmd.Process != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // it reports the kill
		}
	}
	if s.link != nil {
		s.link.Close()
	}
	return err
}
