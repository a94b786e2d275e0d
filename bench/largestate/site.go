package main

// This file starts the hub and the copies, and reads what they use from /proc.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// A site is a hub with copies.
type site struct {
	sessions, size    int
	dir, tool, server string
	isVerbose         bool

	env    []string
	hub    *exec.Cmd
	copies []*exec.Cmd
}

func (s *site) run(ctx context.Context, measure func(context.Context) error) (err error) {
	if s.dir, err = os.MkdirTemp(s.dir, "largestate"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	defer func() { kill(append(s.copies, s.hub)...) }()

	if err := s.build(ctx); err != nil {
		return err
	}
	if err := s.startHub(ctx); err != nil {
		return err
	}
	return measure(ctx)
}

func (s *site) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, name, args...)
	c.Env, c.Stderr = append(os.Environ(), s.env...), os.Stderr
	return c
}

// shell runs a script, whose $0 is the command distgear.
func (s *site) shell(ctx context.Context, script, argument string) error {
	c := s.command(ctx, "sh", "-c", script, s.tool, argument)
	c.Stderr = nil // progress
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (s *site) build(ctx context.Context) error {
	if s.tool == "" {
		s.tool = filepath.Join(s.dir, "distgear")
		if err := s.command(ctx, "go", "build", "-C", "..", "-o", s.tool, "./cmd/distgear").Run(); err != nil {
			return err
		}
	}
	if s.server != "" {
		return nil
	}

	s.server = filepath.Join(s.dir, "server")
	return s.shell(ctx, `cd largestate/server && "$0" build -o "$1" .`, s.server)
}

// startHub returns when the hub has loaded its ledger.
func (s *site) startHub(ctx context.Context) error {
	addresses, err := proc.FreeAddresses(ctx, 2)
	if err != nil {
		return err
	}

	listen, gateway := addresses[0], addresses[1]
	s.env = []string{"DISTGEAR_HUB=nats://" + listen, "DISTGEAR_GATEWAY=http://" + gateway, "DISTGEAR_STATE=sessions"}
	s.hub = exec.CommandContext(ctx, s.tool, "hub", "--dir", filepath.Join(s.dir, "hub"), "--listen", listen, "--http", gateway)
	if s.isVerbose {
		s.hub.Stderr = os.Stderr
	}
	_, err = startAndReadLine(s.hub)
	return err
}

func startAndReadLine(c *exec.Cmd) (line string, err error) {
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err == nil {
		line, err = bufio.NewReader(out).ReadString('\n')
	}
	if err != nil {
		return "", fmt.Errorf("%s does not start: %w", c.Path, err)
	}
	return strings.TrimSpace(line), nil
}

func kill(processes ...*exec.Cmd) {
	for _, c := range processes {
		if c != nil && c.Process != nil {
			_ = c.Process.Kill() // it may have ended
			_ = c.Wait()
		}
	}
}

// A serving is a copy, with a connection to it.
type serving struct {
	cmd     *exec.Cmd
	size    int
	conn    net.Conn
	answers *bufio.Reader
}

func (s *site) startCopy(ctx context.Context, env ...string) (*serving, error) {
	c := s.command(ctx, s.server)
	c.Env, s.copies = append(c.Env, env...), append(s.copies, c)
	address, err := startAndReadLine(c)
	if err != nil {
		return nil, err
	}

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	return &serving{c, s.size, conn, bufio.NewReader(conn)}, err
}

// request fails unless the store has the expected length afterwards.
func (c *serving) request(verb string, first, count, expected int) error {
	var length int
	_, err := fmt.Fprintln(c.conn, verb, first, count, c.size)
	if err == nil {
		_, err = fmt.Fscanln(c.answers, &length)
	}
	if err != nil || length != expected {
		return errors.Join(fmt.Errorf("after %s %d the store has %d sessions, and not %d", verb, first, length, expected), err)
	}
	return nil
}

func (c *serving) stop() {
	_ = c.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	_ = c.cmd.Wait()
}

// awaitQuiet returns when the hub has hardly worked for two seconds.
func (s *site) awaitQuiet() {
	for before := -1.0; cpuSeconds(s.hub)-before > 0.15; time.Sleep(2 * time.Second) {
		before = cpuSeconds(s.hub)
	}
}

func procFile(c *exec.Cmd, name string) string {
	return fmt.Sprintf("/proc/%d/%s", c.Process.Pid, name)
}

// takePeak returns the sum of the peaks of a process and its descendants since the last call, in bytes.
func takePeak(c *exec.Cmd) int { return takePeakOf(fmt.Sprint(c.Process.Pid)) }

func takePeakOf(pid string) (size int) {
	const resetPeak = "5"

	status, _ := os.ReadFile("/proc/" + pid + "/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &size)
	size <<= 10
	_ = os.WriteFile("/proc/"+pid+"/clear_refs", []byte(resetPeak), 0) // otherwise the peak is that since the start

	others, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, path := range others {
		if status, _ := os.ReadFile(path); strings.Contains(string(status), "\nPPid:\t"+pid+"\n") {
			size += takePeakOf(filepath.Base(filepath.Dir(path)))
		}
	}
	return size
}

func cpuSeconds(c *exec.Cmd) float64 {
	const ticksPerSecond = 100

	stat, _ := os.ReadFile(procFile(c, "stat"))
	_, rest, _ := strings.Cut(string(stat), ") ")
	var user, system float64
	if fields := strings.Fields(rest); len(fields) > 12 {
		_, _ = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	}
	return (user + system) / ticksPerSecond
}

// diskBytes returns the blocks of the hub's files. The state's file has no name, and is found among the open ones.
func (s *site) diskBytes() (size int64) {
	count := func(path string) {
		var stat syscall.Stat_t
		if syscall.Stat(path, &stat) == nil {
			size += stat.Blocks * 512
		}
	}
	_ = filepath.WalkDir(filepath.Join(s.dir, "hub"), func(path string, _ fs.DirEntry, _ error) error { count(path); return nil })

	open, _ := filepath.Glob(procFile(s.hub, "fd/*"))
	for _, path := range open {
		if target, _ := os.Readlink(path); strings.HasSuffix(target, " (deleted)") {
			count(path)
		}
	}
	return size
}
