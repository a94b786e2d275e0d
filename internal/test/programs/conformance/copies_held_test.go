//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A watchedState is the server of testdata/copies/held at a hub of its own, with an operator.
type watchedState struct {
	copiedServer

	at       *programHub
	operator *distgear.Node
}

// A lock counts as held long after a second, and all cases spend that time together.
func TestCopies_OperatorsSeeThem(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/held")
	server.options.Modes, server.options.Lease = []string{protocol.ModeVerify}, time.Hour

	for name, test := range map[string]func(*testing.T, *watchedState){
		"holders": holdersAreNamed, "one active": oneActiveCopyIsSeen, "silence": silentKeepersAreNamed,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &watchedState{at: newProgramHub(t, true)}
			s.at.run.TTL = time.Minute // no copy is to be given up
			s.copiedServer = server.withStateAt(s.at.run)

			var err error
			s.operator, err = distgear.Join(t.Context(), distgear.Config{Hub: s.at.run.Hub, Token: s.at.run.Token, Logger: s.at.cfg.Logger})
			must(t, err)
			t.Cleanup(func() { _ = s.operator.Leave(t.Context()) })
			test(t, s)
		})
	}
}

func (s *watchedState) startAs(t *testing.T, name string) *runningCopy {
	s.options.ProcessName = name
	return s.start(t)
}

