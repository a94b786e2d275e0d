package gateway

import (
	"net/http"
	"slices"
)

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
	if origin == "" || !slices.Contains(h.cfg.Origins, origin) && !h.allowsAnyOrigin(r) {
		return false
	}

	head.Set("Access-Control-Allow-Origin", origin)
	head.Set("Access-Control-Expose-Headers", "Distgear-Run, Distgear-Task, Location, Retry-After, WWW-Authenticate")
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}

	if !h.cfg.needsSignIn() && (!isLoopbackHost(r.Host) || proxyHeader(r.Header) != "") {
		return false // the request itself would be refused
	}
	head.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, DELETE")
	head.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Content-Encoding, Accept, Last-Event-ID, Prefer, Distgear-By, Traceparent, Tracestate")
	head.Set("Access-Control-Max-Age", "600")
	if r.Header.Get("Access-Control-Request-Private-Network") == "true" {
		head.Set("Access-Control-Allow-Private-Network", "true")
	}
	w.WriteHeader(http.StatusNoContent)
	return true
}

// allowsAnyOrigin reports whether anyOrigin counts. It does not for a certificate, which a browser
// may present for any page.
func (h *handler) allowsAnyOrigin(r *http.Request) bool {
	byCertificate := h.rights != nil && clientCertificate(r) != nil && bearerToken(r) == "" && r.Method != http.MethodOptions
	return h.cfg.needsSignIn() && !byCertificate && slices.Contains(h.cfg.Origins, anyOrigin)
}
