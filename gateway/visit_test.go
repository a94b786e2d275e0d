package gateway

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/certs"
)

const someRights = `
anna:   {may: operate, token: the-long-token-of-anna, certificate: anna}
shop:   {may: raise, token: the-long-token-of-shop}
viewer: {may: look, token: the-long-token-of-viewer}
worker: {may: join, token: the-long-token-of-worker}
`

func signedIn(name string) string { return "Authorization: Bearer the-long-token-of-" + name }

func withRights(t *testing.T, text string) Config {
	t.Helper()
	cfg := Config{Rights: filepath.Join(t.TempDir(), "rights.yaml"), Logger: slog.New(slog.DiscardHandler)}
	saveRights(t, cfg, text)
	return cfg
}

func saveRights(t *testing.T, cfg Config, text string) {
	t.Helper()
	if err := os.WriteFile(cfg.Rights, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRights_EveryRoute(t *testing.T) {
	h := newHandler(nodeBackend{joined(t)}, withRights(t, someRights), nil)
	for _, r := range h.routes() {
		path := regexp.MustCompile(`{\w+}`).ReplaceAllString(strings.TrimSuffix(r.path, "{$}"), "x")
		allowed := "anna"
		switch {
		case path == "/v1/whoami", path == "/healthz", path == "/readyz", path == "/v1/openapi.json":
			allowed += " shop viewer worker"
		case r.method == "GET", path == "/v1/tickets":
			allowed += " viewer"
		case path == "/", path == "/v1/events/x":
			allowed += " shop"
		}

		for _, name := range []string{"anna", "shop", "viewer", "worker"} {
			a := do(t, h, r.method, path, "", signedIn(name), "Accept: text/event-stream;q=0")
			if a.status == 401 || (a.status != 403) != strings.Contains(allowed, name) {
				t.Errorf("%s %s as %s: %d", r.method, path, name, a.status)
			}
		}
		for _, stranger := range []string{"Authorization: Bearer ", signedIn("nobody")} {
			do(t, h, r.method, path, "", stranger).problem(t, 401, "unauthorized", "never ran")
		}
	}
}

func TestRights_RaiseReachesOnlyEvents(t *testing.T) {
	wipe := &distgear.Action[int, int]{Name: "wipe", Do: func(context.Context, int) (int, error) {
		t.Error("the action has run")
		return 0, nil
	}}
	h := New(joined(t, wipe), withRights(t, someRights))
	for _, name := range []string{"wipe", "wipe%2Fundo", "_runs", "hub.inspect", distgear.NodeLost} {
		if a := do(t, h, "POST", "/v1/events/"+name+"?strict=false", "1", signedIn("shop")); a.json(t)["outcome"] != "never ran" {
			t.Errorf("%s: %v", name, a)
		}
	}
}

func TestRights_FaultyFileAdmitsNobody(t *testing.T) {
	cfg := withRights(t, someRights+"broken")
	do(t, serve(&fake{}, cfg), "GET", "/healthz", "").problem(t, 401, "unauthorized", "never ran")
	if _, err := listen(&fake{}, "127.0.0.1:0", cfg); err == nil || !strings.Contains(err.Error(), cfg.Rights) {
		t.Error(err)
	}
}

func TestRights_TicketWithoutClusterToken(t *testing.T) {
	cfg := withRights(t, someRights)
	h := serve(&fake{}, cfg)
	target := "/v1/whoami?ticket=" + do(t, h, "POST", "/v1/tickets", "", signedIn("anna")).json(t)["ticket"].(string)
	if got := fmt.Sprint(do(t, h, "GET", target, "").json(t)); got != "map[may:[look] name:anna]" {
		t.Error(got)
	}
	do(t, serve(&fake{}, cfg), "GET", target, "").problem(t, 401, "unauthorized", "never ran")
}

// quietMembers is a watch on which nothing happens after the first member.
func quietMembers(ctx context.Context) iter.Seq2[cluster.Member, error] {
	return func(yield func(cluster.Member, error) bool) {
		if yield(node1, nil) {
			<-ctx.Done()
		}
	}
}

// watchAs opens a stream within a synctest bubble. The channel gets its text when it has ended.
func watchAs(ctx context.Context, h http.Handler, name, query string) <-chan string {
	text := make(chan string, 1)
	go func() {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, request(ctx, "GET", "/v1/members"+query, signedIn(name), "Accept: "+eventStream))
		text <- w.Body.String()
	}()
	synctest.Wait()
	return text
}

func TestRights_WithdrawalEndsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := withRights(t, someRights)
		h := serve(&fake{onMembers: quietMembers}, cfg)
		ticket := do(t, h, "POST", "/v1/tickets", "", signedIn("viewer")).json(t)["ticket"].(string)
		anna, viewer, page := watchAs(t.Context(), h, "anna", ""), watchAs(t.Context(), h, "viewer", ""), watchAs(t.Context(), h, "", "?ticket="+ticket)

		saveRights(t, cfg, strings.ReplaceAll(someRights, "look", "raise"))
		time.Sleep(h.cfg.Heartbeat + time.Second)
		if len(anna) > 0 || len(viewer) == 0 || len(page) == 0 || !strings.Contains(<-viewer, "rights have changed") {
			t.Error("want the end of the viewer's streams, and no other")
		}
		do(t, h, "GET", "/v1/members", "", signedIn("viewer")).problem(t, 403, "no-right", "never ran")
		do(t, h, "GET", "/v1/whoami?ticket="+ticket, "").problem(t, 401, "unauthorized", "never ran")
	})
}

func TestRights_Certificates(t *testing.T) {
	root := t.TempDir()
	issue := func(name string, hosts ...string) string {
		folder, err := certs.Issue(root, certs.Request{Name: name, Hosts: hosts})
		if err != nil {
			t.Fatal(err)
		}
		return folder
	}
	cfg := withRights(t, someRights)
	cfg.TLS, cfg.Origins = issue("hub", "127.0.0.1"), []string{anyOrigin}
	url, _ := running(t, &fake{onRaise: echo}, cfg)

	for _, c := range []struct {
		certificate, header string
		status              int
	}{
		{"anna", "Sec-Fetch-Site: same-origin", 200},
		{"anna", "Origin: https://elsewhere.example", 403},
		{"anna", signedIn("viewer"), 403},
		{"anna", signedIn("nobody"), 401},
		{"shop", "Accept: */*", 401},
		{"shop", signedIn("shop"), 200},
	} {
		set, err := certs.Open(issue(c.certificate), nil)
		if err != nil {
			t.Fatal(err)
		}
		transport := &http.Transport{TLSClientConfig: set.Client(), ForceAttemptHTTP2: true, DisableKeepAlives: true}
		res, err := transport.RoundTrip(request(t.Context(), "POST", url+"/v1/events/e", c.header))
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != c.status || res.ProtoMajor != 2 || res.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%+v: %+v", c, res)
		}
	}
}
