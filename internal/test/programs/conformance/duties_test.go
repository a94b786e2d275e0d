//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestInheritance(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/duties")
	server.options.Modes = []string{protocol.ModeVerify}

	type test = func(*testing.T, copiedServer)
	inBothModes := map[string]test{
		"order":     deferredCallsRunInOrder,
		"whole":     aRemovalStaysWhole,
		"ghosts":    aRegistrationLeavesNoGhost,
		"rest":      theRestOfAFunctionRuns,
		"deadlines": timersKeepTheirDeadlines,
		"stop":      anHeirStopsAndResetsTimers,
		"large":     aLargeTableOutlivesItsHeir,
		"slow":      aSlowRegistrationIsReported,
		"poison":    aKillerIsParked,
		"siblings":  manyKillersAreParkedTogether,
		"unblamed":  aSilentKillerIsParked,
		"cut":       anInterruptedRemovalIsReported,
		"captured":  aCapturedVariableNeedsNoLock,
		"webhook":   aWaitBeforeTheChangeIsRepeated,
		"defers":    aSleeperDefersOnce,
		"announced": aChangeBeforeTheSleepLosesNothing,
		"timeout":   aLaterTimerIsNotTheSleep,
		"restarted": aRestartedSleepIsReported,
		"timers":    aSleepAmongOtherTimersKeepsItsEnd,
		"handover":  aValueIsHandedOverOnce,
		"reader":    aReaderThatAnswersIsNoDeadlock,
		"queue":     aValueIsQueuedOnce,
	}
	for active, tests := range map[string]map[string]test{
		"all": {"survivor": aSurvivorInherits},
		"one": {
			"rooms": roomsGoOn, "seeds": aRoomOfTheStartUpGoesOn, "deployment": aDeploymentLeavesItsWork,
			"coroutine": aCoroutineEndsItsHold, "group": anInheritedParentLeavesItsGroup,
		},
	} {
		server := server
		server.sharing.Active = active
		for _, tests := range []map[string]test{tests, inBothModes} {
			for name, test := range tests {
				t.Run(active+"/"+name, func(t *testing.T) {
					t.Parallel()
					test(t, server.withNewState(t))
				})
			}
		}
	}
}

// withEnv returns the server with one more variable.
func (s copiedServer) withEnv(setting string) copiedServer {
	s.options.Env = append(os.Environ(), setting)
	return s
}

func (c *runningCopy) awaitAnswer(t *testing.T, line, want string) {
	t.Helper()
	testkit.Eventually(t, line+" to be "+want, func() bool { return c.ask(line) == want })
}

// killHeirs starts copies that must each die of what they inherit.
func (s copiedServer) killHeirs(t *testing.T, fault string, heirs, code int) {
	t.Helper()
	for range heirs {
		s.withEnv("FAULT="+fault).spawn(t).awaitExit(t, code)
	}
}

func deferredCallsRunInOrder(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.dial(t).expect(t, "stay a", "ok")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "notes", "[a2 a1 a0]")
	c.kill(t)

	// A client that hangs up leaves nothing to inherit.
	c = s.start(t)
	client := c.dial(t)
	client.expect(t, "stay b", "ok")
	must(t, client.conn.Close())
	c.awaitAnswer(t, "notes", "[a2 a1 a0 b2 b1 b0]")
	c.dial(t).expect(t, "stay c", "ok")
	c.kill(t)
	s.start(t).awaitAnswer(t, "notes", "[a2 a1 a0 b2 b1 b0 c2 c1 c0]")
}

func aRemovalStaysWhole(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "stayintwo", "ok")
	c.kill(t)
	s.killHeirs(t, "between", 2, 128+9)

	c = s.start(t)
	c.awaitAnswer(t, "seats", "0")
	c.expect(t, "notes", "[left]")
}

