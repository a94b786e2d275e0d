package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/distgear/distgear/internal/net/address"
)

// While no server answers, a warning is logged after firstWarnAfter, then every warnInterval.
const (
	firstWarnAfter = time.Second
	warnInterval   = 10 * time.Second
)

// ConnConfig says where to connect.
type ConnConfig struct {
	URLs        string       // comma separated nats:// addresses
	Server      *Server      // connect inside the process instead; wins over URLs
	Token       string       // ignored with Server
	Credentials string       // comma separated files for an external NATS, as in hub.Config; ignored with Server
	TLS         string       // a folder of package certs; empty: TLS only as Credentials or URLs say; ignored with Server
	Claim       string       // the node to be, if the server admits this client only confined; empty: never confined
	ClaimSecret string       // connections with the same one have the same IDs; empty: a random one
	Right       string       // that Claim needs, for messages; empty: the right to join as that node
	Name        string       // shown by NATS tools
	OnRetry     func(error)  // called by Dial with each warning that no server answers
	OnUp        func()       // called after each reconnection; must not block
	OnDown      func(error)  // called when the connection breaks; must not block
	OnDenied    func(error)  // called with an ErrDenied when the server refuses a subject; must not block
	Logger      *slog.Logger // nil means slog.Default()

	// WrapSocket, unless nil, replaces each new socket, below TLS. It is ignored with Server.
	WrapSocket func(net.Conn) net.Conn

	silenceInterval, dialTimeout time.Duration // for tests: replace the constants
}

// ErrDenied means that the server's permissions refuse a subject to this user.
var ErrDenied = errors.New("the NATS server's permissions refuse")

// Conn is a connection to a NATS server, which reconnects by itself. It is safe for concurrent use.
//
// No field or method mentions a Server or a ConnConfig. Otherwise each package that uses a node would
// compile the NATS server's generic types again: see TestNode_HidesGenericTypes.
type Conn struct {
	nc     *nats.Conn
	dialer *dialer // nil for a server in this process
	claim  *claim  // nil unless confined
	log    *slog.Logger
	closed chan struct{} // closed when the NATS client has shut down

	serverPosition func() (Position, bool) // nil unless the server is in this process

	mu       sync.Mutex
	nextLoss chan struct{} // closed when the connection is next lost; nil until awaitLoss is called
}

// awaitLoss returns a channel that is closed when the connection is next lost.
func (c *Conn) awaitLoss() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nextLoss == nil {
		c.nextLoss = make(chan struct{})
	}
	return c.nextLoss
}

func (c *Conn) announceLoss() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nextLoss != nil {
		close(c.nextLoss)
		c.nextLoss = nil
	}
}

// Dial connects to a server. While no server answers, it logs warnings and retries until ctx ends.
// It fails at once if an address is invalid, or if the token or the credentials are refused.
func Dial(ctx context.Context, cfg ConnConfig) (*Conn, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}

	c := &Conn{log: cfg.Logger, closed: make(chan struct{})}
	opts := connOptions(c, &cfg)
	if cfg.Server != nil {
		c.serverPosition = cfg.Server.position
		return c, connectInProcess(ctx, c, cfg.Server, opts)
	}

	servers, err := address.Servers(cfg.URLs)
	if err != nil {
		return nil, err
	}
	id, err := loadIdentity(&cfg)
	if err != nil {
		return nil, err
	}

	set, err := openClientTLS(&cfg, id, servers)
	if err != nil {
		return nil, err
	}

	c.dialer = newDialer(servers, cfg.Logger)
	c.dialer.network, c.dialer.certs, c.dialer.clientTLS = NetworkOf(ctx), set, id.hasCertificates
	c.dialer.timeout, c.dialer.wrapSocket = cmp.Or(cfg.dialTimeout, dialTimeout), cfg.WrapSocket
	ping := pingInterval(len(servers))
	if watchesSilence(servers) {
		c.dialer.silenceInterval = cmp.Or(cfg.silenceInterval, silenceInterval)
		c.dialer.silence, ping = time.NewTimer(c.dialer.silenceInterval), fallbackPingInterval
	}

	opts = append(opts, id.options...)
	opts = append(opts,
		nats.PingInterval(ping),
		nats.SetCustomDialer(c.dialer),
		nats.SkipHostLookup(),
		nats.ReconnectToServer(c.dialer.nextServer),
		nats.DiscoveredServersHandler(c.dialer.rememberAdvertised),
	)
	if err := connect(ctx, c, &cfg, id, opts); err != nil {
		c.dialer.close()
		return nil, err
	}

	if c.dialer.silence != nil {
		c.dialer.wg.Go(func() { c.dialer.watchSilence(c.nc) })
	}
	c.warnIfTokenIsExposed()
	return c, nil
}

