// Package hub runs the process that nodes join. A hub embeds a NATS server, decides who is a
// member, and keeps the ledger.
//
//	h, err := hub.Start(ctx, hub.Config{Cluster: "default", Listen: "127.0.0.1:4222"})
//	fmt.Println(h.URL()) // what nodes are given as Config.Hub
//	h.Close()
//
// A hub also connects the processes of programs that `distgear run` and `distgear build` spread.
//
// A hub runs no user code. When a node joins or is lost, the hub sends a command of the kind
// node.join (the init event) or node.lost to a member that handles it. The input is the member,
// encoded as JSON.
//
// # Guarantees
//
// The hub publishes a change of membership only after the ledger has stored it, and before any
// reply that depends on it. So all nodes see the same changes in the same order, and carry on
// unaffected when another hub takes over.
//
// The init event is raised at least once for a node that joins; if it returns an error, the node
// is refused. A loss is reported at least once to one member that handles it, if one was alive.
//
// A hub without a token or a rights file listens on loopback only.
//
// A cluster may have several hubs, either with [Config.Peers] or on an external NATS with
// JetStream. One of them decides and writes the ledger, and the others stand by. Without
// JetStream, the hub that started later ends with an error.
//
// # Failures
//
// While no hub runs, nodes work with what they know until their leases lapse.
//
// A hub that keeps its ledger in memory restarts empty. Nodes join it again and bring what they
// knew of each other. A loss that had not been reported yet is never reported.
//
// While the ledger cannot store, for example because its disk is full, membership is frozen: nodes
// that send beats keep their leases, and no node joins, leaves or is lost.
package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/broker"
)

// probeTimeout is how long a hub that starts on an external NATS waits for another hub to answer.
const probeTimeout = 250 * time.Millisecond

// InMemory is the value of [Config.Dir] that asks a hub to keep everything in memory, including durable work.
const InMemory = ":memory:"

// Config configures a hub. With the zero value the hub serves this process only.
type Config struct {
	// Cluster is the name of the cluster. Empty means "default".
	Cluster string

	// Listen is the host:port of the embedded NATS server; port 0 picks a free port. If it is
	// empty, only nodes in this process can connect.
	Listen string

	// Token is the secret that nodes must present. To listen beyond loopback, the hub needs a Token
	// or Rights.
	Token string

	// TTL is the time-to-live of a node's session, at least 50 ms. Zero means 3 s.
	TTL time.Duration

	// URLs are the comma-separated addresses of an external NATS to use instead of an embedded
	// server. URLs and Listen exclude each other.
	URLs string

	// Name identifies this hub among several, and must stay the same across restarts. It is
	// required with Peers.
	Name string

	// Route is the host:port at which the other hubs connect. It is required with Peers.
	Route string

	// Peers are the Routes of all three hubs of the cluster, including this one, in any order.
	// Empty means that this is the only hub.
	Peers []string

	// Dir is the directory in which the embedded server stores the ledger. Writes are synced
	// before they are acknowledged. With [InMemory] the ledger ends with the hub. So it does if Dir is
	// empty, but then durable runs, durable tasks, schedules and the states of copies are refused.
	//
	// Start refuses a directory that is incomplete, or belongs to another cluster, another hub of
	// three, or another number of hubs. [Restore] moves data between one hub and three.
	Dir string

	// Version is the version of the program, for display only.
	Version string

	// Logger receives the hub's log. Nil means slog.Default().
	Logger *slog.Logger

	// Node is the life of the node that runs in this process; zero means that there is none. A hub
	// that was killed and restarts on its Dir then knows that its former node has ended too.
	Node uint64

	// Credentials is a comma-separated list of the files that the NATS at URLs requires: a user's
	// creds file or an nkey seed and, as PEM, the CA certificates of its servers and a client
	// certificate with its private key. A password goes in the URLs: nats://user:password@host.
	Credentials string

	// MemoryBudget is how many bytes of values this hub keeps in memory: the entries of shared maps, the items
	// of queues, and the inputs and journals of waiting runs and tasks. The rest is in a file in Dir; without Dir
	// there is no bound. Zero means a sixteenth of the memory of the machine, of its container, or of GOMEMLIMIT,
	// whichever is least.
	MemoryBudget int64

	// RetainBytes is how many bytes the durable runs and tasks that have ended may take, compressed. Beyond
	// that the hub refuses new ones until old ones expire; without Dir it first drops those whose IDs were
	// generated. Zero means a third of the free disk, which is also the most; without Dir, a sixteenth of the memory.
	RetainBytes int64

	// ProgramMemory is how many bytes of the shared memory of all unchanged programs this hub keeps in
	// its own memory. The rest is in a file in Dir, or in a temporary one. Durable runs are on disk anyway,
	// and cache a quarter as much in addition. Zero means a quarter of the memory, found as for MemoryBudget.
	ProgramMemory int64

	// TLS is a directory with ca.crt, tls.crt and tls.key, as `distgear certs` makes it. The hub requires
	// TLS of nodes and other hubs; with URLs it uses the directory as a client.
	// Changed files are used without a restart. Empty means that connections are not encrypted.
	TLS string

	// TLSOptional makes a hub with TLS also accept nodes without it, while a running cluster changes
	// over. Nodes with TLS, and hubs among each other, never do without.
	TLSOptional bool

	// Rights is the path of the file that says who may connect to the hub, by token or certificate. Changes
	// apply within two seconds. Token keeps all rights. Empty means that only Token admits.
	Rights string

	// MaxLevel keeps the cluster's feature level from rising above it, so that the hubs of an earlier
	// release can return after an upgrade. It is at least 11. A hub does not start in a cluster whose
	// level is higher already. Zero means the highest level that this release understands.
	MaxLevel int
}

