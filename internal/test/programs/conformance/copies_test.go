//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCopies(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/semantics")
	for name, test := range map[string]func(*testing.T, copiedServer){
		"share":     copiesShareTheirRoots,
		"wait":      copiesWaitForEachOther,
		"read":      readsCostNoMessage,
		"sections":  unfinishedSectionsVanish,
		"unlocked":  unlockedChangesAreRefused,
		"diverging": divergingCopiesAreEnded,
		"kills":     transfersSurviveKills,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

func copiesShareTheirRoots(t *testing.T, s copiedServer) {
	s.options.Modes = []string{protocol.ModeVerify}
	a, b := s.start(t), s.start(t)
	a.expect(t, "move 30", "ok")
	b.expect(t, "read", "70 30 8")
	a.expect(t, "id", "1")
	b.expect(t, "id", "2")
	a.expect(t, "swap x", "")
	b.expect(t, "swap y", "x")
	a.expect(t, "value x", "<nil>")
	b.expect(t, "value y", "x")
	a.expect(t, "loadvalue", "y")
	a.expect(t, "cache x", "x")
	b.expect(t, "cache y", "x")
	a.expect(t, "static", "[1 3] true true true")
	b.expect(t, "static", "[1 4] true true true")
	a.expect(t, "static", "[1 5] true true true")
	for range 50 {
		a.expect(t, "visit", "ok")
		b.expect(t, "visit", "ok")
	}
	a.expect(t, "own", "true")
	b.expect(t, "own", "true")

	// The state outlives all copies, and replaces the seed data of the next.
	a.kill(t)
	b.kill(t)
	c := s.start(t)
	c.expect(t, "collect", "ok")
	c.expect(t, "read", "70 30 8")
	c.expect(t, "id", "3")
	c.expect(t, "swap z", "y")
	c.expect(t, "visit", "ok")
	c.expect(t, "visits", "101")
	c.expect(t, "own", "true")
}

func copiesWaitForEachOther(t *testing.T, s copiedServer) {
	s.options.Modes = []string{protocol.ModeVerify}
	a, b, dying := s.start(t), s.start(t), s.start(t)

	// A dead copy's waiter must not swallow the signal.
	for _, c := range []*runningCopy{dying, a} {
		c.send("take")
		c.stderr.await(t, "waiting")
	}
	dying.kill(t)
	b.expect(t, "put", "ok")
	if got := a.answer(); got != "ok" {
		t.Fatalf("take: %s", got)
	}

	a.send("work 7")
	b.expect(t, "submit", "7")
}

func readsCostNoMessage(t *testing.T, s copiedServer) {
	s.options.Env = append(os.Environ(), "GOGC=off") // a collection would send some
	copies := []*runningCopy{s.start(t), s.start(t), s.start(t)}
	framesAfterReads := func() uint64 {
		for i := range 300 {
			copies[i%len(copies)].expect(t, "read", "100 0 8")
		}
		return s.hub.Traffic().In.Frames
	}

	if before, after := framesAfterReads(), framesAfterReads(); after != before {
		t.Errorf("300 reads took %d messages", after-before)
	}
}

func unfinishedSectionsVanish(t *testing.T, s copiedServer) {
	s.options.Lease = 300 * time.Millisecond
	survivor := s.start(t)
	survivor.expect(t, "move 1", "ok")

	for _, signal := range []os.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		c := s.start(t)
		c.send("halt 30")
		c.stderr.await(t, "halted")
		c.dial(t).expect(t, "visit", "ok") // a commit while the section is open
		survivor.expect(t, "try", "false")

		began := time.Now()
		must(t, c.process.Signal(signal))
		survivor.expect(t, "read", "99 1 8")
		t.Logf("%v: the lock was free after %v", signal, time.Since(began))
	}
	survivor.expect(t, "visits", "2")

	for command, exit := range map[string]int{"panic 30": 2, "exit 30": 1} {
		c := s.start(t)
		c.send(command)
		c.awaitExit(t, exit)
		survivor.expect(t, "read", "99 1 8")
	}
}

func unlockedChangesAreRefused(t *testing.T, s copiedServer) {
	for command, field := range map[string]string{"unlocked": "a", "readlocked": "accounts"} {
		c := s.start(t)
		c.expect(t, "read", "100 0 8")
		c.send(command)
		c.awaitExit(t, protocol.ExitFatal)
		c.stderr.await(t, "main.(*server).serve (main.go:")
		c.stderr.await(t, "changes main.server."+field+", and holds no lock")
	}

	s.sharing.Unlocked = "allow"
	s.start(t).expect(t, "unlocked", "ok")
	s.start(t).expect(t, "read", "101 0 8")
}

func divergingCopiesAreEnded(t *testing.T, s copiedServer) {
	s.start(t).expect(t, "seed", "ok")
	for command, message := range map[string]string{
		"seed":     "locks a value that this copy has made at its start",
		"variable": "shares a pointer to the variable main.unshared",
		"second":   "whose field main.server.log would be zero in all other copies",
	} {
		c := s.start(t)
		c.send(command)
		c.awaitExit(t, protocol.ExitFatal)
		c.stderr.await(t, message)
	}
}

// With -runs N, the test kills N copies.
func transfersSurviveKills(t *testing.T, s copiedServer) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var asked, answered atomic.Int64
	var clients sync.WaitGroup
	startWithClients := func() *runningCopy {
		s.options.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", 1+random.IntN(4)), fmt.Sprint("GOGC=", 5+random.IntN(100)))
		c := s.start(t)
		for i := range 4 {
			client := c.dial(t)
			clients.Go(func() {
				for n := i; ; n++ {
					if asked.Add(1); client.ask("transfer "+strconv.Itoa(n)) != "ok" {
						return
					}
					answered.Add(1)
				}
			})
		}
		return c
	}

	copies := []*runningCopy{startWithClients(), startWithClients(), startWithClients()}
	var audited, answeredBefore int64
	for range max(*runs, 20) {
		goal := answered.Load() + random.Int64N(50)
		testkit.Eventually(t, "further transfers", func() bool { return answered.Load() > goal })
		i := random.IntN(len(copies))
		copies[i].kill(t)
		copies[i] = startWithClients()

		// Since the last audit, all answered transfers count but those that were under way then, also at the killed copy.
		least := max(answered.Load(), audited+answered.Load()-answeredBefore-4*int64(len(copies)+1))
		var sum int
		audit := copies[random.IntN(len(copies))].ask("audit")
		if _, err := fmt.Sscan(audit, &sum, &audited); err != nil || sum != 800 || audited < least || audited > asked.Load() {
			t.Fatalf("audit: %q, want the sum 800 and %d to %d transfers", audit, least, asked.Load())
		}
		answeredBefore = answered.Load()
	}

	for _, c := range copies {
		c.kill(t)
	}
	clients.Wait()
	t.Logf("%d transfers were answered", answered.Load())
}
