package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/cloud"
	"github.com/distgear/distgear/bench/proc"
)

const exampleShop = "../examples/unchanged/shop"

// buildShop builds the shop of a side, once.
func (p *programs) buildShop(side string) (string, error) {
	if side == "redis" {
		return p.build("redisshop")
	}
	return p.buildShopRelease(side, "shop-"+side, "", nil)
}

// buildNextShop builds a release of the shop whose sessions have two more fields, ahead of the old ones.
func (p *programs) buildNextShop() (string, error) {
	return p.buildShopRelease("distgear", "shop-next", "", map[string]string{
		"type session struct {\n":                 "additions int\nprofile []byte\n",
		"cart[r.PathValue(\"product\")]++\n":      "customer.additions++\n",
		"(\"POST /session\", srv.startSession)\n": "srv.addRoutes()\n",
	})
}

// buildShopRelease builds the example in a module of its own, once. Each value of insertions is put behind its
// key in the source. With insertions, the module also has the files of testdata/shop.
func (p *programs) buildShopRelease(side, name, moreSettings string, insertions map[string]string) (string, error) {
	tool, err := p.buildTool(side)
	if err != nil {
		return "", err
	}
	source, err := os.ReadFile(filepath.Join(exampleShop, "main.go"))
	if err != nil {
		return "", err
	}
	settings, err := os.ReadFile(filepath.Join(exampleShop, "distgear.yaml"))
	if err != nil {
		return "", err
	}

	text := string(source)
	for place, lines := range insertions {
		if strings.Count(text, place) != 1 {
			return "", fmt.Errorf("%s/main.go should have %q once", exampleShop, place)
		}
		text = strings.Replace(text, place, place+lines, 1)
	}

	dir := filepath.Join(p.dir, "shop")
	defer os.RemoveAll(dir)
	err = errors.Join(
		os.CopyFS(dir, os.DirFS(exampleShop)),
		os.WriteFile(filepath.Join(dir, "main.go"), []byte(text), 0o644),
		os.WriteFile(filepath.Join(dir, "distgear.yaml"), append(settings, moreSettings...), 0o644),
		os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module shop\n\ngo 1.26\n"), 0o644),
	)
	if err == nil && insertions != nil {
		err = os.CopyFS(dir, os.DirFS("testdata/shop"))
	}
	if err != nil {
		return "", err
	}
	return p.buildOnce(tool, dir, ".", name)
}

// A shopSite is the servers of one side, and their store: a hub or Redis, which syncs each write to disk.
type shopSite struct {
	side, dir string
	storage   testbed     // the hubs or Redis; empty for plain Go
	store     *proc.Child // the only hub, or Redis; nil for plain Go and for three hubs
	storeURL  string
	three     bool // the store has three servers
	servers   []*shopServer

	mu      sync.Mutex
	clients []*shopClient
}

type shopServer struct {
	cmd     *exec.Cmd
	address string
	client  *shopClient
}

// withShopSite returns a trial that calls measure with a site that has no server yet.
func withShopSite(measure func(*shopSite, spec, options) (map[string]float64, error)) func(spec, options) (map[string]float64, error) {
	return func(sp spec, o options) (_ map[string]float64, err error) {
		s := &shopSite{side: sp.Side, three: sp.Three}
		if s.dir, err = os.MkdirTemp(o.Dir, "distgear-bench-"); err != nil {
			return nil, err
		}
		defer s.stop()

		if sp.Side != "go" {
			s.storage.dir = s.dir
			s.storeURL, err = s.storage.startServers(spec{Side: sp.Side, Row: sp.Row, Three: sp.Three, Profile: sp.Profile}, o, true)
			if err != nil {
				return nil, err
			}
			s.store = s.storage.hub
		}
		return measure(s, sp, o)
	}
}

func (s *shopSite) stop() {
	for _, c := range s.clients {
		c.Close()
	}
	for _, server := range s.servers {
		server.stop()
	}
	s.storage.stop()
	os.RemoveAll(s.dir)
}

// dial returns a connection that ends with the site. It is safe for concurrent use.
func (s *shopSite) dial(server *shopServer) (*shopClient, error) {
	c, err := dialShop(server.address)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.clients = append(s.clients, c)
	}
	return c, err
}

// startServer returns when the new server listens. A copy may not have joined by then.
func (s *shopSite) startServer(bin string, env ...string) (*shopServer, error) {
	addresses, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}

	// Only the way to the store is slow in the rows of cloudRows, not the way from the client.
	address := strings.Replace(addresses[0], "127.0.0.1", cloud.Nearby, 1)

	cmd := exec.Command(bin, address)
	cmd.Env, cmd.Stderr = append(proc.CleanEnv(), env...), os.Stderr
	switch s.side {
	case "distgear":
		cmd.Env = append(cmd.Env, "DISTGEAR_HUB="+s.storeURL)
	case "redis":
		cmd.Args = append(cmd.Args, s.storeURL)
		if s.three {
			cmd.Args = append(cmd.Args, "replicated")
		}
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	server := &shopServer{cmd: cmd, address: address}
	s.servers = append(s.servers, server)

	for end := time.Now().Add(shopTimeout); ; time.Sleep(2 * time.Millisecond) {
		if server.client, err = s.dial(server); err == nil || time.Now().After(end) {
			return server, err
		}
	}
}

// startShops starts n servers of the side's shop.
func (s *shopSite) startShops(o options, n int) error {
	bin, err := o.programs.buildShop(s.side)
	for i := 0; i < n && err == nil; i++ {
		_, err = s.startServer(bin)
	}
	return err
}

// stop ends the server, unless it has ended.
func (s *shopServer) stop() {
	s.cmd.Process.Signal(syscall.SIGTERM)
	s.cmd.Wait()
}

// cpuSeconds returns the CPU time so far of the servers and of the store, with all their processes.
func (s *shopSite) cpuSeconds() (servers, store float64) {
	for _, server := range s.servers {
		servers += sumOverProcesses(strconv.Itoa(server.cmd.Process.Pid), cpuSeconds)
	}
	if s.store != nil {
		store = sumOverProcesses(strconv.Itoa(s.store.Cmd.Process.Pid), cpuSeconds)
	}
	return servers, store
}

// sumOverProcesses adds up a figure of a process and of all its descendants.
func sumOverProcesses(pid string, figure func(pid string) float64) float64 {
	sum := figure(pid)
	for _, children := range threadFiles(pid, "children") {
		for child := range strings.FieldsSeq(children) {
			sum += sumOverProcesses(child, figure)
		}
	}
	return sum
}

// peakMiB returns the sum of the largest resident sets that a command's processes have had.
func peakMiB(cmd *exec.Cmd) float64 {
	return sumOverProcesses(strconv.Itoa(cmd.Process.Pid), func(pid string) float64 {
		kib, _ := strconv.ParseFloat(strings.TrimSuffix(readField("/proc/"+pid+"/status", "VmHWM"), " kB"), 64)
		return kib / 1024
	})
}