func aRegistrationLeavesNoGhost(t *testing.T, s copiedServer) {
	for _, request := range []string{"register a die", "callee b"} {
		c := s.start(t)
		c.expect(t, request, "EOF")
		c.awaitExit(t, 128+9)
	}

	c := s.start(t)
	c.dial(t).expect(t, "greet c", "ok")
	c.expect(t, "names", "[c]")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "names", "[]")
	c.expect(t, "gap d", "ok")
	c.stderr.await(t, "is reached after its goroutine has changed the state and then waited")
}

// No answer can show the registration before its hold has been given up.
func aSlowRegistrationIsReported(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.dial(t).send("register a compute")
	c.awaitAnswer(t, "names", "[a]")
	c.expect(t, "computed", "ok")
	c.stderr.await(t, "has changed the state and then waited or worked for long")
}

func theRestOfAFunctionRuns(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.dial(t).expect(t, "read a", "ok")
	c.dial(t).expect(t, "report b", "ok")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "names", "[]")
	c.awaitAnswer(t, "notes", "[b:true]")
}

func timersKeepTheirDeadlines(t *testing.T, s copiedServer) {
	c := s.start(t)
	for _, request := range []string{"timer late 1h", "sleep later 1h", "sleep b 700ms", "timer a 400ms"} {
		c.expect(t, request, "ok")
	}
	c.kill(t)

	// An heir that dies passes the timers on.
	s = s.withEnv("FAULT=slow")
	c = s.start(t)
	c.stderr.await(t, "this copy has inherited work")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "names", "[late later]")
	c.kill(t)

	c = s.start(t)
	c.stderr.await(t, "removals 0, timers 2, goroutines 0")
	if notes := c.ask("notes"); strings.Count(notes, "a") != 1 || strings.Count(notes, "b") != 1 {
		t.Errorf("the expiries are %s", notes)
	}
}

// A table of 512 timers or more stays where it is, so the next heir gets it from the first.
func aLargeTableOutlivesItsHeir(t *testing.T, s copiedServer) {
	s.options.Modes = nil // the checks take time in proportion to the timers
	c := s.start(t)
	c.expect(t, "many 1500 1h", "ok")
	c.kill(t)

	c = s.start(t)
	c.stderr.await(t, "removals 0, timers 1500, goroutines 0")
	c.expect(t, "hurry 1000 50ms", "ok")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "counts", "500 1000")
	c.kill(t)

	c = s.start(t)
	c.stderr.await(t, "removals 0, timers 500, goroutines 0")
	c.expect(t, "counts", "500 1000")
}

func anHeirStopsAndResetsTimers(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "kept a 1h", "ok")
	c.expect(t, "kept b 1h", "ok")
	c.kill(t)

	c = s.start(t)
	c.expect(t, "stop a", "true")
	c.expect(t, "stop a", "false")
	c.expect(t, "reset b 1ms", "true")
	c.awaitAnswer(t, "notes", "[b]")
	c.expect(t, "stop b", "false")
	c.expect(t, "reset a 200ms", "false")
	c.kill(t)
	s.start(t).awaitAnswer(t, "notes", "[b a]")
}

func aSurvivorInherits(t *testing.T, s copiedServer) {
	a, b, c := s.start(t), s.start(t), s.start(t)
	a.dial(t).expect(t, "stay x", "ok")
	a.expect(t, "kept stopped 1h", "ok")
	a.expect(t, "kept moved 1h", "ok")

	// The timers of a copy that lives are stopped and reset by others.
	b.expect(t, "reset stopped 1h", "true")
	c.expect(t, "stop stopped", "true")
	a.expect(t, "stop stopped", "false")
	c.expect(t, "reset moved 1ms", "true")
	b.awaitAnswer(t, "notes", "[moved]")

	a.kill(t)
	b.awaitAnswer(t, "notes", "[moved x2 x1 x0]")
	b.expect(t, "timer last 100ms", "ok")
	b.kill(t)
	c.awaitAnswer(t, "notes", "[moved x2 x1 x0 last]")
	c.expect(t, "names", "[stopped]")
}

