package gateway

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/config/rights"
)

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
	h.writeJSON(w, r, http.StatusOK, ticket{h.signTicket(visitOf(r).client, expires), expires})
}

// ticketKeyOf returns the key that signs tickets.
func ticketKeyOf(cfg Config) [sha256.Size]byte {
	secret := cmp.Or(cfg.Token, rand.Text())
	if cfg.Rights != "" { // the file may show the plain hash of the token
		secret = "distgear ticket key " + secret
	}
	return sha256.Sum256([]byte(secret))
}

// signTicket returns a ticket: its expiry time, the limits and name of a client of the rights file,
// and a signature. All gateways with the same token accept it, and none has to store it. That of a
// listed client holds only for the version of the file that gave the client its rights.
func (h *handler) signTicket(c client, expires time.Time) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(expires.Unix()))
	mac := hmac.New(sha256.New, h.ticketKey[:])
	mac.Write([]byte("distgear ticket"))
	if c.table != nil {
		b, _ = binary.Append(b, binary.BigEndian, c.Limits) // numbers only
		b = append(b, c.Name...)
		mac.Write(c.table.Version())
		if !c.May(rights.Look) {
			mac.Write([]byte("observe")) // only signed, so that a gateway which does not know this right refuses the ticket
		}
	}

	mac.Write(b)
	return base64.RawURLEncoding.EncodeToString(mac.Sum(b))
}

// readTicket returns the client of a ticket, and reports whether the ticket is correctly signed and
// has not expired.
func (h *handler) readTicket(ticket string, table *rights.Table, now time.Time) (client, bool) {
	b, err := base64.RawURLEncoding.DecodeString(ticket)
	if err != nil || len(b) < 8+sha256.Size {
		return client{}, false
	}

	c := client{Identity: rights.Identity{Name: tokenHolder, Rights: rights.Look}, byTicket: true}
	expires, listed := time.Unix(int64(binary.BigEndian.Uint64(b)), 0), b[8:len(b)-sha256.Size]
	if n, err := binary.Decode(listed, binary.BigEndian, &c.Limits); err == nil {
		c.Name, c.table = string(listed[n:]), table
	}
	for _, c.Rights = range []rights.Right{rights.Look, rights.Observe} {
		if hmac.Equal([]byte(h.signTicket(c, expires)), []byte(ticket)) {
			return c, now.Before(expires)
		}
	}
	return client{}, false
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
