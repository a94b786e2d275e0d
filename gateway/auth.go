package gateway

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/config/rights"
)

// A client is who has sent a request.
type client struct {
	rights.Identity

	table    *rights.Table // that lists the client; nil for Config.Token and for local programs
	byTicket bool
}

// The names of the clients that the rights file does not list.
const tokenHolder, localProgram = "(cluster token)", "(this machine)"

func (c Config) needsSignIn() bool { return c.Token != "" || c.Rights != "" }

// authenticate finds the client by the token, the ticket or the certificate, in this order.
func (h *handler) authenticate(r *http.Request, ticket string) (client, *problem) {
	if !h.cfg.needsSignIn() {
		return client{Identity: rights.Identity{Name: localProgram, Rights: rights.All}}, h.requireLocal(r)
	}

	// With a token, Host and Origin need no check: a page of another site has none to send.
	token := bearerToken(r)
	if h.isClusterToken(token) {
		return client{Identity: rights.Identity{Name: tokenHolder, Rights: rights.All}}, nil
	}
	table := h.rights.Table()
	if id, ok := table.ByToken(token); ok {
		return client{Identity: id, table: table}, nil
	}
	if c, ok := h.readTicket(ticket, table, time.Now()); ok && isReadOnly(r) {
		return c, nil
	}

	p := refusal(http.StatusUnauthorized, "unauthorized", "this gateway needs Authorization: Bearer and its token")
	switch certificate := clientCertificate(r); {
	case ticket != "":
		p.Detail = "the ticket has expired or belongs to another gateway, or the request is not a GET: POST /v1/tickets makes another"
	case certificate != nil && token == "":
		if id, ok := table.ByCertificate(certificate); ok {
			return client{Identity: id, table: table}, h.requireOwnPage(r)
		}
		p.Detail += fmt.Sprintf("; no rights file lists the certificate %q", rights.CertificateName(certificate))
	}
	return client{}, p
}

// clientCertificate returns the verified certificate of the request's connection, or nil. A
// connection may outlast its certificate.
func clientCertificate(r *http.Request) *x509.Certificate {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || time.Now().After(r.TLS.VerifiedChains[0][0].NotAfter) {
		return nil
	}
	return r.TLS.VerifiedChains[0][0]
}

// requireLocal refuses all but programs on this machine.
func (h *handler) requireLocal(r *http.Request) *problem {
	// Without a token, any client that is served can do everything, so serve only programs on
	// this machine. Two other kinds of request also arrive over loopback and must be refused:
	// those forwarded by a local proxy, and those of web pages in a local browser. A page may
	// address the gateway directly (Origin), or by its own name resolved to loopback (Host).
	if a, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && !a.IP.IsLoopback() {
		return refusal(http.StatusForbidden, "forbidden", "a gateway without a token serves only on loopback; give it one (Config.Token)")
	}
	if name := proxyHeader(r.Header); name != "" {
		return refusal(http.StatusForbidden, "forbidden", "a gateway without a token refuses requests that a proxy forwards (header "+name+"); give it one (Config.Token)")
	}
	if !isLoopbackHost(r.Host) {
		return refusal(http.StatusForbidden, "forbidden", fmt.Sprintf("a gateway without a token serves only localhost, not Host %q", r.Host))
	}
	return h.requireOwnPage(r)
}

// requireOwnPage refuses a change that a web page of a foreign origin asks for.
func (h *handler) requireOwnPage(r *http.Request) *problem {
	if err := h.csrf.Check(r); err != nil {
		return refusal(http.StatusForbidden, "forbidden", err.Error())
	}
	return nil
}

func bearerToken(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

func (h *handler) isClusterToken(token string) bool {
	sum := sha256.Sum256([]byte(token)) // comparing hashes hides the token's length
	return token != "" && subtle.ConstantTimeCompare(sum[:], h.tokenHash[:]) == 1
}

func isReadOnly(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// proxyHeader returns the name of a header that only proxies add, or "" if there is none. A
// proxy that adds none looks like a local program; see the package comment.
func proxyHeader(head http.Header) string {
	for name := range head {
		switch {
		case strings.HasPrefix(name, "X-Forwarded"), strings.HasPrefix(name, "X-Original-"),
			slices.Contains([]string{
				"Forwarded", "Via", "X-Real-Ip", "X-Client-Ip", "X-Cluster-Client-Ip", "True-Client-Ip", "Client-Ip", "Cf-Connecting-Ip",
				"Cf-Ray", "Fastly-Client-Ip", "Fly-Client-Ip", "X-Envoy-External-Address", "X-Appengine-User-Ip", "X-Azure-Clientip", "Cdn-Loop",
			}, name):
			return name
		}
	}
	return ""
}

// isLoopbackHost reports whether a Host header names a loopback address.
func isLoopbackHost(hostport string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}

	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if host == "localhost" || strings.HasSuffix(host, ".localhost") { // RFC 6761: both resolve to loopback and nothing else
		return true
	}
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"))
	return err == nil && ip.Unmap().IsLoopback()
}
