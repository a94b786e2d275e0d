package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// startRows returns the rows about the start of a program on other machines.
func startRows() []row {
	size := func(whole int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Count: 1}
			}
			return spec{Count: whole}
		}
	}
	seconds := func(value, what string, limit float64) line {
		return line{value: value, What: what, Unit: "s", bar: bar{limit: limit, atMost: true}}
	}

	woven := []string{"distgear"}
	return []row{
		{
			Name: "remote-workers", What: "from the command to the first goroutine in a member, with the build, on 32 standing workers",
			sides: woven, size: size(32), trial: startOnWorkersTrial,
			lines: []line{
				seconds("new", "a new build", 10), {value: "warm", What: "the same build again", Unit: "s"},
				{value: "three", What: "again on three of them", Unit: "s"}, {value: "local", What: "on this machine alone", Unit: "s"},
				seconds("beyond", "what three workers add", 1), seconds("all beyond", "what all workers add", 1),
			},
		},
		{
			Name: "remote-hosts", What: "the same on three hosts, with a stand-in for ssh",
			sides: woven, size: size(3), trial: startOnHostsTrial,
			lines: []line{
				seconds("warm", "the same build again", 1),
				{value: "first", What: "sent to a new host", Unit: "MB"},
				{value: "new", What: "sent for a new build", Unit: "MB", bar: bar{limit: 10, atMost: true}},
			},
		},
	}
}

// timeStart runs start/ with or without its changed line, and returns the seconds until its first goroutine in a member.
func timeStart(tool string, changed bool, flags []string, env ...string) (float64, error) {
	command := []string{tool, "run", "-spread", "all"}
	if changed {
		command = append(command, "-tags", "changed")
	}
	command = slices.Concat(command, flags, []string{"./start"})

	began := time.Now()
	out, err := execute(command, "", buildTimeout, env...)
	if err != nil {
		return 0, err
	}

	var at int64
	_, err = fmt.Sscan(string(out), &at)
	return time.Unix(0, at).Sub(began).Seconds(), err
}

// startOnWorkersTrial has a hub, and workers that each have a cache of their own.
func startOnWorkersTrial(sp spec, o options) (v map[string]float64, err error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	at, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	address := at[0]
	caches, err := os.MkdirTemp(o.programs.dir, "workers")
	if err != nil {
		return nil, err
	}

	commands := [][]string{{"hub", "--dir", ":memory:", "--listen", address, "--http", "127.0.0.1:0"}}
	for i := range sp.Count {
		commands = append(commands, []string{"worker", "--hub", address, "--run", "start", "--dir", filepath.Join(caches, strconv.Itoa(i))})
	}
	ctx, kill := context.WithCancel(context.Background())
	var started []*exec.Cmd
	defer func() {
		kill()
		for _, cmd := range started {
			_ = cmd.Wait() // it reports the kill
		}
	}()
	for _, args := range commands {
		cmd := exec.CommandContext(ctx, tool, args...)
		cmd.Dir, cmd.Env = filepath.Join(o.programs.dir, "empty"), proc.CleanEnv()
		if err := cmd.Start(); err != nil {
			return nil, err
		}
		started = append(started, cmd)
	}

	// The first run waits until all have connected, and fills Go's caches. The first on three workers
	// shares the processors with the members of the run before it, which are still ending.
	v = map[string]float64{}
	for i, value := range []string{"first", "new", "warm", "three", "three"} {
		workers := sp.Count
		if value == "three" {
			workers = min(workers, 3)
		}
		if v[value], err = timeStart(tool, i > 0, []string{"-hub", address, "-workers", strconv.Itoa(workers)}); err != nil {
			return nil, err
		}
	}

	// A run on this machine alone takes little more than the build.
	v["local"], err = timeStart(tool, true, nil)
	v["beyond"] = v["three"] - v["local"]
	v["all beyond"] = v["warm"] - v["local"]
	return v, err
}

// standInSSH runs the remote command on this machine, and keeps what each host is sent.
const standInSSH = `#!/bin/sh
while [ "$1" != -- ]; do shift; done
folder=$(dirname "$0")/$2
rm -f "$folder.input" && mkfifo "$folder.input" || exit
exec 3<&0
tee "$folder.sent" <&3 >"$folder.input" &
DISTGEAR_CACHE=$folder exec "$3" <"$folder.input"
`

func startOnHostsTrial(sp spec, o options) (map[string]float64, error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.programs.dir, "hosts")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "ssh"), []byte(standInSSH), 0o700)
	}
	if err != nil {
		return nil, err
	}

	var flags []string
	for i := range sp.Count {
		flags = append(flags, "-hosts", "host"+strconv.Itoa(i))
	}
	v := map[string]float64{}
	for i, value := range []string{"first", "new", "again"} {
		if v["warm"], err = timeStart(tool, i > 0, flags, "PATH="+dir+":"+os.Getenv("PATH")); err != nil {
			return nil, err
		}
		sent, err := os.Stat(filepath.Join(dir, "host0.sent"))
		if err != nil {
			return nil, err
		}
		v[value] = float64(sent.Size()) / 1e6
	}
	return v, nil
}
