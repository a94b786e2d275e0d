package gateway

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// authorize returns nil if the request may be served, and the refusal otherwise.
func (h *handler) authorize(r *http.Request, ticket string) *problem {
	if h.cfg.Token != "" {
		// Host and Origin need no check: a page of another site has no token to send.
		if h.hasToken(r) || isReadOnly(r) && h.validTicket(ticket, time.Now()) {
			return nil
		}
		p := refusal(http.StatusUnauthorized, "unauthorized", "this gateway needs Authorization: Bearer and its token")
		if ticket != "" {
			p.Detail = "the ticket is over, or of another gateway, or the request is no GET: POST /v1/tickets makes another"
		}
		return p
	}

	// Without a token, any client that is served can do everything, so serve only programs on
	// this machine. Two other kinds of request also arrive over loopback and must be refused:
	// those forwarded by a local proxy, and those of web pages in a local browser. A page may
	// address the gateway directly (Origin), or by its own name resolved to loopback (Host).
	if a, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && !a.IP.IsLoopback() {
		return refusal(http.StatusForbidden, "forbidden", "a gateway without a token answers on loopback only; give it one (Config.Token)")
	}
	if name := proxyHeader(r.Header); name != "" {
		return refusal(http.StatusForbidden, "forbidden", "a gateway without a token does not answer what a proxy forwards (header "+name+"); give it one (Config.Token)")
	}
	if !isLoopbackHost(r.Host) {
		return refusal(http.StatusForbidden, "forbidden", fmt.Sprintf("a gateway without a token answers for localhost only, not for Host %q", r.Host))
	}
	if err := h.csrf.Check(r); err != nil {
		return refusal(http.StatusForbidden, "forbidden", err.Error())
	}
	return nil
}

// hasToken reports whether the request carries the gateway's bearer token.
func (h *handler) hasToken(r *http.Request) bool {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	sum := sha256.Sum256([]byte(strings.TrimSpace(token))) // comparing hashes hides the token's length
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(sum[:], h.tokenHash[:]) == 1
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

// anyOrigin in Config.Origins allows pages of all sites.
const anyOrigin = "*"

// handleCORS sets the headers that let pages of Config.Origins read the response, and reports
// whether it has answered a preflight request. A preflight request needs no token, because
// browsers send it without credentials.
func (h *handler) handleCORS(w http.ResponseWriter, r *http.Request) (answered bool) {
	if len(h.cfg.Origins) == 0 {
		return false
	}

	head := w.Header()
	head.Add("Vary", "Origin")
	origin := r.Header.Get("Origin")
	if origin == "" || !slices.Contains(h.cfg.Origins, origin) && !(h.cfg.Token != "" && slices.Contains(h.cfg.Origins, anyOrigin)) {
		return false
	}

	head.Set("Access-Control-Allow-Origin", origin)
	head.Set("Access-Control-Expose-Headers", "Distgear-Run, Distgear-Task, Location, Retry-After, WWW-Authenticate")
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}

	if h.cfg.Token == "" && (!isLoopbackHost(r.Host) || proxyHeader(r.Header) != "") {
		return false // the request itself would be refused
	}
	head.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, DELETE")
	head.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Content-Encoding, Accept, Last-Event-ID, Prefer, Distgear-By")
	head.Set("Access-Control-Max-Age", "600")
	if r.Header.Get("Access-Control-Request-Private-Network") == "true" {
		head.Set("Access-Control-Allow-Private-Network", "true")
	}
	w.WriteHeader(http.StatusNoContent)
	return true
}

// ticketTTL is how long a ticket is valid.
const ticketTTL = time.Minute

type ticket struct {
	Ticket  string    `json:"ticket"`
	Expires time.Time `json:"expires"`
}

// createTicket serves POST /v1/tickets. A ticket authorizes GET and HEAD requests for ticketTTL.
//
// Tickets exist because a browser's EventSource cannot send the token in a header, and a token
// in a URL would end up in proxy logs and browser histories.
func (h *handler) createTicket(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, false); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	expires := time.Now().Add(ticketTTL).UTC().Truncate(time.Second)
	h.writeJSON(w, r, http.StatusOK, ticket{h.signTicket(expires), expires})
}

// signTicket returns a ticket, which is its expiry time with a signature. All gateways with the
// same token accept it, and none has to store it.
func (h *handler) signTicket(expires time.Time) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(expires.Unix()))
	mac := hmac.New(sha256.New, h.tokenHash[:])
	mac.Write([]byte("distgear ticket"))
	mac.Write(b)
	return base64.RawURLEncoding.EncodeToString(mac.Sum(b))
}

// validTicket reports whether a ticket is correctly signed and has not expired.
func (h *handler) validTicket(ticket string, now time.Time) bool {
	b, err := base64.RawURLEncoding.DecodeString(ticket)
	if err != nil || len(b) != 8+sha256.Size {
		return false
	}

	expires := time.Unix(int64(binary.BigEndian.Uint64(b)), 0)
	return hmac.Equal([]byte(h.signTicket(expires)), []byte(ticket)) && now.Before(expires)
}

// extractTicket removes the ticket from the query and returns it, so that later code neither
// logs it nor treats it as a parameter.
func extractTicket(r *http.Request) (*http.Request, string) {
	if !strings.Contains(r.URL.RawQuery, "ticket=") {
		return r, ""
	}

	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || !q.Has("ticket") {
		return r, ""
	}
	ticket := q.Get("ticket")
	q.Del("ticket")

	u := *r.URL
	u.RawQuery = q.Encode()
	r = r.WithContext(r.Context()) // copy: the caller's middleware still uses the original
	r.URL = &u
	return r, ticket
}
