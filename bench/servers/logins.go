package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// A flow is the requests of one client that each need what the one before has left in the server.
type flow []func() error

func (f flow) run() error {
	for _, request := range f {
		if err := request(); err != nil {
			return err
		}
	}
	return nil
}

// modelOfFlows runs whole flows as stories. It also interrupts one flow after each of its requests, and
// continues it after the fault.
func modelOfFlows(newFlow func() flow) model {
	m := model{story: func() error { return newFlow().run() }, pause: 50 * time.Millisecond}
	for cut := 1; cut < len(newFlow()); cut++ {
		m.spans = append(m.spans, func() (func() error, error) {
			f := newFlow()
			return f[cut:].run, f[:cut].run()
		})
	}
	return m
}

func basicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// redirect sends a request, whose answer must redirect to a path with the prefix.
func (t *trial) redirect(prefix, request, body string, header ...string) (answer, error) {
	a, err := t.expect(http.StatusFound, request, body, header...)
	if err == nil && (!strings.HasPrefix(a.location().Path, prefix) || a.location().Query().Has("error")) {
		err = fmt.Errorf("%s redirects to %s, and not to %s", a.request, a.location(), prefix)
	}
	return a, err
}

type tokens struct {
	Access  string `json:"access_token"`
	Refresh string `json:"refresh_token"`
}

// redeem exchanges a code for tokens.
func (t *trial) redeem(code, callback, client string) (got tokens, again func() error, err error) {
	form := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {callback}}.Encode()
	err = t.expectJSON(&got, http.StatusOK, "POST /oauth/token", form, "Authorization", client)

	return got, func() error {
		a, err := t.send("POST /oauth/token", form, "Authorization", client)
		if err == nil && a.status == http.StatusOK {
			return errors.New("a code is redeemed twice")
		}
		return err
	}, err
}

// watchToken returns a cell that is "valid" while the request admits the token, and otherwise "refused".
func (t *trial) watchToken(request, token string) *cell {
	return t.watch(fmt.Sprintf("the token %.12s…", token), "valid", func() (string, error) {
		a, err := t.send(request, "", "Authorization", "Bearer "+token)
		switch {
		case err != nil:
			return "", err
		case a.status == http.StatusOK:
			return "valid", nil
		case a.status/100 == 4:
			return "refused", nil
		}
		return "", a.unexpected()
	})
}

// openIDCallback is the client's address. The server only names it in a redirection.
const openIDCallback = "http://127.0.0.1:9999/auth/callback"

// newOpenID models the example of zitadel/oidc: a code flow crosses copies and faults, a code is redeemed once,
// a token is valid until it is revoked, the signing key stays, and no request ID is given twice.
func newOpenID(t *trial) model {
	client := basicAuth("web", "secret")

	var requestIDs uniqueSet
	t.onAnswer = func(r *http.Response) error { return requestIDs.add("the request ID", r.Header.Get("X-Request-ID")) }

	m := modelOfFlows(func() flow {
		var last answer
		var got tokens
		var redeemAgain func() error
		var token *cell
		return flow{
			func() (err error) {
				query := url.Values{"client_id": {"web"}, "redirect_uri": {openIDCallback}, "response_type": {"code"}, "scope": {"openid"}}
				last, err = t.redirect("/login/username", "GET /auth?"+query.Encode(), "")
				return err
			},
			func() (err error) {
				form := "username=test-user2&password=verysecure&id=" + last.location().Query().Get("authRequestID")
				if last, err = t.redirect("/auth/callback", "POST /login/username", form); err == nil {
					last, err = t.redirect("/auth/callback", "GET "+last.location().RequestURI(), "")
				}
				return err
			},
			func() (err error) {
				if got, redeemAgain, err = t.redeem(last.location().Query().Get("code"), openIDCallback, client); err != nil {
					return err
				}
				token = t.watchToken("GET /userinfo", got.Access)
				return token.check()
			},
			func() error {
				if err := redeemAgain(); err != nil || rand.IntN(2) == 0 {
					return err
				}
				return token.change("refused", func() error {
					form := url.Values{"token": {got.Access}, "token_type_hint": {"access_token"}}
					_, err := t.expect(http.StatusOK, "POST /revoke", form.Encode(), "Authorization", client)
					return err
				})
			},
		}
	})

	m.spans = append(m.spans, func() (func() error, error) {
		readKeys := func() (string, error) {
			a, err := t.expect(http.StatusOK, "GET /keys", "")
			return a.body, err
		}
		keys, err := readKeys()
		c := &cell{name: "the signing key", read: readKeys, allowed: []string{keys}}
		return flow{c.check, c.check, c.check}.run, err
	})
	return m
}