func aKillerIsParked(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.dial(t).expect(t, "poisoned bad", "ok")
	c.dial(t).expect(t, "poisoned good", "ok")
	c.kill(t)
	s.killHeirs(t, "panic", 2, 2)
	s.killHeirs(t, "exit", 1, 1)

	for range 2 {
		c = s.withEnv("FAULT=panic").start(t)
		c.stderr.await(t, "main.stayPoisoned.defer-poison has crashed the copies that ran it, and is parked (1 in all)")
		c.awaitAnswer(t, "names", "[bad]")
		c.kill(t)
	}

	s.sharing.Dropped = []string{"main.stayPoisoned.defer-poison"}
	c = s.start(t)
	c.dial(t).expect(t, "stay a", "ok")
	c.kill(t)

	s.sharing.Dropped = nil
	c = s.start(t)
	c.stderr.await(t, "this copy has inherited work")
	if text := c.stderr.String(); strings.Contains(text, "parked") {
		t.Errorf("the copy has said %q", text)
	}
}

func manyKillersAreParkedTogether(t *testing.T, s copiedServer) {
	c := s.start(t)
	for i := range 20 {
		c.dial(t).expect(t, "poisoned bad"+strconv.Itoa(i), "ok")
	}
	c.kill(t)

	s.killHeirs(t, "exit", 9, 1)
	c = s.withEnv("FAULT=exit").start(t)
	c.stderr.await(t, "is parked (20 in all)")
	c.expect(t, "seats", "0")

	// Later work of that statement has its own chance.
	c.dial(t).expect(t, "poisoned good", "ok")
	c.kill(t)
	c = s.withEnv("FAULT=exit").start(t)
	testkit.Eventually(t, "the removal", func() bool { return !strings.Contains(c.ask("names"), "good") })
}

func aSilentKillerIsParked(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.dial(t).expect(t, "poisoned bad", "ok")
	c.kill(t)

	s.killHeirs(t, "kill", 5, 128+9)
	c = s.withEnv("FAULT=kill").start(t)
	c.stderr.await(t, "is parked (1 in all)")
	c.expect(t, "names", "[bad]")
}

func anInterruptedRemovalIsReported(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "slow a", "ok")
	c.kill(t)

	c = s.start(t)
	c.awaitAnswer(t, "notes", "[a]")
	c.kill(t)

	c = s.start(t)
	c.stderr.await(t, "a copy has ended in the middle of main.stayForSlowLeave.defer-leaveSlowly")
	c.expect(t, "notes", "[a]")
}

func (c *runningCopy) awaitTick(t *testing.T, room string) {
	t.Helper()
	before := c.ask("ticks " + room)
	testkit.Eventually(t, "a tick", func() bool { return c.ask("ticks "+room) != before })
}

func roomsGoOn(t *testing.T, s copiedServer) {
	for visits := range 3 {
		c := s.start(t)
		c.expect(t, "visit a", strconv.Itoa(visits+1))
		c.awaitTick(t, "a")
		c.kill(t)
	}
}

func aRoomOfTheStartUpGoesOn(t *testing.T, s copiedServer) {
	s = s.withEnv("LOBBY=1")
	for visits := range 3 {
		c := s.start(t)
		c.expect(t, "visit lobby", strconv.Itoa(visits+1))
		c.awaitTick(t, "lobby")
		if visits > 0 {
			c.stderr.await(t, "removals 0, timers 1, goroutines 1")
		}
		c.kill(t)
	}
}

func aDeploymentLeavesItsWork(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "visit a", "1")
	c.expect(t, "sleep b 1h", "ok")
	c.dial(t).expect(t, "stay c", "ok")
	must(t, c.process.Signal(syscall.SIGTERM))
	c.awaitExit(t, 128+15)

	c = s.start(t)
	c.stderr.await(t, "removals 0, timers 2, goroutines 1")
	c.expect(t, "visit a", "2")
	c.expect(t, "notes", "[c2 c1 c0]")
}

