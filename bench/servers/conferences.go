package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

const conferenceGroup = `{"auto-subgroups":true,"wildcard-user":{"password":{"type":"wildcard"},"permissions":"present"}}`

// conferences models Galene, without media: the members of a group hear each other, its chat history stays, and a
// member that has gone is not counted.
type conferences struct{ *trial }

func newConferences(t *trial) model {
	c := conferences{t}
	return model{story: c.keepHistory, spans: []span{c.meet}, pause: 50 * time.Millisecond}
}

// join returns when the member has received the group's history.
func (c conferences) join(group, name, address string) (m *member, joined string, err error) {
	if m, err = c.joinBySocket(name, address+"/ws", nil); err != nil {
		return nil, "", err
	}
	if _, err := c.request(m, `{"type":"handshake","version":["2"],"id":"`+name+`"}`, `"handshake"`); err != nil {
		return nil, "", err
	}
	joined, err = c.request(m, `{"type":"join","kind":"join","group":"judged/`+group+`","username":"`+name+`"}`, `"joined"`)
	if err != nil {
		return nil, "", err
	}
	if !strings.Contains(joined, `"kind":"join"`) {
		return nil, "", fmt.Errorf("%s cannot join %s: %s", name, group, joined)
	}
	_, err = c.request(m, `{"type":"ping"}`, `"pong"`)
	return m, joined, err
}

func (c conferences) visit(group string) (m *member, joined string, err error) {
	m, err = atNextCopy(c.trial, func(address string) (m *member, err error) {
		m, joined, err = c.join(group, c.name("visitor"), address)
		return m, err
	})
	return m, joined, err
}

func (c conferences) readHistory(group string) (history string, err error) {
	m, _, err := c.visit(group)
	if err != nil {
		return "", err
	}
	defer m.leave()

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, line := range m.lines {
		var message struct{ Type, Value string }
		if json.Unmarshal([]byte(line), &message) == nil && message.Type == "chathistory" {
			history += message.Value
		}
	}
	return history, nil
}

func (c conferences) keepHistory() error {
	group, text := c.name("group"), c.name("text")
	m, _, err := c.visit(group)
	if err != nil {
		return err
	}
	defer m.leave()

	history := c.watch("the history of "+group, "", func() (string, error) { return c.readHistory(group) })
	return history.change(text, func() error {
		_, err := c.request(m, `{"type":"chat","value":"`+text+`"}`, text)
		return err
	})
}

// meet uses messages that have no history, since a newcomer may receive a chat message both ways.
func (c conferences) meet() (func() error, error) {
	group := c.name("meeting")
	r := &room{trial: c.trial, talk: 6}
	r.join = func(name, address string) (*member, error) {
		m, _, err := c.join(group, name, address)
		if err != nil {
			return nil, err
		}
		sendFrame := m.send
		m.send = func(text string) error {
			return sendFrame(`{"type":"usermessage","kind":"info","value":"` + text + `"}`)
		}
		return m, nil
	}
	r.checkEmpty = func([]string) error {
		m, joined, err := c.visit(group)
		if err != nil {
			return err
		}
		defer m.leave()

		var message struct{ Status struct{ ClientCount int } }
		if json.Unmarshal([]byte(joined), &message) != nil || message.Status.ClientCount != 1 {
			return fmt.Errorf("a visitor should be alone in %s, and receives %s", group, joined)
		}
		return nil
	}
	return r.span()
}
