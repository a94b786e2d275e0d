//go:build linux && (amd64 || arm64)

package conformance

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The default outlasts every timeout between a copy and its hub. The longest is the leap of the clock after which
// a hub suspects a restore.
var outage = flag.Duration("outage", 11*time.Second, "for how long TestCopies_Outages freezes hubs")

// outageLease is short enough to run out in a test, and long enough for a busy machine.
const outageLease = 3 * testkit.ShortTTL

// TestCopies_Outages takes the hubs away from the copies of TestCopies_Chaos, for longer than their lease. A copy
// that exits fails the test, and so does a history that is not linearizable.
func TestCopies_Outages(t *testing.T) {
	testkit.Long(t, "it waits for leases to expire")
	t.Parallel()
	tool, bank := buildBank(t)

	for _, hubs := range sampleNamed(t, 1, []int{1, 3}, nameOfHubCount) {
		t.Run(nameOfHubCount(hubs), func(t *testing.T) {
			t.Parallel()
			c := newChaos(t, startHubProcesses(t, tool, hubs), bank, outageLease)
			during := func(outage func()) func() { return func() { c.runRound(0, outage) } }
			outages := []func(){during(c.freezeHubs), during(c.killHubs), c.restoreHubs}
			if hubs > 1 {
				outages = slices.Insert(outages, 0, during(c.deposeWriter))
			}
			for _, play := range outages {
				play()
			}
		})
	}

	t.Run("the end of patience", func(t *testing.T) {
		t.Parallel()
		patienceEnds(t, startHubProcesses(t, tool, 1), bank)
	})
}

// deposeWriter freezes the writer for so long that it suspects a restore when it wakes.
func (c *chaos) deposeWriter() {
	writer := c.hubs.running[c.hubs.writer()]
	writer.signal(writer.pid, syscall.SIGSTOP)
	testkit.Elapse(*outage)
	c.awaitAnswers(20)
	writer.signal(writer.pid, syscall.SIGCONT)

	if c.awaitRecovery(); strings.Contains(writer.stderr.String(), "was restored") {
		c.t.Error("the deposed hub has taken itself for restored")
	}
}

func (c *chaos) freezeHubs() {
	signal := func(s syscall.Signal) {
		for _, hub := range c.hubs.running {
			hub.signal(hub.pid, s)
		}
	}

	began := time.Now()
	signal(syscall.SIGSTOP)
	c.awaitStandstill()
	testkit.Elapse(*outage - time.Since(began))
	signal(syscall.SIGCONT)
	c.awaitReadyCopies()
}

func (c *chaos) killHubs() {
	c.hubs.killAll()
	c.awaitStandstill()
	c.hubs.startAll()
	c.awaitReadyCopies()
}

// restoreHubs sets the hubs back while the copies wait for them with newer values. It ends the steady copies.
func (c *chaos) restoreHubs() {
	c.hubs.killAll()
	saved, backups := c.history.start, c.hubs.copyDirectories()
	c.hubs.startAll()

	// Each copy then has the right to read the quiet accounts, and needs no message to answer for them.
	read := bankRequest{accounts: []int{busyAccounts, busyAccounts + 1}}
	c.completeAt(c.steady[0], c.own.newTransfer(busyAccounts, busyAccounts+1))
	for _, at := range c.steady {
		c.completeAt(at, read)
	}
	must(c.t, c.history.check())

	c.hubs.killAll()
	c.awaitStandstill()
	var readers []*bankClient
	for _, at := range c.steady {
		at.mayExit.Store(true)
		reader := &bankClient{t: c.t, history: &c.history}
		if !reader.connect(at.address) {
			c.t.Fatal("a waiting copy refuses connections")
		}
		c.t.Cleanup(reader.disconnect)
		reader.link.send(read.String())
		readers = append(readers, reader)
	}

	c.hubs.useDirectories(backups)
	c.hubs.startAll()
	for i, at := range c.steady {
		if readers[i].receive(read, 0) {
			c.t.Error("a copy has answered from a state that the restore has removed")
		}
		at.expectExit(protocol.ExitFatal, "restored from a backup")
	}

	c.history.start = saved
	c.startSteady(0, 1, 2)
	c.runRound(0, func() {})
}

// awaitStandstill waits until the server of each steady copy is stopped, and expects its probe to say why.
func (c *chaos) awaitStandstill() {
	for i, b := range c.steady {
		b.awaitStandstill()
		if status, text := probe(c.probes[i]); status != http.StatusServiceUnavailable || !strings.Contains(text, "waits for its hub") {
			c.t.Errorf("the probe of a waiting copy answers %d %s", status, text)
		}
	}
}

func (c *chaos) awaitReadyCopies() {
	c.awaitRecovery()
	for i, b := range c.steady {
		b.stderr.await(c.t, "this copy continues")
		testkit.Eventually(c.t, "a copy is ready", func() bool { status, _ := probe(c.probes[i]); return status == http.StatusOK })
	}
}

func (b *bankCopy) awaitStandstill() {
	awaitStop(b.t, b.server)
	b.stderr.await(b.t, "this copy pauses and waits")
}

// probe asks a copy whether it is ready. The status is 0 if the request fails.
func probe(address string) (status int, text string) {
	client := &http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + "/readyz")
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(response.Body) // a cut text fails the caller's comparison
	return response.StatusCode, string(body)
}

// patienceEnds has three copies lose their hub for good. The test's patience is shorter than their default.
func patienceEnds(t *testing.T, hubs *hubProcesses, bank string) {
	start := func(variables ...string) *bankCopy {
		addresses := testkit.FreeAddrs(t, 2)
		env := slices.Concat(variables, []string{"DISTGEAR_HUB=" + hubs.addresses[0], fmt.Sprint("DISTGEAR_LEASE=", outageLease), "DISTGEAR_PROBE=" + addresses[1]})
		b := &bankCopy{groupProcess: startGroup(t, true, env, bank, addresses[0])}
		if !b.awaitListening() {
			t.Fatalf("a copy did not start: %s", &b.stderr)
		}
		testkit.Eventually(t, "a copy is ready", func() bool { status, _ := probe(addresses[1]); return status == http.StatusOK })
		return b
	}
	impatient, brief, terminated := start("DISTGEAR_PATIENCE=0"), start("DISTGEAR_PATIENCE=2s"), start()
	hubs.killAll()

	if impatient.expectExit(protocol.ExitFatal, "lost contact with the hub"); strings.Contains(impatient.stderr.String(), "waits") {
		t.Errorf("a copy without patience has waited: %s", &impatient.stderr)
	}
	brief.expectExit(protocol.ExitFatal, "2s of patience have passed")

	terminated.awaitStandstill()
	terminated.signal(terminated.pid, syscall.SIGTERM)
	terminated.expectExit(protocol.ExitFatal, "lost contact with the hub")
}
