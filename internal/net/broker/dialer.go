package broker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	dialTimeout  = 2 * time.Second        // for one server to answer
	headStart    = 100 * time.Millisecond // of one dial before the next starts in parallel
	retryWait    = 50 * time.Millisecond  // after all dials have failed; jitter may double it
	refusedWait  = time.Second            // after all servers have refused this client
	pollInterval = 20 * time.Millisecond  // between the NATS client's calls of nextServer

	// useDiscoveredAfter is how long only the configured addresses are tried. After that, the
	// addresses that the servers advertised are tried too, so one address is enough to find a whole
	// cluster. They come second because they may be unreachable behind NAT and in containers.
	useDiscoveredAfter = time.Second
)

// minServerPayload is the smallest max_payload that a server may have, in bytes. One message must
// hold an input or a result of distgear.MaxPayload, or a part of a snapshot of the ledger.
const minServerPayload = wire.MaxPayload

var errPayloadLimit = errors.New("too little for DistGear: set max_payload in its configuration to 1MB, the default, or more")

func payloadLimitError(address string, payload int) error {
	return fmt.Errorf("the NATS server at %s takes messages of at most %d bytes (max_payload), %w", address, payload, errPayloadLimit)
}

// dialer finds a server that answers, on behalf of the NATS client. The client itself would dial
// the servers one by one, for 2 s each, and block all publishers meanwhile. dialer dials them in
// parallel with staggered starts, and hands over the first connection on which a server has sent
// its INFO line.
//
// A reconnection has three steps:
//  1. The client polls nextServer, which starts one search goroutine.
//  2. search stores a connection in ready, and ends.
//  3. nextServer names that server, and the client gets the connection from Dial.
//
// The client holds its own lock when it calls nextServer and Dial, so neither may block, and mu is
// taken after that lock. close waits for the search goroutine and for watchSilence.
type dialer struct {
	configured []*url.URL    // the user's addresses, shuffled
	timeout    time.Duration // of one attempt to find a server
	log        *slog.Logger
	network    Network    // nil means TCP
	certs      *certs.Set // nil without ConnConfig.TLS
	clientTLS  bool       // the NATS client encrypts, with the certificates in Credentials

	wrapSocket func(net.Conn) net.Conn // see ConnConfig

	silence         *time.Timer // fires when nothing was read for silenceInterval; nil without watchSilence
	silenceInterval time.Duration

	ctx    context.Context // of the search
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	ready     *serverConn // the connection that the client has yet to take, or nil
	searching bool
	handed    net.Conn  // the connection that the client took last
	handedAt  time.Time // when it did
	lastHost  string    // host:port of that connection; the next search tries it last

	advertised []*url.URL // see rememberAdvertised

	refusals            int // consecutive reconnections that a server has refused
	refusedAt, warnedAt time.Time
}

// serverConn is a connection to a server that answered.
type serverConn struct {
	url  *url.URL
	conn net.Conn

	standIn string // host:port by which the client asks for the connection, if it no longer knows url
}

