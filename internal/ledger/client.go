package ledger

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
)

// Config configures a Client. Conn, Prefix, Name and TTL are required.
type Config struct {
	Conn   *broker.Conn
	Prefix string        // of the cluster's subjects
	Name   string        // of the node, for people
	TTL    time.Duration // time-to-live of sessions, until SetTTL changes it
	Logger *slog.Logger  // nil means slog.Default()

	// Patience is how long an open session outlasts its lease, unless the hub says that it is over. The
	// caller must not use what the session holds meanwhile: see Lease. Zero ends it with its lease.
	Patience time.Duration
}

// Client keeps a session with the ledger and begins another when that one is
// lost. It is safe for concurrent use.
//
// An operation goes this way:
//
//  1. Start appends it to the last batch of the session, on the caller's goroutine.
//  2. The flusher publishes each batch as one entry.
//  3. receive, on the connection's goroutine, gets a frame from the hub: how many
//     operations the ledger has applied, and outputs. It drops the batches that
//     were applied, and calls the receivers of the outputs.
//  4. When no such frame comes, the keeper has the batches published again. The
//     ledger ignores operations that it has applied already.
//
// The keeper also renews the session's lease. When the lease and the patience
// end, or the hub says that the session is over, lose notifies all objects and
// receivers; only then does the next session begin.
//
// Locks are taken in this order: deliverMu, mu, objectsMu. Objects and receivers
// are called without mu, because they may call Start.
type Client struct {
	cfg     Config
	ttl     atomic.Int64 // of sessions that begin from now on
	latency atomic.Int64 // ns until the ledger had confirmed the latest operations
	start   time.Time    // see now
	alone   *alone       // the ledger of this process; nil: the hub's. With it, only the objects and start are used besides

	leaving  atomic.Bool  // see BeginLeave
	settling atomic.Bool  // see Settle; set with mu held
	takers   atomic.Int64 // see BeginTake

	uploadCredit atomic.Int64 // bytes; see CheckUpload

	deliverMu sync.Mutex // held while objects and receivers are called

	mu         sync.Mutex
	session    *session      // the latest; nil before the first
	opened     chan struct{} // closed while a session is open
	running    bool          // the goroutines have been started
	closed     bool
	ended      []endedSession          // that the hub may not know to be over yet
	reads      map[uint64]*readRequest // by number, those that wait for an answer
	lastRead   uint64                  // number of the latest readRequest
	loss       Loss                    // the latest
	valueStore *broker.Objects         // nil before the first use
	workers    int                     // see AddWorkers
	dozing     bool                    // the keeper sleeps until the next renewal
	patience   time.Duration           // that of cfg, until EndPatience

	diskFull   atomic.Pointer[chan struct{}] // closed while the hub's disk is full; replaced with mu held
	flush      chan struct{}                 // 1: there is something to publish
	keeperWake chan struct{}                 // 1: dozing has ended

	objectsMu   sync.Mutex
	objects     []*Object // by handle-1; nil: closed
	freeHandles []uint64  // the longest free first

	// calls holds *call for reuse. It belongs to the client because a channel
	// that was made in one bubble of testing/synctest is unusable in another.
	calls sync.Pool

	quit chan struct{}
	wg   sync.WaitGroup
}

// New returns a client that opens its session when it is first needed. It does
// no I/O.
func New(cfg Config) *Client {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	c := &Client{cfg: cfg, start: time.Now(), opened: make(chan struct{}), flush: make(chan struct{}, 1), keeperWake: make(chan struct{}, 1), quit: make(chan struct{})}
	c.patience = cfg.Patience
	c.ttl.Store(int64(cfg.TTL))
	c.diskFull.Store(new(make(chan struct{})))
	return c
}

// SetTTL sets the time-to-live of sessions that begin from now on. The current
// session keeps its own.
func (c *Client) SetTTL(ttl time.Duration) { c.ttl.Store(int64(ttl)) }

