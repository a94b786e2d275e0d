//go:build linux && (amd64 || arm64)

package conformance

// This file has the model of testdata/copies/bank, and clients that record a history for it.

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/distgear/distgear/internal/test/testkit"
)

// busyAccounts is how many accounts the random requests use. The other two are quiet, so that a copy keeps
// its right to read them.
const busyAccounts = 8

// A bankState has the number of changes of each account, and what they have added to its first 100.
type bankState [busyAccounts + 2]struct{ version, gain int }

// A bankRequest reads its accounts. If it has a serial number, it first moves amount between the two.
type bankRequest struct {
	accounts               []int // ascending
	client, serial, amount int
}

func (r bankRequest) String() string {
	accounts := strings.Trim(fmt.Sprint(r.accounts), "[]")
	if r.serial == 0 {
		return "read " + accounts
	}
	return fmt.Sprintf("transfer %d %d %d %s", r.client, r.serial, r.amount, accounts)
}

func (s bankState) apply(r bankRequest) (next bankState, answer string) {
	for position, i := range r.accounts {
		if r.serial != 0 {
			s[i].version++
			s[i].gain += (2*position - 1) * r.amount
		}
		answer += fmt.Sprintf("%d:%d;", s[i].version, 100+s[i].gain)
	}
	return s, answer
}

// A bankHistory has the answered requests since its last check. No outcome is unknown, because clients repeat
// a transfer until it is answered.
type bankHistory struct {
	clock    atomic.Int64
	answered atomic.Int64

	mu         sync.Mutex
	start      bankState
	operations []porcupine.Operation
}

func (h *bankHistory) record(r bankRequest, called int64, answer string) {
	operation := porcupine.Operation{ClientId: r.client, Input: r, Call: called, Output: answer, Return: h.clock.Add(1)}
	h.answered.Add(1)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, operation)
}

// check returns an error unless the history is linearizable, and begins the next one. No request may be under way.
func (h *bankHistory) check() error {
	start, operations := h.start, h.operations
	h.operations = nil
	for _, o := range operations {
		h.start, _ = h.start.apply(o.Input.(bankRequest)) // their order does not matter to the state
	}

	if porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, output any) (bool, any) {
			next, answer := state.(bankState).apply(input.(bankRequest))
			return answer == output, next
		},
	}, operations) {
		return nil
	}

	var text strings.Builder
	for _, o := range operations {
		fmt.Fprintf(&text, "\n%d to %d: %v: %s", o.Call, o.Return, o.Input, o.Output)
	}
	return fmt.Errorf("this history from %v is not linearizable:%s", start, &text)
}

func TestBankHistory_FindsFaults(t *testing.T) {
	for name, answer := range map[string]string{"": "1:95;1:105;", "stale or lost": "0:100;0:100;", "torn": "1:95;0:100;", "twice": "2:90;2:110;"} {
		var h bankHistory
		h.record(bankRequest{accounts: []int{0, 1}, serial: 1, amount: 5}, h.clock.Add(1), "1:95;1:105;")
		must(t, h.check())
		h.record(bankRequest{accounts: []int{0, 1}}, h.clock.Add(1), answer)
		if err := h.check(); (err == nil) != (name == "") {
			t.Errorf("%s %s: %v", name, answer, err)
		}
	}
}

// A bankClient sends one request at a time.
type bankClient struct {
	t          *testing.T
	id, serial int
	random     *rand.Rand
	history    *bankHistory
	link       *lineClient // nil if it has no connection
}

func (c *bankClient) newTransfer(from, to int) bankRequest {
	c.serial++
	return bankRequest{accounts: []int{from, to}, client: c.id, serial: c.serial, amount: c.random.IntN(101) - 50}
}

func (c *bankClient) newRandomRequest() bankRequest {
	order := c.random.Perm(busyAccounts)
	from, to := min(order[0], order[1]), max(order[0], order[1])
	if c.random.IntN(2) == 0 {
		return c.newTransfer(from, to)
	}
	return bankRequest{accounts: []int{from, to}, client: c.id}
}

// complete sends a request until it is answered, or the test has failed. next names the copy for a new connection.
func (c *bankClient) complete(r bankRequest, next func() string) {
	called := c.history.clock.Add(1)
	for end := time.Now().Add(*hang); !c.t.Failed(); {
		if c.link != nil || c.connect(next()) {
			if c.link.send(r.String()); c.receive(r, called) {
				return
			}
		}
		if time.Now().After(end) {
			c.t.Errorf("%v: no answer for %v", r, *hang)
		}
		testkit.Elapse(time.Millisecond)
	}
}

func (c *bankClient) connect(address string) bool {
	c.disconnect()
	conn, err := net.Dial("tcp", address)
	if err == nil {
		c.link = &lineClient{conn, bufio.NewReader(conn)}
	}
	return err == nil
}

func (c *bankClient) disconnect() {
	if c.link != nil {
		c.link.conn.Close()
		c.link = nil
	}
}

// receive records the answer to a request, and reports whether there was one.
func (c *bankClient) receive(r bankRequest, called int64) bool {
	answer := c.link.answer()
	if strings.Contains(answer, "fault:") {
		c.t.Errorf("%v: %s", r, answer)
	}
	if !strings.HasSuffix(answer, ";") {
		c.disconnect()
		return false
	}
	c.history.record(r, called, answer)
	return true
}
