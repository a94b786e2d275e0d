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

	// MaxPayload is the maximum size of an encoded input or result, in bytes.
	MaxPayload = 1_000_000

	// ConfigFile is the file in the working directory whose settings fill the zero fields of
	// [Config]. Its keys are the field names in lower case.
	ConfigFile = "distgear.yaml"

	// NodeJoin is the name of an event that the hub raises before a node becomes a member, if
	// another node handles it. The input is a [cluster.Member]. The handler may run a plan on the
	// joining node, and refuses that node by returning an error.
	NodeJoin = "node.join"

	// NodeLost is the name of an event that the hub raises after a node was lost: at least once, on
	// one node that handles it. The input is a [cluster.Member].
	NodeLost = "node.lost"
)

// ledgerTTLs is the time-to-live of a node's session with the ledger, in multiples of the hub's
// TTL. It is long enough for the session's locks and leases to survive a failover between hubs.
const ledgerTTLs = 3

const (
	// hubTimeout limits a request that the node can do without, such as announcing its leave.
	hubTimeout = time.Second

	// unreachableHubTimeout replaces hubTimeout in Leave if the hub is not connected, or has just
	// failed to answer.
	unreachableHubTimeout = 200 * time.Millisecond
)

// A Handler serves the commands of one kind. [*Action] and [*Event] are Handlers.
type Handler interface {
	// Kind returns the name by which commands address the handler. It has 1 to 128 bytes, contains
	// no slash or white space, and does not start with an underscore.
	Kind() string

	// Serve runs one command and returns its encoded result. ctx ends when the command times out
	// or is cancelled.
	Serve(ctx context.Context, c *Command) ([]byte, error)
}

// A Node is a process's membership of a cluster, or a process that is alone. [Join] creates it and
// [Node.Leave] ends it. It is safe for concurrent use.
type Node struct {
	// A node goes through these phases, and never back:
	//
	//	joining   Join is running. session is nil; Config.Handlers are served already.
	//	member    session is set, unless the node is alone.
	//	draining  Leave has begun. Only undos and the steps of this node's runs are admitted.
	//	stopping  stop is closed. Delayed raises fail, and remaining work is cancelled.
	//	left      left is set and done is closed. Operations return ErrLeft.
	//
	// Handlers run on the goroutines of pool. Sending and serving commands does not take mu: it
	// uses atomics, and fields that are constant after Join. mu is never held during I/O.
	cfg   Config
	name  cluster.NodeName
	id    transport.ID // of this life of the node; new at each Join
	since time.Time    // when Join was called

	pool        *runner.Pool
	placement   *membership.Map                    // chooses the node for a command
	api         nodeapi.Node                       // this node as objects, tasks and durable runs see it
	hub         *hub.Hub                           // nil unless this process hosts it
	conn        *broker.Conn                       // nil when alone
	endpoint    *transport.Endpoint                // nil when alone
	session     atomic.Pointer[membership.Session] // nil when alone, and while joining
	asker       membership.Asker                   // unused when alone
	meter       membership.Meter
	runs        *runs.Registry
	durableRuns *durable.Client
	host        *runs.Host          // this node as runs see it
	signals     signalTypes         // for CheckSignal
	farewell    membership.Farewell // the members that have acknowledged this node's leave

	offers    atomic.Pointer[offers]       // replaced under mu
	builtin   map[string]runs.QueryHandler // the handlers of built-in kinds
	doneChans sync.Pool                    // for directCall; per node, as channels cannot cross synctest bubbles
	active    runner.Gauge                 // what Leave waits for: commands being served, late work of runs
	draining  atomic.Bool
	left      atomic.Bool

	delayedRaises sync.WaitGroup // added to under mu, while !leaving
	done          chan struct{}  // closed when the node has left
	stop          chan struct{}  // closed when draining is over

	watchers membership.Watchers

	mu      sync.Mutex
	leaving bool  // Leave was called
	err     error // the result of Err
}

// offers is an immutable snapshot of the handlers of a node.
type offers struct{ byKind map[string]*offer }

