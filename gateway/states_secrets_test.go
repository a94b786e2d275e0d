package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// hiddenMarker is in every hidden key and value of markedState.
const hiddenMarker = "904180419041"

// markedState is an export. SHOWN stands for the marker, and HIDDEN for hiddenMarker.
const markedState = `{"distgear": "state", "version": 1, "copies": 1, "clock": "1",
 "roots": [{"path": "main.srv", "id": 1, "type": "main.server", "variable": true}],
 "catalogue": [
  {"type": "int", "kind": "int", "size": 8}, {"type": "string", "kind": "string"}, {"type": "interface {}", "kind": "interface"},
  {"type": "main.token", "kind": "string"},
  {"type": "main.id", "kind": "array", "size": 2, "elem": "int"}, {"type": "[1]main.id", "kind": "array", "size": 1, "elem": "main.id"},
  {"type": "main.login", "kind": "struct", "fields": [{"name": "name", "type": "string"}, {"name": "password", "type": "string"}]},
  {"type": "*main.login", "kind": "pointer", "elem": "main.login"},
  {"type": "map[string]*main.login", "kind": "map", "key": "string", "elem": "*main.login"},
  {"type": "map[string]int", "kind": "map", "key": "string", "elem": "int"},
  {"type": "map[main.id]int", "kind": "map", "key": "main.id", "elem": "int"},
  {"type": "map[[1]main.id]int", "kind": "map", "key": "[1]main.id", "elem": "int"},
  {"type": "map[interface {}]int", "kind": "map", "key": "interface {}", "elem": "int"},
  {"type": "main.server", "kind": "struct", "fields": [
   {"name": "title", "type": "string"}, {"name": "count", "type": "int"}, {"name": "pin", "type": "int"}, {"name": "held", "type": "interface {}"},
   {"name": "users", "type": "map[string]*main.login"}, {"name": "sessions", "type": "map[string]int"}, {"name": "alias", "type": "map[string]int"},
   {"name": "byID", "type": "map[main.id]int"}, {"name": "byIDs", "type": "map[[1]main.id]int"}, {"name": "mixed", "type": "map[interface {}]int"}]},
  {"fact": "needed", "name": "main.token", "value": "an ordinary value"}, {"fact": "needed", "name": "main.login", "value": "an ordinary value"},
  {"fact": "needed", "name": "string", "value": "an ordinary value"}, {"fact": "key", "name": "main.login", "value": "name, password"},
  {"fact": "build", "name": "hidden main.token 1"}, {"fact": "build", "name": "hidden main.id 1"}, {"fact": "build", "name": "hidden main.login.password 1"},
  {"fact": "build", "name": "hidden main.server.pin 1"}, {"fact": "build", "name": "hidden main.server.sessions 1"}]}
{"id": 1, "type": "main.server", "value": {
 "title": "SHOWN", "count": SHOWN, "pin": HIDDEN, "held": {"$type": "main.token", "$value": "HIDDEN"},
 "users": {"SHOWN": {"name": "SHOWN", "password": "HIDDEN"}}, "sessions": {"$ref": 2}, "alias": {"$ref": 2},
 "byID": [{"key": [HIDDEN, 1], "value": 1}], "byIDs": [{"key": [[HIDDEN, 1]], "value": 1}],
 "mixed": [
  {"key": {"$type": "string", "$value": "SHOWN"}, "value": 1}, {"key": {"$type": "main.token", "$value": "HIDDEN"}, "value": 2},
  {"key": {"$type": "main.login", "$value": {"name": "anna", "password": "HIDDEN"}}, "value": 3}]}}
{"id": 2, "type": "make(map[string]int)"}
{"in": 2, "key": "HIDDEN", "value": HIDDEN}
{"end": true, "lines": 5}
`

// importMarkedState makes the state x.
func importMarkedState(t *testing.T, h *handler) {
	t.Helper()
	file := strings.NewReplacer("SHOWN", marker, "HIDDEN", hiddenMarker).Replace(markedState)
	if a := do(t, h, "POST", "/v1/states/x/import", file, signedIn("anna")); a.status != http.StatusCreated {
		t.Fatal(a.body)
	}
}

