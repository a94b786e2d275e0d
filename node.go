package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/broker"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/membership/members"
	"github.com/distgear/distgear/internal/runs"
	"github.com/distgear/distgear/internal/runs/durable"
	"github.com/distgear/distgear/internal/transport"

	"github.com/distgear/distgear/internal/nodeapi"
	"github.com/distgear/distgear/internal/runner"

	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/internal/transport/wire"
)

const (
	// Version is the version of this library.
	Version = "0.1.0"
	// MaxPayload is the largest encoded input or result, in bytes.
	MaxPayload = 1_000_000
	// ConfigFile is the file in the working directory whose settings fill the
	// zero fields of Config. Its keys are the field names in lower case.
	ConfigFile = "distgear.yaml"
	// NodeJoin is an event that the hub raises; its input is a cluster.Member. A node
	// that handles it is asked about every other node before that counts as a
	// member: it may run a plan on it, and its error refuses it.
	NodeJoin = "node.join"
	// NodeLost is an event that the hub raises, at least once and at one node
	// that handles it, after a node was lost. Its input is a cluster.Member.
	NodeLost = "node.lost"
)

// ledgerTTLs is how many of the hub's times-to-live a node's session with the
// ledger has: what it holds there outlives the change from one hub to another.
const ledgerTTLs = 3

// How long a node that leaves waits for the hub to take that up, and for a hub
// that did not answer before, or to which there is no connection.
const (
	hubPatience  = time.Second
	gonePatience = 200 * time.Millisecond
)

// Handler serves the commands of one kind. Actions and Events are Handlers.
type Handler interface {
	// Kind is the name it is addressed by.
	Kind() string
	// Serve runs one command and returns its encoded result. ctx ends at the
	// command's timeout and when it is cancelled.
	Serve(ctx context.Context, c *Command) ([]byte, error)
}

// Node is one process that has joined a cluster, or stands alone. It is safe
// for concurrent use.
type Node struct {
	cfg   Config
	name  cluster.NodeName
	id    transport.ID
	since time.Time

	pool    *runner.Pool
	where   *membership.Map // where commands go
	room    nodeapi.Node
	hub     *hub.Hub                           // nil unless this process hosts it
	conn    *broker.Conn                       // nil when alone
	end     *transport.Endpoint                // nil when alone
	session atomic.Pointer[membership.Session] // nil when alone, and while joining
	asker   membership.Asker                   // unused when alone
	meter   membership.Meter
	runs    *runs.Registry
	events  *durable.Client
	host    *runs.Host // this node as runs see it
	signals signalTypes
	bye     membership.Farewell

	offers   atomic.Pointer[offers]
	builtin  map[string]runs.QueryHandler
	replies  sync.Pool    // of chan struct{}: in a bubble of testing/synctest those of another are of no use
	active   runner.Gauge // commands being served, and runs' late work
	draining atomic.Bool
	left     atomic.Bool // set when Leave is through

	wg   sync.WaitGroup // raises that are held back
	done chan struct{}
	stop chan struct{} // closed when leaving begins to be hard

	watchers membership.Watchers

	mu      sync.Mutex
	leaving bool
	err     error
}

// offers is what a node handles; it is replaced, never changed.
type offers struct{ m map[string]*offer }

type offer struct {
	h        Handler // wrapped
	plain    Handler // as the user gave it; nil when Wrap may look at what passes
	event    bool    // it is an Event, or built around one
	durable  bool    // and Durable
	direct   bool    // it is an Event and nothing is around it
	inFlight atomic.Int64
}

// Join makes this process a node: alone, hosting the hub (Serve), or of the
// cluster whose hub is at Hub. It returns once the node counts as a member, or
// with ErrRefused when the hub or a handler of NodeJoin will not have it.
// It waits for a hub that is not there yet until ctx ends.
func Join(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, name: cfg.Name, since: time.Now(), pool: runner.New(),
		done: make(chan struct{}), stop: make(chan struct{}),
	}
	n.id = transport.NewID(n.since)
	if n.name == "" {
		host, _ := os.Hostname() // an empty one will do
		n.name = cluster.NodeName(defaultNodeName(host, rand.Uint64()))
	}
	if err := members.CheckName(string(n.name)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	n.where = n.mapped()
	n.host = n.hosting()
	n.runs = runs.NewRegistry(n.host)
	n.offers.Store(&offers{map[string]*offer{}})
	n.builtin = n.runs.QueryHandlers()
	n.builtin[kindHeard] = n.heard
	n.builtin[kindAlike] = n.serveAlike
	n.builtin[kindInput] = n.answerInput
	n.builtin[kindSignal] = n.answerSignal
	if err := n.Handle(cfg.Handlers...); err != nil {
		return nil, err
	}
	n.room.Name, n.room.Logger, n.room.Execution = string(n.name), cfg.Logger, n.works()
	if cfg.Serve == "" && cfg.Hub == "" {
		n.room.Ledger = ledger.NewAlone()
		n.desk()
		n.offerRuns()
		return n, nil
	}
	if err := n.connect(ctx); err != nil {
		n.close()
		n.rest()
		return nil, err
	}
	return n, nil
}

