package distgear

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/dirsocket"
	"github.com/distgear/distgear/internal/hub/hubapi"
	"github.com/distgear/distgear/internal/net/broker"
)

// hostedHub is a *hub.Hub. As an interface it hides that type from the compiler: see TestPublicTypes_HideGenericTypes.
type hostedHub interface {
	Ready(ctx context.Context) error
	Close()
}

// isAlone reports whether no other process takes part in this one's work. With Dir, such a process
// hosts a hub that only it and the distgear command can reach.
func (c *Config) isAlone() bool { return c.Hub == "" && c.Serve == "" }

// dropNetworkSettings clears the settings that have no meaning for the socket in a hub's directory.
// They may still be in the environment, for example for a gateway.
func (c *Config) dropNetworkSettings() {
	c.Token, c.Credentials, c.Rights, c.Route, c.Peers = "", "", "", "", ""
	c.TLS, c.TLSOptional = "", false
	c.NoDirect = true // a direct connection needs a port
}

// hostHub starts the hub of this process, and points conn to it.
func (n *Node) hostHub(ctx context.Context, conn *broker.ConnConfig) error {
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

		MemoryBudget:  n.cfg.MemoryBudget,
		ProgramMemory: n.cfg.ProgramMemory,
		RetainBytes:   n.cfg.RetainBytes,
		TLS:           n.cfg.TLS,
		TLSOptional:   n.cfg.TLSOptional,
		Rights:        n.cfg.Rights,
		MaxLevel:      n.cfg.MaxLevel,
	}
	if n.api.IsUnstored == nil {
		h.Dir = hub.InMemory
	}
	if n.cfg.Peers != "" {
		h.Peers = strings.Split(n.cfg.Peers, ",")
	}
	if strings.Contains(h.Listen, "://") { // a NATS cluster that exists already
		h.URLs, h.Listen, conn.URLs = h.Listen, "", h.Listen
		h.Credentials = n.cfg.Credentials
	}

	if n.cfg.isAlone() {
		h.Logger = slog.New(quietHandler{h.Logger.Handler()})
	}

	// A test with its own network has a fake clock, which would stop while a real socket waits.
	if n.cfg.isAlone() && broker.NetworkOf(ctx) == nil {
		h.Listen = dirsocket.Address
		ctx = broker.WithNetwork(ctx, dirsocket.New(h.Dir, h.Cluster, h.Logger))
	}

	started, err := hub.Start(ctx, h)
	if n.cfg.isAlone() && errors.Is(err, broker.ErrDirInUse) {
		return fmt.Errorf("the directory %s is %w: stop that process, or give this one its own Dir; to share the data, run `distgear hub --dir` and set Hub", h.Dir, broker.ErrDirInUse)
	}
	if err != nil {
		return err
	}

	n.hub, n.hostedURL, conn.Server = started, n.cfg.Serve, hubapi.Of(started).Server()
	n.api.AuditUploads = hubapi.Of(started).AuditUploads
	if conn.Server != nil {
		n.server, n.hostedURL = conn.Server, started.URL()
	}
	return nil
}

// quietHandler logs at the level Debug what a hub reports at Info. A process that is alone has no cluster
// whose members and failovers would be of interest.
type quietHandler struct{ next slog.Handler }

func quietLevel(level slog.Level) slog.Level {
	if level == slog.LevelInfo {
		return slog.LevelDebug
	}
	return level
}

func (h quietHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, quietLevel(level))
}

func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	r.Level = quietLevel(r.Level)
	return h.next.Handle(ctx, r)
}

func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietHandler{h.next.WithAttrs(attrs)}
}

func (h quietHandler) WithGroup(name string) slog.Handler {
	return quietHandler{h.next.WithGroup(name)}
}
