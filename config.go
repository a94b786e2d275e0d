package distgear

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/config/settings"
)

// Config configures a node for [Join]. The zero value is a node that is alone: it listens on no
// port and writes no file, so it refuses durable work.
//
// Zero fields are filled from the environment, and then from [ConfigFile] in the working directory,
// so that one compiled program can run in any placement. The variables are:
//
//	DISTGEAR_CLUSTER  DISTGEAR_NAME   DISTGEAR_HUB  DISTGEAR_SERVE
//	DISTGEAR_ROUTE    DISTGEAR_PEERS  DISTGEAR_DIR  DISTGEAR_TOKEN
//	DISTGEAR_CREDENTIALS  DISTGEAR_LABELS="zone=a,ssd=yes"  DISTGEAR_TTL=3s
//	DISTGEAR_MEMORY_BUDGET=256MiB  DISTGEAR_TLS  DISTGEAR_TLS_OPTIONAL=true  DISTGEAR_RIGHTS
//	DISTGEAR_NO_DIRECT=true  DISTGEAR_PROGRAM_MEMORY=4GiB  DISTGEAR_RETAIN_BYTES=20GiB
//	DISTGEAR_ENCRYPTION_KEYS
//
// So the program takes precedence over the environment, and the environment over the file. Hub and
// Serve are taken together, from the first of these sources that sets either. Join refuses a setting
// that cannot take effect if ignoring it could lose or expose data, such as a misspelled
// DISTGEAR_ENCRYPTION_KEYS. It logs a warning for harmless ones.
type Config struct {
	// Cluster is the name of the cluster: at most 64 letters, digits, '-' and '_'.
	// Empty means "default".
	Cluster string

	// Name is the name of the node: letters and digits with '.', '-' or '_' between them, at most
	// 128 in all. Empty means the host name followed by ten random characters. See [On] for a node that is alone.
	Name cluster.NodeName

	// Hub lists the NATS addresses of the hub to join, separated by commas. Empty means that the
	// node is alone, or joins the hub that Serve starts.
	Hub string

	// Serve makes this process host the hub. It is the host:port to listen on, or the nats://
	// addresses of an existing NATS cluster for the hub to use. Empty means that it hosts none.
	Serve string

	// Route is the host:port on which a hosted hub listens for the other two. Peers requires it.
	Route string

	// Peers lists the Routes of all three hubs of the cluster, separated by commas. Empty means
	// that the hosted hub is the only one.
	Peers string

	// Dir is the directory in which this process keeps durable runs, durable tasks and shared objects.
	// A change is on disk before it is acknowledged. Empty means that shared objects are in memory, and
	// that durable runs, durable tasks and schedules are refused with [ErrInvalid] when they are submitted.
	// [InMemory] accepts them into memory.
	//
	// A node that joins another process's hub stores its data there. Join then fails if Dir has open or failed work or
	// shared data that the hub lacks. Join also fails if DISTGEAR_DIR names another directory than the one that is used.
	//
	// Without Hub and Serve, the process opens no port, and `distgear --dir` operates it through a
	// socket in Dir. Only one process at a time can use a directory.
	Dir string

	// Token is the cluster's shared secret, or this node's own from the hub's rights file. To listen
	// beyond loopback, a hub needs a Token or Rights.
	Token string

	// Labels describe the node, so that [Any] can select it. Nil means none.
	Labels map[string]string

	// TTL is how long a node may be silent before the hosted hub declares it lost. The hub passes
	// it to all nodes that join. The locks of a lost node are released after three TTLs. Zero means
	// 3s.
	TTL time.Duration

	// Logger receives the node's log. Nil means [slog.Default].
	Logger *slog.Logger

	// Credentials lists the files needed to connect to an external NATS cluster, separated by
	// commas: a user's creds file or an nkey seed; the certificates of trusted authorities; this
	// client's certificate and private key, in PEM. Empty means none. A user name and password go
	// in the address instead: nats://user:password@host.
	Credentials string

	// Handlers are offered from the start, so that the plan of a [NodeJoin] handler can use them on
	// this node while it joins. Nil means none. [Node.Handle] adds more later.
	Handlers []Handler

	// EncodeAll makes values that stay in this process be encoded, checked for size and decoded,
	// like values between nodes. It lets tests in one process see the values that a cluster would
	// deliver. See also geartest.Nodes.EncodeAll.
	EncodeAll bool

	// Wrap is applied to every handler, to add recovery or report errors. The wrapper sees each attempt, and a panic
	// passes through it. [ErrSuspended] from a durable event is not a failure. Nil means no wrapping.
	Wrap func(Handler) Handler

	// Tracer records a span for each event, plan, step, attempt, undo, call and task; see package
	// tracing. Nil means that the node does not trace.
	Tracer Tracer

	// MemoryBudget is how many bytes of values a hosted hub keeps in memory: the entries of shared maps, the items
	// of queues, and the inputs and journals of waiting runs and tasks. The rest is in a file in Dir; without Dir
	// there is no bound. Zero means a sixteenth of the memory of the machine, of its container, or of GOMEMLIMIT,
	// whichever is least.
	MemoryBudget int64

	// ProgramMemory is how many bytes of the shared memory of all unchanged programs a hosted hub keeps in
	// its own memory. The rest is in a file in Dir, or in a temporary one. Durable runs are on disk anyway,
	// and cache a quarter as much in addition. Zero means a quarter of the memory, found as for MemoryBudget.
	ProgramMemory int64

	// RetainBytes is how many bytes the durable runs and tasks that have ended may take at a hosted hub,
	// compressed. Beyond that the hub refuses new ones until old ones expire; without Dir it first drops those
	// whose IDs were generated. Zero means a third of the free disk, which is also the most; without Dir, a
	// sixteenth of the memory, found as for MemoryBudget.
	RetainBytes int64

	// TLS is a directory with ca.crt, tls.crt and tls.key, as `distgear certs` makes it. A node with a
	// token needs only ca.crt. A hosted hub requires TLS of nodes and other hubs.
	// Changed files are used without a restart. Empty means that connections are not encrypted.
	TLS string

	// TLSOptional makes a hosted hub with TLS also accept nodes without it, while a running cluster changes
	// over. Nodes with TLS, and hubs among each other, never do without.
	TLSOptional bool

	// Rights is the path of the file that says who may connect to a hosted hub, by token or certificate. Changes
	// apply within two seconds. Token keeps all rights. Empty means that only Token admits.
	Rights string

	// NoDirect makes all commands of this node pass the hub. False means that it connects directly to
	// the nodes with which it has much traffic, where the network allows that.
	NoDirect bool

	// MaxLevel keeps the feature level of a hosted hub's cluster from rising above it, so that the hubs
	// of an earlier release can return after an upgrade. It is at least 11. Zero means no limit.
	MaxLevel int

	// EncryptionKeys encrypt the values of events, actions and tasks before they leave this process, so that hubs,
	// their disks and backups cannot read them. It lists keys as `distgear keys new` makes them, separated by commas,
	// or is the path of a file with such a list, whose changes apply within two seconds. The first key encrypts, and
	// all decrypt. If the first is "none", the node encrypts only once another node does. Shared objects are not
	// encrypted; docs/operating/encryption.md says what else stays readable. Empty means no encryption.
	EncryptionKeys string
}