// An offer is a handler that the node has registered.
type offer struct {
	handler  Handler      // wrapped by Config.Wrap
	plain    Handler      // as the user gave it; nil with Config.Wrap, which must not be bypassed
	event    bool         // the handler is an Event, or embeds one
	durable  bool         // that Event is durable
	direct   bool         // the handler is a bare Event: neither embedded nor wrapped
	inFlight atomic.Int64 // commands being served
}

// Join makes this process a node. The node hosts a hub if cfg.Serve is set, joins the hub at
// cfg.Hub if that is set, and is otherwise alone.
//
// Join returns once the node is a member. If the hub is not up yet, Join waits for it until ctx
// ends. It returns [ErrRefused] if the hub or a handler of [NodeJoin] refuses the node.
func Join(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}

	n := &Node{
		cfg:   cfg,
		name:  cfg.Name,
		since: time.Now(),
		pool:  runner.New(),
		done:  make(chan struct{}),
		stop:  make(chan struct{}),
	}
	n.id = transport.NewID(n.since)
	if n.name == "" {
		host, _ := os.Hostname() // an empty name has a fallback
		n.name = cluster.NodeName(defaultNodeName(host, rand.Uint64()))
	}
	if err := members.CheckName(string(n.name)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	n.placement = n.newPlacement()
	n.host = n.newRunHost()
	n.runs = runs.NewRegistry(n.host)
	n.offers.Store(&offers{map[string]*offer{}})

	n.builtin = n.runs.QueryHandlers()
	n.builtin[kindLeaveAck] = n.serveLeaveAck
	n.builtin[kindSameInput] = n.serveSameInput
	n.builtin[kindCheckInput] = n.serveCheckInput
	n.builtin[kindCheckSignal] = n.serveCheckSignal

	if err := n.Handle(cfg.Handlers...); err != nil {
		return nil, err
	}

	n.api.Name, n.api.Logger, n.api.Execution = string(n.name), cfg.Logger, n.newExecution()
	if cfg.Serve == "" && cfg.Hub == "" {
		n.api.Ledger = ledger.NewAlone()
		n.initDurableRuns()
		n.offerDurableEvents()
		return n, nil
	}

	if err := n.connect(ctx); err != nil {
		n.disconnect()
		n.stopGoroutines()
		return nil, err
	}
	return n, nil
}