func newDialer(configured []*url.URL, log *slog.Logger) *dialer {
	d := &dialer{configured: slices.Clone(configured), log: log}
	rand.Shuffle(len(d.configured), func(i, j int) { d.configured[i], d.configured[j] = d.configured[j], d.configured[i] })
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

func (d *dialer) close() {
	// The client may still call nextServer. With the lock, its search begins before the wait or not at all.
	d.mu.Lock()
	d.cancel()
	d.mu.Unlock()
	d.wg.Wait()

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ready != nil {
		_ = d.ready.conn.Close() // nothing was sent
		d.ready = nil
	}
}

// newClient creates a NATS client whose first connection is s.
func (d *dialer) newClient(s *serverConn, opts []nats.Option) (*nats.Conn, error) {
	d.mu.Lock()
	d.ready = s
	d.mu.Unlock()

	nc, err := nats.Connect(s.url.String(), opts...)
	if conn, ok := s.conn.(*replayConn); ok && errors.Is(err, errSearching) {
		// The client has gone on to the servers that this one advertised, and reports only the last error.
		err = cmp.Or(conn.refusal, nats.ErrNoServers)
		if conn.opaque && conn.refusal == nil {
			err = errors.New("it requires TLS, and the handshake or the sign-in has failed: set TLS (DISTGEAR_TLS) here too; for a NATS of others check Credentials (DISTGEAR_CREDENTIALS)")
		}
	}
	if err != nil {
		return nil, err
	}

	d.rememberAdvertised(nc) // before SetServerPool drops them
	if len(d.configured) > 1 {
		all := make([]string, len(d.configured))
		for i, u := range d.configured {
			all[i] = u.String()
		}
		if err := nc.SetServerPool(all); err != nil {
			nc.Close()
			return nil, err
		}
	}
	return nc, nil
}

// rememberAdvertised keeps the addresses of the other servers as they were when the last one joined. A server withdraws
// those that it cannot reach, and the client forgets them. If that server then ends, they are the only way to the cluster.
func (d *dialer) rememberAdvertised(nc *nats.Conn) {
	var advertised []*url.URL
	for _, address := range nc.DiscoveredServers() {
		if u, err := url.Parse(address); err == nil {
			advertised = append(advertised, u)
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if len(advertised) > 0 {
		d.advertised = advertised
	}
}

// errSearching is Dial's answer while no server has been found.
var errSearching = errors.New("no server responds yet")

// Dial implements nats.CustomDialer. It returns the ready connection and does no I/O.
func (d *dialer) Dial(_, address string) (net.Conn, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.ready
	if s == nil || cmp.Or(s.standIn, s.url.Host) != address {
		return nil, errSearching
	}
	d.ready, d.handed, d.handedAt, d.lastHost = nil, s.conn, time.Now(), s.url.Host
	return s.conn, nil
}

// nextServer returns the server to which a disconnected client should connect, and the delay.
// Until the search has succeeded, it returns a placeholder that Dial refuses.
func (d *dialer) nextServer(pool []nats.Server, info nats.ServerInfo) (*nats.Server, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ready != nil {
		for i := range pool {
			if pool[i].URL.Host == d.ready.url.Host {
				return &pool[i], 0
			}
		}

		// The client accepts only a server of its pool, and signs in to all in the same way.
		d.ready.standIn = pool[0].URL.Host
		return &pool[0], 0
	}

	if !d.searching && d.ctx.Err() == nil {
		d.searching = true
		discovered := d.discovered(pool)
		d.wg.Go(func() { d.search(discovered, info.Cluster) })
	}
	return &pool[0], pollInterval
}

// discovered returns the known addresses that the user has not configured. It is called with mu held.
func (d *dialer) discovered(pool []nats.Server) (found []*url.URL) {
	var known []*url.URL
	for _, s := range pool {
		known = append(known, s.URL)
	}

	for _, u := range append(known, d.advertised...) {
		isSame := func(other *url.URL) bool { return other.Host == u.Host }
		if !slices.ContainsFunc(d.configured, isSame) && !slices.ContainsFunc(found, isSame) {
			found = append(found, u)
		}
	}
	return found
}

// search dials until a server answers or the dialer is closed, and stores the connection in ready.
func (d *dialer) search(discovered []*url.URL, cluster string) {
	d.mu.Lock()
	began, wait := time.Now(), time.Until(d.handedAt.Add(retryWait))
	if d.refusals > len(d.configured) { // the next server has had its chance
		wait = max(wait, time.Until(d.refusedAt.Add(refusedWait)))
	}
	last := d.lastHost
	d.mu.Unlock()

	servers := slices.Clone(d.configured)
	slices.SortStableFunc(servers, func(a, b *url.URL) int { return dialRank(a, last) - dialRank(b, last) })

	lastWarning := began.Add(firstWarnAfter - warnInterval)
	for {
		select {
		case <-time.After(wait):
		case <-d.ctx.Done():
			return
		}

		if discovered != nil && time.Since(began) > useDiscoveredAfter {
			servers, discovered = append(servers, discovered...), nil
		}
		ctx, cancel := context.WithTimeout(d.ctx, d.timeout)
		if discovered != nil {
			ctx, cancel = context.WithDeadline(d.ctx, began.Add(useDiscoveredAfter+retryWait))
		}
		s, err := d.dialAny(ctx, servers, cluster)
		cancel()
		if err == nil {
			d.mu.Lock()
			d.ready, d.searching = s, false
			d.mu.Unlock()
			return
		}

		if time.Since(lastWarning) >= warnInterval {
			lastWarning = time.Now()
			d.log.Warn("the connection to NATS is down and no server responds: trying again until one does", "err", err)
		}
		wait = retryWait + rand.N(retryWait)
	}
}

// isSignInError reports whether a server has refused the client's token or certificate.
func isSignInError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" || errors.Is(err, nats.ErrAuthorization)
}

// recordRefusal logs that a server has refused a reconnection, and slows down further attempts.
func (d *dialer) recordRefusal(err error) {
	d.mu.Lock()
	if time.Since(d.refusedAt) > warnInterval {
		d.refusals = 0
	}
	d.refusals, d.refusedAt = d.refusals+1, time.Now()
	due := time.Since(d.warnedAt) >= warnInterval
	if due {
		d.warnedAt = d.refusedAt
	}
	d.mu.Unlock()

	if d.certs != nil {
		err = d.certs.Explain(err)
	}
	if due {
		d.log.Warn("NATS no longer admits this process: trying again (has its token, certificate or right changed?)", "err", err)
	}
}

// dialRank is a sort key that puts the server of the last connection behind the others.
func dialRank(u *url.URL, last string) int {
	if u.Host == last {
		return 1
	}
	return 0
}

// dialAny connects to the first of the servers that answers. A discovered server must belong to
// the cluster: on this network, its address may lead to an unrelated server.
func (d *dialer) dialAny(ctx context.Context, servers []*url.URL, cluster string) (*serverConn, error) {
	i, conn, err := raceDials(ctx, len(servers), func(ctx context.Context, i int) (net.Conn, error) {
		if slices.Contains(d.configured, servers[i]) {
			return d.dialServer(ctx, servers[i], "")
		}
		return d.dialServer(ctx, servers[i], cluster)
	})
	if err != nil {
		return nil, err
	}
	return &serverConn{url: servers[i], conn: conn}, nil
}

func without(all []*url.URL, one *url.URL) []*url.URL {
	return slices.DeleteFunc(slices.Clone(all), func(u *url.URL) bool { return u == one })
}

// dialServer connects to a server, at whichever of its IP addresses answers first.
func (d *dialer) dialServer(ctx context.Context, u *url.URL, cluster string) (net.Conn, error) {
	hosts := []string{u.Hostname()}
	if net.ParseIP(hosts[0]) == nil {
		var err error
		if hosts, err = net.DefaultResolver.LookupHost(ctx, hosts[0]); err != nil {
			return nil, err
		}
		rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	}

	_, conn, err := raceDials(ctx, len(hosts), func(ctx context.Context, i int) (net.Conn, error) {
		return d.dialAddress(ctx, u, net.JoinHostPort(hosts[i], u.Port()), cluster)
	})
	return conn, err
}

// raceDials calls dial for 0 to n-1, starting the next call when one fails or after headStart. It
// returns the first connection with its index, and closes the others.
func raceDials(ctx context.Context, n int, dial func(ctx context.Context, i int) (net.Conn, error)) (int, net.Conn, error) {
	type result struct {
		i    int
		conn net.Conn
		err  error
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	begun, running := 0, 0
	begin := func() {
		if begun == n {
			return
		}
		i := begun
		begun++
		running++
		go func() { // waited for below
			conn, err := dial(ctx, i)
			results <- result{i, conn, err}
		}()
	}
	tick := time.NewTicker(headStart)
	defer tick.Stop()

	var first result
	var errs []error
	for begin(); running > 0; {
		select {
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				errs = append(errs, r.err)
				if first.conn == nil {
					begin()
				}
			case first.conn == nil:
				first = r
				cancel()
			default:
				_ = r.conn.Close() // nothing was sent
			}
		case <-tick.C:
			if first.conn == nil {
				begin()
			}
		}
	}

	if first.conn == nil {
		return 0, nil, errors.Join(errs...)
	}
	return first.i, first.conn, nil
}

// replayConn is a connection whose first bytes were read already. Read returns them again.
type replayConn struct {
	net.Conn

	dialer     *dialer
	head       []byte
	serverPort int   // on which the server says that it listens
	opaque     bool  // the NATS client encrypts, so Read sees no error of the server
	answered   bool  // Read was called after head
	refusal    error // if that call has failed, or read an error of the server
}

// Read implements io.Reader.
func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.head) > 0 {
		n := copy(b, c.head)
		c.head = c.head[n:]
		return n, nil
	}

	n, err := c.Conn.Read(b)
	c.dialer.noteRead()
	if !c.answered {
		c.answered, c.refusal = true, err
		if text, refused := bytes.CutPrefix(b[:n], []byte("-ERR ")); refused {
			c.refusal = fmt.Errorf("nats: %s", bytes.TrimSpace(text))
			if bytes.Contains(text, []byte("Authorization Violation")) {
				c.refusal = nats.ErrAuthorization
			}
		}
	}
	if err != nil {
		return n, err
	}
	return c.hideLongLineError(b[:n])
}

