//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// A site stands in for three machines. Each has a folder for its root, and free ports of loopback
// for the standard ones.
type site struct {
	t       *testing.T
	program string
	certs   string
	hosts   [3]host
}

type host struct {
	name, root string
	addresses  map[string]string // by standard port
	args, env  []string          // as in deploy; see localize
	ready      []string          // a command
}

func newSite(t *testing.T, names ...string) *site {
	s := &site{t: t, program: filepath.Join(t.TempDir(), "distgear"), certs: t.TempDir()}
	run(t, root, nil, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", s.program, "./cmd/distgear")
	run(t, root, nil, s.program, "certs", s.certs, "--hub", strings.Join(names, ","), "--node", "admin,app,worker,home,shop,wall,backup")

	for i, name := range names {
		free := testkit.FreeAddrs(t, 3)
		s.hosts[i] = host{name: name, root: t.TempDir(), addresses: map[string]string{"4222": free[0], "6222": free[1], "8422": free[2]}}
	}
	return s
}

// localize replaces the paths and addresses in the arguments or variables of a host.
func (s *site) localize(h *host, words []string) []string {
	paths := strings.NewReplacer("/usr/local/bin/distgear", s.program, "/etc/", h.root+"/etc/", "/var/", h.root+"/var/")
	text := regexp.MustCompile(`[\w.-]*:\d+`).ReplaceAllStringFunc(strings.Join(words, "\n"), func(address string) string {
		name, port, _ := strings.Cut(address, ":")
		if name == "" || name == "localhost" {
			name = h.name
		}
		i := slices.IndexFunc(s.hosts[:], func(h host) bool { return h.name == name && h.addresses[port] != "" })
		if i < 0 {
			s.t.Fatalf("no hub has the address %s", address)
		}
		return s.hosts[i].addresses[port]
	})
	return strings.Split(paths.Replace(text), "\n")
}

func (s *site) installCertificates(h *host, name, dir string) {
	must(s.t, os.CopyFS(h.root+dir, os.DirFS(filepath.Join(s.certs, name))))
}

func (s *site) installRights(h *host, dir string) {
	writeFile(s.t, h.root+dir+"/rights.yaml", readFile(s.t, root, "deploy/rights.yaml"))
}

func (s *site) startHub(h *host) *process {
	return start(s.t, h.name, s.localize(h, h.env), s.localize(h, h.args)...)
}

func (s *site) awaitReady(h *host) {
	await(s.t, func() error {
		_, err := output(s.t.Context(), h.root, s.localize(h, h.env), s.localize(h, h.ready)...)
		return err
	})
}

// checkCluster starts the hubs, signs in with the certificates, and replaces each hub by one with
// an empty disk. Only the readiness command keeps that from losing the data.
func (s *site) checkCluster(dataDir string) {
	t := s.t
	var hubs [3]*process
	var urls []string
	for i := range hubs {
		hubs[i] = s.startHub(&s.hosts[i])
		urls = append(urls, "nats://"+s.hosts[i].addresses["4222"])
	}
	for i := range hubs {
		s.awaitReady(&s.hosts[i])
	}
	run(t, root, nil, s.program, "nodes", "--tls", filepath.Join(s.certs, "admin"), "--gateway", "https://"+s.hosts[0].addresses["8422"])

	increment := func() int64 {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		n, err := distgear.Join(ctx, distgear.Config{Name: "app-1", Hub: strings.Join(urls, ","), TLS: filepath.Join(s.certs, "app"), Logger: slog.New(slog.DiscardHandler)})
		must(t, err)
		defer n.Leave(ctx)
		value, err := shared.NewCounter(n, "counter").Add(ctx, 1)
		must(t, err)
		return value
	}

	increment()
	for i := range hubs {
		h := &s.hosts[i]
		hubs[i].stop(t)
		must(t, os.Rename(h.root+dataDir, h.root+"/lost"))
		s.awaitReady(&s.hosts[(i+1)%3])
		hubs[i] = s.startHub(h)
		s.awaitReady(h)
	}
	if got := increment(); got != 2 {
		t.Errorf("the counter is %d after two increments", got)
	}
}

// readPairs returns the lines of a file in deploy that begin with a key and the separator.
func readPairs(t *testing.T, name, separator string) map[string]string {
	pairs := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(\w+)`+separator+`(.*)`).FindAllStringSubmatch(string(readFile(t, root, "deploy", name)), -1) {
		pairs[m[1]] = m[2]
	}
	return pairs
}

// imageCommand returns the command of an instruction of the Dockerfile.
func imageCommand(t *testing.T, instruction string) (command []string) {
	_, list, _ := strings.Cut(readPairs(t, "Dockerfile", " ")[instruction], "[")
	must(t, json.Unmarshal([]byte("["+list), &command))
	return command
}

func TestImage_Runs(t *testing.T) {
	testkit.InStep(t, "ship", "it builds the command and runs a deployment")
	t.Parallel()
	s := newSite(t, "container")
	h := &s.hosts[0]
	h.args = slices.Concat(imageCommand(t, "ENTRYPOINT"), imageCommand(t, "CMD"))
	h.env = []string{"DISTGEAR_TOKEN=" + token, "DISTGEAR_GATEWAY=localhost:8422"}
	h.ready = imageCommand(t, "HEALTHCHECK")

	hub := s.startHub(h)
	s.awaitReady(h)
	hub.stop(t)
	readFile(t, h.root, readPairs(t, "Dockerfile", " ")["VOLUME"], "distgear.lock")
}

func TestSystemd_Runs(t *testing.T) {
	testkit.InStep(t, "ship", "it builds the command and runs a deployment")
	t.Parallel()
	s := newSite(t, "h1.example", "h2.example", "h3.example")
	unit, env := readPairs(t, "systemd/distgear-hub.service", "="), readPairs(t, "systemd/hub.env", "=")

	for i := range s.hosts {
		h := &s.hosts[i]
		maps.Copy(env, map[string]string{"DISTGEAR_NAME": fmt.Sprint("h", i+1), "DISTGEAR_TOKEN": token})
		for name, value := range env {
			h.env = append(h.env, name+"="+value)
		}
		h.args = strings.Fields(unit["ExecStart"])
		h.ready = []string{h.args[0], "ready", "--gateway=localhost:8422"}
		s.installCertificates(h, "hub", "/etc/distgear/tls")
		s.installRights(h, "/etc/distgear")
	}
	s.checkCluster("/var/lib/" + unit["StateDirectory"])

	unit, env = readPairs(t, "systemd/distgear-worker.service", "="), readPairs(t, "systemd/worker.env", "=")
	worker := &host{name: "worker", root: t.TempDir()}
	worker.args = strings.Fields(strings.NewReplacer("${RUNS}", env["RUNS"], "%H", "w1").Replace(unit["ExecStart"]))
	for name, value := range env {
		worker.env = append(worker.env, name+"="+value)
	}
	s.installCertificates(worker, "worker", env["DISTGEAR_TLS"])
	if !slices.Contains(worker.args, "/var/cache/"+unit["CacheDirectory"]) {
		t.Errorf("the worker can write only to its CacheDirectory, which %v does not name", worker.args)
	}

	home := &host{root: t.TempDir(), env: []string{"DISTGEAR_HUB=" + env["DISTGEAR_HUB"], "DISTGEAR_TLS=/etc/tls", "DISTGEAR_RUN=app", "DISTGEAR_WORKERS=1"}}
	s.installCertificates(home, "home", "/etc/tls")
	s.checkWorkers(home, worker)
	s.checkUnitOfBackup(t)
	s.checkUnitOfCopy(t)
	s.checkUnitOfActiveCopy(t)
}

func TestSystemd_Valid(t *testing.T) {
	testkit.InStep(t, "ship", "it needs systemd-analyze")
	for _, name := range []string{"distgear-hub.service", "distgear-worker.service", "distgear-copy.service", "distgear-backup.service"} {
		unit := filepath.Join(t.TempDir(), name)
		writeFile(t, unit, regexp.MustCompile(`/usr/local/bin/\w+`).ReplaceAll(readFile(t, root, "deploy/systemd", name), []byte("/bin/true")))
		if name == "distgear-copy.service" {
			writeFile(t, unit+".d/active.conf", bytes.ReplaceAll(readFile(t, root, "deploy/systemd/active.conf"), []byte("/usr/local/bin/wall"), []byte("/bin/true")))
		}

		// Without --recursive-errors, an unknown key is only a warning. The threshold is in tenths.
		run(t, root, nil, "systemd-analyze", "verify", "--recursive-errors=no", unit)
		run(t, root, nil, "systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
	}
}
