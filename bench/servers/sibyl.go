package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"
)

func sibylKind() kind {
	return kind{newModel: newPoker, launch: launch{port: 5000, greeting: httpGreeting}}
}

// pokerRoomAge is how long a room lasts after its last player has left.
const pokerRoomAge = 10 * time.Second

// poker models Sibyl, for planning poker: rooms and their topics stay, only connected players are at the table,
// the cards are revealed when all of these have voted, and a room expires after its last player has left.
type poker struct{ *trial }

func newPoker(t *trial) model {
	p := poker{t}
	return model{story: p.keepRoom, spans: []span{p.play}, pause: 50 * time.Millisecond}
}

type pokerRoom struct{ name, token string }

// A pokerTable is what a player sees.
type pokerTable struct {
	Topic   string
	Players map[int]string
	Cards   []struct{ Player string }
	Reveal  bool
}

var pokerToken = regexp.MustCompile(`Token: (".*"),`)

// readToken returns the token on the page of a room, or "" if there is no such room.
func (p poker) readToken(name string) (token string, err error) {
	a, err := p.send("GET /r/"+name, "")
	if err != nil || a.status == http.StatusSeeOther {
		return "", err
	}
	if match := pokerToken.FindStringSubmatch(a.body); match == nil || json.Unmarshal([]byte(match[1]), &token) != nil {
		return "", a.unexpected()
	}
	return token, nil
}

func (p poker) open() (r pokerRoom, err error) {
	r.name = p.name("room")
	if _, err := p.expect(http.StatusSeeOther, "POST /create", "room="+r.name); err != nil {
		return r, err
	}
	if r.token, err = p.readToken(r.name); err == nil && r.token == "" {
		err = fmt.Errorf("the new %s does not exist", r.name)
	}
	return r, err
}

// keepRoom opens a room that nobody enters. Such a room never expires.
func (p poker) keepRoom() error {
	r, err := p.open()
	if err != nil {
		return err
	}
	return p.watch("the token of "+r.name, r.token, func() (string, error) { return p.readToken(r.name) }).check()
}

func (p poker) sitDown(r pokerRoom, address string) (*member, error) {
	name := p.name("player")
	m, err := p.joinBySocket(name, address+"/ws?"+url.Values{"room": {r.name}, "token": {r.token}, "username": {name}}.Encode(), nil)
	if err != nil {
		return nil, err
	}
	_, err = p.awaitLine(m, name)
	return m, err
}

func (r pokerRoom) act(m *member, action, value string) error {
	return m.send(fmt.Sprintf(`{"room":%q,"token":%q,"action":%q,"value":%q,"deck":"Modified Fibonacci"}`, r.name, r.token, action, value))
}

// awaitTable waits until the player sees the players, the voters, and the topic.
func (p poker) awaitTable(r pokerRoom, m *member, players, voters []*member) error {
	want := fmt.Sprintf("topic %s, players %v, voters %v, revealed %t", r.name, sortedNames(players), sortedNames(voters), len(voters) == len(players))
	return eventually(p.patience, func() error {
		m.mu.Lock()
		last := m.lines[len(m.lines)-1]
		m.mu.Unlock()
		var table pokerTable
		if err := json.Unmarshal([]byte(last), &table); err != nil {
			return err
		}

		var voted []string
		for _, card := range table.Cards {
			voted = append(voted, card.Player)
		}
		slices.Sort(voted)
		got := fmt.Sprintf("topic %s, players %v, voters %v, revealed %t", table.Topic, slices.Sorted(maps.Values(table.Players)), voted, table.Reveal)
		if got == want {
			p.answered.Add(1)
			return nil
		}

		// Updates can overtake each other, so ask for a new one.
		if err := r.act(m, "username", m.name); err != nil {
			return err
		}
		return fmt.Errorf("%s sees %s, and should see %s", m.name, got, want)
	})
}

func sortedNames(members []*member) (names []string) {
	for _, m := range members {
		names = append(names, m.name)
	}
	slices.Sort(names)
	return names
}

// play uses three rooms. The player of the first leaves before the fault. That of the second stays until it is over,
// and nobody comes back. In the third the fault interrupts a vote.
func (p poker) play() (func() error, error) {
	var expiries []expiry
	var loners []*member
	for range 2 {
		r, err := p.open()
		if err != nil {
			return nil, err
		}
		m, err := p.sitDown(r, p.next())
		if err != nil {
			return nil, err
		}
		expiries, loners = append(expiries, p.expiryOf(r)), append(loners, m)
	}

	r, err := p.open()
	if err != nil {
		return nil, err
	}
	players, err := p.beginVote(r)
	if err != nil {
		return nil, err
	}
	interrupted := p.expiryOf(r)
	loners[0].leave()

	return func() error {
		loners[1].leave()
		expiries[1].until = time.Now()

		// After a long fault the room may have expired, which awaitExpiry judges.
		token, err := p.readToken(r.name)
		if err == nil && token != "" {
			players, err = p.finishVote(r, players)
			interrupted = p.expiryOf(r)
		}
		if err != nil {
			return err
		}
		for _, m := range players {
			m.leave()
		}

		expiries = append(expiries, interrupted)
		return worst(atOnce(len(expiries), func(i int) error { return p.awaitExpiry(expiries[i]) }))
	}, nil
}

// expiryOf returns the expiry of a room whose players are about to leave.
func (p poker) expiryOf(r pokerRoom) expiry {
	return expiry{what: "the empty " + r.name, lifetime: pokerRoomAge, since: time.Now(), until: time.Now(), exists: func() (bool, error) {
		token, err := p.readToken(r.name)
		return token != "", err
	}}
}

// beginVote seats a player at each copy. All but the first of them vote.
func (p poker) beginVote(r pokerRoom) (players []*member, err error) {
	for i, address := range p.addresses {
		m, err := p.sitDown(r, address)
		if err != nil {
			return nil, err
		}
		players = append(players, m)

		action := "select"
		if i == 0 {
			action = "topic"
		}
		if err := r.act(m, action, r.name); err != nil {
			return nil, err
		}
	}
	return players, p.awaitTable(r, players[0], players, players[1:])
}

// finishVote seats a newcomer, who must see just those that are still connected. Then the rest vote.
func (p poker) finishVote(r pokerRoom, old []*member) (players []*member, err error) {
	newcomer, err := p.sitDown(r, p.next())
	if err != nil {
		return nil, err
	}

	var voters []*member
	for i, m := range old {
		if m.isBroken.Load() && p.hasFault {
			p.broken.Add(1)
			continue
		}
		if players = append(players, m); i > 0 {
			voters = append(voters, m)
		}
	}
	players = append(players, newcomer)
	if err := p.awaitTable(r, newcomer, players, voters); err != nil {
		return nil, err
	}

	for _, m := range players {
		if err := r.act(m, "select", ""); err != nil {
			return nil, err
		}
	}
	return players, p.awaitTable(r, newcomer, players, players)
}
