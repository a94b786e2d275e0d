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

// A layout says what a site runs, and how its processes are connected.
type layout struct {
	members    int
	processors int // of each process; zero means one for a member, and those of this machine for home
	isDirect   bool

	arguments []string // of the program
	log       *os.File // the program's standard error; nil means that of this process

	// These describe home's link in a direct run. Without a rate there is none.
	rate  float64 // bytes in a second, each way
	delay time.Duration
}

// A site is a hub, and one run of a program at it.
type site struct {
	layout
	program, hubAddress string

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
	s = &site{layout: l, program: o.program}
	addresses, err := proc.FreeAddresses(context.Background(), 3)
	if err != nil {
		return s, err
	}
	hub, gateway, door := addresses[0], addresses[1], addresses[2]
	s.hubAddress = hub

	s.hub = command(nil, o.distgear, "hub", "--dir", ":memory:", "--listen", hub, "--http", gateway)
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
	if l.processors > 0 {
		env = append(env, "GOMAXPROCS="+strconv.Itoa(l.processors))
	}

	s.launcher = command(env, append([]string{o.program}, l.arguments...)...)
	if l.log != nil {
		s.launcher.Stderr = l.log
	}
	var output io.Reader
	var inErr, outErr error
	s.input, inErr = s.launcher.StdinPipe()
	output, outErr = s.launcher.StdoutPipe()
	if err := cmp.Or(inErr, outErr, s.launcher.Start()); err != nil {
		return s, err
	}

	for range l.members {
		member, err := s.startMember()
		if err != nil {
			return s, err
		}
		s.members = append(s.members, member)
	}

	s.output = bufio.NewReader(output)
	_, err = fmt.Fscanln(s.output, &s.home)
	return s, err
}

func (s *site) startMember() (*exec.Cmd, error) {
	member := command([]string{"DISTGEAR_ROLE=member", "DISTGEAR_HUB=" + s.hubAddress, "GOMAXPROCS=" + strconv.Itoa(max(s.processors, 1))}, s.program)
	member.Stderr = nil // each would say that it joins; home names those that are lost
	return member, member.Start()
}

// replaceMember kills the launcher of a member, and with it the member.
func (s *site) replaceMember(index int) (err error) {
	_ = s.members[index].Process.Kill()
	_ = s.members[index].Wait() // it reports the kill
	s.members[index], err = s.startMember()
	return err
}

func command(env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(proc.CleanEnv(), env...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run gives replay/ a load, and fails unless all members have taken part.
func (s *site) run(l load) (outcome, error) {
	before := s.count()
	if _, err := fmt.Fprintln(s.input, l.tasks, int64(l.length), l.in, l.out); err != nil {
		return outcome{}, err
	}
	seconds, processes, err := s.awaitResult()
	if err == nil && processes != s.layout.members {
		err = fmt.Errorf("%d of %d members had tasks", processes, s.layout.members)
	}
	return s.count().since(before, seconds), err
}

// awaitResult returns how long the program's tasks have taken, and the number of processes that had some.
func (s *site) awaitResult() (seconds float64, processes int, err error) {
	if _, err := fmt.Fscanln(s.output, &seconds, &processes); err != nil {
		return 0, 0, fmt.Errorf("the program has failed: %w", err)
	}
	return seconds, processes, nil
}

// since returns what has been taken after an earlier count.
func (o outcome) since(before outcome, seconds float64) outcome {
	return outcome{
		seconds:     seconds,
		coordinator: o.coordinator - before.coordinator, home: o.home - before.home, members: o.members - before.members, link: o.link - before.link,
		toHome: o.toHome - before.toHome, fromHome: o.fromHome - before.fromHome, writes: o.writes - before.writes,
	}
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
