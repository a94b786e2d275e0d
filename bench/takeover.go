package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/nats-io/nats.go"
)

// fleet is three hubs that form one cluster. One takeover goes as follows:
//
//  1. placeLeader finds the writer and moves the stream's leader to or away from its hub.
//  2. startNodes connects one node to each hub. The nodes add to one counter continuously.
//  3. The writer is killed or frozen, and awaitAnswers waits until all nodes get answers again.
//  4. reviveHub restores the hub, and checkCounter verifies that no addition was lost or repeated.
type fleet struct {
	dir   string
	specs [3]spec
	hubs  [3]*proc.Child
	conn  *nats.Conn
}

// freeAddrs reserves n loopback addresses.
func freeAddrs(n int) ([]string, error) { return proc.FreeAddresses(context.Background(), n) }

// startFleet starts three servers of sp.Side, each with a folder of its own.
func startFleet(sp spec, o options) (f *fleet, err error) {
	bin, err := o.programs.locate(sp)
	if err != nil {
		return nil, err
	}

	f = new(fleet)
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
	for i := range f.hubs {
		h := sp
		h.Role, h.Name, h.Route, h.Peers, h.Listen = "hub", fmt.Sprint("h", i), addrs[i], addrs[:3], addrs[3+i]
		h.Dir = filepath.Join(f.dir, h.Name)
		f.specs[i] = h
		wg.Go(func() { f.hubs[i], errs[i] = proc.StartProgram(bin, h) })
	}
	wg.Wait()
	return f, errors.Join(errs...)
}

// urls returns the comma-separated addresses of the servers.
func (f *fleet) urls() string {
	return f.hubs[0].Ready.URL + "," + f.hubs[1].Ready.URL + "," + f.hubs[2].Ready.URL
}

func (f *fleet) stop() {
	if f.conn != nil {
		f.conn.Close()
	}

	var wg sync.WaitGroup
	for _, h := range f.hubs {
		if h != nil {
			h.Cmd.Process.Kill() // hubs that stop gracefully together wait for each other
			wg.Go(h.Stop)
		}
	}
	wg.Wait()
	os.RemoveAll(f.dir)
}

// findWriter waits until exactly one hub is the writer, and returns its index.
func (f *fleet) findWriter() (int, error) {
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		w, n := 0, 0
		for i, h := range f.hubs {
			r, err := h.Ask("writer")
			if err != nil {
				return 0, err
			}
			if r.Values["writer"] == 1 {
				w = i
				n++
			}
		}
		if n == 1 {
			return w, nil
		}
	}
	return 0, errors.New("no hub is the writer, or several are, for 20 s")
}

// stream is the name of the log's stream.
const stream = "distgear-default"

// moveLeader moves the stream's leader to the named hub and waits until all replicas are current.
// It returns errWriterChanged if hub w is then no longer the writer.
func (f *fleet) moveLeader(w int, leader string) error {
	js, err := f.conn.JetStream(nats.MaxWait(2 * time.Second))
	if err != nil {
		return err
	}

	reason := ""
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		info, err := js.StreamInfo(stream)
		switch {
		case err != nil:
			reason = err.Error()
			continue
		case info.Cluster == nil || len(info.Cluster.Replicas) != 2:
			reason = "the stream has not three replicas"
			continue
		case !info.Cluster.Replicas[0].Current || !info.Cluster.Replicas[1].Current:
			reason = "a replica is not current"
			continue
		case info.Cluster.Leader == leader:
			now, err := f.findWriter()
			if err == nil && now != w {
				err = errWriterChanged
			}
			return err
		}

		reason = "its leader stays at " + info.Cluster.Leader
		if _, err := f.conn.Request("$JS.API.STREAM.LEADER.STEPDOWN."+stream, []byte(`{"placement":{"preferred":"`+leader+`"}}`), 2*time.Second); err != nil {
			reason = err.Error()
		}
		time.Sleep(300 * time.Millisecond)
	}
	return fmt.Errorf("the stream cannot be led by %s: %s", leader, reason)
}

var errWriterChanged = errors.New("the writer changed with the stream's leader")

// takeoverTrial causes sp.Count takeovers and reports the median and the longest gaps.
func takeoverTrial(sp spec, o options) (map[string]float64, error) {
	f, err := startFleet(sp, o)
	if err != nil {
		return nil, err
	}
	defer f.stop()
	if f.conn, err = nats.Connect(f.urls(), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond)); err != nil {
		return nil, err
	}

	var all, others []float64
	var sum additions
	for k := range sp.Count {
		a, b, err := f.measureTakeover(sp, o, &sum)
		if err != nil {
			return nil, fmt.Errorf("take-over %d: %w", k+1, err)
		}
		all, others = append(all, a), append(others, b)
	}

	worst := 0.0
	for _, v := range all {
		worst = max(worst, v)
	}
	return map[string]float64{"all": median(all), "others": median(others), "max": worst, "unknown": float64(sum.unknown)}, nil
}

// additions counts the acknowledged additions of all nodes, and those with an unknown outcome.
type additions struct{ acked, unknown uint64 }

