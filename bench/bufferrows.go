package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/distgear/distgear/bench/proc"
)

// bufferRows returns the rows about the memory that a large buffer takes while it moves.
func bufferRows() []row {
	size := func(quick bool) spec {
		if quick {
			return spec{Count: 8 << 20}
		}
		return spec{Count: 256 << 20}
	}
	peak := func(value, what string) line {
		return line{value: value, What: what, Unit: "×", bar: bar{limit: 2.2, atMost: true}}
	}
	lines := []line{
		peak("home", "home"), peak("member", "member"), peak("hub", "hub"), peak("read", "either process, until it is rewritten"),
		{value: "seconds", What: "time there and back", Unit: "s"},
	}

	woven := []string{"distgear"}
	return []row{
		{
			Name: "buffer-local", What: "peak memory over a buffer of 256 MiB that a member reads and rewrites; the hub is in the launcher",
			sides: woven, size: size, lines: lines,
			trial: func(sp spec, o options) (map[string]float64, error) { return bufferTrial(sp, o, nil) },
		},
		{
			Name: "buffer-hub", What: "the same at a hub of its own",
			sides: woven, size: size, lines: append([]line{peak("launcher", "launcher with both relays")}, lines...), trial: bufferAtHubTrial,
		},
	}
}

// bufferTrial runs buffer/ as two processes. A first run builds it, which may take longer than a workload.
func bufferTrial(sp spec, o options, flags []string, args ...string) (map[string]float64, error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	if _, err := execute([]string{tool, "run", "-n", "2", "-spread", "all", "./buffer", "-count", "8"}, "", buildTimeout); err != nil {
		return nil, err
	}

	command := append([]string{tool, "run", "-n", "2", "-spread", "all"}, flags...)
	return runWorkload(append(command, "./buffer"), sp.Count, args...)
}

// bufferAtHubTrial is bufferTrial at a new hub, which keeps the run in memory.
func bufferAtHubTrial(sp spec, o options) (map[string]float64, error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	at, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	address := at[0]

	// The launcher waits for the hub to answer.
	hub := exec.Command(tool, "hub", "--dir", ":memory:", "--listen", address, "--http", "127.0.0.1:0")
	hub.Dir, hub.Env = filepath.Join(o.programs.dir, "empty"), proc.CleanEnv()
	if err := hub.Start(); err != nil {
		return nil, err
	}
	v, err := bufferTrial(sp, o, []string{"-hub", "nats://" + address}, "-hub", strconv.Itoa(hub.Process.Pid))

	err = errors.Join(err, hub.Process.Kill())
	_ = hub.Wait() // it reports the kill
	return v, err
}
