package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/nats-io/nats.go"
)

// foreign is two hubs on an external cluster of three nats-servers. The processes of the embedded
// fleet are the servers, which run with the default timers of NATS.
type foreign struct {
	fleet
	hubSpec spec // template for both hubs
	hubs    [2]*proc.Child
}

func startForeign(sp spec, o options) (f *foreign, err error) {
	f = new(foreign)
	started := f
	defer func() {
		if err != nil {
			started.stop()
		}
	}()

	if f.dir, err = os.MkdirTemp(o.Dir, "distgear-bench-"); err != nil {
		return nil, err
	}
	addrs, err := freeAddrs(6)
	if err != nil {
		return nil, err
	}

	errs := make([]error, 3)
	var wg sync.WaitGroup
	for i := range f.fleet.hubs {
		s := spec{Side: "nats", Row: sp.Row, Role: "hub", Name: fmt.Sprint("s", i), Route: addrs[i], Peers: addrs[:3], Listen: addrs[3+i]}
		s.Dir = filepath.Join(f.dir, s.Name)
		f.specs[i] = s
		wg.Go(func() { f.fleet.hubs[i], errs[i] = proc.StartSelf(s) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	f.hubSpec = sp
	f.hubSpec.Role, f.hubSpec.URL = "hub", "nats://"+strings.Join(addrs[3:], ",nats://")
	for i := range f.hubs {
		if err := f.startHub(i, o); err != nil {
			return nil, err
		}
	}

	f.conn, err = nats.Connect(f.hubSpec.URL, nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond))
	return f, err
}

func (f *foreign) startHub(i int, o options) (err error) {
	h := f.hubSpec
	h.Name = fmt.Sprint("h", i)
	f.hubs[i], err = o.programs.startChild(h)
	return err
}

func (f *foreign) stop() {
	for _, h := range f.hubs {
		if h != nil {
			h.Cmd.Process.Kill() // a graceful stop needs a server, and none may be left
			h.Stop()
		}
	}
	f.fleet.stop()
}

// awaitHealthy waits until all replicas of the stream are current and exactly one hub is the
// writer. It returns the indexes of that hub and of the server that leads the stream.
func (f *foreign) awaitHealthy() (hub, server int, err error) {
	js, err := f.conn.JetStream(nats.MaxWait(2 * time.Second))
	if err != nil {
		return 0, 0, err
	}

	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		writers := 0
		for i, h := range f.hubs {
			r, err := h.Ask("writer")
			if err != nil {
				return 0, 0, err
			}
			if r.Values["writer"] == 1 {
				hub = i
				writers++
			}
		}

		info, err := js.StreamInfo(stream)
		if err != nil || writers != 1 || info.Cluster == nil || len(info.Cluster.Replicas) != 2 || !info.Cluster.Replicas[0].Current || !info.Cluster.Replicas[1].Current {
			continue
		}
		for i, s := range f.specs {
			if s.Name == info.Cluster.Leader {
				return hub, i, nil
			}
		}
	}
	return 0, 0, errors.New("the servers are not whole, or there is no writer, for a minute")
}

// foreignTakeoverTrial kills the writer and the stream's leader in turn, sp.Count times each, and
// reports the median and the longest gap of each kind.
func foreignTakeoverTrial(sp spec, o options) (map[string]float64, error) {
	f, err := startForeign(sp, o)
	if err != nil {
		return nil, err
	}
	defer f.stop()

	var sum additions
	var gaps [2][]float64
	worst := [2]float64{}
	for k := range 2 * sp.Count {
		g, err := f.measureTakeover(sp, o, k%2 == 1, &sum)
		if err != nil {
			return nil, fmt.Errorf("take-over %d: %w", k+1, err)
		}
		gaps[k%2] = append(gaps[k%2], g)
		worst[k%2] = max(worst[k%2], g)
	}
	return map[string]float64{"hub": median(gaps[0]), "hubmax": worst[0], "server": median(gaps[1]), "servermax": worst[1], "unknown": float64(sum.unknown)}, nil
}

// measureTakeover kills the writer or, if server is set, the server that leads the stream, and
// restarts it afterwards. It returns the longest time in ms that a node got no answer.
func (f *foreign) measureTakeover(sp spec, o options, server bool, sum *additions) (gap float64, err error) {
	h, s, err := f.awaitHealthy()
	if err != nil {
		return 0, err
	}

	var st testbed
	defer st.processes.stop()
	if err := f.startNodes(sp, o, &st); err != nil {
		return 0, err
	}

	if _, err := st.askAll("go"); err != nil {
		return 0, err
	}
	time.Sleep(300 * time.Millisecond)
	before, err := st.askAll("reset")
	if err != nil {
		return 0, err
	}
	time.Sleep(200 * time.Millisecond)

	victim := f.hubs[h]
	if server {
		victim = f.fleet.hubs[s]
	}
	if err := victim.Cmd.Process.Signal(syscall.SIGKILL); err != nil {
		return 0, err
	}

	if err := st.awaitAnswers(before); err != nil {
		return 0, err
	}
	gaps, err := st.askAll("gap")
	if err != nil {
		return 0, err
	}
	for _, g := range gaps {
		gap = max(gap, g.Values["gap"])
	}

	victim.Stop()
	if server {
		f.fleet.hubs[s], err = proc.StartSelf(f.specs[s])
	} else {
		err = f.startHub(h, o)
	}
	return gap, errors.Join(err, st.checkCounter(sum))
}
