package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// errBroken marks a request whose connection was refused or broke. It may have taken effect or not. A request
// that just gets no answer is not broken: it hangs, which is always wrong.
var errBroken = errors.New("the connection broke")

var errHangs = errors.New("hangs")

// A trial is what the clients of one state have in common. Its methods are safe for concurrent use.
type trial struct {
	addresses [copies]string
	patience  time.Duration // for each answer
	dir       string
	client    *http.Client
	grpc      [copies]*http.Transport    // several, so that a single address also gets several connections
	salt      string                     // part of each name, if other trials may have used the state
	onAnswer  func(*http.Response) error // sees each HTTP answer; may be nil

	hasFault  bool        // the current step stops a copy
	kills     bool        // it does so with SIGKILL
	disturbed atomic.Bool // connections may break now

	leaving atomic.Pointer[departure] // nil while no single copy is being stopped

	turn, serial     atomic.Int64
	answered, broken atomic.Int64

	mu       sync.Mutex
	cells    []*cell
	checked  int // the cells before this index have been checked after an earlier step
	cleanups []func()
}

func newTrial(d deployment, patience time.Duration, dir string) *trial {
	t := &trial{patience: patience, dir: dir}
	for i := range copies {
		t.addresses[i], t.grpc[i] = d.address(i), newGRPCTransport()
	}
	t.client = &http.Client{
		Timeout:       patience,
		Transport:     &http.Transport{MaxIdleConnsPerHost: 16, DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return t
}

// A departure is a copy that has been told to stop.
type departure struct {
	copy  int
	since time.Time
}

// next returns the address of the next copy in turn. Like a balancer, it notices late that a copy is leaving.
// If it never did, busy connections would keep that copy for its whole grace.
func (t *trial) next() string {
	i := int(t.turn.Add(1) % copies)
	if d := t.leaving.Load(); d != nil && d.copy == i && time.Since(d.since) > 500*time.Millisecond {
		i = (i + 1) % copies
	}
	return t.addresses[i]
}

// name returns a name that the trial has not used.
func (t *trial) name(prefix string) string { return fmt.Sprint(prefix, t.salt, t.serial.Add(1)) }

// excuse returns nil for a broken connection during a fault, and any other error as it is.
func (t *trial) excuse(err error) error {
	if errors.Is(err, errBroken) && t.disturbed.Load() {
		t.broken.Add(1)
		return nil
	}
	return err
}

// blameBreak returns errBroken if a fault has broken a connection, which explains err. Otherwise it returns err.
// It waits, since the server may notice a break before the client does.
func (t *trial) blameBreak(err error, isBroken func() bool) error {
	if err == nil || errors.Is(err, errBroken) || errors.Is(err, errHangs) || !t.disturbed.Load() || !t.await(isBroken) {
		return err
	}
	return fmt.Errorf("%w: %w", errBroken, err)
}

// await reports whether the condition comes to hold within the trial's patience.
func (t *trial) await(condition func() bool) bool {
	return nil == eventually(t.patience, func() error {
		if !condition() {
			return errors.New("not yet")
		}
		return nil
	})
}

// atEnd registers a function for the end of the current step.
func (t *trial) atEnd(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

func (t *trial) cleanUp() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
	t.cleanups = nil
	t.closeIdleConnections()
}

func (t *trial) closeIdleConnections() {
	t.client.CloseIdleConnections()
	for _, transport := range t.grpc {
		transport.CloseIdleConnections()
	}
}

// classify tells a hang from a broken connection.
func (t *trial) classify(what string, err error) error {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fmt.Errorf("%s %w for %v", what, errHangs, t.patience)
	}
	return fmt.Errorf("%s: %w: %w", what, errBroken, err)
}

// An answer is a whole HTTP response.
type answer struct {
	request string // for messages
	status  int
	header  http.Header
	body    string
}

func (a answer) unexpected() error {
	return fmt.Errorf("%s answers %d %.200q", a.request, a.status, a.body)
}

// cookie returns the Cookie header for the first cookie that the answer sets, or "".
func (a answer) cookie() string {
	pair, _, _ := strings.Cut(a.header.Get("Set-Cookie"), ";")
	return pair
}

// location returns the target of a redirection, which is empty if there is none.
func (a answer) location() *url.URL {
	if target, err := url.Parse(a.header.Get("Location")); err == nil {
		return target
	}
	return new(url.URL)
}

// atNextCopy calls try with the address of the next copy that accepts a connection, as a balancer does.
func atNextCopy[T any](t *trial, try func(address string) (T, error)) (result T, err error) {
	for range copies {
		result, err = try(t.next())
		if !errors.Is(err, syscall.ECONNREFUSED) || !t.disturbed.Load() {
			break
		}
	}
	return result, err
}

// send sends a request such as "GET /users" to the next copy. The header is names and values in turn. A body is a
// form, unless the header says otherwise.
func (t *trial) send(request, body string, header ...string) (answer, error) {
	return atNextCopy(t, func(address string) (answer, error) { return t.sendTo(address, request, body, header...) })
}

// fetch returns the body at a path, or "" if the server responds with 404.
func (t *trial) fetch(path string) (string, error) {
	a, err := t.send("GET "+path, "")
	switch {
	case err != nil, a.status == http.StatusNotFound:
		return "", err
	case a.status != http.StatusOK:
		return "", a.unexpected()
	}
	return a.body, nil
}

func (t *trial) sendTo(address, request, body string, header ...string) (answer, error) {
	a := answer{request: fmt.Sprintf("%.80s at %s", request, address)}
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return a, err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}

	response, err := t.client.Do(r)
	if err != nil {
		return a, t.classify(a.request, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return a, t.classify(a.request, err)
	}

	t.answered.Add(1)
	a.status, a.header, a.body = response.StatusCode, response.Header, string(text)
	if t.onAnswer != nil {
		err = t.onAnswer(response)
	}
	return a, err
}

// expect is like send, but any other status is an error.
func (t *trial) expect(status int, request, body string, header ...string) (answer, error) {
	a, err := t.send(request, body, header...)
	if err == nil && a.status != status {
		err = a.unexpected()
	}
	return a, err
}

// serveForStep starts an HTTP server for this step, at the address from which the clients reach the copies.
func (t *trial) serveForStep(handler http.HandlerFunc) (address string, err error) {
	conn, err := net.DialTimeout("tcp", t.next(), t.patience)
	if err != nil {
		return "", err
	}
	host, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	conn.Close()
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}

	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.atEnd(func() { server.Close() })
	return listener.Addr().String(), nil
}

