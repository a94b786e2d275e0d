package distgear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/hub/dirsocket"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/limits"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/stepvalues"
	"github.com/distgear/distgear/internal/node/typecheck"
)

const (
	// Version is the version of this library.
	Version = "0.5.0"

	// MaxPayload is the maximum size of an encoded input or result of a call, or of an event that is not durable,
	// in bytes. Those of steps, tasks and durable events may have 64 MiB.
	MaxPayload = 1_000_000

	// ConfigFile is the file in the working directory whose settings fill the zero fields of
	// [Config]. Its keys are the field names in lower case.
	ConfigFile = "distgear.yaml"

	// InMemory is the value of [Config.Dir] that asks for memory: durable work is accepted, and ends with the
	// process, or with the hub that it hosts. It is for tests and experiments.
	InMemory = ":memory:"

	// NodeJoin is the name of an event that the hub raises before a node becomes a member, if
	// another node handles it. The input is a [cluster.Member]. The handler may run a plan on the
	// joining node, and refuses that node by returning an error.
	NodeJoin = "node.join"

	// NodeLost is the name of an event that the hub raises after a node was lost: at least once, on
	// one node that handles it. The input is a [cluster.Member].
	NodeLost = "node.lost"
)

// MaxPayload is spelled out for readers of the documentation. This does not compile if it
// differs from the limit that is enforced.
var _ [0]struct{} = [MaxPayload - wire.MaxPayload]struct{}{}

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

// A Node is a process's membership of a cluster, or a process that is alone. [Join] creates it and
// [Node.Leave] ends it. It is safe for concurrent use.
type Node struct {
	nodeHandle // for nodeapi.Of

	// A node goes through these phases, and never back:
	//
	//	joining   Join is running. session is nil; Config.Handlers are served already.
	//	member    session is set, unless the node is alone.
	//	draining  Leave has begun. Only undos, and the commands of this node's running work, are admitted.
	//	stopping  stop is closed. Delayed raises fail. Remaining work is cancelled, and then the holders of locks.
	//	left      left is set and done is closed. Operations return ErrLeft.
	//
	// Handlers run on the goroutines of pool. Sending and serving commands does not take mu: it
	// uses atomics, and fields that are constant after Join. mu is never held during a request.
	cfg   Config
	name  cluster.NodeName
	id    transport.ID // of this life of the node; new at each Join
	since time.Time    // when Join was called

	pool        *runner.Pool
	placement   *membership.Placer                 // chooses the node for a command
	api         nodeapi.Node                       // this node as objects, tasks and durable runs see it
	hub         hostedHub                          // nil unless this process hosts it
	server      interface{ PeerNames() []string }  // the NATS server of that hub; nil if it is external
	hostedURL   string                             // the address of that hub
	conn        *broker.Conn                       // nil without a hub, which a node that is alone has only with Dir
	endpoint    *transport.Endpoint                // nil without a hub
	session     atomic.Pointer[membership.Session] // nil without a hub, and while joining
	asker       membership.Asker                   // unused without a hub
	meter       membership.Meter
	runs        *runs.Registry
	durableRuns *durable.Client
	limits      *limits.Client
	host        *runs.Host // this node as runs see it
	types       typecheck.Checker
	values      stepvalues.Carrier
	farewell    membership.Farewell // the members that have acknowledged this node's leave

	offers    atomic.Pointer[offers]       // replaced under mu
	builtin   map[string]runs.QueryHandler // the handlers of built-in kinds
	doneChans sync.Pool                    // for directCall; per node, as channels cannot cross synctest bubbles
	active    runner.Gauge                 // what Leave waits for: commands being served, late work of runs
	draining  atomic.Bool
	lapses    atomic.Uint64 // how often the session has lapsed
	followUps followUpLimit
	left      atomic.Bool

	delayedRaises sync.WaitGroup // added to under mu, while err is nil
	delayedInputs sync.Map       // delayedRun to []byte: inputs of the delayed raises that have an ID
	done          chan struct{}  // closed when the node has left
	stop          chan struct{}  // closed when draining is over

	watchers membership.Watchers
	claims   nameClaims

	mu      sync.Mutex
	leaving bool  // Leave was called
	err     error // the result of Err
}

