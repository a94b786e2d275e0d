package seal_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
)

// askGateway sends a request to a gateway on a node, and returns the status and the body of the answer.
func askGateway(t *testing.T, n *distgear.Node, method, path, body string) string {
	r, w := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer token")
	r.Header.Set("Content-Type", "application/json")
	gateway.New(n, gateway.Config{Token: "token"}).ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", w.Body)
}

func TestSeal_Gateways(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		waiter := newWaiter(new(atomic.Int32))
		n := b.join("n", oldKey, waiter)
		raise(t, n, waiter, "r", "canary-input")
		settle()

		wantIn(t, "record", askGateway(t, b.hub, "GET", "/v1/runs/r", ""), "(sealed with the key "+idOf(oldKey))
		wantIn(t, "keys", askGateway(t, b.hub, "GET", "/v1/keys", ""), `{"id":"`+idOf(oldKey)+`","nodes":["n"],"runs":1,`)
		wantIn(t, "raise", askGateway(t, b.hub, "POST", "/v1/events/waiter?strict=false", `"canary-raise"`), "has no key")
		wantIn(t, "resealing", askGateway(t, b.hub, "POST", "/v1/keys/reseal", ""), "409 ")

		// A gateway sends no plain value even while no node seals.
		b.leave(n)
		settle()
		wantIn(t, "signal", askGateway(t, b.hub, "POST", "/v1/runs/r/signal?strict=false", `{"name":"go","value":"canary-signal"}`), "has no key")
		wantIn(t, "approval", askGateway(t, b.hub, "POST", "/v1/runs/r/approve", `{"name":"go","approved":true,"reason":"canary-approval"}`), "has no key")
		for _, canary := range []string{"canary-input", "canary-raise", "canary-signal"} { // the audit has an approval's reason
			b.wantSecret(canary)
		}

		keyed := b.join("keyed", newKey+","+oldKey)
		wantIn(t, "resealing", askGateway(t, keyed, "POST", "/v1/keys/reseal", ""), `"runs":1`)
		wantIn(t, "record", askGateway(t, keyed, "GET", "/v1/runs/r", ""), "canary-input")
	})
}

// The status 202 would say that the run has not replied yet.
func TestSeal_GatewayLacksTheKeyOfAReply(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		replier := &event{Name: "replier", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			m, err := r.Receive(ctx, "ask")
			if err != nil {
				return "", err
			}
			return "", m.Reply(in)
		}}
		n := b.join("n", oldKey, replier)
		raise(t, n, replier, "r", "canary-reply")
		settle()

		const path, signal = "/v1/runs/r/signal?wait=1m", `{"name":"ask","id":"once"}`
		answer := askGateway(t, b.hub, "POST", path, signal)
		wantIn(t, "status", answer, "409 ")
		wantIn(t, "cause", answer, "lacks the key "+idOf(oldKey))
		wantIn(t, "the same signal with the key", askGateway(t, n, "POST", path, signal), `200 "canary-reply"`)
	})
}