// runClient runs a server's usual client, and returns its output. An exit code other than 0 counts as a broken
// connection.
func (t *trial) runClient(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), t.patience)
	defer cancel()

	what := strings.Join(args, " ")
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return "", t.classify(what, fmt.Errorf("%w: %s", err, strings.TrimSpace(string(out))))
	}
	t.answered.Add(1)
	return strings.TrimSpace(string(out)), nil
}

// A cell is a value in the server that one story changes: a key, a token, a lobby. It must stay as the story
// leaves it. A story ends at a broken connection, so no change can overtake one whose answer was lost.
type cell struct {
	name    string
	read    func() (string, error)
	allowed []string // more than one after a lost answer

	isPending bool // the server may still apply a change, so a read rules out no value
}

// watch returns a cell that has the value now. The judge reads it again after this step, and after some later ones.
func (t *trial) watch(name, value string, read func() (string, error)) *cell {
	c := &cell{name: name, read: read, allowed: []string{value}}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cells = append(t.cells, c)
	return c
}

// change calls write, after which the next copy must show the value at once.
func (c *cell) change(value string, write func() error) error {
	c.allowed = append(c.allowed, value)
	if err := write(); err != nil {
		return err
	}
	c.allowed = []string{value}
	return c.check()
}

func (c *cell) check() error {
	value, err := c.read()
	if err != nil {
		return err
	}
	if !slices.Contains(c.allowed, value) {
		return fmt.Errorf("%s is %.100q, and should be one of %.100q", c.name, value, c.allowed)
	}
	if !c.isPending {
		c.allowed = []string{value}
	}
	return nil
}

// changeSoon is like cell.change for a server that applies a write after its response. A kill may lose such a
// write until a client has read the value.
func (t *trial) changeSoon(c *cell, value string, write func() error) error {
	c.allowed, c.isPending = append(c.allowed, value), true
	if err := write(); err != nil {
		return err
	}

	mayBeLost, patience := t.kills && t.disturbed.Load(), t.patience
	if mayBeLost {
		patience = 500 * time.Millisecond
	}
	var failure error
	missed := eventually(patience, func() error {
		read, err := c.read()
		if failure = err; err == nil && read != value {
			return fmt.Errorf("%s is %.100q, and should become %.100q", c.name, read, value)
		}
		return nil
	})
	switch {
	case missed != nil && mayBeLost:
		return nil
	case missed != nil || failure != nil:
		return cmp.Or(missed, failure)
	}

	c.allowed, c.isPending = []string{value}, false
	return c.check()
}

// checkCells reads the cells of this step, and a sample of the older ones. No story may be running.
func (t *trial) checkCells() error {
	const sample = 3 * copies
	due := slices.Clone(t.cells[t.checked:])
	for _, i := range rand.Perm(t.checked)[:min(sample, t.checked)] {
		due = append(due, t.cells[i])
	}
	t.checked = len(t.cells)

	for _, c := range due {
		if err := c.check(); err != nil {
			return err
		}
	}
	return nil
}

// overwrite is the story of a key: two values, and then for half of the keys none. The value "" stands for none.
func (t *trial) overwrite(c *cell, write func(value string) error) error {
	values := []string{t.name("v"), t.name("v"), ""}
	for _, value := range values[:2+rand.IntN(2)] {
		if err := c.change(value, func() error { return write(value) }); err != nil {
			return err
		}
	}
	return nil
}

// A uniqueSet holds what a server may give out only once.
type uniqueSet struct{ seen sync.Map }

func (s *uniqueSet) add(what string, value any) error {
	if _, again := s.seen.LoadOrStore(value, true); again {
		return fmt.Errorf("%s %v comes twice", what, value)
	}
	return nil
}

// A tally bounds a count in the server, which must include each answered request, and may include the others.
type tally struct{ attempted, answered atomic.Int64 }

func (c *tally) count(request func() error) error {
	c.attempted.Add(1)
	err := request()
	if err == nil {
		c.answered.Add(1)
	}
	return err
}

// check compares the server's count while no story runs.
func (c *tally) check(what string, count int64) error {
	if least, most := c.answered.Load(), c.attempted.Load(); count < least || count > most {
		return fmt.Errorf("%s counts %d requests, after %d were sent and %d answered", what, count, most, least)
	}
	return nil
}

// atOnce calls f for 0 to n-1 concurrently, and returns the errors in that order.
func atOnce(n int, f func(i int) error) []error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = f(i) })
	}
	calls.Wait()
	return errs
}

// worst returns one of the errors, and a broken connection only if there is no other.
func worst(errs []error) (err error) {
	for _, e := range errs {
		if e != nil && (err == nil || errors.Is(err, errBroken)) {
			err = e
		}
	}
	return err
}
