//go:build linux && (amd64 || arm64)

package conformance

// This file has the clients of TestInheriting_Deaths.

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// chatBooks has what the clients were told.
type chatBooks struct {
	serial, answers atomic.Int64

	mu       sync.Mutex
	codes    map[string]expiries // those that are not settled yet
	outcomes map[string]int      // for the log
	latest   time.Duration       // the longest delay of an expiry
}

// expiries says how often a code must expire. The two differ if the answer of a Stop or Reset was lost.
type expiries struct{ least, most int }

func (b *chatBooks) expect(id string, e expiries) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.codes[id] = e
}

func (b *chatBooks) count(outcome string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.outcomes == nil {
		b.outcomes = map[string]int{}
	}
	b.outcomes[outcome]++
}

// settle checks the server's report of codes. The server counts in the critical section of each Stop and Reset, so
// its own number is exact even where the client's is not. No client may be running.
func (b *chatBooks) settle(t *testing.T, report string) {
	for entry := range strings.FieldsFuncSeq(report, func(r rune) bool { return r == ',' }) {
		var id string
		var due, expired int
		var early time.Duration
		_, err := fmt.Sscan(entry, &id, &due, &expired, &early)
		must(t, err)

		told, isKnown := b.codes[id]
		if expired != due || isKnown && (expired < told.least || expired > told.most) {
			t.Fatalf("the code %s has expired %d times; the server expects %d, and its client %v", id, expired, due, told)
		}
		if early > 0 {
			t.Fatalf("the code %s has expired %v early", id, early)
		}
		delete(b.codes, id)
		b.latest = max(b.latest, -early)
		b.count(fmt.Sprintf("codes with %d expiries", expired))
	}
}

func (b *chatBooks) summarize() string {
	return fmt.Sprintf("%d answers; %v; the latest expiry came %v after its deadline", b.answers.Load(), b.outcomes, b.latest.Round(time.Millisecond))
}

// A chatClient is one connection, which may break at any time but must not hang. A nil one has been refused.
type chatClient struct {
	t     *testing.T
	conn  net.Conn
	lines *bufio.Reader
}

func dialChat(t *testing.T, address *string) *chatClient {
	if address == nil {
		return nil
	}
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", *address)
	if err != nil {
		return nil
	}
	return &chatClient{t, conn, bufio.NewReader(conn)}
}

func (c *chatClient) close() {
	if c != nil {
		_ = c.conn.Close()
	}
}

// ask reports false if the connection has broken. It skips what the room has broadcast.
func (c *chatClient) ask(line string) (answer string, ok bool) {
	if c == nil {
		return "", false
	}
	_ = c.conn.SetDeadline(time.Now().Add(*hang))
	_, _ = fmt.Fprintln(c.conn, line) // the read fails too
	for {
		answer, err := c.lines.ReadString('\n')
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.t.Errorf("%q gets no answer", line)
		}
		if err != nil || !strings.HasPrefix(answer, "heard ") {
			return strings.TrimSuffix(answer, "\n"), err == nil
		}
	}
}

// A chatUser does one thing after another at random copies.
type chatUser struct {
	trial  *chatTrial
	random *rand.Rand
	round  int
}

// withLoad calls work while users come and go, and returns when all have hung up.
func (c *chatTrial) withLoad(round int, work func()) {
	var finished atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer finished.Store(true)

	for range 6 {
		u := chatUser{c, rand.New(rand.NewPCG(c.random.Uint64(), 0)), round}
		running.Go(func() {
			for !finished.Load() && !c.t.Failed() {
				[]func(){u.chat, u.chat, u.watch, u.useTimer, u.useTimer, u.getCode}[u.random.IntN(6)]()
				u.pause()
			}
		})
	}
	work()
}

// pause leaves the processors to the copies that start.
func (u chatUser) pause() {
	testkit.Elapse(time.Duration(u.random.Int64N(int64(10 * time.Millisecond))))
}

func (u chatUser) dial() *chatClient {
	return dialChat(u.trial.t, u.trial.addresses[u.random.IntN(len(u.trial.addresses))].Load())
}

func (u chatUser) ask(c *chatClient, format string, args ...any) (answer string, ok bool) {
	if answer, ok = c.ask(fmt.Sprintf(format, args...)); ok {
		u.trial.books.answers.Add(1)
	}
	return answer, ok
}

func (u chatUser) askAnywhere(format string, args ...any) (string, bool) {
	c := u.dial()
	defer c.close()
	return u.ask(c, format, args...)
}

func (u chatUser) newName() string { return fmt.Sprint("u", u.trial.books.serial.Add(1)) }

// life returns milliseconds. Some codes outlive several heirs.
func (u chatUser) life() int { return u.random.IntN([]int{5, 50, 300, 1000}[u.random.IntN(4)]) }

// chat prefers the newest rooms, so that they are opened while copies die.
func (u chatUser) chat() {
	u.stay(fmt.Sprint("enter ", u.newName(), " r", max(0, u.round-u.random.IntN(3))))
}

func (u chatUser) watch() { u.stay("watch " + u.newName()) }

// stay checks that no copy removes a client that is still connected.
func (u chatUser) stay(greeting string) {
	c := u.dial()
	defer c.close()
	name, ok := u.ask(c, "%s", greeting)
	for n := u.random.IntN(5); ok && n > 0; n-- {
		u.pause()
		var isRegistered string
		if isRegistered, ok = u.ask(c, "hello"); ok && isRegistered != "true" {
			u.trial.t.Errorf("%s is connected, and has been removed", name)
		}
	}
}

func (u chatUser) getCode() {
	if id, ok := u.askAnywhere("%s %s %d", []string{"invite", "invite", "visit"}[u.random.IntN(3)], u.newName(), u.life()); ok {
		u.trial.books.expect(id, expiries{1, 1})
	}
}

// useTimer gets a code, and stops or resets its timer by another connection.
func (u chatUser) useTimer() {
	id, ok := u.askAnywhere("issue %s %d", u.newName(), u.life())
	if !ok {
		return
	}
	u.pause()

	verb := []string{"revoke", "renew"}[u.random.IntN(2)]
	answer, ok := u.askAnywhere("%s %s %d", verb, id, u.life())
	if !ok {
		answer = "lost"
	}
	u.trial.books.count(verb + " " + answer)
	u.trial.books.expect(id, map[string]expiries{
		"revoke true": {0, 0}, "revoke false": {1, 1}, "revoke lost": {0, 1},
		"renew true": {1, 1}, "renew false": {2, 2}, "renew lost": {1, 2},
	}[verb+" "+answer])
}
