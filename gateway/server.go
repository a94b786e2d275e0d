package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/net/certs"
)

// A Server is a gateway with its own listener. Create one with [Listen]; the zero value is not
// usable. Its methods are safe for concurrent use.
type Server struct {
	cfg        Config
	ln         net.Listener
	http       http.Server
	endStreams func()                  // first step of stopping
	endWaits   context.CancelCauseFunc // second step: requests stop waiting for results

	stopWatching func() // ends watchCertificates; may be nil

	mu      sync.Mutex // guards the fields below
	started bool
	closed  bool
	active  sync.WaitGroup // requests being served; incremented only while !closed
}

// Serve listens on addr (empty means [DefaultAddr]) and serves n until ctx ends. It then stops
// gracefully and returns nil. To learn the bound address, use [Listen].
func Serve(ctx context.Context, n *distgear.Node, addr string, cfg Config) error {
	s, err := Listen(n, addr, cfg)
	if err != nil {
		return err
	}
	return s.Serve(ctx)
}

// Listen binds addr, which has the form "host:port". Empty means [DefaultAddr], and port 0 means
// any free port. An address other than loopback requires a token or a rights file.
//
// The caller must call [Server.Serve], or [Server.Close] to release the address.
func Listen(n *distgear.Node, addr string, cfg Config) (*Server, error) {
	b := nodeBackend{n}
	b.auditUploads(cfg)
	s, err := listen(b, addr, cfg)
	if err == nil {
		s.watchCertificates(n)
	}
	return s, err
}

func listen(b backend, addr string, cfg Config) (*Server, error) {
	addr = cmp.Or(addr, DefaultAddr)
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}

	cfg.Token = strings.TrimSpace(cfg.Token)
	if !cfg.needsSignIn() && !a.IP.IsLoopback() { // a.IP is nil for all addresses
		return nil, fmt.Errorf("gateway: refusing to listen on %s without a token: anyone who reaches it could raise events; set Config.Token (DISTGEAR_TOKEN of distgear hub), or listen on loopback (%s)", addr, DefaultAddr)
	}

	secure, err := cfg.openFiles()
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}

	ln, err := net.ListenTCP("tcp", a) // a, not addr: the name may resolve to something else by now
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	if secure != nil {
		return newServer(b, tls.NewListener(ln, secure), cfg), nil
	}
	if !a.IP.IsLoopback() {
		cfg.withDefaults().Logger.Warn("gateway: tokens and data are sent unencrypted; make certificates with `distgear certs`, and set DISTGEAR_TLS (Config.TLS)", "address", addr)
	}
	return newServer(b, ln, cfg), nil
}

// openFiles checks the rights file, and returns the settings for HTTPS, or nil for HTTP.
func (c Config) openFiles() (secure *tls.Config, err error) {
	if c.Rights != "" {
		_, err = rights.Open(c.Rights, c.Logger)
	}
	if err != nil || c.TLS == "" {
		return secure, err
	}

	set, err := certs.Open(c.TLS, c.withDefaults().Logger)
	if err != nil {
		return nil, err
	}
	secure = set.Server()
	secure.NextProtos = []string{"h2", "http/1.1"} // with HTTP/1 a browser opens only six streams
	return secure, set.CheckServer()
}

func newServer(b backend, ln net.Listener, cfg Config) *Server {
	quit := make(chan struct{})
	base, endWaits := context.WithCancelCause(context.Background())
	s := &Server{cfg: cfg.withDefaults(), ln: ln, endStreams: sync.OnceFunc(func() { close(quit) }), endWaits: endWaits}
	s.http = http.Server{
		Handler:           s.trackRequests(newHandler(b, s.cfg, quit)),
		ReadHeaderTimeout: s.cfg.Read,
		IdleTimeout:       s.cfg.Idle,
		MaxHeaderBytes:    64 << 10,
		BaseContext:       func(net.Listener) context.Context { return base },
		ErrorLog:          slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelWarn),
	}
	return s
}

// Addr returns the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

// URL returns the server's base URL for clients on this machine. If the server listens on all
// interfaces, the host is the unspecified address.
func (s *Server) URL() string {
	if s.cfg.TLS != "" {
		return "https://" + s.ln.Addr().String()
	}
	return "http://" + s.ln.Addr().String()
}

// Serve serves requests until ctx ends or [Server.Close] is called, and then returns nil. It
// returns an error if the listener fails. Serve may be called only once.
//
// When ctx ends, the server stops accepting connections, ends all streams, and waits up to
// Config.Grace for requests in flight. A request that is then still waiting for a result gets
// 202 Accepted, and its run continues. When Serve returns, the server has released everything.
func (s *Server) Serve(ctx context.Context) error {
	s.mu.Lock()
	again, closed := s.started, s.closed
	s.started = true
	s.mu.Unlock()
	if again {
		return errors.New("gateway: Serve was called before")
	}
	if closed {
		return nil
	}

	served := make(chan error, 1)
	go func() { served <- s.http.Serve(s.ln) }()
	var err error
	select {
	case err = <-served: // Close was called, or the listener broke
		_ = s.Close()
	case <-ctx.Done():
		s.drain()
		_ = s.Close()
		err = <-served
	}

	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("gateway: %w", err)
}

// drain stops the server gracefully, as described at Serve.
func (s *Server) drain() {
	s.endStreams()
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.Grace)
	err := s.http.Shutdown(ctx)
	cancel()
	if err == nil {
		return
	}

	s.endWaits(errStopping) // waiting requests respond with 202 and a location
	ctx, cancel = context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.http.Shutdown(ctx) // Close cuts the remaining connections
}

// Close stops the server immediately and closes its connections; runs continue. It returns when
// all request handlers have returned. Close may be called at any time, and more than once.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()

	s.endStreams()
	s.endWaits(errStopping)
	_ = s.http.Close()
	_ = s.ln.Close() // s.http does not know the listener before Serve

	s.active.Wait()
	if s.stopWatching != nil {
		s.stopWatching()
	}
	return nil
}

// trackRequests wraps next so that Close can wait for the requests being served.
func (s *Server) trackRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			panic(http.ErrAbortHandler)
		}
		s.active.Add(1)
		s.mu.Unlock()

		defer s.active.Done()
		next.ServeHTTP(w, r)
	})
}
