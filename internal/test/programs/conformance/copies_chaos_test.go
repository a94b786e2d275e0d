//go:build linux && (amd64 || arm64)

package conformance

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

var kills = flag.Int("kills", 0, "how many copies TestCopies_Chaos kills with each number of hubs; 0 makes it a short sample")

// killsPerRound is how many copies are killed for each other disturbance, most of which take a lease.
const killsPerRound = 20

// TestCopies_Chaos runs a file of `distgear build` at hubs with directories, while clients make transfers and
// read. Each round kills copies and makes one other disturbance. It ends with a read of all accounts, so a
// linearizable history also shows that the sum holds, and that each answered transfer has happened once.
func TestCopies_Chaos(t *testing.T) {
	testkit.Long(t, "it waits for leases to expire")
	t.Parallel()
	tool, bank := buildBank(t)

	// A copy that is cut off from three hubs may find the addresses that they advertise. With one, the cut lasts.
	few, sizes := map[int][]string{1: {"cut", "freeze"}, 3: {"kill the writer"}}, []int{1, 3}
	if *kills == 0 {
		sizes = sampleNamed(t, 1, sizes, nameOfHubCount)
	}
	for _, hubs := range sizes {
		t.Run(nameOfHubCount(hubs), func(t *testing.T) {
			t.Parallel()
			c := newChaos(t, startHubProcesses(t, tool, hubs), bank, testkit.TTL)
			disturbances := c.disturbances()
			names := few[hubs]
			rounds, each := len(names), 3
			if *kills > 0 {
				names, rounds, each = slices.Sorted(maps.Keys(disturbances)), (*kills+killsPerRound-1)/killsPerRound, killsPerRound
			}

			for round := range rounds {
				name, began := names[round%len(names)], time.Now()
				t.Logf("round %d: %s", round+1, name)
				c.runRound(each, disturbances[name])
				t.Logf("took %v; %d kills and %d answers so far", time.Since(began).Round(time.Millisecond), (round+1)*each, c.history.answered.Load())
			}
		})
	}
}

func nameOfHubCount(hubs int) string { return fmt.Sprint("hubs=", hubs) }

// buildBank returns the command distgear, and the file that it builds of testdata/copies/bank.
func buildBank(t *testing.T) (tool, bank string) { return buildFile(t, "testdata/copies/bank") }

// buildFile returns the command distgear, and the file that it builds of a folder.
func buildFile(t *testing.T, dir string) (tool, file string) {
	own := ownFolder(t, filepath.Base(dir))
	defer lockFolder(t, own).Close()

	tool, file = filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear"), filepath.Join(own, filepath.Base(dir))
	if !isBuilt(file) {
		cmd := exec.CommandContext(t.Context(), tool, "build", "-buildvcs=false", "-o", file, ".")
		cmd.Dir, cmd.Stderr = dir, t.Output()
		must(t, cmd.Run())
		built.Store(file, true)
	}
	return tool, file
}

// A chaos is three steady copies, and at times a victim. A steady copy has a long lease, and must not end
// unless it is killed. A victim has a short one, which it may also lose because the machine is busy.
//
// Only the test's goroutine calls its methods. Clients share no field but addresses and history.
type chaos struct {
	t      *testing.T
	random *rand.Rand
	bank   string
	hubs   *hubProcesses

	steady            [3]*bankCopy
	lease             time.Duration // of the steady copies
	addresses, probes []string      // of the copies; the last is the victim's

	history bankHistory
	clients []*bankClient
	own     *bankClient // of the test's goroutine
}

type bankCopy struct {
	*groupProcess

	address string
	server  int // the ID of the process that runs the user's code
}

func newChaos(t *testing.T, hubs *hubProcesses, bank string, lease time.Duration) *chaos {
	seed := testkit.Seed(t)
	c := &chaos{t: t, random: rand.New(rand.NewPCG(seed, 0)), bank: bank, hubs: hubs, lease: lease}
	c.addresses, c.probes = testkit.FreeAddrs(t, 4), testkit.FreeAddrs(t, 4)
	for id := range 9 {
		client := &bankClient{t: t, id: id, random: rand.New(rand.NewPCG(seed, uint64(id+1))), history: &c.history}
		t.Cleanup(client.disconnect)
		c.clients = append(c.clients, client)
	}
	c.own, c.clients = c.clients[0], c.clients[1:]

	c.startSteady(0, 1, 2)
	return c
}

