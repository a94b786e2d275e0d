package broker

import (
	"bufio"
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

	"github.com/distgear/distgear/internal/transport/wire"
)

const (
	dialPatience = 2 * time.Second        // for one server to answer
	headStart    = 100 * time.Millisecond // of one server before the next is tried beside it
	retryWait    = 50 * time.Millisecond  // after all have failed; up to twice as long by chance
	lookAgain    = 20 * time.Millisecond  // between the client's questions for a server
	// toldAfter is how long only the addresses that the user gave are tried. Then
	// those that the servers told of are, too: whoever gave the address of one server of
	// a cluster finds the others. Behind NAT, and in containers, they lead nowhere.
	toldAfter = time.Second
)

// leastPayload is how large a message a server must take at least, in bytes: an input
// or a result of distgear.MaxPayload is in one, and so is a part of the ledger's snapshots.
const leastPayload = wire.MaxPayload

var errSmall = errors.New("too little for DistGear: set max_payload in its configuration to 1MB, the default, or more")

func tooSmall(address string, payload int) error {
	return fmt.Errorf("the NATS server at %s takes messages of at most %d bytes (max_payload), %w", address, payload, errSmall)
}

// finder finds a server that answers, for a client that would dial one after the
// other for 2 s each, and hold up all that publish meanwhile. It dials them beside
// each other, each a little later than the one before, and hands over the first
// connection on which a server has introduced itself.
//
// The client calls next and Dial while it holds its lock: neither blocks.
type finder struct {
	given []*url.URL // by the user, in an order of chance
	log   *slog.Logger

	ctx    context.Context // of the search
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	found     *found // nil: nobody, or the client has it
	searching bool
	handed    time.Time // when the client was given a connection last
	last      string    // host:port of that: of several it is tried last
}

// found is a server that answered.
type found struct {
	url  *url.URL
	conn net.Conn
}