// connOptions returns the client options that in-process and network connections share.
func connOptions(c *Conn, cfg *ConnConfig) []nats.Option {
	return []nats.Option{
		nats.Name(cfg.Name),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(50 * time.Millisecond),
		nats.ReconnectJitter(50*time.Millisecond, 100*time.Millisecond),
		nats.ReconnectBufSize(-1), // stale commands must not be sent later
		nats.IgnoreAuthErrorAbort(),
		nats.MaxPingsOutstanding(2),
		nats.Timeout(dialTimeout),
		nats.SkipSubjectValidation(),
		nats.ClosedHandler(func(*nats.Conn) { close(c.closed) }),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			c.announceLoss()
			if cfg.OnDown != nil {
				cfg.OnDown(err)
			}
		}),
		nats.ReconnectHandler(func(*nats.Conn) {
			if cfg.OnUp != nil {
				cfg.OnUp()
			}
		}),
		nats.ErrorHandler(func(_ *nats.Conn, s *nats.Subscription, err error) {
			if c.dialer != nil && isSignInError(err) {
				c.dialer.recordRefusal(err)
				return
			}

			subject := ""
			if s != nil {
				subject = s.Subject
			}
			if errors.Is(err, nats.ErrPermissionViolation) {
				err = c.deniedError(err)
				if cfg.OnDenied != nil {
					cfg.OnDenied(err)
				}
			}
			cfg.Logger.Warn("NATS connection", "err", err, "subject", subject)
		}),
	}
}

// deniedError converts a permission violation into an ErrDenied that names the refused operation
// ("Publish to" or "Subscription to") and the subject.
func (c *Conn) deniedError(err error) error {
	_, what, _ := strings.Cut(err.Error(), "Permissions Violation for ")
	if c.Confined() {
		return fmt.Errorf("%w %s: does the hub serve another cluster (DISTGEAR_CLUSTER)?", ErrDenied, what)
	}
	return fmt.Errorf("%w %s: allow this user to publish to dg.>, $JS.API.>, $JS.ACK.>, $JS.FC.> and $O.>, and to subscribe to dg.> and _INBOX.>", ErrDenied, what)
}

// connectInProcess connects to a server in this process.
func connectInProcess(ctx context.Context, c *Conn, s *Server, opts []nats.Option) (err error) {
	opts = append(opts, nats.PingInterval(pingInterval(1)), nats.InProcessServer(s.nats))
	if s.token != "" {
		opts = append(opts, nats.Token(s.token))
	}

	for {
		if c.nc, err = nats.Connect(nats.DefaultURL, opts...); err == nil { // the address is not dialled
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the NATS server of this process does not respond: %w", errors.Join(context.Cause(ctx), err))
		case <-time.After(retryWait):
		}
	}
}

