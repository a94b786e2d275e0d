package gateway

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/record"
)

// noKeys is the keyBackend of a cluster that seals nothing.
type noKeys struct{ keyBackend }

func (noKeys) encryptionKeys(context.Context) ([]record.Key, error) { return nil, nil }

// noPauses is the pauseBackend of a cluster without pauses.
type noPauses struct{ pauseBackend }

func (noPauses) pauses(context.Context) ([]record.Pause, error) { return nil, nil }

// TestHead: an answer to HEAD ends with its header, on every path, where GET would be a stream without end, too.
func TestHead(t *testing.T) {
	b := &fake{onMembers: members(node1), onLook: func(string, listQuery) (any, error) { return objectList{}, nil }, records: []record.Run{run1}}
	b.programBackend, b.pauseBackend = newRecordedPrograms(), noPauses{}
	b.stateBackend, b.keyBackend, b.quarantineBackend = statesByName{}, noKeys{}, twoQuarantines{}
	b.onWatch = func(ctx context.Context, _ record.RunID) iter.Seq2[record.Run, error] {
		return func(yield func(record.Run, error) bool) {
			if yield(record.Run{ID: "run-1", State: record.Running, Durable: true}, nil) {
				<-ctx.Done()
			}
		}
	}
	url, _ := running(t, b, Config{})
	for _, r := range serve(b, Config{}).routes() {
		if r.method != http.MethodGet {
			continue
		}
		path := strings.NewReplacer("{id}", "run-1", "{name}", "x", "{schedule}", "s").Replace(r.path)
		for _, accept := range []string{"*/*", "text/event-stream"} {
			resp := get(t, http.MethodHead, url+path, "", "Accept: "+accept)
			resp.Body.Close()
			if resp.StatusCode >= 500 && resp.StatusCode != http.StatusServiceUnavailable {
				t.Errorf("%s: %d", path, resp.StatusCode)
			}
		}
	}
	resp := get(t, http.MethodHead, url+"/v1/runs/run-1/events", "")
	resp.Body.Close()
	if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != eventStream {
		t.Errorf("%d %v", resp.StatusCode, resp.Header)
	}
}

func TestWantsStream(t *testing.T) {
	for accept, want := range map[string]bool{
		"":                                    false,
		"*/*":                                 false,
		"text/*":                              false, // a stream is for who names it
		"application/json":                    false,
		"text/event-stream":                   true,
		"Text/Event-Stream ; charset=utf-8":   true,
		"text/event-stream;q=0":               false,
		"text/event-stream; q=0.0, */*":       false,
		"application/json, text/event-stream": true,
		"text/event-stream, */*;q=0.1":        true,
		"application/json;q=0.5, text/event-stream":         true,
		"application/json, text/event-stream;q=0.5":         false,
		"text/event-stream;q=0.5, */*":                      false,
		"text/event-stream;q=0.5, application/*;q=0.2, */*": true,
		"text/*;q=0, text/event-stream":                     true,
		"text/event-streams":                                false,
	} {
		if got := wantsStream(request(t.Context(), "GET", "/v1/members", "Accept: "+accept)); got != want {
			t.Errorf("%q: %v", accept, got)
		}
	}
	h := serve(&fake{records: []record.Run{run2}}, Config{})
	do(t, h, "GET", "/v1/runs/run-2/events", "", "Accept: text/event-stream;q=0, */*").problem(t, 406, "not-acceptable", "never ran")
	do(t, h, "GET", "/v1/lifecycle", "", "Accept: text/event-stream;q=0").problem(t, 406, "not-acceptable", "never ran")
	if a := do(t, h, "GET", "/v1/runs/run-2/events", "", "Accept: application/json"); a.status != 200 {
		t.Error(a) // as ever: there is nothing else
	}
}

// TestForwarded: what a proxy on this machine forwards is not of this machine.
func TestForwarded(t *testing.T) {
	for _, head := range []string{
		"X-Forwarded-For: 203.0.113.9", "X-Forwarded-Host: gear.example", "X-Forwarded-Proto: https", "Forwarded: for=203.0.113.9", "Via: 1.1 caddy", "X-Real-IP: 203.0.113.9",
	} {
		for _, target := range []string{"GET /healthz", "POST /v1/events/e", "POST /"} {
			method, path, _ := strings.Cut(target, " ")
			do(t, serve(&fake{onRaise: echo}, Config{}), method, path, "", head).problem(t, 403, "forbidden", "never ran")
			if a := do(t, serve(&fake{onRaise: echo}, Config{Token: "secret"}), method, path, `{"event":"e"}`, head, "Authorization: Bearer secret"); a.status != 200 {
				t.Errorf("%s with a token: %v", head, a)
			}
		}
	}
}

