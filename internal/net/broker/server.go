package broker

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/distgear/distgear/internal/net/address"
)

// maxServerPayload is the largest message of an embedded server, in bytes: an
// undo carries an input and a result.
const maxServerPayload = 4 << 20

// maxControlLine is the longest protocol line that an embedded server accepts, in bytes. The
// longest token must fit in one line even if JSON escapes all its characters.
const maxControlLine = 32 << 10

// tokenAuth admits clients that present the token. The server's own check is not used, because it
// would treat a token that looks like a bcrypt hash as the hash of another token.
type tokenAuth struct{ token string }

// Check implements server.Authentication. Other hubs present the token as a password.
func (s tokenAuth) Check(c server.ClientAuthentication) bool {
	given := c.GetOpts().Token
	if c.Kind() == server.ROUTER {
		given = c.GetOpts().Password
	}
	return subtle.ConstantTimeCompare([]byte(strings.TrimSpace(given)), []byte(s.token)) == 1
}

// ServerConfig says how to run a NATS server in this process.
type ServerConfig struct {
	Listen string       // host:port, port 0 chooses one; empty listens nowhere
	Token  string       // what connections must present; empty means nothing
	Logger *slog.Logger // nil means slog.Default()

	Network Network // on which it listens; nil means TCP

	TLS         string // a folder of package certs; empty: nothing is encrypted
	TLSOptional bool   // with TLS: clients, but not routes, may still connect without it
	Policy      Policy // admits clients without the Token; nil admits none, or all if there is no Token

	Tier     Tier     // where logs are kept; zero keeps none, and costs nothing
	Dir      string   // the store directory, exclusive to this server; needed by File and Sync
	Locked   bool     // the caller holds LockDir of Dir until the server is closed
	Marks    *Marks   // of Dir, for the server to keep up to date; may be nil
	MaxStore int64    // bytes of all logs on disk; zero: three quarters of what is free
	Cluster  *Cluster // nil: a standalone server
	OnTwin   func()   // called when another server of the cluster has this one's name, maybe often; must not block

	CallerSyncs bool // with File: the caller syncs Dir after Close, or discards it, so the server need not sync often

	scout          bool  // see StartScout
	maxConnections int   // for tests: replaces the constant
	nearlyFull     int64 // for tests: the store's limit, as if the disk had been nearly full at the start
}

// Server is a NATS server in this process.
type Server struct {
	nats        *server.Server
	token       string
	tier        Tier
	encrypted   bool     // it has a TLS folder
	lock        *os.File // of the store directory; nil without
	tempDir     string   // directory to remove; empty: none
	logger      *serverLogger
	admission   *admission              // nil without a Policy
	storeConfig *server.JetStreamConfig // as at the start, for Revive; nil without a store
	fixedLimit  bool                    // the user has set MaxStore

	stopTrimming func()  // nil if no log is on disk
	marker       *marker // nil without Marks

	networkAddress string // where it listens on a Network; empty with TCP
	stopListening  func() // nil with TCP

	// reopening is held by Revive. NATS reads the state of its cluster without a lock, and replaces
	// it when the store is opened, so Leads and Full must not ask meanwhile.
	reopening sync.RWMutex
	openedAt  time.Time // when the store was last opened, or that was tried
	suspended bool      // see Suspend
}

