package seal_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
)

func TestSeal_Gateways(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		ask := func(n *distgear.Node, method, path, body string) string {
			r, w := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer token")
			r.Header.Set("Content-Type", "application/json")
			gateway.New(n, gateway.Config{Token: "token"}).ServeHTTP(w, r)
			return fmt.Sprint(w.Code, " ", w.Body)
		}
		waiter := newWaiter(new(atomic.Int32))
		n := b.join("n", oldKey, waiter)
		raise(t, n, waiter, "r", "canary-input")
		settle()

		wantIn(t, "record", ask(b.hub, "GET", "/v1/runs/r", ""), "(sealed with the key "+idOf(oldKey))
		wantIn(t, "keys", ask(b.hub, "GET", "/v1/keys", ""), `{"id":"`+idOf(oldKey)+`","nodes":["n"],"runs":1,`)
		wantIn(t, "raise", ask(b.hub, "POST", "/v1/events/waiter?strict=false", `"canary-raise"`), "has no key")
		wantIn(t, "resealing", ask(b.hub, "POST", "/v1/keys/reseal", ""), "409 ")

		// A gateway sends no plain value even while no node seals.
		b.leave(n)
		settle()
		wantIn(t, "signal", ask(b.hub, "POST", "/v1/runs/r/signal?strict=false", `{"name":"go","value":"canary-signal"}`), "has no key")
		wantIn(t, "approval", ask(b.hub, "POST", "/v1/runs/r/approve", `{"name":"go","approved":true,"reason":"canary-approval"}`), "has no key")
		for _, canary := range []string{"canary-input", "canary-raise", "canary-signal"} { // the audit has an approval's reason
			b.wantSecret(canary)
		}

		keyed := b.join("keyed", newKey+","+oldKey)
		wantIn(t, "resealing", ask(keyed, "POST", "/v1/keys/reseal", ""), `"runs":1`)
		wantIn(t, "record", ask(keyed, "GET", "/v1/runs/r", ""), "canary-input")
	})
}