// askAboutPath returns the answers of all routes that take a path. Only anna may edit.
func askAboutPath(t *testing.T, h *handler, who, path, text string) (answers []string) {
	t.Helper()
	ask := func(method, route, body string) {
		a := do(t, h, method, "/v1/states/x"+route, body, signedIn(who))
		if a.status >= http.StatusInternalServerError {
			t.Errorf("%s %s: %s", route, body, a.body)
		}
		answers = append(answers, fmt.Sprint(a.status, " ", a.body))
	}

	if who != "anna" {
		for _, route := range []string{"?", "/tree?", "/sizes?", "/sizes?exact=true&", "/search?text=" + text + "&"} {
			ask("GET", route+"path="+url.QueryEscape(path), "")
		}
		return answers
	}

	quoted, _ := json.Marshal(path)
	dryRun := `{"dry_run": true, "path": ` + string(quoted)
	ask("POST", "/delete", dryRun+"}")
	for _, rest := range []string{`"GUESS"`, `{"GUESS": {"$hidden": "int"}}`, `1, "if": "GUESS"`, `{}, "if": {"password": "GUESS"}`} {
		ask("POST", "/set", dryRun+`, "value": `+strings.ReplaceAll(rest, "GUESS", text)+"}")
	}
	return answers
}

// A client can learn a secret from an answer, or from the difference between the answers to a right and a wrong guess.
func TestViews_AStateKeepsItsSecrets(t *testing.T) {
	t.Parallel()
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	h := newHandler(nodeBackend{n}, withRights(t, narrowRights), nil)
	importMarkedState(t, h)

	ofHidden := []string{
		"", "srv", "srv.pin", "srv.held", "srv.users", "srv.users[" + marker + "]", "srv.users[" + marker + "].password",
		"srv.sessions", "srv.sessions[GUESS]", "srv.alias", "srv.alias[GUESS]", "srv.byID", "srv.byID[[GUESS,1]]", "srv.byIDs[[[GUESS,1]]]",
		"srv.mixed", "srv.mixed[GUESS]", "srv.mixed[main.token(GUESS)]", `srv.mixed[{"$type":"main.token","$value":"GUESS"}]`,
		`srv.mixed[{"$type":"main.login","name":"anna","password":"GUESS"}]`,
	}
	ofShown := []string{"", "srv", "srv.title", "srv.count", "srv.users", "srv.users[GUESS]", "srv.users[GUESS].name", "srv.users.GUESS", `srv.mixed["GUESS"]`}

	for _, c := range []struct {
		who, secret string
		paths       []string
	}{{"observer", marker, ofShown}, {"viewer", hiddenMarker, ofHidden}, {"anna", hiddenMarker, ofHidden}} {
		guess := c.secret[:len(c.secret)-1] + "0" // near enough for a suggestion
		for _, path := range c.paths {
			right := askAboutPath(t, h, c.who, strings.ReplaceAll(path, "GUESS", c.secret), c.secret)
			for i, wrong := range askAboutPath(t, h, c.who, strings.ReplaceAll(path, "GUESS", guess), guess) {
				if strings.Contains(wrong, c.secret) || strings.Contains(wrong, hiddenMarker) || strings.ReplaceAll(wrong, guess, c.secret) != right[i] {
					t.Errorf("request %d of %s about %q: a wrong guess gets\n%sand the right one\n%s", i, c.who, path, wrong, right[i])
				}
			}
		}
	}

	// The state has all that is kept from the clients above.
	if a := do(t, h, "GET", "/v1/states/x/search?text="+marker, "", signedIn("viewer")); strings.Count(a.body, `"path"`) != 5 {
		t.Errorf("the search finds %s", a.body)
	}
	export := httptest.NewRecorder()
	h.ServeHTTP(export, request(t.Context(), "POST", "/v1/states/x/export", signedIn("anna")))
	if strings.Count(export.Body.String(), hiddenMarker) != strings.Count(markedState, "HIDDEN") {
		t.Errorf("the export is %s", export.Body)
	}

	reads := do(t, h, "GET", "/v1/audit?of=reads", "", signedIn("viewer")).body
	if strings.Count(reads, `"who":"viewer"`) != 3 || strings.Contains(reads, "observer") || strings.Contains(reads, marker) || strings.Contains(reads, hiddenMarker) {
		t.Errorf("want the viewer's reads of the value, the tree and the search, without their queries: %s", reads)
	}
}
