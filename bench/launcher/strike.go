//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A cuttableHub can give up a process that is alive.
type cuttableHub struct {
	launch.Hub
	cuts sync.Map // of func(), by number of the process
}

func (h *cuttableHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	link, err := h.Hub.Attach(ctx, conn)
	if err == nil {
		h.cuts.Store(int(link.Number()), func() {
			link.Lost()
			conn.Close()
		})
	}
	return link, err
}

// strike runs a program as two processes. Once the member has had work, strike kills, stops or cuts
// it off at a random moment within length, prints "struck:", and starts another. It does that twice:
// after a third strike the program might rightly end, by the rule of three losses.
func strike(length time.Duration, options launch.Options) (exit int, err error) {
	options.Processes, options.Env, options.Lease = 2, append(os.Environ(), "GOMAXPROCS=1"), 40*time.Millisecond
	local := launch.NewInProcess(&options)
	defer local.Close()
	hub := &cuttableHub{Hub: local}
	options.Hub = hub

	var strikers sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	defer strikers.Wait()
	defer cancel()

	options.Started = func(number int, p *os.Process) {
		strikers.Go(func() {
			if number == protocol.Home || number > protocol.Home+2 || !awaitWork(ctx, p) || !elapses(ctx, rand.N(length)) {
				return
			}

			how := []string{"killed", "stopped", "cut"}[rand.N(3)]
			log.Println("struck:", number, how)
			switch cut, _ := hub.cuts.Load(number); how {
			case "killed":
				p.Kill()
			case "stopped":
				p.Signal(syscall.SIGSTOP)
			case "cut":
				cut.(func())()
			}

			replacement := options
			replacement.Processes, replacement.Stderr = 1, nil
			launch.Run(ctx, replacement) // home reports what becomes of it
		})
	}
	return launch.Run(ctx, options)
}

// awaitWork reports whether a member has come to use more CPU time than its start takes. A strike
// at one that never had a goroutine would prove nothing.
func awaitWork(ctx context.Context, p *os.Process) bool {
	const start = 30 * time.Millisecond
	for elapses(ctx, 5*time.Millisecond) {
		var total time.Duration
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.Pid))
		for _, thread := range threads {
			var used time.Duration
			text, _ := os.ReadFile(thread) // the thread may have ended
			fmt.Sscan(string(text), &used)
			total += used
		}
		if total > start {
			return true
		}
	}
	return false
}

func elapses(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
