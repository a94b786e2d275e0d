package main

import (
	"encoding/json"
	"fmt"
	"strings"
)

const (
	cinemaPassword = "admin"

	// cinemaConfig sets no rate limit. The server rewrites the file at each start, so each copy needs its own.
	cinemaConfig = `{"ListenAddress": ":8089", "RtmpListenAddress": ":1935", "LogLevel": "info", "StreamKey": "stream",
"SessionKey": "session", "AdminPassword": "` + cinemaPassword + `"}`

	cinemaJoined, cinemaNameTaken = `"Type":6`, "Name already taken"
)

// cinema models the chat of MovieNight: viewers chat, a name has one user and becomes free again, and the title that
// an admin has set stays.
type cinema struct{ *trial }

func newCinema(t *trial) model {
	c := cinema{t}
	r := &room{trial: t, talk: 6, reorders: true, join: c.join, checkEmpty: c.checkEmpty}
	return model{story: c.contestName, spans: []span{c.setTitle, r.span}}
}

// askToJoin returns a viewer whose send takes a line of chat, and waits for the expected response to its name.
func (c cinema) askToJoin(name, address, expected string) (*member, error) {
	m, err := c.joinBySocket(name, address+"/ws", nil)
	if err != nil {
		return nil, err
	}
	sendFrame := m.send
	m.send = func(text string) error {
		frame, _ := json.Marshal(map[string]any{"Type": 0, "Message": text})
		return sendFrame(string(frame))
	}

	// The first hidden message accepts or rejects the name.
	response, err := c.request(m, `{"Name":"`+name+`"}`, `{"Type":5,"Data":{"Type":`)
	if err == nil && !strings.Contains(response, expected) {
		err = fmt.Errorf("%s receives %q, and not %q", name, response, expected)
	}
	if err != nil {
		m.leave()
		return nil, err
	}
	return m, nil
}

func (c cinema) join(name, address string) (*member, error) {
	return c.askToJoin(name, address, cinemaJoined)
}

func (c cinema) contestName() error {
	name := c.name("viewer")
	first, err := atNextCopy(c.trial, func(address string) (*member, error) { return c.join(name, address) })
	if err != nil {
		return err
	}
	defer first.leave()

	second, err := atNextCopy(c.trial, func(address string) (*member, error) { return c.askToJoin(name, address, cinemaNameTaken) })
	if err != nil {
		return c.blameBreak(err, first.isBroken.Load)
	}
	second.leave()
	return nil
}

func (c cinema) setTitle() (func() error, error) {
	admin, err := c.join(c.name("admin"), c.next())
	if err != nil {
		return nil, err
	}
	defer admin.leave()
	if _, err := c.request(admin, "/auth "+cinemaPassword, "Admin rights granted"); err != nil {
		return nil, err
	}
	title := c.name("film") + "-end"
	_, err = c.request(admin, "/playing "+title, title)

	return func() error {
		viewer, err := c.join(c.name("latecomer"), c.next())
		if err != nil {
			return err
		}
		defer viewer.leave()
		_, err = c.awaitLine(viewer, title)
		return err
	}, err
}

func (c cinema) checkEmpty([]string) error {
	m, err := c.join(c.name("usher"), c.next())
	if err != nil {
		return err
	}
	defer m.leave()

	users, err := c.request(m, "/users", "@"+m.name)
	if err == nil && strings.Count(users, "@") > 1 {
		return fmt.Errorf("after all have left, the users are %q", users)
	}
	return err
}