// measureTakeover causes one takeover. It returns the longest time in ms without an answer, among
// all nodes and among the nodes at the surviving hubs.
func (f *fleet) measureTakeover(sp spec, o options, sum *additions) (all, others float64, err error) {
	w, err := f.placeLeader(sp.Row == "shared-takeover-hub")
	if err != nil {
		return 0, 0, err
	}

	var s testbed
	defer s.processes.stop()
	if err := f.startNodes(sp, o, &s); err != nil {
		return 0, 0, err
	}

	if _, err := s.askAll("go"); err != nil {
		return 0, 0, err
	}
	time.Sleep(300 * time.Millisecond)
	before, err := s.askAll("reset")
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(200 * time.Millisecond)

	sig := syscall.SIGKILL
	if sp.Row == "shared-takeover-frozen" {
		sig = syscall.SIGSTOP
	}
	if err := f.hubs[w].Cmd.Process.Signal(sig); err != nil {
		return 0, 0, err
	}

	if err := s.awaitAnswers(before); err != nil {
		return 0, 0, err
	}
	gaps, err := s.askAll("gap")
	if err != nil {
		return 0, 0, err
	}
	for i, g := range gaps {
		all = max(all, g.Values["gap"])
		if i != w {
			others = max(others, g.Values["gap"])
		}
	}

	if err := f.reviveHub(w, sig, o); err != nil {
		return 0, 0, err
	}
	return all, others, s.checkCounter(sum)
}

// startNodes starts nodes that know all hubs until one is connected to each hub. It stores those in
// s.callers, in the order of the hubs.
func (f *fleet) startNodes(sp spec, o options, s *testbed) error {
	var at [3]*proc.Child
	var urls, found []string
	for i := range f.specs {
		urls = append(urls, "nats://"+f.specs[i].Listen)
	}

	for n := 0; n < 30 && len(found) < len(at); n++ {
		c := sp
		c.Role, c.Node, c.URL = "caller", n, strings.Join(urls, ",")
		p, err := o.programs.startChild(c)
		if err != nil {
			return err
		}

		i := slices.IndexFunc(f.specs[:], func(h spec) bool { return connected(p.Cmd.Process.Pid, h.Listen) })
		if i < 0 || at[i] != nil {
			p.Stop()
			continue
		}
		at[i] = p
		s.all, found = append(s.all, p), append(found, urls[i])
	}

	if len(found) < len(at) {
		return fmt.Errorf("no node connects to each hub, only to %v", found)
	}
	s.callers = at[:]
	return nil
}

// connected reports whether a process has a TCP connection to a loopback address.
func connected(pid int, addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	n, err2 := strconv.Atoi(port)
	table, err3 := os.ReadFile("/proc/net/tcp")
	if errors.Join(err, err2, err3) != nil {
		return false
	}

	sockets := map[string]bool{} // inodes
	fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, fd := range fds {
		to, _ := os.Readlink(fd) // empty: it was closed meanwhile
		sockets[strings.TrimSuffix(strings.TrimPrefix(to, "socket:["), "]")] = true
	}

	remote := fmt.Sprintf("0100007F:%04X", n)
	for line := range strings.Lines(string(table)) {
		if w := strings.Fields(line); len(w) > 9 && w[2] == remote && w[3] == "01" && sockets[w[9]] {
			return true
		}
	}
	return false
}

// placeLeader returns the writer's index, after moving the stream's leader to the writer's hub if
// atWriter is set, and to another hub otherwise.
func (f *fleet) placeLeader(atWriter bool) (w int, err error) {
	for range 5 {
		if w, err = f.findWriter(); err != nil {
			return 0, err
		}
		leader := f.specs[w].Name
		if !atWriter {
			leader = f.specs[(w+1)%3].Name
		}
		if err = f.moveLeader(w, leader); !errors.Is(err, errWriterChanged) {
			break
		}
	}
	return w, err
}

// awaitAnswers waits until every node gets answers again, and then for another half second.
func (s *testbed) awaitAnswers(before []reply) error {
	time.Sleep(time.Second) // a gap begins at once, or not at all

	var now []reply
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		var err error
		if now, err = s.askAll("gap"); err != nil {
			return err
		}

		healthy := 0
		for i, r := range now {
			if r.Calls > before[i].Calls+50 && r.Values["silent"] < 50 {
				healthy++
			}
		}
		if healthy == len(now) {
			time.Sleep(500 * time.Millisecond)
			return nil
		}
	}
	return fmt.Errorf("no answers after 30 s: %v", now)
}

// reviveHub resumes the frozen hub, or restarts the killed one.
func (f *fleet) reviveHub(w int, sig syscall.Signal, o options) (err error) {
	if sig == syscall.SIGSTOP {
		return f.hubs[w].Cmd.Process.Signal(syscall.SIGCONT)
	}
	f.hubs[w].Stop()
	f.hubs[w], err = o.programs.startChild(f.specs[w])
	return err
}

// checkCounter stops the additions and compares the counter with the answers that the nodes got.
func (s *testbed) checkCounter(sum *additions) error {
	ends, err := s.askAll("halt")
	if err != nil {
		return err
	}
	for _, r := range ends {
		sum.acked += r.Calls
		sum.unknown += uint64(r.Values["unknown"])
	}

	v, err := s.callers[0].Ask("value")
	if err != nil {
		return err
	}
	if v.Calls < sum.acked || v.Calls > sum.acked+sum.unknown {
		return fmt.Errorf("%d additions were answered and %d are unknown, and the counter says %d", sum.acked, sum.unknown, v.Calls)
	}
	return nil
}
