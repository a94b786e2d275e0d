package relay

// This file deals with a hub that has no room for the run.

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// askRoomEvery is the number of bytes after which a process of a durable run asks whether the hub has room.
const askRoomEvery = 2 << 20

// askForRoom holds back the stream of a durable run for as long as the hub wants. Home asks even while
// it sends nothing, so that it can tell the user why the members stand still.
func (p *Process) askForRoom(cfg *Config) {
	for held := false; ; {
		var again <-chan time.Time
		if held || p.number == protocol.Home {
			again = time.After(reportEvery)
		}
		select {
		case <-again:
		case <-p.sentMuch:
		case <-p.done:
			p.update(func() { p.heldFor = "" }) // a process that cannot write would not read its End
			return
		}

		ctx, cancel := context.WithTimeout(context.Background(), queryEvery)
		if answer, err := askHub(ctx, p.hub, cfg, 0); err == nil {
			held = answer.NoRoom != ""
			p.update(func() { p.heldFor = answer.NoRoom })
		}
		cancel()
	}
}

// countSent records bytes of the stream to the hub.
func (p *Process) countSent(size int64) {
	if sent := p.sent.Add(size); sent/askRoomEvery != (sent-size)/askRoomEvery {
		select {
		case p.sentMuch <- struct{}{}:
		default:
		}
	}
}

// WaitsForRoom reports whether the hub makes the run wait.
func (p *Process) WaitsForRoom() bool { return p.lackOfRoom() != "" }

// lackOfRoom returns why the hub makes the run wait, or "" if it does not.
func (p *Process) lackOfRoom() string {
	if p.client.Load().DiskFull() {
		return "its disk is full, or cannot be written"
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.pausedFor, p.heldFor)
}

// watchRoom tells the user when the run begins and ceases to wait for room at the hub.
func (p *Process) watchRoom(cfg *Config) {
	for waited := false; ; {
		select {
		case <-time.After(queryEvery):
		case <-p.done:
			return
		}

		reason := p.lackOfRoom()
		switch {
		case reason != "" && !waited:
			cfg.Notify(fmt.Sprintf("the program waits until there is space at the hub %s: %s", p.hubName, reason))
		case reason == "" && waited:
			cfg.Notify("there is space again, and the program continues")
		}
		waited = reason != ""
	}
}
