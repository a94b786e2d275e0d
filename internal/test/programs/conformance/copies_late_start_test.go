//go:build linux && (amd64 || arm64)

package conformance

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const lateStartDir = "testdata/copies/latestart"

// eachMode runs a test with a new state for each value of the setting active.
func (s copiedServer) eachMode(t *testing.T, name string, test func(*testing.T, copiedServer)) {
	for _, active := range []string{"all", protocol.ActiveOne} {
		t.Run(name+"/"+active, func(t *testing.T) {
			t.Parallel()
			s := s.withNewState(t)
			s.sharing.Active = active
			test(t, s)
		})
	}
}

func (s copiedServer) withRoots(roots ...string) copiedServer {
	s.sharing.Roots = roots
	return s
}

func (c *runningCopy) wantNoReport(t *testing.T) {
	t.Helper()
	if text := c.stderr.String(); strings.Contains(text, "distgear:") {
		t.Errorf("the copy says: %s", text)
	}
}

func TestCopies_JoinAfterTheirStartUp(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, lateStartDir)
	for _, scene := range []string{"computes", "sleeps", "waits for a timer", "loads in a goroutine", "waits for a goroutine"} {
		server.withRoots("main.shop").eachMode(t, scene, func(t *testing.T, s copiedServer) { sellsInTurn(t, s, scene) })
	}
	server.eachMode(t, "makes a root", func(t *testing.T, s copiedServer) { sellsInTurn(t, s, "makes a root") })

	server.eachMode(t, "a request makes a root", func(t *testing.T, s copiedServer) {
		s = s.withVariable(protocol.EnvMustJoin + "=DISTGEAR_STATE")
		for _, want := range []string{"1", "2"} {
			c := s.start(t, "computes")
			c.expect(t, "pack", want)
			c.wantNoReport(t)
			c.kill(t)
		}
	})
}

// sellsInTurn expects that the start-up of a second copy leaves the stock alone.
func sellsInTurn(t *testing.T, s copiedServer, scene string) {
	for _, want := range []string{"9", "8"} {
		c := s.start(t, scene)
		c.expect(t, "sell", want)
		c.wantNoReport(t)
		c.kill(t)
	}
}

// startLate starts a copy, and lets its start-up continue once it has joined.
func (s copiedServer) startLate(t *testing.T, scene string) *runningCopy {
	c := s.start(t, scene)
	c.expect(t, "ping", "ok")
	must(t, c.process.Signal(syscall.SIGUSR1))
	return c
}

func (c *runningCopy) wantRemedy(t *testing.T, want string) {
	t.Helper()
	c.stderr.await(t, witness.LateStart)
	if got := witness.JoinRemedy(c.stderr.String()); got != want {
		t.Errorf("the remedy is %q, want %q", got, want)
	}
}

func TestCopies_ReportALateStartUp(t *testing.T) {
	t.Parallel()
	withNilRoot := buildCopies(t, lateStartDir)
	server := withNilRoot.withRoots("main.shop")
	for scene, remedy := range map[string]string{
		"waits for a signal":    "after main.store.load",
		"calls itself":          "after main.store.load",
		"sleeps in a goroutine": "after main.store.load",
		"calls no function":     "",
	} {
		server.eachMode(t, scene, func(t *testing.T, s copiedServer) { s.startLate(t, scene).wantRemedy(t, remedy) })
	}

	// While all copies serve, this change also ends the copy. After a client it could be that of a goroutine which owns the state.
	server.eachMode(t, "takes no lock", func(t *testing.T, s copiedServer) {
		s.spawn(t, "takes no lock").wantRemedy(t, "after main.store.loadUnlocked")
	})

	server.eachMode(t, "periodic work is no start-up", func(t *testing.T, s copiedServer) {
		c := s.start(t, "sweeps")
		first, _ := strconv.Atoi(c.ask("sweeps"))
		testkit.Eventually(t, "further sweeps", func() bool {
			count, _ := strconv.Atoi(c.ask("sweeps"))
			return count > first+40
		})
		c.wantNoReport(t)
	})

	server.eachMode(t, "a worker is no start-up", func(t *testing.T, s copiedServer) {
		s.sharing.Shared = []string{"main.store.orders"}
		c := s.start(t, "takes orders")
		for range 3 {
			c.expect(t, "order", "ok")
		}
		c.wantNoReport(t)
	})

	server.eachMode(t, "accepted", func(t *testing.T, s copiedServer) {
		s.sharing.Accept = []string{"late-start:main.main"}
		c := s.startLate(t, "calls no function")
		testkit.Eventually(t, "the late change", func() bool { return c.ask("sweeps") == "7" })
		c.expect(t, "ping", "ok")
		c.wantNoReport(t)
	})

	withNilRoot.eachMode(t, "a stored root is not replaced", func(t *testing.T, s copiedServer) {
		first := s.start(t, "computes")
		first.expect(t, "pack", "1")
		first.kill(t)

		second := s.startLate(t, "makes a root late")
		second.awaitExit(t, protocol.ExitFatal)
		second.wantRemedy(t, "after main.makeBasket")
		s.start(t, "computes").expect(t, "pack", "2")
	})

	buildCopiesWith(t, lateStartDir, "remedy.yaml", "-tags=remedy").eachMode(t, "the remedy works", func(t *testing.T, s copiedServer) {
		s.sharing.Shutdown = protocol.ShutdownOwn
		sellsInTurn(t, s, "sleeps in a goroutine")
	})
}

func TestCopies_AreNotReadyWhileClientsWouldHang(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	source, err := os.ReadFile(filepath.Join(lateStartDir, "main.go"))
	must(t, err)

	for name, mode := range map[string]string{"own": "shutdown: own", "one": "active: one", "shared": "shutdown: shared"} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "unready-"+name)
			must(t, os.Mkdir(dir, 0o700))
			for file, text := range map[string]string{
				"go.mod": "module late\ngo 1.25\n", "main.go": string(source), "distgear.yaml": "roots: main.shop\njoin: after main.store.load\n" + mode + "\n",
			} {
				must(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
			}
			d := newDeployment(t, dir)

			// With one active copy, the second is a standby.
			for i := range 2 {
				d.launch(i, "waits before it accepts")
				c := d.copies[i]
				c.stdout.await(t, "\n")
				d.wantUnready(i)

				must(t, syscall.Kill(c.pid, syscall.SIGUSR1))
				c.stdout.await(t, "accepts")
				if name == "shared" { // a client gets a response, and may be the one that makes the copy join
					d.await(i, "/readyz")
				} else {
					d.wantUnready(i)
				}

				must(t, syscall.Kill(c.pid, syscall.SIGUSR1))
				d.await(i, "/readyz")
			}
		})
	}
}

func (d *deployment) wantUnready(i int) {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://"+d.probes[i]+"/readyz", nil)
	must(d.t, err)
	response, err := http.DefaultClient.Do(request)
	must(d.t, err)
	defer response.Body.Close()

	if response.StatusCode != http.StatusServiceUnavailable {
		d.t.Errorf("before its join, copy %d answers /readyz with %s", i, response.Status)
	}
}