// newOAuth models the example of go-oauth2: a login and its code cross copies and faults, a code is redeemed
// once, and a token is valid until it is refreshed.
func newOAuth(t *trial) model {
	// The server only names this address in a redirection.
	const callback = "http://localhost:9094/oauth2"
	client := basicAuth("222222", "22222222")

	return modelOfFlows(func() flow {
		var cookie, code string
		var got tokens
		var redeemAgain func() error
		var token *cell
		return flow{
			func() error {
				form := url.Values{"client_id": {"222222"}, "redirect_uri": {callback}, "response_type": {"code"}}
				a, err := t.redirect("/login", "POST /oauth/authorize", form.Encode())
				cookie = a.cookie()
				return err
			},
			func() error {
				_, err := t.redirect("/auth", "POST /login", "username=test&password=test", "Cookie", cookie)
				return err
			},
			func() error {
				a, err := t.redirect("/oauth2", "POST /oauth/authorize", "", "Cookie", cookie)
				code = a.location().Query().Get("code")
				return err
			},
			func() (err error) {
				if got, redeemAgain, err = t.redeem(code, callback, client); err != nil {
					return err
				}
				token = t.watchToken("GET /test", got.Access)
				return token.check()
			},
			func() error {
				if err := redeemAgain(); err != nil || rand.IntN(2) == 0 {
					return err
				}
				return token.change("refused", func() error {
					form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {got.Refresh}}
					_, err := t.expect(http.StatusOK, "POST /oauth/token", form.Encode(), "Authorization", client)
					return err
				})
			},
		}
	})
}

// errNoSession is the answer 404 of an MCP server, after which its client begins a new session.
var errNoSession = errors.New("the session is unknown")

// newToolSessions models the HTTP example of the MCP SDK: a session works at every copy. After a fault it may
// also be unknown, but it never hangs.
func newToolSessions(t *trial) model {
	send := func(session, message, want string) (answer, error) {
		a, err := t.send("POST /", `{"jsonrpc":"2.0",`+message+`}`, "Content-Type", jsonType,
			"Accept", jsonType+", text/event-stream", "Mcp-Session-Id", session)
		switch {
		case err != nil:
		case a.status == http.StatusNotFound:
			err = fmt.Errorf("%w: %w", errNoSession, a.unexpected())
		case a.status/100 != 2 || !strings.Contains(a.body, want):
			err = a.unexpected()
		}
		return a, err
	}
	callTool := func(session string) error {
		call := fmt.Sprintf(`"id":%d,"method":"tools/call","params":{"name":"cityTime","arguments":{"city":"boston"}}`, t.serial.Add(1))
		_, err := send(session, call, "The current time in Boston")
		return err
	}
	open := func() (session string, err error) {
		const params = `{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"judge","version":"1"}}`
		a, err := send("", `"id":0,"method":"initialize","params":`+params, "time-server")
		if err != nil {
			return "", err
		}
		session = a.header.Get("Mcp-Session-Id")
		if _, err := send(session, `"method":"notifications/initialized"`, ""); err != nil {
			return "", err
		}
		return session, callTool(session)
	}
	forgive := func(err error) error {
		if errors.Is(err, errNoSession) && t.hasFault {
			t.broken.Add(1)
			return nil
		}
		return err
	}

	story := func() error {
		session, err := open()
		if err != nil {
			return forgive(err)
		}
		a, err := t.send("DELETE /", "", "Mcp-Session-Id", session)
		if err == nil && a.status != http.StatusNoContent && a.status != http.StatusNotFound {
			return a.unexpected()
		}
		return err
	}
	keep := func() (func() error, error) {
		session, err := open()
		call := func() error { return forgive(callTool(session)) }
		return flow{call, call, call}.run, err
	}
	return model{story: story, spans: []span{keep, keep, keep}, pause: 50 * time.Millisecond}
}
