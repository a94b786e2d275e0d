//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/internal/program/launch"
)

// observe runs a program that prints the replies of package proc, and adds the hub's figures to each.
func observe(processes int, spread, binary string, args []string) (exit int, err error) {
	replies, stdout := io.Pipe()
	options := launch.Options{
		Binary: binary, Args: args, Processes: processes, Spread: []string{spread},
		Env: append(os.Environ(), "GOMAXPROCS=1"), Stdin: os.Stdin, Stdout: stdout, Stderr: os.Stderr,
	}
	hub := launch.NewInProcess(&options)
	defer hub.Close()
	options.Hub = hub

	copied := make(chan error)
	go func() { copied <- errors.Join(copyReplies(replies, hub), replies.Close()) }()

	exit, err = launch.Run(context.Background(), options)
	return exit, errors.Join(err, stdout.Close(), <-copied)
}

func copyReplies(replies io.Reader, hub launch.InProcess) error {
	for decoder := json.NewDecoder(replies); decoder.More(); {
		var reply proc.Reply
		if err := decoder.Decode(&reply); err != nil {
			return err
		}
		if reply.Values == nil {
			reply.Values = map[string]float64{}
		}

		var stats runtime.MemStats
		debug.FreeOSMemory()
		runtime.ReadMemStats(&stats)
		resident, err := proc.Resident("self")
		if err != nil {
			return err
		}

		reply.Values["sent"] = float64(hub.Traffic().Out.Bytes)
		reply.Values["hub-heap"], reply.Values["hub-resident"] = float64(stats.HeapAlloc), resident
		if err := json.NewEncoder(os.Stdout).Encode(reply); err != nil {
			return err
		}
	}
	return nil
}
