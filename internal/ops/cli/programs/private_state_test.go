package programs

import (
	"encoding/binary"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// fakeCopy answers looks with changes of some variables of package main. requests returns what it was asked.
func fakeCopy(hasJoined bool, variables ...string) (c *witness.Copy, requests func() []byte) {
	ours, theirs := net.Pipe()
	var asked []byte
	done := make(chan struct{})
	go func() {
		defer close(done)
		for request := make([]byte, 1); ; {
			if _, err := theirs.Read(request); err != nil {
				return
			}
			asked = append(asked, request[0])

			seen := protocol.Sighting{HasNotes: hasJoined, Objects: 7}
			for _, name := range variables {
				seen.Changes = append(seen.Changes, []protocol.PlaceStep{{Kind: protocol.PlaceVariable, Scope: "main", Name: name}})
			}
			var w protocol.Writer
			w.Sighting(&seen)
			_, _ = theirs.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(w))), w...))
		}
	}()

	c = witness.NewCopy(ours)
	return c, func() []byte {
		c.Close()
		<-done
		return asked
	}
}

func TestPrivateWatch(t *testing.T) {
	const local = "127.0.0.1:5000"
	whole := string([]byte{protocol.LookFirst, protocol.LookAgain, protocol.LookNoMore})
	for name, c := range map[string]struct {
		peer, query string
		hasJoined   bool
		status      int
		text, looks string
	}{
		"a change":        {local, "for=1ms", true, http.StatusOK, "add main.coupons to roots", whole},
		"declared places": {"[::1]:5000", "for=1ms", true, http.StatusOK, "in 1ms: 1; compared 7 objects", whole},
		"a standby":       {local, "for=1ms", false, http.StatusServiceUnavailable, "stands by", whole[:1]},
		"another machine": {"192.0.2.1:5000", "for=1ms", true, http.StatusForbidden, "own machine", ""},
		"no time":         {local, "for=soon", true, http.StatusBadRequest, "such as 30s", ""},
		"too long":        {local, "for=2h", true, http.StatusBadRequest, "up to an hour", ""},
	} {
		t.Run(name, func(t *testing.T) {
			watch := &privateWatch{settings: settings.Copies{Own: []string{"main.clients"}, Accept: []string{"observed-state:main.cache"}}}
			fake, requests := fakeCopy(c.hasJoined, "coupons", "clients", "cache")
			watch.add(1, fake)

			request, response := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/private?"+c.query, nil), httptest.NewRecorder()
			request.RemoteAddr = c.peer
			watch.ServeHTTP(response, request)

			if response.Code != c.status || !strings.Contains(response.Body.String(), c.text) {
				t.Errorf("the response is %d, %s", response.Code, response.Body)
			}
			if looks := string(requests()); looks != c.looks {
				t.Errorf("the copy was asked %q, want %q", looks, c.looks)
			}
		})
	}
}
