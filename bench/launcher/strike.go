//go:build linux

package main

import (
	"context"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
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

// strike runs a program as two processes. At two random moments within length, it kills, stops or
// cuts off the member, prints "struck:", and starts another. After a third strike the program might
// rightly end, by the rule of three losses.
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

	a, b := rand.N(length), rand.N(length)
	moments := map[int]<-chan time.Time{2: time.After(min(a, b)), 3: time.After(max(a, b))} // by number of the process
	options.Started = func(number int, p *os.Process) {
		strikers.Go(func() {
			select {
			case <-ctx.Done():
				return
			case <-moments[number]:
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