func (n *Node) connect(ctx context.Context) (err error) {
	ctx, fail := context.WithCancelCause(ctx) // a subject that the NATS refuses would be waited for
	defer fail(nil)
	conn := broker.ConnConfig{
		URLs: n.cfg.Hub, Token: n.cfg.Token, Credentials: n.cfg.Credentials, Name: n.cfg.Cluster + "/" + string(n.name), Logger: n.cfg.Logger,
		OnUp:     func() { n.end.Reconnected(); n.room.Ledger.Reconnected() },
		OnDenied: fail,
	}
	if n.cfg.Serve != "" {
		h := hub.Config{Cluster: n.cfg.Cluster, Listen: n.cfg.Serve, Token: n.cfg.Token, TTL: n.cfg.TTL, Logger: n.cfg.Logger,
			Name: string(n.name), Route: n.cfg.Route, Dir: n.cfg.Dir, Version: Version, Node: uint64(n.id)}
		if n.cfg.Peers != "" {
			h.Peers = strings.Split(n.cfg.Peers, ",")
		}
		if strings.Contains(h.Listen, "://") { // a NATS cluster that exists already
			h.URLs, h.Listen, conn.URLs = h.Listen, "", h.Listen
			h.Credentials = n.cfg.Credentials
		}
		if n.hub, err = hub.Start(ctx, h); err != nil {
			return err
		}
		conn.Server = n.hub.Server()
	}
	// The endpoint must stand before the connection may call it.
	ready := make(chan struct{})
	up := conn.OnUp
	conn.OnUp = func() { <-ready; up() }
	n.conn, err = broker.Dial(ctx, conn)
	if err != nil {
		close(ready)
		return err
	}
	prefix := hub.Prefix(n.cfg.Cluster)
	n.room.Ledger = ledger.New(ledger.Config{
		Conn: n.conn, Prefix: prefix, Name: string(n.name), TTL: ledgerTTLs * cmp.Or(n.cfg.TTL, 3*time.Second), Logger: n.cfg.Logger,
	})
	n.desk()
	n.end, err = transport.Open(transport.Config{
		ID: n.id, Name: string(n.name), Prefix: prefix, Conn: n.conn, Runner: n.pool, Serve: n.serveLink, Logger: n.cfg.Logger,
		Gone: fault.NeverRan(fmt.Errorf("%w: its process is gone, or has no connection", ErrNoNode), fault.Refused).Error,
	})
	n.room.Links = n.end
	close(ready)
	if err != nil {
		return err
	}
	n.asker.Endpoint, n.asker.Done, n.room.Ask = n.end, n.done, n.asker.Ask
	s, err := membership.Open(ctx, membership.Config{
		Name: string(n.name), Version: Version, Labels: n.cfg.Labels, Endpoint: n.end, Conn: n.conn, Prefix: prefix,
		Kinds: n.kinds, Load: n.load, OnChange: n.changed, OnLapse: n.lapsed, Logger: n.cfg.Logger,
		OnGone: func(life uint64) { n.end.Forget(transport.ID(life)) },
		OnTTL:  func(ttl time.Duration) { n.room.Ledger.SetTTL(ledgerTTLs * ttl) },
	})
	if refused, ok := errors.AsType[*membership.RefusedError](err); ok {
		return fmt.Errorf("%w: %w", ErrRefused, refused)
	}
	if err == nil {
		n.session.Store(s)
		n.offerRuns()
	}
	return err
}

// Room is what the packages of this module that stand on a node need of it. It
// is of no use to others.
func (n *Node) Room() *nodeapi.Node { return &n.room }

// Name is the node's name.
func (n *Node) Name() cluster.NodeName { return n.name }

// HubURL is what other processes set as Config.Hub; empty when alone.
func (n *Node) HubURL() string {
	if n.hub != nil && n.hub.Server() != nil {
		return n.hub.URL()
	}
	if n.hub != nil {
		return n.cfg.Serve
	}
	return n.cfg.Hub
}

