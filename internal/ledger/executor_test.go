package ledger_test

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/test/testkit"
)

// executorOwner records the callbacks of an Executor.
type executorOwner struct {
	t     *testing.T
	exec  *ledger.Executor
	calls chan string // more room than a test has callbacks

	mu      sync.Mutex
	stopped bool
}

// openExecutor begins to open the executor "e".
func openExecutor(t *testing.T, c *ledger.Client) *executorOwner {
	o := &executorOwner{t: t, calls: make(chan string, 100)}
	pool := runner.New()
	o.exec = c.Executor(ledger.ExecutorConfig{
		Name:       "e",
		Pool:       pool,
		Logger:     slog.New(slog.DiscardHandler),
		Lock:       o.mu.Lock,
		Unlock:     o.mu.Unlock,
		Needed:     func() bool { return !o.stopped },
		Opened:     func() { o.calls <- "opened" },
		OpenFailed: func(error) bool { o.calls <- "failed"; return !o.stopped },
		Lost:       func() func() { o.calls <- "lost"; return nil },
		Destroyed:  func() { o.calls <- "destroyed" },
		Message:    func(*proto.Output) error { return nil },
		Defer:      func(f func()) { go f() },
	})
	t.Cleanup(func() {
		o.mu.Lock()
		o.stopped = true
		o.mu.Unlock()
		o.exec.Stop()
		pool.Close()
	})

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.exec.EnsureOpen() {
		t.Error("a new executor is open")
	}
	return o
}

func (o *executorOwner) request(name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.exec.Request(proto.Op{Verb: proto.VerbExecutorPause}, func(*proto.Output) { o.calls <- name })
}

func (o *executorOwner) expect(want string) {
	o.t.Helper()
	if got := testkit.Receive(o.t, "the callback "+want, o.calls); got != want {
		o.t.Fatalf("got callback %q, want %q", got, want)
	}
}

// expectOpen checks that the executor is opened next, and answers then.
func (o *executorOwner) expectOpen() {
	o.t.Helper()
	o.expect("opened")
	if err := o.request("answer"); err != nil {
		o.t.Fatal(err)
	}
	o.expect("answer")
}

func destroyObject(t *testing.T, o *ledger.Object) {
	t.Helper()
	if _, err := o.Do(t.Context(), proto.Op{Verb: proto.VerbDestroy}, false); err != nil && !errors.Is(err, ledger.ErrGone) {
		t.Fatal(err)
	}
}

func TestExecutor_ReopensAfterLoss(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	var deaf atomic.Bool
	h.drop = func([]byte) bool { return deaf.Load() }
	o := openExecutor(t, join(t, s, testkit.ShortTTL))
	o.expectOpen()

	deaf.Store(true)
	if err := o.request("answer in the lost session"); err != nil {
		t.Fatal(err)
	}
	o.expect("lost")
	if err := o.request("answer without a session"); !errors.Is(err, ledger.ErrLost) {
		t.Fatal(err)
	}

	deaf.Store(false)
	o.expectOpen()
}

func TestExecutor_ReopensAfterDestruction(t *testing.T) {
	t.Parallel()
	_, s := startTestHub(t)
	o := openExecutor(t, join(t, s, testkit.TTL))
	o.expectOpen()

	destroyObject(t, join(t, s, testkit.TTL).Object(proto.KindExecutor, "e", 0, nil))
	o.expect("destroyed")
	o.expectOpen()
}

// The ledger is in this process, so it also answers while the owner holds its mutex.
func TestExecutor_RetriesOpening(t *testing.T) {
	t.Parallel()
	c := ledger.NewAlone()
	t.Cleanup(c.Close)
	counter := c.Object(proto.KindCounter, "e", 0, nil)
	if _, err := counter.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}

	o := openExecutor(t, c)
	o.expect("failed")

	destroyObject(t, counter)
	o.expectOpen()
}