// TestCrossOrigin: a page of an allowed origin can use a gateway with a token; a browser asks first, without the token.
func TestCrossOrigin(t *testing.T) {
	const page = "https://ops.example"
	preflight := []string{"Access-Control-Request-Method: POST", "Access-Control-Request-Headers: authorization, content-type"}
	for _, c := range []struct {
		cfg    Config
		origin string
		ok     bool
	}{
		{Config{Token: "secret", Origins: []string{page}}, page, true},
		{Config{Token: "secret", Origins: []string{"*"}}, page, true},
		{Config{Token: "secret", Origins: []string{page}}, "https://evil.example", false},
		{Config{Token: "secret"}, page, false},
		{Config{Origins: []string{page}}, page, true},
		{Config{Origins: []string{page}}, "https://evil.example", false},
		{Config{Origins: []string{"*"}}, page, false}, // any page could do everything
	} {
		h := serve(&fake{onRaise: echo}, c.cfg)
		a := do(t, h, "OPTIONS", "/v1/events/e", "", append(preflight, "Origin: "+c.origin)...)
		if ok := a.status == 204 && a.header.Get("Access-Control-Allow-Origin") == c.origin && strings.Contains(a.header.Get("Access-Control-Allow-Headers"), "Authorization"); ok != c.ok {
			t.Errorf("%+v, %s: %v", c.cfg, c.origin, a)
		}
		a = do(t, h, "POST", "/v1/events/e", "7", "Origin: "+c.origin, "Sec-Fetch-Site: cross-site", "Authorization: Bearer "+c.cfg.Token)
		if read := a.header.Get("Access-Control-Allow-Origin") == c.origin; read != c.ok || c.ok && a.status != 200 {
			t.Errorf("%+v, %s: %v", c.cfg, c.origin, a)
		}
		if c.cfg.Token == "" && !c.ok && a.status != 403 {
			t.Errorf("%+v, %s: %v", c.cfg, c.origin, a)
		}
	}
}

// TestTicket: who cannot send the token in a header sends a ticket, which opens GET for a minute.
func TestTicket(t *testing.T) {
	h := serve(&fake{onRaise: echo, onMembers: members(node1)}, Config{Token: "secret"})
	do(t, h, "POST", "/v1/tickets", "").problem(t, 401, "unauthorized", "never ran")
	made := do(t, h, "POST", "/v1/tickets", "", "Authorization: Bearer secret").json(t)
	opens := "ticket=" + made["ticket"].(string)

	twin := serve(&fake{onMembers: members(node1)}, Config{Token: "secret"}) // another hub of the cluster
	for _, h := range []*handler{h, twin} {
		if a := do(t, h, "GET", "/v1/members?"+opens, ""); a.status != 200 {
			t.Error(a)
		}
	}
	do(t, h, "GET", "/v1/runs?limit=0&"+opens, "").problem(t, 400, "bad-request", "never ran") // other parameters stay
	do(t, h, "POST", "/v1/events/e?"+opens, "").problem(t, 401, "unauthorized", "never ran")
	do(t, h, "GET", "/v1/members?"+opens+"x", "").problem(t, 401, "unauthorized", "never ran")
	do(t, h, "GET", "/v1/members?ticket=", "").problem(t, 401, "unauthorized", "never ran")
	do(t, serve(&fake{}, Config{Token: "other"}), "GET", "/v1/members?"+opens, "").problem(t, 401, "unauthorized", "never ran")

	now := time.Now()
	old := h.signTicket(client{}, now.Add(time.Second))
	_, before := h.readTicket(old, nil, now)
	if _, after := h.readTicket(old, nil, now.Add(2*time.Second)); !before || after {
		t.Error("a ticket does not end")
	}
}