// connect connects to the first server that answers and admits this user.
func connect(ctx context.Context, c *Conn, cfg *ConnConfig, id *identity, opts []nats.Option) error {
	// The first attempt has no claim: an external NATS would take it for an unknown user.
	mayClaim := cfg.Claim != "" && cfg.mayMeetPolicy()
	if mayClaim {
		opts = append(opts, nats.Name(cfg.Name+mayClaimSuffix))
	}

	urls := address.Redact(cfg.URLs)
	lastWarning := time.Now().Add(firstWarnAfter - warnInterval)
	candidates := c.dialer.configured // the servers that have not refused this user
	var refused error
	for {
		dialCtx, cancel := context.WithTimeout(ctx, c.dialer.timeout)
		s, err := c.dialer.dialAny(dialCtx, candidates, "")
		cancel()
		if err == nil {
			c.nc, err = c.dialer.newClient(s, opts)
			if mayClaim && errors.Is(err, nats.ErrAuthorization) {
				err = c.connectConfined(ctx, s.url, cfg.Claim, cfg.ClaimSecret, opts)
			}
			if err == nil {
				if n := c.MaxPayload(); n < minServerPayload { // over a websocket the limit is known only now
					c.nc.Close()
					return payloadLimitError(s.url.Host, n)
				}
				return nil
			}
			if !isTransient(err) {
				refused = explainRefusal(c, cfg, id, err)
				if isRefusalOfIdentity(err) {
					refused = notAdmittedError{refused}
				}
				candidates = without(candidates, s.url)
			}
		}

		if errors.Is(err, errPayloadLimit) || errors.Is(err, errHandshake) {
			return err
		}
		if refused != nil && (err != nil && isTransient(err) || len(candidates) == 0) { // no other server is reachable
			return refused
		}

		if time.Since(lastWarning) >= warnInterval {
			lastWarning = time.Now()
			c.log.Warn("no NATS server responds: trying again until one does (is the hub running? start one with `distgear hub`)", "urls", urls, "err", err)
			if cfg.OnRetry != nil {
				cfg.OnRetry(err)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no NATS server responded at %s (is the hub running? start one with `distgear hub`): %w", urls, errors.Join(context.Cause(ctx), err))
		case <-time.After(retryWait):
		}
	}
}

// connectConfined connects with a claim to a server that has refused this client without one.
func (c *Conn) connectConfined(ctx context.Context, server *url.URL, name, secret string, opts []nats.Option) error {
	ctx, cancel := context.WithTimeout(ctx, c.dialer.timeout)
	defer cancel()
	s, err := c.dialer.dialAny(ctx, []*url.URL{server}, "")
	if err != nil {
		return errors.Join(nats.ErrNoServers, err)
	}

	claim := newClaim(name, secret)
	if c.nc, err = c.dialer.newClient(s, append(slices.Clip(opts), nats.UserInfoHandler(claim.userInfo))); err == nil {
		c.claim = claim
	}
	return err
}

// pingInterval returns how often the client pings its server. When the third ping is due and the
// first is still unanswered, the client reconnects. With several servers, a quick failover is
// worth more than tolerance of a slow network.
func pingInterval(servers int) time.Duration {
	if servers > 1 {
		return 500 * time.Millisecond
	}
	return silenceInterval
}

// Publish sends data, which it copies. It fails at once while the connection
// is down, and then nothing was sent.
func (c *Conn) Publish(subject string, data []byte) error {
	return c.nc.Publish(c.outgoing(subject), data)
}

// Settle waits until published messages have been written to the socket, but at most for a few
// turns of the scheduler. A publisher calls it before it builds the next batch, so that the data
// that accumulates meanwhile travels in one message.
func (c *Conn) Settle() {
	for range maxTurns {
		if n, err := c.nc.Buffered(); err != nil || n == 0 { // Buffered waits for a write in progress
			return
		}
		runtime.Gosched()
	}
}

// Gather yields to the scheduler until size stops changing, at most maxTurns times. Goroutines
// that are about to send can thus add their data to the next batch.
func (c *Conn) Gather(size func() int) {
	for turn, previous := 0, -1; turn < maxTurns; turn++ {
		n := size()
		if n == previous {
			return
		}
		previous = n
		runtime.Gosched()
	}
}

// maxTurns is how often Settle and Gather yield to the scheduler at most.
const maxTurns = 4

// MaxPayload returns the size of the largest message that the server accepts, in bytes.
func (c *Conn) MaxPayload() int { return int(c.nc.MaxPayload()) }

// Up reports whether the connection is established.
func (c *Conn) Up() bool { return c.nc.IsConnected() }

// ServerVersion returns the version of the connected NATS server, or "" if there is none.
func (c *Conn) ServerVersion() string { return c.nc.ConnectedServerVersion() }

// Subscribe calls f with each message, in order, on one goroutine of the connection. f owns the
// data and must not block. When Subscribe returns, the server knows of the subscription; stop ends
// it.
func (c *Conn) Subscribe(subject string, f func(data []byte)) (stop func(), err error) {
	return c.subscribe(subject, func(m *nats.Msg) { f(m.Data) })
}

func (c *Conn) subscribe(subject string, f nats.MsgHandler) (stop func(), err error) {
	s, err := c.nc.Subscribe(subject, f)
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}

	// No limit here, because messages that NATS drops are lost. The transport's flow control bounds
	// the queue.
	if err := s.SetPendingLimits(-1, -1); err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}

	if err := c.nc.FlushTimeout(5 * time.Second); err != nil {
		_ = s.Unsubscribe() // fails only when the connection is closed
		return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	if err := c.lastDenial("Subscription", subject); err != nil {
		_ = s.Unsubscribe() // the server does not know of it
		return nil, err
	}
	return func() { _ = s.Unsubscribe() }, nil // fails only when the connection is closed
}

func isDenial(err error, op, subject string) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), fmt.Sprintf("%s to %q", op, subject))
}

// lastDenial returns an ErrDenied if the server's last error refused this operation on the
// subject. The caller flushes first, so that the error has arrived.
func (c *Conn) lastDenial(op, subject string) error {
	if err := c.nc.LastError(); isDenial(err, op, subject) {
		return c.deniedError(err)
	}
	return nil
}

// MayPublish sends an empty message, and returns an ErrDenied when the server's
// permissions refuse that.
func (c *Conn) MayPublish(ctx context.Context, subject string) error {
	if err := c.Publish(subject, nil); err != nil {
		return err
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	return c.lastDenial("Publish", subject)
}

// Flush waits until the server has processed all messages published before.
func (c *Conn) Flush(ctx context.Context) error {
	if _, has := ctx.Deadline(); !has { // the NATS client requires a deadline
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Hour)
		defer cancel()
	}

	err := c.nc.FlushWithContext(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx) // the NATS client reports only ctx.Err
	}
	return err
}

// Close ends the connection and waits until its goroutines have seen it.
func (c *Conn) Close() {
	c.nc.Close()
	<-c.closed
	if c.dialer != nil {
		c.dialer.close()
	}
}