// now returns the time in ms since the client was made.
func (c *Client) now() int64 { return time.Since(c.start).Milliseconds() }

// NowMillis returns the time in ms since 1970, by the clock as it was when the
// client was made. It never goes back.
func (c *Client) NowMillis() int64 { return c.start.Add(time.Since(c.start)).UnixMilli() }

// Ready waits until a session is open.
func (c *Client) Ready(ctx context.Context) error { return c.readyUntil(ctx, nil) }

// readyUntil is Ready. It returns errNowFull if diskFull is closed before a
// session is open.
func (c *Client) readyUntil(ctx context.Context, diskFull <-chan struct{}) error {
	if c.alone != nil {
		return nil
	}
	for {
		c.mu.Lock()
		opened, running := c.opened, c.running
		ready := c.session != nil && c.session.isLive()
		c.mu.Unlock()
		if ready {
			return nil
		}
		if !running {
			c.run()
		}

		select {
		case <-opened:
		case <-diskFull:
			return errNowFull
		case <-ctx.Done():
			return fmt.Errorf("no session with the hub's ledger yet (does a hub run?): %w", context.Cause(ctx))
		case <-c.quit:
			return ErrClosed
		}
	}
}

// run starts the goroutines, once.
func (c *Client) run() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.closed {
		return
	}
	c.running = true
	c.wg.Go(c.flusher)
	c.wg.Go(c.keeper)
}

// Session returns the current session. It returns false while none is open.
func (c *Client) Session() (machine.Session, bool) {
	if c.alone != nil {
		return 1, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil || !c.session.isLive() {
		return 0, false
	}
	return c.session.id, true
}

// LeaseValid reports whether a session is the current one and its lease has not
// ended. A goroutine that may have been stopped for a while, with its process,
// calls it before it uses what the session holds.
func (c *Client) LeaseValid(of machine.Session) bool {
	if c.alone != nil {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.session
	return s != nil && s.id == of && s.isLive() && c.now() < s.leaseEnd
}

// AddWorkers adds n, which may be negative, to the number of workers that this
// node provides to others. While there are any, the session is renewed at least
// twice a second, so that the hub soon notices when the node is silent, and can
// give its work to another node.
func (c *Client) AddWorkers(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.workers += n
	c.wakeKeeper()
}

// Reconnected must be called after the connection was down, because messages may
// have been lost. They are sent and asked for again.
func (c *Client) Reconnected() {
	c.mu.Lock()
	if s := c.session; s != nil {
		s.resend()
		s.askMissing = s.open
		s.renew = true
	}
	c.mu.Unlock()
	c.wakeFlusher()
}

// ValueStore returns the store for values that are too large for the ledger. It
// returns nil in a process that is alone.
func (c *Client) ValueStore() *broker.Objects {
	if c.alone != nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.valueStore == nil {
		c.valueStore = c.cfg.Conn.Objects(LogName(strings.TrimPrefix(c.cfg.Prefix, "dg.")))
	}
	return c.valueStore
}

// Close ends the session, so that the hub frees what it holds. Receivers that
// still wait are notified that the session is lost.
func (c *Client) Close() { c.close(true) }

// close is Close. It notifies the hub only if expire is set.
func (c *Client) close(expire bool) {
	if c.alone != nil {
		c.alone.close(c)
		return
	}

	c.mu.Lock()
	closed := c.closed
	c.closed = true
	c.mu.Unlock()
	if closed {
		return
	}
	close(c.quit)
	c.wg.Wait()

	c.deliverMu.Lock()
	defer c.deliverMu.Unlock()
	c.mu.Lock()
	s := c.session
	if s == nil || s.lost {
		c.mu.Unlock()
		return
	}
	s.lost = true
	receivers := s.receivers
	s.receivers = nil
	c.mu.Unlock()

	s.unsubscribe()
	c.notifyObjectsLost()
	for _, r := range receivers {
		r.Lost()
	}
	if expire {
		c.sendExpire(s.id) // last: now nobody here uses what the session held
	}
}