// fill sets the zero fields from the environment, the file and the defaults, and validates c.
func (c *Config) fill(isForTest bool) error {
	if isForTest {
		c.Dir = cmp.Or(c.Dir, InMemory)
	}

	s := settings.Settings{
		Cluster:       c.Cluster,
		Name:          string(c.Name),
		Hub:           c.Hub,
		Serve:         c.Serve,
		Route:         c.Route,
		Peers:         c.Peers,
		Dir:           c.Dir,
		Token:         c.Token,
		Credentials:   c.Credentials,
		Labels:        c.Labels,
		TTL:           c.TTL,
		MemoryBudget:  c.MemoryBudget,
		ProgramMemory: c.ProgramMemory,
		RetainBytes:   c.RetainBytes,
		TLS:           c.TLS,
		TLSOptional:   c.TLSOptional,
		Rights:        c.Rights,
		NoDirect:      c.NoDirect,

		EncryptionKeys: c.EncryptionKeys,
	}
	err := errors.Join(s.Fill(ConfigFile), s.CheckPlacement())
	if !isForTest {
		err = errors.Join(err, s.CheckOverriddenDir())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	c.Cluster, c.Name, c.Labels, c.TTL = s.Cluster, cluster.NodeName(s.Name), s.Labels, s.TTL
	c.Hub, c.Serve, c.Route, c.Peers, c.Dir = s.Hub, s.Serve, s.Route, s.Peers, s.Dir
	c.Token, c.Credentials, c.MemoryBudget, c.NoDirect = s.Token, s.Credentials, s.MemoryBudget, s.NoDirect
	c.ProgramMemory, c.RetainBytes, c.EncryptionKeys = s.ProgramMemory, s.RetainBytes, s.EncryptionKeys
	c.TLS, c.TLSOptional, c.Rights = strings.TrimSpace(s.TLS), s.TLSOptional, strings.TrimSpace(s.Rights)

	if c.Cluster == "" {
		c.Cluster = "default"
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}

	for _, w := range s.Warnings {
		c.Logger.Warn(w)
	}
	if err := hub.CheckCluster(c.Cluster); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if c.TTL < 0 {
		return fmt.Errorf("%w: TTL %v is negative", ErrInvalid, c.TTL)
	}
	if c.RetainBytes < 0 {
		return fmt.Errorf("%w: RetainBytes %d is negative", ErrInvalid, c.RetainBytes)
	}
	return nil
}