// connect starts the hub if this process hosts it, connects to NATS, and opens the node's endpoint
// and session. After an error the caller must call disconnect.
func (n *Node) connect(ctx context.Context) (err error) {
	// If NATS denies a subject, fail at once and do not wait for an answer that cannot come.
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	conn := broker.ConnConfig{
		URLs:        n.cfg.Hub,
		Token:       n.cfg.Token,
		Credentials: n.cfg.Credentials,
		Name:        n.cfg.Cluster + "/" + string(n.name),
		Logger:      n.cfg.Logger,
		OnUp:        func() { n.endpoint.Reconnected(); n.api.Ledger.Reconnected() },
		OnDenied:    fail,
	}

	if n.cfg.Serve != "" {
		h := hub.Config{
			Cluster: n.cfg.Cluster,
			Listen:  n.cfg.Serve,
			Token:   n.cfg.Token,
			TTL:     n.cfg.TTL,
			Logger:  n.cfg.Logger,
			Name:    string(n.name),
			Route:   n.cfg.Route,
			Dir:     n.cfg.Dir,
			Version: Version,
			Node:    uint64(n.id),
		}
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

	// OnUp uses the endpoint, which can be opened only after Dial has returned.
	ready := make(chan struct{})
	up := conn.OnUp
	conn.OnUp = func() { <-ready; up() }
	n.conn, err = broker.Dial(ctx, conn)
	if err != nil {
		close(ready)
		return err
	}

	prefix := hub.Prefix(n.cfg.Cluster)
	n.api.Ledger = ledger.New(ledger.Config{
		Conn:   n.conn,
		Prefix: prefix,
		Name:   string(n.name),
		TTL:    ledgerTTLs * cmp.Or(n.cfg.TTL, 3*time.Second),
		Logger: n.cfg.Logger,
	})
	n.initDurableRuns()

	n.endpoint, err = transport.Open(transport.Config{
		ID:     n.id,
		Name:   string(n.name),
		Prefix: prefix,
		Conn:   n.conn,
		Runner: n.pool,
		Serve:  n.serveInbound,
		Logger: n.cfg.Logger,
		Gone:   fault.NeverRan(fmt.Errorf("%w: its process is gone, or has no connection", ErrNoNode), fault.Refused).Error,
	})
	n.api.Links = n.endpoint
	close(ready)
	if err != nil {
		return err
	}

	n.asker.Endpoint, n.asker.Done, n.api.Ask = n.endpoint, n.done, n.asker.Ask
	s, err := membership.Open(ctx, membership.Config{
		Name:     string(n.name),
		Version:  Version,
		Labels:   n.cfg.Labels,
		Endpoint: n.endpoint,
		Conn:     n.conn,
		Prefix:   prefix,
		Kinds:    n.offeredKinds,
		Load:     n.currentLoad,
		OnChange: n.handleMemberChange,
		OnLapse:  n.handleSessionLapse,
		Logger:   n.cfg.Logger,
		OnGone:   func(life uint64) { n.endpoint.Forget(transport.ID(life)) },
		OnTTL:    func(ttl time.Duration) { n.api.Ledger.SetTTL(ledgerTTLs * ttl) },
	})
	if refused, ok := errors.AsType[*membership.RefusedError](err); ok {
		return fmt.Errorf("%w: %w", ErrRefused, refused)
	}
	if err == nil {
		n.session.Store(s)
		n.offerDurableEvents()
	}
	return err
}

// Room returns the node's interface for the other packages of this module. Programs have no use for
// it.
func (n *Node) Room() *nodeapi.Node { return &n.api }

// Name returns the name of the node.
func (n *Node) Name() cluster.NodeName { return n.name }

// HubURL returns the address that other processes set as [Config.Hub] to join this node's cluster.
// It is empty if the node is alone.
func (n *Node) HubURL() string {
	if n.hub != nil && n.hub.Server() != nil {
		return n.hub.URL()
	}
	if n.hub != nil {
		return n.cfg.Serve
	}
	return n.cfg.Hub
}

// Done returns a channel that is closed when the node has left.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns nil until the node has left, and [ErrLeft] after that.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// Handle adds handlers to the node. When it returns, the hub knows of them; a hub that cannot be
// reached is informed later.
//
// If any handler is invalid, none is added, and the error wraps [ErrInvalid] and lists all
// problems. Handle panics if a handler is nil.
func (n *Node) Handle(hs ...Handler) error {
	if err := n.addOffers(hs); err != nil {
		return err
	}

	n.announceKinds()

	// Not while the node is joining: Join does this when it is ready.
	if n.session.Load() != nil || n.api.Ledger != nil && n.endpoint == nil {
		n.offerDurableEvents()
	}
	return nil
}

// addOffers registers all of hs, or none. It calls the user's Kind and Wrap with mu held; they may
// panic or end the goroutine, so the unlock must be deferred.
func (n *Node) addOffers(hs []Handler) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.offers.Load().byKind
	m := make(map[string]*offer, len(old)+len(hs))
	for k, o := range old {
		m[k] = o
	}

	var faults []error
	for _, h := range hs {
		k := h.Kind()
		if err := errors.Join(checkHandler(h), n.checkHandlerTypes(h)); err != nil {
			faults = append(faults, err)
			continue
		}
		if m[k] != nil {
			faults = append(faults, fmt.Errorf("kind %q is handled here already", k))
			continue
		}

		o := &offer{handler: h, plain: h}
		if e, ok := h.(interface{ event() Handler }); ok {
			o.event, o.direct = true, e.event() == h && n.cfg.Wrap == nil
			if e, ok := e.event().(interface{ durable() bool }); ok {
				o.durable = e.durable()
			}
		}
		if n.cfg.Wrap != nil {
			o.handler, o.plain = n.cfg.Wrap(h), nil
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

// announceKinds sends the hub the kinds that this node offers now.
func (n *Node) announceKinds() {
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

// checkHandler validates the kind of a handler, and the fields of an Action or Event.
func checkHandler(h Handler) error {
	k := h.Kind()
	if k == "" || len(k) > 128 || strings.HasPrefix(k, "_") || strings.ContainsAny(k, "/ \t\r\n") {
		return fmt.Errorf("kind %q: at most 128 bytes, without blanks or /, not starting with _", k)
	}
	if v, ok := h.(interface{ validate() error }); ok {
		if err := v.validate(); err != nil {
			return fmt.Errorf("%s: %w", k, err)
		}
	}
	return nil
}

// checkHandlerTypes returns an error if the values of h cannot be sent between nodes. A node that
// is alone may never encode them, so it only logs a warning.
func (n *Node) checkHandlerTypes(h Handler) error {
	v, ok := h.(interface{ checkTypes() error })
	if !ok {
		return nil
	}

	err := v.checkTypes()
	if err != nil && n.cfg.Hub == "" && n.cfg.Serve == "" && !n.cfg.EncodeAll {
		n.cfg.Logger.Warn("this works only while the process is alone, if at all", "handler", h.Kind(), "err", err)
		return nil
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", h.Kind(), err)
	}
	return err
}

// offeredKinds returns the sorted kinds to announce to the hub. A draining node offers none.
func (n *Node) offeredKinds() []string {
	if n.draining.Load() {
		return nil
	}

	m := n.offers.Load().byKind
	ks := make([]string, 0, len(m))
	for k, o := range m {
		ks = append(ks, k)
		if o.durable {
			ks = append(ks, durableKindPrefix+k)
		}
	}
	ks = append(ks, n.api.OfferedKinds()...)
	slices.Sort(ks)
	return ks
}

// handleMemberChange passes a change of membership to the transport, the watchers and the
// listeners. The session calls it for each change, in order.
func (n *Node) handleMemberChange(m members.Member) {
	id := transport.ID(m.Life)
	if id != n.id {
		switch m.State {
		case members.Left:
			n.acknowledgeLeave(id)
		case members.Lost:
			n.endpoint.Over(id)
		case members.Alive, members.Joining:
			n.endpoint.Back(id)
		}
	}

	n.watchers.Put(&m)
	n.farewell.Heard("") // a Leave in progress may have one member less to wait for
	n.api.NotifyChanged()
}

// handleSessionLapse cancels the commands that this node runs for others. From now on the hub may
// declare the node lost, and its work may be repeated or undone elsewhere (S9). Runs continue,
// since they belong to this node.
func (n *Node) handleSessionLapse() {
	offers := n.offers.Load().byKind
	n.endpoint.CancelRunning(func(in *transport.Inbound) bool {
		o := offers[in.Kind]
		return o != nil && !o.event || isBuiltin(in.Kind) && n.api.RawHandler(in.Kind) != nil
	})
}

// Leave stops accepting new work, waits for the work in flight, and leaves the cluster. If ctx ends
// first, the remaining work is cancelled and abandoned, and the error says how much there was.
// Later calls wait for the first one and return nil, or the cause of their ctx if it ends first.
//
// In a cluster, other nodes take over this node's durable runs. A node that is alone keeps its
// durable runs in memory, and they end with it. Leave then waits for those that have begun, even
// through a [Run.Sleep] of any length, so pass a ctx with a deadline. It does not wait for delayed
// raises or for runs that wait for a signal or an approval: these are lost.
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

	// Refuse new work, and withdraw this node's kinds so that others send none.
	n.draining.Store(true)
	n.api.NotifyLeaving()
	s, timeout := n.session.Load(), hubTimeout
	if s != nil {
		if !n.conn.Up() {
			timeout = unreachableHubTimeout
		}
		sctx, cancel := context.WithTimeout(ctx, timeout)
		if s.SetKinds(sctx) != nil { // an unreachable hub will find out by itself
			timeout = unreachableHubTimeout
		}
		cancel()
	}

	err := n.drain(ctx)
	close(n.stop)
	n.active.Close()

	// End the session, and keep refusing commands until all members know of that.
	if s != nil {
		sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		if s.Leave(sctx) == nil { // otherwise the hub will declare the node lost
			n.farewell.Wait(context.WithoutCancel(ctx), n.otherAliveMembers)
			n.active.Drained(ctx) // an undo may have come meanwhile (S13)
		}
		cancel()
	}

	// Cancel whatever is still running.
	n.runs.CancelAll()
	n.api.NotifyLeft()
	if n.endpoint != nil {
		n.endpoint.CancelRunning(func(*transport.Inbound) bool { return true })
	}
	n.disconnect()

	n.mu.Lock()
	n.err = ErrLeft
	n.mu.Unlock()
	n.left.Store(true)
	close(n.done)

	if err != nil {
		go n.stopGoroutines() // abandoned handlers may be slow to notice their cancellation
		return err
	}
	n.stopGoroutines()
	return nil
}

// drain waits until no work is in flight on this node. If ctx ends first, the error says how much
// is.
func (n *Node) drain(ctx context.Context) error {
	switch asleep, ok := n.durableRuns.Drain(ctx, n.active.Drained); {
	case ok:
		return nil
	case asleep == 0:
		return fmt.Errorf("left with %d commands unfinished: %w", n.active.Count(), context.Cause(ctx))
	default:
		return fmt.Errorf("left with %d commands and %d sleeping durable runs unfinished: %w", n.active.Count(), asleep, context.Cause(ctx))
	}
}

// notFoundOrLeft replaces ErrNoRun and ErrNoNode by ErrLeft if this node has left, since it no
// longer sees the cluster.
func (n *Node) notFoundOrLeft(err error) error {
	if n.left.Load() && (errors.Is(err, ErrNoRun) || errors.Is(err, ErrNoNode)) {
		return ErrLeft
	}
	return err
}

// stopGoroutines waits until the goroutines of commands and delayed raises have ended.
func (n *Node) stopGoroutines() {
	n.pool.Close()
	n.delayedRaises.Wait()
}

// disconnect closes everything that connect opened.
func (n *Node) disconnect() {
	if s := n.session.Load(); s != nil {
		s.Close()
	}
	if n.api.Ledger != nil {
		n.api.Ledger.Close()
	}
	if n.endpoint != nil {
		n.endpoint.Close()
	}
	if n.conn != nil {
		n.conn.Close()
	}
	if n.hub != nil {
		n.hub.Close()
	}
}

// newRunHost returns this node's interface for package runs.
func (n *Node) newRunHost() *runs.Host {
	return &runs.Host{
		Here:          n.placement.Here,
		Log:           n.cfg.Logger,
		Stop:          n.stop,
		PlaceCommand:  n.placement.FindStep,
		CancelCommand: n.cancelCommand,
		ReportError:   reportError,
		LiveNodes:     n.placement.Places,
		Request:       n.request,
		Hold:          n.active.Hold,
		Free:          n.active.Done,
		Clock:         func() time.Time { return n.hubTime(time.Now()) },
		SendCommand: func(at membership.Place, c *wire.Command, begin time.Time, lost time.Duration, r transport.Receiver) (runs.SentCommand, error) {
			if !begin.IsZero() {
				c.Start = span.At(n.hubTime(begin))
			}
			return n.startCommand(at, c, lost, r)
		},
	}
}

// hubTime converts a local time to the hub's clock, as far as the offset is known.
func (n *Node) hubTime(now time.Time) time.Time {
	if s := n.session.Load(); s != nil {
		return s.HubTime(now)
	}
	return now
}

// MaxPayload is spelled out for readers of the documentation. This does not compile if it
// differs from the limit that is enforced.
var _ [0]struct{} = [MaxPayload - wire.MaxPayload]struct{}{}
