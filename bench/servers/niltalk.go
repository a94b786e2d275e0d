package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// niltalkRoomAge is how long a room lasts without any event. A fault must be over sooner.
const niltalkRoomAge = 20 * time.Second

const niltalkConfig = `[app]
address = ":9000"
storage = "memory"
room_age = "%v"
max_rooms = 1000
max_peers_per_room = 25
room_id_length = 8
max_cached_messages = 100
max_message_length = 3000
rate_limit_messages = 25
rate_limit_interval = "3s"
websocket_timeout = "20s"
session_cookie = "niltoken"
`

func niltalkKind() kind {
	// A binary of go build reads its pages from the working directory. The clients ask for none.
	prepare := func(dir string) (err error) {
		for name, text := range map[string]string{
			"config.toml":                 fmt.Sprintf(niltalkConfig, niltalkRoomAge),
			"config.sample.toml":          "",
			"static/templates/index.html": "",
			"static/static/style.css":     "",
		} {
			path := filepath.Join(dir, name)
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
		}
		return err
	}

	// A standby that stops keeps its WebSockets for the whole grace, and an idle room must not expire meanwhile.
	env := []string{"DISTGEAR_GRACE=5s"}
	return kind{newModel: newGuestRooms, launch: launch{port: 9000, greeting: httpGreeting, prepare: prepare, env: env}}
}

// guestRooms models Niltalk: rooms, their history and their sessions stay, peers chat, none that has gone is listed,
// and a room that nobody uses expires.
type guestRooms struct{ *trial }

func newGuestRooms(t *trial) model {
	g := guestRooms{t}
	return model{story: g.logInAndOut, spans: []span{g.chat, g.abandon}, pause: 100 * time.Millisecond}
}

func (g guestRooms) open() (id string, err error) {
	a, err := g.expect(http.StatusOK, "POST /api/rooms", `{"password":"secret"}`)
	var made struct{ Data struct{ ID string } }
	if err == nil && json.Unmarshal([]byte(a.body), &made) != nil {
		err = a.unexpected()
	}
	return made.Data.ID, err
}

func (g guestRooms) logIn(id, name string) (cookie string, err error) {
	a, err := g.expect(http.StatusOK, "POST /api/rooms/"+id+"/login", `{"password":"secret","handle":"`+name+`"}`)
	return a.cookie(), err
}

func (g guestRooms) logInAndOut() error {
	id, err := g.open()
	if err != nil {
		return err
	}
	cookie, err := g.logIn(id, "guest")
	if err != nil {
		return err
	}

	// The server checks the session before it finds that the request is no handshake.
	expect := func(status int, request string) func() error {
		return func() error {
			_, err := g.expect(status, request, "", "Cookie", cookie)
			return err
		}
	}
	return flow{
		expect(http.StatusBadRequest, "GET /ws/"+id),
		expect(http.StatusOK, "DELETE /api/rooms/"+id+"/login"),
		expect(http.StatusForbidden, "GET /ws/"+id),
	}.run()
}

// connect returns a peer that is in the room, and a function that sends a request of another type than a message.
func (g guestRooms) connect(id, name, cookie, address string) (m *member, sendFrame func(string) error, err error) {
	if m, err = g.joinBySocket(name, address+"/ws/"+id, http.Header{"Cookie": {cookie}}); err != nil {
		return nil, nil, err
	}
	sendFrame = m.send
	m.send = func(text string) error { return sendFrame(`{"type":"message","data":"` + text + `"}`) }
	_, err = g.awaitLine(m, `"type":"peer.info"`)
	return m, sendFrame, err
}

func (g guestRooms) chat() (func() error, error) {
	id, err := g.open()
	if err != nil {
		return nil, err
	}
	cookie, err := g.logIn(id, "host")
	if err != nil {
		return nil, err
	}

	// The host leaves a note while alone, since the history can lose a message that comes together with another event.
	host, _, err := g.connect(id, "host", cookie, g.next())
	if err != nil {
		return nil, err
	}
	for _, note := range []string{"first-note", "second-note"} {
		if err := host.send(note); err != nil {
			return nil, err
		}
		if _, err := g.awaitLine(host, note); err != nil {
			return nil, err
		}
	}

	r := &room{trial: g.trial, talk: 3}
	r.join = func(name, address string) (*member, error) {
		cookie, err := g.logIn(id, name)
		if err != nil {
			return nil, err
		}
		m, _, err := g.connect(id, name, cookie, address)
		return m, err
	}
	r.checkEmpty = func([]string) error {
		host.leave()
		return g.checkEmpty(id, cookie)
	}
	return r.span()
}

// checkEmpty has the host come back with the session from before the fault.
func (g guestRooms) checkEmpty(id, cookie string) error {
	host, sendFrame, err := g.connect(id, "host", cookie, g.next())
	if err != nil {
		return err
	}
	defer host.leave()
	if err := sendFrame(`{"type":"peer.list"}`); err != nil {
		return err
	}
	peers, err := g.awaitLine(host, `"type":"peer.list"`)
	if err != nil {
		return err
	}

	host.mu.Lock()
	defer host.mu.Unlock()
	if findLine(host.lines, "-note") == "" {
		return fmt.Errorf("the history of the room %s is lost", id)
	}
	if strings.Count(peers, `"handle"`) != 1 {
		// Each visit adds to the history, and many quick ones would push the note out.
		time.Sleep(g.patience / 20)
		return fmt.Errorf("after all have left, the host comes back and is told %s", peers)
	}
	return nil
}

func (g guestRooms) abandon() (func() error, error) {
	since := time.Now()
	id, err := g.open()
	unused := expiry{what: "the unused room " + id, lifetime: niltalkRoomAge, since: since, until: time.Now()}
	unused.exists = func() (bool, error) {
		_, err := g.expect(http.StatusBadRequest, "POST /api/rooms/"+id+"/login", "no JSON")
		if !errors.Is(err, errBroken) {
			return true, err
		}

		// That handler panics for an unknown room, also in one process. The check of a session confirms the cause.
		a, err := g.expect(http.StatusForbidden, "GET /ws/"+id, "", "Cookie", "niltoken=none")
		return !strings.Contains(a.body, "error checking session"), err
	}
	return func() error { return g.awaitExpiry(unused) }, err
}