// StartServer starts a server and waits until it accepts connections.
// Without a Token or a Policy it refuses to listen on anything but loopback.
func StartServer(cfg ServerConfig) (*Server, error) {
	opts := &server.Options{
		ServerName:            "distgear-" + strconv.FormatInt(time.Now().UnixNano(), 36),
		NoSigs:                true,
		NoLog:                 true,
		DontListen:            cfg.Listen == "" || cfg.Network != nil,
		NoSystemAccount:       true,
		DisableShortFirstPing: true,
		MaxPayload:            maxServerPayload,
		MaxPending:            256 << 20, // bytes queued for one connection; the transport's flow control stays far below
		WriteDeadline:         10 * time.Second,
		PingInterval:          5 * time.Second,
		MaxPingsOut:           2,
		MaxControlLine:        maxControlLine,
	}

	token, err := address.Token(cfg.Token)
	if err != nil {
		return nil, err
	}
	if cfg.Token = token; token != "" {
		opts.CustomClientAuthentication, opts.CustomRouterAuthentication = tokenAuth{token}, tokenAuth{token}
	}

	if cfg.Listen != "" {
		host, port, err := splitAddr(cfg.Listen)
		if err != nil {
			return nil, err
		}
		if cfg.Token == "" && cfg.Policy == nil && !Loopback(host) {
			return nil, fmt.Errorf("refusing to serve on %s without a token: set Token (DISTGEAR_TOKEN) here and on every node, or serve on 127.0.0.1", cfg.Listen)
		}
		opts.Host, opts.Port = host, port
		if port == 0 {
			opts.Port = server.RANDOM_PORT
		}
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	l := newServerLogger(cfg.Logger.With("room", "nats"), cfg.OnTwin)
	srv := &Server{token: cfg.Token, encrypted: cfg.TLS != "", logger: l}
	if err := srv.configureStore(opts, &cfg); err != nil {
		srv.releaseStore()
		return nil, err
	}
	if err := configureTLS(opts, &cfg); err != nil {
		srv.releaseStore()
		return nil, err
	}
	if warning := clearTextWarning(&cfg); warning != "" && !cfg.scout {
		cfg.Logger.Warn(warning)
	}
	if cfg.Policy != nil {
		srv.admission = newAdmission(opts, &cfg, l)
		srv.token = srv.admission.ownToken
	}

	ns, err := newNATS(opts, cfg.scout)
	if err != nil {
		srv.releaseStore()
		return nil, fmt.Errorf("embedded NATS server: %w", err)
	}
	srv.nats = ns

	ns.SetLoggerV2(l, false, false, false)

	ns.Start()
	for deadline := time.Now().Add(10 * time.Second); ; {
		if ns.ReadyForConnections(time.Millisecond) {
			srv.storeConfig, srv.openedAt = ns.JetStreamConfig(), time.Now()
			if cfg.Tier >= File {
				srv.stopTrimming = startTrimming(ns.GlobalAccount())
			}
			if cfg.Marks != nil {
				srv.marker = startMarker(cfg.Marks, ns)
			}
			if srv.admission != nil {
				if err = srv.admission.start(srv); err != nil {
					break
				}
			}
			if cfg.Network != nil && cfg.Listen != "" {
				srv.networkAddress, srv.stopListening = cfg.Network.Listen(cfg.Listen, ns.InProcessConn)
			}
			return srv, nil
		}
		select {
		case err = <-l.fatal:
		default:
			if time.Now().Before(deadline) {
				continue
			}
			err = errors.New("not ready after 10s")
		}
		break
	}
	srv.Close()
	return nil, fmt.Errorf("NATS server on %q: %w", cfg.Listen, err)
}

// URL returns the address for other processes, or "" if the server does not listen.
func (s *Server) URL() string {
	if s.networkAddress != "" {
		return "nats://" + s.networkAddress
	}
	if a, ok := s.nats.Addr().(*net.TCPAddr); ok {
		host := a.IP.String()
		if a.IP.IsUnspecified() {
			host = "127.0.0.1"
		}
		return "nats://" + net.JoinHostPort(host, strconv.Itoa(a.Port))
	}
	return ""
}

// Close stops the server and waits until it has stopped.
func (s *Server) Close() {
	if s.stopListening != nil {
		s.stopListening()
	}
	if s.admission != nil {
		s.admission.close()
	}
	if s.stopTrimming != nil {
		s.stopTrimming()
	}
	if s.marker != nil {
		s.marker.completeList() // or the next start would take a withdrawn upload for damage
	}
	s.nats.Shutdown()
	s.nats.WaitForShutdown()
	if s.marker != nil {
		s.marker.close()
	}
	s.releaseStore()
}

// Loopback reports whether host is "localhost" or a loopback address.
func Loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// splitAddr splits a listen address. An empty host becomes 0.0.0.0.
func splitAddr(addr string) (host string, port int, err error) {
	host, port, err = address.Listen(addr)
	return cmp.Or(host, "0.0.0.0"), port, err
}