// Done is closed when the node has left.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err is why the node is done: nil before, ErrLeft after Leave.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// Handle adds handlers. When it returns, the hub knows of them, unless it
// cannot be reached: then it is told later. All faults are in one error, and
// then none is added. It panics on a nil handler.
func (n *Node) Handle(hs ...Handler) error {
	if err := n.add(hs); err != nil {
		return err
	}
	n.tellKinds()
	if n.session.Load() != nil || n.room.Ledger != nil && n.end == nil {
		n.offerRuns()
	}
	return nil
}

// add adds handlers to the offers. The user's Kind and Wrap are called under mu: they may
// panic, or end the goroutine.
func (n *Node) add(hs []Handler) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.offers.Load().m
	m := make(map[string]*offer, len(old)+len(hs))
	for k, o := range old {
		m[k] = o
	}
	var faults []error
	for _, h := range hs {
		k := h.Kind()
		if err := errors.Join(check(h), n.unfit(h)); err != nil {
			faults = append(faults, err)
			continue
		}
		if m[k] != nil {
			faults = append(faults, fmt.Errorf("kind %q is handled here already", k))
			continue
		}
		o := &offer{h: h, plain: h}
		if e, ok := h.(interface{ event() Handler }); ok {
			o.event, o.direct = true, e.event() == h && n.cfg.Wrap == nil
			if e, ok := e.event().(interface{ durable() bool }); ok {
				o.durable = e.durable()
			}
		}
		if n.cfg.Wrap != nil {
			o.h, o.plain = n.cfg.Wrap(h), nil
		}
		m[k] = o
	}
	if n.leaving {
		faults = append(faults, ErrLeft)
	}
	if len(faults) > 0 {
		return fmt.Errorf("%w: %w", ErrInvalid, errors.Join(faults...))
	}
	n.offers.Store(&offers{m})
	return nil
}

// tellKinds tells the hub what this node handles now.
func (n *Node) tellKinds() {
	s := n.session.Load()
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := s.SetKinds(ctx); err != nil {
		n.cfg.Logger.Warn("the hub does not know of new handlers yet", "err", err)
	}
}

// check finds what is wrong with a handler.
func check(h Handler) error {
	k := h.Kind()
	if k == "" || len(k) > 128 || strings.HasPrefix(k, "_") || strings.ContainsAny(k, "/ \t\r\n") {
		return fmt.Errorf("kind %q: at most 128 bytes, without blanks or /, not starting with _", k)
	}
	if v, ok := h.(interface{ valid() error }); ok {
		if err := v.valid(); err != nil {
			return fmt.Errorf("%s: %w", k, err)
		}
	}
	return nil
}

// unfit returns why values of a handler cannot travel. A process that is alone may do without that, and its log warns.
func (n *Node) unfit(h Handler) error {
	v, ok := h.(interface{ unfit() error })
	if !ok {
		return nil
	}
	err := v.unfit()
	if err != nil && n.cfg.Hub == "" && n.cfg.Serve == "" && !n.cfg.EncodeAll {
		n.cfg.Logger.Warn("this works only while the process is alone, if at all", "handler", h.Kind(), "err", err)
		return nil
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", h.Kind(), err)
	}
	return err
}

// kinds is what the hub is told that this node handles.
func (n *Node) kinds() []string {
	if n.draining.Load() {
		return nil
	}
	m := n.offers.Load().m
	ks := make([]string, 0, len(m))
	for k, o := range m {
		ks = append(ks, k)
		if o.durable {
			ks = append(ks, lasts+k)
		}
	}
	ks = append(ks, n.room.OfferedKinds()...)
	slices.Sort(ks)
	return ks
}

// changed takes a change of membership in: links learn whose session is over.
// The session calls it in order.
func (n *Node) changed(m members.Member) {
	id := transport.ID(m.Life)
	if id != n.id {
		switch m.State {
		case members.Left:
			n.saidGoodbye(id)
		case members.Lost:
			n.end.Over(id)
		case members.Alive, members.Joining:
			n.end.Back(id)
		}
	}
	n.watchers.Put(&m)
	n.bye.Heard("")
	n.room.NotifyChanged()
}

// lapsed stops what this node does for others: the hub may count it as lost
// from now on, and what it did be done or undone elsewhere (S9). Runs go on:
// they belong to this node.
func (n *Node) lapsed() {
	offers := n.offers.Load().m
	n.end.CancelRunning(func(in *transport.Inbound) bool {
		o := offers[in.Kind]
		return o != nil && !o.event || isBuiltin(in.Kind) && n.room.RawHandler(in.Kind) != nil
	})
}

