package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// screegoKind sets no secret, so the server generates the key of its cookies. The user's password is "secret".
func screegoKind() kind {
	return kind{newModel: newScreens, launch: launch{
		port: 5050, args: []string{"serve"}, greeting: "GET /health HTTP/1.0\r\n\r\n",
		env: []string{"SCREEGO_EXTERNAL_IP=127.0.0.1", "SCREEGO_USERS_FILE=users"},
		prepare: func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "users"), []byte("admin:$2a$04$Lyt.Wf8F3NTDEq9oNBcMO.7vziLAKktsxkRSZL019dNztFi7Do9yi\n"), 0o644)
		},
	}}
}

// screens models the signalling of Screego: logins stay, a room lists just its connected users, offers reach the
// viewers, and the name of an empty room is free. Its TURN relay is not used.
type screens struct{ *trial }

func newScreens(t *trial) model {
	s := screens{t}
	return model{story: s.keepLogin, spans: []span{s.meet}, pause: 50 * time.Millisecond}
}

func (s screens) keepLogin() error {
	login, err := s.expect(http.StatusOK, "POST /login", "user=admin&pass=secret")
	if err != nil {
		return err
	}
	return s.watch("the user of a cookie", "admin", func() (string, error) {
		a, err := s.expect(http.StatusOK, "GET /config", "", "Cookie", login.cookie())
		var config struct{ User string }
		if err == nil && json.Unmarshal([]byte(a.body), &config) != nil {
			err = a.unexpected()
		}
		return config.User, err
	}).check()
}

// enter returns a new user of the room. Unless mayExist is set, the user must be able to create the room.
func (s screens) enter(id, address string, mayExist bool) (*member, error) {
	name := s.name("user")
	m, err := s.joinBySocket(name, address+"/stream", nil)
	if err != nil {
		return nil, err
	}
	err = m.send(fmt.Sprintf(`{"type":"create","payload":{"id":%q,"mode":"stun","username":%q,"joinIfExist":%t}}`, id, name, mayExist))
	if err == nil {
		_, err = s.awaitLine(m, `"type":"room"`)
	}
	return m, err
}

func (s screens) enterAtEachCopy(id string) (users []*member, err error) {
	for _, address := range s.addresses {
		m, err := s.enter(id, address, true)
		if err != nil {
			return nil, err
		}
		users = append(users, m)
	}
	return users, nil
}

func (s screens) meet() (func() error, error) {
	id := s.name("room")
	old, err := s.enterAtEachCopy(id)
	if err != nil {
		return nil, err
	}

	return func() error {
		newcomers, err := s.enterAtEachCopy(id)
		if err != nil {
			return err
		}
		connected := slices.DeleteFunc(slices.Clone(old), func(m *member) bool { return s.hasFault && m.isBroken.Load() })
		s.broken.Add(int64(len(old) - len(connected)))

		all := slices.Concat(newcomers, connected)
		if err := s.share(all); err != nil {
			return err
		}
		for _, m := range all {
			m.leave()
		}
		return s.checkEmpty(id)
	}, s.share(old)
}

// A screegoEvent has the fields of all events that the clients look at.
type screegoEvent struct {
	Type    string
	Payload struct {
		ID    string
		Users []struct{ Name string }
	}
}

func screegoEvents(m *member, eventType string) (events []screegoEvent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, line := range m.lines {
		var e screegoEvent
		if json.Unmarshal([]byte(line), &e) == nil && e.Type == eventType {
			events = append(events, e)
		}
	}
	return events
}

// share demands that each user sees just these users. Then the first shares a screen, and sends an offer to the others.
func (s screens) share(users []*member) error {
	for _, m := range users {
		if err := eventually(s.patience, func() error { return checkScreegoUsers(m, sortedNames(users)) }); err != nil {
			return err
		}
	}

	host, viewers := users[0], users[1:]
	if err := host.send(`{"type":"share","payload":{}}`); err != nil {
		return err
	}
	var sessions []screegoEvent
	err := eventually(s.patience, func() error {
		if sessions = screegoEvents(host, "hostsession"); len(sessions) != len(viewers) {
			return fmt.Errorf("%s has %d sessions for %d viewers", host.name, len(sessions), len(viewers))
		}
		return nil
	})
	if err != nil {
		return err
	}

	offer := `"offer-of-` + host.name + `"`
	for _, session := range sessions {
		if err := host.send(`{"type":"hostoffer","payload":{"sid":"` + session.Payload.ID + `","value":` + offer + `}}`); err != nil {
			return err
		}
	}
	for _, m := range viewers {
		if _, err := s.awaitLine(m, offer); err != nil {
			return err
		}
		s.answered.Add(1)
	}
	return nil
}

func checkScreegoUsers(m *member, want []string) error {
	lists := screegoEvents(m, "room")
	var got []string
	for _, user := range lists[len(lists)-1].Payload.Users {
		got = append(got, user.Name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("%s sees the users %v, and should see %v", m.name, got, want)
	}
	return nil
}

func (s screens) checkEmpty(id string) error {
	err := eventually(s.patience, func() error {
		a, err := s.expect(http.StatusOK, "GET /health", "")
		if err == nil && !strings.Contains(a.body, `"clients":0`) {
			return fmt.Errorf("after all have left, %w", a.unexpected())
		}
		return err
	})
	if err != nil {
		return err
	}

	m, err := s.enter(id, s.next(), false)
	if err != nil {
		return fmt.Errorf("the name of the empty %s is not free: %w", id, err)
	}
	m.leave()
	return nil
}