// Join makes this process a node. The node hosts a hub if cfg.Serve is set, joins the hub at
// cfg.Hub if that is set, and is otherwise alone. A node that is alone keeps its data in cfg.Dir.
//
// Join returns once the node is a member. If the hub is not up yet, Join waits for it until ctx
// ends. It returns [ErrRefused] if the hub or a handler of [NodeJoin] refuses the node.
func Join(ctx context.Context, cfg Config) (*Node, error) {
	isForTest := nodeapi.IsForTest(ctx)
	if err := cfg.fill(isForTest); err != nil {
		return nil, err
	}

	n, err := start(ctx, cfg, isForTest || cfg.Name == "" && len(cfg.Labels) == 0)
	if err != nil {
		return nil, err
	}

	if _, isCommand := broker.NetworkOf(ctx).(*dirsocket.Network); !isCommand && n.server == nil && n.cfg.Dir != "" {
		if err := n.checkNothingLeftBehind(ctx); err != nil {
			return nil, errors.Join(err, n.Leave(ctx))
		}
	}
	return n, nil
}

// start is Join with a Config that is filled. With standsForAll, a node that is alone matches every target.
func start(ctx context.Context, cfg Config, standsForAll bool) (*Node, error) {
	acceptsMemory := cfg.Dir == InMemory
	if acceptsMemory {
		cfg.Dir = ""
	}
	if _, isCommand := broker.NetworkOf(ctx).(*dirsocket.Network); isCommand || cfg.isAlone() {
		cfg.dropNetworkSettings()
	}

	n := &Node{
		cfg:   cfg,
		name:  cfg.Name,
		since: time.Now(),
		pool:  runner.New(),
		done:  make(chan struct{}),
		stop:  make(chan struct{}),
	}
	n.nodeHandle = nodeapi.NewHandle(&n.api)
	if !acceptsMemory {
		n.api.IsUnstored = n.isUnstored
	}
	n.id = transport.NewID(n.since)
	if n.name == "" {
		host, _ := os.Hostname() // an empty name has a fallback
		n.name = cluster.NodeName(defaultNodeName(host, rand.Uint64()))
	}
	if err := members.CheckName(string(n.name)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	if err := n.loadKeys(); err != nil {
		return nil, err
	}

	n.placement = n.newPlacement(standsForAll)
	n.host = n.newRunHost()
	n.types = typecheck.Checker{Node: &n.api, Host: n.host, Placement: n.placement, InputType: n.inputTypeOf}
	n.values = stepvalues.Carrier{Node: &n.api, Host: n.host, Placement: n.placement, KeyFor: n.keyFor, HubTime: n.hubTime, Start: n.startCommand}
	n.runs = runs.NewRegistry(n.host)
	n.offers.Store(&offers{map[string]*offer{}})

	n.builtin = n.runs.QueryHandlers()
	n.builtin[kindLeaveAck] = n.serveLeaveAck
	n.types.AddHandlers(n.builtin)

	if err := n.Handle(cfg.Handlers...); err != nil {
		return nil, err
	}

	n.api.Name, n.api.Logger, n.api.Execution = string(n.name), cfg.Logger, n.newExecution()
	n.api.Tracer, n.api.TaskScope, n.api.RunStates = cfg.Tracer, n.newScope(observe.Task), n.runs.CountStates
	n.api.CountStuck = func(ctx context.Context) int { return n.finder().CountStuck(ctx) }
	n.api.CountRuns = func(ctx context.Context) (nodeapi.RunCounts, error) { return n.finder().Count(ctx) }
	n.api.CheckInput, n.api.CheckSignal = n.types.CheckInput, n.checkSignal
	n.api.ListRuns, n.api.IsAlone = n.listRunsAfter, cfg.isAlone()
	if cfg.isAlone() && cfg.Dir == "" {
		n.api.Ledger = ledger.NewAlone()
		n.initDurableRuns()
		n.offerToLedger()
		n.followKeyFile()
		n.api.Joined = time.Now()
		return n, nil
	}

	if err := n.connect(ctx); err != nil {
		n.disconnect()
		n.stopGoroutines(true)
		return nil, err
	}
	n.followKeyFile()
	n.api.Joined = time.Now()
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
		TLS:         n.cfg.TLS,
		Claim:       string(n.name),
		Name:        n.cfg.Cluster + "/" + string(n.name),
		Logger:      n.cfg.Logger,
		OnUp:        func() { n.endpoint.Reconnected(); n.api.Ledger.Reconnected() },
		OnDenied:    fail,
	}

	if n.cfg.Serve != "" || n.cfg.isAlone() {
		if err := n.hostHub(ctx, &conn); err != nil {
			return err
		}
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

	if n.conn.Confined() { // the hub accepts only the life that the connection has proved
		n.id = transport.ID(n.conn.Life())
		n.placement.Here.Life, n.host.Here.Life = n.id, n.id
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

		MayConnect: n.mayConnect,
		Sealing:    n.newSealing(),
	})
	n.api.Links = n.endpoint
	close(ready)
	if err != nil {
		return err
	}

	n.asker.Endpoint, n.asker.Done, n.api.Ask = n.endpoint, n.done, n.asker.Ask
	n.api.Level = n.clusterLevel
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
		OnBatch:  n.handleMemberBatch,
		OnLeft:   n.acknowledgeLeave,
		OnLapse:  n.handleSessionLapse,
		Logger:   n.cfg.Logger,
		OnGone:   func(life uint64) { n.endpoint.Forget(transport.ID(life)) },
		OnTTL:    func(ttl time.Duration) { n.api.Ledger.SetTTL(ledgerTTLs * ttl) },

		Level:          uint8(proto.MaxLevel),
		OnOtherHistory: n.runs.Outcomes.Reset,
		OnStranger:     n.leaveAsStranger,
		HasNewTraits:   n.claims.hasNew,
	})
	if refused, ok := errors.AsType[*membership.RefusedError](err); ok {
		return fmt.Errorf("%w: %w", ErrRefused, refused)
	}
	if err != nil {
		return err
	}

	n.session.Store(s)
	n.api.WatchCertificates = s.WatchCertificates
	if err := n.api.CheckMinLevel(ctx); err != nil {
		n.endMembership(ctx, hubTimeout)
		return err
	}
	n.offerToLedger()
	return nil
}

