package programs

// This file answers the probes of load balancers and of Kubernetes for a copy. The server's own port cannot: its
// answers wait for the hub, and the kernel completes its connections even while it stands still.

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// probeTimeout limits each phase of a probe's connection.
const probeTimeout = 10 * time.Second

// serveProbe serves /readyz and /healthz as a hub's gateway does, /active and /private, until stop is called. The address may be
// a bare port.
func serveProbe(ctx context.Context, address string, whyNotReady, whyNotActive func() string, private http.Handler) (stop func(), err error) {
	if _, err := strconv.ParseUint(address, 10, 16); err == nil {
		address = ":" + address
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, command.Errorf(command.Usage, "DISTGEAR_PROBE is %.100q: want an address such as :8081 or 127.0.0.1:8081", address)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, command.Errorf(command.NeverRan, "DISTGEAR_PROBE: %w; each copy on a machine needs an address of its own", err)
	}

	// The patterns name no method, since HAProxy asks with OPTIONS by default.
	routes := http.NewServeMux()
	routes.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) { answerProbe(w, whyNotReady()) })
	routes.HandleFunc("/active", func(w http.ResponseWriter, _ *http.Request) { answerProbe(w, whyNotActive()) })
	routes.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { answerProbe(w, "") })
	routes.Handle("GET /private", private)
	server := &http.Server{Handler: routes, ReadTimeout: probeTimeout, WriteTimeout: probeTimeout, MaxHeaderBytes: 8 << 10}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(listener) // after an error the probes fail, which is the safe answer
	}()
	return func() {
		_ = server.Close()
		<-ended
	}, nil
}

// answerProbe writes the reason in the form of a gateway's problem, so that `distgear ready` can print it.
func answerProbe(w http.ResponseWriter, whyNot string) {
	status, contentType, body := http.StatusOK, "application/json", map[string]any{"status": "ok"}
	if whyNot != "" {
		status, contentType = http.StatusServiceUnavailable, "application/problem+json"
		body = map[string]any{"type": "#not-ready", "title": "The copy is not ready", "status": status, "detail": whyNot}
	}

	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client has gone
}
