package gateway

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func withLimits(t *testing.T, limits string) *handler {
	t.Helper()
	text := someRights + "small: {may: operate, token: the-long-token-of-small, limits: {" + limits + "}}"
	return serve(&fake{onRaise: echo, onMembers: quietMembers}, withRights(t, text))
}

func TestLimits_InTime(t *testing.T) {
	for limit, period := range map[string]time.Duration{"rate: 4": time.Second, "hourly: 4 KiB": time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			h := withLimits(t, limit)
			served := func(name string) (n int) {
				for range 10 {
					if a := do(t, h, "POST", "/v1/events/e", fmt.Sprintf("%1024d", 1), signedIn(name)); a.status == 200 {
						n++
					} else {
						a.problem(t, 429, "over-limit", "never ran")
					}
				}
				return n
			}

			first, other := served("small"), served("shop")
			time.Sleep(period / 2)
			soon := served("small")
			time.Sleep(3 * period)
			if got := [...]int{first, other, soon, served("small")}; got != [...]int{4, 10, 2, 4} {
				t.Errorf("%s: served %v", limit, got)
			}
		})
	}
}

func TestLimits_TravelWithATicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := withRights(t, "small: {may: look, token: the-long-token-of-small, limits: {rate: 1}}")
		cfg.Token = "secret"
		h, other := serve(&fake{}, cfg), serve(&fake{}, cfg)
		if h.ticketKey == h.tokenHash {
			t.Error("tickets are signed with what a rights file may show")
		}

		target := "/healthz?ticket=" + do(t, h, "POST", "/v1/tickets", "", signedIn("small")).json(t)["ticket"].(string)
		if first, second := do(t, other, "GET", target, ""), do(t, other, "GET", target, ""); first.status != 200 || second.status != 429 {
			t.Error(first, second)
		}
	})
}

func TestLimits_AtOnce(t *testing.T) {
	for _, limit := range []string{"streams", "requests"} {
		synctest.Test(t, func(t *testing.T) {
			h := withLimits(t, limit+": 1")
			ticket := do(t, h, "POST", "/v1/tickets", "", signedIn("small")).json(t)["ticket"].(string)
			ctx, cancel := context.WithCancel(t.Context())
			first := watchAs(ctx, h, "small", "")

			for _, more := range []<-chan string{watchAs(ctx, h, "small", ""), watchAs(ctx, h, "", "?ticket="+ticket)} {
				if len(more) == 0 || !strings.Contains(<-more, "limited to 1 "+limit) {
					t.Errorf("%s: a second one is not refused", limit)
				}
			}

			cancel()
			<-first
			if next := watchAs(t.Context(), h, "small", ""); len(next) > 0 {
				t.Error(<-next)
			}
		})
	}
}

// Retry-After is the time after which the hourly limit has room for the same request.
func TestLimits_HourlyNamesTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := withLimits(t, "hourly: 4 KiB")
		raise := func(size int) answer {
			return do(t, h, "POST", "/v1/events/e", fmt.Sprintf("%*d", size, 1), signedIn("small"))
		}

		raise(4097).problem(t, 413, "too-large", "never ran")
		raise(4096)
		if a := raise(1024); a.status != 429 || a.header.Get("Retry-After") != "900" {
			t.Fatalf("Retry-After %q: %v", a.header.Get("Retry-After"), a)
		}

		time.Sleep(899 * time.Second)
		if a := raise(1024); a.status != 429 {
			t.Errorf("a second early: %v", a)
		}
		time.Sleep(2 * time.Second)
		if a := raise(1024); a.status != 200 {
			t.Errorf("after the wait: %v", a)
		}
	})
}