func newFinder(given []*url.URL, log *slog.Logger) *finder {
	f := &finder{given: slices.Clone(given), log: log}
	rand.Shuffle(len(f.given), func(i, j int) { f.given[i], f.given[j] = f.given[j], f.given[i] })
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

func (f *finder) close() {
	f.cancel()
	f.wg.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drop()
}

// drop closes a connection that nobody took, with mu held.
func (f *finder) drop() {
	if f.found != nil {
		_ = f.found.conn.Close() // nothing was sent
		f.found = nil
	}
}

// hand makes a client of a connection, which is its first.
func (f *finder) hand(s *found, opts []nats.Option) (*nats.Conn, error) {
	f.mu.Lock()
	f.found = s
	f.mu.Unlock()
	nc, err := nats.Connect(s.url.String(), opts...)
	if err != nil {
		return nil, err
	}
	if len(f.given) > 1 {
		all := make([]string, len(f.given))
		for i, u := range f.given {
			all[i] = u.String()
		}
		if err := nc.SetServerPool(all); err != nil {
			nc.Close()
			return nil, err
		}
	}
	return nc, nil
}

// errLooking tells the client that no server was found yet.
var errLooking = errors.New("no server answers yet")

// Dial implements nats.CustomDialer: it returns what was found.
func (f *finder) Dial(_, address string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.found
	if s == nil || s.url.Host != address {
		return nil, errLooking
	}
	f.found, f.handed, f.last = nil, time.Now(), address
	return s.conn, nil
}

// next tells a client whose connection broke which server to connect to, and after
// how long. While none is found the answer is one that Dial refuses.
func (f *finder) next(pool []nats.Server, info nats.ServerInfo) (*nats.Server, time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.found != nil {
		for i := range pool {
			if pool[i].URL.Host == f.found.url.Host {
				return &pool[i], 0
			}
		}
		f.drop()
	}
	if !f.searching {
		f.searching = true
		var told []*url.URL
		for _, s := range pool {
			if !slices.ContainsFunc(f.given, func(u *url.URL) bool { return u.Host == s.URL.Host }) {
				told = append(told, s.URL)
			}
		}
		f.wg.Go(func() { f.search(told, info.Cluster) })
	}
	return &pool[0], lookAgain
}

// search looks for a server until one answers.
func (f *finder) search(told []*url.URL, cluster string) {
	f.mu.Lock()
	began, wait := time.Now(), time.Until(f.handed.Add(retryWait))
	last := f.last
	f.mu.Unlock()
	servers := slices.Clone(f.given)
	slices.SortStableFunc(servers, func(a, b *url.URL) int { return place(a, last) - place(b, last) })

	said := began.Add(waitingAfter - waitingAgain)
	for {
		select {
		case <-time.After(wait):
		case <-f.ctx.Done():
			return
		}
		if told != nil && time.Since(began) > toldAfter {
			servers, told = append(servers, told...), nil
		}
		ctx, cancel := context.WithTimeout(f.ctx, dialPatience)
		if told != nil {
			ctx, cancel = context.WithDeadline(f.ctx, began.Add(toldAfter+retryWait))
		}
		s, err := f.find(ctx, servers, cluster)
		cancel()
		if err == nil {
			f.mu.Lock()
			f.found, f.searching = s, false
			f.mu.Unlock()
			return
		}
		if time.Since(said) >= waitingAgain {
			said = time.Now()
			f.log.Warn("the connection to NATS is down and no server answers: trying again until one does", "err", err)
		}
		wait = retryWait + rand.N(retryWait)
	}
}

// place sorts the server that was connected last behind the others.
func place(u *url.URL, last string) int {
	if u.Host == last {
		return 1
	}
	return 0
}

// find returns the first of the servers that answers. One that the user did not give
// must be of the cluster: its address may be another's here.
func (f *finder) find(ctx context.Context, servers []*url.URL, cluster string) (*found, error) {
	i, conn, err := race(ctx, len(servers), func(ctx context.Context, i int) (net.Conn, error) {
		if slices.Contains(f.given, servers[i]) {
			return reach(ctx, servers[i], "")
		}
		return reach(ctx, servers[i], cluster)
	})
	if err != nil {
		return nil, err
	}
	return &found{servers[i], conn}, nil
}

func without(all []*url.URL, one *url.URL) []*url.URL {
	return slices.DeleteFunc(slices.Clone(all), func(u *url.URL) bool { return u == one })
}

// reach connects to a server, at whichever of its addresses answers.
func reach(ctx context.Context, u *url.URL, cluster string) (net.Conn, error) {
	hosts := []string{u.Hostname()}
	if net.ParseIP(hosts[0]) == nil {
		var err error
		if hosts, err = net.DefaultResolver.LookupHost(ctx, hosts[0]); err != nil {
			return nil, err
		}
		rand.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	}
	_, conn, err := race(ctx, len(hosts), func(ctx context.Context, i int) (net.Conn, error) {
		return greet(ctx, net.JoinHostPort(hosts[i], u.Port()), strings.HasPrefix(u.Scheme, "ws"), cluster)
	})
	return conn, err
}

// race calls dial for 0 to n-1, each when one before has failed or after headStart,
// and returns the first connection. It closes the others.
func race(ctx context.Context, n int, dial func(ctx context.Context, i int) (net.Conn, error)) (int, net.Conn, error) {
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
	var faults []error
	for begin(); running > 0; {
		select {
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				faults = append(faults, r.err)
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
		return 0, nil, errors.Join(faults...)
	}
	return first.i, first.conn, nil
}

// greeted is a connection of which the first line was read already.
type greeted struct {
	net.Conn

	head []byte
}

// Read implements io.Reader.
func (g *greeted) Read(b []byte) (int, error) {
	if len(g.head) > 0 {
		n := copy(b, g.head)
		g.head = g.head[n:]
		return n, nil
	}
	return g.Conn.Read(b)
}

// greet connects to an address and waits until a server introduces itself there: the
// system accepts connections also for a process that stands still. A websocket is
// silent until it is asked.
func greet(ctx context.Context, address string, silent bool, cluster string) (_ net.Conn, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil || silent {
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
	said, is := strings.CutPrefix(string(line), "INFO ")
	var info struct {
		Cluster    string `json:"cluster"`
		MaxPayload int    `json:"max_payload"`
	}
	switch {
	case !is || json.Unmarshal([]byte(said), &info) != nil:
		return nil, fmt.Errorf("%s is no NATS server: it says %s", address, strconv.Quote(string(line[:min(len(line), 60)])))
	case cluster != "" && info.Cluster != cluster:
		return nil, fmt.Errorf("%s is of the NATS cluster %q, not %q", address, info.Cluster, cluster)
	case info.MaxPayload < leastPayload:
		return nil, tooSmall(address, info.MaxPayload)
	}
	more, _ := r.Peek(r.Buffered()) // it is there
	return &greeted{conn, append(line, more...)}, nil
}
