package geartest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

// Hubs configures hubs that run in child processes: a single one, or three replicas.
type Hubs struct {
	Role  string // the name of HubsRole in Main's Roles
	Count int    // 1 or 3; zero means 3
	Disk  bool   // each keeps its ledger in a directory of its own, which survives Kill

	// TTL is the time-to-live of the nodes' sessions; zero means 1 s. If a failover takes longer
	// than that, nodes are lost.
	TTL time.Duration
}

// HubProcesses are hubs that can be killed, frozen and started again. They are numbered from 0.
type HubProcesses struct {
	t    testing.TB
	spec Hubs
	cfg  []hub.Config

	mu        sync.Mutex
	processes []*Process // the most recent one of each hub
	started   []*Process // all that there have been
	frozen    []bool
}

// StartHubs starts hubs and returns when nodes can join them. They are killed when the test ends,
// after the cleanups that the test registers later. That also holds for a hub that was started again.
func StartHubs(t testing.TB, what Hubs) *HubProcesses {
	t.Helper()
	what.Count, what.TTL = cmp.Or(what.Count, 3), cmp.Or(what.TTL, fastTTL)
	h := &HubProcesses{t: t, spec: what, processes: make([]*Process, what.Count), frozen: make([]bool, what.Count)}

	addrs := FreeAddrs(t, 2*what.Count)
	dir := ""
	if what.Disk {
		dir = t.TempDir()
	}
	for i := range what.Count {
		cfg := hub.Config{Listen: addrs[i], TTL: what.TTL, Dir: hub.InMemory}
		if what.Count > 1 {
			cfg.Name, cfg.Route, cfg.Peers = fmt.Sprint("hub-", i), addrs[what.Count+i], addrs[what.Count:]
		}
		if what.Disk {
			cfg.Dir = filepath.Join(dir, fmt.Sprint("hub-", i))
		}
		h.cfg = append(h.cfg, cfg)
	}

	t.Cleanup(h.cleanup)

	// Start all hubs before waiting for any: none is ready until two of three run.
	var wg sync.WaitGroup
	for i := range what.Count {
		wg.Go(func() {
			if err := h.spawn(i); err != nil {
				t.Errorf("starting hub %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}

	for i := range h.processes {
		h.awaitReady(i)
	}
	return h
}

// FreeAddrs returns n loopback addresses that are not in use. Their ports are below the ephemeral
// range, so no outgoing connection takes one while its hub is down.
func FreeAddrs(t testing.TB, n int) (all []string) {
	t.Helper()
	return testkit.FreeAddrs(t, n)
}

func (h *HubProcesses) child(i int) Child {
	args, err := json.Marshal(h.cfg[i])
	if err != nil {
		h.t.Errorf("hub %d: %v", i, err) // a Config is plain data
	}
	return Child{Role: h.spec.Role, Args: []string{string(args)}}
}

// spawn starts hub i without waiting for it. The process gets no cleanup of its own. Cleanups run in reverse order,
// so a restarted hub would be killed before the nodes that joined earlier have left, and those may wait for it.
func (h *HubProcesses) spawn(i int) error {
	p, err := spawn(h.t, h.child(i))
	if err != nil {
		return err
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.processes[i], h.started = p, append(h.started, p)
	return nil
}

func (h *HubProcesses) cleanup() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range h.started {
		p.cleanup()
	}
}

// awaitReady waits until hub i reports that nodes can join it.
func (h *HubProcesses) awaitReady(i int) {
	h.t.Helper()
	p := h.Process(i)
	rest, ok := p.out.nextLine("ready", 2*defaultTimeout, p.done)
	if !ok {
		h.t.Fatalf("hub %d is not ready: %s", i, p.state())
	}
	p.ready = rest
}

// URLs returns the URLs of all hubs as a value for distgear.Config.Hub.
func (h *HubProcesses) URLs() string {
	var all []string
	for i := range h.cfg {
		all = append(all, h.URL(i))
	}
	return strings.Join(all, ",")
}

// URL returns the URL of hub i.
func (h *HubProcesses) URL(i int) string { return "nats://" + h.cfg[i].Listen }

// Dir returns the directory of hub i's ledger, or "" if the ledger is in memory.
func (h *HubProcesses) Dir(i int) string {
	if !h.spec.Disk {
		return ""
	}
	return h.cfg[i].Dir
}

// Process returns the most recent process of hub i.
func (h *HubProcesses) Process(i int) *Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.processes[i]
}

// Writer returns the number of the hub that writes the ledger. It waits until exactly one of the
// hubs that are not frozen does so. The test fails after 30 s.
func (h *HubProcesses) Writer() int {
	h.t.Helper()
	writer := -1
	Eventually(h.t, 0, "one hub writes", func() bool {
		n := 0
		for i := range h.cfg {
			if h.isWriter(i) {
				writer = i
				n++
			}
		}
		return n == 1
	})
	return writer
}

// isWriter asks hub i whether it is the writer. It returns false for a frozen or dead hub.
func (h *HubProcesses) isWriter(i int) bool {
	h.t.Helper()
	h.mu.Lock()
	p, frozen := h.processes[i], h.frozen[i]
	h.mu.Unlock()

	select {
	case <-p.done:
		return false
	default:
	}
	if frozen {
		return false
	}

	p.Say("writer?")
	return p.Line("writer") == "true"
}

// Kill kills hub i and its NATS server, as a crash would.
func (h *HubProcesses) Kill(i int) {
	h.t.Helper()
	h.Process(i).Kill()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frozen[i] = false
}

// Start restarts hub i after Kill, with the contents of its directory, and returns when nodes can
// join it.
func (h *HubProcesses) Start(i int) {
	h.t.Helper()
	if err := h.spawn(i); err != nil {
		h.t.Fatalf("starting hub %d again: %v", i, err)
	}
	h.awaitReady(i)
}

// Freeze suspends hub i and its NATS server with SIGSTOP.
func (h *HubProcesses) Freeze(i int) {
	h.t.Helper()
	h.Process(i).Pause()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frozen[i] = true
}

// Thaw resumes hub i after Freeze.
func (h *HubProcesses) Thaw(i int) {
	h.t.Helper()
	h.Process(i).Resume()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.frozen[i] = false
}

// HubsRole is the role for [Main] that [StartHubs] needs. It runs a hub without a node.
func HubsRole(ctx context.Context, args []string) error {
	var cfg hub.Config
	if err := json.Unmarshal([]byte(args[0]), &cfg); err != nil {
		return err
	}
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))

	h, err := hub.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer h.Close()
	Ready(h.URL())

	// Answer HubProcesses.Writer until the process exits: a read of stdin cannot be interrupted.
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			if in.Text() == "writer?" {
				fmt.Println("writer", h.Writer())
			}
		}
	}()

	select {
	case <-ctx.Done():
		return nil
	case <-h.Done():
		return h.Err()
	}
}