// Leave finishes what is in flight without taking new work, then leaves. When
// ctx ends first, what runs is cancelled and left behind: the error says how
// much. Later calls wait for the first and return its answer's absence: nil.
//
// In a cluster other nodes go on with the durable runs of this one. A process that is alone
// has them in its memory, and they end with it: Leave waits for those that have begun, also while
// they sleep (Run.Sleep), for however long: give it a ctx with a deadline. It does not wait for
// runs that wait for a signal or an approval, nor for delayed raises: these are lost.
func (n *Node) Leave(ctx context.Context) error {
	n.mu.Lock()
	if n.leaving {
		n.mu.Unlock()
		select {
		case <-n.done:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	n.leaving = true
	n.mu.Unlock()
	n.draining.Store(true)
	n.room.NotifyLeaving()
	s, patience := n.session.Load(), hubPatience
	if s != nil {
		if !n.conn.Up() {
			patience = gonePatience
		}
		sctx, cancel := context.WithTimeout(ctx, patience)
		if s.SetKinds(sctx) != nil { // a hub that cannot be told finds out by itself
			patience = gonePatience
		}
		cancel()
	}
	err := n.finish(ctx)
	close(n.stop)
	n.active.Close()
	if s != nil {
		sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		if s.Leave(sctx) == nil { // else the hub sees it as lost
			n.bye.Wait(context.WithoutCancel(ctx), n.others)
			n.active.Drained(ctx) // an undo may have come meanwhile (S13)
		}
		cancel()
	}
	n.runs.CancelAll()
	n.room.NotifyLeft()
	if n.end != nil {
		n.end.CancelRunning(func(*transport.Inbound) bool { return true })
	}
	n.close()
	n.mu.Lock()
	n.err = ErrLeft
	n.mu.Unlock()
	n.left.Store(true)
	close(n.done)
	if err != nil {
		go n.rest() // until what is left behind heeds that it was cancelled
		return err
	}
	n.rest()
	return nil
}

// finish waits until nothing is in flight here. When ctx ends first, its error says how much is.
func (n *Node) finish(ctx context.Context) error {
	switch asleep, ok := n.events.Drain(ctx, n.active.Drained); {
	case ok:
		return nil
	case asleep == 0:
		return fmt.Errorf("left with %d commands unfinished: %w", n.active.Count(), context.Cause(ctx))
	default:
		return fmt.Errorf("left with %d commands and %d sleeping durable runs unfinished: %w", n.active.Count(), asleep, context.Cause(ctx))
	}
}

// notFound replaces err, which says that a run or a node was not found, by ErrLeft if this node has left: it sees nothing
// of the cluster any more.
func (n *Node) notFound(err error) error {
	if n.left.Load() && (errors.Is(err, ErrNoRun) || errors.Is(err, ErrNoNode)) {
		return ErrLeft
	}
	return err
}

// rest waits for the goroutines that run commands, and ends them.
func (n *Node) rest() {
	n.pool.Close()
	n.wg.Wait()
}

// close releases what connect took, in reverse.
func (n *Node) close() {
	if s := n.session.Load(); s != nil {
		s.Close()
	}
	if n.room.Ledger != nil {
		n.room.Ledger.Close()
	}
	if n.end != nil {
		n.end.Close()
	}
	if n.conn != nil {
		n.conn.Close()
	}
	if n.hub != nil {
		n.hub.Close()
	}
}

// hosting is this node as runs see it.
func (n *Node) hosting() *runs.Host {
	return &runs.Host{
		Here: n.where.Here, Log: n.cfg.Logger, Stop: n.stop,
		PlaceCommand: n.where.FindStep, CancelCommand: n.cancel, ReportError: reportError, LiveNodes: n.where.Places, Request: n.request, Hold: n.active.Hold, Free: n.active.Done,
		Clock: func() time.Time { return n.hubTime(time.Now()) },
		SendCommand: func(at membership.Place, c *wire.Command, begin time.Time, lost time.Duration, r transport.Receiver) (runs.SentCommand, error) {
			if !begin.IsZero() {
				c.Start = span.At(n.hubTime(begin))
			}
			return n.start(at, c, lost, r)
		},
	}
}

// hubTime is the hub's time at a time here, as far as it is known.
func (n *Node) hubTime(now time.Time) time.Time {
	if s := n.session.Load(); s != nil {
		return s.HubTime(now)
	}
	return now
}

// MaxPayload is spelled out for readers of the documentation. This does not compile if it
// differs from the limit that is enforced.
var _ [0]struct{} = [MaxPayload - wire.MaxPayload]struct{}{}
