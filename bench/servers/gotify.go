package main

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// gotifyKind gives all copies one SQLite file, as on a common volume.
func gotifyKind() kind {
	return kind{newModel: newNotifier, launch: launch{
		port: 8080, greeting: httpGreeting, startsInTurn: true,
		env: []string{"GOTIFY_SERVER_PORT=8080", "GOTIFY_PASSSTRENGTH=4"},
	}}
}

// notifier models Gotify: messages stay, each stream of a user gets each of them, a stream that has gone blocks no
// sender, and the deletion of a client ends its stream.
type notifier struct{ *trial }

func newNotifier(t *trial) model {
	n := notifier{t}
	return model{story: n.keepMessage, spans: []span{n.notify}, pause: 50 * time.Millisecond}
}

// A gotifyRecord is a user, an application or a client.
type gotifyRecord struct {
	ID    int
	Token string
}

// gotifyLogin returns the header of a user, whose password is the name.
func gotifyLogin(user string) []string {
	return []string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+user))}
}

func (n notifier) create(user, path, form string) (made gotifyRecord, err error) {
	a, err := n.expect(http.StatusOK, "POST "+path, form, gotifyLogin(user)...)
	if err == nil && json.Unmarshal([]byte(a.body), &made) != nil {
		err = a.unexpected()
	}
	return made, err
}

func (n notifier) keepMessage() error {
	application, err := n.create("admin", "/application", "name=story")
	if err != nil {
		return err
	}

	messages := fmt.Sprintf("/application/%d/message", application.ID)
	last := n.watch("the last message in "+messages, "", func() (string, error) {
		a, err := n.expect(http.StatusOK, "GET "+messages, "", gotifyLogin("admin")...)
		var page struct{ Messages []struct{ Message string } }
		if err == nil && json.Unmarshal([]byte(a.body), &page) != nil {
			err = a.unexpected()
		}
		if len(page.Messages) == 0 {
			return "", err
		}
		return page.Messages[0].Message, err
	})
	return n.overwrite(last, func(text string) (err error) {
		if text == "" {
			_, err = n.expect(http.StatusOK, "DELETE "+messages, "", gotifyLogin("admin")...)
		} else {
			_, err = n.expect(http.StatusOK, "POST /message?token="+application.Token, "message="+text)
		}
		return err
	})
}

func (n notifier) notify() (func() error, error) {
	user := rand.Text() // the database outlasts a state
	if _, err := n.create("admin", "/user", "name="+user+"&pass="+user); err != nil {
		return nil, err
	}
	application, err := n.create(user, "/application", "name=room")
	if err != nil {
		return nil, err
	}
	client, err := n.create(user, "/client", "name=phone")
	if err != nil {
		return nil, err
	}

	r := &room{trial: n.trial, talk: 3}
	r.join = func(name, address string) (*member, error) { return n.subscribe(name, address, application, client) }
	checkRoom, err := r.span()

	return flow{checkRoom, func() error { return n.checkDeletion(user, application, client) }}.run, err
}

// subscribe returns a member that sends as the application, and receives as the client.
func (n notifier) subscribe(name, address string, application, client gotifyRecord) (*member, error) {
	m, err := n.joinBySocket(name, address+"/stream?token="+client.Token, nil)
	if err != nil {
		return nil, err
	}
	m.send = func(text string) error {
		a, err := n.sendTo(address, "POST /message?token="+application.Token, "message="+text)
		if err == nil && a.status != http.StatusOK {
			return a.unexpected()
		}
		return err
	}

	// The server registers a stream after the handshake. A message also fails while another stream is closing.
	return m, eventually(n.patience, func() error {
		if err := m.send("hello"); err != nil {
			return err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		if len(m.lines) == 0 {
			return fmt.Errorf("the stream of %s gets no message", name)
		}
		return nil
	})
}

func (n notifier) checkDeletion(user string, application, client gotifyRecord) error {
	m, err := n.subscribe(n.name("deleted"), n.next(), application, client)
	if err != nil {
		return err
	}

	if _, err := n.expect(http.StatusOK, fmt.Sprint("DELETE /client/", client.ID), "", gotifyLogin(user)...); err != nil {
		return err
	}
	return eventually(n.patience, func() error {
		if !m.isBroken.Load() {
			return fmt.Errorf("the stream of the deleted client %d stays open", client.ID)
		}
		return nil
	})
}