// await returns the hub's description once summarize finds the wanted lines in it, in any order.
func (s *watchedState) await(t *testing.T, summarize func(*status.StateCopies) []string, want ...string) (state *status.StateCopies) {
	t.Helper()
	var got []string
	defer func() {
		if t.Failed() {
			t.Logf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}()

	slices.Sort(want)
	testkit.Eventually(t, "the description of the copies", func() bool {
		var answer status.StateAnswer
		err := nodeapi.Of(s.operator).AskHub(t.Context(), ledger.KindState, status.StateRequest{Verb: status.ListCopies, Name: s.at.run.Name}, &answer)
		if state = answer.Copies; err != nil || state == nil {
			return false
		}
		got = slices.Sorted(slices.Values(summarize(state)))
		return slices.Equal(got, want)
	})
	return state
}

func summarizeLocks(state *status.StateCopies) (lines []string) {
	for _, l := range state.Held {
		var users []string
		for _, h := range l.Holders {
			verb := map[bool]string{false: "holds", true: "reads"}[h.Reads]
			users = append(users, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", h.Copy, verb, h.LockedAt, h.Doing, h.NowAt)))
		}
		for _, w := range l.Waiters {
			users = append(users, fmt.Sprintf("%s waits %dx %s", w.Copy, w.Count, w.At))
		}
		if slices.Sort(users); l.Deadlock {
			users = append(users, "deadlock")
		}
		lines = append(lines, l.Name+": "+strings.Join(users, "; "))
	}
	return lines
}

func summarizeCopies(state *status.StateCopies) (lines []string) {
	for _, c := range state.Copies {
		lines = append(lines, fmt.Sprint(c.Name, " ", c.PID, " ", c.Role))
	}
	for _, e := range state.Ends {
		lines = append(lines, fmt.Sprint(e.Name, " ended: ", e.Describe(), ", orderly: ", e.Orderly))
	}
	return lines
}

// heldPlace returns the place of the line that ends in a text.
func heldPlace(t *testing.T, function, end string) string {
	source, err := os.ReadFile("testdata/copies/held/main.go")
	must(t, err)
	line := slices.IndexFunc(strings.Split(string(source), "\n"), func(line string) bool { return strings.HasSuffix(line, end) })
	return fmt.Sprintf("main.%s (main.go:%d)", function, line+1)
}

func holdersAreNamed(t *testing.T, s *watchedState) {
	a, b := s.startAs(t, "a"), s.startAs(t, "b")
	a.expect(t, "allocations healthy", "0 ok")

	// The goroutine of this connection holds nothing, although another reads.
	a.expect(t, "pass unread", "ok")
	a.dial(t).expect(t, "flood unread", "ok")
	b.expect(t, "write unread", "ok")

	a.dial(t).expect(t, "panic recovered", "ok")
	b.expect(t, "read recovered", "ok")
	b.expect(t, "abandon secret", "ok")

	left, right := a.dial(t), b.dial(t)
	left.expect(t, "lock left", "ok")
	right.expect(t, "lock right", "ok")
	left.send("lock right")
	right.send("lock left")

	panicked, locks := heldPlace(t, "(*entry).panicUnderLock", "// panic"), heldPlace(t, "(*store).serve", "// lock")
	stuck := []string{
		fmt.Sprintf("main.entry.mu: a/1 reads %s IO wait %s; b/1 waits 1x %s",
			heldPlace(t, "(*entry).flood", "// flood"), heldPlace(t, "(*entry).flood", "// flooding"), heldPlace(t, "(*entry).write", "// write")),
		fmt.Sprintf("main.entry.mu: a/1 holds %s IO wait %s; b/1 waits 1x %s",
			panicked, heldPlace(t, "(*store).serve", "lines.Scan(); {"), heldPlace(t, "(*entry).read", "// read")),
		fmt.Sprintf("main.entry.mu: b/1 holds %s has ended", panicked),
		fmt.Sprintf("main.entry.mu: a/1 holds %s waits for a lock %[1]s; b/1 waits 1x %[1]s; deadlock", locks),
		fmt.Sprintf("main.entry.mu: a/1 waits 1x %s; b/1 holds %[1]s waits for a lock %[1]s; deadlock", locks),
	}
	if state := s.await(t, summarizeLocks, stuck...); state.Held[0].For < 1000 || state.Copies[0].Confirms == 0 || state.WantsStandby {
		t.Errorf("the state is described as %+v", state)
	}

	// A hub that starts anew has all that again.
	s.at.Close()
	s.at.start(t)
	s.await(t, summarizeLocks, stuck...)

	a.kill(t)
	s.await(t, summarizeCopies, "a/1 ended: signal: killed, orderly: false", fmt.Sprint("b/1 ", b.process.Pid, " serving"))
}

func oneActiveCopyIsSeen(t *testing.T, s *watchedState) {
	s.sharing.Active, s.at.run.OneActive = protocol.ActiveOne, true
	s.copiedServer = s.withStateAt(s.at.run)
	a := s.startAs(t, "a")
	a.expect(t, "lock x", "ok")
	a.expect(t, "write x", "ok")
	a.expect(t, "write x", "ok")
	b := s.startAs(t, "b")

	if !s.await(t, summarizeCopies, fmt.Sprint("a/1 ", a.process.Pid, " active"), fmt.Sprint("b/1 ", b.process.Pid, " standby")).WantsStandby {
		t.Error("the state wants no standby")
	}
	s.await(t, summarizeLocks, fmt.Sprintf("main.entry.mu: a/1 holds %s IO wait %s; a/1 waits 2x %s",
		heldPlace(t, "(*store).serve", "// lock"), heldPlace(t, "(*store).serve", "lines.Scan(); {"), heldPlace(t, "(*entry).write", "// write")))

	a.expect(t, "unlock x", "ok")
	s.await(t, summarizeLocks)

	must(t, b.process.Signal(syscall.SIGTERM))
	s.await(t, summarizeCopies, fmt.Sprint("a/1 ", a.process.Pid, " active"), "b/1 ended: exit code 0, orderly: true")
}

func silentKeepersAreNamed(t *testing.T, s *watchedState) {
	waiter, frozen := s.startAs(t, "waiter"), s.startAs(t, "frozen")
	link, remote := testnats.NewLink(t, s.at.cfg.Listen), s.at.run
	remote.Hub = link.Addr()
	s.copiedServer = s.withStateAt(remote)
	cut := s.startAs(t, "cut")

	// Each keeps the token of a lock that is free.
	for key, c := range map[string]*runningCopy{"x": frozen, "y": cut} {
		c.expect(t, "lock "+key, "ok")
		c.expect(t, "unlock "+key, "ok")
	}
	waiter.expect(t, "find x", "ok")
	s.await(t, summarizeCopies,
		fmt.Sprint("waiter/1 ", waiter.process.Pid, " serving"), fmt.Sprint("frozen/1 ", frozen.process.Pid, " serving"), fmt.Sprint("cut/1 ", cut.process.Pid, " serving"))

	stopAllThreads(frozen.process)
	link.Cut()
	waiter.expect(t, "write x", "ok")
	waiter.expect(t, "write y", "ok")

	waits := "; waiter/1 waits 1x " + heldPlace(t, "(*entry).write", "// write")
	s.await(t, summarizeLocks, "main.entry.mu: frozen/1 holds  is frozen or cut off"+waits, "main.entry.mu: cut/1 holds  is frozen or cut off"+waits)
}