// dialAddress connects to an address, waits for the server's INFO line and checks it. Connecting
// is not enough: the system accepts connections even for a stopped process. A websocket server
// sends nothing until it gets a request, so its connection is returned unchecked.
func (d *dialer) dialAddress(ctx context.Context, u *url.URL, address, cluster string) (_ net.Conn, err error) {
	dial := new(net.Dialer).DialContext
	if d.network != nil {
		dial = d.network.DialContext
	}
	conn, err := dial(ctx, "tcp", address)
	if err == nil && d.wrapSocket != nil {
		conn = d.wrapSocket(conn)
	}
	if err != nil || isWebSocket(u) {
		return conn, err
	}
	defer func() {
		if err != nil {
			_ = conn.Close() // nothing was sent
		}
	}()

	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	r := bufio.NewReader(io.LimitReader(conn, 1<<20))
	line, err := r.ReadBytes('\n')
	if !stop() {
		return nil, fmt.Errorf("%s accepts connections and says nothing (does a NATS server listen there, and no gateway?): %w", address, context.Cause(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}

	body, isInfo := strings.CutPrefix(string(line), "INFO ")
	var info struct {
		Cluster      string `json:"cluster"`
		Port         int    `json:"port"`
		MaxPayload   int    `json:"max_payload"`
		TLSRequired  bool   `json:"tls_required"`
		TLSAvailable bool   `json:"tls_available"`
	}
	switch {
	case !isInfo || json.Unmarshal([]byte(body), &info) != nil:
		return nil, fmt.Errorf("%s is not a NATS server: it says %s", address, strconv.Quote(string(line[:min(len(line), 60)])))
	case cluster != "" && info.Cluster != cluster:
		return nil, fmt.Errorf("%s is of the NATS cluster %q, not %q", address, info.Cluster, cluster)
	case info.MaxPayload < minServerPayload:
		return nil, payloadLimitError(address, info.MaxPayload)
	}

	if d.certs != nil { // what followed the line in the clear is dropped
		encrypted, err := d.handshake(ctx, conn, u, info.TLSRequired || info.TLSAvailable)
		if err != nil {
			return nil, err
		}
		return &replayConn{Conn: encrypted, dialer: d, head: line, serverPort: info.Port}, nil
	}
	more, _ := r.Peek(r.Buffered()) // cannot fail: the bytes are buffered
	return &replayConn{Conn: conn, dialer: d, head: append(line, more...), serverPort: info.Port, opaque: info.TLSRequired || u.Scheme == "tls"}, nil
}
