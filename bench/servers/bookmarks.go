package main

import (
	"math/rand/v2"
	"net/http"
	"strings"
)

// bookmarksKind gives all copies one folder for their SQLite file, as a shared volume would.
func bookmarksKind() kind {
	return kind{
		launch:   launch{port: 8080, args: []string{"serve"}, env: []string{"SHIORI_DIR=data"}, greeting: httpGreeting, startsInTurn: true},
		newModel: newBookmarks,
	}
}

// bookmarks models Shiori, which has its accounts in SQLite and its sessions in memory: a session holds until its
// user logs out or the account is deleted, and never again afterwards. No bookmark is made, which would fetch a page.
type bookmarks struct{ *trial }

func newBookmarks(t *trial) model {
	b := bookmarks{t}
	return model{story: b.visit, spans: []span{b.keepAccount}}
}

// logIn returns a new session, and the cell that says whether it is valid.
func (b bookmarks) logIn(user string) (string, *cell, error) {
	var login struct{ Session string }
	if err := b.expectJSON(&login, http.StatusOK, "POST /api/login", credentials(user)); err != nil {
		return "", nil, err
	}

	c := b.watch("a session of "+user, "valid", func() (string, error) {
		a, err := b.send("GET /api/accounts", "", "X-Session-Id", login.Session)
		switch {
		case err != nil, a.status == http.StatusOK:
			return "valid", err
		case strings.Contains(a.body, "session has been expired"):
			return "ended", nil
		}
		return "", a.unexpected()
	})
	return login.Session, c, c.check()
}

func credentials(user string) string { return `{"username":"` + user + `","password":"gopher"}` }

// defaultOwner may log in as long as no account is an owner's.
const defaultOwner = "shiori"

func (b bookmarks) visit() error {
	session, c, err := b.logIn(defaultOwner)
	if err != nil || rand.IntN(2) == 0 {
		return err
	}
	return c.change("ended", func() error {
		_, err := b.expect(http.StatusOK, "POST /api/logout", "", "X-Session-Id", session)
		return err
	})
}

// keepAccount makes an account before the fault, and deletes it afterwards, which must end its session.
func (b bookmarks) keepAccount() (func() error, error) {
	owner, _, err := b.logIn(defaultOwner)
	if err != nil {
		return nil, err
	}
	user := b.name("user")
	if _, err := b.expect(http.StatusOK, "POST /api/accounts", credentials(user), "X-Session-Id", owner); err != nil {
		return nil, err
	}

	_, c, err := b.logIn(user)
	return func() error {
		return c.change("ended", func() error {
			_, err := b.expect(http.StatusOK, "DELETE /api/accounts", `["`+user+`"]`, "X-Session-Id", owner)
			return err
		})
	}, err
}