func (c *chaos) disturbances() map[string]func() {
	return map[string]func(){
		"cut":                  c.cutVictim,
		"reset":                c.resetLinks,
		"freeze":               func() { c.freezeVictim(func(v *bankCopy) int { return -v.pid }) },
		"freeze the launcher":  func() { c.freezeVictim(func(v *bankCopy) int { return v.pid }) },
		"freeze the server":    func() { c.freezeVictim(func(v *bankCopy) int { return v.server }) },
		"freeze the writer":    c.freezeWriter,
		"kill at the start":    c.killStartingCopies,
		"kill the writer":      func() { c.killWriter(nil) },
		"kill with the writer": func() { c.killWriter(c.startVictim(c.hubs.addresses)) },
		"kill all":             c.killAll,
	}
}

func (c *chaos) runRound(kills int, disturb func()) {
	c.withLoad(func() {
		for kills > 0 {
			c.awaitAnswers(c.random.Int64N(60))
			slots := c.random.Perm(len(c.steady))[:min(kills, 1+c.random.IntN(len(c.steady)))]
			c.killSteady(slots...)
			c.startSteady(slots...)
			kills -= len(slots)
		}
		disturb()
		c.awaitAnswers(20)
	})

	var audit bankRequest
	for i := range len(bankState{}) {
		audit.accounts = append(audit.accounts, i)
	}
	for _, at := range c.steady {
		c.completeAt(at, audit)
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
	must(c.t, c.history.check())
}

// withLoad calls work while the clients send random requests, and returns when all are answered.
func (c *chaos) withLoad(work func()) {
	var finished atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer finished.Store(true)

	for _, client := range c.clients {
		anyCopy := func() string { return c.addresses[client.random.IntN(len(c.addresses))] }
		running.Go(func() {
			for !finished.Load() && !c.t.Failed() {
				client.complete(client.newRandomRequest(), anyCopy)
				if client.random.IntN(5) == 0 {
					client.disconnect() // or new copies would get no clients
				}
			}
		})
	}
	work()
}

func (c *chaos) awaitAnswers(n int64) {
	goal := c.history.answered.Load() + n
	testkit.Eventually(c.t, "further answers", func() bool { return c.history.answered.Load() >= goal || c.t.Failed() })
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (c *chaos) completeAt(at *bankCopy, r bankRequest) {
	c.own.disconnect()
	c.own.complete(r, func() string { return at.address })
}

func (c *chaos) spawn(slot int, hubs []string, lease time.Duration) *bankCopy {
	env := []string{
		"DISTGEAR_HUB=" + strings.Join(hubs, ","), fmt.Sprint("DISTGEAR_LEASE=", lease), "DISTGEAR_PROBE=" + c.probes[slot],
		fmt.Sprint("GOMAXPROCS=", 1+c.random.IntN(4)), fmt.Sprint("GOGC=", 20+c.random.IntN(100)),
	}
	return &bankCopy{groupProcess: startGroup(c.t, lease == testkit.ShortTTL, env, c.bank, c.addresses[slot]), address: c.addresses[slot]}
}

// awaitListening reports false if the copy ends instead.
func (b *bankCopy) awaitListening() bool {
	_, err := fmt.Sscan(b.awaitFirstLine(), &b.server)
	return err == nil
}

func (c *chaos) startSteady(slots ...int) {
	for _, i := range slots {
		c.steady[i] = c.spawn(i, c.hubs.addresses, c.lease)
	}
	for _, i := range slots {
		if !c.steady[i].awaitListening() {
			c.t.Fatal("a copy did not start")
		}
	}
}

// killSteady kills, of each copy, the process that the user has started, the server, or their group.
func (c *chaos) killSteady(slots ...int) {
	for _, i := range slots {
		b := c.steady[i]
		b.kill([]int{b.pid, b.server, -b.pid}[c.random.IntN(3)])
	}
}

// startVictim returns a copy that has served clients for a while.
func (c *chaos) startVictim(hubs []string) (v *bankCopy) {
	testkit.Eventually(c.t, "a copy with a short lease starts", func() bool {
		v = c.spawn(len(c.steady), hubs, testkit.ShortTTL)
		return v.awaitListening()
	})
	c.awaitAnswers(50 + c.random.Int64N(50))
	return v
}

func (c *chaos) endVictim(v *bankCopy) {
	v.kill(-v.pid)
	if text := v.stderr.String(); strings.Contains(text, "goroutine ") {
		c.t.Errorf("a copy has crashed:\n%s", text)
	}
}

// provokeStaleRead lets the victim read the quiet accounts, isolates it, changes them at another copy, and
// asks the victim again. The victim need not answer. If it does, the history has the answer.
func (c *chaos) provokeStaleRead(v *bankCopy, isolate, resume func()) {
	defer c.endVictim(v)
	reader, read := &bankClient{t: c.t, history: &c.history}, bankRequest{accounts: []int{busyAccounts, busyAccounts + 1}}
	defer reader.disconnect()
	ask := func(meanwhile func()) bool {
		called := c.history.clock.Add(1)
		reader.link.send(read.String())
		meanwhile()
		return reader.receive(read, called)
	}
	if !reader.connect(v.address) || !ask(func() {}) {
		c.t.Logf("the victim has ended early: %s", &v.stderr)
		return
	}

	isolate()
	c.completeAt(c.steady[0], c.own.newTransfer(busyAccounts, busyAccounts+1))
	if !ask(resume) {
		testkit.Receive(c.t, "the end of a copy that has lost its lease", v.exited)
	}
}

func (c *chaos) freezeVictim(target func(*bankCopy) int) {
	v := c.startVictim(c.hubs.addresses)
	c.provokeStaleRead(v, func() { v.signal(target(v), syscall.SIGSTOP) }, func() { v.signal(target(v), syscall.SIGCONT) })
}

// startVictimBehindProxies also returns a function that does something to all proxies.
func (c *chaos) startVictimBehindProxies() (*bankCopy, func(func(*geartest.Proxy))) {
	var proxies []*geartest.Proxy
	var addresses []string
	for _, hub := range c.hubs.addresses {
		p := geartest.NewProxy(c.t, hub)
		proxies, addresses = append(proxies, p), append(addresses, p.Addr())
	}

	return c.startVictim(addresses), func(do func(*geartest.Proxy)) {
		for _, p := range proxies {
			do(p)
		}
	}
}

// cutVictim holds back the victim's messages. They reach the hub after the others have taken its locks.
func (c *chaos) cutVictim() {
	v, all := c.startVictimBehindProxies()
	c.provokeStaleRead(v, func() { all((*geartest.Proxy).Cut) }, func() { all((*geartest.Proxy).Heal) })
}

// resetLinks loses the messages in transit, within the victim's lease.
func (c *chaos) resetLinks() {
	v, all := c.startVictimBehindProxies()
	defer c.endVictim(v)
	for range 5 {
		all((*geartest.Proxy).Reset)
		c.awaitAnswers(50)
	}
}

func (c *chaos) killStartingCopies() {
	for range 10 {
		v := c.spawn(len(c.steady), c.hubs.addresses, testkit.ShortTTL)
		testkit.Elapse(time.Duration(c.random.Int64N(int64(200 * time.Millisecond))))
		c.endVictim(v)
	}
}

// killWriter kills the hub that writes the ledger, and the victim if there is one.
func (c *chaos) killWriter(victim *bankCopy) {
	writer := c.hubs.writer()
	c.hubs.kill(writer)
	if victim != nil {
		c.endVictim(victim)
	}

	if len(c.hubs.addresses) > 1 {
		c.awaitAnswers(100)
	}
	c.hubs.start(writer)
	c.awaitRecovery()
}

// freezeWriter stops a hub until another has taken over, or for a moment if it is the only one.
func (c *chaos) freezeWriter() {
	writer := c.hubs.running[c.hubs.writer()]
	writer.signal(writer.pid, syscall.SIGSTOP)
	if len(c.hubs.addresses) > 1 {
		c.awaitAnswers(100)
	} else {
		testkit.Elapse(time.Second)
	}
	writer.signal(writer.pid, syscall.SIGCONT)
	c.awaitRecovery()
}

// killAll leaves nothing but the hubs' directories.
func (c *chaos) killAll() {
	c.killSteady(0, 1, 2)

	// The hubs end once the sessions are closed, which the victim's answers show. The test would otherwise
	// wait for the long leases.
	v := c.startVictim(c.hubs.addresses)
	c.hubs.killAll()
	c.endVictim(v)

	c.hubs.startAll()
	c.startSteady(0, 1, 2)
}

// awaitRecovery waits until all hubs are ready, and each steady copy has written again.
func (c *chaos) awaitRecovery() {
	c.hubs.awaitReady()
	for _, at := range c.steady {
		c.completeAt(at, c.own.newTransfer(0, 1))
	}
}
