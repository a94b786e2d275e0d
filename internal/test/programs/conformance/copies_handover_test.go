//go:build linux && (amd64 || arm64)

package conformance

// This file moves the role between built copies, as an operator does.

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A deployment is three places for built copies with one active copy.
type deployment struct {
	t                 *testing.T
	tool, file        string
	hubs              *hubProcesses
	addresses, probes []string
	copies            [3]*groupProcess
	takesAddress      bool // as its argument
}

func newDeployment(t *testing.T, dir string) *deployment {
	d := &deployment{t: t, addresses: testkit.FreeAddrs(t, 3), probes: testkit.FreeAddrs(t, 3)}
	d.tool, d.file = buildFile(t, dir)
	d.hubs = startHubProcesses(t, d.tool, 1)
	return d
}

func (d *deployment) start(i int) {
	d.launch(i)
	d.await(i, "/readyz")
}

func (d *deployment) launch(i int, arguments ...string) {
	env, args := []string{
		"DISTGEAR_HUB=" + d.hubs.addresses[0], "DISTGEAR_STATE=test", fmt.Sprint("DISTGEAR_LEASE=", testkit.TTL), fmt.Sprint("DISTGEAR_TTL=", testkit.TTL),
		"DISTGEAR_PROBE=" + d.probes[i], fmt.Sprint("DISTGEAR_NAME=copy", i), "ADDRESS=" + d.addresses[i],
	}, []string{d.file}
	if d.takesAddress {
		args = append(args, d.addresses[i])
	}
	d.copies[i] = startGroup(d.t, false, env, append(args, arguments...)...)
}

func (d *deployment) await(i int, path string) {
	d.t.Helper()
	client := &http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	testkit.Eventually(d.t, fmt.Sprintf("copy %d answers %s", i, path), func() bool {
		response, err := client.Get("http://" + d.probes[i] + path)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

// state runs a subcommand of `distgear state`, and checks its exit code and a part of its output.
func (d *deployment) state(command string, code int, want string) {
	d.t.Helper()
	cmd := exec.CommandContext(d.t.Context(), d.tool, "state", command, "test", "--gateway", "http://"+d.hubs.gateways[0])
	if output, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(output), want) {
		d.t.Fatalf("state %s: %v, want the code %d and %q:\n%s", command, cmd.ProcessState, code, want, output)
	}
}

// askOnce sends a line on a new connection, and returns the number that answers it.
func askOnce(address, line string) (int, error) {
	conn, err := net.DialTimeout("tcp", address, testkit.Patience)
	if err != nil {
		return 0, err
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(testkit.Patience))
	_, _ = fmt.Fprintln(conn, line) // the read fails too
	answer, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(answer))
}

func TestHandover(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	d := newDeployment(t, "testdata/copies/standby")
	d.start(0)
	d.state("handover", 3, "no standby")
	d.start(1)
	d.start(2)
	d.state("list", 0, "copy0   2")

	var mu sync.Mutex
	var counts []int
	var longest time.Duration
	var broken int
	var finished atomic.Bool
	var clients sync.WaitGroup
	for _, address := range d.addresses {
		clients.Go(func() {
			for !finished.Load() {
				began := time.Now()
				n, err := askOnce(address, "add")

				// The drain hangs up on a client that a busy machine keeps from sending its request.
				mu.Lock()
				if longest = max(longest, time.Since(began)); err == nil {
					counts = append(counts, n)
				} else if broken++; errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("a client of %s: %v", address, err)
					finished.Store(true)
				}
				mu.Unlock()
			}
		})
	}
	defer clients.Wait()
	defer finished.Store(true)

	// The copy that has handed over is the one that has started last.
	active, next := 0, 2
	for range testkit.Sized(1, 4) {
		d.state("handover", 0, fmt.Sprintf("copy%d is the active copy of test now", next))
		testkit.Eventually(t, "the server starts again", func() bool {
			output := d.copies[active].stdout.String()
			return strings.LastIndex(output, d.addresses[active]) > strings.LastIndex(output, "shutdown") && strings.Contains(output, "shutdown")
		})
		d.await(active, "/readyz")
		active, next = next, active
	}
	finished.Store(true)
	clients.Wait()

	t.Logf("%d answers, and %d broken connections", len(counts), broken)
	testkit.Measured(t, "the longest request, with the drain", longest, time.Second)
	if slices.Sort(counts); len(slices.Compact(slices.Clone(counts))) != len(counts) {
		t.Error("two clients have got the same count")
	}

	for range testkit.Sized(1, 5) {
		before, err := askOnce(d.addresses[active], "add")
		must(t, err)
		began := time.Now()
		d.copies[active].kill(-d.copies[active].pid)
		after, err := askOnce(d.addresses[1], "add")
		if testkit.Measured(t, "the first answer after a kill", time.Since(began), 300*time.Millisecond); err != nil || after != before+1 {
			t.Fatalf("the count %d follows %d: %v", after, before, err)
		}

		d.start(active)
		active, next = next, active
	}
}

// The wall's own configuration of HAProxy carries its clients through a kill and a handover. The tutorial's test has a
// stand-in for HAProxy.
func TestHandover_Wall(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	dir := filepath.Join(examples, "wall")
	d, poster := newDeployment(t, dir), filepath.Join(build(t, plain, dir, "client"), "client")
	d.takesAddress = true
	for i := range d.copies {
		d.start(i)
	}

	address := d.addresses[1]
	if *haproxy != "" {
		address = d.startHAProxy(filepath.Join(dir, "haproxy.cfg"))
	}
	want := "wall 1\n"
	post := func(line string) {
		t.Helper()
		want += line + "\n"
		if got, err := exec.CommandContext(t.Context(), poster, address, line).CombinedOutput(); err != nil || string(got) != want {
			t.Fatalf("the wall is %q, want %q: %v", got, want, err)
		}
	}

	post("one")
	d.state("handover", 0, "copy2 is the active copy")
	post("two")
	d.copies[2].kill(-d.copies[2].pid)
	post("three")
}

func (d *deployment) startHAProxy(file string) (address string) {
	config, err := os.ReadFile(file)
	must(d.t, err)
	address = testkit.FreeAddrs(d.t, 1)[0]
	replacements := []string{"127.0.0.1:8080", address}
	for i, probe := range d.probes {
		_, port, _ := net.SplitHostPort(probe)
		replacements = append(replacements, fmt.Sprint("127.0.0.1:808", i+1), d.addresses[i], fmt.Sprint("port 908", i+1), "port "+port)
	}

	// A busy machine must not make it take a copy for dead.
	text := strings.NewReplacer(append(replacements, "fall 1", "fall 20")...).Replace(string(config))
	path := filepath.Join(d.t.TempDir(), "haproxy.cfg")
	must(d.t, os.WriteFile(path, []byte(text), 0o600))
	startOrdinaryServer(d.t, address, *haproxy, "-f", path)
	return address
}
