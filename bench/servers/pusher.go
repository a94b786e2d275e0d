package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

const (
	pusherKey, pusherSecret = "key", "secret"

	pusherConfig = `host: ":8080"
apps:
  - {name: judged, app_id: "1", key: ` + pusherKey + `, secret: ` + pusherSecret + `, enabled: true, user_events: true}
`

	// The first step creates both channels while no story runs, since the server reads its map of channels without a lock.
	newsChannel, presenceChannel = "news", "presence-room"
)

// pusher models ipe, a server for Pusher's protocol: an event reaches the subscribers at all copies, no socket ID
// comes twice, and a user who has left is not listed.
type pusher struct {
	*trial
	socketIDs uniqueSet
}

func newPusher(t *trial) model {
	p := &pusher{trial: t}
	createNews := func() (func() error, error) { return p.receiveNews, p.trigger("hello") }
	return model{story: p.receiveNews, spans: []span{createNews, p.chat}}
}

func signForPusher(text string) string {
	mac := hmac.New(sha256.New, []byte(pusherSecret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

func (p *pusher) callAPI(method, path, body string) (answer, error) {
	signature := signForPusher(method + "\n" + path + "\n")
	return p.expect(http.StatusOK, method+" "+path+"?auth_signature="+signature, body)
}

func (p *pusher) trigger(text string) error {
	a, err := p.callAPI("POST", "/apps/1/events", `{"name":"news","channel":"`+newsChannel+`","data":"`+text+`"}`)

	// Even one process writes to a reset connection without its lock, which can make a concurrent broadcast panic.
	if a.status == http.StatusInternalServerError && p.disturbed.Load() {
		return fmt.Errorf("%w: %w", errBroken, err)
	}
	return err
}

var socketID = regexp.MustCompile(`\d+\.\d+`)

func (p *pusher) subscribe(name, address, channel string) (*member, error) {
	m, err := p.joinBySocket(name, address+"/app/"+pusherKey+"?protocol=7", nil)
	if err != nil {
		return nil, err
	}

	// The server does not remove a client whose connection is reset, which closing a socket with unread data does.
	hangUp := m.leave
	m.leave = func() {
		m.sendClose()
		p.await(m.isBroken.Load)
		hangUp()
	}

	welcome, err := p.awaitFrame(m, "pusher:connection_established")
	if err != nil {
		return nil, err
	}
	id := socketID.FindString(welcome)
	if err := p.socketIDs.add("the socket ID", id); err != nil {
		return nil, err
	}

	user := `{"user_id":"` + name + `","user_info":{}}`
	frame, _ := json.Marshal(map[string]any{"event": "pusher:subscribe", "data": map[string]string{
		"channel": channel, "channel_data": user, "auth": pusherKey + ":" + signForPusher(id+":"+channel+":"+user),
	}})
	_, err = p.request(m, string(frame), "subscription_succeeded")
	return m, err
}

func (p *pusher) receiveNews() error {
	m, err := atNextCopy(p.trial, func(address string) (*member, error) { return p.subscribe(p.name("reader"), address, newsChannel) })
	if err != nil {
		return err
	}
	defer m.leave()

	text := "for-" + m.name + "-end"
	if err := p.trigger(text); err != nil {
		return err
	}
	_, err = p.awaitFrame(m, text)
	return err
}

func (p *pusher) chat() (func() error, error) {
	// A fault may reset a connection, and then one process would keep its user too.
	wasBroken := map[string]bool{}

	r := &room{trial: p.trial, talk: 6}
	r.join = func(name, address string) (*member, error) {
		m, err := p.subscribe(name, address, presenceChannel)
		if err != nil {
			return nil, err
		}
		sendFrame, leave := m.send, m.leave
		m.send = func(text string) error {
			return sendFrame(`{"event":"client-say","channel":"` + presenceChannel + `","data":"` + text + `"}`)
		}
		m.leave = func() {
			wasBroken[name] = m.isExcused() || m.isMute
			leave()
		}
		return m, nil
	}

	r.checkEmpty = func(names []string) error {
		users, err := p.callAPI("GET", "/apps/1/channels/"+presenceChannel+"/users", "")
		for _, name := range names {
			if strings.Contains(users.body, `"`+name+`"`) && !wasBroken[name] {
				return fmt.Errorf("%s is listed after leaving", name)
			}
		}
		return err
	}
	return r.span()
}