// Prefix returns the prefix of a cluster's NATS subjects.
func Prefix(cluster string) string { return "dg." + cluster }

// CheckCluster returns an error if cluster is not a valid name. A valid name has 1 to 64 ASCII
// letters, digits, '-' and '_', and begins with a letter or a digit.
func CheckCluster(cluster string) error {
	for i, c := range []byte(cluster) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', i > 0 && (c == '-' || c == '_'):
		default:
			return fmt.Errorf("the cluster's name %q is not letters, digits, '-' and '_'", cluster)
		}
	}
	if cluster == "" || len(cluster) > 64 {
		return fmt.Errorf("the cluster's name has %d bytes, not 1 to 64", len(cluster))
	}
	return nil
}

// startInstance implements [Start].
func startInstance(ctx context.Context, cfg Config) (*instance, error) {
	cfg.Cluster = cmp.Or(cfg.Cluster, "default")
	cfg.TTL = cmp.Or(cfg.TTL, 3*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Listen, cfg.Route = strings.TrimSpace(cfg.Listen), strings.TrimSpace(cfg.Route)
	cfg.Peers = slices.Clone(cfg.Peers)
	for i, p := range cfg.Peers {
		cfg.Peers[i] = strings.TrimSpace(p)
	}

	token, err := address.Token(cfg.Token)
	if err := errors.Join(CheckCluster(cfg.Cluster), err, cfg.check()); err != nil {
		return nil, fmt.Errorf("hub: %w", err)
	}

	acceptsMemory := cfg.Dir == InMemory
	if acceptsMemory {
		cfg.Dir = ""
	}

	urls := cfg.URLs
	cfg.Token, cfg.URLs = token, address.Redact(urls)
	h := &instance{cfg: cfg, urls: urls, prefix: Prefix(cfg.Cluster), log: cfg.Logger.With("room", "hub"), done: make(chan struct{}), inspecting: make(chan struct{}, 1), led: make(chan struct{})}
	h.acceptsMemory = acceptsMemory
	h.ctx, h.cancel = context.WithCancelCause(context.Background())
	h.programs = h.newProgramServer()
	if err = h.start(ctx); err == nil {
		err = h.programs.Serve()
	}
	if err != nil {
		h.release()
		return nil, fmt.Errorf("hub: %w", err)
	}
	h.started = true
	return h, nil
}

// watchAuthority ends a hub without a ledger when its authority ends by itself.
func (h *instance) watchAuthority() {
	a := h.authority
	select {
	case <-a.done:
	case <-h.ctx.Done():
		return
	}

	h.end(a.failure())
}

// lead stops the current authority and, unless t is nil, starts one for t. The ledgerServer calls
// it when this hub's role changes, one call at a time.
func (h *instance) lead(t *term) error {
	h.mu.Lock()
	old := h.authority
	h.authority = nil
	h.mu.Unlock()
	if old != nil {
		old.close()
	}
	if t == nil {
		return nil
	}

	t.isUnstored = !h.isStored() && !h.acceptsMemory
	a, err := h.startAuthority(h.ctx, t)
	if err != nil {
		return err
	}
	h.leadOnce.Do(func() { close(h.led) })
	h.mu.Lock()
	h.authority = a
	h.mu.Unlock()
	return nil
}

// reconnected makes up for what may have been missed while the connection was
// down.
func (h *instance) reconnected() {
	h.mu.Lock()
	a := h.authority
	h.mu.Unlock()
	if a != nil {
		a.post(a.reconnected)
	}
}

// check returns all faults of the configuration, except those of Cluster and Token.
func (cfg *Config) check() error {
	faults := []error{cfg.checkMaxLevel(), settings.CheckDir(cfg.Dir)}
	if cfg.TTL < 50*time.Millisecond {
		faults = append(faults, fmt.Errorf("TTL %v is shorter than 50ms", cfg.TTL))
	}
	if cfg.ProgramMemory < 0 {
		faults = append(faults, fmt.Errorf("ProgramMemory %d is negative", cfg.ProgramMemory))
	}
	if cfg.RetainBytes < 0 {
		faults = append(faults, fmt.Errorf("RetainBytes %d is negative", cfg.RetainBytes))
	}
	if cfg.MemoryBudget < 0 {
		faults = append(faults, fmt.Errorf("MemoryBudget %d is negative", cfg.MemoryBudget))
	}

	switch {
	case cfg.URLs != "" && cfg.Listen != "":
		faults = append(faults, errors.New("either listen or use the NATS at URLs"))
	case cfg.URLs != "":
		_, err := address.Servers(cfg.URLs)
		faults = append(faults, err)
	case cfg.Credentials != "":
		faults = append(faults, errors.New("the Credentials are for a NATS of others, at URLs: a hub that runs its own server wants a Token"))
	case cfg.Listen != "":
		_, _, err := address.Listen(cfg.Listen)
		faults = append(faults, err)
	}

	for _, a := range cfg.Peers {
		if _, port, err := address.Listen(a); err != nil {
			faults = append(faults, fmt.Errorf("of the Peers: %w", err))
		} else if port == 0 {
			faults = append(faults, fmt.Errorf("of the Peers: address %q: want the port at which that hub listens for the others", address.Redact(a)))
		}
	}

	if n := len(cfg.Peers); n > 0 {
		peers := make([]string, n)
		for i, p := range cfg.Peers {
			peers[i] = address.Redact(p)
		}
		named := strings.Join(peers, ",")
		switch {
		case n != 3, cfg.Peers[0] == cfg.Peers[1], cfg.Peers[0] == cfg.Peers[2], cfg.Peers[1] == cfg.Peers[2]:
			faults = append(faults, fmt.Errorf("the Peers %s are not three: one hub, or three of which two decide", named))
		case cfg.URLs != "":
			faults = append(faults, errors.New("either name the Peers of this hub or use the NATS at URLs"))
		case cfg.Route == "" || cfg.Name == "":
			faults = append(faults, errors.New("a hub among several needs a Name and a Route"))
		case cfg.Rights != "" && cfg.Token == "" && cfg.TLS == "":
			faults = append(faults, errors.New("hubs with Rights need a Token or TLS to admit each other"))
		case !cfg.routeAmongPeers():
			faults = append(faults, fmt.Errorf("the Route %s is none of the Peers %s: a fourth hub would take part in their votes; one that replaces another has its Name, and the same Peers as all", address.Redact(cfg.Route), named))
		}
	}
	return errors.Join(faults...)
}

// routeAmongPeers reports whether Route may be one of the Peers. It compares ports only, since the
// host may have another name there.
func (cfg *Config) routeAmongPeers() bool {
	_, own, err := net.SplitHostPort(cfg.Route)
	return err != nil || slices.ContainsFunc(cfg.Peers, func(p string) bool { // the server reports malformed addresses
		_, port, err := net.SplitHostPort(p)
		return err != nil || port == own
	})
}

// URL implements [Hub.URL].
func (h *instance) URL() string {
	if h.server == nil {
		return h.urls
	}
	return h.server.URL()
}

// Server implements [Hub.Server].
func (h *instance) Server() *broker.Server { return h.server }

// Prefix implements [Hub.Prefix].
func (h *instance) Prefix() string { return h.prefix }

// Done implements [Hub.Done].
func (h *instance) Done() <-chan struct{} { return h.done }

// Err implements [Hub.Err].
func (h *instance) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}

// Close implements [Hub.Close].
func (h *instance) Close() {
	h.closeOnce.Do(func() {
		h.cancel(errors.New("hub: closed"))
		h.release()
		h.doneOnce.Do(func() { close(h.done) })
	})
}

// Writer implements [Hub.Writer].
func (h *instance) Writer() bool {
	h.mu.Lock()
	srv := h.ledgerServer
	h.mu.Unlock()
	return srv != nil && srv.ledger.Writer()
}