func packed(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestPackedBody: gzip is read, up to the size that a body may have; other encodings are refused by name.
func TestPackedBody(t *testing.T) {
	h := serve(&fake{onRaise: echo}, Config{MaxBody: 1000})
	for _, encoding := range []string{"gzip", "GZIP", "x-gzip"} {
		if a := do(t, h, "POST", "/v1/events/e", packed(t, `{"a":1}`), "Content-Encoding: "+encoding); a.status != 200 || a.body != `{"a":1}`+"\n" {
			t.Errorf("%s: %v", encoding, a)
		}
	}
	if a := do(t, h, "POST", "/v1/events/e", `{"a":1}`, "Content-Encoding: identity"); a.status != 200 {
		t.Error(a)
	}
	bomb := packed(t, `"`+strings.Repeat("a", 500_000)+`"`)
	do(t, h, "POST", "/v1/events/e", bomb, "Content-Encoding: gzip").problem(t, 413, "too-large", "never ran")
	do(t, h, "POST", "/v1/events/e", `{"a":1}`, "Content-Encoding: gzip").problem(t, 400, "bad-request", "never ran")
	do(t, h, "POST", "/v1/events/e", packed(t, `{"a":1}`)[:20], "Content-Encoding: gzip").problem(t, 400, "bad-request", "never ran")
	for _, encoding := range []string{"br", "deflate", "gzip, gzip", "zstd"} {
		a := do(t, h, "POST", "/v1/events/e", "x", "Content-Encoding: "+encoding)
		a.problem(t, 415, "unsupported-body", "never ran")
		if a.header.Get("Accept-Encoding") != "gzip" {
			t.Errorf("%s: %v", encoding, a.header)
		}
	}
}

// TestIDsInHeaders: an ID with anything in it does not break the answer.
func TestIDsInHeaders(t *testing.T) {
	for _, id := range []string{"a\nb", "a\x1b[31m", " a"} {
		h := serve(&fake{onRaise: func(string, json.RawMessage, raiseOptions) (pendingRun, error) {
			return newFuture(record.RunID(id)).resolve("7", nil), nil
		}}, Config{})
		if a := do(t, h, "POST", "/v1/events/e", "1"); a.status != 200 || strings.ContainsAny(a.header.Get("Distgear-Run"), "\n\x1b ") {
			t.Errorf("%q: %v", id, a)
		}
	}
}

// TestRaise_MissingInput: programs that send no body mean null; an empty file is a mistake, unless the caller says otherwise.
func TestRaise_MissingInput(t *testing.T) {
	for _, c := range []struct {
		path, body, kind string
		missing          bool
	}{
		{"/v1/events/e", "", "", false},
		{"/v1/events/e", "null", "application/json", false},
		{"/v1/events/e", "", "application/json", true},
		{"/v1/events/e", " \n", "application/x-www-form-urlencoded", true},
		{"/v1/events/e", "\ufeff", "application/json", true},
		{"/v1/events/e?strict", "", "", true},
		{"/v1/events/e?strict=false", "", "", false},
	} {
		var got raiseOptions
		h := serve(&fake{onRaise: func(e string, in json.RawMessage, o raiseOptions) (pendingRun, error) {
			got = o
			return echo(e, in, o)
		}}, Config{})
		head := []string{}
		if c.kind != "" {
			head = append(head, "Content-Type: "+c.kind)
		}
		if a := do(t, h, "POST", c.path, c.body, head...); a.status != 200 || a.body != "null\n" || got.inputMissing != c.missing {
			t.Errorf("%+v: %v, %+v", c, a, got)
		}
	}
}

// TestRaise_AsPeopleWrite: what editors save is read, and what is wrong is said with its place.
func TestRaise_AsPeopleWrite(t *testing.T) {
	h := serve(&fake{onRaise: echo}, Config{})
	for _, body := range []string{"\ufeff{\"a\": 1}\r\n", "\xff\xfe{\x00\"\x00a\x00\"\x00:\x00 \x001\x00}\x00"} {
		if a := do(t, h, "POST", "/v1/events/e", body); a.status != 200 || a.body != "{\"a\": 1}\n" {
			t.Errorf("%q: %v", body, a)
		}
	}
	m := do(t, h, "POST", "/v1/events/e", "{\"a\": 1,\n\"b\" 2}").problem(t, 400, "bad-request", "never ran")
	if !strings.Contains(m["detail"].(string), "line 2") {
		t.Error(m)
	}
}

// TestVary: a response that depends on both Origin and Accept names both.
func TestVary(t *testing.T) {
	h := serve(&fake{}, Config{Origins: []string{"https://ops.example"}})
	for _, path := range []string{
		"/v1/runs", "/v1/runs/r", "/v1/runs/r/journal", "/v1/members", "/v1/locks",
		"/v1/executors/e/tasks", "/v1/executors/e/tasks/t",
	} {
		a := do(t, h, "GET", path+"?unknown", "") // refused before the backend is called
		if got := strings.Join(a.header.Values("Vary"), ", "); got != "Origin, Accept" {
			t.Errorf("%s: Vary is %q", path, got)
		}
	}
}
