package gateway

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/rights"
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

	v := visitOf(r)
	expires := time.Now().Add(ticketTTL).UTC().Truncate(time.Second)
	h.writeJSON(w, r, http.StatusOK, ticket{h.signTicket(v.listedName(), v.table, expires), expires})
}

// signTicket returns a ticket: its expiry time, the name of a client in the rights file or none,
// and a signature. All gateways with the same token accept it, and none has to store it. A
// ticket with a name holds only for the version of the file that gave the client its rights.
func (h *handler) signTicket(name string, table *rights.Table, expires time.Time) string {
	b := append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), name...)
	mac := hmac.New(sha256.New, h.ticketKey[:])
	mac.Write([]byte("distgear ticket"))
	if name != "" {
		mac.Write(table.Version())
	}
	mac.Write(b)
	return base64.RawURLEncoding.EncodeToString(mac.Sum(b))
}

// readTicket returns the name in a ticket, and reports whether the ticket is correctly signed and
// has not expired.
func (h *handler) readTicket(ticket string, table *rights.Table, now time.Time) (name string, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(ticket)
	if err != nil || len(b) < 8+sha256.Size {
		return "", false
	}

	expires, name := time.Unix(int64(binary.BigEndian.Uint64(b)), 0), string(b[8:len(b)-sha256.Size])
	signed := hmac.Equal([]byte(h.signTicket(name, table, expires)), []byte(ticket))
	return name, signed && now.Before(expires)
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