// nodeHandle lets Node embed a nodeapi.Handle in an unexported field.
type nodeHandle = nodeapi.Handle

// Name returns the name of the node.
func (n *Node) Name() cluster.NodeName { return n.name }

// HubURL returns the address that other processes set as [Config.Hub] to join this node's cluster.
// It is empty if the node is alone.
func (n *Node) HubURL() string {
	if n.hub != nil {
		return n.hostedURL
	}
	return n.cfg.Hub
}

// Ready is for readiness probes. It returns [ErrLeft] if the node has left, the result of
// [hub.Hub.Ready] if the node hosts a hub, and nil otherwise.
func (n *Node) Ready(ctx context.Context) error {
	if err := n.Err(); err != nil || n.hub == nil {
		return err
	}
	return n.hub.Ready(ctx)
}

// Done returns a channel that is closed when the node has left.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns nil until the node has left, and [ErrLeft] after that.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// newRunHost returns this node's interface for package runs.
func (n *Node) newRunHost() *runs.Host {
	return &runs.Host{
		Names:          &n.api.Names,
		Here:           n.placement.Here,
		Log:            n.cfg.Logger,
		Stop:           n.stop,
		Pool:           n.pool,
		Meters:         &n.api.Meters,
		Tracer:         n.cfg.Tracer,
		Keys:           n.api.Keys,
		PlaceCommand:   n.placement.FindStep,
		PlaceElsewhere: n.placement.FindOther,
		CancelCommand:  n.cancelCommand,
		ReportError:    reportError,
		LiveNodes:      n.placement.Places,
		Handles:        n.placement.Offers,
		Rivals:         n.rivals,
		Request:        n.request,
		Hold:           n.active.Hold,
		Free:           n.active.Done,
		Clock:          func() time.Time { return n.hubTime(time.Now()) },
		SendCommand:    n.values.Send,
		FetchResult:    n.values.FetchResult,
		DiscardResult:  n.values.Discard,
	}
}

// clusterLevel implements nodeapi.Node.Level.
func (n *Node) clusterLevel() uint8 {
	if s := n.session.Load(); s != nil {
		return s.Level()
	}
	return 0
}

// hubTime converts a local time to the hub's clock, as far as the offset is known.
func (n *Node) hubTime(now time.Time) time.Time {
	if s := n.session.Load(); s != nil {
		return s.HubTime(now)
	}
	return now
}
