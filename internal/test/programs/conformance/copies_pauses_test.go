//go:build linux && (amd64 || arm64)

package conformance

// This file changes the state of testdata/copies/mended with `distgear state set`, while its copies serve.

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestPauses(t *testing.T) {
	testkit.Long(t, "it builds the command, to run hubs as processes")
	t.Parallel()
	tool := filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear")
	server := buildCopies(t, "testdata/copies/mended")

	type pauseTest struct {
		run    func(*mending)
		active string
		hubs   int
	}
	for name, test := range sampleOfMap(t, 1, map[string]pauseTest{
		"load at three copies":          {(*mending).noSectionSeesAChange, "", 1},
		"load at the active copy":       {(*mending).noSectionSeesAChange, protocol.ActiveOne, 1},
		"a lock that stays":             {(*mending).aLockThatStaysIsNamed, "", 1},
		"a lock that was held before":   {(*mending).aLockThatBecameSharedIsAwaited, "", 1},
		"waiters at a condition":        {(*mending).waitersAreWoken, "", 1},
		"goroutines that never block":   {(*mending).busyGoroutinesStopBetweenSections, "", 1},
		"a turn that never ends":        {(*mending).anEndlessTurnIsNamed, protocol.ActiveOne, 1},
		"a frozen copy":                 {(*mending).aFrozenCopyIsOutlasted, "", 1},
		"a copy dies":                   {(*mending).aCopyDiesInThePause, "", 1},
		"the active copy dies":          {(*mending).aCopyDiesInThePause, protocol.ActiveOne, 1},
		"the only hub dies":             {(*mending).theWriterDiesInThePause, "", 1},
		"the writer of three hubs dies": {(*mending).theWriterDiesInThePause, "", 3},
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := &mending{t: t, tool: tool, hubs: startHubProcesses(t, tool, test.hubs), server: server}
			m.server.sharing.Active = test.active
			m.server = m.server.withStateAt(relay.Config{
				Hub: strings.Join(m.hubs.addresses, ","), Name: "shop", Build: "one", TTL: testkit.TTL,
			})
			test.run(m)
		})
	}
}

// A mending is a state with its hubs, and its operator.
type mending struct {
	t      *testing.T
	tool   string
	hubs   *hubProcesses
	server copiedServer
}

// startCopies returns once the copies that can serve do so.
func (m *mending) startCopies(n int) (serving []*runningCopy) {
	for i := range n {
		if c := m.server.start(m.t); i == 0 || !m.server.sharing.HasOneActive() {
			c.expect(m.t, "add", "ok")
			serving = append(serving, c)
		}
	}
	return serving
}

// try runs a command of `distgear state`, and returns its output if it fails.
func (m *mending) try(verb string, args ...string) (refusal string) {
	cmd := exec.CommandContext(m.t.Context(), m.tool, append([]string{"state", verb, "--gateway", "http://" + m.hubs.gateways[m.hubs.writer()], "shop"}, args...)...)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Sprintf("%v: %s", err, output)
	}
	return ""
}

func (m *mending) change(verb string, args ...string) {
	m.t.Helper()
	if refusal := m.try(verb, args...); refusal != "" {
		m.t.Fatalf("state %s %q: %s", verb, args, refusal)
	}
}

func (m *mending) expectRefusal(refusal string, parts ...string) {
	m.t.Helper()
	for _, part := range parts {
		if !strings.Contains(refusal, part) {
			m.t.Fatalf("the refusal %q lacks %q", refusal, part)
		}
	}
}

// underLoad calls work while four clients of each copy send some commands.
func (m *mending) underLoad(copies []*runningCopy, commands []string, work func()) {
	var finished atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer finished.Store(true)

	for i := range 4 * len(copies) {
		client, random := copies[i%len(copies)].dial(m.t), rand.New(rand.NewPCG(testkit.Seed(m.t), uint64(i)))
		running.Go(func() {
			for !finished.Load() {
				if answer := client.ask(commands[random.IntN(len(commands))]); answer == "EOF" || strings.Contains(answer, "tcp") {
					m.t.Errorf("a client has got %q", answer)
					return
				}
			}
		})
	}
	work()
}

// The server exits if a section or a turn sees a change, and one that had read the old value would write it back.
func (m *mending) noSectionSeesAChange() {
	copies := m.startCopies(3)
	commands := []string{"read 1", "read 1", "read 2", "write", "errand", "handoff", "add", "visits", "flag", "order"}

	// Each change has the command that shows it, and the number of the field in its answer.
	type change struct {
		path, format, command string
		field                 int
	}
	changes := []change{
		{"main.shop.price.Mark", "%d", "read 1", 0},
		{`main.shop.small["a"]`, "%d", "read 1", 1},
		{`main.shop.accounts["1"].record.Mark`, "%d", "read 1", 2},
		{`main.shop.accounts["2"]`, `{"record": {"Mark": %d}}`, "read 2", 2},
		{"main.shop.hits", "", "hits", 0},
		{"main.shop.visits", "", "visits", 0},
		{`main.shop.flags["a"]`, "%d", "flag", 0},
	}
	if m.server.sharing.HasOneActive() {
		commands = append(commands, "turn", "turn", "turn")
		changes = append(changes, change{"main.shop.score.Mark", "%d", "turn", 0}, change{`main.shop.rooms["a"]`, "%d", "turn", 1})
	}

	m.underLoad(copies, commands, func() {
		expect := func(c change, want int) {
			for _, at := range copies {
				if answer := at.ask(c.command); strings.Fields(answer + " - -")[c.field] != strconv.Itoa(want) {
					m.t.Fatalf("after %s has become %d, a copy answers %q with %q", c.path, want, c.command, answer)
				}
			}
		}

		for mark := 1; mark <= testkit.Sized(len(changes), 300); mark++ {
			c := changes[mark%len(changes)]
			value := strconv.Itoa(mark << 32)
			if c.format != "" {
				value = fmt.Sprintf(c.format, mark)
			}
			if c.command == "read 2" {
				m.change("delete", c.path)
				expect(c, -1)
			}
			m.change("set", c.path, value)
			expect(c, mark)
		}
	})
}

