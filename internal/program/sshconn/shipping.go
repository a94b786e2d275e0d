package sshconn

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
)

//go:embed bootstrap.sh
var bootstrap string

// An offer names a program, and the earlier builds from which it can be sent as a difference.
type offer struct {
	Program ship.ID
	Bases   []ship.ID
}

// StartAgent has the host store the agent in the cache folder dir, and execute it with a hidden command and that
// folder's path. A relative dir lies in $HOME, and an empty one means the user's cache folder.
func (c *Conn) StartAgent(agent *ship.File, dir, command string) error {
	c.write(fmt.Sprintf("hash=%s size=%d dir=%s command=%s\n%s", agent.Hash, agent.Size, Quote(dir), command, bootstrap))
	return adviseOnFolder(c.awaitAgent(agent))
}

// awaitAgent returns when an agent has started. It sends the given one, unless that is nil, if the host asks for it.
func (c *Conn) awaitAgent(agent *ship.File) error {
	for {
		switch answer, rest, err := c.readAnswer(stallTimeout); {
		case err != nil:
			return c.explain(err)
		case answer == answerLacks && agent != nil:
			c.write(fmt.Sprintln(len(agent.Gzipped())))
		case answer == answerReads && agent != nil:
			c.sendFile(agent.Gzipped(), func(piece []byte) error { _, err := c.input.Write(piece); return err })
		case answer == answerFails:
			return errors.New(rest)
		case answer == answerServes:
			return nil
		}
	}
}

// SendProgram offers a program to the agent. When the agent has it, SendProgram returns what the host calls itself.
func (c *Conn) SendProgram(program *ship.File) (machine string, err error) {
	_ = c.SendJSON(kindOffer, offer{program.ID, program.Bases}) // the read says more
	for {
		switch k, data, err := c.Next(); {
		case err != nil:
			return "", adviseOnFolder(err)
		case k == kindLacks:
			c.sendFile(program.Packed(string(data)), func(piece []byte) error { return c.Send(kindPiece, piece) })
			_ = c.Send(kindPiece, nil)
		case k == kindReady:
			return cmp.Or(ship.Printable(string(data)), c.host), nil
		}
	}
}

// ReceiveProgram is the agent's side of SendProgram. It returns the path of the program in the cache.
func ReceiveProgram(w *Wire, cache ship.Cache) (path string, err error) {
	var o offer
	var base string
	var packed []byte
	for isStored := false; !isStored; {
		k, data, err := w.Receive()
		switch {
		case err != nil:
		case k == kindOffer:
			err = json.Unmarshal(data, &o)
			if isStored = err == nil && cache.Has(o.Program); err == nil && !isStored {
				base = cache.ChooseBase(o.Bases)
				err = w.Send(kindLacks, []byte(base))
			}
		case k == kindPiece && len(data) > 0:
			packed = append(packed, data...)
		case k == kindPiece:
			isStored, err = true, cache.Put(o.Program, base, packed)
		}
		if err != nil {
			return "", err
		}
	}

	machine, _ := os.Hostname() // the dialler has a name for a host that has none
	return cache.Path(o.Program), w.Send(kindReady, []byte(machine))
}

func adviseOnFolder(err error) error {
	if err != nil && strings.Contains(err.Error(), "the directory ") {
		return fmt.Errorf("%w; choose another directory with -host-dir", err)
	}
	return err
}

// SendPiece is Send for a part of a long transfer. It fails if the host has taken nothing for a minute. After an
// error, Next says more.
func (c *Conn) SendPiece(k Kind, data []byte) error {
	return c.unlessStalled(func() error { return c.Send(k, data) })
}

func (c *Conn) unlessStalled(write func() error) error {
	_ = c.input.SetWriteDeadline(time.Now().Add(stallTimeout))
	defer c.input.SetWriteDeadline(time.Time{}) //nolint:errcheck // a pipe has deadlines

	err := write()
	if err != nil {
		c.CloseInput() // the host must not take a later write for the rest of this one
	}
	return err
}

// sendFile passes a file to write in pieces. It stops at an error, of which the next read says more.
func (c *Conn) sendFile(packed []byte, write func(piece []byte) error) {
	progress, rest := c.config.Progress, len(packed)
	progress.Expect(rest)
	defer func() { progress.Expect(-rest) }()

	for piece := range slices.Chunk(packed, PieceSize) {
		if c.unlessStalled(func() error { return write(piece) }) != nil {
			return
		}
		progress.Advance(len(piece))
		c.Sent, rest = c.Sent+int64(len(piece)), rest-len(piece)
	}
}
