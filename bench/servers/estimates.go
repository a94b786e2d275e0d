package main

import (
	"net/http"
	"regexp"
	"time"
)

func estimatesKind() kind {
	k := webKind(8080, newEstimates)
	k.env = []string{"LISTEN=:8080", "FLY_MACHINE_ID=judged"}
	return k
}

// estimates models estimate-work, a planning poker: a room keeps its topic, and its users with their names.
type estimates struct {
	*trial
	room  string // the path of this step's room
	rooms uniqueSet
}

func newEstimates(t *trial) model {
	e := &estimates{trial: t}
	return model{story: e.joinAndRename, spans: []span{e.openRoom}, pause: 50 * time.Millisecond}
}

// watchField returns a cell for a field of the room's forms, and a function that writes it. The values begin with
// the user's ID, by which the cell finds them on the page.
func (e *estimates) watchField(field string) (c *cell, write func(value string) error) {
	room, user := e.room, e.name("user")
	written := regexp.MustCompile(user + `-is-(\w+)`)
	c = e.watch("the "+field+" of "+user+" in "+room, "", func() (string, error) {
		a, err := e.expect(http.StatusOK, "GET "+room, "", "Cookie", "user="+user)
		if match := written.FindStringSubmatch(a.body); match != nil {
			return match[1], err
		}
		return "", err
	})
	return c, func(value string) error {
		form := field + "=" + user + "-is-" + value
		if field != "user-name" {
			form += "&user-name=host" // only a user sees the room
		}
		_, err := e.expect(http.StatusSeeOther, "POST "+room, form, "Cookie", "user="+user)
		return err
	}
}

// openRoom creates a room while no story runs, since the server has no lock for its map of rooms.
func (e *estimates) openRoom() (func() error, error) {
	created, err := e.expect(http.StatusSeeOther, "POST /room", "")
	if err != nil {
		return nil, err
	}
	e.room = created.location().Path
	if err := e.rooms.add("the room", e.room); err != nil {
		return nil, err
	}
	c, write := e.watchField("topic")
	changeTopic := func() error {
		topic := e.name("topic")
		return c.change(topic, func() error { return write(topic) })
	}
	return changeTopic, changeTopic()
}

func (e *estimates) joinAndRename() error {
	c, write := e.watchField("user-name")
	for _, name := range []string{"joined", "renamed"} {
		if err := c.change(name, func() error { return write(name) }); err != nil {
			return err
		}
	}
	return nil
}
