package gateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear/record"
)

// IDs and names with slashes get through a proxy that decodes paths, as nginx does.
func TestProxy_SegmentsInTheQuery(t *testing.T) {
	var got string
	h := serve(&fake{
		records: []record.Run{{ID: "o1/1/inner/do", State: record.Running}, {ID: "-", State: record.Running}},
		onRun: func(verb string, id record.RunID, _ ...string) error {
			got = verb + " " + string(id)
			return nil
		},
	}, Config{})

	for target, want := range map[string]string{
		"/v1/runs/-?segment=o1%2F1%2Finner%2Fdo": "o1/1/inner/do",
		"/v1/runs/-?segment=o1/1/inner/do":       "o1/1/inner/do",
		"/v1/runs/-?segment=-":                   "-",
		"/v1/runs/-":                             "-",
	} {
		if a := do(t, h, "GET", target, ""); a.status != 200 || a.json(t)["id"] != want {
			t.Errorf("%s: %v", target, a)
		}
	}

	if a := do(t, h, "POST", "/v1/runs/-/signal?strict=false&segment=a%2F%25%3F+b", `{"name":"go"}`); a.status != 202 || got != "signal a/%? b" {
		t.Errorf("%q: %v", got, a)
	}

	for _, target := range []string{"/v1/runs/x?segment=a", "/v1/runs/-?segment=a&segment=b", "/v1/-/-?segment=runs", "/v1/runs/-?segment=", "/v1/runs/-?segment=.."} {
		do(t, h, "GET", target, "").problem(t, 400, "bad-request", "never ran")
	}
}

// A segment in the query does not get a client past the right of the route that it leads to.
func TestProxy_SegmentsAndRights(t *testing.T) {
	h := serve(&fake{}, withRights(t, "ben: {may: raise, token: the-long-token-of-ben}"))
	do(t, h, "POST", "/v1/runs/r/-?segment=cancel", "", signedIn("ben")).problem(t, 403, "no-right", "never ran")
}

func TestProxy_LocationHasThePrefix(t *testing.T) {
	h := serve(&fake{onRun: func(string, record.RunID, ...string) error { return nil }}, Config{Token: "secret"})

	for _, c := range []struct{ stripped, forwarded, id, want string }{
		{"", "", "a%2Fb", "/v1/runs/a%2Fb"},
		{"", "/ops/", "r", "/ops/v1/runs/r"},
		{"", "/ops", "a%2Fb", "/ops/v1/runs/-?segment=a%2Fb"},
		{"/gear", "", "r", "/gear/v1/runs/r"},
		{"/gear", "/ops", "r", "/ops/gear/v1/runs/r"},
		{"", "//other.example", "r", "/v1/runs/r"},
		{"", `/\other.example`, "r", "/v1/runs/r"},
		{"", "https://other.example", "r", "/v1/runs/r"},
	} {
		target := strings.Join([]string{c.stripped, "v1", "runs", c.id, "adopt"}, "/")
		w := httptest.NewRecorder()
		http.StripPrefix(c.stripped, h).ServeHTTP(w, request(t.Context(), "POST", target, "Authorization: Bearer secret", "X-Forwarded-Prefix: "+c.forwarded))
		if got := w.Header().Get("Location"); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