func (m *mending) aLockThatStaysIsNamed() {
	copies := m.startCopies(2)
	copies[0].expect(m.t, "lead", "ok")
	copies[1].send("lead") // it waits for the token for ever

	m.expectRefusal(m.try("set", "main.shop.price.Mark", "1"), "is unchanged", "copy 2 (", ", process ", "holds main.store.leaderMu", "main.lead.func1 (main.go:", `--despite "main.store.leaderMu"`)
	copies[0].expect(m.t, "write", "0")

	m.underLoad(copies, []string{"read 1", "write"}, func() {
		m.change("set", "--despite", "main.store.leaderMu", "main.shop.price.Mark", "2")
	})
	copies[0].expect(m.t, "write", "2")
}

func (m *mending) aLockThatBecameSharedIsAwaited() {
	const path = "main.shop.accounts[new].record.Mark"

	c := m.startCopies(1)[0]
	c.expect(m.t, "open", "holding")
	m.expectRefusal(m.try("set", path, "1"), "is unchanged", "main.account.mu stays locked")
	c.expect(m.t, "", "ok")

	m.change("set", path, "2")
	c.expect(m.t, "read new", "0 0 2")
}

func (m *mending) waitersAreWoken() {
	copies := m.startCopies(2)
	for _, c := range copies {
		c.expect(m.t, "await", "waiting")
	}

	m.change("set", "main.shop.quota", "7")
	for _, c := range copies {
		if answer := c.answer(); answer != "7" {
			m.t.Errorf("a waiter answers %q", answer)
		}
		c.expect(m.t, "order", "ok")
	}
}

func (m *mending) busyGoroutinesStopBetweenSections() {
	c := m.startCopies(1)[0]
	c.expect(m.t, "sweep", "ok")
	c.expect(m.t, "spin", "ok")
	c.expect(m.t, "churn", "ok")
	for mark := range testkit.Sized(3, 30) {
		m.change("set", "main.shop.price.Mark", strconv.Itoa(mark+1))
		c.expect(m.t, "write", strconv.Itoa(mark+1))
	}
}

func (m *mending) anEndlessTurnIsNamed() {
	c := m.startCopies(1)[0]
	c.expect(m.t, "spin", "ok")
	m.expectRefusal(m.try("set", "main.shop.score.Mark", "1"), "is unchanged", "does not block", `--despite "main.spin"`)
	c.expect(m.t, "turn", "0 0")

	m.change("set", "--despite", "main.spin", "main.shop.score.Mark", "2")
	c.expect(m.t, "turn", "2 0")
}

// A frozen copy may still answer a client from its memory, so the change has to wait for its loss.
func (m *mending) aFrozenCopyIsOutlasted() {
	copies := m.startCopies(2)
	stopAllThreads(copies[1].process)
	testkit.Eventually(m.t, "the change", func() bool { return m.try("set", "main.shop.price.Mark", "1") == "" })
	copies[0].expect(m.t, "write", "1")

	_ = copies[1].process.Signal(syscall.SIGCONT) // its launcher has killed it
	if answer := copies[1].ask("read 1"); strings.HasPrefix(answer, "0 ") {
		m.t.Errorf("the frozen copy answers %q", answer)
	}
}

// beginPause returns while a copy keeps a change waiting. The channel gets the result of try.
func (m *mending) beginPause(c *runningCopy) <-chan string {
	c.expect(m.t, "linger", "holding")
	result := make(chan string, 1) // the test may have failed before it receives
	go func() { result <- m.try("set", "main.shop.price.Mark", "1") }()
	if answer := c.answer(); answer != "pausing" {
		m.t.Fatalf("the copy says %q", answer)
	}
	return result
}

func (m *mending) aCopyDiesInThePause() {
	dying, other := m.startCopies(1)[0], m.server.start(m.t)
	result := m.beginPause(dying)
	dying.kill(m.t)

	if refusal := testkit.Receive(m.t, "the end of the change", result); refusal != "" {
		m.t.Fatal(refusal)
	}

	// A standby has forwarded its first connection to the copy that died.
	var answer string
	testkit.Eventually(m.t, "an answer of the other copy", func() bool {
		answer = other.dial(m.t).ask("write")
		return len(answer) == 1
	})
	if answer != "1" {
		m.t.Errorf("the other copy has the mark %s", answer)
	}
}

// No hub is left to end the pause, or to make the change.
func (m *mending) theWriterDiesInThePause() {
	copies := m.startCopies(2)
	writer := m.hubs.writer()
	result := m.beginPause(copies[0])
	m.hubs.kill(writer)
	if testkit.Receive(m.t, "the end of the change", result) == "" {
		m.t.Fatal("the change was made while a lock was held")
	}

	m.hubs.start(writer)
	m.hubs.awaitReady()
	copies[0].expect(m.t, "", "0")
	copies[1].expect(m.t, "write", "0")

	m.change("set", "main.shop.price.Mark", "2")
	for _, c := range copies {
		c.expect(m.t, "write", "2")
	}
}