func aCapturedVariableNeedsNoLock(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "count", "ok")
	c.expect(t, "", "ok")
	c.kill(t)
	s.start(t).awaitAnswer(t, "notes", "[1]")
}

// replace kills a copy once a goroutine has come to its wait, and returns the heir.
func (s copiedServer) replace(t *testing.T, c *runningCopy) *runningCopy {
	t.Helper()
	c.awaitAnswer(t, "waiting", "1")
	c.kill(t)
	return s.withEnv("FAULT=none").start(t)
}

func aWaitBeforeTheChangeIsRepeated(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "webhook a", "ok")
	s.replace(t, c).awaitAnswer(t, "notes", "[a]")
}

func aSleeperDefersOnce(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "deferring a 1h", "ok")
	c = s.replace(t, c)
	c.stderr.await(t, "removals 0, timers 1")
	c.awaitAnswer(t, "waiting", "1")
	c.expect(t, "names", "[a]")
}

func aChangeBeforeTheSleepLosesNothing(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "announced a 1h", "ok")
	c.awaitAnswer(t, "names", "[a]")
	s.replace(t, c).awaitAnswer(t, "waiting", "1")
}

func aLaterTimerIsNotTheSleep(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "atonce a", "ok")
	s.replace(t, c).awaitAnswer(t, "notes", "[a]")
}

// The heir notes nothing if it takes another timer for the sleep, or repeats a request with a timeout that has run out.
func aSleepAmongOtherTimersKeepsItsEnd(t *testing.T, s copiedServer) {
	for _, how := range []string{"context", "select", "request", "library"} {
		s := s.withNewState(t)
		c := s.start(t)
		c.expect(t, "amid "+how, "ok")
		s.replace(t, c).awaitAnswer(t, "notes", "["+how+"]")
	}
}

func aRestartedSleepIsReported(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "amid twice", "ok")
	c = s.replace(t, c)
	c.stderr.await(t, "inherited work starts its wait in main.issueAmidTimers")
	c.awaitAnswer(t, "notes", "[twice]")
}

func aValueIsHandedOverOnce(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "handover a", "ok")
	c.awaitAnswer(t, "notes", "[a]")
	c = s.replace(t, c)
	c.stderr.await(t, "a copy has ended in the middle of main.handOver.timer-leavers")
	c.expect(t, "notes", "[a]")
}

func aValueIsQueuedOnce(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "put first", "ok")
	c.expect(t, "enqueue a", "ok")
	c.awaitAnswer(t, "waiting", "1")
	c.expect(t, "get", "first")
	c.expect(t, "get", "a")
	c.kill(t)

	c = s.start(t)
	c.stderr.await(t, "a copy has ended in the middle of main.enqueue.timer-queue")
	c.expect(t, "queued", "0")
}

func aCoroutineEndsItsHold(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "put a", "ok")
	c.expect(t, "pull", "a")
}

func anInheritedParentLeavesItsGroup(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "parent a", "ok")
	c = s.replace(t, c)
	c.awaitAnswer(t, "notes", "[a]")
	c.expect(t, "timer b 1ms", "ok")
	c.awaitAnswer(t, "notes", "[a b]")
}

func aReaderThatAnswersIsNoDeadlock(t *testing.T, s copiedServer) {
	c := s.start(t)
	c.expect(t, "behind a", "read")

	// The warning of this request shows that all earlier ones have arrived.
	c.dial(t).expect(t, "gap b", "ok")
	c.stderr.await(t, "is reached after its goroutine has changed the state and then waited")
	if text := c.stderr.String(); strings.Contains(text, "has waited over a second") {
		t.Errorf("the copy has said %q", text)
	}
}
