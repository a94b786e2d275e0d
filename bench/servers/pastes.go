package main

import (
	"math/rand/v2"
	"net/http"
	"path"
)

// newPastes models a pastebin: a paste gets a new ID, and stays until it is deleted.
func newPastes(t *trial) model {
	var ids uniqueSet

	return model{story: func() error {
		text := t.name("paste")
		created, err := t.expect(http.StatusOK, "POST /", "blob="+text)
		if err != nil {
			return err
		}
		location := "/p/" + path.Base(created.body)
		if err := ids.add("the paste", location); err != nil {
			return err
		}

		c := t.watch(location, text, func() (string, error) { return t.fetch(location) })
		if err := c.check(); err != nil || rand.IntN(2) == 0 {
			return err
		}
		return c.change("", func() error {
			_, err := t.expect(http.StatusOK, "DELETE "+location, "")
			return err
		})
	}}
}
