package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/distgear/distgear/internal/net/certs"
)

// handshakeSeconds is how long a server waits for a handshake. After a restart, all nodes connect at
// once.
const handshakeSeconds = 10

// ExposedTokenWarning is for the user of a connection whose ExposesToken reports true.
const ExposedTokenWarning = "the token and all data are sent to the hub in the clear: set TLS (DISTGEAR_TLS) on hubs and nodes to directories that `distgear certs` makes"

// errHandshake marks a failure of TLS that another attempt would repeat.
var errHandshake = errors.New("no TLS connection")

// configureTLS sets the options for the listeners of clients and routes.
func configureTLS(opts *server.Options, cfg *ServerConfig) error {
	if cfg.TLS == "" {
		return nil
	}
	set, err := certs.Open(cfg.TLS, cfg.Logger)
	if err != nil {
		return err
	}

	opts.TLSConfig, opts.TLSTimeout, opts.AllowNonTLS = set.Server(), handshakeSeconds, cfg.TLSOptional
	if cfg.Cluster == nil {
		return set.CheckServer()
	}

	var hosts []string
	for _, route := range opts.Routes {
		hosts = append(hosts, route.Hostname())
	}
	opts.Cluster.TLSConfig, opts.Cluster.TLSTimeout = set.Peer(hosts), handshakeSeconds
	return set.CheckPeer(hosts)
}

// clearTextWarning returns a warning if a server accepts unencrypted connections from other
// machines, and otherwise "".
func clearTextWarning(cfg *ServerConfig) string {
	exposed := func(listen string) bool {
		host, _, err := splitAddr(listen)
		return err == nil && !Loopback(host)
	}

	switch {
	case cfg.TLS == "" && (exposed(cfg.Listen) || cfg.Cluster != nil && exposed(cfg.Cluster.Listen)):
		return ExposedTokenWarning
	case cfg.TLSOptional && exposed(cfg.Listen):
		return "nodes may still connect in the clear: remove TLSOptional (DISTGEAR_TLS_OPTIONAL) when all of them have TLS"
	}
	return ""
}

// openClientTLS reads the TLS folder of a client. It returns nil if there is none.
func openClientTLS(cfg *ConnConfig, id *identity, servers []*url.URL) (set *certs.Set, err error) {
	switch {
	case cfg.TLS == "":
	case id.hasCertificates:
		err = errors.New("both TLS and Credentials name certificates: remove them from one")
	case strings.HasPrefix(servers[0].Scheme, "ws"):
		err = errors.New("TLS does not apply to websockets: use wss://, and name the certificates in Credentials")
	default:
		set, err = certs.Open(cfg.TLS, cfg.Logger)
	}
	return set, err
}

// SkipTLSHandshake tells the NATS client that the dialer's connections are encrypted already. The
// client's own handshake would block all publishers, and its errors are not reported on reconnection.
func (d *dialer) SkipTLSHandshake() bool { return d.certs != nil }

// handshake encrypts a connection on which the server at u has sent its INFO line.
func (d *dialer) handshake(ctx context.Context, conn net.Conn, u *url.URL, offered bool) (net.Conn, error) {
	if !offered {
		return nil, fmt.Errorf("%w to %s: it does not offer TLS, and nothing is sent in the clear: set TLS (DISTGEAR_TLS) at the hub too, or remove it here", errHandshake, u.Host)
	}

	cfg := d.certs.Client()
	cfg.ServerName = u.Hostname()
	encrypted := tls.Client(conn, cfg)
	switch err := encrypted.HandshakeContext(ctx); {
	case err == nil:
		return encrypted, nil
	case ctx.Err() != nil, isTransient(err), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, fmt.Errorf("TLS with %s: %w", u.Host, err)
	default:
		return nil, fmt.Errorf("%w to %s: %w", errHandshake, u.Host, d.certs.Explain(err))
	}
}

// ExposesToken reports whether the connection sends a token to another machine without TLS.
func (c *Conn) ExposesToken() bool {
	if c.dialer == nil || c.dialer.certs != nil || c.nc.Opts.Token == "" || c.nc.TLSRequired() || c.nc.Opts.Secure {
		return false
	}
	return slices.ContainsFunc(c.dialer.configured, func(u *url.URL) bool { return !Loopback(u.Hostname()) })
}

func (c *Conn) warnIfTokenIsExposed() {
	if c.ExposesToken() {
		c.log.Warn(ExposedTokenWarning)
	}
}

// Certificates returns the TLS folder with which the connection is made, or nil if there is none.
func (c *Conn) Certificates() *certs.Set {
	if c.dialer == nil {
		return nil
	}
	return c.dialer.certs
}
